//! Compacts each partition until the engine's strategy finds nothing more to do.
//!
//! The engine itself runs one compaction for each flush, which moves about one table down one level. A partition with
//! three levels needs several.

use ::fjall::{AbstractTree, Database, Error, Keyspace, PersistMode};
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// The pause between looks at a partition whose tables the engine's worker may be compacting.
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// The engine advances its garbage collection watermark whenever this many snapshots have been closed.
const SNAPSHOTS_PER_WATERMARK: u32 = 10_000;

/// The error of a partition's failed sync or compaction, after which all its writes are rejected.
pub type StoreFailure = Arc<OnceLock<Arc<Error>>>;

/// The thread that compacts. Partitions take turns, with one compaction each.
pub struct Compactor {
    shared: Arc<SharedQueue>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Default)]
struct SharedQueue {
    queue: Mutex<CompactionQueue>,
    changed: Condvar,
}

#[derive(Default)]
struct CompactionQueue {
    /// At most one job for each partition.
    waiting: VecDeque<CompactionJob>,
    /// The keyspace that has its turn, unless it was cancelled.
    running: Option<Keyspace>,
    is_closed: bool,
}

struct CompactionJob {
    keyspace: Keyspace,
    failure: StoreFailure,
}

impl CompactionQueue {
    fn is_waiting(&self, keyspace: &Keyspace) -> bool {
        self.waiting.iter().any(|job| job.keyspace == *keyspace)
    }

    fn push(&mut self, job: CompactionJob) {
        if !self.is_waiting(&job.keyspace) {
            self.waiting.push_back(job);
        }
    }
}

impl Compactor {
    pub fn start(database: Database) -> std::io::Result<Self> {
        let shared = Arc::<SharedQueue>::default();
        let served = shared.clone();
        let builder = thread::Builder::new().name("compactor".to_owned());
        let thread = builder.spawn(move || serve(&served, &database))?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Has a keyspace compacted for as long as it needs that.
    pub fn request(&self, keyspace: Keyspace, failure: StoreFailure) {
        self.shared.queue.lock().push(CompactionJob { keyspace, failure });
        self.shared.changed.notify_one();
    }

    /// Begins no further compaction of a keyspace.
    pub fn cancel(&self, keyspace: &Keyspace) {
        let mut queue = self.shared.queue.lock();
        queue.waiting.retain(|job| job.keyspace != *keyspace);
        queue.running.take_if(|running| running == keyspace);
    }

    /// Whether a request for a keyspace is unfinished. Otherwise nothing is gained by waiting.
    pub fn has_work(&self, keyspace: &Keyspace) -> bool {
        let queue = self.shared.queue.lock();
        queue.running.as_ref() == Some(keyspace) || queue.is_waiting(keyspace)
    }
}

impl Drop for Compactor {
    /// Waits for the running compaction, because it keeps the database locked.
    fn drop(&mut self) {
        self.shared.queue.lock().is_closed = true;
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

fn serve(shared: &SharedQueue, database: &Database) {
    let mut queue = shared.queue.lock();
    while !queue.is_closed {
        let Some(job) = queue.waiting.pop_front() else {
            shared.changed.wait(&mut queue);
            continue;
        };
        queue.running = Some(job.keyspace.clone());
        let has_more = MutexGuard::unlocked(&mut queue, || job.take_turn(database));
        let is_cancelled = queue.running.take().is_none();
        if has_more && !is_cancelled {
            queue.push(job);
        } else {
            // The last handle of a cleared keyspace deletes its files, which writers must not wait for.
            MutexGuard::unlocked(&mut queue, || drop(job));
        }
    }
}

impl CompactionJob {
    /// Returns whether the job needs another turn.
    fn take_turn(&self, database: &Database) -> bool {
        // A failed compaction leaves its files until the next start, so retries would fill the disk.
        if self.failure.get().is_some() {
            return false;
        }
        let outcome = catch_unwind(AssertUnwindSafe(|| compact_once(database, &self.keyspace)));
        outcome.unwrap_or(Err(Error::Poisoned)).unwrap_or_else(|error| {
            let path = self.keyspace.path().display();
            tracing::error!(%error, %path, "cannot compact a state store: check the metadata disk and its free space");
            self.failure.get_or_init(|| Arc::new(error));
            false
        })
    }
}

/// Runs the most urgent compaction, if any. Returns whether another one may be due.
fn compact_once(database: &Database, keyspace: &Keyspace) -> Result<bool, Error> {
    let version = keyspace.tree.current_version().id();
    let watermark = database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
    keyspace.tree.compact(keyspace.config.compaction_strategy.clone(), watermark)?;
    // Read before the version, so that a compaction that ends meanwhile shows in one of the two.
    let is_engine_compacting = database.active_compactions() > 0;
    if keyspace.tree.current_version().id() != version {
        advance_watermark(database);
        return Ok(true);
    }
    if is_engine_compacting {
        // Writes nothing, but fails if the engine's worker has died, whose compaction then counts as active forever.
        database.persist(PersistMode::Buffer)?;
        thread::sleep(RETRY_DELAY);
    }
    Ok(is_engine_compacting)
}

/// Lets the next compaction delete the tables that earlier ones have replaced. Without writes, a long series would
/// keep them all. The engine has no call for this.
fn advance_watermark(database: &Database) {
    for _ in 0..SNAPSHOTS_PER_WATERMARK {
        drop(database.snapshot());
    }
}
