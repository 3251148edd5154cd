//! Work in the background. Each worker is bounded, continues where it stopped after a restart, and
//! acts only for partitions that this node leads. The keeper, `rest`, the log watch and the gauges
//! work on every node.

pub(crate) mod deletion;
pub(crate) mod expiry;
mod gauges;
mod job_gauges;
pub(crate) mod keeper;
mod liveness;
mod losses;
mod outbox;
mod parts;
pub(crate) mod repair;
pub(crate) mod rest;
mod search;

use crate::{hang, node::Node};
use futures::FutureExt;
use model::PartitionId;
use std::{future::Future, panic::AssertUnwindSafe, time::Duration};

/// Pause before a worker that panicked begins anew.
const PAUSE: Duration = Duration::from_secs(10);

impl Node {
    /// Runs the workers until `shutdown` is ready.
    pub async fn run(&self, shutdown: impl Future<Output = ()>) {
        let mut workers = tokio::task::JoinSet::new();
        workers.spawn(keep_running("keeper", keeper::run, self.clone()));
        workers.spawn(keep_running("rest", rest::run, self.clone()));
        workers.spawn(keep_running("log watch", hang::run, self.clone()));
        workers.spawn(keep_running("liveness", liveness::run, self.clone()));
        workers.spawn(keep_running("gauges", gauges::run, self.clone()));
        workers.spawn(keep_running("job gauges", job_gauges::run, self.clone()));
        for partition in self.0.partitions.values() {
            let both = || (self.clone(), partition.clone());
            workers.spawn(keep_running("outbox", |(n, p)| outbox::run(n, p), both()));
            workers.spawn(keep_running("deletion", |(n, p)| deletion::run(n, p), both()));
            if partition.id() != PartitionId::DIRECTORY {
                workers.spawn(keep_running("expiry", |(n, p)| expiry::run(n, p), both()));
                workers.spawn(keep_running("parts", |(n, p)| parts::run(n, p), both()));
                workers.spawn(keep_running("repair", |(n, p)| repair::run(n, p), both()));
            }
        }
        shutdown.await;
        workers.shutdown().await;
    }
}

/// Runs a worker, and begins it anew if it panics: without its keeper, say, a node's log would grow
/// until the disk is full, and nobody would notice.
async fn keep_running<T: Clone, F: Future<Output = ()>>(
    worker: &'static str,
    run: impl Fn(T) -> F,
    on: T,
) {
    while AssertUnwindSafe(run(on.clone())).catch_unwind().await.is_err() {
        tracing::error!(worker, "a background worker panicked: it begins anew in ten seconds");
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    };

    #[tokio::test(start_paused = true)]
    async fn a_worker_that_panics_begins_anew() {
        let runs = Arc::<AtomicU32>::default();
        let run = |runs: Arc<AtomicU32>| async move {
            assert!(runs.fetch_add(1, Ordering::Relaxed) > 1, "it panics twice");
        };
        keep_running("test", run, runs.clone()).await;
        assert_eq!(runs.load(Ordering::Relaxed), 3);
    }
}
