//! Runs the many commands of one call within a bounded amount of memory.

use futures::{StreamExt, future::BoxFuture, stream::FuturesOrdered};
use model::cost::CONCURRENT_COMMANDS;

/// Runs `commands`, at most [`CONCURRENT_COMMANDS`] at a time, and returns their results in order. The future of a
/// command takes kilobytes, so the iterator must create it only on demand.
pub(super) fn run_commands<'a, F: Future<Output: Send> + Send + 'a>(
    commands: impl Iterator<Item = F> + Send + 'a,
) -> BoxFuture<'a, Vec<F::Output>> {
    Box::pin(async move {
        let mut running = FuturesOrdered::new();
        let mut results = Vec::new();
        for command in commands {
            if running.len() == CONCURRENT_COMMANDS {
                results.extend(running.next().await);
            }
            running.push_back(command);
        }
        while let Some(result) = running.next().await {
            results.push(result);
        }
        results
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        sync::atomic::{AtomicUsize, Ordering::Relaxed},
        time::Duration,
    };
    use tokio::time::{Instant, sleep};

    #[tokio::test(start_paused = true)]
    async fn a_thousand_commands_take_two_rounds_and_keep_their_order() {
        let round = Duration::from_millis(60);
        let (created, finished) = (&AtomicUsize::new(0), &AtomicUsize::new(0));
        let commands = (0..1000).map(|index| {
            assert!(created.fetch_add(1, Relaxed) - finished.load(Relaxed) <= CONCURRENT_COMMANDS);
            async move {
                sleep(round).await;
                finished.fetch_add(1, Relaxed);
                index
            }
        });
        let began = Instant::now();
        assert_eq!(run_commands(commands).await, Vec::from_iter(0..1000));
        assert_eq!(began.elapsed(), 2 * round);
    }
}
