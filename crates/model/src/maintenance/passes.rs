//! The passes of a partition's worker, as the partition records them for its next leader.

use crate::{BlobId, Volume, VolumeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The record of one worker in one partition. Times are log time in microseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passes {
    /// How often the record was written. A step names it, so two leaders cannot both count.
    pub steps: u64,
    /// The pass under way.
    pub current: Option<WorkerPass>,
    /// The last complete pass.
    pub last: Option<WorkerPass>,
    /// When chunks last went to the trash.
    pub trashed_at: u64,
    /// Volumes that came back as older copies and were compared since: their
    /// [`reverted`](crate::Standing::reverted) at that time.
    pub settled: BTreeMap<VolumeId, u64>,
    /// Volumes whose trash held a named chunk, with the epoch of the map then. Nothing is purged
    /// until an operator has looked.
    pub alarms: BTreeMap<VolumeId, u64>,
}

impl Passes {
    /// Whether a volume came back as an older copy, and no pass has compared it since.
    pub fn doubts(&self, volume: &Volume) -> bool {
        volume.standing.reverted > self.settled.get(&volume.id).copied().unwrap_or(0)
    }

    /// Whether a volume's trash held a named chunk, and no operator has looked since.
    pub fn is_alarmed_by(&self, volume: &Volume) -> bool {
        self.alarms.get(&volume.id).is_some_and(|epoch| volume.standing.garbage_allowed <= *epoch)
    }
}

/// One pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerPass {
    /// The epoch of the map at its start: it answers all requests up to that one.
    pub epoch: u64,
    /// Its start.
    pub began: u64,
    /// The stage that it is in.
    pub stage: Stage,
    /// The first blob that the stage has not seen.
    pub position: BlobId,
    /// The work that it did.
    pub counts: PassCounts,
    /// Volumes that did not answer at some step.
    pub skipped: BTreeSet<VolumeId>,
    /// Chunks without a row that the brake left on each volume.
    pub held: BTreeMap<VolumeId, u64>,
}

impl WorkerPass {
    /// A pass at its start.
    pub fn new(epoch: u64, began: u64, stage: Stage) -> Self {
        let (counts, skipped, held) = Default::default();
        Self { epoch, began, stage, position: BlobId::NONE, counts, skipped, held }
    }
}

/// The stages of a pass, in their order. Only the comparison has the first two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stage {
    /// Looks for named chunks in the trash of earlier passes.
    Review,
    /// Deletes that trash.
    Purge,
    /// Goes through all chunks.
    Walk,
}

/// Chunks that a pass dealt with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassCounts {
    /// Looked at.
    pub chunks: u64,
    /// Named and not on their volumes: queued for repair.
    pub missing: u64,
    /// Put into the trash.
    pub trashed: u64,
    /// Deleted from the trash.
    pub purged: u64,
    /// Not named, and kept as the last copies of their places.
    pub kept: u64,
    /// Moved to other volumes.
    pub moved: u64,
    /// Not moved although they should be.
    pub stuck: u64,
}

impl std::ops::AddAssign for PassCounts {
    fn add_assign(&mut self, other: Self) {
        self.chunks += other.chunks;
        self.missing += other.missing;
        self.trashed += other.trashed;
        self.purged += other.purged;
        self.kept += other.kept;
        self.moved += other.moved;
        self.stuck += other.stuck;
    }
}
