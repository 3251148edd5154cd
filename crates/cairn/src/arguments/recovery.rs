//! The commands that back up and restore the metadata.

use super::{ConnectionArgs, UserAccess};
use crate::config::{TimeSpan, TlsMode};
use clap::{Args, Subcommand};
use std::{ffi::OsString, path::PathBuf};

/// `cairn backup`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "\
A backup contains the metadata, not the chunks on the volumes. It does not contain the cluster
secret either: back that up separately.

Examples:
  cairn backup /backups/cairn.backup
  cairn backup --offline /var/lib/cairn/meta --out survivor.backup"
)]
pub struct BackupCommand {
    #[command(subcommand)]
    pub action: Option<BackupAction>,
    /// Backup file to write; an earlier backup of this cluster is replaced after the new one is verified
    #[arg(required_unless_present = "out", conflicts_with = "out")]
    pub file: Option<PathBuf>,
    /// Take each partition from the newest of these instead of contacting the cluster: data directories of stopped
    /// metadata nodes, backup files, or directories of volumes
    #[arg(long, value_name = "SOURCE", num_args = 1.., requires = "out")]
    pub offline: Vec<PathBuf>,
    /// With --offline, go on although a source cannot be read, or volumes are missing
    #[arg(long, requires = "offline")]
    pub accept_loss: bool,
    /// Backup file to write, for use with --offline
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub access: ConnectionArgs,
}

/// The actions on backups that exist.
#[derive(Debug, Subcommand)]
pub enum BackupAction {
    /// Verify a backup file and count its records, without contacting the cluster
    #[command(after_help = "Example: cairn backup check /backups/cairn.backup")]
    Check {
        /// Backup file
        file: PathBuf,
    },
}

/// `cairn restore`.
#[derive(Debug, Args)]
#[command(after_help = "\
Pass all that has survived. Each partition gets its newest state, and the command says which
buckets go back in time. It refuses if a missing host or an unreadable source may have a newer
state. The volumes hold a daily backup of the metadata, and a single server's copies of it. If no
backup is left at all, pass the volumes with --without-backup.

Volumes switch to the new node only when the old metadata nodes are unreachable, so a test restore
does not harm a running cluster.

Examples:
  cairn restore /backups/cairn.backup --data /var/lib/cairn/meta --address meta1:7800
  cairn restore /var/lib/cairn/meta /backups/cairn.backup --data /var/lib/cairn/meta \\
      --address meta1:7800 --plan
  cairn restore /disks/a /disks/b node2:7800 node3:7800 --data /var/lib/cairn/meta \\
      --address node1:7800")]
pub struct RestoreCommand {
    /// Backup files, data directories of stopped nodes, directories of volumes that no running server uses, or addresses
    /// of chunk servers
    #[arg(id = "file", required = true, value_name = "SOURCE")]
    pub sources: Vec<PathBuf>,
    #[command(flatten)]
    pub options: RestoreOptions,
}

/// The node that a restore creates, and how it uses its sources.
#[derive(Debug, Args)]
pub struct RestoreOptions {
    /// Data directory of the new node, which must be empty; for `cairn server`, use the `meta`
    /// subdirectory of its data directory, which may be a source too and is then kept as `meta-old`
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// Address of the new node; reuse that of a lost node so that gateways and clients find it
    #[arg(long, value_name = "HOST:PORT")]
    pub address: String,
    /// File with the cluster secret; needed to contact chunk servers [default: `secret` beside a
    /// `meta` directory]
    #[arg(long, value_name = "FILE", env = "CAIRN_SECRET_FILE", hide_env_values = true)]
    pub secret: Option<PathBuf>,
    /// Has no effect: TLS is always used
    #[arg(
        long,
        value_name = "MODE",
        env = "CAIRN_CLUSTER_TLS",
        hide_env_values = true,
        hide = true
    )]
    pub cluster_tls: Option<TlsMode>,
    /// Only show which state each bucket would get
    #[arg(long)]
    pub plan: bool,
    /// Go on although newer metadata may exist, on a missing host or in a source that cannot be read
    #[arg(long)]
    pub accept_loss: bool,
    /// Start with empty metadata; `cairn recovery claim` then recovers objects from chunk footers
    #[arg(long, conflicts_with_all = ["plan", "accept_loss"])]
    pub without_backup: bool,
    /// Number of partitions of the empty metadata; set this if the configuration specifies one
    /// [default: 16]
    #[arg(long, value_name = "NUMBER", requires = "without_backup", value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub partitions: Option<u32>,
}

/// `cairn recovery`.
#[derive(Debug, Args)]
pub struct RecoveryCommand {
    #[command(flatten)]
    pub connection: UserAccess,
    #[command(subcommand)]
    pub action: RecoveryAction,
}

/// The commands for the recovery that follows a restore.
#[derive(Debug, Subcommand)]
pub enum RecoveryAction {
    /// Show which volumes have been scanned, the chunks found, and the next step
    #[command(after_help = "Example: cairn recovery show --wait 1h")]
    Show {
        /// Wait up to this long until all volumes not marked out are scanned; fail on timeout
        #[arg(long, value_name = "TIME")]
        wait: Option<TimeSpan>,
    },
    /// Put the objects that the restored metadata lacks back into their own buckets
    #[command(after_help = "\
Prints a plan and asks. It overwrites nothing newer, and writes into no bucket that is public or
shared with another account. Deleted objects may return; locks, tags and user metadata do not. What
does not return is listed and copied into a new private bucket `salvaged`, and the exit code is 1.
The command can be interrupted and repeated. It needs the cluster secret, and finds it on a server.

Example: cairn recovery put-back --plan")]
    PutBack {
        /// Show what would be put back, and change nothing
        #[arg(long, conflicts_with = "yes")]
        plan: bool,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
        /// Also put back uploads that may not have been completed, which includes all multipart uploads, and those older than the restored metadata
        #[arg(long)]
        unknown_completion: bool,
    },
    /// Copy objects that are on the volumes but not in the backup into a new bucket of their account
    #[command(after_help = "\
Each object is named ACCOUNT/BUCKET/OBJECT, as recorded in its chunks. Objects with the same name
become versions; those that were put back are left out. The result may include deleted objects, and
the copies need free space. Encrypted objects stay encrypted, and keep their KMS key.

Data that is less than an object gets the suffix .partial, and the data of a server-side copy gets
its source's name and .copy. These are listed, as are uploads of unknown completion and objects
whose keys are lost, and the exit code is then 1.

Example: cairn recovery claim found --secret-file /etc/cairn/secret")]
    Claim {
        /// Bucket for the recovered objects
        #[arg(value_name = "BUCKET")]
        container: OsString,
        /// Collect the objects of all accounts in this account, whose users can then read them; objects with a KMS key
        /// stay in their own [default: each object's own account]
        #[arg(long, short)]
        account: Option<OsString>,
    },
    /// Drop the versions and open uploads whose data is gone, such as those that were deleted after the backup
    #[command(after_help = "\
Removes each version by its number, so it writes no delete marker, and an older version may become
current. It keeps, and lists, the versions that are locked, or in a replicated or frozen bucket.

Example: cairn recovery drop-lost --plan")]
    DropLost {
        /// Show what would be dropped and kept, and change nothing
        #[arg(long)]
        plan: bool,
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
        /// Also drop the versions whose data may be in unread packs or re-encoded blobs
        #[arg(long)]
        force: bool,
    },
    /// Finish the recovery: unclaimed chunks become garbage, and deletion and expiry resume
    #[command(after_help = "Example: cairn recovery finish")]
    Finish {
        /// Also discard unreadable packs, and chunks of buckets with object lock
        #[arg(long)]
        force: bool,
        /// Do not ask for confirmation if nothing was salvaged
        #[arg(long, short)]
        yes: bool,
    },
}
