//! The async runtime for openraft: tokio, with injected randomness.
//!
//! Openraft draws each election timeout from its runtime's generator. The seed comes from [`crate::Seams`], like all
//! randomness of a node, so that a simulation can reproduce it.

use openraft::{AsyncRuntime, OptionalSend, impls::TokioRuntime};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{cell::Cell, future::Future, time::Duration};

tokio::task_local! {
    static SEED: Cell<u64>;
}

/// Runs `opening`, and the tasks that openraft spawns from it, with a generator of this seed.
pub async fn with_seed<T>(seed: u64, opening: impl Future<Output = T>) -> T {
    SEED.scope(Cell::new(seed), opening).await
}

/// Draws a number from the task's seed, and advances that seed. A task without a seed always gets 0. That is safe: the
/// election timeouts would only vary less.
fn next_seed() -> u64 {
    let advance = |seed: &Cell<u64>| {
        let (next, drawn) = StdRng::seed_from_u64(seed.get()).random();
        seed.set(next);
        drawn
    };
    SEED.try_with(advance).unwrap_or_default()
}

/// Tokio's runtime with a seeded generator.
#[derive(Debug)]
pub struct SeededRuntime(Tokio);

type Tokio = TokioRuntime;

impl AsyncRuntime for SeededRuntime {
    type JoinError = <Tokio as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <Tokio as AsyncRuntime>::Sleep;
    type Instant = <Tokio as AsyncRuntime>::Instant;
    type TimeoutError = <Tokio as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <Tokio as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = StdRng;
    type Mpsc = <Tokio as AsyncRuntime>::Mpsc;
    type Watch = <Tokio as AsyncRuntime>::Watch;
    type Oneshot = <Tokio as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <Tokio as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        Tokio::spawn(SEED.scope(Cell::new(next_seed()), future))
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Tokio::sleep(duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        Tokio::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(
        duration: Duration,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: Self::Instant,
        future: F,
    ) -> Self::Timeout<R, F> {
        Tokio::timeout_at(deadline, future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        Tokio::is_panic(join_error)
    }

    fn thread_rng() -> StdRng {
        StdRng::seed_from_u64(next_seed())
    }

    fn new(threads: usize) -> Self {
        Self(Tokio::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn election_timeouts_follow_from_the_seed() {
        let mut drawn = std::collections::BTreeSet::new();
        for seed in 0..25 {
            let timeout =
                || openraft::Config::default().new_rand_election_timeout::<SeededRuntime>();
            let in_task = async move || {
                SeededRuntime::spawn(async move { [timeout(), timeout()] }).await.unwrap()
            };
            let first = with_seed(seed, in_task()).await;
            assert_eq!(first, with_seed(seed, in_task()).await);
            drawn.extend(first);
        }
        assert!(drawn.len() > 30, "the timeouts are spread: {drawn:?}");
    }
}
