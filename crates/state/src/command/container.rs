//! Commands that affect a whole container.

use model::{ContainerId, Frozen, JobId, ObjectName, Version};
use serde::{Deserialize, Serialize};

/// Maximum number of versions that one [`Purge`] or [`Flush`] removes.
pub const MAX_REMOVED: u32 = 1000;

/// Removes all but the newest `keep` versions of each object. One command does a bounded amount of
/// work and returns a cursor for the next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Purge {
    pub container: ContainerId,
    /// Only this object.
    pub object: Option<ObjectName>,
    /// How many of each object's newest versions to keep, not counting delete markers. 0 means 1.
    pub keep: u32,
    /// Removes whole objects that have had no current version since before this date, in microseconds.
    pub markers_before: Option<u64>,
    /// The cursor that the previous command returned.
    pub after: Option<PurgeCursor>,
    /// Maximum number of versions and markers to remove; at most [`MAX_REMOVED`].
    pub limit: u32,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Where a purge resumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PurgeCursor {
    /// The object at which it stopped.
    pub object: ObjectName,
    /// The last version checked; `None` to check the object again.
    pub version: Option<Version>,
    /// Versions of the object that it has kept.
    pub kept: u32,
}

/// One bounded step of emptying a container, including delete markers and all versions. No
/// intermediate state exposes overwritten or deleted data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flush {
    pub container: ContainerId,
    /// Its incarnation, so that a delayed command cannot empty a re-created container.
    pub incarnation: u64,
    /// Maximum number of versions and markers to remove; at most [`MAX_REMOVED`].
    pub limit: u32,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Freezes or thaws a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetFrozen {
    pub container: ContainerId,
    /// The new state. A lease is acquired or renewed for at most an hour, unless another job holds one.
    pub frozen: Frozen,
    /// The job that releases its lease; `None` for an operator, who may thaw any container.
    pub job: Option<JobId>,
}

/// Corrects the counters of a container by the differences that a recount found. Of two concurrent
/// recounts, only the first correction applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectCounters {
    pub container: ContainerId,
    pub incarnation: u64,
    /// The container's number of corrections at the time of the recount.
    pub corrections: u64,
    /// The amount to add to the number of versions; may be negative.
    pub objects: i128,
    /// The amount to add to their bytes.
    pub bytes: i128,
    /// The amount to add to the number of objects with a current version.
    pub live_objects: i128,
    /// The amount to add to their bytes.
    pub live_bytes: i128,
}

impl CorrectCounters {
    /// Whether all differences are zero.
    pub fn is_empty(&self) -> bool {
        [self.objects, self.bytes, self.live_objects, self.live_bytes] == [0; 4]
    }
}
