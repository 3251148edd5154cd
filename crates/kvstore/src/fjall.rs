//! Stores on disk, in one log-structured database per process.

mod budget;
mod buffer;
#[cfg(test)]
mod compaction_tests;
mod compactor;
mod damage;
mod flush;
mod journal;
mod key_index;
#[cfg(test)]
mod key_index_tests;
mod opening;
mod partition;
mod strategy;
mod strays;
mod sweep;
#[cfg(test)]
mod sweep_tests;
#[cfg(test)]
mod tests;
mod throttle;
mod view;
pub(crate) mod wording;
mod worker;

use crate::{Error, SpaceCheck, Store};
use ::fjall::compaction::Leveled;
use ::fjall::config::{CompressionPolicy, PartitioningPolicy};
use ::fjall::{CompressionType, Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use budget::MemoryBudget;
use compactor::Compactor;
use parking_lot::Mutex;
use partition::PartitionStore;
use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// The longest partition name: the engine's limit of 255 bytes, less space for the generation suffix.
const MAX_NAME_BYTES: usize = 200;

/// The target size of a table file. A compaction rewrites about ten tables on the engine's only worker, and memtable
/// flushes wait behind it. With the engine's default of 64 MiB they would wait for seconds. The first level has
/// four tables, and every merge of the newest tables rewrites it. Large trees get larger tables (`strategy.rs`).
const TABLE_BYTES: u64 = 8 << 20;

/// The journal grows by at most this much before the engine considers starting a new one.
const JOURNAL_STEP_BYTES: u64 = 16 << 20;

/// The memory limits of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Config {
    /// The size of the block cache, which all partitions share.
    pub cache_bytes: u64,
    /// Bytes of changes that all partitions together buffer before they request a sync. One partition
    /// may use between a 24th and all of it. Large values and the engine's memtables have separate
    /// budgets, derived from this one (`DECISIONS.md`).
    pub memtables_bytes: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self { cache_bytes: 32 << 20, memtables_bytes: 24 << 20 }
    }
}

/// A process's database: one store per partition, and one journal for all of them.
///
/// Cheap to clone. The files stay locked until all clones, stores and snapshots are dropped.
#[derive(Clone)]
pub struct FjallDatabase {
    shared: Arc<DatabaseState>,
    partitions: Arc<Mutex<BTreeMap<String, Arc<PartitionStore>>>>,
}

/// The state that the partitions share.
struct DatabaseState {
    compactor: Compactor,
    database: Database,
    directory: PathBuf,
    /// The memory for the write buffers, without their large values.
    record_budget: Arc<MemoryBudget>,
    /// The memory for the large values in the write buffers.
    large_value_budget: Arc<MemoryBudget>,
    /// The memory for the engine's memtables.
    memtable_budget: Arc<MemoryBudget>,
    /// Total bytes of the buffers that were written to the journal.
    journaled: AtomicU64,
    has_space: OnceLock<SpaceCheck>,
}

impl FjallDatabase {
    /// Opens or creates the database in a directory.
    ///
    /// [`Error::Open`] means damage: move the directory aside and rebuild its contents. If a process dies while
    /// opening, the next start detects that. After a few such starts in a row, the database counts as damaged.
    pub fn open(directory: &Path, config: Config) -> Result<Self, Error> {
        let is_new = matches!(directory.try_exists(), Ok(false));
        let database = opening::open(directory, config)?;
        if !is_new {
            // The batches that recovery found in the journal may not have reached the disk.
            database
                .persist(PersistMode::SyncData)
                .map_err(|error| Error::engine("sync", error))?;
        }
        let third = config.memtables_bytes / 3;
        let compactor =
            Compactor::start(database.clone()).map_err(|error| Error::engine("open", error))?;
        let shared = DatabaseState {
            compactor,
            database,
            directory: directory.to_owned(),
            record_budget: MemoryBudget::new(3 * third, 3 * third),
            large_value_budget: MemoryBudget::new(4 * third, 4 * third),
            memtable_budget: MemoryBudget::new(2 * third, third),
            journaled: AtomicU64::new(0),
            has_space: OnceLock::new(),
        };
        Ok(Self { shared: Arc::new(shared), partitions: Arc::default() })
    }

    /// Returns a partition's store, and creates it if necessary. The same name always returns the same store.
    pub fn partition(&self, name: &str) -> Result<Arc<dyn Store>, Error> {
        if name.is_empty() || name.len() > MAX_NAME_BYTES {
            return Err(Error::Name { name: name.to_owned() });
        }
        let mut partitions = self.partitions.lock();
        if let Some(partition) = partitions.get(name) {
            return Ok(partition.clone());
        }
        let partition = Arc::new(PartitionStore::open(self.shared.clone(), name)?);
        partitions.insert(name.to_owned(), partition.clone());
        Ok(partition)
    }

    /// Makes every sync ask `check` before it begins. Only the first call has an effect.
    pub fn set_space_check(&self, check: SpaceCheck) {
        self.shared.has_space.get_or_init(|| check);
    }

    /// The most unmerged runs of tables that any partition has. Each read searches all of its partition's.
    pub fn unmerged_runs(&self) -> usize {
        self.partitions.lock().values().map(|store| store.unmerged_runs()).max().unwrap_or(0)
    }

    /// Bytes on disk of all partitions and the journal, approximately.
    pub fn size(&self) -> u64 {
        // Only reading the journal's length can fail.
        self.shared.database.disk_space().unwrap_or(0)
    }
}

impl DatabaseState {
    /// Creates a keyspace so that it survives a loss of power.
    fn create_keyspace(&self, name: &str) -> Result<Keyspace, ::fjall::Error> {
        // Opened first, because the engine would recreate the directories of a database that has vanished.
        let parent = File::open(self.directory.join("keyspaces"))?;
        let keyspace = self.database.keyspace(name, || {
            KeyspaceCreateOptions::default()
                // `BufferFlusher::write_journal` rotates memtables instead. The engine queues a request for its
                // worker on every write to a full memtable. The worker also writes to that queue, and
                // deadlocks if the queue is full.
                .max_memtable_size(u64::MAX)
                .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4))
                // A read that misses the cache then loads 4 KiB of a table's filter and index, not all of them.
                .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .index_block_partitioning_policy(PartitioningPolicy::new([false, true]))
                .compaction_strategy(Arc::new(
                    Leveled::default().with_table_target_size(TABLE_BYTES),
                ))
        })?;
        // The engine syncs the keyspace's own directory, but not its entry in the parent.
        parent.sync_all()?;
        Ok(keyspace)
    }

    /// The sequence number below which replaced versions are invisible to every snapshot.
    fn gc_sequence(&self) -> u64 {
        self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc()
    }

    /// Counts a buffer that was journaled. Returns whether the engine should recheck the journal's length.
    fn count_journaled(&self, buffer: buffer::BufferSize) -> bool {
        let bytes = buffer.records + buffer.large;
        let before = self.journaled.fetch_add(bytes, Ordering::Relaxed);
        before % JOURNAL_STEP_BYTES + bytes >= JOURNAL_STEP_BYTES
    }
}

fn sync_directory(directory: &Path) -> std::io::Result<()> {
    File::open(directory)?.sync_all()
}
