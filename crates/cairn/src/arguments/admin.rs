//! The cluster, its volumes, policies and secret.

use super::{ConnectionArgs, HealthArgs, MoveArgs, RebuildArgs, UserAccess};
use crate::config::{ArgExt, ByteSize, TimeSpan};
use clap::{Args, Subcommand};
use std::{ffi::OsString, path::PathBuf};

/// `cairn usage`.
#[derive(Debug, Args)]
pub struct UsageCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    /// Show only this account [default: all for an operator, otherwise your own]
    #[arg(long, short = 'a', value_name = "ACCOUNT")]
    pub account: Option<OsString>,
    /// Number of accounts and of buckets to list
    #[arg(long, value_name = "NUMBER", default_value_t = 20,
          value_parser = clap::value_parser!(u32).range(1..=i64::from(model::MAX_USAGE_ROWS)))]
    pub limit: u32,
    /// Measure the files on the disks, even in a large store; wakes sleeping disks
    #[arg(long, conflicts_with = "account")]
    pub measure: bool,
}

/// `cairn cluster`.
#[derive(Debug, Args)]
pub struct ClusterCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: ClusterAction,
}

/// The commands for the cluster.
#[derive(Debug, Subcommand)]
pub enum ClusterAction {
    /// Show the status of nodes, partitions, volumes, capacity and queues
    #[command(after_help = "\
A cluster is healthy when every metadata node is ready and has free space, every partition has a
leader, every volume is either up or out and empty, all policies in use are writable, and no
repairs are pending.

Example: cairn cluster status --wait 30s && echo the cluster is healthy")]
    Status {
        /// Exit with an error unless the cluster is healthy
        #[arg(long)]
        check: bool,
        /// Wait up to this long for the cluster to become healthy; fail on timeout
        #[arg(long, value_name = "TIME")]
        wait: Option<TimeSpan>,
    },
    /// Show how many more failures the data tolerates, and the age of that result
    #[command(after_help = "\
The figures come from a redundancy scan of all chunk locations. The exit code is 0 if every object
is readable, nothing is stalled, and the requested checks pass. It is 1 otherwise, or if no scan confirms the result.

Examples:
  cairn cluster health --require-tolerance 2
  cairn cluster health --require-full-redundancy --wait 30m
  cairn cluster health --without paris.r2
  cairn cluster health --may-stop chunk4 --wait 10m && ssh chunk4 reboot")]
    Health(HealthArgs),
    /// List objects that have too few chunks left to be read
    #[command(after_help = "\
Prints the same as `cairn cluster health --lost`, but exits with 0 even if objects are listed. An
object becomes readable again if a down volume returns with its chunks. Otherwise, upload the object
again from another copy, or delete it to clear the problem.

Example: cairn cluster lost")]
    Lost,
    /// End the warning about a separate gateway that will not return
    #[command(after_help = "\
Use the name that `cairn status` prints. A gateway that is stopped with SIGTERM or Ctrl-C while the
cluster runs causes no warning. A forgotten gateway is watched again as soon as it reports.

Example: cairn cluster forget-gateway web3:9000")]
    ForgetGateway {
        /// The gateway's host and port, as `cairn status` names it
        gateway: String,
    },
    /// Enable the features of a new release, once every daemon runs it
    #[command(after_help = "\
Until you run this command, a new release writes only data that the previous release can read.
Install the new release on every machine and restart the daemons one at a time; you can roll back
the same way. This command waits until all daemons run the new release, for 10 minutes or for
--timeout. It cannot be undone: afterwards, daemons of the old release and callers without TLS are
refused. A standalone `cairn server` does not need this command.

Example: cairn cluster upgrade")]
    Upgrade {
        /// Ignore this permanently lost metadata node; may be repeated
        #[arg(long, value_name = "NODE")]
        without: Vec<u64>,
    },
    /// Set the minimum parity or the compression, or confirm the clock
    #[command(after_help = "\
--min-parity: nobody can store or convert objects so that they survive fewer lost disks. The
default is 0, which allows every policy.

--compression: data that compresses is stored compressed, unless this is off. The setting applies to
new data; `cairn worker run reencode` applies it to stored data.

--confirm-clock: a single metadata node cannot tell a downtime from a wrong clock. So a gap of over
15 minutes counts towards retentions, lifecycle rules and expiry only after this confirmation. A server
that runs with --trust-clock needs none.

Examples:
  cairn cluster set --confirm-clock
  cairn cluster set --min-parity 2")]
    Set(ClusterSettings),
}

fn every_api(text: &str) -> Result<model::PoliciesBind, &'static str> {
    match text {
        "all" => Ok(model::PoliciesBind::All),
        _ => Err("bucket policies always bind every API: to confine a statement to S3, give it a \
                  condition on cairn:Protocol"),
    }
}

/// `cairn cluster set`.
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("setting").required(true))]
pub struct ClusterSettings {
    /// Changes nothing: bucket policies bind every API
    #[arg(long, value_name = "APIS", group = "setting", hide = true, value_parser = every_api)]
    pub policies_bind: Option<model::PoliciesBind>,
    /// The least number of lost disks that new objects must survive
    #[arg(long, value_name = "NUMBER", group = "setting")]
    pub min_parity: Option<u8>,
    /// Whether new data is compressed
    #[arg(long, value_name = "on|off", group = "setting", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    pub compression: Option<bool>,
    /// Confirm that the store's clock is right, after a downtime or a jump of the clock
    #[arg(long, group = "setting")]
    pub confirm_clock: bool,
    /// Show the effect, and change nothing
    #[arg(long)]
    pub plan: bool,
    /// Changes nothing: no setting asks for confirmation
    #[arg(id = "yes", long = "yes", short = 'y', hide = true)]
    _yes: bool,
}

/// `cairn volume`.
#[derive(Debug, Args)]
pub struct VolumeCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: VolumeAction,
}

/// The commands for volumes.
#[derive(Debug, Subcommand)]
pub enum VolumeAction {
    /// List all volumes with their state and usage
    #[command(after_help = "Example: cairn volume list")]
    List,
    /// Show the details of a volume
    #[command(after_help = "Example: cairn volume show 3")]
    Show {
        /// Volume ID
        volume: u32,
    },
    /// Stop placing new chunks on volumes
    #[command(after_help = "Example: cairn volume lock 3 4")]
    Lock {
        /// Volume IDs
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
    /// Resume placing new chunks on volumes
    #[command(after_help = "Example: cairn volume unlock 3 4")]
    Unlock {
        /// Volume IDs
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
    /// Move all chunks off volumes
    #[command(after_help = "\
The volumes serve reads until they are empty. `cairn volume show` reports the remaining chunks,
and `cairn volume unlock` cancels the drain. A drain is rejected if the other volumes are too few
or too full: add the new disk first.

Example: cairn volume drain 7 --wait 1d && cairn volume remove 7")]
    Drain {
        /// Volume IDs
        #[arg(value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
        #[command(flatten)]
        options: MoveArgs,
    },
    /// Remove empty volumes from the cluster
    #[command(after_help = "\
Afterwards, remove their paths from the chunk server's configuration, reload the server, and pull
the disks.

Example: cairn volume remove 7 8")]
    Remove {
        /// Volume IDs
        #[arg(id = "volume", value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
    },
    /// Erase a volume that the cluster no longer uses, so that the disk can be reused
    #[command(after_help = "\
Run this command on the machine that has the disk. The chunk server creates a new volume there at
its next reload or start.

Example: cairn volume wipe /disks/c")]
    Wipe {
        /// Directory of the volume
        path: PathBuf,
    },
    /// Mark lost volumes out and rebuild their chunks on other volumes
    #[command(after_help = "\
The volume is marked out: its chunks are treated as lost and rebuilt from the remaining ones. The
rebuild continues if you interrupt this command. Follow it with `cairn cluster status` or `cairn
volume list`, or repeat the command to wait again. If the disk still works, pull it only after the
cluster is healthy. A volume that is marked out stays out until you run `cairn volume unlock`. An
empty file system mounted at the path of a dead volume that is out becomes a new volume, without a
reload.

Example: cairn volume rebuild 7 8")]
    Rebuild {
        /// Volume IDs
        #[arg(id = "volume", value_name = "VOLUME", required = true)]
        volumes: Vec<u32>,
        #[command(flatten)]
        options: RebuildArgs,
    },
}

/// `cairn storage-policy`.
#[derive(Debug, Args)]
pub struct PolicyCommand {
    #[command(flatten)]
    pub access: ConnectionArgs,
    #[command(subcommand)]
    pub action: PolicyAction,
}

/// The commands for policies.
#[derive(Debug, Subcommand)]
pub enum PolicyAction {
    /// List the storage policies
    #[command(after_help = "Example: cairn storage-policy list")]
    List,
    /// Create a storage policy, or change one for future writes
    #[command(after_help = "\
Examples:
  cairn storage-policy set EC22 --default
  cairn storage-policy set EC82 ec/algo=rs_vand,k=8,m=2
  cairn storage-policy set MIXED ec/algo=rs_vand,k=6,m=3 \\
      --small-bytes 128KiB --small-policy THREECOPIES")]
    Set {
        /// Policy name
        policy: String,
        /// Replication (plain/nb_copy=N) or erasure coding (ec/algo=rs_vand,k=K,m=M). If omitted,
        /// an existing policy keeps every setting that no option changes
        method: Option<String>,
        /// Size of a full chunk, in blocks of 64 KiB [default: 512]
        #[arg(long, value_name = "NUMBER")]
        chunk_blocks: Option<u32>,
        /// Store objects up to this size with --small-policy
        #[arg(long, value_name = "SIZE", requires = "small_policy")]
        small_bytes: Option<ByteSize>,
        /// Storage policy for objects up to --small-bytes
        #[arg(long, value_name = "POLICY", requires = "small_bytes")]
        small_policy: Option<String>,
        /// Volume class that stores the policy's chunks, or `none` [default: unchanged]
        #[arg(long, value_name = "CLASS")]
        class: Option<String>,
        /// Also make this the default policy, for buckets that do not set one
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

/// The commands for secrets.
#[derive(Debug, Subcommand)]
pub enum SecretAction {
    /// Generate the secret that all daemons of a cluster share
    #[command(after_help = "Example: cairn secret new /etc/cairn/secret")]
    New {
        /// Secret file to create; must not exist
        file: PathBuf,
        /// Succeed without a change if the file already has a secret
        #[arg(long)]
        if_missing: bool,
    },
    /// Write the secret that a server's data disks hold together to a file
    #[command(after_help = "Examples:
  cairn secret export /disks/a /disks/b --out /root/cairn.secret
  cairn secret export /data1/_cairn/secret --out /root/cairn.secret")]
    Export {
        /// Directories of two or more volumes, or the path of a server's secret
        #[arg(required = true, value_name = "SOURCE")]
        sources: Vec<PathBuf>,
        /// Secret file to create; must not exist
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Show which daemons use the secrets in a file, the cluster's public key, and the next step
    #[command(
        after_help = "Example: cairn secret status /etc/cairn/secret --gateway gateway1:7820"
    )]
    Status(SecretFile),
    /// Run the next of the three steps that rotate the secret without downtime
    #[command(after_help = "\
After each step, copy the file to every machine and restart the daemons, one machine at a time.
The next step is rejected until every daemon uses the updated file.

Example: cairn secret next /etc/cairn/secret --gateway gateway1:7820")]
    Next {
        #[command(flatten)]
        file: SecretFile,
        /// Run the last step less than a day after the second; older logins and uploads then fail
        #[arg(long)]
        now: bool,
    },
    /// Let a new secret unlock the master key, which protects access keys and encrypted objects
    #[command(after_help = "Examples:
  cairn secret change old.secret new.secret
  cairn secret change --done")]
    Change {
        /// File with the secret that currently unlocks the master key
        #[arg(required_unless_present = "done")]
        old: Option<PathBuf>,
        /// File with the new secret
        #[arg(required_unless_present = "done")]
        new: Option<PathBuf>,
        /// Remove the old secret, after every daemon runs with the new one
        #[arg(long, conflicts_with_all = ["old", "new"])]
        done: bool,
        #[command(flatten)]
        connection: UserAccess,
    },
    /// Replace a master key whose secret is lost
    #[command(after_help = "Example: cairn secret reset /etc/cairn/secret --lose-keys")]
    Reset {
        /// File with the secret that the daemons currently use; if it is missing, it is created, and
        /// `cairn server` replaces the master key at its next start
        file: PathBuf,
        /// Confirm the permanent loss of all access keys and all objects that the cluster encrypted
        #[arg(long, required = true)]
        lose_keys: bool,
        #[command(flatten)]
        connection: UserAccess,
    },
}

/// A secret file, and the daemons that should run with it.
#[derive(Debug, Args)]
pub struct SecretFile {
    /// Secret file
    pub file: PathBuf,
    /// The --admin-listen address of a gateway to check; may be repeated. The cluster keeps no list
    /// of its gateways
    #[arg(long = "gateway", value_name = "HOST:PORT", list())]
    pub gateways: Vec<String>,
    #[command(flatten)]
    pub connection: UserAccess,
}
