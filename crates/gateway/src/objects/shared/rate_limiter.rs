//! Limits on writes, off unless the operator sets them: how many containers of an account are made
//! and removed a second, and how many objects of a container are written. A request beyond the rate
//! waits its turn. If that would take too long, it is told to slow down. Each gateway counts for
//! itself.

use client::{AccountName, ContainerName};
use parking_lot::Mutex;
use quick_cache::sync::Cache;
use std::{num::NonZeroU32, sync::Arc, time::Duration};
use tokio::time::Instant;

/// The longest a request waits.
pub const MOST_WAIT: Duration = Duration::from_secs(60);

/// How long who was slow may make up for it.
const BUFFER: Duration = Duration::from_secs(5);

/// Accounts and containers that are counted. Those without writes for long are forgotten.
const MOST: usize = 65_536;

/// The thing that is counted: an account's containers, or the objects of a container.
pub type Key = (AccountName, Option<ContainerName>);

/// Whose turn is when.
pub struct Pace {
    started: Instant,
    /// The time from the start at which the next write is due.
    turns: Cache<Key, Arc<Mutex<Duration>>>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { started: Instant::now(), turns: Cache::new(MOST) }
    }
}

/// The write would have to wait for too long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooFast;

impl Pace {
    /// Waits until it is a write's turn.
    ///
    /// # Errors
    /// That would take too long.
    pub async fn wait(&self, key: Key, rate: NonZeroU32) -> Result<(), TooFast> {
        let next = match self.turns.get(&key) {
            Some(next) => next,
            None => {
                let next = Arc::new(Mutex::new(self.started.elapsed()));
                self.turns.insert(key, next.clone());
                next
            }
        };
        let wait = turn(&mut next.lock(), self.started.elapsed(), rate);
        match wait {
            Some(Duration::ZERO) => Ok(()),
            Some(wait) => {
                metrics::counter!("cairn_gateway_slowed_total").increment(1);
                tokio::time::sleep(wait).await;
                Ok(())
            }
            None => {
                metrics::counter!("cairn_gateway_rate_refused_total").increment(1);
                Err(TooFast)
            }
        }
    }
}

/// How long a write must wait at `now`, if it need not wait too long. `next` is when it is due.
fn turn(next: &mut Duration, now: Duration, rate: NonZeroU32) -> Option<Duration> {
    let due = (*next).max(now.saturating_sub(BUFFER));
    let wait = due.saturating_sub(now);
    if wait > MOST_WAIT {
        return None;
    }
    *next = due + Duration::from_secs(1) / rate.get();
    Some(wait)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_comes_too_fast_waits_and_who_comes_much_too_fast_is_refused() {
        let rate = NonZeroU32::new(10).unwrap();
        let ms = Duration::from_millis;
        let mut next = ms(1000);
        assert_eq!(turn(&mut next, ms(1000), rate), Some(ms(0)));
        assert_eq!(turn(&mut next, ms(1000), rate), Some(ms(100)));
        assert_eq!(turn(&mut next, ms(1150), rate), Some(ms(50)));
        // After a pause, a client may make up for five seconds of it.
        let at = ms(60_000);
        let at_once = (0..100).take_while(|_| turn(&mut next, at, rate) == Some(ms(0))).count();
        assert_eq!(at_once, 51);
        let waits = (0..10_000).take_while(|_| turn(&mut next, at, rate).is_some()).count();
        assert_eq!(waits, 599);
        assert_eq!(turn(&mut next, at + ms(100), rate), Some(MOST_WAIT));
    }
}
