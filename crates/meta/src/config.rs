//! The configuration of a metadata node.

use model::{PartitionId, Policy, PolicyName, SetId, level};
use s3::access::MAX_PARSED_POLICY_BYTES;
use std::{fmt, path::PathBuf, sync::Arc, time::Duration};
use transport::{InternerMemory, OlderCallers};

/// Settings of a metadata node.
#[derive(Debug, Clone)]
pub struct Config {
    /// Where log, state and snapshots are kept.
    pub data_dir: PathBuf,
    /// The address under which clients and peers reach this node, `host:port`.
    pub address: String,
    /// The name of this node's machine, for operators; empty if it is not known.
    pub host: String,
    /// The addresses of all metadata nodes, including this one. They bootstrap the cluster.
    /// Later they are used to find members that have moved.
    pub peers: Vec<String>,
    /// Addresses of nodes of an existing cluster. If any are set, a new node joins that cluster.
    pub join: Vec<String>,
    /// The node's replica set. `None` means the set in its data directory, or set 0 for a new node.
    pub set: Option<SetId>,
    /// How often changes of the membership and moves of partitions are advanced.
    pub step_interval: Duration,
    /// The settings that a new host receives in exchange for its join token, in TOML.
    pub shared_settings: String,
    /// The URL of the S3 API that this process serves, for share links.
    pub s3_url: Option<String>,
    /// Whether new buckets block public access, and have ACLs disabled.
    pub private_buckets: bool,
    /// After a restore: how long the previous metadata nodes must be silent before chunk servers accept control
    /// requests from this node.
    pub takeover_after: Duration,
    /// The number of data partitions of a new cluster.
    pub partitions: u32,
    /// The feature level of a new cluster. Tests of the upgrade from the previous release set [`level::FLOOR`].
    pub first_level: u32,
    /// Additional policies of a new cluster. A policy with the name of a built-in one replaces it.
    pub policies: Vec<Policy>,
    /// The default storage policy of a new cluster.
    pub default_policy: PolicyName,
    /// How long deleted chunks are kept for reads in progress.
    pub delete_grace: Duration,
    /// How long a pack is kept after its objects were moved out, for metadata backups that still
    /// reference it. At most `MAX_PACK_GRACE`, and never less than `delete_grace`.
    pub pack_grace: Duration,
    /// How long a volume may send no heartbeat before it counts as down.
    pub volume_silence: Duration,
    /// How long a volume may be down before its chunks are rebuilt elsewhere.
    pub volume_grace: Duration,
    /// Maximum concurrent repairs and moves across the partitions that this node leads.
    pub repairs_at_once: usize,
    /// Whether `repairs_at_once` grows with the cluster, and several repairs of small chunks count as one.
    pub adapts_repairs: bool,
    /// How many threads the scans of all partitions may use.
    pub scan_threads: usize,
    /// How long an upload may take. Older unreferenced chunks are garbage. At most
    /// `MAX_UPLOAD_LIMIT`.
    pub upload_limit: Duration,
    /// Percentage of each volume that is reserved for repairs and moves, if the cluster has more volumes than its
    /// default policy needs.
    pub repair_room: u8,
    /// Memory for the state stores' caches, in bytes.
    pub cache_bytes: u64,
    /// The memory for the parsed policies of users.
    pub policy_memory: InternerMemory,
    /// Bytes of log since a partition's last snapshot that trigger the next one.
    pub snapshot_log_bytes: u64,
    /// The size of a state store from which on its snapshots are incremental.
    pub large_partition_bytes: u64,
    /// Maximum preallocated size of a log segment; 1 KiB to 1 GiB.
    pub log_segment_bytes: u64,
    pub token_lifetime: Duration,
    /// Lifetime of a chunk capability.
    pub capability_lifetime: Duration,
    /// Free bytes on the data directory's file system below which only deletes are accepted.
    pub reserve_bytes: u64,
    /// Whether the node reserves emergency space in ballast files, which it deletes when the disk is full.
    pub keeps_ballast: bool,
    /// Maximum size of an object stored inline in its command, at most
    /// [`model::MAX_SMALL_BYTES`]. With 0, all new objects are written as chunks.
    pub small_bytes: u64,
    /// Whether a downtime or a jump of the clock counts as passed time at once, without a confirmation.
    pub trusts_clock: bool,
    /// The audit log of the process.
    pub audit: audit::AuditLog,
    /// The process's decision on older callers, which the node makes.
    pub older_callers: OlderCallers,
    #[doc(hidden)]
    pub hooks: TestHooks,
}

impl Config {
    /// The default number of partitions of a new cluster: enough to spread over the nodes of a medium-sized cluster,
    /// and few enough to be cheap on a laptop.
    pub const DEFAULT_PARTITIONS: u32 = 16;

    /// The default of [`Self::small_bytes`]. Inline data costs less CPU time than chunks, but every
    /// metadata node writes it several times, so slow metadata disks need a lower limit.
    pub const DEFAULT_SMALL_BYTES: u64 = 128 * 1024;

    /// The default and the bound of [`Self::pack_grace`].
    pub const MAX_PACK_GRACE: Duration = Duration::from_secs(2 * 24 * 3600);

    /// The default and maximum of [`Self::upload_limit`]. No upload can be allowed longer: whenever a blob's tombstone
    /// expires, the state machine advances the GC watermark to this age, and then rejects commits of older chunks.
    pub const MAX_UPLOAD_LIMIT: Duration = Duration::from_secs(2 * 24 * 3600);

    /// The defaults for a single node with this data directory and address.
    pub fn new(data_dir: PathBuf, address: String, default_policy: PolicyName) -> Self {
        Self {
            data_dir,
            peers: vec![address.clone()],
            join: Vec::new(),
            host: String::new(),
            set: None,
            step_interval: Duration::from_secs(1),
            shared_settings: String::new(),
            s3_url: None,
            private_buckets: false,
            takeover_after: Duration::from_secs(10 * 60),
            address,
            partitions: Self::DEFAULT_PARTITIONS,
            first_level: level::HIGHEST,
            policies: Vec::new(),
            default_policy,
            delete_grace: Duration::from_secs(15 * 60),
            pack_grace: Self::MAX_PACK_GRACE,
            volume_silence: Duration::from_secs(5),
            // Longer than a reboot, yet short enough to limit the risk of a second failure.
            volume_grace: Duration::from_secs(15 * 60),
            repairs_at_once: 8,
            upload_limit: Self::MAX_UPLOAD_LIMIT,
            adapts_repairs: true,
            scan_threads: 1,
            repair_room: 5,
            cache_bytes: 32 * 1024 * 1024,
            policy_memory: InternerMemory::new(MAX_PARSED_POLICY_BYTES),
            snapshot_log_bytes: 64 * 1024 * 1024,
            large_partition_bytes: 256 * 1024 * 1024,
            log_segment_bytes: 64 * 1024 * 1024,
            token_lifetime: Duration::from_secs(15 * 60),
            capability_lifetime: Duration::from_secs(60 * 60),
            reserve_bytes: model::Capacity::METADATA_RESERVE,
            keeps_ballast: false,
            small_bytes: Self::DEFAULT_SMALL_BYTES,
            trusts_clock: false,
            audit: audit::AuditLog::default(),
            older_callers: OlderCallers::default(),
            hooks: TestHooks::default(),
        }
    }

    /// [`Self::pack_grace`] within its bounds.
    pub(crate) fn bounded_pack_grace(&self) -> Duration {
        self.pack_grace.min(Self::MAX_PACK_GRACE).max(self.delete_grace)
    }

    /// The policies of a new cluster: the built-in ones and the operator's.
    pub fn all_policies(&self) -> Vec<Policy> {
        let is_replaced =
            |built_in: &Policy| self.policies.iter().any(|own| own.name == built_in.name);
        let mut policies: Vec<_> =
            Policy::built_in().into_iter().filter(|policy| !is_replaced(policy)).collect();
        policies.extend(self.policies.iter().cloned());
        policies.sort_by(|a, b| a.name.cmp(&b.name));
        policies
    }
}

type LogObserver = Arc<dyn Fn(PartitionId, LogEvent) + Send + Sync>;

/// Lets the simulation observe a node, and prove that its checkers find faults. No setting reaches these fields.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct TestHooks {
    #[cfg(feature = "planted-faults")]
    pub fault: Option<PlantedFault>,
    pub on_log: Option<LogObserver>,
}

#[cfg(feature = "planted-faults")]
thread_local! {
    /// Each simulated run has a thread of its own.
    static EXPECTS_UNDERFLOWS: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

impl TestHooks {
    /// Declares that this thread's run corrupts a store on purpose, so that its counters may become too low.
    #[cfg(feature = "planted-faults")]
    pub fn expect_underflows() {
        EXPECTS_UNDERFLOWS.set(true);
    }

    #[cfg(feature = "planted-faults")]
    pub(crate) fn panics_at_underflow() -> bool {
        !EXPECTS_UNDERFLOWS.get()
    }

    #[cfg(not(feature = "planted-faults"))]
    pub(crate) const fn panics_at_underflow() -> bool {
        cfg!(debug_assertions)
    }

    #[cfg(feature = "planted-faults")]
    pub(crate) fn is_planted(&self, fault: PlantedFault) -> bool {
        self.fault == Some(fault)
    }

    /// Only the simulation enables the feature, so the compiler removes every fault from a release.
    #[cfg(not(feature = "planted-faults"))]
    #[inline(always)]
    pub(crate) const fn is_planted(&self, _: PlantedFault) -> bool {
        false
    }
}

impl fmt::Debug for TestHooks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TestHooks").finish_non_exhaustive()
    }
}

/// A change of a replica's durable Raft state. A vote is a term and a node, and the other numbers are log indexes.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogEvent {
    Opened {
        incarnation: u64,
        vote: Option<(u64, u64)>,
        last: Option<u64>,
    },
    Voted(u64, u64),
    /// Entries or a snapshot up to this index are on disk.
    Synced(u64),
    Truncated(u64),
    Discarded,
}

/// A deliberate bug that a checker of the simulation must find.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlantedFault {
    /// The source of a move discards its replica before the move has finished.
    DiscardEarly,
    /// A discarded replica forgets its vote.
    DropVote,
    /// A replica accepts messages for another incarnation.
    NoFence,
    /// An account's quota ignores the usage in other sets.
    LocalUsage,
    /// A volume's losses are not shared with other sets.
    LocalLosses,
    /// Lists and backups omit a set that does not respond.
    SkipSilentSet,
    /// Balancing moves a partition even if that only reverses the gap between two sets.
    NoMargin,
}
