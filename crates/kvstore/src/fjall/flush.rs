//! Writes a partition's buffers to the engine, each one atomically and durably.

use super::sweep::{Sweep, SweepStep, SweepTrigger};
use super::{DatabaseState, budget::BudgetShare, buffer::WriteBuffer};
use crate::RESERVED_KEY;
use ::fjall::{AbstractTree, Keyspace, PersistMode, Result, Slice};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

/// Maximum full memtables of one partition that wait to be flushed. The engine blocks at four, and may add one itself.
const MAX_SEALED: usize = 2;

/// Maximum full memtables of all partitions that wait to be flushed.
const MAX_QUEUED: usize = 16;

/// Maximum unmerged runs at which the journal is used. The engine spins from 20 on, and blocks at 30.
const MAX_RUNS_FOR_JOURNAL: usize = 19;

/// A full compaction is worth its cost if it may free one byte in this many.
const COMPACTION_GAIN_DIVISOR: u64 = 8;

/// The only writer of a partition's keyspace.
pub struct BufferFlusher {
    shared: Arc<DatabaseState>,
    memtable: BudgetShare,
    /// An upper bound on the bytes of large values in the newest tables. The values may have been removed since.
    large_bytes: u64,
    sweep_trigger: SweepTrigger,
    /// Whether the next sweep is due, however few keys were removed.
    pub is_sweep_requested: bool,
}

impl BufferFlusher {
    pub fn new(shared: Arc<DatabaseState>) -> Self {
        let memtable = shared.memtable_budget.share();
        let sweep_trigger = SweepTrigger::new();
        Self { memtable, shared, large_bytes: 0, sweep_trigger, is_sweep_requested: false }
    }

    /// Atomically makes the changes of a buffer durable.
    pub fn flush(&mut self, keyspace: &Keyspace, buffer: &WriteBuffer) -> Result<()> {
        // Writes nothing, but fails if the engine has failed.
        self.shared.database.persist(PersistMode::Buffer)?;
        let size = buffer.size();
        let removals = buffer.entries().iter().filter(|(_, value)| value.is_none());
        let removed_keys = Vec::from_iter(removals.map(|(key, _)| key));
        self.sweep_trigger.record_removals(keyspace, &removed_keys);
        // The engine merges the newest tables as soon as there are four, so only four buffers count.
        self.large_bytes =
            (self.large_bytes + size.large).min(4 * self.shared.large_value_budget.bytes());
        // Each merge of the newest tables rewrites the next LSM level, so a large partition needs larger tables to
        // amortize it.
        let buffer_budget = self.shared.record_budget.bytes();
        let min_table_bytes =
            (keyspace.disk_space() / 8).clamp(buffer_budget / 96, buffer_budget / 6);
        if size.records + size.large < min_table_bytes
            && !self.is_engine_behind(keyspace)
            && !self.shared.compactor.has_taken_over(keyspace)
        {
            return self.write_journal(keyspace, buffer);
        }
        self.write_table(keyspace, buffer)
    }

    /// Returns whether removed values may occupy much of the tables. If so, the caller must compact them.
    pub fn begin_compaction(&mut self, keyspace: &Keyspace) -> bool {
        let is_worthwhile = self.large_bytes * COMPACTION_GAIN_DIVISOR > keyspace.disk_space();
        if is_worthwhile {
            self.large_bytes = 0;
        }
        is_worthwhile
    }

    /// Begins a sweep if one is due, and lets sweeps fill `spare_bytes`.
    pub fn sweep(&mut self, keyspace: &Keyspace, spare_bytes: u64) -> Result<()> {
        if self.shared.compactor.allow_sweep(keyspace, spare_bytes)
            && let Some(step) = SweepStep::choose(keyspace, spare_bytes)
            && (self.sweep_trigger.begin(keyspace, step) || self.is_sweep_requested)
        {
            self.is_sweep_requested = false;
            self.hand_over(keyspace, Some(Sweep::new()))?;
        }
        Ok(())
    }

    /// Empties the memtables, and lets the compactor take over the keyspace.
    pub fn hand_over(&self, keyspace: &Keyspace, sweep: Option<Sweep>) -> Result<()> {
        if !keyspace.tree.active_memtable().is_empty() || keyspace.sealed_memtable_count() > 0 {
            self.shared.database.persist(PersistMode::Buffer)?;
            self.write_table(keyspace, &WriteBuffer::default())?;
        }
        self.shared.compactor.take_over(keyspace, sweep);
        Ok(())
    }

    /// Writes a buffer as a table, bypassing the journal. The engine flushes its memtable first. If the keyspace is left to
    /// its worker, the engine then queues a compaction, and advances its garbage collection watermark.
    pub fn write_table(&self, keyspace: &Keyspace, buffer: &WriteBuffer) -> Result<()> {
        // Recovery replays the journal from the highest sequence number in the tables on. This marker keeps that
        // number in the tables, whichever other keys are removed.
        let marker: (Slice, Option<Slice>) = (RESERVED_KEY.into(), Some([].into()));
        let before = buffer.entries().range::<[u8], _>((Unbounded, Excluded(RESERVED_KEY)));
        let after = buffer.entries().range::<[u8], _>((Excluded(RESERVED_KEY), Unbounded));
        let mut entries = before.chain([(&marker.0, &marker.1)]).chain(after);
        if self.shared.compactor.leaves_to_worker(keyspace) {
            let mut table = keyspace.start_ingestion()?;
            entries.try_for_each(|(key, value)| match value {
                Some(value) => table.write(key.clone(), value.clone()),
                None => table.write_tombstone(key.clone()),
            })?;
            table.finish()?;
        } else {
            // This omits the journal's lock, which only excludes other writers of the same keyspace.
            let mut table = keyspace.tree.ingestion()?;
            entries.try_for_each(|(key, value)| match value {
                Some(value) => table.write(key.clone(), value.clone()),
                None => table.write_tombstone(key.clone()),
            })?;
            table.finish()?;
        }
        self.memtable.set(0);
        Ok(())
    }

    /// Deletes the tables that compactions have replaced and no snapshot reads. The engine does so
    /// only with its next compaction or full memtable.
    pub fn delete_replaced(&self, keyspace: &Keyspace) {
        let gc_sequence = self.shared.gc_sequence();
        let deleted =
            keyspace.tree.get_version_history_lock().maintenance(keyspace.path(), gc_sequence);
        if let Err(error) = deleted.map_err(super::wording::plain) {
            tracing::warn!(%error, "cannot delete the obsolete tables of a state store");
        }
    }

    /// Writes a buffer as one batch of the journal. It is synced before its memtable is sealed, so
    /// that no table is ever ahead of the journal.
    fn write_journal(&self, keyspace: &Keyspace, buffer: &WriteBuffer) -> Result<()> {
        let mut batch = self.shared.database.batch().durability(Some(PersistMode::SyncData));
        for (key, value) in buffer.entries() {
            match value {
                Some(value) => batch.insert(keyspace, key.clone(), value.clone()),
                None => batch.remove(keyspace, key.clone()),
            }
        }
        batch.commit()?;
        self.memtable.set(keyspace.tree.active_memtable().size());
        // The engine starts a new journal only when its worker flushes a memtable.
        if self.memtable.percent() >= 100 || self.shared.count_journaled(buffer.size()) {
            keyspace.rotate_memtable()?;
            self.memtable.set(0);
        }
        Ok(())
    }

    /// Whether a batch of the journal might wait for the engine's worker, which can be busy with another partition, or
    /// dead. A table never waits for the worker, and flushes the partition's memtables too.
    fn is_engine_behind(&self, keyspace: &Keyspace) -> bool {
        keyspace.sealed_memtable_count() >= MAX_SEALED
            || self.shared.database.outstanding_flushes() >= MAX_QUEUED
            || keyspace.tree.l0_run_count() > MAX_RUNS_FOR_JOURNAL
    }
}
