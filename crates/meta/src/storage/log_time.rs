//! Log time: the timestamp that a partition's commands carry.
//!
//! Log time never goes back, and all timers use it. Correcting a fast clock leaves log time in the future. If
//! it stood still until the clock caught up, no object or lease would expire meanwhile. The leader therefore
//! advances it at half speed, which lets the clock catch up.
//!
//! A clock that jumps ahead may be wrong, so automatic deletions wait a while after a jump.

use model::clock::is_future;
use parking_lot::Mutex;
use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};
use tokio::time::Instant;

/// The smallest step of the clock that counts as a jump, in microseconds. A downtime looks the same.
const MIN_JUMP: u64 = 2 * 3600 * 1_000_000;

/// How long a clock stays in doubt after a jump. A time service corrects it sooner.
const DOUBT_PERIOD: Duration = Duration::from_secs(15 * 60);

/// The log time of a replica, in microseconds since 1970.
#[derive(Debug, Default)]
pub struct LogTime {
    applied: AtomicU64,
    readings: Mutex<Readings>,
}

/// Times, each with the instant at which it was read.
#[derive(Debug, Default)]
struct Readings {
    /// The log time at which the clock was found to be behind.
    ahead: Option<(u64, Instant)>,
    /// The clock at the first call.
    first: Option<u64>,
    /// The clock at the last call.
    last: Option<(u64, Instant)>,
    /// The clock after its last jump.
    jump: Option<(u64, Instant)>,
}

impl Readings {
    fn observe(&mut self, clock: u64, applied: u64, now: Instant) {
        // A follower may have applied an entry of the wrong clock already, so its own last reading counts.
        let expected = self.last.map_or(applied, |(then, at)| then + (now - at).as_micros() as u64);
        if applied > 0 && clock > expected.saturating_add(MIN_JUMP) {
            self.jump = Some((clock, now));
        }
        self.first.get_or_insert(clock);
        self.last = Some((clock, now));
    }
}

impl LogTime {
    /// Records that a command with this time was applied.
    pub fn advance_to(&self, time: u64) {
        self.applied.fetch_max(time, Ordering::Relaxed);
    }

    /// The log time of the next command, given the node's `clock`.
    pub fn next(&self, clock: u64) -> u64 {
        let applied = self.applied.load(Ordering::Relaxed);
        let mut readings = self.readings.lock();
        let now = Instant::now();
        readings.observe(clock, applied, now);
        let ahead = &mut readings.ahead;
        if clock >= applied {
            *ahead = None;
            return clock;
        }
        let (from, since) = *ahead.get_or_insert((applied, now));
        let time = from + now.duration_since(since).as_micros() as u64 / 2;
        if time >= applied {
            return time;
        }
        // Another leader has advanced log time further.
        *ahead = Some((applied, now));
        applied
    }

    /// The time to which the `clock` has recently jumped ahead, unless it has come back.
    pub fn clock_jump(&self, clock: u64) -> Option<u64> {
        let mut readings = self.readings.lock();
        readings.observe(clock, self.applied.load(Ordering::Relaxed), Instant::now());
        let (to, at) = readings.jump?;
        (!is_future(to, clock) && at.elapsed() < DOUBT_PERIOD).then_some(to)
    }

    /// Like [`Self::clock_jump`], for a jump before this process started. `last_gap` returns the dates around the log's
    /// last long interval without entries.
    pub fn jump_before_start(
        &self,
        clock: u64,
        last_gap: impl FnOnce() -> Option<(u64, u64)>,
    ) -> Option<u64> {
        let started = self.readings.lock().first?;
        let period = DOUBT_PERIOD.as_micros() as u64;
        if clock.abs_diff(started) >= period {
            return None;
        }
        let (from, to) = last_gap()?;
        let is_recent = !is_future(to, clock) && clock < to.saturating_add(period);
        (is_recent && to.saturating_sub(from) > MIN_JUMP).then_some(to)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_700_000_000_000_000;
    const HOUR: u64 = 3_600_000_000;

    #[tokio::test(start_paused = true)]
    async fn log_time_advances_at_half_speed_while_the_clock_is_behind() {
        let time = LogTime::default();
        assert_eq!(time.next(NOON), NOON);
        time.advance_to(NOON + HOUR);
        assert_eq!(time.next(NOON), NOON + HOUR);
        tokio::time::advance(Duration::from_secs(1200)).await;
        assert_eq!(time.next(NOON + HOUR / 3), NOON + HOUR + HOUR / 6);
        time.advance_to(NOON + HOUR + HOUR / 6);
        // The time that another leader reached takes precedence.
        time.advance_to(NOON + HOUR + HOUR / 3);
        assert_eq!(time.next(NOON + HOUR / 3), NOON + HOUR + HOUR / 3);
        tokio::time::advance(Duration::from_secs(1800)).await;
        let further = NOON + HOUR + HOUR / 3 + HOUR / 4;
        assert_eq!(time.next(NOON + HOUR / 3 + HOUR / 2), further);
        time.advance_to(further);
        // The clock has caught up, so the next setback starts a new period.
        tokio::time::advance(Duration::from_secs(3600)).await;
        assert_eq!(time.next(further + 1), further + 1);
        time.advance_to(further + 1);
        tokio::time::advance(Duration::from_secs(36_000)).await;
        assert_eq!(time.next(further), further + 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_jump_is_doubted_until_it_is_undone_or_has_lasted() {
        let time = LogTime::default();
        assert_eq!(time.clock_jump(NOON), None, "a new partition has seen no other clock");
        time.advance_to(NOON);
        tokio::time::advance(Duration::from_secs(5 * 3600)).await;
        assert_eq!(time.clock_jump(NOON + 5 * HOUR), None, "the partition was only idle");
        time.advance_to(time.next(NOON + 13 * HOUR));
        assert_eq!(time.clock_jump(NOON + 13 * HOUR), Some(NOON + 13 * HOUR));
        assert_eq!(time.clock_jump(NOON + 5 * HOUR), None, "the clock was corrected");

        let restarted = LogTime::default();
        restarted.advance_to(NOON);
        assert_eq!(restarted.clock_jump(NOON + 8 * HOUR), Some(NOON + 8 * HOUR));
        tokio::time::advance(DOUBT_PERIOD).await;
        assert_eq!(restarted.clock_jump(NOON + 8 * HOUR + HOUR / 4), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_jump_outlasts_a_restart_and_a_failover() {
        let wrong = NOON + 8 * HOUR;
        let follower = LogTime::default();
        follower.advance_to(NOON);
        assert_eq!(follower.clock_jump(NOON), None);
        follower.advance_to(wrong);
        assert_eq!(follower.clock_jump(wrong), Some(wrong));

        let restarted = LogTime::default();
        restarted.advance_to(wrong);
        assert_eq!(restarted.clock_jump(wrong + 1), None);
        let gap = || Some((NOON, wrong));
        assert_eq!(restarted.jump_before_start(wrong + 1, gap), Some(wrong));
        assert_eq!(restarted.jump_before_start(wrong + HOUR / 4, gap), None);
        assert_eq!(restarted.jump_before_start(NOON + 1, gap), None, "the clock was corrected");
    }
}
