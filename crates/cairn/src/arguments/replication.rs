//! `cairn replication`.

use super::AccountArgs;
use crate::config::TimeSpan;
use clap::{ArgGroup, Args, Subcommand};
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
    /// At the target: make a bucket or an account a read-only replica, which a mirror writes
    #[command(after_help = "\
A missing bucket is created. An existing one must be empty, or be the source of a mirror with
nothing unsent: its rule is then removed, and it takes only its former target as source.
With --all, a former source saves its unsent changes in the account .cairn.

Examples:
  cairn replication accept photos --user acme:mirror -a acme
  cairn replication accept --all --from a -a acme")]
    Accept {
        /// Bucket name
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        bucket: Option<OsString>,
        /// User of this cluster whose access key the source has
        #[arg(
            long,
            value_name = "[ACCOUNT:]USER",
            required_unless_present = "all",
            conflicts_with = "all"
        )]
        user: Option<String>,
        /// The whole account: present and future buckets, their settings, users and keys
        #[arg(long, requires = "from")]
        all: bool,
        /// With --all: the remote of the source's site
        #[arg(long, value_name = "REMOTE", conflicts_with = "bucket")]
        from: Option<String>,
        /// With --all: only show what would happen
        #[arg(long, conflicts_with = "bucket")]
        plan: bool,
        /// With --all: wait up to this long until all buckets are replicas
        #[arg(long, value_name = "TIME", default_value = "1h", conflicts_with = "bucket")]
        wait: TimeSpan,
        /// First save what the source may lack in the account .cairn; for operators
        #[arg(long, conflicts_with_all = ["discard", "all"])]
        save: bool,
        /// Accept any bucket; the source will DELETE all versions in it that the source does not have
        #[arg(long)]
        discard: bool,
    },
    /// At the source: replicate a bucket or an account, and all later changes
    #[command(after_help = "\
The remote is from `cairn remote add`, or an [[s3.remote]] in the gateways' settings. It also chooses
between an exact mirror and a copy by plain S3 requests. If the command fails to reach the target,
the rule stays in place, and the gateways keep trying.

Examples:
  cairn replication start --all --to b -a acme
  cairn replication start photos --to b/photos
  cairn replication start logs --to cloud/acme-logs --prefix audit/ --keep-deleted")]
    Start(StartArgs),
    /// Show up to which time the targets are complete, and what holds them up
    #[command(after_help = "\
Examples:
  cairn replication status
  cairn replication status photos --wait 1h
  cairn replication status photos --names
  cairn replication status --all -a acme")]
    #[command(group = ArgGroup::new("subject").args(["bucket", "all"]))]
    Status {
        /// Bucket name [default: all sources and replicas; for an operator without --account, of all accounts]
        bucket: Option<OsString>,
        /// The mirror of the whole account
        #[arg(long)]
        all: bool,
        /// List the objects with unsent changes, the failed ones first
        #[arg(long, requires = "bucket", conflicts_with_all = ["wait", "all"])]
        names: bool,
        /// Wait up to this long until the target has answered, and has every change made so far; fail on timeout
        #[arg(long, value_name = "TIME", requires = "subject")]
        wait: Option<TimeSpan>,
    },
    /// At the source: compare a bucket or an account with its target; fail unless they are equal
    #[command(after_help = "\
The command first waits for the changes that are queued. Objects that differ are sent again, so a
second run should find the two sides equal.

Example: cairn replication verify photos")]
    Verify {
        /// Bucket name
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        bucket: Option<OsString>,
        /// The whole account: its buckets, users, keys, settings and bucket names
        #[arg(long)]
        all: bool,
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
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        bucket: Option<OsString>,
        /// The mirror of the whole account
        #[arg(long)]
        all: bool,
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
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        bucket: Option<OsString>,
        /// The mirror of the whole account
        #[arg(long)]
        all: bool,
        /// Stop although changes are queued; the target will not get them
        #[arg(long)]
        discard: bool,
    },
    /// At the target: fail over, by making a replica writable
    #[command(after_help = "\
The command needs no contact with the source. The replica takes no further change from it. Once the
source reaches this site, it is fenced: it takes no more writes.

Example: cairn replication promote photos")]
    Promote {
        /// Bucket name
        bucket: OsString,
        /// Only a test: the source goes on taking writes
        #[arg(long)]
        drill: bool,
    },
    /// At the target: make a mirrored account writable, after the loss of its source
    #[command(after_help = "\
The command needs no contact with the source, and can be run again. The source is fenced once the
sites reach each other. While both sites run, `cairn replication switch` loses nothing.

Example: cairn replication failover -a acme --plan")]
    Failover {
        /// Only show what would happen
        #[arg(long)]
        plan: bool,
        /// Only a test: the source goes on taking writes
        #[arg(long)]
        drill: bool,
        /// Fail over during a drill: its deletions and overwrites become real at both sites
        #[arg(long, conflicts_with = "drill")]
        keep_drill_changes: bool,
        /// Wait up to this long until all buckets are writable
        #[arg(long, value_name = "TIME", default_value = "10m")]
        wait: TimeSpan,
    },
    /// At the source: hand a mirrored account over to the other site, and become its replica
    #[command(after_help = "\
The other site first catches up. Then writes stop until it has the last ones and takes over. The
switch goes on if the command is interrupted; `cairn replication unfence --all` cancels it.

Example: cairn replication switch -a acme --plan")]
    Switch {
        /// Only show what would happen
        #[arg(long)]
        plan: bool,
        /// Call the switch off if the last writes do not arrive within this time
        #[arg(long, value_name = "TIME", default_value = "8s")]
        max_pause: TimeSpan,
        /// Wait up to this long for the result
        #[arg(long, value_name = "TIME", default_value = "1h")]
        wait: TimeSpan,
    },
    /// At a fenced source: take writes again, although the other site may do so too
    #[command(after_help = "Example: cairn replication unfence photos")]
    Unfence {
        /// Bucket name
        #[arg(required_unless_present = "all", conflicts_with = "all")]
        bucket: Option<OsString>,
        /// The mirror of the whole account
        #[arg(long)]
        all: bool,
    },
}

impl ReplicationAction {
    /// The bucket argument.
    pub fn bucket(&self) -> Option<&OsString> {
        match self {
            Self::Status { bucket, .. }
            | Self::Accept { bucket, .. }
            | Self::Start(StartArgs { bucket, .. })
            | Self::Resume { bucket, .. }
            | Self::Stop { bucket, .. }
            | Self::Verify { bucket, .. }
            | Self::Unfence { bucket, .. } => bucket.as_ref(),
            Self::Promote { bucket, .. } => Some(bucket),
            Self::Failover { .. } | Self::Switch { .. } => None,
        }
    }
}

/// `cairn replication start`.
#[derive(Debug, Args)]
pub struct StartArgs {
    /// Bucket name
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    pub bucket: Option<OsString>,
    /// The whole account: present and future buckets, their settings, users and keys
    #[arg(long, conflicts_with_all = ["prefixes", "keep_deleted"])]
    pub all: bool,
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
