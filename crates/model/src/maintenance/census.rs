//! The count of a partition's metachunks, and the report of a metadata node on its background work.

use crate::{ChunkName, Method, PartitionId, Passes, PolicyName, VolumeId, Worker, WorkerSettings};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The losses that the weakest of some metachunks survive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Margin {
    /// Further volumes that may be lost; negative if they cannot be read.
    pub losses: i32,
    /// How many metachunks are so weak.
    pub metachunks: u64,
}

impl Margin {
    /// The margin of no metachunks.
    pub const NONE: Self = Self { losses: i32::MAX, metachunks: 0 };

    /// The margin of these metachunks and others together.
    pub fn with(self, other: Self) -> Self {
        match self.losses.cmp(&other.losses) {
            std::cmp::Ordering::Less => self,
            std::cmp::Ordering::Greater => other,
            std::cmp::Ordering::Equal => {
                Self { metachunks: self.metachunks + other.metachunks, ..self }
            }
        }
    }
}

/// One walk over all chunk tables of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Census {
    /// Its start, in microseconds since 1970.
    pub began: u64,
    /// The time that it worked, in microseconds.
    pub took: u64,
    /// Volumes whose chunks it did not count on.
    pub off: BTreeSet<VolumeId>,
    /// The metachunks, by policy and method.
    pub policies: Vec<PolicyCount>,
    /// The chunks that the tables name on each volume.
    pub volumes: BTreeMap<VolumeId, Load>,
}

/// The metachunks of one policy that have one method.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolicyCount {
    /// The policy.
    pub policy: PolicyName,
    /// The method.
    pub method: Method,
    /// Their number.
    pub metachunks: u64,
    /// Those that cannot be read.
    pub lost: u64,
    /// Those that the loss of a host or rack would break although the map has better places.
    pub crowded: u64,
    /// Their margin.
    pub now: Margin,
    /// By host, rack and site: the margin without it, of those that have a chunk there.
    pub without: BTreeMap<String, Margin>,
}

/// Chunks on a volume.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Load {
    /// Their number.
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

/// A metadata node's report on its background work.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Upkeep {
    /// The cluster's time, in microseconds since 1970.
    pub time: u64,
    /// The workers' settings, as the node knows them.
    pub settings: WorkerSettings,
    /// Its workers.
    pub workers: Vec<WorkerReport>,
    /// The partitions that it leads.
    pub partitions: Vec<PartitionReport>,
}

/// A worker of one node, over all its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerReport {
    /// The worker.
    pub worker: Worker,
    /// Whether it has work.
    pub busy: bool,
    /// Units of work in a second, lately.
    pub per_second: u64,
    /// Its last error or panic, until it has recovered.
    pub trouble: Option<String>,
}

/// A leader's report on a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartitionReport {
    /// The partition.
    pub partition: PartitionId,
    /// The leader's term.
    pub term: u64,
    /// The last count of this leader.
    pub census: Option<Census>,
    /// Whether no volume changed and no chunk was lost, repaired or moved since that count began.
    pub current: bool,
    /// Whether a count was asked for, and is not done.
    pub counting: bool,
    /// Volumes that the leader does not count on now.
    pub off: BTreeSet<VolumeId>,
    /// The losses that every metachunk in the repair queue survives at least.
    pub queued: Option<i32>,
    /// The passes of the comparison.
    pub comparison: Passes,
    /// The passes of the moves.
    pub moves: Passes,
}

/// A chunk that no metadata names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Garbage {
    /// Its name.
    pub chunk: ChunkName,
    /// Whether it is in the trash already.
    pub in_trash: bool,
    /// Its bytes.
    pub bytes: u64,
    /// `account/container/object` by its footer; absent if that cannot be read.
    pub written_for: Option<String>,
}
