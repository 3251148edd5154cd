//! The cluster, its volumes, policies and secret.

use super::{Access, HealthArgs, Moving, UserAccess};
use crate::config::{Bytes, Span};
use clap::{Args, Subcommand};
use std::path::PathBuf;

/// `cairn cluster`.
#[derive(Debug, Args)]
pub struct ClusterCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: ClusterAction,
}

/// What can be asked of a cluster.
#[derive(Debug, Subcommand)]
pub enum ClusterAction {
    /// Show nodes, partitions, volumes, space and queues
    #[command(after_help = "\
A cluster is healthy when it has no problems: every metadata node is ready and has room, every
partition has a leader, every volume is up or is out and empty, the policies in use can be written,
and nothing waits for repair.

Example: cairn cluster status --wait 30s && echo the cluster is healthy")]
    Status {
        /// Fail unless the cluster is healthy
        #[arg(long)]
        check: bool,
        /// Wait so long for the cluster to be healthy, then fail
        #[arg(long, value_name = "TIME")]
        wait: Option<Span>,
    },
    /// Tell how many more losses the objects survive, and how old the proof is
    #[command(after_help = "\
The numbers come from a count of all chunk tables. The exit code is 0 if every object can be read and
the options' demands are met, and 1 if not, or if no count proves it.

Examples:
  cairn cluster health --require-tolerance 2 --wait 30m
  cairn cluster health --without paris.r2
  cairn cluster health --may-stop chunk4 --wait 10m && ssh chunk4 reboot")]
    Health(HealthArgs),
    /// List the objects that have too few chunks left to be read
    #[command(after_help = "\
An object is listed once a repair of it has failed for want of chunks. It can be read again if a
volume that is down comes back with its chunks. Else put it again from another copy, or delete it
and it is no problem of the cluster any more.

Example: cairn cluster lost")]
    Lost,
    /// Let a cluster use what a new release brought, once all metadata nodes run it
    #[command(after_help = "\
A new release of cairn writes nothing that the release before cannot read, until this command. So
install it on every node and restart them one after the other; if anything is wrong, go back to the
old release in the same way. Once the cluster is upgraded there is no way back: a metadata node of
the old release stops, and must be given the new one. `cairn cluster status` says when the cluster
can be upgraded. A store that `cairn server` runs alone needs no such command.

Example: cairn cluster upgrade")]
    Upgrade {
        /// Leave out a metadata node that is lost for good (several times for several)
        #[arg(long, value_name = "NODE")]
        without: Vec<u64>,
    },
}

/// `cairn volume`.
#[derive(Debug, Args)]
pub struct VolumeCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: VolumeAction,
}

/// What can be done with volumes.
#[derive(Debug, Subcommand)]
pub enum VolumeAction {
    /// List the volumes of the cluster
    #[command(after_help = "Example: cairn volume list")]
    List,
    /// Show one volume
    #[command(after_help = "Example: cairn volume show 3")]
    Show {
        /// Its number
        volume: u32,
    },
    /// Put no new chunks on volumes
    #[command(after_help = "Example: cairn volume lock 3 4")]
    Lock {
        /// Their numbers
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
    /// Put new chunks on volumes again
    #[command(after_help = "Example: cairn volume unlock 3 4")]
    Unlock {
        /// Their numbers
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
    /// Move all chunks off volumes
    #[command(after_help = "\
The volumes serve reads until they are empty. `cairn volume show` tells how many chunks are left, and
`cairn volume unlock` ends the drain. It is refused if the other volumes are too few or too full: add
the new disk first.

Example: cairn volume drain 7 --wait 1d && cairn volume remove 7")]
    Drain {
        /// Their numbers
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
        #[command(flatten)]
        moving: Moving,
    },
    /// Take an empty volume out of the cluster
    #[command(after_help = "\
Then take its path out of the chunk server's settings, reload the server, and pull the disk.

Example: cairn volume remove 7")]
    Remove {
        /// Its number
        volume: u32,
    },
    /// Erase a volume that the cluster has given up, so that its disk can serve again
    #[command(after_help = "\
Run it on the disk's machine. The chunk server makes a new volume there at its next reload or start.

Example: cairn volume wipe /disks/c")]
    Wipe {
        /// The volume's directory
        path: PathBuf,
    },
    /// Give a lost volume up and make its chunks anew on others
    #[command(after_help = "\
The volume is set out: its chunks count as lost, are searched for in the metadata and made anew
from what is left. That goes on by itself if this command is ended, and is shown by `cairn cluster
status` and `cairn volume list`; repeated, the command waits for it again. A disk that still works
may be pulled once the cluster is healthy. A volume that is set out does not come back
by itself: `cairn volume unlock` takes it in again.

Example: cairn volume rebuild 7")]
    Rebuild {
        /// Its number
        volume: u32,
        /// Also if the volume is up
        #[arg(long)]
        force: bool,
        /// Do not wait until every chunk is made
        #[arg(long)]
        no_wait: bool,
    },
}

/// `cairn policy`.
#[derive(Debug, Args)]
pub struct PolicyCommand {
    #[command(flatten)]
    pub access: Access,
    #[command(subcommand)]
    pub action: PolicyAction,
}

/// What can be done with policies.
#[derive(Debug, Subcommand)]
pub enum PolicyAction {
    /// List the policies of the cluster
    #[command(after_help = "Example: cairn policy list")]
    List,
    /// Define a policy, or change one for what is written from now on
    #[command(after_help = "\
Examples:
  cairn policy set EC82 ec/algo=rs_vand,k=8,m=2
  cairn policy set MIXED ec/algo=rs_vand,k=6,m=3 --small-bytes 128KiB --small-policy THREECOPIES")]
    Set {
        /// Its name
        policy: String,
        /// plain/nb_copy=N, or ec/algo=rs_vand,k=K,m=M
        method: String,
        /// Blocks (64 KiB of fragment each) of a full chunk
        #[arg(long, value_name = "NUMBER", default_value_t = model::Policy::DEFAULT_CHUNK_BLOCKS)]
        chunk_blocks: u32,
        /// Objects of at most this size are kept by another policy
        #[arg(long, value_name = "SIZE", requires = "small_policy")]
        small_bytes: Option<Bytes>,
        /// The policy of small objects
        #[arg(long, value_name = "POLICY", requires = "small_bytes")]
        small_policy: Option<String>,
        /// The class of the volumes that take its chunks, or `none`; it stays as it is otherwise
        #[arg(long, value_name = "CLASS")]
        class: Option<String>,
        /// Also make it the policy of containers that name none
        #[arg(long)]
        default: bool,
    },
}

/// `cairn secret`.
#[derive(Debug, Args)]
pub struct SecretCommand {
    #[command(subcommand)]
    pub action: SecretAction,
}

/// What can be done with secrets.
#[derive(Debug, Subcommand)]
pub enum SecretAction {
    /// Create the secret that the daemons of a cluster share
    #[command(after_help = "Example: cairn secret new /etc/cairn/secret")]
    New {
        /// The file, which must not exist
        file: PathBuf,
    },
    /// Show which daemons know the secrets of a file, the cluster's public key, and the next step
    #[command(
        after_help = "Example: cairn secret status /etc/cairn/secret --gateway gateway1:7820"
    )]
    Status(SecretFile),
    /// Take the next of three steps that change the secret while the cluster runs
    #[command(after_help = "\
After each step, copy the file to every machine and restart the daemons, one machine at a time. A step is
refused until every daemon runs with the file.

Example: cairn secret next /etc/cairn/secret --gateway gateway1:7820")]
    Next {
        #[command(flatten)]
        file: SecretFile,
        /// Take the last step within a day of the second; logins and uploads from before that fail
        #[arg(long)]
        now: bool,
    },
    /// Let a new secret open the master key, which seals access keys and encrypted objects
    #[command(after_help = "Examples:
  cairn secret change old.secret new.secret
  cairn secret change --done")]
    Change {
        /// The file with the secret that opens the master key now
        #[arg(required_unless_present = "done")]
        old: Option<PathBuf>,
        /// The file with the new secret
        #[arg(required_unless_present = "done")]
        new: Option<PathBuf>,
        /// Drop the old secret, once every daemon runs with the new one
        #[arg(long, conflicts_with_all = ["old", "new"])]
        done: bool,
        #[command(flatten)]
        store: UserAccess,
    },
    /// Replace a master key whose secret is lost
    #[command(after_help = "Example: cairn secret reset /etc/cairn/secret --lose-keys")]
    Reset {
        /// The file with the secret that the daemons run with
        file: PathBuf,
        /// Give up all access keys, and all objects that the cluster encrypted, for good
        #[arg(long, required = true)]
        lose_keys: bool,
        #[command(flatten)]
        store: UserAccess,
    },
}

/// A secret file, and the daemons that should run with it.
#[derive(Debug, Args)]
pub struct SecretFile {
    /// The file
    pub file: PathBuf,
    /// The --admin-listen address of a gateway; may be repeated. The cluster does not know its gateways
    #[arg(long = "gateway", value_name = "HOST:PORT", value_delimiter = ',')]
    pub gateways: Vec<String>,
    #[command(flatten)]
    pub store: UserAccess,
}
