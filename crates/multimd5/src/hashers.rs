//! A thread pool that hashes the streams of a process in batches.
//!
//! A stream with pending bytes is queued once. A thread dequeues as many streams as its kernel has lanes, hashes up to
//! [`TURN_BYTES`] of each, and requeues those that have more. Other streams queue up meanwhile, so batches grow with
//! the load.
//!
//! Under light load, a thread that is woken waits up to [`MAX_BATCH_DELAY`] for a fuller batch. It waits only while
//! other streams are registered, and no stream has a large backlog or is finishing.

mod stream;

pub use stream::Md5Stream;

use crate::Md5;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::{
    collections::VecDeque,
    fmt, io,
    sync::{Arc, LazyLock},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};
use stream::{SharedStream, StreamTurn};

/// The bytes of a stream that are hashed in one turn, before the other streams.
pub(crate) const TURN_BYTES: usize = 32 * 1024;

/// The longest time that a stream waits for others to fill a batch.
const MAX_BATCH_DELAY: Duration = Duration::from_millis(5);

/// Hashes streams, either on a shared thread pool or inline in the caller. Cheap to clone. The threads exit when the
/// last clone and the last stream are dropped.
#[derive(Clone)]
pub struct Hashers(Option<Arc<HasherThreads>>);

static PROCESS_HASHERS: LazyLock<Hashers> = LazyLock::new(|| {
    let processors = thread::available_parallelism().map_or(1, usize::from);
    let lanes = Md5::new().kernel().lanes();
    // With a vector kernel, one thread can hash what several processors encode and send.
    let threads = if lanes > 1 { processors / 8 } else { processors / 2 };
    // If the process cannot spawn threads, hashing still works, only more slowly.
    Hashers::start(threads.clamp(1, 8)).unwrap_or_else(|_| Hashers::inline())
});

impl Hashers {
    /// The process-wide pool. Its threads start on first use.
    pub fn of_the_process() -> Self {
        PROCESS_HASHERS.clone()
    }

    /// Hashes each stream immediately in its caller, without threads. For deterministic or single-threaded programs.
    pub fn inline() -> Self {
        Self(None)
    }

    /// Starts a separate pool with at least one thread.
    ///
    /// # Errors
    /// The system's error if a thread cannot be spawned.
    pub fn start(threads: usize) -> io::Result<Self> {
        let lanes = Md5::new().kernel().lanes();
        let queue = Arc::new(StreamQueue {
            lanes,
            state: Mutex::default(),
            work: Condvar::new(),
            batch_ready: Condvar::new(),
        });
        let mut hashers = HasherThreads { queue, threads: Vec::new() };
        for number in 0..threads.max(1) {
            let queue = hashers.queue.clone();
            let builder = thread::Builder::new().name(format!("hasher-{number}"));
            hashers.threads.push(builder.spawn(move || queue.run())?);
        }
        Ok(Self(Some(Arc::new(hashers))))
    }

    /// Starts the MD5 of a new stream.
    pub fn md5(&self) -> Md5Stream {
        Md5Stream::new(self.0.clone())
    }
}

impl fmt::Debug for Hashers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let threads = self.0.as_ref().map_or(0, |hashers| hashers.threads.len());
        f.debug_struct("Hashers").field("threads", &threads).finish()
    }
}

/// The threads and their queue. Dropping it joins the threads.
struct HasherThreads {
    queue: Arc<StreamQueue>,
    threads: Vec<JoinHandle<()>>,
}

impl Drop for HasherThreads {
    fn drop(&mut self) {
        let mut state = self.queue.state.lock();
        state.closed = true;
        state.is_urgent = true;
        state.working += std::mem::take(&mut state.asleep);
        self.queue.notify_if_batch_ready(state);
        self.queue.work.notify_all();
        for thread in self.threads.drain(..) {
            // No stream is left, so the thread has at most one turn to finish.
            let joined = thread.join();
            debug_assert!(joined.is_ok() || thread::panicking(), "a hasher panicked");
        }
    }
}

/// The queue of streams that wait for a thread.
struct StreamQueue {
    /// The number of streams in a full batch.
    lanes: usize,
    state: Mutex<QueueState>,
    work: Condvar,
    batch_ready: Condvar,
}

#[derive(Default)]
struct QueueState {
    /// Streams with pending bytes, each at most once.
    streams: VecDeque<Arc<SharedStream>>,
    /// Threads that are working or have been woken.
    working: usize,
    asleep: usize,
    /// The number of streams that were queued at least once and are not yet dropped.
    registered: usize,
    /// Whether a thread is waiting for a fuller batch.
    is_filling_batch: bool,
    /// Whether a stream is too urgent to wait for a fuller batch.
    is_urgent: bool,
    /// Whether the pool is shutting down, so that no more streams can be queued.
    closed: bool,
}

impl StreamQueue {
    fn enqueue(&self, streams: impl IntoIterator<Item = Arc<SharedStream>>) {
        let mut state = self.state.lock();
        state.streams.extend(streams);
        // A working thread dequeues the next streams itself, up to its lanes. Waking another thread would only split a
        // batch that is faster together.
        let should_wake = state.asleep > 0 && state.streams.len() > self.lanes * state.working;
        if should_wake {
            state.asleep -= 1;
            state.working += 1;
        }
        self.notify_if_batch_ready(state);
        if should_wake {
            self.work.notify_one();
        }
    }

    /// Registers a stream, and queues it for the first time.
    fn register(&self, stream: Arc<SharedStream>) {
        self.state.lock().registered += 1;
        self.enqueue([stream]);
    }

    /// Records that a registered stream was dropped.
    fn unregister(&self) {
        let mut state = self.state.lock();
        state.registered -= 1;
        self.notify_if_batch_ready(state);
    }

    /// Stops waiting for a fuller batch.
    fn expedite(&self) {
        let mut state = self.state.lock();
        state.is_urgent = true;
        self.notify_if_batch_ready(state);
    }

    /// Wakes the thread that waits for a fuller batch, if the batch is ready.
    fn notify_if_batch_ready(&self, mut state: MutexGuard<'_, QueueState>) {
        if state.is_filling_batch && self.is_batch_ready(&state) {
            state.is_filling_batch = false;
            drop(state);
            self.batch_ready.notify_one();
        }
    }

    fn is_batch_ready(&self, state: &QueueState) -> bool {
        state.is_urgent || state.streams.len() >= self.lanes.min(state.registered)
    }

    /// Waits for the next batch of up to `lanes` streams. Returns false when the pool shuts down.
    fn next_batch(&self, batch: &mut Vec<Arc<SharedStream>>) -> bool {
        let mut state = self.state.lock();
        while state.streams.is_empty() {
            state.working -= 1;
            if state.closed {
                return false;
            }
            state.asleep += 1;
            // The waking thread increments `working`.
            self.work.wait(&mut state);
            if !state.is_filling_batch && !self.is_batch_ready(&state) {
                state.is_filling_batch = true;
                let end = Instant::now() + MAX_BATCH_DELAY;
                while state.is_filling_batch {
                    if self.batch_ready.wait_until(&mut state, end).timed_out() {
                        state.is_filling_batch = false;
                    }
                }
            }
        }
        state.is_urgent = false;
        let turns = state.streams.len().min(self.lanes);
        batch.extend(state.streams.drain(..turns));
        true
    }

    /// The main loop of a thread.
    fn run(&self) {
        self.state.lock().working += 1;
        let mut streams = Vec::with_capacity(self.lanes);
        let mut turns: Vec<StreamTurn> = Vec::with_capacity(self.lanes);
        while self.next_batch(&mut streams) {
            turns.extend(streams.drain(..).filter_map(SharedStream::begin_turn));
            let mut batch: Vec<_> = turns.iter_mut().map(StreamTurn::input).collect();
            Md5::update_together(&mut batch);
            drop(batch);
            self.enqueue(turns.drain(..).filter_map(StreamTurn::finish));
        }
    }
}
