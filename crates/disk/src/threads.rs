//! Shares the process's threads for blocking calls among its disks.
//!
//! A hung disk never returns its threads. So a disk gets another thread only while it holds fewer than are free: one
//! busy disk gets half of them, and any number of hung disks leave some for the others.

use rustix::process::{Resource, getrlimit};
use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicUsize, Ordering::SeqCst},
};
use tokio::sync::{Mutex, Notify};

/// Enough to keep a machine's disks busy. Each thread uses about 70 KB once it has run, and small uploads would soon
/// reach the runtime's default of 512.
const MAX_THREADS: usize = 128;

/// The number of threads for blocking calls that the process's runtime should have.
///
/// `ulimit -d` counts 2 MiB of stack for each thread, used or not. Below 1 GiB, half the threads leave room for data.
pub fn blocking_threads() -> usize {
    let data_limit = getrlimit(Resource::Data).current;
    if data_limit.is_some_and(|bytes| bytes < 1 << 30) { MAX_THREADS / 2 } else { MAX_THREADS }
}

/// A quarter of the threads is kept for the metadata and for work without a share.
static PROCESS_POOL: LazyLock<Arc<Pool>> = LazyLock::new(|| Pool::new(blocking_threads() * 3 / 4));

struct Pool {
    size: usize,
    used: AtomicUsize,
    released: Notify,
}

impl Pool {
    fn new(size: usize) -> Arc<Self> {
        Arc::new(Self { size, used: AtomicUsize::new(0), released: Notify::new() })
    }
}

/// The threads that wait for one disk.
pub struct ThreadShare {
    pool: Arc<Pool>,
    held: AtomicUsize,
    /// Keeps the calls in order, so that only the first one waits for the pool.
    queue: Mutex<()>,
}

/// One thread of a share, until it is dropped.
pub(crate) struct ThreadPermit(Arc<ThreadShare>);

impl Default for ThreadShare {
    fn default() -> Self {
        Self::of(PROCESS_POOL.clone())
    }
}

impl ThreadShare {
    fn of(pool: Arc<Pool>) -> Self {
        Self { pool, held: AtomicUsize::new(0), queue: Mutex::new(()) }
    }

    /// Waits for a thread. A disk that holds none gets one at once.
    pub(crate) async fn acquire(self: &Arc<Self>) -> ThreadPermit {
        let _turn = self.queue.lock().await;
        loop {
            let released = self.pool.released.notified();
            let held = self.held.load(SeqCst);
            let free = self.pool.size.saturating_sub(self.pool.used.load(SeqCst));
            if held == 0 || held < free {
                self.held.fetch_add(1, SeqCst);
                self.pool.used.fetch_add(1, SeqCst);
                return ThreadPermit(self.clone());
            }
            released.await;
        }
    }
}

impl Drop for ThreadPermit {
    fn drop(&mut self) {
        self.0.held.fetch_sub(1, SeqCst);
        self.0.pool.used.fetch_sub(1, SeqCst);
        self.0.pool.released.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        pin::pin,
        task::{Context, Poll, Waker},
    };

    /// Takes every thread that a new disk can get.
    fn take_all(pool: &Arc<Pool>) -> Vec<ThreadPermit> {
        let share = Arc::new(ThreadShare::of(pool.clone()));
        let acquire = || match pin!(share.acquire()).poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(permit) => Some(permit),
            Poll::Pending => None,
        };
        std::iter::from_fn(acquire).collect()
    }

    #[test]
    fn hung_disks_leave_threads_for_the_others() {
        let pool = Pool::new(96);
        let hung: Vec<_> = (0..9).map(|_| take_all(&pool)).collect();
        assert_eq!(Vec::from_iter(hung.iter().map(Vec::len)), [48, 24, 12, 6, 3, 2, 1, 1, 1]);
        drop(hung);
        assert_eq!(take_all(&pool).len(), 48);
    }
}
