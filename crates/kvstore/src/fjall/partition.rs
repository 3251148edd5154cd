//! One partition's store: write buffers in front of a keyspace.

use super::DatabaseState;
use super::budget::BudgetShare;
use super::buffer::{BufferSize, BufferSnapshot, WriteBuffer};
use super::compactor::MERGED_TABLES;
use super::flush::BufferFlusher;
use super::key_index::{KeyIndex, KeyIndexes};
use super::throttle::WriteThrottle;
use super::view::PartitionSnapshot;
use super::wording::{WriteFailure, plain};
use crate::gaps::PlannedScan;
use crate::{Change, Error, Pairs, Read, Store, SyncNeed, check};
use ::fjall::{AbstractTree, Keyspace};
use parking_lot::{Mutex, RwLock};
use std::ops::Bound;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A sync is overdue once the buffer reaches this percentage of its share.
const OVERDUE_PERCENT: u64 = 120;

/// A write syncs the store itself once the buffer reaches this percentage of its share.
const FORCED_SYNC_PERCENT: u64 = 150;

/// With this many unmerged runs, the throttle has not sufficed, and a sync waits. The engine's format holds 255.
const MAX_UNMERGED_RUNS: usize = 128;

/// The most that a compaction writes before it frees the tables that it has read.
const MERGE_BYTES: u64 = 12 * super::TABLE_BYTES;

/// How often such a sync counts the runs.
const MERGE_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A [`Store`] in one keyspace of a [`FjallDatabase`](super::FjallDatabase).
pub struct PartitionStore {
    shared: Arc<DatabaseState>,
    name: String,
    /// Held while the keyspace is written to or replaced. Lock it before `layers`.
    flusher: Mutex<BufferFlusher>,
    layers: RwLock<StoreLayers>,
    record_share: BudgetShare,
    large_value_share: BudgetShare,
    throttle: Mutex<WriteThrottle>,
    /// The error of a failed sync, after which all writes are rejected.
    failure: OnceLock<Arc<WriteFailure>>,
}

/// The layers that hold a partition's pairs, newest first.
struct StoreLayers {
    active: Arc<RwLock<WriteBuffer>>,
    /// The buffer that is being written to the keyspace. It shadows the half-written batch there.
    sealed: Option<Arc<RwLock<WriteBuffer>>>,
    /// `None` until the first sync that has changes.
    keyspace: Option<Keyspace>,
    /// The suffix of the keyspace's name. It lets `clear` create a new keyspace before it deletes the old one.
    generation: u64,
    indexes: KeyIndexes,
}

impl StoreLayers {
    fn new(keyspace: Option<Keyspace>, generation: u64) -> Self {
        let indexes = KeyIndexes::default();
        Self { active: Arc::default(), sealed: None, keyspace, generation, indexes }
    }

    /// Whether a key has a value below the active buffer.
    fn exists_below(&self, key: &[u8]) -> Result<bool, Error> {
        let sealed =
            self.sealed.as_ref().and_then(|sealed| sealed.read().entries().get(key).cloned());
        if let Some(value) = sealed {
            return Ok(value.is_some());
        }
        let Some(keyspace) = &self.keyspace else { return Ok(false) };
        keyspace.contains_key(key).map_err(|error| Error::engine("read", error))
    }
}

impl PartitionStore {
    /// Opens the partition's latest generation, if there is one. Deletes older generations that an interrupted
    /// `clear` left behind.
    pub fn open(shared: Arc<DatabaseState>, name: &str) -> Result<Self, Error> {
        let mut generations: Vec<u64> = shared
            .database
            .list_keyspace_names()
            .iter()
            .filter_map(|keyspace| generation(keyspace, name))
            .collect();
        generations.sort_unstable();
        let latest = generations.pop();
        let open = |generation| shared.create_keyspace(&keyspace_name(name, generation));
        let opened = latest.map(open).transpose().and_then(|keyspace| {
            for stale in generations {
                shared.database.delete_keyspace(open(stale)?)?;
            }
            Ok(keyspace)
        });
        let keyspace = opened.map_err(|error| Error::engine("open", error))?;
        Ok(Self {
            name: name.to_owned(),
            flusher: Mutex::new(BufferFlusher::new(shared.clone())),
            layers: RwLock::new(StoreLayers::new(keyspace, latest.unwrap_or(0))),
            record_share: shared.record_budget.share(),
            large_value_share: shared.large_value_budget.share(),
            throttle: Mutex::default(),
            failure: OnceLock::new(),
            shared,
        })
    }

    pub(super) fn view(&self) -> PartitionSnapshot {
        let layers = self.layers.read();
        // The engine's garbage collection takes the sequence number 0 for "no snapshot", and then overlooks other
        // snapshots too. A snapshot with that number would see nothing anyway.
        let database = &self.shared.database;
        let keyspace = layers.keyspace.clone().filter(|_| database.visible_seqno() > 0);
        PartitionSnapshot {
            active: BufferSnapshot::take(&layers.active),
            sealed: layers.sealed.as_ref().map(BufferSnapshot::take),
            stored: keyspace.map(|keyspace| (keyspace, database.snapshot())),
            indexes: layers.indexes.completed(),
        }
    }

    /// Has `fill` build an index from a view, while writes continue. Keeps the index if `fill` returns true.
    pub(super) fn build_index(
        &self,
        index: KeyIndex,
        fill: impl FnOnce(PartitionSnapshot, &KeyIndex) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let index = Arc::new(index);
        // Before the view is taken, so that no write falls between the two.
        self.layers.write().indexes.add(index.clone());
        let is_useful = fill(self.view(), &index);
        match is_useful {
            Ok(true) => self.layers.write().indexes.complete(&index),
            _ => self.layers.write().indexes.remove(&index),
        }
        is_useful.map(drop)
    }

    /// Records the size of the active buffer in the budgets.
    fn record_buffer_size(&self, size: BufferSize) {
        self.record_share.set(size.records);
        self.large_value_share.set(size.large);
    }

    /// How full the active buffer is, as a percentage of its share.
    fn fill_percent(&self) -> u64 {
        self.record_share.percent().max(self.large_value_share.percent())
    }

    fn request_compaction(&self) {
        // The lock keeps `clear` from cancelling before this request.
        if let Some(keyspace) = &self.layers.read().keyspace {
            self.shared.compactor.request(keyspace);
        }
    }

    pub(super) fn unmerged_runs(&self) -> usize {
        self.layers.read().keyspace.as_ref().map_or(0, |keyspace| keyspace.tree.l0_run_count())
    }

    /// The unmerged runs that wait for the compactor.
    fn backlog(&self) -> usize {
        match &self.layers.read().keyspace {
            Some(keyspace) if self.shared.compactor.has_work(keyspace) => {
                keyspace.tree.l0_run_count()
            }
            _ => 0,
        }
    }

    fn check_alive(&self, action: &'static str) -> Result<(), Error> {
        self.failure.get().map_or(Ok(()), |cause| Err(Error::engine(action, cause.clone())))
    }

    fn fail(&self, cause: ::fjall::Error) -> Error {
        Error::engine(
            "sync",
            self.failure.get_or_init(|| Arc::new(WriteFailure(plain(cause)))).clone(),
        )
    }

    /// Fails unless the disk has room for the active buffer, and for the merge that its table would start. The engine
    /// does not survive a failure of either.
    fn check_space(&self) -> Result<(), Error> {
        let Some(has_space) = self.shared.has_space.get() else { return Ok(()) };
        let size = self.layers.read().active.read().size();
        let buffer_bytes = size.records + size.large;
        let starts_merge = self.unmerged_runs() + usize::from(buffer_bytes > 0) >= MERGED_TABLES;
        let merge_bytes =
            if starts_merge { MERGE_BYTES.min(self.size() + buffer_bytes) } else { 0 };
        let bytes = buffer_bytes + merge_bytes;
        if bytes == 0 || has_space(bytes) { Ok(()) } else { Err(Error::NoSpace { bytes }) }
    }

    /// Returns the keyspace, and creates it if there are changes to store. The caller must hold `flusher`.
    fn keyspace_for_flush(&self) -> Result<Option<Keyspace>, Error> {
        let layers = self.layers.read();
        if layers.keyspace.is_some() || layers.active.read().entries().is_empty() {
            return Ok(layers.keyspace.clone());
        }
        let name = keyspace_name(&self.name, layers.generation);
        drop(layers);
        let keyspace = self.shared.create_keyspace(&name).map_err(|error| self.fail(error))?;
        self.layers.write().keyspace = Some(keyspace.clone());
        Ok(Some(keyspace))
    }

    /// Moves the active buffer into the keyspace, and returns the keyspace. Reads and writes continue meanwhile.
    fn flush(&self, flusher: &mut BufferFlusher) -> Result<Option<Keyspace>, Error> {
        self.check_alive("sync")?;
        self.check_space()?;
        let Some(keyspace) = self.keyspace_for_flush()? else { return Ok(None) };
        let mut layers = self.layers.write();
        layers.indexes.remove_expired();
        let successor = Arc::new(RwLock::new(layers.active.read().successor()));
        let sealed = std::mem::replace(&mut layers.active, successor);
        layers.sealed = Some(sealed.clone());
        self.record_buffer_size(BufferSize::default());
        drop(layers);
        let buffer = sealed.read();
        if !buffer.entries().is_empty() {
            flusher.flush(&keyspace, &buffer).map_err(|error| self.fail(error))?;
        }
        self.layers.write().sealed = None;
        flusher.delete_replaced(&keyspace);
        Ok(Some(keyspace))
    }

    /// Moves all changes into tables, so that none needs the journal.
    pub(super) fn empty_memtable(&self) -> Result<(), Error> {
        self.flush_to_tables(&mut self.flusher.lock())
    }

    /// Makes the engine flush its memtable, and advance its garbage collection watermark.
    fn flush_to_tables(&self, flusher: &mut BufferFlusher) -> Result<(), Error> {
        let Some(keyspace) = self.flush(flusher)? else { return Ok(()) };
        flusher
            .write_table(&keyspace, &WriteBuffer::default())
            .map_err(|error| self.fail(error))?;
        flusher.delete_replaced(&keyspace);
        Ok(())
    }
}

impl Drop for PartitionStore {
    fn drop(&mut self) {
        if let Err(error) = self.flush(&mut self.flusher.lock()) {
            tracing::warn!(%error, partition = self.name, "cannot sync a state store while closing it");
        }
    }
}

fn keyspace_name(partition: &str, generation: u64) -> String {
    format!("{partition}#{generation}")
}

fn generation(keyspace: &str, partition: &str) -> Option<u64> {
    let (name, generation) = keyspace.rsplit_once('#')?;
    (name == partition).then(|| generation.parse().ok())?
}

impl Store for PartitionStore {
    fn snapshot(&self) -> Box<dyn Read> {
        Box::new(self.view())
    }

    fn scan(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> Pairs<'static> {
        self.view().merged_pairs(from, to, false)
    }

    fn prepare_scan(&self, scan: &PlannedScan) -> Result<(), Error> {
        // The real scan reaches further if other commands remove keys before it.
        let pairs = 2 * scan.pairs;
        let index = KeyIndex::new(scan, pairs);
        self.build_index(index, |view, index| view.fill_index(index, scan, pairs))
    }

    fn write(&self, batch: Vec<Change>) -> Result<(), Error> {
        check(&batch)?;
        self.check_alive("write")?;
        let sizes = batch.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len));
        let backlog = self.backlog();
        self.throttle.lock().charge(sizes.sum(), self.shared.record_budget.bytes(), backlog);
        {
            let layers = self.layers.read();
            layers.indexes.record_write(&batch);
            let mut active = layers.active.write();
            active.write(batch, |key| layers.exists_below(key));
            self.record_buffer_size(active.size());
        }
        if self.fill_percent() < FORCED_SYNC_PERCENT {
            return Ok(());
        }
        match self.sync() {
            // The batch is written, and the caller learns from `sync_need` that it must wait.
            Err(Error::NoSpace { .. }) => Ok(()),
            synced => synced,
        }
    }

    fn sync(&self) -> Result<(), Error> {
        while self.backlog() >= MAX_UNMERGED_RUNS {
            std::thread::sleep(MERGE_POLL_INTERVAL);
        }
        let mut flusher = self.flusher.lock();
        if let Some(keyspace) = self.flush(&mut flusher)?
            && self.shared.compactor.wants_takeover(&keyspace)
        {
            flusher.hand_over(&keyspace, None).map_err(|error| self.fail(error))?;
        }
        drop(flusher);
        // Also without changes: the store may have been opened with a backlog, or the engine has flushed a memtable.
        self.request_compaction();
        Ok(())
    }

    fn take_pause(&self) -> Option<Duration> {
        self.throttle.lock().take_pause()
    }

    fn sync_need(&self) -> SyncNeed {
        match self.fill_percent() {
            ..100 => SyncNeed::None,
            100..OVERDUE_PERCENT => SyncNeed::Due,
            OVERDUE_PERCENT.. => SyncNeed::Overdue,
        }
    }

    fn compact(&self) -> Result<(), Error> {
        let mut flusher = self.flusher.lock();
        let Some(keyspace) = self.flush(&mut flusher)? else { return Ok(()) };
        if !flusher.begin_compaction(&keyspace) {
            return Ok(());
        }
        self.flush_to_tables(&mut flusher)?;
        drop(flusher);
        let compacted = keyspace.tree.major_compact(super::TABLE_BYTES, self.shared.gc_sequence());
        compacted.map_err(|error| Error::engine("compact", error))?;
        self.flush_to_tables(&mut self.flusher.lock())
    }

    fn sweep(&self, spare_bytes: u64) -> Result<(), Error> {
        let mut flusher = self.flusher.lock();
        let keyspace = self.layers.read().keyspace.clone();
        // A failed sync is reported by the syncs that follow it.
        let Some(keyspace) = keyspace.filter(|_| self.failure.get().is_none()) else {
            return Ok(());
        };
        flusher.sweep(&keyspace, spare_bytes).map_err(|error| self.fail(error))
    }

    fn request_sweep(&self) -> Result<(), Error> {
        let mut flusher = self.flusher.lock();
        flusher.is_sweep_requested = self.flush(&mut flusher)?.is_some();
        Ok(())
    }

    fn is_sweeping(&self) -> bool {
        let flusher = self.flusher.lock();
        let keyspace = self.layers.read().keyspace.clone();
        flusher.is_sweep_requested
            || keyspace.is_some_and(|keyspace| self.shared.compactor.is_sweeping(&keyspace))
    }

    fn clear(&self) -> Result<(), Error> {
        let clear_error = |error| Error::engine("clear", error);
        let _no_flush_meanwhile = self.flusher.lock();
        let mut layers = self.layers.write();
        let Some(old) = layers.keyspace.clone() else {
            // A creation that failed may have left a keyspace, but no data.
            layers.active = Arc::default();
            self.record_buffer_size(BufferSize::default());
            return Ok(());
        };
        let generation = layers.generation + 1;
        // A new keyspace is durable once it exists, and the highest generation is the valid one.
        let keyspace = self
            .shared
            .create_keyspace(&keyspace_name(&self.name, generation))
            .map_err(clear_error)?;
        *layers = StoreLayers::new(Some(keyspace), generation);
        self.record_buffer_size(BufferSize::default());
        self.shared.compactor.cancel(&old);
        self.shared.database.delete_keyspace(old).map_err(clear_error)
    }

    fn size(&self) -> u64 {
        self.layers.read().keyspace.as_ref().map_or(0, Keyspace::disk_space)
    }
}
