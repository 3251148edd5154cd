//! The commands that save the metadata and bring them back.

use super::{Access, UserAccess};
use crate::config::{ClusterTls, Span};
use clap::{Args, Subcommand};
use std::{ffi::OsString, path::PathBuf};

/// `cairn backup`.
#[derive(Debug, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "\
The file has no contents of objects, and does not have the cluster's secret: keep a copy of that too.

Examples:
  cairn backup /backups/cairn.backup
  cairn backup --offline /var/lib/cairn/meta --out survivor.backup"
)]
pub struct BackupCommand {
    #[command(subcommand)]
    pub action: Option<BackupAction>,
    /// The file to write; an earlier backup there is replaced once the new one is checked
    #[arg(required_unless_present = "out", conflicts_with = "out")]
    pub file: Option<PathBuf>,
    /// Read the data directories of stopped metadata nodes, in place of asking the cluster
    #[arg(long, value_name = "DIR", num_args = 1.., requires = "out")]
    pub offline: Vec<PathBuf>,
    /// The file to write
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub access: Access,
}

/// The actions on backups that exist.
#[derive(Debug, Subcommand)]
pub enum BackupAction {
    /// Read a backup to its end, and count its contents; talks to nobody
    #[command(after_help = "Example: cairn backup check /backups/cairn.backup")]
    Check {
        /// The file
        file: PathBuf,
    },
}

/// The node that a restore makes.
#[derive(Debug, Args)]
pub struct NewNode {
    /// Its data directory, which must be empty; for `cairn server` that is `meta` in its directory
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// Its address; best that of a lost node, so that gateways and clients find it
    #[arg(long, value_name = "HOST:PORT")]
    pub address: String,
}

/// `cairn restore`.
#[derive(Debug, Args)]
#[command(after_help = "\
Volumes follow the new node only when the old ones are silent, so a trial harms no living cluster.

Example: cairn restore /backups/cairn.backup --data /var/lib/cairn/meta --address meta1:7800")]
pub struct RestoreCommand {
    /// The backup
    pub file: PathBuf,
    #[command(flatten)]
    pub node: NewNode,
}

/// `cairn rescue`.
#[derive(Debug, Args)]
#[command(after_help = "\
A cluster stores a backup on its own volumes every day. This finds the newest one, and restores it.

Examples:
  cairn rescue /disks/a /disks/b /disks/c --data /var/lib/cairn/meta --address meta1:7800
  cairn rescue chunk1:7810 chunk2:7810 --secret /etc/cairn/secret --data /var/lib/cairn/meta \\
      --address meta1:7800")]
pub struct RescueCommand {
    /// Directories of volumes that no server uses, and addresses of chunk servers
    #[arg(required = true, value_name = "SOURCE")]
    pub sources: Vec<PathBuf>,
    #[command(flatten)]
    pub node: NewNode,
    /// The file with the cluster's secret, for chunk servers
    #[arg(long, value_name = "FILE", env = "CAIRN_SECRET_FILE", hide_env_values = true)]
    pub secret: Option<PathBuf>,
    /// `used` or `required` speaks TLS with them [default: offered]
    #[arg(
        long,
        value_name = "MODE",
        env = "CAIRN_CLUSTER_TLS",
        hide_env_values = true,
        hide_possible_values = true
    )]
    pub cluster_tls: Option<ClusterTls>,
    /// Begin with empty metadata; `cairn recovery claim` then finds the contents by their footers
    #[arg(long)]
    pub without_backup: bool,
    /// Slices of those empty metadata, if the settings name a number [default: 16]
    #[arg(long, value_name = "NUMBER", requires = "without_backup", value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub partitions: Option<u32>,
}

/// `cairn recovery`.
#[derive(Debug, Args)]
pub struct RecoveryCommand {
    #[command(flatten)]
    pub store: UserAccess,
    #[command(subcommand)]
    pub action: RecoveryAction,
}

/// The actions between a restore and its end.
#[derive(Debug, Subcommand)]
pub enum RecoveryAction {
    /// Show which volumes were searched, the chunks that were found, and the next step
    #[command(after_help = "Example: cairn recovery show --wait 1h")]
    Show {
        /// Wait so long until every volume that is not out was searched, and fail otherwise
        #[arg(long, value_name = "TIME")]
        wait: Option<Span>,
    },
    /// Copy the contents that the backup does not know into a new container
    #[command(after_help = "\
Each is named ACCOUNT/CONTAINER/OBJECT by its chunks, and several of one name become versions. So does each
appended piece. Some may have been deleted or unfinished. The copies need room.

Example: cairn recovery claim found --secret-file /etc/cairn/secret")]
    Claim {
        /// The container
        container: OsString,
        /// Its account
        #[arg(long, short, default_value = "default")]
        account: OsString,
    },
    /// End the recovery: unclaimed chunks become garbage, and deletions and expiry go on
    #[command(after_help = "Example: cairn recovery finish")]
    Finish {
        /// Also give up packs that cannot be read, and chunks of containers with object lock
        #[arg(long)]
        force: bool,
    },
}
