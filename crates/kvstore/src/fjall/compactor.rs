//! Has each partition compacted until the engine's strategy finds nothing more to do.
//!
//! The engine itself runs one compaction for each flush, which moves about one table down one level. A partition with
//! three levels needs several. They all run on the engine's only worker, because concurrent ones are unsafe
//! (`DECISIONS.md`).

use ::fjall::{AbstractTree, Database, Keyspace, PersistMode, Result};
use parking_lot::{Condvar, Mutex};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// How often the engine's worker is looked at while the compactor waits for it.
const POLL_INTERVAL: Duration = Duration::from_millis(3);

/// The engine merges the newest tables once there are this many.
const MERGED_TABLES: usize = 4;

/// The thread that orders compactions. Partitions take turns, with one compaction each.
pub struct Compactor {
    shared: Arc<CompactorState>,
    thread: Option<JoinHandle<()>>,
}

struct CompactorState {
    database: Database,
    queue: Mutex<CompactionQueue>,
    changed: Condvar,
}

#[derive(Default)]
struct CompactionQueue {
    /// At most one entry for each partition.
    waiting: VecDeque<Keyspace>,
    /// The keyspace that has its turn, unless it was cancelled.
    running: Option<Keyspace>,
    /// For each keyspace's name, the version of its tree that last needed no compaction. Asking the engine again would
    /// write to an idle disk.
    settled: BTreeMap<String, u64>,
    is_closed: bool,
}

impl CompactionQueue {
    fn push(&mut self, keyspace: &Keyspace) {
        if !self.waiting.contains(keyspace) {
            self.waiting.push_back(keyspace.clone());
        }
    }
}

impl Compactor {
    pub fn start(database: Database) -> std::io::Result<Self> {
        let shared =
            Arc::new(CompactorState { database, queue: Mutex::default(), changed: Condvar::new() });
        let state = shared.clone();
        let builder = thread::Builder::new().name("compactor".to_owned());
        let thread = builder.spawn(move || state.serve())?;
        Ok(Self { shared, thread: Some(thread) })
    }

    /// Has a keyspace compacted for as long as it needs that.
    pub fn request(&self, keyspace: &Keyspace) {
        let version = keyspace.tree.current_version();
        let mut queue = self.shared.queue.lock();
        let is_settled = queue.settled.get(&**keyspace.name()) == Some(&version.id())
            && version.l0().table_count() < MERGED_TABLES;
        if !is_settled && version.table_count() >= MERGED_TABLES {
            queue.push(keyspace);
            self.shared.changed.notify_one();
        }
    }

    /// Orders no further compaction of a keyspace. Call this before deleting it: the engine then ignores orders.
    pub fn cancel(&self, keyspace: &Keyspace) {
        let mut queue = self.shared.queue.lock();
        queue.waiting.retain(|waiting| waiting != keyspace);
        queue.running.take_if(|running| running == keyspace);
        queue.settled.remove(&**keyspace.name());
    }

    /// Whether a request for a keyspace is unfinished. Otherwise nothing is gained by waiting.
    pub fn has_work(&self, keyspace: &Keyspace) -> bool {
        let queue = self.shared.queue.lock();
        queue.running.as_ref() == Some(keyspace) || queue.waiting.contains(keyspace)
    }
}

impl Drop for Compactor {
    /// Waits for the thread, because it keeps the database locked.
    fn drop(&mut self) {
        *self.shared.queue.lock() = CompactionQueue { is_closed: true, ..Default::default() };
        self.shared.changed.notify_one();
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

impl CompactorState {
    fn serve(&self) {
        while let Some(keyspace) = self.next_turn() {
            let before = keyspace.tree.current_version().id();
            let compacted = self.compact_once(&keyspace).map_err(super::wording::plain).inspect_err(|error| {
                let path = keyspace.path().display();
                tracing::error!(%error, %path, "cannot compact a state store: check the metadata disk and its free space");
            });
            let has_changed = compacted.is_ok() && keyspace.tree.current_version().id() != before;
            let mut queue = self.queue.lock();
            let is_cancelled = queue.running.take().is_none();
            if is_cancelled || compacted.is_err() {
                continue;
            }
            if has_changed {
                queue.push(&keyspace);
            } else {
                queue.settled.insert(keyspace.name().to_string(), before);
            }
        }
    }

    /// Waits for a request. `None` once the database closes.
    fn next_turn(&self) -> Option<Keyspace> {
        let mut queue = self.queue.lock();
        self.changed.wait_while(&mut queue, |queue| queue.waiting.is_empty() && !queue.is_closed);
        queue.running = queue.waiting.pop_front();
        queue.running.clone()
    }

    /// Has the most urgent compaction run, if any is due. An order is given only to an idle worker, so that flushes
    /// wait for at most one, and its queue never fills.
    fn compact_once(&self, keyspace: &Keyspace) -> Result<()> {
        if self.wait_for_idle_worker(0)? {
            let completed = self.database.compactions_completed();
            order_compaction(keyspace)?;
            self.wait_for_idle_worker(completed + 1)?;
        }
        Ok(())
    }

    /// Waits until the worker has completed a number of compactions, and has begun no other. Returns false if the turn
    /// was cancelled.
    fn wait_for_idle_worker(&self, min_completed: usize) -> Result<bool> {
        let database = &self.database;
        while self.queue.lock().running.is_some() {
            // Writes nothing, but fails if the worker has died.
            database.persist(PersistMode::Buffer)?;
            let completed = database.compactions_completed();
            thread::sleep(POLL_INTERVAL);
            let is_idle = database.active_compactions() == 0
                && database.outstanding_flushes() == 0
                && database.compactions_completed() == completed;
            if is_idle && completed >= min_completed {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// The engine has no call for this, but queues a compaction after every ingestion, even an empty one. It also advances
/// its garbage collection watermark then, so that a long series of compactions deletes the tables that it replaces.
fn order_compaction(keyspace: &Keyspace) -> Result<()> {
    let table_id = keyspace.tree.next_table_id();
    let ingestion = keyspace.start_ingestion()?;
    let is_own_id = keyspace.tree.next_table_id() == table_id + 1;
    ingestion.finish()?;
    // The ingestion leaves an empty file. If a flush took an id at the same moment, the next start deletes the file.
    if is_own_id {
        std::fs::remove_file(keyspace.path().join("tables").join(table_id.to_string()))?;
    }
    Ok(())
}
