//! The grammar of the command line. `command` and `daemon` implement the commands.

mod activity;
mod admin;
mod apply;
mod bare_numbers;
mod daemon;
mod data;
mod details;
mod files;
mod help;
mod iam;
mod import;
mod key;
mod kms;
mod lock;
mod maintenance;
mod members;
mod object;
mod ready;
mod recovery;
mod redundancy;
mod remote;
mod replication;
mod s3_url;
mod server_summary;
mod status;
mod transfer;
mod user;

pub use activity::{ActivityScope, SortOrder, StatusRange, TopCommand, TraceCommand};
pub use admin::{
    ClusterAction, ClusterCommand, PolicyAction, PolicyCommand, SecretAction, SecretCommand,
    SecretFile, UsageCommand, VolumeAction, VolumeCommand,
};
pub use apply::ApplyCommand;
pub use bare_numbers::notes as bare_number_notes;
pub use daemon::{ChunkArgs, CommonArgs, GatewayArgs, MetaArgs, ServerArgs};
pub use data::{
    AccountAction, AccountArgs, AccountCommand, ContainerAction, ContainerChange, ContainerCommand,
    ContainerRemoval, ContainerSettings, ListArgs, PublicAcls, RewindArgs, SetPropertiesArgs,
    SnapshotArgs, UnsetPropertiesArgs,
};
pub use files::{CpArgs, FileCommand, FindArgs, LsArgs, MvArgs, RmArgs, ShareArgs};
pub use help::with_help_layout;
pub use iam::{
    AccountFilter, AttachmentArgs, CheckArgs, GroupAction, IamAction, IamCommand, IdentityArg,
    LimitArgs, NamedPolicyAction, PrincipalArgs, RoleAction, RoleArgs, UserRightsAction,
};
pub use import::ImportArgs;
pub use key::{KeyAction, KeyChange, KeyCommand, NewKey};
pub use kms::*;
pub use lock::{ContainerLockArgs, LockArgs, RetentionMode, UnlockArgs, VersionLockArgs};
pub use maintenance::{
    GarbageAction, GarbageCommand, HealthArgs, HostAction, HostCommand, MoveArgs, RebalanceCommand,
    RebuildArgs, WorkerAction, WorkerCommand, WorkerSettings,
};
pub use members::{
    JoinCommand, MachineRole, MemberAction, MemberCommand, PartitionMoveArgs, SetDrainArgs,
    TokenCommand,
};
pub use object::{
    DeleteArgs, LinkArgs, LocateArgs, ObjectAction, ObjectArgs, ObjectBatchArgs, ObjectCommand,
    ObjectListArgs, TrustLevel, TypedVersion,
};
pub use ready::ReadyCommand;
pub use recovery::{
    BackupAction, BackupCommand, RecoveryAction, RecoveryCommand, RestoreCommand, RestoreOptions,
};
pub use redundancy::{GoalArgs, RedundancyAction, RedundancyCommand};
pub use remote::{AddRemoteArgs, RemoteAction, RemoteCommand};
pub use replication::{ReplicationAction, ReplicationCommand, StartArgs};
#[cfg(test)]
pub use s3_url::parse_with_urls;
pub use s3_url::{BucketNames, NoBuckets, UrlLine, refuse_two_files, refuse_urls_as_paths};
pub use server_summary::with_server_summary;
pub use status::{AlertAction, AlertCommand, StatusCommand};
pub use transfer::{GetArgs, PutArgs, RangeArg, TreeArgs};
pub use user::{ConsoleCommand, UserAccess, UserAction, UserCommand, UserKeyArgs, UserSelector};

use crate::config::{LogFlags, TimeSpan};
use clap::{Args, Parser, Subcommand};
use client::{Client, TraceId};
use std::{path::PathBuf, time::Duration};

/// An erasure-coded object store.
#[derive(Debug, Parser)]
#[command(name = "cairn", version, max_term_width = 100, after_help = AFTER_HELP)]
pub struct Cli {
    #[command(flatten)]
    pub global: GlobalArgs,
    // Declared here so that every command accepts it. `clap` propagates its value to `ConnectionArgs`.
    #[command(flatten)]
    trace: TraceArgs,
    #[command(subcommand)]
    pub command: Command,
}

const AFTER_HELP: &str = "\
Quick start:
  cairn server                 (run the rest in another terminal)
  cairn bucket create photos
  cairn cp ./cat.jpg s3://photos/
  cairn ls s3://photos
  cairn cp s3://photos/cat.jpg ./copy.jpg
  cairn key create --bucket photos
  cairn status

Every command takes s3://BUCKET for a bucket, and s3://BUCKET/KEY for a bucket and an object or a
prefix, unless a bucket has that very name.

With --json, a command prints one JSON object on one line, and a listing prints one object per entry
and line. Errors go to standard error as {\"error\":{\"kind\":..,\"message\":..}}.

Exit codes: 0 success, 1 failure, 2 bad request, 3 unreachable, 4 denied, 5 not found, 6 conflict.";

/// The help heading of the global options.
pub const GLOBAL_HEADING: &str = "Global options";

/// The help heading of the connection options.
const CONNECTION_HEADING: &str = "Connection";

/// The options of every command.
#[derive(Debug, Clone, Args)]
pub struct GlobalArgs {
    /// Print JSON instead of text
    #[arg(long, global = true, help_heading = GLOBAL_HEADING)]
    pub json: bool,
    #[command(flatten)]
    pub log: LogFlags,
}

/// The trace ID of a command.
#[derive(Debug, Clone, Args)]
pub struct TraceArgs {
    /// Trace ID that marks this command in the server logs and in its error messages
    #[arg(long, global = true, help_heading = GLOBAL_HEADING, value_name = "ID", env = "CAIRN_TRACE_ID",
          hide_env_values = true)]
    pub trace_id: Option<TraceId>,
}

/// Commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    #[command(flatten)]
    Files(FileCommand),
    /// Show whether the data is safe, and what to do if not
    Status(StatusCommand),
    /// Test the alerts that the store sends
    Alert(AlertCommand),
    /// Run metadata, storage and gateway in one process
    Server(Box<ServerArgs>),
    /// Run a metadata node
    Meta(MetaArgs),
    /// Run a chunk server, which stores data on its volumes
    Chunk(ChunkArgs),
    /// Run a gateway for the S3 and OpenStack Swift APIs
    Gateway(Box<GatewayArgs>),
    /// Check whether a daemon is ready to serve
    Ready(ReadyCommand),
    /// Print a one-time login URL for the web console
    Console(ConsoleCommand),
    /// Manage accounts, which own buckets and users
    Account(AccountCommand),
    /// Manage buckets
    #[command(name = "bucket", visible_alias = "container")]
    Container(ContainerCommand),
    /// Manage objects, with their versions, properties and locks
    Object(ObjectCommand),
    /// Copy buckets and users from MinIO, S3 or Swift
    Import(Box<ImportArgs>),
    /// Keep a bucket or account at a second site; fail over and back
    Replication(ReplicationCommand),
    /// Add, list and remove the sites and stores to replicate to
    Remote(RemoteCommand),
    /// Show cluster status and data health; finish an upgrade
    Cluster(ClusterCommand),
    /// Show who uses the store, and why it is slow
    Top(TopCommand),
    /// Print requests as they finish
    Trace(Box<TraceCommand>),
    /// Set the failures that objects must survive
    Redundancy(RedundancyCommand),
    /// List, drain, rebuild and remove volumes (disks)
    Volume(VolumeCommand),
    /// Drain, pause, rebuild or remove all volumes of a host
    Host(HostCommand),
    /// Rebalance data across hosts, racks and new disks
    Rebalance(RebalanceCommand),
    /// List, pause and throttle background workers
    Worker(WorkerCommand),
    /// Show where the space went, and when the store is full
    #[command(after_help = "\
Lists the largest accounts and buckets. TOTAL is what quotas count: current objects, old versions
and incomplete uploads. Operators also get the sum that leads to the bytes on the disks.

Examples:
  cairn usage
  cairn usage --account work --limit 100")]
    Usage(UsageCommand),
    /// List orphan chunks and allow their deletion
    Garbage(GarbageCommand),
    /// List, replace and remove metadata nodes
    Member(MemberCommand),
    /// Create a token that lets a machine join the cluster
    Token(TokenCommand),
    /// Configure this machine to join a cluster
    Join(JoinCommand),
    /// Back up the metadata, or verify a backup
    Backup(BackupCommand),
    /// Create a metadata node from what has survived
    #[command(visible_alias = "rescue")]
    Restore(RestoreCommand),
    /// Monitor and finish the recovery that follows a restore
    Recovery(RecoveryCommand),
    /// List and define storage policies
    #[command(name = "storage-policy", visible_alias = "policy")]
    Policy(PolicyCommand),
    /// Manage users and their roles
    User(UserCommand),
    /// Manage S3 access keys
    Key(KeyCommand),
    /// Manage access policies, groups, IAM roles and limits
    Iam(IamCommand),
    /// Manage the keys for SSE-KMS
    Kms(KmsCommand),
    /// Create or update accounts, users, keys and buckets from a file
    Apply(ApplyCommand),
    /// Create or rotate the cluster secret
    Secret(SecretCommand),
    /// Print a shell completion script
    #[command(after_help = "Example: cairn completions bash > ~/.local/share/bash-completion/\
                            completions/cairn")]
    Completions {
        /// Shell to generate the script for
        shell: clap_complete::Shell,
    },
    /// Write a man page for each command
    #[command(after_help = "Example: cairn manual ~/.local/share/man/man1")]
    Manual {
        /// Output directory; created if missing
        directory: PathBuf,
    },
}

/// The options for connecting to the store.
#[derive(Debug, Clone, Args)]
pub struct ConnectionArgs {
    /// Credentials file with the cluster's addresses, a user and a password [default:
    /// ./cairn-data/credentials.toml, then ~/.config/cairn/credentials.toml]
    #[arg(long, global = true, help_heading = CONNECTION_HEADING, value_name = "FILE",
          env = "CAIRN_CREDENTIALS", hide_env_values = true)]
    pub credentials: Option<PathBuf>,
    /// Timeout for requests to the metadata nodes, including retries [default: 10s, or 2s if
    /// nothing listens at their addresses]
    #[arg(long, global = true, help_heading = CONNECTION_HEADING, value_name = "TIME", env = "CAIRN_TIMEOUT",
          hide_env_values = true)]
    pub timeout: Option<TimeSpan>,
    #[command(flatten)]
    pub trace: TraceArgs,
}

impl ConnectionArgs {
    /// The timeout for a request, including retries.
    pub fn request_timeout(&self) -> Duration {
        self.timeout.map_or(Duration::from_secs(10), |timeout| timeout.0)
    }

    /// Attaches the command's trace ID to a client, if one is set.
    pub fn traced(&self, client: Client) -> Client {
        match &self.trace.trace_id {
            Some(trace) => client.traced(trace.clone()),
            None => client,
        }
    }
}

#[cfg(test)]
mod advice_tests;
#[cfg(test)]
mod tests;
