//! Log time: the timestamp that a partition's commands carry.
//!
//! Log time never goes back, and all timers use it. Correcting a fast clock leaves log time in the future. If
//! it stood still until the clock caught up, no object or lease would expire meanwhile. The leader therefore
//! advances it at half speed, which lets the clock catch up.

use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::time::Instant;

/// The log time of a replica, in microseconds since 1970.
#[derive(Debug, Default)]
pub struct LogTime {
    applied: AtomicU64,
    /// The log time at which the clock was found to be behind, and when that was.
    ahead: Mutex<Option<(u64, Instant)>>,
}

impl LogTime {
    /// Records that a command with this time was applied.
    pub fn advance_to(&self, time: u64) {
        self.applied.fetch_max(time, Ordering::Relaxed);
    }

    /// The log time of the next command, given the node's `clock`.
    pub fn next(&self, clock: u64) -> u64 {
        let applied = self.applied.load(Ordering::Relaxed);
        let mut ahead = self.ahead.lock();
        if clock >= applied {
            *ahead = None;
            return clock;
        }
        let now = Instant::now();
        let (from, since) = *ahead.get_or_insert((applied, now));
        let time = from + now.duration_since(since).as_micros() as u64 / 2;
        if time >= applied {
            return time;
        }
        // Another leader has advanced log time further.
        *ahead = Some((applied, now));
        applied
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
}
