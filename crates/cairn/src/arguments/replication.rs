//! `cairn replication`.

use super::AccountArgs;
use crate::config::TimeSpan;
use clap::{Args, Subcommand};
use std::ffi::OsString;

/// `cairn replication`.
#[derive(Debug, Args)]
pub struct ReplicationCommand {
    #[command(flatten)]
    pub scope: AccountArgs,
    #[command(subcommand)]
    pub action: ReplicationAction,
}

/// The commands for sources and replicas.
#[derive(Debug, Subcommand)]
pub enum ReplicationAction {
    /// At the target: make a bucket a read-only replica, which a mirror writes
    #[command(after_help = "\
A missing bucket is created. An existing one must be empty, or be the source of a mirror with
nothing unsent: its rule is then removed, and it takes only its former target as source.

Example: cairn replication accept photos --user acme:mirror -a acme")]
    Accept {
        /// Bucket name
        bucket: OsString,
        /// User of this cluster whose access key the source has
        #[arg(long, value_name = "[ACCOUNT:]USER")]
        user: String,
        /// Accept any bucket; the source will DELETE all versions in it that the source does not have
        #[arg(long)]
        discard: bool,
    },
    /// At the source: replicate a bucket's objects, and all later changes
    #[command(after_help = "\
The remote is an [[s3.remote]] in the gateways' settings, which also choose between an exact mirror
and a copy by plain S3 requests. If the command fails to reach the target, the rule stays in place,
and the gateways keep trying.

Examples:
  cairn replication start photos --to b/photos
  cairn replication start logs --to cloud/acme-logs --prefix audit/ --keep-deleted")]
    Start(StartArgs),
    /// Show up to which time the targets are complete, and what holds them up
    #[command(after_help = "\
Examples:
  cairn replication status
  cairn replication status photos --wait 1h
  cairn replication status photos --names")]
    Status {
        /// Bucket name [default: all sources and replicas; for an operator without --account, of all accounts]
        bucket: Option<OsString>,
        /// List the objects with unsent changes, the failed ones first
        #[arg(long, requires = "bucket", conflicts_with = "wait")]
        names: bool,
        /// Wait up to this long until the target has every change made so far; fail on timeout
        #[arg(long, value_name = "TIME", requires = "bucket")]
        wait: Option<TimeSpan>,
    },
    /// At the source: compare a bucket with its target; fail unless they are equal
    #[command(after_help = "\
The command first waits for the changes that are queued. Objects that differ are sent again, so a
second run should find the two sides equal.

Example: cairn replication verify photos")]
    Verify {
        /// Bucket name
        bucket: OsString,
        /// Also read all data on both sides; for a copy, also compare metadata and tags
        #[arg(long)]
        read_data: bool,
        /// Wait up to this long for the result; the comparison continues after a timeout
        #[arg(long, value_name = "TIME", default_value = "7d")]
        wait: TimeSpan,
    },
    /// At the source: end a pause, or try a failing target again now
    #[command(after_help = "Example: cairn replication resume photos")]
    Resume {
        /// Bucket name
        bucket: OsString,
        /// After a restore of the source, DELETE or overwrite the newer data at the target
        #[arg(long)]
        discard: bool,
        /// Wait up to this long until a gateway has reached the target; 0s does not wait
        #[arg(long, value_name = "TIME", default_value = "1m")]
        wait: TimeSpan,
    },
    /// At the source: remove a bucket's rule; both sides keep their objects
    #[command(after_help = "Example: cairn replication stop photos")]
    Stop {
        /// Bucket name
        bucket: OsString,
        /// Stop although changes are queued; the target will not get them
        #[arg(long)]
        discard: bool,
    },
    /// At the target: fail over, by making a replica writable
    #[command(after_help = "\
The command needs no contact with the source, and does not stop the source's writers. The replica
takes no further change from the source.

Example: cairn replication promote photos")]
    Promote {
        /// Bucket name
        bucket: OsString,
    },
}

impl ReplicationAction {
    /// The bucket argument.
    pub fn bucket(&self) -> Option<&OsString> {
        match self {
            Self::Status { bucket, .. } => bucket.as_ref(),
            Self::Accept { bucket, .. }
            | Self::Start(StartArgs { bucket, .. })
            | Self::Verify { bucket, .. }
            | Self::Resume { bucket, .. }
            | Self::Stop { bucket, .. }
            | Self::Promote { bucket } => Some(bucket),
        }
    }
}

/// `cairn replication start`.
#[derive(Debug, Args)]
pub struct StartArgs {
    /// Bucket name
    pub bucket: OsString,
    /// Remote, and the bucket there if it has another name
    #[arg(long, value_name = "REMOTE[/BUCKET]")]
    pub to: String,
    /// Copy only the objects whose names begin with this text; repeatable; not for a mirror
    #[arg(long = "prefix", value_name = "TEXT")]
    pub prefixes: Vec<String>,
    /// Delete nothing at the target; not for a mirror
    #[arg(long)]
    pub keep_deleted: bool,
    /// Wait up to this long until a gateway has reached the target; 0s does not wait
    #[arg(long, value_name = "TIME", default_value = "1m")]
    pub wait: TimeSpan,
}
