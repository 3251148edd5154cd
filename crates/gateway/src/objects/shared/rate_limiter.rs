//! Optional write rate limits: container creations and deletions per account, and object writes per container.
//! A request above the rate is delayed, or rejected if the delay would be too long. Limits apply per gateway.

use crate::config::RateLimits;
use client::{AccountName, ContainerName};
use parking_lot::Mutex;
use std::{num::NonZeroU32, sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::{
    AccountTag, Cache,
    activity::{RequestProgress, Wait},
};

/// The maximum delay of a request.
pub const MAX_WAIT: Duration = Duration::from_secs(60);

/// The burst allowance: how much idle time a client can make up for.
const BURST: Duration = Duration::from_secs(5);

/// The memory for the tracked accounts and containers.
const MAX_BYTES: usize = 8 << 20;

/// How long an idle account or container is tracked. Longer than any delay.
const LIFETIME: Duration = Duration::from_secs(600);

/// The scope of a limit: an account's containers, or a container's objects.
pub type RateScope = (AccountName, Option<ContainerName>);

/// The write rate limiter.
pub struct WriteRateLimiter {
    started: Instant,
    /// When each scope's next write is due, relative to `started`.
    next_due: Cache<RateScope, Arc<Mutex<Duration>>>,
}

impl Default for WriteRateLimiter {
    fn default() -> Self {
        let charge = |(account, container): &RateScope, _: &Arc<Mutex<Duration>>| {
            let name_bytes = container.as_ref().map_or(0, |name| name.as_str().len());
            (AccountTag::of(account.as_str()), account.as_str().len() + name_bytes)
        };
        let next_due = Cache::new("write_rates", MAX_BYTES, LIFETIME, charge);
        Self { started: Instant::now(), next_due }
    }
}

/// The write would have to wait for too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RateExceeded;

impl WriteRateLimiter {
    /// Throttles an object write in `container`, or a container creation or deletion if it is `None`.
    ///
    /// # Errors
    /// The delay would exceed the maximum.
    pub async fn throttle(
        &self,
        rates: RateLimits,
        account: &AccountName,
        container: Option<&ContainerName>,
        progress: Option<&Arc<RequestProgress>>,
    ) -> Result<(), RateExceeded> {
        match if container.is_some() { rates.objects } else { rates.containers } {
            Some(rate) => self.wait((account.clone(), container.cloned()), rate, progress).await,
            None => Ok(()),
        }
    }

    /// Waits until the rate allows a write.
    ///
    /// # Errors
    /// The delay would exceed the maximum.
    pub async fn wait(
        &self,
        key: RateScope,
        rate: NonZeroU32,
        progress: Option<&Arc<RequestProgress>>,
    ) -> Result<(), RateExceeded> {
        let next =
            self.next_due.get_or_insert_with(key, || Arc::new(self.started.elapsed().into()));
        let wait = schedule(&mut next.lock(), self.started.elapsed(), rate);
        match wait {
            Some(Duration::ZERO) => Ok(()),
            Some(wait) => {
                metrics::counter!("cairn_gateway_slowed_total").increment(1);
                let _wait = progress.map(|progress| progress.wait(Wait::Limit));
                tokio::time::sleep(wait).await;
                Ok(())
            }
            None => {
                metrics::counter!("cairn_gateway_rate_refused_total").increment(1);
                if let Some(progress) = progress {
                    progress.set_limited();
                }
                Err(RateExceeded)
            }
        }
    }
}

/// Schedules a write at `now` and returns its delay, or `None` if that is too long. `next` is when the next write is
/// due.
fn schedule(next: &mut Duration, now: Duration, rate: NonZeroU32) -> Option<Duration> {
    let due = (*next).max(now.saturating_sub(BURST));
    let wait = due.saturating_sub(now);
    if wait > MAX_WAIT {
        return None;
    }
    *next = due + Duration::from_secs(1) / rate.get();
    Some(wait)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_writes_are_delayed_and_then_rejected() {
        let rate = NonZeroU32::new(10).unwrap();
        let ms = Duration::from_millis;
        let mut next = ms(1000);
        assert_eq!(schedule(&mut next, ms(1000), rate), Some(ms(0)));
        assert_eq!(schedule(&mut next, ms(1000), rate), Some(ms(100)));
        assert_eq!(schedule(&mut next, ms(1150), rate), Some(ms(50)));
        // After a pause, a client may make up for five seconds of it.
        let at = ms(60_000);
        let undelayed =
            (0..100).take_while(|_| schedule(&mut next, at, rate) == Some(ms(0))).count();
        assert_eq!(undelayed, 51);
        let waits = (0..10_000).take_while(|_| schedule(&mut next, at, rate).is_some()).count();
        assert_eq!(waits, 599);
        assert_eq!(schedule(&mut next, at + ms(100), rate), Some(MAX_WAIT));
    }
}
