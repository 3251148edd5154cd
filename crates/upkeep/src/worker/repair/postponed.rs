//! Backoff for repairs that cannot succeed at present.

use meta::upkeep::{MetachunkKey, RepairVerdict};
use model::Backoff;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// The delay after the first failure. It doubles with each failure, up to the maximum.
const FIRST_DELAY: Duration = Duration::from_secs(2);
const MAX_DELAY: Duration = Duration::from_secs(10 * 60);

/// Maximum number of postponed repairs. Beyond it, some are retried early.
const MAX_POSTPONED: usize = 65_536;

/// After this many attempts in a row without a target, further attempts read no chunk and are not logged. A dead disk
/// without a spare would otherwise have the other disks read all the time.
const MAX_THOROUGH_FAILURES: usize = 1024;

#[derive(Debug, Clone, Copy)]
struct RetryState {
    /// The positions of the failed attempt, as a bit mask.
    positions: u32,
    delay: Duration,
    /// `None` to wait for a change of the volumes.
    until: Option<Instant>,
}

impl RetryState {
    fn is_due(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now >= until)
    }
}

/// Metachunks that wait for a retry time or for a volume.
#[derive(Debug, Default)]
pub struct PostponedRepairs {
    retries: BTreeMap<MetachunkKey, RetryState>,
    /// How often the volumes changed.
    volume_changes: u64,
    /// The attempts that found no target, since the last success or change of the volumes.
    failures_in_a_row: usize,
}

/// The state at the start of an attempt.
#[derive(Debug, Clone, Copy)]
pub struct AttemptStart {
    /// The positions to repair, as a bit mask.
    positions: u32,
    volume_changes: u64,
}

impl PostponedRepairs {
    /// The number of postponed repairs.
    pub fn len(&self) -> usize {
        self.retries.len()
    }

    /// Whether so many attempts in a row have found no target that further ones must cost little.
    pub fn lacks_targets(&self) -> bool {
        self.failures_in_a_row >= MAX_THOROUGH_FAILURES
    }

    /// Whether more attempts in a row have found no target than can be postponed.
    pub fn is_overwhelmed(&self) -> bool {
        self.failures_in_a_row >= MAX_POSTPONED
    }

    /// Starts an attempt for a bit mask of positions.
    pub fn start(&self, positions: u32) -> AttemptStart {
        AttemptStart { positions, volume_changes: self.volume_changes }
    }

    /// Whether a metachunk must still wait. It need not wait if more positions were lost since the last attempt.
    pub fn must_wait(&self, key: &MetachunkKey, positions: u32) -> bool {
        let Some(retry) = self.retries.get(key) else { return false };
        let has_new_positions = positions & !retry.positions != 0;
        !has_new_positions && !retry.is_due(Instant::now())
    }

    /// Records the outcome of an attempt.
    pub fn record(&mut self, key: MetachunkKey, start: AttemptStart, verdict: RepairVerdict) {
        let before = self.retries.remove(&key);
        match verdict {
            RepairVerdict::Done => self.failures_in_a_row = 0,
            RepairVerdict::NoTarget => self.failures_in_a_row += 1,
            _ => {}
        }
        let has_timer = match verdict {
            RepairVerdict::Done => return,
            // An unreadable disk may become readable, and a full one may get free space.
            RepairVerdict::Failed | RepairVerdict::NoTarget | RepairVerdict::TooFewLeft => true,
            // The volume may have come up during the attempt, which did not see it.
            RepairVerdict::WaitsForVolume if start.volume_changes != self.volume_changes => true,
            RepairVerdict::WaitsForVolume => false,
        };
        let backoff = Backoff { first: FIRST_DELAY, longest: MAX_DELAY };
        let delay = before.map_or(backoff.first, |retry| backoff.after(retry.delay));
        if self.retries.len() >= MAX_POSTPONED {
            self.make_room();
        }
        let until = has_timer.then(|| Instant::now() + delay);
        self.retries.insert(key, RetryState { positions: start.positions, delay, until });
    }

    /// Forgets the repairs that are due, and then others until an eighth of the table is free. This visits every entry,
    /// so freeing only one place would repeat that cost at each call of `record`.
    fn make_room(&mut self) {
        let now = Instant::now();
        self.retries.retain(|_, retry| !retry.is_due(now));
        while self.retries.len() > MAX_POSTPONED / 8 * 7 {
            self.retries.pop_first();
        }
    }

    /// Drops the metachunks that are no longer queued.
    pub fn retain(&mut self, queued: &BTreeSet<MetachunkKey>) {
        self.retries.retain(|key, _| queued.contains(key));
    }

    /// Makes all repairs due, because a volume came up or was declared lost.
    pub fn volumes_changed(&mut self) {
        self.volume_changes += 1;
        self.failures_in_a_row = 0;
        for retry in self.retries.values_mut() {
            retry.delay = FIRST_DELAY;
            retry.until = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::BlobId;

    #[tokio::test(start_paused = true)]
    async fn failures_back_off_and_blocked_repairs_wait_for_a_volume() {
        let mut postponed = PostponedRepairs::default();
        let key = |n| MetachunkKey { blob: BlobId([n; 16]), metachunk: 0 };
        let mut delay = FIRST_DELAY;
        for _ in 0..12 {
            postponed.record(key(1), postponed.start(1), RepairVerdict::Failed);
            assert!(postponed.must_wait(&key(1), 1));
            tokio::time::advance(delay).await;
            assert!(!postponed.must_wait(&key(1), 1));
            delay = (delay * 2).min(MAX_DELAY);
        }
        assert_eq!(delay, MAX_DELAY);
        postponed.record(key(2), postponed.start(6), RepairVerdict::WaitsForVolume);
        tokio::time::advance(MAX_DELAY * 2).await;
        assert!(postponed.must_wait(&key(2), 6));
        assert!(postponed.must_wait(&key(2), 2) && !postponed.must_wait(&key(2), 7));
        postponed.volumes_changed();
        assert!(!postponed.must_wait(&key(2), 6));
        // An attempt does not see a volume that comes up while it runs.
        let start = postponed.start(6);
        postponed.volumes_changed();
        postponed.record(key(2), start, RepairVerdict::WaitsForVolume);
        tokio::time::advance(MAX_DELAY).await;
        assert!(!postponed.must_wait(&key(2), 6));
        for n in [1, 2] {
            postponed.record(key(n), postponed.start(6), RepairVerdict::Done);
        }
        assert_eq!(postponed.len(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn attempts_without_a_target_become_cheap_until_something_changes() {
        let mut postponed = PostponedRepairs::default();
        let record = |postponed: &mut PostponedRepairs, count: usize, verdict| {
            for metachunk in 0..count as u32 {
                let key = MetachunkKey { blob: BlobId([1; 16]), metachunk };
                postponed.record(key, postponed.start(1), verdict);
            }
            (postponed.lacks_targets(), postponed.is_overwhelmed())
        };
        assert_eq!(record(&mut postponed, 1023, RepairVerdict::NoTarget), (false, false));
        assert_eq!(record(&mut postponed, 1, RepairVerdict::NoTarget), (true, false));
        assert_eq!(record(&mut postponed, 1, RepairVerdict::Done), (false, false));
        assert_eq!(record(&mut postponed, 100_000, RepairVerdict::NoTarget), (true, true));
        assert!(postponed.len() <= MAX_POSTPONED);
        postponed.volumes_changed();
        assert_eq!(record(&mut postponed, 1, RepairVerdict::NoTarget), (false, false));
    }
}
