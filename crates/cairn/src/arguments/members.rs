//! The commands that change a cluster's machines.

use super::ConnectionArgs;
use crate::config::{RateSetting, TimeSpan, VolumeSpec};
use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;
use std::path::PathBuf;

/// `cairn member`.
#[derive(Debug, Args)]
pub struct MemberCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: MemberAction,
}

/// The actions on metadata nodes.
#[derive(Debug, Subcommand)]
pub enum MemberAction {
    /// List the metadata nodes and their replication progress
    #[command(
        after_help = "Examples:\n  cairn member list\n  cairn member list --voters 3 --wait 10m"
    )]
    List {
        /// Fail unless there are this many voters, all are healthy, and no membership change is
        /// running
        #[arg(long, value_name = "NUMBER")]
        voters: Option<usize>,
        /// Wait up to this long for the condition of --voters
        #[arg(long, value_name = "TIME", requires = "voters")]
        wait: Option<TimeSpan>,
    },
    /// Replace a member, dead or alive, with a node that has joined
    #[command(after_help = "Example: cairn member replace meta3:7800")]
    Replace {
        /// Address or ID of the member to replace
        node: String,
        #[command(flatten)]
        wait_args: WaitArgs,
    },
    /// Remove two voting members, or nodes that have joined but do not vote
    #[command(after_help = "Example: cairn member remove meta4:7800 meta5:7800")]
    Remove {
        /// Addresses or IDs of the nodes
        #[arg(required_unless_present = "set")]
        nodes: Vec<String>,
        /// Remove all nodes of this replica set, after its drain
        #[arg(long, value_name = "NUMBER", conflicts_with = "nodes")]
        set: Option<u32>,
        #[command(flatten)]
        wait_args: WaitArgs,
    },
    /// Move all partitions off a replica set
    #[command(after_help = "Example: cairn member drain --set 1 --wait 1d")]
    Drain(SetDrainArgs),
    /// Show and control the moves of partitions between replica sets
    #[command(
        after_help = "Examples:\n  cairn member move --wait 1h\n  cairn member move 7 --set 1"
    )]
    Move(PartitionMoveArgs),
}

/// `cairn member drain`.
#[derive(Debug, Args)]
pub struct SetDrainArgs {
    /// Replica set to drain
    #[arg(long, value_name = "NUMBER")]
    pub set: u32,
    /// Show the moves, and change nothing
    #[arg(long, conflicts_with_all = ["cancel", "wait"])]
    pub plan: bool,
    /// End the drain, so that the set takes partitions again
    #[arg(long, conflicts_with = "wait")]
    pub cancel: bool,
    /// Wait up to this long for the set to become empty
    #[arg(long, value_name = "TIME")]
    pub wait: Option<TimeSpan>,
}

/// `cairn member move`.
#[derive(Debug, Args)]
pub struct PartitionMoveArgs {
    /// Number of a partition to move
    #[arg(requires = "set")]
    pub partition: Option<u32>,
    /// Replica set that gets the partition; its present set cancels a move
    #[arg(long, value_name = "NUMBER", requires = "partition")]
    pub set: Option<u32>,
    /// Bytes per second that a node sends for moves, such as 200MiB
    #[arg(long, value_name = "RATE")]
    pub rate: Option<RateSetting>,
    /// Pause the automatic balance; drains and running moves continue
    #[arg(long, conflicts_with = "resume")]
    pub pause: bool,
    /// Resume the automatic balance
    #[arg(long)]
    pub resume: bool,
    /// Wait up to this long for the partition's move, or else for all moves
    #[arg(long, value_name = "TIME")]
    pub wait: Option<TimeSpan>,
}

/// Whether to wait for a membership change.
#[derive(Debug, Clone, Copy, Args)]
pub struct WaitArgs {
    /// Return immediately; `cairn member list` shows when the nodes have been removed
    #[arg(long)]
    pub no_wait: bool,
}

/// The daemon of a machine that joins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum MachineRole {
    Server,
    Meta,
    Chunk,
    Gateway,
}

impl MachineRole {
    /// The daemon's command, and its section in the settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Meta => "meta",
            Self::Chunk => "chunk",
            Self::Gateway => "gateway",
        }
    }
}

/// `cairn token`.
#[derive(Debug, Args)]
#[command(after_help = "\
The first machine to present the token receives the cluster secret, whatever the role. Treat the
token like a password.

Example: cairn token --role server")]
pub struct TokenCommand {
    /// Daemon that the new machine will run
    #[arg(long)]
    pub role: MachineRole,
    /// Replica set that a server or metadata node joins, in a cluster with more than five metadata
    /// nodes; an unused number begins a new set [default: 0]
    #[arg(long, value_name = "NUMBER")]
    pub set: Option<u32>,
    /// Lifetime of the token, at most 1d
    #[arg(long, value_name = "TIME", default_value = "1h")]
    pub lifetime: TimeSpan,
    #[command(flatten)]
    pub access: ConnectionArgs,
}

/// `cairn join`.
#[derive(Debug, Args)]
#[command(after_help = "\
Writes DIR/secret and DIR/cairn.toml, and prints the command that starts the daemon.

Example: cairn join TOKEN --data /var/lib/cairn --listen node2:7800 --volume /disks/a --volume /disks/b")]
pub struct JoinCommand {
    /// Join token, as printed by `cairn token`
    #[arg(env = "CAIRN_TOKEN", hide_env_values = true)]
    pub token: String,
    /// Data directory of the daemon
    #[arg(long, value_name = "DIR", default_value = crate::config::DEFAULT_DATA)]
    pub data: PathBuf,
    /// Address that the daemon listens on
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: String,
    /// Address at which other machines reach the daemon [default: the --listen address]
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Directory for chunks, ideally on its own disk; repeat for each volume
    #[arg(long = "volume", value_name = "PATH[=LOCATION]", value_delimiter = ',')]
    pub volumes: Vec<VolumeSpec>,
}
