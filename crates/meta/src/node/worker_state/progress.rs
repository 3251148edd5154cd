//! Repair statistics of a partition, for operators.

use super::locks::MetachunkKey;
use model::BlobId;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Bound,
    time::Duration,
};
use tokio::time::Instant;

/// The period over which the repair rate is averaged.
const WINDOW: Duration = Duration::from_secs(60);

/// Maximum number of samples kept for the rate.
const MAX_EVENTS: usize = 4096;

/// Maximum number of stuck metachunks that are tracked. The reported counts saturate here.
const MAX_STUCK: usize = 65_536;

/// Counters since this node became the partition's leader.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RepairCounters {
    /// Chunks that were rebuilt and recorded.
    pub repaired: u64,
    /// Failed attempts.
    pub failed: u64,
    /// Bytes of the rebuilt chunks.
    pub bytes: u64,
    /// Metachunks being repaired.
    pub active: u64,
    /// Entries waiting for a retry.
    pub postponed: u64,
    /// Why repair is paused.
    pub paused: Option<String>,
    /// Why the last attempt failed.
    pub last_error: Option<String>,
}

/// The repair progress of a partition, shared with status reporting.
#[derive(Debug, Default)]
pub struct RepairProgress {
    counts: Mutex<RepairCounters>,
    /// The time and the bytes of each recent repair, oldest first.
    recent: Mutex<VecDeque<(Instant, u64)>>,
    /// Metachunks that cannot be repaired at present, with the reason.
    stuck: Mutex<BTreeMap<MetachunkKey, StuckReason>>,
}

/// Why a metachunk cannot be repaired until another volume is available.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StuckReason {
    NoTarget,
    TooFewLeft,
}

impl RepairProgress {
    /// Updates the counters.
    pub fn edit(&self, edit: impl FnOnce(&mut RepairCounters)) {
        edit(&mut self.counts.lock());
    }

    /// Records the outcome of an attempt.
    pub fn record_attempt(&self, key: MetachunkKey, verdict: RepairVerdict) {
        let stuck = match verdict {
            RepairVerdict::NoTarget => Some(StuckReason::NoTarget),
            RepairVerdict::TooFewLeft => Some(StuckReason::TooFewLeft),
            RepairVerdict::Done | RepairVerdict::WaitsForVolume | RepairVerdict::Failed => None,
        };
        let mut stuck_metachunks = self.stuck.lock();
        let Some(why) = stuck else {
            stuck_metachunks.remove(&key);
            return;
        };
        let has_room = stuck_metachunks.len() < MAX_STUCK || stuck_metachunks.contains_key(&key);
        if has_room {
            stuck_metachunks.insert(key, why);
        }
    }

    /// Drops the metachunks that are no longer queued.
    pub fn retain(&self, is_queued: impl Fn(&MetachunkKey) -> bool) {
        self.stuck.lock().retain(|key, _| is_queued(key));
    }

    /// Resets the counters and the stuck metachunks.
    pub fn clear(&self) {
        *self.counts.lock() = RepairCounters::default();
        self.stuck.lock().clear();
    }

    /// The numbers of metachunks without a target volume, and with too few chunks left.
    pub fn stuck_counts(&self) -> (u64, u64) {
        let stuck_metachunks = self.stuck.lock();
        let no_target =
            stuck_metachunks.values().filter(|why| **why == StuckReason::NoTarget).count();
        (no_target as u64, (stuck_metachunks.len() - no_target) as u64)
    }

    /// Lists up to `limit` metachunks with too few chunks left, as blob and index, starting after `after`.
    pub fn unreadable(&self, after: Option<(BlobId, u32)>, limit: usize) -> Vec<(BlobId, u32)> {
        let after = after.map(|(blob, metachunk)| MetachunkKey { blob, metachunk });
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let stuck_metachunks = self.stuck.lock();
        let unreadable = stuck_metachunks
            .range((from, Bound::Unbounded))
            .filter(|(_, why)| **why == StuckReason::TooFewLeft);
        unreadable.take(limit).map(|(key, _)| (key.blob, key.metachunk)).collect()
    }

    /// The number of stuck metachunks in a blob.
    pub fn stuck_in_blob(&self, blob: &BlobId) -> u64 {
        let key = |metachunk| MetachunkKey { blob: *blob, metachunk };
        self.stuck.lock().range(key(0)..=key(u32::MAX)).count() as u64
    }

    /// Counts a rebuilt chunk of `bytes`.
    pub fn record_repair(&self, bytes: u64) {
        self.edit(|counts| {
            counts.repaired += 1;
            counts.bytes += bytes;
        });
        let mut recent = self.recent.lock();
        if recent.len() >= MAX_EVENTS {
            recent.pop_front();
        }
        recent.push_back((Instant::now(), bytes));
    }

    /// The counters, and the recent rate in bytes per second.
    pub fn current(&self) -> (RepairCounters, u64) {
        let mut recent = self.recent.lock();
        while recent.front().is_some_and(|(at, _)| at.elapsed() > WINDOW) {
            recent.pop_front();
        }
        let bytes: u64 = recent.iter().map(|(_, bytes)| bytes).sum();
        let since = recent.front().map_or(Duration::ZERO, |(at, _)| at.elapsed());
        let seconds = since.as_secs_f64().max(1.0);
        (self.counts.lock().clone(), (bytes as f64 / seconds) as u64)
    }
}

/// The outcome of a repair attempt, which decides when to retry. The variants are ordered from best to worst, and of
/// two verdicts the worse one (their `max`) applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepairVerdict {
    /// The metachunk is intact, or can be scheduled again immediately.
    Done,
    /// Retry when a volume returns, is added, or is declared lost.
    WaitsForVolume,
    /// Retry after a delay: every writable volume already has a chunk of the metachunk.
    NoTarget,
    /// Retry after a delay: too few chunks are readable.
    TooFewLeft,
    /// Retry after a delay.
    Failed,
}
