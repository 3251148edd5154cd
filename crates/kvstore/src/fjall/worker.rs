//! Gives orders to the engine's only worker, and waits for it. The engine has no calls for either.

use ::fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions, PersistMode, Result};
use std::thread;
use std::time::Duration;

/// How often the worker is looked at while a caller waits for it.
const POLL_INTERVAL: Duration = Duration::from_millis(3);

/// A keyspace without data, whose flushes mark a place in the worker's queue. No partition has a name without `#`.
const BARRIER_KEYSPACE: &str = "barrier";

/// The keyspace of the values that fill a journal. Its flushes must not pass for those of the barrier.
const PADDING_KEYSPACE: &str = "padding";

/// A request to seal a memtable queues its flush, and the flush queues a compaction.
const REQUEST_GENERATIONS: usize = 3;

/// The engine's worker, as the compactor's thread sees it.
pub struct EngineWorker<'a> {
    pub database: &'a Database,
    /// Waiting ends early, and returns false, once this returns true.
    pub is_cancelled: &'a dyn Fn() -> bool,
}

impl EngineWorker<'_> {
    /// Has the most urgent compaction run, if any is due. An order is given only to an idle worker, so that flushes
    /// wait for at most one, and its queue never fills.
    pub fn compact_once(&self, keyspace: &Keyspace) -> Result<()> {
        if self.wait_until_idle(0)? {
            let completed = self.database.compactions_completed();
            order_compaction(keyspace)?;
            self.wait_until_idle(completed + 1)?;
        }
        Ok(())
    }

    /// Waits until the worker has handled all queued requests, and those that follow from them. From then on it leaves
    /// alone each keyspace whose memtable stays empty, and whose tables are written past the engine's own ingestion.
    pub fn finish_queued(&self) -> Result<bool> {
        let barrier = self.barrier()?;
        for _ in 0..REQUEST_GENERATIONS {
            barrier.insert(BARRIER_KEYSPACE, "")?;
            barrier.rotate_memtable()?;
            if !self.wait_until(|| barrier.sealed_memtable_count() == 0)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Advances the engine's garbage collection watermark past all compactions so far, and deletes the tables that they
    /// have replaced in a keyspace. Unless the worker `is_excluded` from that keyspace, it may compact it once.
    pub fn collect_garbage(&self, keyspace: &Keyspace, is_excluded: bool) -> Result<()> {
        let supervisor = &self.database.supervisor;
        // The watermark stays below the newest sequence number, which a compaction may have taken.
        supervisor.snapshot_tracker.publish(supervisor.seqno.next());
        if self.wait_until_idle(0)? {
            order_compaction(&if is_excluded { self.barrier()? } else { keyspace.clone() })?;
        }
        let mut versions = keyspace.tree.get_version_history_lock();
        Ok(versions.maintenance(keyspace.path(), self.gc_sequence())?)
    }

    /// The sequence number below which replaced versions are invisible to every snapshot.
    pub fn gc_sequence(&self) -> u64 {
        self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
    }

    /// Adds `bytes` to the journal, and waits for their flush. With each flush, the worker seals a full journal and
    /// deletes those that are no longer needed.
    pub fn pad_journal(&self, bytes: usize) -> Result<()> {
        let padding = self.keyspace(PADDING_KEYSPACE)?;
        // In one batch, the second value replaces the first in the memtable, so that no padding reaches a table. A flush
        // would keep it for an open snapshot, or if it ran before the watermark had advanced.
        let mut batch = self.database.batch();
        batch.insert(&padding, PADDING_KEYSPACE, vec![0; bytes]);
        batch.insert(&padding, PADDING_KEYSPACE, "");
        batch.commit()?;
        padding.rotate_memtable()?;
        self.wait_until(|| padding.sealed_memtable_count() == 0).map(drop)
    }

    fn barrier(&self) -> Result<Keyspace> {
        self.keyspace(BARRIER_KEYSPACE)
    }

    fn keyspace(&self, name: &str) -> Result<Keyspace> {
        let is_new = !self.database.keyspace_exists(name);
        let keyspace = self.database.keyspace(name, KeyspaceCreateOptions::default)?;
        if is_new && let Some(parent) = keyspace.path().parent() {
            super::sync_directory(parent)?;
        }
        Ok(keyspace)
    }

    /// Waits until the worker has completed a number of compactions, and seems to have begun no other.
    fn wait_until_idle(&self, min_completed: usize) -> Result<bool> {
        let database = self.database;
        let mut earlier = None;
        self.wait_until(|| {
            let completed = database.compactions_completed();
            earlier.replace(completed) == Some(completed)
                && completed >= min_completed
                && database.active_compactions() == 0
                && database.outstanding_flushes() == 0
        })
    }

    fn wait_until(&self, mut holds: impl FnMut() -> bool) -> Result<bool> {
        while !(self.is_cancelled)() {
            // Writes nothing, but fails if the worker has died.
            self.database.persist(PersistMode::Buffer)?;
            if holds() {
                return Ok(true);
            }
            thread::sleep(POLL_INTERVAL);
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
