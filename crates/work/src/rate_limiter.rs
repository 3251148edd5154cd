//! A limit on the rate of work that several tasks share.

use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How often a waiting task rereads the rate, which an operator may have raised.
const RATE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A rate limiter. A piece of work waits only until earlier work is paid off, and is then charged in full, so a piece
/// of any size can pass.
#[derive(Debug, Default)]
pub struct RateLimiter {
    /// When the debt was last computed, and its amount: the units that the rate has not yet paid off.
    debt: Mutex<Option<(Instant, f64)>>,
}

impl RateLimiter {
    /// Waits until earlier work is paid off at `rate` units per second, and then charges `units`. A rate of 0 means no
    /// limit.
    pub async fn acquire(&self, units: u64, rate: impl Fn() -> u64) {
        while let Some(wait) = self.try_acquire(units, rate()) {
            sleep(wait.min(RATE_POLL_INTERVAL)).await;
        }
    }

    /// Charges `units`, or returns how long the caller must wait first.
    fn try_acquire(&self, units: u64, rate: u64) -> Option<Duration> {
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
        let (limiter, start) = (RateLimiter::default(), Instant::now());
        join_all((0..11).map(|_| limiter.acquire(50, || 100))).await;
        assert_eq!(start.elapsed().as_secs(), 5);
        limiter.acquire(1 << 40, || 100).await;
        limiter.acquire(1, || if start.elapsed().as_secs() < 60 { 100 } else { 0 }).await;
        assert_eq!(start.elapsed().as_secs(), 60);
    }
}
