//! The census (redundancy scan) of a partition, and a metadata node's report on its background work.

use crate::{
    ChunkName, Goals, Method, PartitionId, Passes, PolicyName, StoredData, VolumeId, Worker,
    WorkerSettings,
};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The loss tolerance of the least redundant metachunks in a set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Margin {
    /// The tolerance: the number of further volumes that can be lost. Negative if the metachunks are unreadable.
    pub losses: i32,
    /// The number of metachunks with this tolerance. If `losses` is negative, all unreadable ones.
    pub metachunks: u64,
}

impl Margin {
    /// The margin of an empty set.
    pub const NONE: Self = Self { losses: i32::MAX, metachunks: 0 };

    /// The margin of the union of two sets.
    pub fn with(self, other: Self) -> Self {
        let metachunks = self.metachunks + other.metachunks;
        match self.losses.cmp(&other.losses) {
            _ if self.losses.max(other.losses) < 0 => {
                Self { losses: self.losses.min(other.losses), metachunks }
            }
            std::cmp::Ordering::Less => self,
            std::cmp::Ordering::Greater => other,
            std::cmp::Ordering::Equal => Self { metachunks, ..self },
        }
    }
}

/// The result of one redundancy scan over all chunk maps of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Census {
    /// Its start, in microseconds since 1970.
    pub began: u64,
    /// The time spent scanning, in microseconds.
    pub took: u64,
    /// Volumes whose chunks were treated as unavailable.
    pub off: BTreeSet<VolumeId>,
    /// The metachunks, by policy and method.
    pub policies: Vec<PolicyCount>,
    /// The referenced chunks on each volume.
    pub volumes: BTreeMap<VolumeId, Load>,
    /// The epoch of the cluster map at its start; 0 from an older release.
    pub epoch: u64,
    /// The objects and their bytes, grouped by how they are stored.
    pub stored: Vec<StoredData>,
    /// Volumes with a lost chunk that waits for repair; empty from an older release.
    pub damaged: BTreeSet<VolumeId>,
}

/// Census results for the metachunks of one policy and method.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyCount {
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// The number of metachunks.
    pub metachunks: u64,
    /// Unreadable metachunks.
    pub lost: u64,
    /// Metachunks that would not survive the loss of a host or rack, exceed their goal's limit per host, or have too
    /// many chunks on one disk, although a better placement exists.
    pub crowded: u64,
    /// The margin of these metachunks at the time of the census.
    pub now: Margin,
    /// The number of further disks that the weakest of them could lose then; `None` from an older release.
    pub disk_losses: Option<i32>,
    /// For each host, rack and site: the margin after losing it. Covers the metachunks that have a chunk there
    /// or are unreadable.
    pub without: BTreeMap<String, Margin>,
}

/// The number and size of the chunks on a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Load {
    /// The number of chunks.
    pub chunks: u64,
    /// The bytes of their fragments.
    pub bytes: u64,
}

impl std::ops::AddAssign for Load {
    fn add_assign(&mut self, other: Self) {
        self.chunks += other.chunks;
        self.bytes += other.bytes;
    }
}

/// A metadata node's report on its maintenance (background work).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Upkeep {
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The workers' settings, as last replicated to the node.
    pub settings: WorkerSettings,
    /// The node's workers.
    pub workers: Vec<WorkerReport>,
    /// The partitions that the node leads.
    pub partitions: Vec<PartitionReport>,
}

/// A worker of one node, over all its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerReport {
    /// The worker.
    pub worker: Worker,
    /// Whether it has work.
    pub busy: bool,
    /// Recent throughput, in units of work per second.
    pub per_second: u64,
    /// Its last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// Only for [`Worker::Backup`]: when the newest backup was stored, in microseconds since 1970.
    pub last_backup: Option<u64>,
    /// Only for the backup worker: whether a backup that an operator requested is still pending.
    pub backup_ordered: bool,
}

/// A leader's report on a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartitionReport {
    /// The partition.
    pub partition: PartitionId,
    /// The leader's term.
    pub term: u64,
    /// This leader's last census.
    pub census: Option<Census>,
    /// Whether that census is up to date: no volume changed and no chunk was lost, repaired or moved since it began.
    pub current: bool,
    /// Whether a requested census is unfinished or waits for a volume's next heartbeat.
    pub counting: bool,
    /// Volumes that the leader treats as unavailable: they are down, out or paused, did not respond, or may have lost
    /// chunks.
    pub off: BTreeSet<VolumeId>,
    /// The lowest loss tolerance of any metachunk in the repair queue.
    pub queued: Option<i32>,
    /// The reconciliation passes.
    pub comparison: Passes,
    /// The drain and rebalance passes.
    pub moves: Passes,
    /// The goals, as the leader knows them.
    pub goals: Goals,
    /// Whether data that misses its goal, or needs rewriting, may have been stored since the census began.
    pub weakened: bool,
    /// The state of re-encoding.
    pub reencode: ReencodeStatus,
}

impl PartitionReport {
    /// Whether a goal that the census found met is still met, in the cluster map of this epoch.
    pub fn proves_goals(&self, map_epoch: u64) -> bool {
        self.current
            && !self.weakened
            && self.census.as_ref().is_some_and(|census| census.epoch >= map_epoch)
    }
}

/// The state of re-encoding in a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct ReencodeStatus {
    /// Whether the leader's worker has work.
    pub busy: bool,
    /// The worker's recent bytes per second, divided by the number of partitions that its node leads.
    pub per_second: u64,
    /// The worker's last error or panic, until it has recovered.
    pub trouble: Option<String>,
    /// The number of queued transitions.
    pub queued: u64,
    /// Why no step starts now.
    pub waiting: Option<String>,
    /// How many versions, parts and packs cannot be re-encoded.
    pub stuck: u64,
    /// Their bytes.
    pub stuck_bytes: u64,
    /// The reason for one of them.
    pub stuck_reason: Option<String>,
}

/// A chunk that no metadata references.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Garbage {
    /// Its name.
    pub chunk: ChunkName,
    /// Whether it is in the trash already.
    pub in_trash: bool,
    /// The size in bytes.
    pub bytes: u64,
    /// `account/container/object` from its footer; `None` if the footer is unreadable.
    pub written_for: Option<String>,
}
