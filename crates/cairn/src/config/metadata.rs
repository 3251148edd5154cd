//! The `[metadata]` section: the metadata service of `cairn server` and `cairn meta`.

use super::{
    AlertSettings, ByteSize, TimeSpan,
    cluster::ClusterSection,
    policy,
    s3::S3Section,
    section::{ArgExt, section},
};
use crate::failure::usage;
use model::{MAX_SMALL_BYTES, Policy, PolicyName, SetId};
use std::{fmt::Display, ops::RangeInclusive, path::PathBuf, time::Duration};

/// The default storage policy of a cluster with enough volumes.
pub const DEFAULT_POLICY: &str = "EC42";

/// The valid range of `pack_after`. A shorter wait writes a pack for every few objects. A longer one comes close to the
/// ten minutes after which the status reports that packing has stalled.
const PACK_AFTER_RANGE: RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_secs(300);

section! {
    /// `[metadata]`
    pub struct MetadataSection {}

    /// The flags of `[metadata]`.
    #[command(next_help_heading = "Metadata")]
    pub struct MetadataFlags {
        /// Number of metadata partitions of a new cluster
        #[arg(long, value_name = "NUMBER", variable = "CAIRN_PARTITIONS",
              help_default = default(|config| config.partitions))]
        partitions: Option<u32>,
        /// Default storage policy of a new cluster [default: EC42; on a single server, a policy
        /// that fits its disks, and rises when disks are added]
        #[arg(long, value_name = "POLICY", variable = "CAIRN_DEFAULT_POLICY")]
        default_policy: Option<String>,
        /// Delay before deleted chunks are removed from disk; running downloads keep their chunks
        /// up to a day longer
        #[arg(long, value_name = "TIME", variable = "CAIRN_DELETE_GRACE",
              help_default = default(|config| TimeSpan(config.delete_grace)))]
        delete_grace: Option<TimeSpan>,
        /// Time without a heartbeat after which a volume is marked down
        #[arg(long, value_name = "TIME", variable = "CAIRN_VOLUME_SILENCE",
              help_default = default(|config| TimeSpan(config.volume_silence)))]
        volume_silence: Option<TimeSpan>,
        /// Time that a volume may be down before its chunks are rebuilt elsewhere
        #[arg(long, value_name = "TIME", variable = "CAIRN_VOLUME_GRACE",
              help_default = default(|config| TimeSpan(config.volume_grace)))]
        volume_grace: Option<TimeSpan>,
        /// Maximum concurrent repairs of this node; the default grows in larger clusters, and counts eight small repairs as one
        #[arg(long, value_name = "NUMBER", variable = "CAIRN_REPAIRS_AT_ONCE",
              help_default = default(|config| config.repairs_at_once))]
        repairs_at_once: Option<usize>,
        /// Percentage of each volume reserved for repairs and moves, 0 to 50
        #[arg(long, value_name = "PERCENT", variable = "CAIRN_REPAIR_ROOM",
              help_default = default(|config| config.repair_room))]
        repair_room: Option<u8>,
        /// Maximum duration of an upload, at most 2d; older orphan chunks are garbage collected
        #[arg(long, value_name = "TIME", variable = "CAIRN_UPLOAD_LIMIT",
              help_default = default(|config| TimeSpan(config.upload_limit)))]
        upload_limit: Option<TimeSpan>,
        /// Objects up to this size, at most 128KiB, are stored inline in the metadata and packed
        /// later; 0 writes every object directly as chunks
        #[arg(long, value_name = "SIZE", variable = "CAIRN_SMALL_BYTES",
              help_default = default(|config| ByteSize(config.small_bytes)))]
        small_bytes: Option<ByteSize>,
        /// Maximum time that an inline object waits before packing starts, 100ms to 5m
        #[arg(long, value_name = "TIME", variable = "CAIRN_PACK_AFTER",
              help_default = TimeSpan(packer::Config::default().longest_wait))]
        pack_after: Option<TimeSpan>,
        /// Time to keep a compacted pack for metadata backups that reference it, from
        /// --delete-grace to 2d
        #[arg(long, value_name = "TIME", variable = "CAIRN_PACK_GRACE",
              help_default = default(|config| TimeSpan(config.pack_grace)))]
        pack_grace: Option<TimeSpan>,
        /// After a restore, how long the old metadata nodes must be unreachable before volumes
        /// switch to this node, at least 5s
        #[arg(long, value_name = "TIME", variable = "CAIRN_TAKEOVER_AFTER",
              help_default = default(|config| TimeSpan(config.takeover_after)))]
        takeover_after: Option<TimeSpan>,
        /// Size of the metadata caches in memory [default: 32 MiB, or a 32nd of the state stores at
        /// the start if that is more; at most a 32nd of the memory]
        #[arg(long, value_name = "SIZE", variable = "CAIRN_CACHE")]
        cache: Option<ByteSize>,
        /// Amount of Raft log after which a partition takes a new snapshot
        #[arg(long, value_name = "SIZE", variable = "CAIRN_SNAPSHOT_LOG",
              help_default = default(|config| ByteSize(config.snapshot_log_bytes)))]
        snapshot_log: Option<ByteSize>,
        /// Count downtimes towards retentions, lifecycle rules and expiry without a confirmation; a
        /// clock that is wrong then ends locks and deletes objects early
        #[arg(long, value_name = "BOOL", variable = "CAIRN_TRUST_CLOCK", switch(),
              help_default = default(|config| config.trusts_clock))]
        trust_clock: Option<bool>,
        /// Lifetime of a login token of the command line and the libraries
        #[arg(long, value_name = "TIME", variable = "CAIRN_TOKEN_LIFETIME",
              help_default = default(|config| TimeSpan(config.token_lifetime)))]
        token_lifetime: Option<TimeSpan>,
        /// Lifetime of a capability, the signed permission to read or write chunks; clients renew
        /// it
        #[arg(long, value_name = "TIME", variable = "CAIRN_CAPABILITY_LIFETIME",
              help_default = default(|config| TimeSpan(config.capability_lifetime)))]
        capability_lifetime: Option<TimeSpan>,
        /// Minimum free disk space, below which only deletes are accepted; also applies to the
        /// volumes of `cairn server`
        #[arg(long, value_name = "SIZE", variable = "CAIRN_RESERVE",
              help_default = default(|config| ByteSize(config.reserve_bytes))
                  + " for metadata, 1% of the disk for volumes")]
        reserve: Option<ByteSize>,
        /// Replica set that a new node joins, in a cluster with more than five metadata nodes
        /// [default: the set in --peers or in the data directory, else 0]
        #[arg(long, value_name = "NUMBER", variable = "CAIRN_SET")]
        set: Option<u32>,
    }
}

/// Formats one of the `meta` crate's defaults for the help.
fn default<T: Display>(field: fn(&meta::Config) -> T) -> String {
    let config = |policy| meta::Config::new(PathBuf::new(), String::new(), policy);
    DEFAULT_POLICY.parse().map(|policy| field(&config(policy)).to_string()).unwrap_or_default()
}

impl MetadataSection {
    /// Rejects settings that are out of range.
    fn check(&self) -> anyhow::Result<()> {
        // Lifetimes count in whole seconds, and a lifetime of zero would deny every request.
        for (name, lifetime) in
            [("token", self.token_lifetime), ("capability", self.capability_lifetime)]
        {
            if lifetime.is_some_and(|span| span.0 < Duration::from_secs(1)) {
                return Err(usage!("the lifetime of a {name} must be a second or more"));
            }
        }
        if let Some(partitions @ (0 | 4097..)) = self.partitions {
            return Err(usage!("a cluster has 1 to 4096 partitions, not {partitions}"));
        }
        if let Some(percent @ 51..) = self.repair_room {
            return Err(usage!(
                "--repair-room (repair_room) must be 0 to 50 percent, not {percent}"
            ));
        }
        let limits = Duration::from_secs(1)..=meta::Config::MAX_UPLOAD_LIMIT;
        if self.upload_limit.is_some_and(|limit| !limits.contains(&limit.0)) {
            return Err(usage!("the upload limit must be from 1s to 2d"));
        }
        if self.takeover_after.is_some_and(|span| span.0 < Duration::from_secs(5)) {
            return Err(usage!("--takeover-after (takeover_after) must be at least 5s"));
        }
        if let Some(ByteSize(bytes)) = self.small_bytes.filter(|bytes| bytes.0 > MAX_SMALL_BYTES) {
            let max = ByteSize(MAX_SMALL_BYTES);
            return Err(usage!(
                "--small-bytes (small_bytes) must be at most {max}, not {bytes} bytes"
            ));
        }
        if let Some(TimeSpan(wait)) =
            self.pack_after.filter(|wait| !PACK_AFTER_RANGE.contains(&wait.0))
        {
            let (min, max) = PACK_AFTER_RANGE.into_inner();
            return Err(usage!(
                "--pack-after (pack_after) must be from {min:?} to {max:?}, not {wait:?}"
            ));
        }
        if self.pack_grace.is_some_and(|grace| grace.0 > meta::Config::MAX_PACK_GRACE) {
            let hours = meta::Config::MAX_PACK_GRACE.as_secs() / 3600;
            return Err(usage!("--pack-grace (pack_grace) must be at most {hours}h"));
        }
        Ok(())
    }

    /// The settings, as TOML, that a joining machine receives. Omits defaults and per-machine settings.
    fn shared_settings(&self, partitions: u32) -> String {
        let span = |name: &str, span: Option<TimeSpan>| match span?.0.as_millis() {
            millis if millis % 1000 == 0 => Some(format!("{name} = \"{}s\"\n", millis / 1000)),
            millis => Some(format!("{name} = \"{millis}ms\"\n")),
        };
        let lines = [
            span("delete_grace", self.delete_grace),
            span("volume_silence", self.volume_silence),
            span("volume_grace", self.volume_grace),
            span("upload_limit", self.upload_limit),
            span("pack_after", self.pack_after),
            span("pack_grace", self.pack_grace),
            span("token_lifetime", self.token_lifetime),
            span("capability_lifetime", self.capability_lifetime),
            self.trust_clock.map(|trusts| format!("trust_clock = {trusts}\n")),
            self.repair_room.map(|percent| format!("repair_room = {percent}\n")),
            self.small_bytes.map(|ByteSize(bytes)| format!("small_bytes = {bytes}\n")),
        ];
        format!(
            "[metadata]\npartitions = {partitions}\n{}",
            lines.into_iter().flatten().collect::<String>()
        )
    }
}

/// The validated settings of the metadata service.
#[derive(Debug, Clone)]
pub struct MetadataSettings {
    section: MetadataSection,
    default_policy: PolicyName,
    pub(super) policies: Vec<Policy>,
    join: Vec<String>,
    cluster: ClusterSection,
    private_buckets: bool,
    pub alerts: AlertSettings,
}

impl MetadataSettings {
    /// Uses `default_policy` unless the operator sets one.
    pub(super) fn new(
        section: MetadataSection,
        policies: Vec<Policy>,
        default_policy: &str,
        join: Vec<String>,
        cluster: ClusterSection,
        s3: &S3Section,
        alerts: AlertSettings,
    ) -> anyhow::Result<Self> {
        let default_policy = section.default_policy.as_deref().unwrap_or(default_policy).parse()?;
        policy::check_exists(&default_policy, &policies)?;
        section.check()?;
        let private_buckets = s3.has_private_buckets();
        Ok(Self { section, default_policy, policies, join, cluster, private_buckets, alerts })
    }

    /// The default policy, if the operator has set one.
    pub fn chosen_policy(&self) -> Option<&PolicyName> {
        self.section.default_policy.is_some().then_some(&self.default_policy)
    }

    /// The addresses of the cluster that a new node joins.
    pub fn join(&self) -> &[String] {
        &self.join
    }

    /// Makes a new node join the cluster at `addresses`, although the settings have no `join`.
    pub fn rejoin(&mut self, addresses: Vec<String>, partitions: u32) {
        (self.join, self.section.partitions) = (addresses, Some(partitions));
    }

    /// Sets the addresses of the cluster that a new node joins.
    pub fn set_join(&mut self, addresses: Vec<String>) {
        self.join = addresses;
    }

    /// The node's replica set, if the settings determine one.
    pub fn replica_set(&self) -> Option<SetId> {
        self.section.set.map(SetId)
    }

    /// Puts the node into the set to which its address belongs. Fails if the operator has named another.
    pub fn assign_set(&mut self, set: SetId) -> anyhow::Result<()> {
        if let Some(other) = self.replica_set().filter(|other| *other != set) {
            return Err(usage!(
                "--set (CAIRN_SET) is {other}, but --peers has this node in set {set}: remove --set"
            ));
        }
        self.section.set = Some(set.0);
        Ok(())
    }

    /// The settings of the node's packer.
    pub fn packer(&self) -> packer::Config {
        let default = packer::Config::default();
        let longest_wait = self.section.pack_after.map_or(default.longest_wait, |wait| wait.0);
        packer::Config { longest_wait, ..default }
    }

    /// The sections, as TOML, that a joining machine receives.
    fn shared_settings(&self, partitions: u32) -> String {
        let s3 = if self.private_buckets { "[s3]\nprivate_buckets = true\n\n" } else { "" };
        let metadata = self.section.shared_settings(partitions);
        [&self.alerts.shared_settings(), self.cluster.shared_settings(), s3, &metadata].concat()
    }

    /// A metadata node's configuration: its defaults, overridden by the operator's settings.
    pub fn config(&self, data: PathBuf, address: String, peers: Vec<String>) -> meta::Config {
        let section = &self.section;
        let partitions = section.partitions.or_else(|| meta::partitions_of(&disk::OsDisk, &data));
        let partitions = partitions.unwrap_or(meta::Config::DEFAULT_PARTITIONS);
        let default_cache_bytes = super::limits::default_cache_bytes(&data);
        let default = meta::Config::new(data, address, self.default_policy.clone());
        meta::Config {
            peers,
            join: self.join.clone(),
            host: super::host_location(),
            set: self.replica_set(),
            shared_settings: self.shared_settings(partitions),
            private_buckets: self.private_buckets,
            takeover_after: section.takeover_after.map_or(default.takeover_after, |s| s.0),
            partitions,
            policies: self.policies.clone(),
            delete_grace: section.delete_grace.map_or(default.delete_grace, |s| s.0),
            volume_silence: section.volume_silence.map_or(default.volume_silence, |s| s.0),
            volume_grace: section.volume_grace.map_or(default.volume_grace, |s| s.0),
            repairs_at_once: section.repairs_at_once.unwrap_or(default.repairs_at_once),
            adapts_repairs: section.repairs_at_once.is_none(),
            scan_threads: std::thread::available_parallelism().map_or(1, |cores| cores.get() / 4),
            repair_room: section.repair_room.unwrap_or(default.repair_room),
            upload_limit: section.upload_limit.map_or(default.upload_limit, |s| s.0),
            small_bytes: section.small_bytes.map_or(default.small_bytes, |b| b.0),
            pack_grace: section.pack_grace.map_or(default.pack_grace, |s| s.0),
            cache_bytes: section.cache.map_or(default_cache_bytes, |b| b.0),
            policy_memory: super::limits::policy_memory(),
            snapshot_log_bytes: section.snapshot_log.map_or(default.snapshot_log_bytes, |b| b.0),
            reserve_bytes: section.reserve.map_or(default.reserve_bytes, |b| b.0),
            keeps_ballast: true,
            trusts_clock: section.trust_clock.unwrap_or(default.trusts_clock),
            token_lifetime: section.token_lifetime.map_or(default.token_lifetime, |s| s.0),
            capability_lifetime: section
                .capability_lifetime
                .map_or(default.capability_lifetime, |s| s.0),
            ..default
        }
    }
}
