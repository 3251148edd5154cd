//! The command lines of the daemons: which groups of flags each accepts. `config` declares the flags.

use crate::config::{
    AlertFlags, AuditFlags, ChunkFlags, ClusterFlags, GatewayFlags, HttpFlags, LimitsFlags,
    MetaFlags, MetadataFlags, MetricsFlags, MinioStore, NewBucketFlags, S3Flags, ServerFlags,
    TransferFlags,
};
use clap::Args;
use std::path::PathBuf;

/// The flags of all daemons.
#[derive(Debug, Clone, Default, Args)]
pub struct CommonArgs {
    /// Configuration file (TOML); flags and environment variables override it
    #[arg(long, value_name = "FILE", env = "CAIRN_CONFIG", hide_env_values = true)]
    pub config: Option<PathBuf>,
    #[command(flatten)]
    pub cluster: ClusterFlags,
    #[command(flatten)]
    pub limits: LimitsFlags,
}

/// `cairn server`.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "\
The first start creates the data directory with six volumes, a single-node cluster and a
credentials file; later starts reuse them. When the server is ready, it prints its addresses. With
--json, it prints one line: {\"ready\":true,\"address\":..,\"credentials\":..,..}.

These environment variables have no flag:
  CAIRN_S3_ACCESS_KEY  ID of an access key to create
  CAIRN_S3_SECRET_KEY  Secret of that key, at least 8 characters
  CAIRN_S3_BUCKETS     Buckets to create, separated by commas

CAIRN_S3_ACCESS_KEY_FILE and CAIRN_S3_SECRET_KEY_FILE name files with the first two values.

Examples:
  cairn server
  cairn server --data /srv/cairn --listen 127.0.0.1:0 --json
  cairn server --volume /disks/a --volume /disks/b --volume /disks/c --default-policy TWOCOPIES")]
pub struct ServerArgs {
    /// The kind of store that `minio server` creates, if the data directory has none.
    #[arg(skip)]
    pub minio_store: Option<MinioStore>,
    /// Use the container image's directory and addresses, unless a flag or a variable sets them
    #[arg(long, hide = true)]
    pub image_defaults: bool,
    #[command(flatten)]
    pub server: ServerFlags,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub transfer: TransferFlags,
    #[command(flatten)]
    pub http: HttpFlags,
    #[command(flatten)]
    pub s3: S3Flags,
    #[command(flatten)]
    pub new_buckets: NewBucketFlags,
    #[command(flatten)]
    pub metadata: MetadataFlags,
    #[command(flatten)]
    pub metrics: MetricsFlags,
    #[command(flatten)]
    pub audit: AuditFlags,
    #[command(flatten)]
    pub alerts: AlertFlags,
}

/// `cairn gateway`.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "\
Gateways are stateless, so a cluster can have any number of them. They authenticate the cluster's
users. --listen is the address of the Swift API, or `none`; by default, S3 is on port 9000 of the
same host.

Example:
  cairn gateway --listen 0.0.0.0:8080 --meta meta1:7800,meta2:7800,meta3:7800 \\
      --secret /etc/cairn/secret")]
pub struct GatewayArgs {
    #[command(flatten)]
    pub gateway: GatewayFlags,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub transfer: TransferFlags,
    #[command(flatten)]
    pub http: HttpFlags,
    #[command(flatten)]
    pub s3: S3Flags,
    #[command(flatten)]
    pub new_buckets: NewBucketFlags,
    #[command(flatten)]
    pub metrics: MetricsFlags,
    #[command(flatten)]
    pub audit: AuditFlags,
}

/// `cairn meta`.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "\
The cluster is created once all of its metadata nodes have reached each other. Give every node the
same --peers. Add nodes later with `cairn join`, or with --join and a copy of the secret.

Example, on the first of three machines:
  cairn meta --data /var/lib/cairn/meta --listen 0.0.0.0:7800 --advertise meta1:7800 \\
      --peers meta1:7800,meta2:7800,meta3:7800 --secret /etc/cairn/secret")]
pub struct MetaArgs {
    #[command(flatten)]
    pub meta: MetaFlags,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub metadata: MetadataFlags,
    #[command(flatten)]
    pub new_buckets: NewBucketFlags,
    #[command(flatten)]
    pub metrics: MetricsFlags,
    #[command(flatten)]
    pub audit: AuditFlags,
    #[command(flatten)]
    pub alerts: AlertFlags,
}

/// `cairn chunk`.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "\
A location describes a volume's failure domains in up to four levels: site.rack.host.disk. The
default is this machine's host name and the volume's directory.

Example:
  cairn chunk --data /var/lib/cairn/chunk --listen 0.0.0.0:7810 --advertise chunk1:7810 \\
      --meta meta1:7800,meta2:7800,meta3:7800 --secret /etc/cairn/secret \\
      --volume /disks/a=paris.r1.chunk1.a --volume /disks/b=paris.r1.chunk1.b")]
pub struct ChunkArgs {
    #[command(flatten)]
    pub chunk: ChunkFlags,
    #[command(flatten)]
    pub common: CommonArgs,
    #[command(flatten)]
    pub transfer: TransferFlags,
}
