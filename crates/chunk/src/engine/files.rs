//! The disk engine: one file per chunk.
//!
//! ```text
//! volume.json        the volume's identity
//! standing.json      its state: recent starts, scrub position, generation
//! lock               held by the process that serves the volume
//! tmp/               chunks being written; emptied at every start
//! chunks/00 … ff/    chunks, by two digits of their blob's random bytes
//! trash/             unreferenced chunks, until reconciliation deletes or restores them
//! journal            on a hard disk, the newest small chunks
//! index/             the chunk index, which can be rebuilt
//! ```
//! A chunk exists only after it was written under `tmp/`, synced, renamed, and its directory synced. A record in
//! the journal can take the place of both syncs. The directories are created and synced when the volume is formatted.

mod changes;
mod file_cache;
mod inventory;
mod journal;
mod measure;
mod reader;
mod recent_reads;
mod reconcile;
mod temporary;
mod trash;
mod writer;

pub use crate::paths::VolumePaths;
pub use file_cache::CachedFileCount;
pub use journal::journaled_chunks;
pub(crate) use journal::may_have_records;

use crate::{
    ChunkDependencies, VolumeError,
    engine::{
        ChunkReader, ChunkWriter, MeasuredFiles, StorageEngine, TrashOperation,
        health::HealthMonitor, temporaries,
    },
};
use async_trait::async_trait;
use bytes::Bytes;
use disk::{Disk, DiskSpace, offload};
use file_cache::FileCache;
use futures::{FutureExt, future::join};
use inventory::ManagedIndex;
use journal::Journal;
use model::ChunkName;
use parking_lot::{Mutex, RwLock};
use reader::FileReader;
use recent_reads::RecentReads;
use std::{
    io,
    ops::Bound,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64},
    },
};
use temporary::TemporaryChunk;
use tokio::time::Instant;
use trash::TrashIndex;
use writer::FileWriter;

/// One volume's chunks as files.
pub struct FileEngine {
    shared: Arc<FileStore>,
    /// Maintains the index and the journal.
    task: tokio::task::JoinHandle<()>,
}

/// The state shared by all operations on a volume. Its methods block.
struct FileStore {
    disk: Arc<dyn Disk>,
    paths: VolumePaths,
    health: Arc<HealthMonitor>,
    index: ManagedIndex,
    trash: TrashIndex,
    journal: Journal,
    /// Until when the volume is expected to accept a chunk.
    accepts_until: Mutex<Option<Instant>>,
    file_cache: FileCache,
    /// A hard disk is read only by blocking threads. A miss of the page cache may start read-ahead in the calling
    /// thread, which can then wait for a seek or a full queue.
    is_hard_disk: bool,
    /// Whether cached chunks are opened and streamed without a blocking thread.
    reads_inline: bool,
    /// Whether large writes and reads bypass the page cache. A hard disk needs the cache to merge concurrent writes,
    /// and to read far ahead.
    is_flash: bool,
    recent_reads: RecentReads,
    next_temporary: AtomicU64,
    /// Whether the log has a warning about other programs' entries.
    has_warned_of_strays: AtomicBool,
    /// Whether changes are still allowed. Each change holds the lock, so the index is complete when it closes.
    open: RwLock<bool>,
}

impl FileEngine {
    /// Opens a formatted volume: removes unfinished writes and nothing else, replays the journal, then opens the index or starts
    /// rebuilding it in the background. Blocks; must be called within a tokio runtime.
    pub fn open(
        dependencies: &ChunkDependencies,
        paths: VolumePaths,
        health: Arc<HealthMonitor>,
        cached: CachedFileCount,
    ) -> io::Result<Self> {
        let disk = dependencies.disk.clone();
        let tmp = paths.temporaries();
        // Some backup tools skip empty directories.
        if !disk.exists(&tmp)? {
            disk.create_dir_all(&tmp)?;
        }
        let stray = temporaries::clear(&*disk, &tmp)?;
        let trash = TrashIndex::open(&*disk, &paths.trash())?;
        let spins = disk.hardware(paths.root()).spins;
        let is_hard_disk = spins == Some(true);
        let journal =
            Journal::new(dependencies, is_hard_disk && disk.can_sync_file_system(paths.root()));
        journal.replay(&paths)?;
        let (index, complete) = ManagedIndex::open(dependencies, &paths.index());
        let shared = Arc::new(FileStore {
            is_hard_disk,
            is_flash: spins == Some(false),
            recent_reads: RecentReads::default(),
            reads_inline: !is_hard_disk && disk.can_open_cached(paths.root()),
            disk,
            paths,
            health,
            index,
            trash,
            journal,
            accepts_until: Mutex::default(),
            file_cache: FileCache::new(cached),
            next_temporary: AtomicU64::new(0),
            has_warned_of_strays: AtomicBool::new(false),
            open: RwLock::new(true),
        });
        if let Some(name) = stray {
            shared.warn_of_stray(&tmp.join(name));
        }
        let index = inventory::maintain(shared.clone(), complete);
        let task = tokio::spawn(join(index, journal::maintain(shared.clone())).map(drop));
        Ok(Self { shared, task })
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Arc<FileStore>) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, VolumeError> {
        self.shared.health.check()?;
        let shared = self.shared.clone();
        offload(&*self.shared.disk, move || shared.health.catch_panic(|| work(&shared))).await
    }
}

impl Drop for FileEngine {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[async_trait]
impl StorageEngine for FileEngine {
    async fn put(
        &self,
        name: &ChunkName,
        bytes: Option<u64>,
    ) -> Result<Box<dyn ChunkWriter>, VolumeError> {
        let name = *name;
        let temporary = self.run(move |shared| shared.begin_chunk(&name, bytes.unwrap_or(0)));
        Ok(Box::new(FileWriter::new(self.shared.clone(), name, Some(temporary.await?))))
    }

    fn put_unchecked(&self, name: &ChunkName) -> Option<Box<dyn ChunkWriter>> {
        self.shared.accepts_until.lock().filter(|until| Instant::now() < *until)?;
        Some(Box::new(FileWriter::new(self.shared.clone(), *name, None)))
    }

    fn allow_journal(&self) {
        self.shared.journal.allow();
    }

    async fn get(&self, name: &ChunkName) -> Result<Arc<dyn ChunkReader>, VolumeError> {
        let name = *name;
        self.shared.health.check()?;
        let reader = match FileReader::open_without_blocking(&self.shared, name) {
            Some(reader) => reader,
            None => self.run(move |shared| FileReader::open(shared, name)).await?,
        };
        Ok(Arc::new(reader))
    }

    async fn read_short(
        &self,
        name: &ChunkName,
        offset: u64,
        bytes: usize,
    ) -> Result<(Bytes, u64), VolumeError> {
        let name = *name;
        let cached = FileReader::from_cache(&self.shared, name);
        if let Some(reader) = &cached
            && !self.shared.is_hard_disk
            && let Some(read) = reader.read_page_cache(offset, bytes)
        {
            return Ok((read, reader.bytes()));
        }
        self.run(move |shared| {
            let reader = cached.map_or_else(|| FileReader::open_and_cache(shared, name), Ok)?;
            let read = reader
                .read_blocking(offset, bytes)
                .inspect_err(|_| shared.file_cache.evict(&name))?;
            Ok((read, reader.bytes()))
        })
        .await
    }

    fn close_expired_files(&self) {
        let expired = self.shared.file_cache.take_expired();
        if !expired.is_empty() {
            let disk = self.shared.disk.clone();
            tokio::spawn(async move { offload(&*disk, move || drop(expired)).await });
        }
    }

    async fn clone_chunk(&self, from: &ChunkName, to: &ChunkName) -> Result<u64, VolumeError> {
        let (from, to) = (*from, *to);
        self.run(move |shared| shared.clone_chunk(&from, &to)).await
    }

    async fn delete(&self, names: Vec<ChunkName>) -> Vec<Result<bool, VolumeError>> {
        let count = names.len();
        match self.run(move |shared| Ok(shared.delete(&names))).await {
            Ok(results) => results,
            Err(_) => {
                let volume_error = || self.shared.health.check().map(|()| false);
                std::iter::repeat_with(volume_error).take(count).collect()
            }
        }
    }

    async fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, VolumeError> {
        let after = after.to_owned();
        self.run(move |shared| {
            shared
                .index
                .list(&after, limit)
                .map_err(|reason| VolumeError::Index { path: shared.paths.root().into(), reason })
        })
        .await
    }

    async fn stat(&self, name: &ChunkName) -> Result<u64, VolumeError> {
        let name = *name;
        self.run(move |shared| Ok(FileReader::open(shared, name)?.bytes())).await
    }

    async fn index_unlisted_chunks(&self) -> Result<(), VolumeError> {
        for n in 0..self.shared.paths.chunk_dir_count() {
            self.run(move |shared| shared.index_directory(n).map_err(|e| shared.index_error(e)))
                .await?;
        }
        Ok(())
    }

    async fn has_all_of_few_chunks(&self) -> bool {
        self.run(|shared| Ok(shared.has_all_of_few_chunks())).await.unwrap_or(false)
    }

    async fn reconcile_index(
        &self,
        is_awaited: &(dyn Fn() -> bool + Sync),
    ) -> Result<Vec<ChunkName>, VolumeError> {
        self.reconcile(is_awaited).await
    }

    async fn forget(&self, name: &ChunkName) -> Result<(), VolumeError> {
        let name = *name;
        self.run(move |shared| shared.forget(&name).map_err(|e| shared.index_error(e))).await
    }

    async fn trash(
        &self,
        operation: TrashOperation,
        names: Vec<ChunkName>,
    ) -> Result<u64, VolumeError> {
        self.run(move |shared| shared.run_trash_operation(operation, &names)).await
    }

    fn list_trash(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName> {
        self.shared.trash.list(from, limit)
    }

    fn chunks(&self) -> u64 {
        self.shared.index.count()
    }

    async fn space(&self) -> Result<DiskSpace, VolumeError> {
        self.run(|shared| shared.space()).await
    }

    async fn measure(
        &self,
        directory: u32,
        after: Option<ChunkName>,
    ) -> Result<MeasuredFiles, VolumeError> {
        self.run(move |shared| shared.measure(directory, after).map_err(|e| shared.index_error(e)))
            .await
    }

    async fn close(&self) {
        self.task.abort();
        let shared = self.shared.clone();
        offload(&*self.shared.disk, move || {
            shared.file_cache.clear();
            let mut open = shared.open.write();
            // Close only once: the index must not change after its clean shutdown.
            if std::mem::replace(&mut *open, false) {
                // Never write to a failed volume: another disk may be at its path by now.
                let is_healthy = shared.health.failed().is_none();
                let _failed = shared.health.catch_panic(|| {
                    let is_healthy = is_healthy && shared.empty_journal().is_ok();
                    shared.index.close(is_healthy);
                    Ok(())
                });
            }
        })
        .await;
    }
}
