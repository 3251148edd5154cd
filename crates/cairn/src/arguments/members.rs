//! The commands that change a cluster's machines.

use super::Access;
use crate::config::{Span, VolumeSpec};
use clap::{Args, Subcommand, ValueEnum};
use serde::Serialize;
use std::path::PathBuf;

/// `cairn member`.
#[derive(Debug, Args)]
pub struct MemberCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: MemberAction,
}

/// The actions on metadata nodes.
#[derive(Debug, Subcommand)]
pub enum MemberAction {
    /// List the metadata nodes, and how far each has caught up
    #[command(
        after_help = "Examples:\n  cairn member list\n  cairn member list --voters 3 --wait 10m"
    )]
    List {
        /// Fail unless there are so many voters, all well, and no change is under way
        #[arg(long, value_name = "NUMBER")]
        voters: Option<usize>,
        /// Wait so long for that
        #[arg(long, value_name = "TIME", requires = "voters")]
        wait: Option<Span>,
    },
    /// Have a node that has joined take the place of a member, dead or alive
    #[command(after_help = "Example: cairn member replace meta3:7800")]
    Replace {
        /// The member's address or id
        node: String,
        #[command(flatten)]
        patience: Patience,
    },
    /// Remove two members, or nodes that have joined and have no vote
    #[command(after_help = "Example: cairn member remove meta4:7800 meta5:7800")]
    Remove {
        /// Their addresses or ids
        #[arg(required = true)]
        nodes: Vec<String>,
        #[command(flatten)]
        patience: Patience,
    },
}

/// Whether a change is waited for.
#[derive(Debug, Clone, Copy, Args)]
pub struct Patience {
    /// Return at once; `cairn member list` tells when the nodes are gone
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
Whoever shows the token first gets the cluster's secret, whatever the role: pass it on as a password.

Example: cairn token --role server")]
pub struct TokenCommand {
    /// The daemon that the machine shall run
    #[arg(long)]
    pub role: MachineRole,
    /// How long the token is good, at most 1d
    #[arg(long, value_name = "TIME", default_value = "1h")]
    pub lifetime: Span,
    #[command(flatten)]
    pub access: Access,
}

/// `cairn join`.
#[derive(Debug, Args)]
#[command(after_help = "\
It writes DIR/secret and DIR/cairn.toml, and prints the command that starts the daemon.

Example: cairn join TOKEN --data /var/lib/cairn --listen node2:7800 --volume /disks/a --volume /disks/b")]
pub struct JoinCommand {
    /// The line that `cairn token` printed
    #[arg(env = "CAIRN_TOKEN", hide_env_values = true)]
    pub token: String,
    /// Where the daemon keeps its data
    #[arg(long, value_name = "DIR", default_value = crate::config::DEFAULT_DATA)]
    pub data: PathBuf,
    /// Where the daemon listens
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: String,
    /// The address others reach it at, if it is another
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// A directory, best a disk of its own, to keep chunks in; repeated for each
    #[arg(long = "volume", value_name = "PATH[=LOCATION]", value_delimiter = ',')]
    pub volumes: Vec<VolumeSpec>,
}
