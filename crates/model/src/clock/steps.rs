//! The steps of a clock that nobody has confirmed. The time that they skip may not have passed.

use super::{MAX_TRUSTED_STEP, is_future};
use serde::{Deserialize, Serialize};

/// A step of a clock in either direction, or several that were merged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockStep {
    /// The time before the step.
    pub before: u64,
    /// The time after it.
    pub after: u64,
    /// The skipped time; negative for a step into the past.
    pub micros: i64,
}

/// Unconfirmed steps, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockSteps(pub Vec<ClockStep>);

impl ClockSteps {
    /// The most steps that a partition keeps apart: those of a server that is off every night for eleven years.
    pub const MAX: usize = 4096;

    /// Adds a step, unless it is small or known.
    pub fn record(&mut self, before: u64, after: u64) {
        let is_known = self.0.iter().any(|step| step.after == after);
        if !is_known && before.abs_diff(after) > MAX_TRUSTED_STEP {
            self.0.push(ClockStep { before, after, micros: after.wrapping_sub(before) as i64 });
        }
    }

    /// Merges the oldest steps, until at most `count` are left, or one. That shortens no delay. But a date between two
    /// merged steps is then delayed by both.
    pub fn merge_down_to(&mut self, count: usize) {
        while self.0.len() > count.max(1) {
            let oldest = self.0.remove(0);
            let next = &mut self.0[0];
            next.before = next.before.max(oldest.before);
            next.micros = next.micros.saturating_add(oldest.micros.max(0));
        }
    }

    /// The time that the clock has skipped since `date`. A period that began then must end later by as much.
    pub fn delay(&self, date: u64) -> u64 {
        self.delay_if_shown(date)
            .or_else(|| self.delay_if_skipped(date))
            .unwrap_or_else(|| self.longest_delay())
    }

    /// The delay of a date that the clock has shown. A clock that went back has shown some dates twice, and then the
    /// longer delay counts.
    pub fn delay_if_shown(&self, date: u64) -> Option<u64> {
        let has_shown_date = |index: &usize| {
            let previous = index.checked_sub(1).and_then(|index| self.0.get(index));
            let next = self.0.get(*index);
            previous.is_none_or(|step| !is_future(step.after, date))
                && next.is_none_or(|step| !is_future(date, step.before))
        };
        (0..=self.0.len()).filter(has_shown_date).map(|index| self.skipped_from(index)).max()
    }

    /// The delay of a date within a step: one from another site, or from another partition just before a shutdown. That
    /// step counts in full, because the other clock may be the right one.
    fn delay_if_skipped(&self, date: u64) -> Option<u64> {
        let skips_date = |index: &usize| {
            let step = self.0[*index];
            (step.before..step.after).contains(&date)
        };
        (0..self.0.len()).filter(skips_date).map(|index| self.skipped_from(index)).max()
    }

    /// The longest [`Self::delay`] of any date.
    pub fn longest_delay(&self) -> u64 {
        let mut sum = 0_i64;
        let mut longest = 0;
        for step in self.0.iter().rev() {
            sum = sum.saturating_add(step.micros);
            longest = longest.max(sum);
        }
        as_delay(longest)
    }

    /// Whether a period from `start` to `end` is over at `now`, without the skipped time.
    pub fn is_over(&self, start: u64, end: u64, now: u64) -> bool {
        end <= now && end.saturating_add(self.delay(start.min(end))) <= now
    }

    fn skipped_from(&self, index: usize) -> u64 {
        as_delay(self.0[index..].iter().fold(0_i64, |sum, step| sum.saturating_add(step.micros)))
    }
}

/// The delay that a sum of steps causes.
fn as_delay(micros: i64) -> u64 {
    let skipped = u64::try_from(micros).unwrap_or(0);
    if skipped > MAX_TRUSTED_STEP { skipped } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_700_000_000_000_000;
    const HOUR: u64 = 3_600_000_000;

    #[test]
    fn a_period_waits_for_the_time_that_was_skipped_since_its_start() {
        let mut steps = ClockSteps::default();
        steps.record(NOON, NOON + HOUR / 4);
        assert_eq!(steps, ClockSteps::default());
        for _ in 0..2 {
            steps.record(NOON, NOON + 8 * HOUR);
        }
        steps.record(NOON + 9 * HOUR, NOON + 11 * HOUR);
        let delays = [0, 4, 8, 11].map(|hours| steps.delay(NOON + hours * HOUR) / HOUR);
        assert_eq!(delays, [10, 10, 2, 0]);
        assert!(!steps.is_over(NOON, NOON + 2 * HOUR, NOON + 11 * HOUR));
        assert!(steps.is_over(NOON, NOON + 2 * HOUR, NOON + 12 * HOUR));
    }

    #[test]
    fn a_correction_takes_a_step_back_and_hides_no_later_one() {
        let mut steps = ClockSteps::default();
        steps.record(NOON, NOON + 100 * HOUR);
        steps.record(NOON + 101 * HOUR, NOON + HOUR);
        assert_eq!(steps.longest_delay(), 0);

        let mut steps = ClockSteps::default();
        steps.record(NOON + 100 * HOUR, NOON);
        steps.record(NOON + HOUR, NOON + 4 * HOUR);
        assert_eq!(steps.delay(NOON + HOUR), 3 * HOUR);
    }

    /// The first eight hours of 30 days.
    fn nights() -> ClockSteps {
        let mut steps = ClockSteps::default();
        for day in 0..30 {
            steps.record(NOON + day * 24 * HOUR, NOON + (day * 24 + 8) * HOUR);
        }
        steps
    }

    #[test]
    fn earlier_steps_delay_no_date() {
        let steps = nights();
        for day in 0..30 {
            let start = NOON + day * 24 * HOUR;
            assert_eq!(steps.delay(start + HOUR), (30 - day) * 8 * HOUR, "in night {day}");
            assert_eq!(steps.delay(start + 9 * HOUR), (29 - day) * 8 * HOUR, "after night {day}");
        }
        assert_eq!(steps.longest_delay(), 30 * 8 * HOUR);
    }

    #[test]
    fn merged_steps_shorten_no_delay() {
        let all = nights();
        let mut merged = nights();
        merged.merge_down_to(8);
        assert_eq!(merged.0.len(), 8);
        for hour in 0..31 * 24 {
            let date = NOON + hour * HOUR;
            assert!(merged.delay(date) >= all.delay(date), "hour {hour}");
        }
        assert_eq!(merged.delay(NOON + 29 * 24 * HOUR), 8 * HOUR);
    }
}
