//! A circuit breaker for hanging webhooks. Each gets one request at a time until it responds again, so the
//! other jobs that use it return immediately and free their workers for other buckets.

use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// A request that fails after this time shows that its webhook hangs.
const HANG_THRESHOLD: Duration = Duration::from_secs(2);

/// The names of the hanging webhooks, and whether a request to each is in flight.
#[derive(Default)]
pub struct WebhookBreaker(Mutex<BTreeMap<String, bool>>);

impl WebhookBreaker {
    /// Sends a request to a webhook. Returns `None` if the webhook hangs and already has a request in flight.
    pub async fn attempt<E>(
        &self,
        webhook: &str,
        request: impl Future<Output = Result<(), E>>,
    ) -> Option<Result<(), E>> {
        if self.0.lock().get_mut(webhook).is_some_and(|busy| std::mem::replace(busy, true)) {
            return None;
        }
        let started = Instant::now();
        let outcome = request.await;
        if outcome.is_err() && started.elapsed() >= HANG_THRESHOLD {
            self.0.lock().insert(webhook.to_owned(), false);
        } else {
            self.0.lock().remove(webhook);
        }
        Some(outcome)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn hanging_webhook_gets_one_request_at_a_time_until_it_responds() {
        let breaker = WebhookBreaker::default();
        let post = |webhook, seconds, outcome: Result<(), ()>| {
            breaker.attempt(webhook, async move {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                outcome
            })
        };
        let (ok, failed) = (Some(Ok(())), Some(Err(())));
        assert_eq!(post("a", 10, Err(())).await, failed);
        let results =
            futures::join!(post("a", 10, Ok(())), post("a", 1, Ok(())), post("b", 1, Ok(())));
        assert_eq!(results, (ok, None, ok));
        assert_eq!(post("a", 0, Err(())).await, failed);
        assert_eq!(futures::join!(post("a", 1, Ok(())), post("a", 1, Ok(()))), (ok, ok));
    }
}
