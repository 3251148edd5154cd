//! The cluster's time, for daemons and clients whose own clock may be wrong.
//!
//! Metadata nodes include the time in routine responses. Between responses it advances with the monotonic clock, so a
//! jump of this machine's wall clock does not affect it.

use parking_lot::Mutex;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::Instant;

/// The maximum tolerated clock skew. It exceeds the delay of a response.
const MAX_SKEW: Duration = Duration::from_secs(5);

/// The time in a response that took longer than this is ignored.
const MAX_RESPONSE_DELAY: Duration = Duration::from_secs(2);

/// The cluster's time as last reported. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct ClusterTime(Arc<TimeState>);

#[derive(Debug, Default)]
struct TimeState {
    /// The reported time in microseconds since 1970, and when it was received.
    received: Mutex<Option<(u64, Instant)>>,
    /// Whether the machine's clock was skewed at the last check.
    is_skewed: AtomicBool,
}

impl ClusterTime {
    /// Adopts the time from a response, in microseconds since 1970; 0 means none. Ignores a response that
    /// arrived long after `sent`, because it may have waited in a paused process.
    pub fn update(&self, micros: u64, sent: Instant) {
        if micros > 0 && sent.elapsed() < MAX_RESPONSE_DELAY {
            *self.0.received.lock() = Some((micros, Instant::now()));
        }
    }

    /// The current time in microseconds since 1970, once known.
    pub fn now(&self) -> Option<u64> {
        let (micros, received) = (*self.0.received.lock())?;
        Some(micros.saturating_add(received.elapsed().as_micros() as u64))
    }

    /// Returns the `local` time, or the cluster's time if the local clock is skewed.
    pub fn correct(&self, local: u64) -> u64 {
        let Some(time) = self.now() else { return local };
        let is_skewed = u128::from(time.abs_diff(local)) > MAX_SKEW.as_micros();
        if self.0.is_skewed.swap(is_skewed, Ordering::Relaxed) != is_skewed {
            let ahead = (local as f64 - time as f64) / 1e6;
            match is_skewed {
                true => tracing::warn!(
                    "this machine's clock is {ahead:+.0} s off the cluster's time, which is \
                     used instead; synchronise the clock"
                ),
                false => {
                    tracing::info!("this machine's clock agrees with the cluster's time again")
                }
            }
        }
        if is_skewed { time } else { local }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOON: u64 = 1_700_000_000_000_000;
    const HOUR: u64 = 3_600_000_000;

    #[tokio::test(start_paused = true)]
    async fn a_skewed_clock_is_replaced_by_the_cluster_time() {
        let time = ClusterTime::default();
        time.update(0, Instant::now());
        assert_eq!((time.now(), time.correct(HOUR)), (None, HOUR), "no time was received");
        time.update(NOON, Instant::now());
        let local = NOON + 4_000_000;
        assert_eq!(time.correct(local), local, "within the tolerated skew");
        assert_eq!(time.correct(NOON + 2 * HOUR), NOON);
        assert_eq!(time.correct(NOON - 2 * HOUR), NOON);
        let sent = Instant::now();
        tokio::time::advance(Duration::from_secs(3600)).await;
        time.update(0, Instant::now());
        time.update(NOON, sent);
        assert_eq!(time.clone().correct(NOON), NOON + HOUR, "the time advances between responses");
        assert_eq!(time.correct(NOON + HOUR), NOON + HOUR);
    }
}
