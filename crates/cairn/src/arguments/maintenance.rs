//! The health of the data, and the background work that keeps it.

use super::Access;
use crate::config::{Bytes, Span};
use clap::{Args, Subcommand};
use model::Worker;
use std::str::FromStr;

/// `cairn cluster health`.
#[derive(Debug, Args)]
pub struct HealthArgs {
    /// Fail unless every object survives so many more lost volumes, or as many as its policy ever does
    #[arg(long, value_name = "NUMBER")]
    pub require_tolerance: Option<u32>,
    /// Answer for the cluster without this host, rack or site
    #[arg(long, value_name = "NAME")]
    pub without: Option<String>,
    /// Fail unless metadata, reads and writes go on without this host, named by location or address
    #[arg(long, value_name = "HOST", conflicts_with_all = ["require_tolerance", "without"])]
    pub may_stop: Option<String>,
    /// List the objects that cannot be read now
    #[arg(long, conflicts_with_all = ["require_tolerance", "without", "may_stop"])]
    pub lost: bool,
    /// Wait so long for an exact count and a good answer
    #[arg(long, value_name = "TIME")]
    pub wait: Option<Span>,
}

/// `cairn worker`.
#[derive(Debug, Args)]
pub struct WorkerCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: WorkerAction,
}

/// The commands for workers.
#[derive(Debug, Subcommand)]
pub enum WorkerAction {
    /// List the workers, with their progress and their last passes
    #[command(after_help = "Example: cairn worker list")]
    List,
    /// Pause a worker, or change its rate or period
    #[command(after_help = "\
Rates count bytes a second on each volume for repair, moves and scrub, and chunks a second on each
metadata node for census and comparison. The period of removal is the time for which a volume must
have been down.

Examples:
  cairn worker set scrub --period 60d
  cairn worker set moves --rate 200MB
  cairn worker set comparison --pause 6h")]
    Set(WorkerSettings),
    /// Have a worker make a pass now; comparison and scrub make it without their limits
    #[command(after_help = "Example: cairn worker run comparison --wait 1h")]
    Run {
        /// census, comparison or scrub
        worker: Worker,
        /// Wait so long for the end of the pass, then fail
        #[arg(long, value_name = "TIME")]
        wait: Option<Span>,
    },
}

/// `cairn worker set`.
#[derive(Debug, Args)]
pub struct WorkerSettings {
    /// Its name
    pub worker: Worker,
    /// Pause it for so long, 7d at most
    #[arg(long, value_name = "TIME", required_unless_present_any = ["resume", "rate", "period"])]
    pub pause: Option<Span>,
    /// End its pause
    #[arg(long, conflicts_with = "pause")]
    pub resume: bool,
    /// Its limit in a second: 0 for none, or `default`
    #[arg(long, value_name = "RATE")]
    pub rate: Option<OrDefault<Bytes>>,
    /// The time between its passes, or `default`
    #[arg(long, value_name = "TIME")]
    pub period: Option<OrDefault<Span>>,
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
    pub access: Access,
    #[command(subcommand)]
    pub action: GarbageAction,
}

/// The commands for chunks without an owner.
#[derive(Debug, Subcommand)]
pub enum GarbageAction {
    /// List a volume's chunks without an owner, and its trash
    #[command(after_help = "Example: cairn garbage list 7")]
    List {
        /// The volume's number
        volume: u32,
    },
    /// Let a volume's chunks without an owner go, however many they are
    #[command(after_help = "\
The comparison stops collecting on a volume where more than 1,000 and more than 1 % of a partition's
chunks have no owner: the metadata may have lost objects. This command releases that brake for one
pass, and begins the pass.

Example: cairn garbage allow 7")]
    Allow {
        /// The volume's number
        volume: u32,
    },
}

/// `cairn host`.
#[derive(Debug, Args)]
pub struct HostCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: HostAction,
}

/// The commands for all volumes of a host.
#[derive(Debug, Subcommand)]
pub enum HostAction {
    /// Move all chunks off a host
    #[command(after_help = "Example: cairn host drain chunk4 --plan")]
    Drain {
        /// A host, rack or site, as in the volumes' locations
        host: String,
        #[command(flatten)]
        moving: Moving,
    },
    /// Let a host be off for a while without repair
    #[command(after_help = "Example: cairn host pause chunk4 2h")]
    Pause {
        /// A host, rack or site, as in the volumes' locations
        host: String,
        /// For how long, 1d at most
        time: Span,
    },
    /// End the pause of a host
    #[command(after_help = "Example: cairn host resume chunk4")]
    Resume {
        /// A host, rack or site, as in the volumes' locations
        host: String,
    },
}

/// `cairn rebalance`.
#[derive(Debug, Args)]
#[command(after_help = "\
First, metachunks are spread that the loss of one host or rack would break. Then volumes that have
over 5 % more than their share by capacity give chunks away. `cairn worker list` shows the progress,
and `cairn worker set moves` paces or pauses it. With --wait, the command fails if a chunk could not
be moved or a metachunk is still not spread.

Example: cairn rebalance --plan")]
pub struct RebalanceCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(flatten)]
    pub moving: Moving,
}

/// The options of commands that move chunks.
#[derive(Debug, Args)]
pub struct Moving {
    /// Tell the effect, and change nothing
    #[arg(long)]
    pub plan: bool,
    /// Wait so long for the end of the moves, then fail; they go on either way
    #[arg(long, value_name = "TIME", conflicts_with = "plan")]
    pub wait: Option<Span>,
}
