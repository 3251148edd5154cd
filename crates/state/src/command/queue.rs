//! Commands of the workers.

use crate::LogTime;
use model::{BlobId, ChunkName, ContainerId, ObjectName, UploadId, Version, VolumeId, WriteId};
use serde::{Deserialize, Serialize};

/// The key of an entry in the deletion queue. Sorts in queue order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DeletionKey {
    /// Log time from which its chunks may be deleted.
    pub due: LogTime,
    /// Distinguishes entries with the same due time.
    pub sequence: u64,
}

/// An entry of the deletion queue to try again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PostponedDeletion {
    /// The entry.
    pub key: DeletionKey,
    /// The new due time.
    pub due: LogTime,
    /// The volumes whose chunks remain to be deleted.
    pub volumes: Vec<VolumeId>,
}

/// The key of an entry in the repair queue. Sorts in queue order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RepairKey {
    /// The tolerance: further losses that the metachunk survives; 255 if too few chunks are left to rebuild from.
    pub tolerance: u8,
    /// Distinguishes entries with the same priority.
    pub sequence: u64,
}

/// Positions of an entry of the repair queue that need no repair.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct IntactPositions {
    /// The entry.
    pub key: RepairKey,
    /// The positions, as bits; all of them remove the entry.
    pub positions: u32,
}

/// Maximum number of volumes that can be marked lost. The list is in a record that every command reads.
pub const MAX_LOST: usize = 1024;

/// A chunk that is about to be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnnouncedChunk {
    pub chunk: ChunkName,
    /// The volume that it will be written to.
    pub volume: VolumeId,
}

/// A chunk that its server found missing or damaged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedChunk {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
    /// The blob of the extent.
    pub blob: BlobId,
    /// Number of the metachunk within the extent.
    pub metachunk: u32,
    /// Position within the metachunk.
    pub position: u8,
    /// The volume it should be on.
    pub volume: VolumeId,
    pub write: WriteId,
}

/// Replaces a chunk reference, if the chunk map still matches what the worker read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SwapChunk {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
    /// The blob of the extent.
    pub blob: BlobId,
    /// Number of the metachunk within the extent.
    pub metachunk: u32,
    /// Position within the metachunk.
    pub position: u8,
    /// The expected volume and write id in the chunk map; `None` if the position must be empty.
    pub old: Option<(VolumeId, WriteId)>,
    /// The volume on which the new chunk is durable.
    pub volume: VolumeId,
    pub write: WriteId,
    /// How long the old chunk is kept, in microseconds.
    pub delete_grace: u64,
}

/// Where a scan of a partition's chunk maps resumes: at this metachunk, or the first after it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanCursor {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
    /// Number of the extent within the version.
    pub extent: u32,
    /// Number of the metachunk within the extent.
    pub metachunk: u32,
}

/// A part of an upload. The order is that of the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartId {
    pub upload: UploadId,
    pub number: u32,
}

/// Where a scan of the parts resumes: at this metachunk, or the first after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PartCursor {
    pub part: PartId,
    /// Number of the metachunk within its extent.
    pub metachunk: u32,
}

/// Where a scan of the packs resumes: at this metachunk, or the first after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PackCursor {
    pub pack: BlobId,
    /// Number of the metachunk within its extent.
    pub metachunk: u32,
}

/// Records the progress of a scan for the chunks of a volume, so that the next leader can resume it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordScan {
    pub volume: VolumeId,
    pub step: ScanStep,
}

/// A step of a scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScanStep {
    /// Starts the scan at the first metachunk. A running scan keeps its position.
    Start,
    /// Advances the cursor. Rejected (conflict) unless the scan is at `from`, so that two leaders do not count the same
    /// metachunks twice.
    Advance {
        /// The previous cursor; `None` at the first metachunk.
        from: Option<ScanCursor>,
        /// The new cursor; `None` after the last version, which ends the scan unless parts or packs follow.
        to: Option<ScanCursor>,
        /// The number of versions visited in this step.
        versions: u64,
        /// The volume's chunks found in this step, to be queued for repair as by
        /// [`QueueRepair`](crate::Command::QueueRepair).
        found: Vec<DamagedChunk>,
    },
    /// Removes the scan's record.
    Forget,
    /// As `Advance`, among the parts of uploads, which follow the versions.
    AdvanceParts {
        /// The previous cursor.
        from: PartCursor,
        /// The new cursor; `None` after the last part, which ends the scan unless packs follow.
        to: Option<PartCursor>,
        /// The volume's chunks found in this step.
        found: Vec<DamagedChunk>,
    },
    /// As `Advance`, among the packs, which follow the parts.
    AdvancePacks {
        /// The previous cursor.
        from: PackCursor,
        /// The new cursor; `None` after the last pack, which ends the scan.
        to: Option<PackCursor>,
        /// The volume's chunks found in this step.
        found: Vec<DamagedChunk>,
    },
}
