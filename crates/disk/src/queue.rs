//! A queue of blocking work for each disk, served by a share of the process's threads.
//!
//! The queue holds closures, and a thread that finishes one takes the next. So work proceeds whether or not its caller
//! is polled, and a paused client holds up nobody.
//!
//! A hung disk never returns its threads. So a disk gets another thread only while it holds fewer than are free: one
//! busy disk gets half of them, and any number of hung disks leave some for the others.

use parking_lot::Mutex;
use rustix::process::{Resource, getrlimit};
use std::{
    collections::BTreeMap,
    fmt,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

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
}

impl Pool {
    fn new(size: usize) -> Arc<Self> {
        Arc::new(Self { size, used: AtomicUsize::new(0) })
    }
}

/// Each kind of work keeps its own order, and gets half of a busy disk's threads. A read would otherwise wait for the
/// syncs of all earlier uploads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkKind {
    /// Reads, writes to the page cache, and everything else.
    General,
    /// Work that makes an upload durable.
    Commit,
}

/// The counters of one kind of work.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct WorkCounts {
    /// Jobs that wait for a thread.
    pub queued: usize,
    /// Jobs that have a thread.
    pub running: usize,
    /// Jobs that have ended.
    pub finished: u64,
}

/// A closure that does not panic.
pub(crate) type Job = Box<dyn FnOnce() + Send>;

/// The work that waits for one disk.
pub struct DiskQueue {
    pool: Arc<Pool>,
    /// Indexed by [`WorkKind`].
    lanes: Mutex<[Lane; 2]>,
}

#[derive(Default)]
struct Lane {
    /// By the number of their arrival.
    jobs: BTreeMap<u64, Job>,
    arrivals: u64,
    running: usize,
    finished: u64,
}

impl fmt::Debug for DiskQueue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DiskQueue").finish_non_exhaustive()
    }
}

impl Default for DiskQueue {
    fn default() -> Self {
        Self::of(PROCESS_POOL.clone())
    }
}

impl DiskQueue {
    fn of(pool: Arc<Pool>) -> Self {
        Self { pool, lanes: Mutex::default() }
    }

    /// The counters of one kind of work.
    pub fn counts(&self, kind: WorkKind) -> WorkCounts {
        let lane = &self.lanes.lock()[kind as usize];
        WorkCounts { queued: lane.jobs.len(), running: lane.running, finished: lane.finished }
    }

    /// Adds a job. Must be called within a tokio runtime.
    pub(crate) fn submit(self: Arc<Self>, kind: WorkKind, job: Job) -> Ticket {
        let number = {
            let lane = &mut self.lanes.lock()[kind as usize];
            lane.arrivals += 1;
            lane.jobs.insert(lane.arrivals, job);
            lane.arrivals
        };
        self.start_threads();
        Ticket { queue: self, kind, number }
    }

    fn start_threads(self: &Arc<Self>) {
        while let Some(first) = self.take_job() {
            let queue = self.clone();
            tokio::task::spawn_blocking(move || queue.serve(first));
        }
    }

    /// Runs jobs until none is left, or until the disk holds more than its share of the threads.
    fn serve(self: &Arc<Self>, first: RunningJob) {
        first.run();
        while let Some(next) = self.take_job() {
            // Other disks may have returned threads meanwhile.
            self.start_threads();
            next.run();
        }
    }

    /// Takes the next job, if the disk may have a thread for it. A disk that holds no thread always gets one.
    fn take_job(self: &Arc<Self>) -> Option<RunningJob> {
        let mut lanes = self.lanes.lock();
        let held: usize = lanes.iter().map(|lane| lane.running).sum();
        let free = self.pool.size.saturating_sub(self.pool.used.load(SeqCst));
        // Among equals the kinds take turns, so that a single thread serves both.
        let turn = lanes.iter().map(|lane| lane.finished).sum::<u64>() as usize % lanes.len();
        let waiting = lanes.iter_mut().enumerate().filter(|(_, lane)| !lane.jobs.is_empty());
        let (index, lane) = waiting.min_by_key(|(index, lane)| (lane.running, *index != turn))?;
        let is_first_of_kind = lane.running == 0 && free > 0;
        if held > 0 && held >= free && !is_first_of_kind {
            return None;
        }
        let (_, job) = lane.jobs.pop_first()?;
        lane.running += 1;
        self.pool.used.fetch_add(1, SeqCst);
        Some(RunningJob { job, _thread: ThreadPermit { queue: self.clone(), lane: index } })
    }
}

/// A job's place in the queue. Dropping the ticket cancels the job, unless the job has a thread already.
pub(crate) struct Ticket {
    queue: Arc<DiskQueue>,
    kind: WorkKind,
    number: u64,
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let job = self.queue.lanes.lock()[self.kind as usize].jobs.remove(&self.number);
        // Outside the lock, because the closure's values may submit work when they are dropped.
        drop(job);
    }
}

struct RunningJob {
    job: Job,
    _thread: ThreadPermit,
}

impl RunningJob {
    fn run(self) {
        (self.job)();
    }
}

/// One thread of the pool, until it is dropped.
struct ThreadPermit {
    queue: Arc<DiskQueue>,
    lane: usize,
}

impl Drop for ThreadPermit {
    fn drop(&mut self) {
        let lane = &mut self.queue.lanes.lock()[self.lane];
        lane.running -= 1;
        lane.finished += 1;
        self.queue.pool.used.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests;
