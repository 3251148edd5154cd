//! The threads for work that scans the state stores.
//!
//! No limit on entries bounds the time of a scan: the engine passes any number of tombstones within one step. So whole
//! handlers and workers run here, away from the threads that serve Raft and the requests for single objects.
//!
//! With a runtime of one thread, as in the simulation, everything stays on that thread.

use std::{
    future::{pending, poll_fn},
    panic::resume_unwind,
    pin::Pin,
    sync::OnceLock,
};
use tokio::{
    runtime::{Builder, Handle, Runtime, RuntimeFlavor},
    task::JoinSet,
};
use tracing::Instrument;

/// A pool has a thread for each core, within these bounds. With the minimum, short scans pass a few long ones.
const MIN_THREADS: usize = 6;
const MAX_THREADS: usize = 32;

type Work<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The pool for calls.
pub static CALLS: ScanPool = ScanPool::new("scan-call");

/// The pool for workers, so that listings cannot hold up repairs.
pub static WORKERS: ScanPool = ScanPool::new("scan-worker");

/// Threads that start at their first use, and last as long as the process.
pub struct ScanPool {
    thread_name: &'static str,
    runtime: OnceLock<Option<Runtime>>,
}

impl ScanPool {
    const fn new(thread_name: &'static str) -> Self {
        Self { thread_name, runtime: OnceLock::new() }
    }

    /// Adds a task that runs in this pool.
    pub fn spawn<T: Send + 'static>(&self, tasks: &mut JoinSet<T>, mut work: Work<T>) {
        let home = Handle::current();
        let pool = self.handle().unwrap_or(&home).clone();
        let work = poll_fn(move |context| {
            // New tasks, timers and connections belong to the caller's runtime. Raft may share a connection.
            let _home = home.enter();
            work.as_mut().poll(context)
        });
        tasks.spawn_on(work, &pool);
    }

    /// Runs `work` in this pool. Dropping the future cancels the work, and a panic passes to the caller.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> T {
        // The result takes a channel, because the code of a task is compiled again for each type of result.
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let work = async move { drop(sender.send(work.await)) };
        let mut task = JoinSet::new();
        self.spawn(&mut task, Box::pin(work.in_current_span()));
        if let Ok(result) = receiver.await {
            return result;
        }
        match task.join_next().await {
            Some(Err(error)) if error.is_panic() => resume_unwind(error.into_panic()),
            // The runtime is shutting down, and drops the caller next.
            _ => pending().await,
        }
    }

    fn handle(&self) -> Option<&Handle> {
        if !has_threads() {
            return None;
        }
        let runtime = self.runtime.get_or_init(|| {
            let cores = std::thread::available_parallelism().map_or(1, usize::from);
            Builder::new_multi_thread()
                .worker_threads(cores.clamp(MIN_THREADS, MAX_THREADS))
                .thread_name(self.thread_name)
                .enable_all()
                .build()
                .inspect_err(|error| {
                    tracing::warn!(%error, "cannot start the threads for scans, which may now delay other requests");
                })
                .ok()
        });
        runtime.as_ref().map(Runtime::handle)
    }
}

/// Runs a scan that cannot move to a pool, and passes this thread's other tasks to a new thread meanwhile. The caller
/// must bound the number of such scans.
pub fn scan_in_place<T>(scan: impl FnOnce() -> T) -> T {
    if has_threads() { tokio::task::block_in_place(scan) } else { scan() }
}

fn has_threads() -> bool {
    Handle::try_current().is_ok_and(|home| home.runtime_flavor() == RuntimeFlavor::MultiThread)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{sync::mpsc, thread, time::Duration};

    /// Blocks until a new task has run, and returns the name of that task's thread.
    fn block_on_new_task() -> String {
        let (sender, receiver) = mpsc::channel();
        tokio::spawn(async move { sender.send(thread::current().name().unwrap().to_owned()) });
        receiver.recv_timeout(Duration::from_secs(60)).expect("the scan holds up other tasks")
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_scan_leaves_the_only_serving_thread_free() {
        let thread = tokio::spawn(CALLS.run(async { block_on_new_task() })).await.unwrap();
        assert_ne!(thread, CALLS.thread_name);
        tokio::spawn(async { scan_in_place(block_on_new_task) }).await.unwrap();
    }
}
