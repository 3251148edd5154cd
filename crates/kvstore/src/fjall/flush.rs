//! Hands a partition's buffers to the engine, each one atomically and durably.

use super::{Shared, budget::Share, buffer::Buffer};
use crate::RESERVED_KEY;
use ::fjall::{AbstractTree, Keyspace, PersistMode, Result};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// Full memtables of a partition that may queue for the disk. The engine's bound is four.
const MAX_SEALED: usize = 3;

/// Full memtables of all partitions that may queue for the disk.
const MAX_QUEUED: usize = 16;

/// Tables of a partition that may wait for a compaction. Every read looks into each of them.
const MAX_UNMERGED: usize = 12;

/// A compaction of everything is worth its cost if it may free one byte of so many.
const WORTH_COMPACTING: u64 = 8;

/// The only writer of a partition's keyspace.
pub struct Flusher {
    shared: Arc<Shared>,
    memtable: Share,
    /// Bytes of large values in the newest tables, at most. They may have been removed since.
    large_bytes: u64,
}

impl Flusher {
    pub fn new(shared: Arc<Shared>) -> Self {
        Self { memtable: shared.memtables.share(), shared, large_bytes: 0 }
    }

    /// Makes the changes of a buffer durable, all or none.
    pub fn flush(&mut self, keyspace: &Keyspace, buffer: &Buffer) -> Result<()> {
        self.wait_for_worker(keyspace)?;
        let size = buffer.size();
        // The engine merges every four tables by itself.
        self.large_bytes = (self.large_bytes + size.large).min(4 * self.shared.large.bytes());
        // That merge rewrites the next level, so a large partition needs larger tables.
        let all = self.shared.records.bytes();
        let least_table = (keyspace.disk_space() / 8).clamp(all / 96, all / 6);
        if size.records + size.large < least_table {
            return self.write_journal(keyspace, buffer);
        }
        self.write_table(keyspace, buffer)
    }

    /// Whether removed values may take much of the tables. The caller compacts them then.
    pub fn begin_compaction(&mut self, keyspace: &Keyspace) -> bool {
        let worth = self.large_bytes * WORTH_COMPACTING > keyspace.disk_space();
        if worth {
            self.large_bytes = 0;
        }
        worth
    }

    /// Writes a buffer as a table, past the journal. The engine writes its memtable out before, and
    /// afterwards looks which versions no snapshot sees any more.
    pub fn write_table(&self, keyspace: &Keyspace, buffer: &Buffer) -> Result<()> {
        // Recovery replays the journal from the highest sequence number in the tables on. The mark
        // keeps that number there, whichever other keys are removed.
        let mark = (RESERVED_KEY.into(), Some([].into()));
        let before = buffer.entries().range::<[u8], _>((Unbounded, Excluded(RESERVED_KEY)));
        let behind = buffer.entries().range::<[u8], _>((Excluded(RESERVED_KEY), Unbounded));
        let mut table = keyspace.start_ingestion()?;
        for (key, value) in before.chain([(&mark.0, &mark.1)]).chain(behind) {
            match value {
                Some(value) => table.write(key.clone(), value.clone())?,
                None => table.write_tombstone(key.clone())?,
            }
        }
        table.finish()?;
        self.memtable.set(0);
        Ok(())
    }

    /// Deletes the tables that compactions have replaced and no snapshot reads. The engine does so
    /// only with its next compaction or full memtable.
    pub fn delete_replaced(&self, keyspace: &Keyspace) {
        let unseen = self.shared.unseen();
        let deleted = keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), unseen);
        if let Err(error) = deleted {
            tracing::warn!(%error, "replaced tables of a state store are not deleted");
        }
    }

    /// Writes a buffer as one batch of the journal. It is synced before its memtable is sealed, so
    /// that no table is ever ahead of the journal.
    fn write_journal(&self, keyspace: &Keyspace, buffer: &Buffer) -> Result<()> {
        let mut batch = self.shared.database.batch().durability(Some(PersistMode::SyncData));
        for (key, value) in buffer.entries() {
            match value {
                Some(value) => batch.insert(keyspace, key.clone(), value.clone()),
                None => batch.remove(keyspace, key.clone()),
            }
        }
        batch.commit()?;
        self.memtable.set(keyspace.tree.active_memtable().size());
        // The engine begins another journal only when its worker writes a memtable out.
        if self.memtable.percent() >= 100 || self.shared.journal_is_due(buffer.size()) {
            keyspace.rotate_memtable()?;
            self.memtable.set(0);
        }
        Ok(())
    }

    /// Waits while too much is queued for the engine's worker. The bounds are below those at which
    /// the engine would wait, since its waiting does not end if its worker has failed.
    fn wait_for_worker(&self, keyspace: &Keyspace) -> Result<()> {
        let database = &self.shared.database;
        loop {
            // Writes nothing, and says whether the engine has given up.
            database.persist(PersistMode::Buffer)?;
            let is_behind = keyspace.sealed_memtable_count() >= MAX_SEALED
                || database.outstanding_flushes() >= MAX_QUEUED
                || (keyspace.tree.l0_run_count() >= MAX_UNMERGED
                    && database.active_compactions() > 0);
            if !is_behind {
                return Ok(());
            }
            thread::sleep(Duration::from_millis(1));
        }
    }
}
