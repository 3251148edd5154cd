//! The health of the data, and the background work that maintains it.

use super::ConnectionArgs;
use crate::config::{RateSetting, TimeSpan};
use clap::{Args, Subcommand};
use model::Worker;
use std::str::FromStr;

/// `cairn cluster health`.
#[derive(Debug, Args)]
pub struct HealthArgs {
    /// Fail unless stored and new objects survive the loss of this many more disks. Volumes on one
    /// disk count once
    #[arg(long, value_name = "NUMBER")]
    pub require_tolerance: Option<u32>,
    /// Fail unless every object has all the chunks of its policy, whatever disks they are on
    #[arg(long, conflicts_with_all = ["without", "may_stop", "lost"])]
    pub require_full_redundancy: bool,
    /// Report the health as if this host, rack or site were down
    #[arg(long, value_name = "NAME")]
    pub without: Option<String>,
    /// Fail unless metadata, reads and writes stay available without this host (a location or an
    /// address). Without HOST, checks this machine, and stops waiting once the cluster has been
    /// unreachable for 30s
    #[arg(long, value_name = "HOST", conflicts_with_all = ["require_tolerance", "without"])]
    pub may_stop: Option<Option<String>>,
    /// List the objects that are currently unreadable
    #[arg(long, conflicts_with_all = ["require_tolerance", "without", "may_stop"])]
    pub lost: bool,
    /// Wait up to this long for an exact scan result that passes the checks
    #[arg(long, value_name = "TIME")]
    pub wait: Option<TimeSpan>,
}

/// `cairn worker`.
#[derive(Debug, Args)]
pub struct WorkerCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: WorkerAction,
}

/// The commands for workers.
#[derive(Debug, Subcommand)]
pub enum WorkerAction {
    /// List the background workers with their progress and last passes
    #[command(after_help = "Example: cairn worker list")]
    List,
    /// Pause or resume a worker, or change its rate limit or period
    #[command(after_help = "\
For repair, moves and scrub, the rate is in bytes per second per volume. For census (the
redundancy scan) and comparison (garbage collection), it is in chunks per second per metadata
node, and for reencode in bytes of objects per second per metadata node. For lifecycle it is in
actions, for notifications in events, and for replication in bytes, each per second per gateway.
For removal, the period is how long a volume must have been down.

Examples:
  cairn worker set scrub --period 60d
  cairn worker set moves --rate 200MB
  cairn worker set comparison --pause 6h")]
    Set(WorkerSettings),
    /// Start a pass now; comparison and scrub run it without rate limits
    #[command(after_help = "\
A pass of reencode compresses the data that is stored already, or decompresses it if compression is off.

Example: cairn worker run comparison --wait 1h")]
    Run {
        /// Worker: backup, census (redundancy scan), comparison (garbage collection), reencode or scrub
        worker: Worker,
        /// Wait up to this long for the pass to finish; fail on timeout
        #[arg(long, value_name = "TIME")]
        wait: Option<TimeSpan>,
    },
}

/// `cairn worker set`.
#[derive(Debug, Args)]
pub struct WorkerSettings {
    /// Worker name, as shown by `cairn worker list`
    pub worker: Worker,
    /// Pause the worker for this long, at most 7d
    #[arg(long, value_name = "TIME", required_unless_present_any = ["resume", "rate", "period"])]
    pub pause: Option<TimeSpan>,
    /// Resume a paused worker
    #[arg(long, conflicts_with = "pause")]
    pub resume: bool,
    /// Rate limit per second; 0 for unlimited, or `default`
    #[arg(long, value_name = "RATE")]
    pub rate: Option<OrDefault<RateSetting>>,
    /// Interval between passes, or `default`
    #[arg(long, value_name = "TIME")]
    pub period: Option<OrDefault<TimeSpan>>,
}

/// A value, or none for the word `default`.
#[derive(Debug, Clone, Copy)]
pub struct OrDefault<T>(pub Option<T>);

impl<T: FromStr> FromStr for OrDefault<T> {
    type Err = T::Err;

    fn from_str(text: &str) -> Result<Self, T::Err> {
        (text != "default").then(|| text.parse()).transpose().map(Self)
    }
}

/// `cairn garbage`.
#[derive(Debug, Args)]
pub struct GarbageCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: GarbageAction,
}

/// The commands for orphan chunks.
#[derive(Debug, Subcommand)]
pub enum GarbageAction {
    /// List a volume's orphan chunks, which no object references, and its trash
    #[command(after_help = "Example: cairn garbage list 7")]
    List {
        /// Volume ID
        volume: u32,
    },
    /// Allow deleting the orphan chunks of volumes even above the safety limit
    #[command(after_help = "\
Garbage collection (the comparison worker) stops on a volume if more than 1,000 chunks, and more
than 1% of a partition's chunks, are orphans, because the metadata may have lost objects. After a
rollback of the metadata it keeps every orphan. This command lifts both limits, the first for one
pass, and starts the pass.

Example: cairn garbage allow 7")]
    Allow {
        /// Volume IDs
        #[arg(id = "volume", value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
}

/// `cairn host`.
#[derive(Debug, Args)]
pub struct HostCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: HostAction,
}

/// The commands for all volumes of a host.
#[derive(Debug, Subcommand)]
pub enum HostAction {
    /// Move all chunks off a host
    #[command(after_help = "Example: cairn host drain chunk4 --plan")]
    Drain {
        /// Host, rack or site, as written in volume locations
        host: String,
        #[command(flatten)]
        options: MoveArgs,
    },
    /// Mark the volumes of a lost host out and rebuild their chunks elsewhere
    #[command(after_help = "\
If only some of the host's volumes are down, the others stay in service. A new machine can therefore
take the name of the lost one first. --force also gives up working volumes, except those of such a
new machine.

Example: cairn host rebuild chunk4")]
    Rebuild {
        /// Host, rack or site, as written in volume locations
        host: String,
        #[command(flatten)]
        options: RebuildArgs,
    },
    /// Remove all volumes of an empty host from the cluster
    #[command(after_help = "Example: cairn host remove chunk4")]
    Remove {
        /// Host, rack or site, as written in volume locations
        host: String,
    },
    /// Suspend rebuilds for a host during planned downtime
    #[command(after_help = "Example: cairn host pause chunk4 2h")]
    Pause {
        /// Host, rack or site, as written in volume locations
        host: String,
        /// Duration of the pause, at most 1d
        time: TimeSpan,
    },
    /// End a host's pause early
    #[command(after_help = "Example: cairn host resume chunk4")]
    Resume {
        /// Host, rack or site, as written in volume locations
        host: String,
    },
}

/// `cairn rebalance`.
#[derive(Debug, Args)]
#[command(after_help = "\
Rebalancing first spreads out metachunks that would not survive the loss of one host or rack. It
then moves chunks off volumes that hold over 5% more than their share by capacity. `cairn worker
list` shows the progress, and `cairn worker set moves` throttles or pauses it. With --wait, the
command fails if a chunk could not be moved or a metachunk is still not spread out.

Example: cairn rebalance --plan")]
pub struct RebalanceCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(flatten)]
    pub options: MoveArgs,
}

/// The options of commands that move chunks.
#[derive(Debug, Args)]
pub struct MoveArgs {
    /// Dry run: show the planned moves and change nothing
    #[arg(long)]
    pub plan: bool,
    /// Wait up to this long for the moves to finish; on timeout the command fails and the moves
    /// continue
    #[arg(long, value_name = "TIME", conflicts_with = "plan")]
    pub wait: Option<TimeSpan>,
}

/// The options of commands that rebuild volumes.
#[derive(Debug, Args)]
pub struct RebuildArgs {
    /// Proceed even if a volume is up
    #[arg(long)]
    pub force: bool,
    /// Return without waiting for the rebuild to finish
    #[arg(long)]
    pub no_wait: bool,
}
