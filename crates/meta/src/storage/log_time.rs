//! Log time: the timestamp that a partition's commands carry.
//!
//! Log time never goes back, and all timers use it. Correcting a fast clock leaves log time in the future. If
//! it stood still until the clock caught up, no object or lease would expire meanwhile. The leader therefore
//! advances it at half speed, which lets the clock catch up.
//!
//! An entry's *date* is the leader's clock when it was proposed. It equals log time, unless log time is ahead.
//!
//! A clock that jumps ahead may be wrong, so the leader reports each jump in its entries.

use model::clock::{ClockJump, MAX_TRUSTED_STEP, is_future};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

/// Derives a replica's log time from the node's clock. All times are in microseconds since 1970.
#[derive(Debug, Default)]
pub struct LogClock {
    /// The log time of the last applied entry.
    applied: AtomicU64,
    /// By how much the last applied entry's date was behind its log time.
    lead: AtomicU64,
    readings: Mutex<Readings>,
}

#[derive(Debug, Default)]
struct Readings {
    /// While the clock is behind log time: the log time from which it advances at half speed, and since when.
    half_speed_start: Option<(u64, Instant)>,
    /// The last reading of the clock, and when it was taken.
    last: Option<(u64, Instant)>,
    jump: Option<ClockJump>,
}

impl Readings {
    /// Records a reading of the `clock`, and notes a jump if it is far ahead of the expected time.
    fn observe(&mut self, clock: u64, last_date: u64, now: Instant) {
        // The last reading is preferred, because a follower may have applied an entry with the wrong date already.
        let expected = match self.last {
            Some((last_clock, read_at)) => last_clock + (now - read_at).as_micros() as u64,
            None => last_date,
        };
        let is_jump_undone = self.jump.is_some_and(|jump| is_future(jump.to, clock));
        if is_jump_undone {
            self.jump = None;
        }
        let has_entries = last_date > 0;
        if has_entries && clock > expected.saturating_add(MAX_TRUSTED_STEP) {
            self.jump = Some(ClockJump { from: expected, to: clock });
        }
        self.last = Some((clock, now));
    }
}

impl LogClock {
    /// Records that a command with this time was applied.
    pub fn advance_to(&self, time: u64) {
        self.applied.fetch_max(time, Ordering::Relaxed);
    }

    /// Records by how much the date of the last applied command was behind its log time.
    pub fn set_lead(&self, lead: u64) {
        self.lead.store(lead, Ordering::Relaxed);
    }

    /// Whether the `clock` was set forward or back since the last command, so that the partition's date is far off.
    /// Such a step changes the lead of log time over the clock.
    pub fn has_stepped(&self, clock: u64) -> bool {
        const MIN_STEP: u64 = 10 * 60 * 1_000_000;
        let next_lead = self.next(clock).saturating_sub(clock);
        let last_lead = self.lead.load(Ordering::Relaxed);
        next_lead.abs_diff(last_lead) > MIN_STEP
    }

    /// The date of the last applied command.
    pub fn last_date(&self) -> u64 {
        self.applied.load(Ordering::Relaxed).saturating_sub(self.lead.load(Ordering::Relaxed))
    }

    /// The log time of the next command, given the node's `clock`.
    pub fn next(&self, clock: u64) -> u64 {
        let applied = self.applied.load(Ordering::Relaxed);
        let mut readings = self.readings.lock();
        let now = Instant::now();
        readings.observe(clock, self.last_date(), now);
        if clock >= applied {
            readings.half_speed_start = None;
            return clock;
        }
        let (from, since) = *readings.half_speed_start.get_or_insert((applied, now));
        let time = from + now.duration_since(since).as_micros() as u64 / 2;
        if time >= applied {
            return time;
        }
        // Another leader has advanced log time further.
        readings.half_speed_start = Some((applied, now));
        applied
    }

    /// The last jump of the `clock`, while it is so recent that the clock may be wrong, or no command has followed it.
    pub fn clock_jump(&self, clock: u64) -> Option<ClockJump> {
        let mut readings = self.readings.lock();
        readings.observe(clock, self.last_date(), Instant::now());
        readings.jump.filter(|jump| jump.is_doubted(clock) || self.last_date() < jump.to)
    }

    /// Forgets the last jump, because the `clock` is known to be right.
    pub fn confirm(&self, clock: u64) {
        let mut readings = self.readings.lock();
        readings.last = Some((clock, Instant::now()));
        readings.jump = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const NOON: u64 = 1_700_000_000_000_000;
    const HOUR: u64 = 3_600_000_000;

    #[tokio::test(start_paused = true)]
    async fn log_time_advances_at_half_speed_while_the_clock_is_behind() {
        let time = LogClock::default();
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
        let time = LogClock::default();
        assert_eq!(time.clock_jump(NOON), None, "a new partition has seen no other clock");
        time.advance_to(NOON);
        tokio::time::advance(Duration::from_secs(5 * 3600)).await;
        assert_eq!(time.clock_jump(NOON + 5 * HOUR), None, "the partition was only idle");
        time.advance_to(time.next(NOON + 13 * HOUR));
        let jump = ClockJump { from: NOON + 5 * HOUR, to: NOON + 13 * HOUR };
        assert_eq!(time.clock_jump(jump.to), Some(jump));
        assert_eq!(time.clock_jump(NOON + 5 * HOUR), None, "the clock was corrected");

        let restarted = LogClock::default();
        restarted.advance_to(NOON);
        let jump = ClockJump { from: NOON, to: NOON + 8 * HOUR };
        assert_eq!(restarted.clock_jump(jump.to), Some(jump));
        tokio::time::advance(Duration::from_secs(15 * 60)).await;
        assert_eq!(restarted.clock_jump(jump.to + HOUR / 4), Some(jump), "no command knows it");
        restarted.advance_to(jump.to + HOUR / 4);
        assert_eq!(restarted.clock_jump(jump.to + HOUR / 4), None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_jump_is_measured_from_the_last_date_while_log_time_is_ahead() {
        let restarted = LogClock::default();
        restarted.advance_to(NOON + 100 * HOUR);
        restarted.set_lead(100 * HOUR);
        let jump = ClockJump { from: NOON, to: NOON + 50 * HOUR };
        assert_eq!(restarted.clock_jump(jump.to), Some(jump));
        assert!(restarted.has_stepped(jump.to) && !restarted.has_stepped(NOON));
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_sees_a_jump_that_it_has_applied() {
        let wrong = NOON + 8 * HOUR;
        let follower = LogClock::default();
        follower.advance_to(NOON);
        assert_eq!(follower.clock_jump(NOON), None);
        follower.advance_to(wrong);
        assert_eq!(follower.clock_jump(wrong), Some(ClockJump { from: NOON, to: wrong }));
    }
}
