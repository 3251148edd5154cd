//! A limit on the rate of work that several tasks share.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A waiting task looks at the rate again after so long: an operator may have raised it.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Spreads work over time. Each piece is paid for after it has begun, so a piece of any size passes.
#[derive(Debug, Default)]
pub struct Pace {
    /// The units that are not paid for, as of some time.
    debt: Mutex<Option<(Instant, f64)>>,
}

impl Pace {
    /// Waits until the pieces before are paid for at `rate` units a second, and then owes `units`.
    /// A rate of 0 is no limit.
    pub async fn take(&self, units: u64, rate: impl Fn() -> u64) {
        while let Some(wait) = self.try_take(units, rate()) {
            sleep(wait.min(LOOK_EVERY)).await;
        }
    }

    /// How long the caller has to wait, if it does.
    fn try_take(&self, units: u64, rate: u64) -> Option<Duration> {
        if rate == 0 {
            return None;
        }
        let (mut debt, rate) = (self.debt.lock(), rate as f64);
        let owed =
            debt.map_or(0.0, |(at, owed)| (owed - at.elapsed().as_secs_f64() * rate).max(0.0));
        // Timers are too coarse for less than a millisecond.
        let wait = Duration::from_secs_f64(owed / rate);
        if wait >= Duration::from_millis(1) {
            return Some(wait);
        }
        *debt = Some((Instant::now(), owed + units as f64));
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::future::join_all;

    #[tokio::test(start_paused = true)]
    async fn tasks_share_the_rate_and_notice_a_new_one() {
        let (pace, start) = (Pace::default(), Instant::now());
        join_all((0..11).map(|_| pace.take(50, || 100))).await;
        assert_eq!(start.elapsed().as_secs(), 5);
        pace.take(1 << 40, || 100).await;
        pace.take(1, || if start.elapsed().as_secs() < 60 { 100 } else { 0 }).await;
        assert_eq!(start.elapsed().as_secs(), 60);
    }
}
