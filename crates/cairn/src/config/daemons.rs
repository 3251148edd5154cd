//! The sections `[server]`, `[meta]` and `[chunk]`, and the complete settings of each daemon.

use super::{
    AuditSettings, ByteSize, ListenAddress, ListenAddresses, MetricsDetail, MinioStore, Peers,
    SettingsFile, TimeSpan, Volume, VolumeSpec, default_volumes,
    gateway::{DEFAULT_ADMIN_LISTEN, DEFAULT_SWIFT_LISTEN},
    metadata::{DEFAULT_POLICY, MetadataSettings},
    metadata_lag::MetadataLag,
    policy::fitting_cluster_policy,
    remote_volume::{self, RemoteVolumeSpec},
    section::{ArgExt, section},
    store_path::store_directory,
    volume, volume_patterns,
};
use crate::{
    arguments::{ChunkArgs, GatewayArgs, MetaArgs, ServerArgs},
    failure::usage,
};
use std::{
    path::{Path, PathBuf},
    time::Duration,
};

/// The default data directory of `cairn server`.
pub const DEFAULT_DATA: &str = client::Credentials::DATA;

/// The default address of `cairn server` and `cairn meta`.
pub const DEFAULT_LISTEN: &str = "127.0.0.1:7800";

/// The default address of a chunk server.
const DEFAULT_CHUNK_LISTEN: &str = "127.0.0.1:7810";

section! {
    /// `[server]`
    pub struct ServerSection {
        buckets: Vec<RemoteVolumeSpec>,
    }

    /// The flags of `[server]`.
    pub struct ServerFlags {
        /// Address to listen on; port 0 picks a free port
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_LISTEN",
              help_default = DEFAULT_LISTEN)]
        listen: Option<String>,
        /// Address at which other machines reach this process; port 0 means the listening port
        /// [default: the --listen address]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_ADVERTISE")]
        advertise: Option<String>,
        /// Data directory
        #[arg(long, value_name = "DIR", variable = "CAIRN_DATA",
              help_default = format!("./{DEFAULT_DATA}"))]
        data: Option<PathBuf>,
        /// Directory for chunks, ideally on its own disk; repeat for each volume. A known volume
        /// that is omitted is marked down, but the default ones are served until they are drained
        #[arg(long = "volume", value_name = "PATH[=LOCATION]", variable = "CAIRN_VOLUMES",
              value_delimiter = ',', help_default = format!("DATA/volumes/1 to {}", default_volumes::COUNT))]
        volumes: Vec<VolumeSpec>,
        /// Pause the checks of a volume that is unused for this time, so that its disk can spin down;
        /// a disk then counts as hung after 30 seconds, not 5 [default: never]
        #[arg(long, value_name = "TIME", variable = "CAIRN_DISK_SLEEP_AFTER")]
        disk_sleep_after: Option<TimeSpan>,
        /// The changes that a single server may lose with its system disk, up to 1m, in return for faster
        /// replies; `off` erases the copies of the metadata on the data disks [default: 0s]
        #[arg(long, value_name = "TIME", variable = "CAIRN_METADATA_LAG")]
        metadata_lag: Option<MetadataLag>,
        /// Address of the Swift API; port 0 picks a free port, `none` disables it
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_SWIFT_LISTEN",
              help_default = DEFAULT_SWIFT_LISTEN)]
        swift_listen: Option<String>,
        /// Metadata nodes of an existing cluster; a new node joins that cluster instead of creating
        /// one
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_JOIN", list())]
        join: Vec<String>,
        /// Addresses of the three to five servers that hold the metadata, the same list on every
        /// server; the servers then form a cluster by themselves. A / begins a further replica set
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_PEERS", list())]
        peers: Vec<String>,
        /// File with the cluster secret; the data disks then hold no shares of it [default: DATA/secret,
        /// which a new store creates]
        #[arg(long, value_name = "FILE", variable = "CAIRN_SECRET_FILE")]
        secret: Option<PathBuf>,
        /// File of accounts, users, keys and buckets to apply at every start, as `cairn apply` does
        #[arg(long, value_name = "FILE", variable = "CAIRN_APPLY")]
        apply: Option<PathBuf>,
    }
}

/// The data directory of the container image's default command.
const IMAGE_DATA: &str = "/var/lib/cairn/data";

impl ServerFlags {
    /// The defaults of the image's own command. As the image's variables, they would also apply to all other commands.
    fn set_image_defaults(&mut self) -> anyhow::Result<()> {
        let data = self.data.get_or_insert_with(|| IMAGE_DATA.into());
        if Path::new(IMAGE_DATA).join("meta").exists() && !data.join("meta").exists() {
            return Err(usage!(
                "this container's store is in {IMAGE_DATA}, and not in {}: unset CAIRN_DATA, or move \
                 the store there",
                data.display()
            ));
        }
        let listen = self.listen.get_or_insert_with(|| "0.0.0.0:7800".into());
        if listen.starts_with("0.0.0.0:") || listen.starts_with("[::]:") {
            // Clients on the host reach the published port at the advertised address.
            self.advertise.get_or_insert_with(|| "127.0.0.1:0".into());
        }
        Ok(())
    }
}

/// The settings of `cairn server`.
#[derive(Debug, Clone)]
pub struct ServerSettings {
    pub audit: Option<AuditSettings>,
    pub metrics: MetricsDetail,
    /// Whether callers without TLS are rejected even before the cluster is upgraded.
    pub requires_tls: bool,
    pub shutdown_timeout: Duration,
    pub data: PathBuf,
    pub address: ListenAddress,
    /// Whether the server takes a free port if that of `address` is in use.
    pub may_move_port: bool,
    /// How `minio server` has created the store, or is about to.
    pub minio_store: Option<MinioStore>,
    /// Empty unless the servers form their cluster by themselves.
    pub peers: Peers,
    pub secret: Option<PathBuf>,
    pub apply: Option<PathBuf>,
    pub chunk: chunk::Config,
    pub metadata: MetadataSettings,
    pub metadata_lag: meta::copies::Lag,
    pub listeners: ListenAddresses,
    pub gateway: gateway::Config,
}

impl ServerSettings {
    /// The directories of the configured volumes that are not remote.
    pub fn local_volumes(&self) -> Vec<PathBuf> {
        let local = self.chunk.volumes.iter().filter(|volume| volume.remote.is_none());
        local.map(|it| std::path::absolute(&it.path).unwrap_or(it.path.clone())).collect()
    }

    /// How long a start waits for a small file on a data disk.
    pub fn disk_patience(&self) -> Duration {
        let spin_up = self.chunk.disk_sleep_after.map_or(Duration::ZERO, |_| model::SPIN_UP_TIME);
        Duration::from_secs(10) + spin_up
    }

    /// Merges flags and file, and validates the result.
    pub fn new(mut args: ServerArgs, file: SettingsFile) -> anyhow::Result<Self> {
        let policies = file.policies();
        if args.image_defaults {
            args.server.set_image_defaults()?;
        }
        drop_empty_addresses(&mut args.server.join);
        drop_empty_addresses(&mut args.server.peers);
        let section = args.server.over(file.server);
        let peers = Peers::parse(&section.peers);
        check_peers(&peers, &section)?;
        let cluster = args.common.cluster.over(file.cluster);
        let limits = args.transfer.over(args.common.limits.over(file.limits));
        let metadata = args.metadata.over(file.metadata);
        let gateway = args.http.over(file.gateway);
        let mut s3 = args.s3.over(args.new_buckets.over(file.s3));

        let data = section.data.clone().unwrap_or_else(|| DEFAULT_DATA.into());
        let name = data.to_string_lossy();
        if (name.contains('{') || name.contains(" /")) && !data.exists() {
            return Err(usage!(
                "the data directory {name:?} is one directory: list the disks in --volume \
                 (CAIRN_VOLUMES)"
            ));
        }
        let store = store_directory(&data)?;
        let minio_store = args.minio_store.or_else(|| MinioStore::read(&store));
        if let Some(kind) = minio_store {
            kind.set_defaults(&mut s3);
        }
        if section.volumes.is_empty()
            && (minio_store == Some(MinioStore::Disks)
                || super::store_path::has_several_disks(&store))
        {
            return Err(usage!(
                "{name} is one of the several disks of its store: name all of them, as in `minio \
                 server /data{{1...4}}`, or list each DISK/{} in --volume (CAIRN_VOLUMES)",
                chunk::DISK_VOLUME
            ));
        }
        let data = store;
        let volumes = server_volumes(&section, &data, minio_store)?;
        // A single server corrects this choice before it is ready, once it knows the disks of its volumes.
        let fitting =
            if section.peers.is_empty() { model::fitting_policy } else { fitting_cluster_policy };
        let policy = fitting(volumes.iter().filter(|volume| volume.class.is_none()).count());
        let is_swift_optional = section.swift_listen.is_none();
        let swift = ListenAddress::new(section.swift_listen, None, DEFAULT_SWIFT_LISTEN);
        Ok(Self {
            may_move_port: section.listen.is_none() && section.advertise.is_none(),
            minio_store,
            requires_tls: cluster.requires_tls(),
            shutdown_timeout: limits.shutdown_timeout(),
            data,
            address: ListenAddress::new(section.listen, section.advertise, DEFAULT_LISTEN),
            metrics: args.metrics.over(file.metrics).detail(),
            audit: args.audit.over(file.audit).settings("server")?,
            peers,
            secret: section.secret,
            apply: section.apply,
            chunk: chunk_config(volumes, metadata.reserve, section.disk_sleep_after)?,
            metadata: MetadataSettings::new(
                metadata,
                policies?,
                policy,
                section.join,
                cluster,
                &s3,
                args.alerts.over(file.alerts).settings()?,
            )?,
            metadata_lag: section.metadata_lag.unwrap_or_default().0,
            listeners: ListenAddresses {
                is_swift_optional,
                is_cdn_optional: gateway.cdn_listen.is_none(),
                ..ListenAddresses::new(swift, &gateway, &s3)?.with_console()
            },
            gateway: gateway.config(&s3, &limits, file.oidc, file.vault)?,
        })
    }

    /// The volumes alone, for a reload. A certificate or a key that is invalid at the moment must not keep a disk out.
    pub fn volumes(mut args: ServerArgs, file: SettingsFile) -> anyhow::Result<Vec<Volume>> {
        if args.image_defaults {
            args.server.set_image_defaults()?;
        }
        let section = args.server.over(file.server);
        let store = store_directory(section.data.as_deref().unwrap_or(Path::new(DEFAULT_DATA)))?;
        server_volumes(&section, &store, args.minio_store.or_else(|| MinioStore::read(&store)))
    }
}

fn server_volumes(
    section: &ServerSection,
    store: &Path,
    minio_store: Option<MinioStore>,
) -> anyhow::Result<Vec<Volume>> {
    let default_count =
        if minio_store == Some(MinioStore::OneVolume) { 1 } else { default_volumes::COUNT };
    let listed = volume_patterns::expand(&section.volumes)?;
    let mut volumes = default_volumes::resolve(listed, store, default_count)?;
    remote_volume::add(&mut volumes, section.buckets.clone(), store)?;
    Ok(volumes)
}

fn check_peers(peers: &Peers, section: &ServerSection) -> anyhow::Result<()> {
    if section.peers.is_empty() {
        return Ok(());
    }
    peers.check()?;
    let fault = if !section.join.is_empty() {
        "replaces --join (CAIRN_JOIN): set only one of them"
    } else if section.listen.is_none() {
        "needs an address that the other servers can reach: set --listen (CAIRN_LISTEN)"
    } else if section.secret.is_none() {
        return Err(missing_secret_error());
    } else {
        return Ok(());
    };
    Err(usage!("--peers (CAIRN_PEERS) {fault}"))
}

/// The settings of `cairn gateway`.
#[derive(Debug, Clone)]
pub struct GatewaySettings {
    pub audit: Option<AuditSettings>,
    pub metrics: MetricsDetail,
    pub shutdown_timeout: Duration,
    pub listeners: ListenAddresses,
    pub admin: ListenAddress,
    pub meta: Vec<String>,
    pub secret: PathBuf,
    pub apply: Option<PathBuf>,
    pub gateway: gateway::Config,
}

impl GatewaySettings {
    /// Merges flags and file, and validates the result.
    pub fn new(mut args: GatewayArgs, file: SettingsFile) -> anyhow::Result<Self> {
        drop_empty_addresses(&mut args.gateway.meta);
        let section = args.gateway.over(args.http.over(file.gateway));
        let limits = args.transfer.over(args.common.limits.over(file.limits));
        let s3 = args.s3.over(args.new_buckets.over(file.s3));
        let swift = ListenAddress::new(
            section.listen.clone(),
            section.advertise.clone(),
            DEFAULT_SWIFT_LISTEN,
        );
        Ok(Self {
            shutdown_timeout: limits.shutdown_timeout(),
            metrics: args.metrics.over(file.metrics).detail(),
            audit: args.audit.over(file.audit).settings("gateway")?,
            gateway: section.config(&s3, &limits, file.oidc, file.vault)?,
            listeners: ListenAddresses::new(swift, &section, &s3)?,
            admin: ListenAddress::new(section.admin_listen, None, DEFAULT_ADMIN_LISTEN),
            apply: section.apply,
            meta: require_meta("a gateway", section.meta)?,
            secret: section.secret.ok_or_else(missing_secret_error)?,
        })
    }
}

section! {
    /// `[meta]`
    pub struct MetaSection {}

    /// The flags of `[meta]`.
    pub struct MetaFlags {
        /// Address to listen on; port 0 picks a free port
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_LISTEN",
              help_default = DEFAULT_LISTEN)]
        listen: Option<String>,
        /// Address at which other machines reach this process; port 0 means the listening port
        /// [default: the --listen address]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_ADVERTISE")]
        advertise: Option<String>,
        /// Directory for the Raft log, the database and snapshots
        #[arg(long, value_name = "DIR", variable = "CAIRN_DATA")]
        data: Option<PathBuf>,
        /// Addresses of all metadata nodes, including this one; a / begins a further replica set
        /// [default: only this node]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_PEERS", list())]
        peers: Vec<String>,
        /// Metadata nodes of an existing cluster; a new node joins that cluster instead of creating
        /// one
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_JOIN", list())]
        join: Vec<String>,
        /// File with the cluster secret
        #[arg(long, value_name = "FILE", variable = "CAIRN_SECRET_FILE")]
        secret: Option<PathBuf>,
    }
}

/// The settings of `cairn meta`.
#[derive(Debug, Clone)]
pub struct MetaSettings {
    pub audit: Option<AuditSettings>,
    pub metrics: MetricsDetail,
    /// Whether callers without TLS are rejected even before the cluster is upgraded.
    pub requires_tls: bool,
    pub shutdown_timeout: Duration,
    pub data: PathBuf,
    pub address: ListenAddress,
    /// Empty for a cluster of one node.
    pub peers: Peers,
    pub secret: PathBuf,
    pub metadata: MetadataSettings,
}

impl MetaSettings {
    /// Merges flags and file, and validates the result.
    pub fn new(mut args: MetaArgs, file: SettingsFile) -> anyhow::Result<Self> {
        let policies = file.policies();
        drop_empty_addresses(&mut args.meta.join);
        drop_empty_addresses(&mut args.meta.peers);
        let section = args.meta.over(file.meta);
        let peers = Peers::parse(&section.peers);
        // A list of blanks must not pass for a cluster of one node.
        let is_blank = peers.is_empty() && !section.peers.is_empty();
        if peers.has_sets() || is_blank {
            peers.check()?;
        }
        let cluster = args.common.cluster.over(file.cluster);
        let metadata = args.metadata.over(file.metadata);
        Ok(Self {
            requires_tls: cluster.requires_tls(),
            shutdown_timeout: args.common.limits.over(file.limits).shutdown_timeout(),
            metrics: args.metrics.over(file.metrics).detail(),
            audit: args.audit.over(file.audit).settings("meta")?,
            data: section.data.ok_or_else(|| usage!("a metadata node needs --data DIR"))?,
            address: ListenAddress::new(section.listen, section.advertise, DEFAULT_LISTEN),
            peers,
            secret: section.secret.ok_or_else(missing_secret_error)?,
            metadata: MetadataSettings::new(
                metadata,
                policies?,
                DEFAULT_POLICY,
                section.join,
                cluster,
                &args.new_buckets.over(file.s3),
                args.alerts.over(file.alerts).settings()?,
            )?,
        })
    }
}

section! {
    /// `[chunk]`
    pub struct ChunkSection {
        buckets: Vec<RemoteVolumeSpec>,
    }

    /// The flags of `[chunk]`.
    pub struct ChunkFlags {
        /// Address to listen on; port 0 picks a free port
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_LISTEN",
              help_default = DEFAULT_CHUNK_LISTEN)]
        listen: Option<String>,
        /// Address at which other machines reach this process; port 0 means the listening port
        /// [default: the --listen address]
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_ADVERTISE")]
        advertise: Option<String>,
        /// Directory for the server's list of volumes; no chunks are stored there
        #[arg(long, value_name = "DIR", variable = "CAIRN_DATA")]
        data: Option<PathBuf>,
        /// Addresses of the metadata nodes
        #[arg(long, value_name = "HOST:PORT", variable = "CAIRN_META", list())]
        meta: Vec<String>,
        /// File with the cluster secret
        #[arg(long, value_name = "FILE", variable = "CAIRN_SECRET_FILE")]
        secret: Option<PathBuf>,
        /// Directory for chunks, ideally on its own disk; repeat for each volume. A known volume
        /// that is omitted is marked down
        #[arg(long = "volume", value_name = "PATH[=LOCATION]", variable = "CAIRN_VOLUMES",
              value_delimiter = ',')]
        volumes: Vec<VolumeSpec>,
        /// Minimum free space on a volume's disk, below which only deletes are accepted [default:
        /// 1% of the disk, 64MiB to 4GiB]
        #[arg(long, value_name = "SIZE", variable = "CAIRN_RESERVE")]
        reserve: Option<ByteSize>,
        /// Pause the checks of a volume that is unused for this time, so that its disk can spin down;
        /// a disk then counts as hung after 30 seconds, not 5 [default: never]
        #[arg(long, value_name = "TIME", variable = "CAIRN_DISK_SLEEP_AFTER")]
        disk_sleep_after: Option<TimeSpan>,
    }
}

/// The settings of `cairn chunk`.
#[derive(Debug, Clone)]
pub struct ChunkSettings {
    /// Whether callers without TLS are rejected even before the cluster is upgraded.
    pub requires_tls: bool,
    pub shutdown_timeout: Duration,
    pub memory: transport::Budget,
    pub data: PathBuf,
    pub address: ListenAddress,
    pub meta: Vec<String>,
    pub secret: PathBuf,
    pub chunk: chunk::Config,
}

impl ChunkSettings {
    /// Merges flags and file, and validates the result.
    pub fn new(mut args: ChunkArgs, file: SettingsFile) -> anyhow::Result<Self> {
        drop_empty_addresses(&mut args.chunk.meta);
        let section = args.chunk.over(file.chunk);
        let limits = args.transfer.over(args.common.limits.over(file.limits));
        let memory = limits.transfer_memory()?;
        let data = section.data.ok_or_else(|| usage!("a chunk server needs --data DIR"))?;
        if section.volumes.is_empty() && section.buckets.is_empty() {
            return Err(usage!("a chunk server needs at least one --volume PATH"));
        }
        let meta = require_meta("a chunk server", section.meta)?;
        let secret = section.secret.ok_or_else(missing_secret_error)?;
        let specs = volume_patterns::expand(&section.volumes)?;
        let mut volumes = volume::resolve(&specs, &volume::host_name())?;
        remote_volume::add(&mut volumes, section.buckets, &data)?;
        Ok(Self {
            requires_tls: args.common.cluster.over(file.cluster).requires_tls(),
            shutdown_timeout: limits.shutdown_timeout(),
            memory,
            data,
            address: ListenAddress::new(section.listen, section.advertise, DEFAULT_CHUNK_LISTEN),
            meta,
            secret,
            chunk: chunk_config(volumes, section.reserve, section.disk_sleep_after)?,
        })
    }
}

/// The chunk server's configuration. The daemon fills in the data directory and the address.
fn chunk_config(
    volumes: Vec<Volume>,
    reserve: Option<ByteSize>,
    disk_sleep_after: Option<TimeSpan>,
) -> anyhow::Result<chunk::Config> {
    let disk_sleep_after = disk_sleep_after.map(|span| span.0);
    // A volume must stay awake from one heartbeat to the next, or no proof could see it awake.
    if disk_sleep_after.is_some_and(|time| time < Duration::from_secs(5)) {
        return Err(usage!(
            "--disk-sleep-after must be at least 5s; omit it to keep the disks awake"
        ));
    }
    Ok(chunk::Config {
        data_dir: PathBuf::new(),
        address: String::new(),
        volumes,
        cluster: None,
        reserve_bytes: reserve.map(|bytes| bytes.0),
        format: true,
        needs_volume: true,
        disk_sleep_after,
    })
}

fn require_meta(daemon: &str, addresses: Vec<String>) -> anyhow::Result<Vec<String>> {
    if addresses.is_empty() {
        return Err(usage!("{daemon} needs the metadata nodes' addresses: --meta HOST:PORT,..."));
    }
    Ok(addresses)
}

fn missing_secret_error() -> anyhow::Error {
    usage!("the cluster's secret is missing: --secret FILE (`cairn secret new FILE` creates one)")
}

/// Removes the empty address that a trailing comma leaves in a flag. A list of only empty addresses is left unchanged,
/// because `--join "$UNSET"` must fail and not bootstrap a new cluster.
fn drop_empty_addresses(addresses: &mut Vec<String>) {
    if addresses.iter().any(|address| !address.is_empty()) {
        addresses.retain(|address| !address.is_empty());
    }
}
