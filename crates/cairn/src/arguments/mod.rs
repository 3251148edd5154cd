//! The grammar of the command line. What a command does is in `command` and `daemon`.

mod admin;
mod daemon;
mod data;
mod key;
mod lock;
mod members;
mod object;
mod recovery;
mod s3;
mod transfer;
mod upkeep;
mod user;

pub use admin::{
    ClusterAction, ClusterCommand, PolicyAction, PolicyCommand, SecretAction, SecretCommand,
    SecretFile, VolumeAction, VolumeCommand,
};
pub use daemon::{ChunkArgs, Common, Founding, GatewayArgs, GatewaySettings, MetaArgs, ServerArgs};
pub use data::{
    AccountAction, AccountCommand, Change, ContainerAction, ContainerChange, ContainerCommand,
    ContainerRemoval, ContainerSettings, InAccount, ListArgs, Removal, SnapshotArgs,
};
pub use key::{KeyAction, KeyChange, KeyCommand, NewKey};
pub use lock::{ContainerLockArgs, LockArgs, RetentionMode, UnlockArgs, VersionLockArgs};
pub use members::{JoinCommand, MachineRole, MemberAction, MemberCommand, TokenCommand};
pub use object::{
    DeleteArgs, LinkArgs, LocateArgs, ObjectAction, ObjectArgs, ObjectCommand, ObjectListArgs,
    SeveralArgs, TrustLevel,
};
pub use recovery::{
    BackupAction, BackupCommand, NewNode, RecoveryAction, RecoveryCommand, RescueCommand,
    RestoreCommand,
};
pub use s3::S3Settings;
pub use transfer::{GetArgs, PutArgs, Range};
pub use upkeep::{
    GarbageAction, GarbageCommand, HealthArgs, HostAction, HostCommand, Moving, RebalanceCommand,
    WorkerAction, WorkerCommand, WorkerSettings,
};
pub use user::{ConsoleCommand, GivenKey, UserAccess, UserAction, UserCommand, Who};

use crate::config::Span;
use clap::{Args, Parser, Subcommand, ValueEnum};
use client::{Client, TraceId};
use std::{path::PathBuf, time::Duration};

/// An erasure-coded object store.
#[derive(Debug, Parser)]
#[command(name = "cairn", version, max_term_width = 100, after_help = AFTER_HELP)]
pub struct Cli {
    #[command(flatten)]
    pub global: Global,
    // It stands here so that every command takes it. `clap` hands its value on to `Access`.
    #[command(flatten)]
    trace: Trace,
    #[command(subcommand)]
    pub command: Command,
}

const AFTER_HELP: &str = "\
Try it on this machine:
  cairn server                                    in one terminal; then in another
  cairn container create photos
  cairn object put photos cat.jpg ./cat.jpg
  cairn object get photos cat.jpg ./copy.jpg

With --json whatever a command tells is JSON: one document on one line, or for a listing one document
per entry and line; errors go to standard error as {\"error\":{\"kind\":..,\"message\":..}}.
Exit codes: 0 done, 1 failed, 2 wrong request, 3 unreachable, 4 denied, 5 not found, 6 conflict.";

/// The heading of what every command understands.
const EVERYWHERE: &str = "Every command";

/// The heading of how the store is reached.
const STORE: &str = "The store";

/// What every command understands.
#[derive(Debug, Clone, Args)]
pub struct Global {
    /// Print JSON instead of text
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub json: bool,
    /// What to log to standard error, such as `info` or `warn,meta=debug`
    #[arg(long, global = true, help_heading = EVERYWHERE, value_name = "FILTER",
          env = "CAIRN_LOG", hide_env_values = true)]
    pub log: Option<String>,
    /// How log lines look
    #[arg(long, global = true, help_heading = EVERYWHERE, value_name = "FORMAT",
          env = "CAIRN_LOG_FORMAT", hide_env_values = true)]
    pub log_format: Option<LogFormat>,
}

/// The request that a command is, or belongs to.
#[derive(Debug, Clone, Args)]
pub struct Trace {
    /// An id by which this command is found in the servers' logs, and which ends its errors
    #[arg(long, global = true, help_heading = EVERYWHERE, value_name = "ID", env = "CAIRN_TRACE_ID",
          hide_env_values = true)]
    pub trace_id: Option<TraceId>,
}

/// How log lines look.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    // No remarks on these: they would stretch every help over three screens.
    Text,
    Json,
}

/// Commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a whole store in one process, over one data directory
    Server(Box<ServerArgs>),
    /// Run a metadata node of a cluster
    Meta(MetaArgs),
    /// Run a chunk server of a cluster
    Chunk(ChunkArgs),
    /// Run a gateway of a cluster: the APIs of S3 and OpenStack Swift
    Gateway(Box<GatewayArgs>),
    /// Print a link that logs in to the console in a browser
    Console(ConsoleCommand),
    /// Create, show, change and delete accounts
    Account(AccountCommand),
    /// Create, show, change and delete containers
    Container(ContainerCommand),
    /// Store, fetch, list and delete objects
    Object(ObjectCommand),
    /// Look at the cluster as a whole
    Cluster(ClusterCommand),
    /// Look at volumes, take them out of use and back
    Volume(VolumeCommand),
    /// Drain or pause all volumes of a host
    Host(HostCommand),
    /// Spread chunks over hosts, racks and new disks
    Rebalance(RebalanceCommand),
    /// List, pause and pace the background work
    Worker(WorkerCommand),
    /// Look at chunks without an owner
    Garbage(GarbageCommand),
    /// List, replace and remove metadata nodes
    Member(MemberCommand),
    /// Make a token by which a machine joins the cluster
    Token(TokenCommand),
    /// Prepare this machine to be part of a cluster
    Join(JoinCommand),
    /// Write a backup of the metadata, or check one
    Backup(BackupCommand),
    /// Make a new metadata node out of a backup
    Restore(RestoreCommand),
    /// Make a new metadata node out of the volumes alone
    Rescue(RescueCommand),
    /// Follow and end the search for chunks after a restore
    Recovery(RecoveryCommand),
    /// Look at storage policies and define them
    Policy(PolicyCommand),
    /// Create, show, change and delete users
    User(UserCommand),
    /// Create, list, change and delete access keys for S3
    Key(KeyCommand),
    /// Create or change the secret of a cluster
    Secret(SecretCommand),
    /// Print completions for a shell
    #[command(after_help = "Example: cairn completions bash > ~/.local/share/bash-completion/\
                            completions/cairn")]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Write manual pages, one for each command
    #[command(after_help = "Example: cairn manual ~/.local/share/man/man1")]
    Manual {
        /// The directory to write them to; created if it is missing
        directory: PathBuf,
    },
}

/// How clients reach the store.
#[derive(Debug, Clone, Args)]
pub struct Access {
    /// The file with the store's addresses, a user and its key [default: ./cairn-data/credentials.toml,
    /// then ~/.config/cairn/credentials.toml]
    #[arg(long, global = true, help_heading = STORE, value_name = "FILE",
          env = "CAIRN_CREDENTIALS", hide_env_values = true)]
    pub credentials: Option<PathBuf>,
    /// How long to try to get an answer from the metadata nodes [default: 10s, or 2s if nothing
    /// listens at their addresses]
    #[arg(long, global = true, help_heading = STORE, value_name = "TIME", env = "CAIRN_TIMEOUT",
          hide_env_values = true)]
    pub timeout: Option<Span>,
    #[command(flatten)]
    pub trace: Trace,
}

impl Access {
    /// How long to try to get an answer.
    pub fn patience(&self) -> Duration {
        self.timeout.map_or(Duration::from_secs(10), |timeout| timeout.0)
    }

    /// The client, with the id that the user gave to the command.
    pub fn traced(&self, client: Client) -> Client {
        match &self.trace.trace_id {
            Some(trace) => client.traced(trace.clone()),
            None => client,
        }
    }
}

#[cfg(test)]
mod tests;
