//! The progress of a worker's passes, which a partition persists so that its next leader can resume them.

use crate::{BlobId, Volume, VolumeId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The record of one worker in one partition. Times are Raft log time in microseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passes {
    /// The number of updates of this record. Each update states the number that it expects, so only one of two
    /// overlapping leaders can succeed.
    pub steps: u64,
    /// The pass in progress.
    pub current: Option<WorkerPass>,
    /// The last complete pass.
    pub last: Option<WorkerPass>,
    /// When chunks were last moved to the trash.
    pub trashed_at: u64,
    /// Volumes that were rolled back to an older state and have been reconciled since, each with its
    /// [`reverted`](crate::Standing::reverted) epoch at that time.
    pub settled: BTreeMap<VolumeId, u64>,
    /// Volumes whose trash held a referenced chunk, with the map epoch at that time. No trash is deleted until
    /// an operator has acknowledged this.
    pub alarms: BTreeMap<VolumeId, u64>,
}

impl Passes {
    /// Whether a volume was rolled back to an older state, and no pass has reconciled it since.
    pub fn doubts(&self, volume: &Volume) -> bool {
        volume.standing.reverted > self.settled.get(&volume.id).copied().unwrap_or(0)
    }

    /// Whether a volume's trash held a referenced chunk, and no operator has acknowledged that yet.
    pub fn is_alarmed_by(&self, volume: &Volume) -> bool {
        self.alarms.get(&volume.id).is_some_and(|epoch| volume.standing.garbage_allowed <= *epoch)
    }
}

/// One pass of a worker over a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerPass {
    /// The map epoch at its start. The pass satisfies all requests up to that epoch.
    pub epoch: u64,
    /// The start time.
    pub began: u64,
    /// The current stage.
    pub stage: Stage,
    /// The first blob that the stage has not yet processed.
    pub position: BlobId,
    /// The work done so far.
    pub counts: PassCounts,
    /// Volumes that did not respond at some step.
    pub skipped: BTreeSet<VolumeId>,
    /// For each volume, the number of unreferenced chunks that the circuit breaker kept out of the trash.
    pub held: BTreeMap<VolumeId, u64>,
}

impl WorkerPass {
    /// Creates a pass that has made no progress.
    pub fn new(epoch: u64, began: u64, stage: Stage) -> Self {
        let (counts, skipped, held) = Default::default();
        Self { epoch, began, stage, position: BlobId::NONE, counts, skipped, held }
    }
}

/// The stages of a pass, in order. Only reconciliation has the first two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Stage {
    /// Searches the trash of earlier passes for referenced chunks.
    Review,
    /// Deletes that trash.
    Purge,
    /// Scans all chunks.
    Walk,
}

/// The number of chunks that a pass processed, by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PassCounts {
    /// Chunks that were examined.
    pub chunks: u64,
    /// Referenced but missing from their volumes, and queued for repair.
    pub missing: u64,
    /// Moved to the trash.
    pub trashed: u64,
    /// Deleted from the trash.
    pub purged: u64,
    /// Unreferenced, but kept as the last copies of their positions.
    pub kept: u64,
    /// Moved to other volumes.
    pub moved: u64,
    /// Due to be moved, but could not be.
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
