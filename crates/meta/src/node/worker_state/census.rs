//! The latest census of each partition that this node leads, and pending requests for a new one.
//!
//! A *census* is a scan of a partition's metadata that finds how many losses each metachunk survives.

use model::{BlobId, Census, ContainerId, ObjectName, PartitionId, Sealed, Version, VolumeId};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::Notify, time::Instant};

/// A census that takes at most this long is repeated on every request.
const CHEAP_DURATION: Duration = Duration::from_secs(10);

/// The inputs of a census. It is out of date once they change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CensusInputs {
    pub(crate) epoch: u64,
    pub(crate) unavailable_volumes: BTreeSet<VolumeId>,
    /// The volumes of each disk that has several.
    pub(crate) shared_disks: Vec<Vec<VolumeId>>,
    /// The length of the repair queue.
    pub(crate) queued: u64,
    /// The counter of [`CensusState::note_change`].
    pub(crate) changes: u64,
}

/// The encrypted versions of a partition that no key opens.
pub(crate) struct LostKeys {
    pub(crate) count: u64,
    /// The first few of them.
    pub(crate) listed: Vec<(ContainerId, ObjectName, Version)>,
    /// The encrypted copies of the master key when the scan began.
    pub(crate) seals: Vec<Sealed>,
    pub(crate) began: Instant,
}

/// A finished census.
pub struct CensusResult {
    pub census: Census,
    /// The first few metachunks that cannot be read, as blob and index.
    pub(crate) lost: BTreeSet<(BlobId, u32)>,
    pub(crate) lost_keys: LostKeys,
    /// The bytes that must be rewritten for their redundancy goals, by their margin: the further volumes that they can
    /// lose (see [`placement::GoalRules::margin`]).
    pub(crate) outdated: BTreeMap<i32, u64>,
    /// Whether any extent misses its goal or needs rewriting.
    pub(crate) has_goal_work: bool,
    /// The number of alarms that [`crate::storage::goal_watch`] had raised when this census began. A later alarm means
    /// that new data misses its goal.
    pub(crate) alarms: u64,
    pub(crate) inputs: CensusInputs,
    /// The value of [`PartitionCensus::requests`] when this census began.
    pub(crate) requests: u64,
    /// The replica's applied index when this census began.
    pub(crate) applied: u64,
    pub(crate) ended: Instant,
}

/// The census state of all partitions that a node leads.
#[derive(Default)]
pub struct CensusState {
    partitions: Mutex<BTreeMap<PartitionId, PartitionCensus>>,
    pub(crate) requested: Notify,
    requested_at: Mutex<Option<Instant>>,
}

#[derive(Default, Clone)]
pub(crate) struct PartitionCensus {
    pub(crate) last: Option<Arc<CensusResult>>,
    /// Counts the requests that need a new census.
    pub(crate) requests: u64,
    /// Counts the calls of [`CensusState::note_change`].
    pub(crate) changes: u64,
}

impl CensusState {
    pub(crate) fn get(&self, partition: PartitionId) -> PartitionCensus {
        self.partitions.lock().get(&partition).cloned().unwrap_or_default()
    }

    pub(crate) fn edit(&self, partition: PartitionId, edit: impl FnOnce(&mut PartitionCensus)) {
        edit(self.partitions.lock().entry(partition).or_default());
    }

    /// The last census of a partition.
    pub fn last(&self, partition: PartitionId) -> Option<Arc<CensusResult>> {
        self.get(partition).last
    }

    /// The encrypted versions that no key opens, in all partitions that have a census here.
    pub fn versions_without_key(&self) -> u64 {
        let partitions = self.partitions.lock();
        partitions.values().flat_map(|state| &state.last).map(|last| last.lost_keys.count).sum()
    }

    /// Requests a new census. A partition keeps its last census if that was expensive, and its `applied` index is
    /// unchanged.
    pub fn request(&self, partition: PartitionId, applied: u64) {
        let is_worth_repeating = |last: &Arc<CensusResult>| {
            last.applied != applied || Duration::from_micros(last.census.took) <= CHEAP_DURATION
        };
        self.edit(partition, |state| {
            if state.last.as_ref().is_none_or(is_worth_repeating) {
                state.requests += 1;
            }
        });
        *self.requested_at.lock() = Some(Instant::now());
        self.requested.notify_waiters();
    }

    /// Whether a census was requested so recently that an operator's command may still be waiting for it.
    pub fn was_requested_within(&self, time: Duration) -> bool {
        self.requested_at.lock().is_some_and(|at| at.elapsed() < time)
    }

    /// Records that a chunk was found lost, repaired or moved.
    pub fn note_change(&self, partition: PartitionId) {
        self.edit(partition, |state| state.changes += 1);
    }
}
