//! A cache of open files, so that short reads need no blocking thread.
//!
//! Only short reads use it, so verifications and rebuilds see the disk as it is. A file is evicted when its chunk is
//! deleted or opened for another purpose, and after [`CACHE_TTL`] at the latest.

use disk::File;
use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::Instant;

/// How long a file stays cached. During that time, short reads do not notice if another program removes or replaces it.
const CACHE_TTL: Duration = Duration::from_secs(5);

/// A server caches one file per this many descriptors of its process.
const DESCRIPTORS_PER_FILE: u64 = 8;

/// Maximum cached files per server, whatever its descriptor limit.
const MAX_CACHED_FILES: u64 = 4096;

/// Counts the cached files of all volumes of a server.
#[derive(Clone, Default)]
pub struct CachedFileCount(Arc<Mutex<u64>>);

/// An open chunk. Dropping it can block, because the last close of a removed file frees its space.
pub(super) struct CachedFile {
    file: Arc<dyn File>,
    bytes: u64,
    opened_at: Instant,
    count: CachedFileCount,
}

impl CachedFile {
    fn is_fresh(&self) -> bool {
        self.opened_at.elapsed() < CACHE_TTL
    }
}

impl Drop for CachedFile {
    fn drop(&mut self) {
        *self.count.0.lock() -= 1;
    }
}

/// A volume's cache of open files. Files are never closed under the lock.
pub(super) struct FileCache {
    state: Mutex<FileCacheState>,
    count: CachedFileCount,
}

#[derive(Default)]
struct FileCacheState {
    files: BTreeMap<ChunkName, CachedFile>,
    /// Incremented by each deletion. A file that was opened meanwhile may be the deleted one.
    epoch: u64,
}

impl FileCache {
    pub(super) fn new(count: CachedFileCount) -> Self {
        Self { state: Mutex::default(), count }
    }

    /// The file of a chunk and its length, if the file was opened recently.
    pub(super) fn get(&self, name: &ChunkName) -> Option<(Arc<dyn File>, u64)> {
        let state = self.state.lock();
        let cached = state.files.get(name).filter(|cached| cached.is_fresh())?;
        Some((cached.file.clone(), cached.bytes))
    }

    /// The value for [`FileCache::insert`], to be read before the file is opened.
    pub(super) fn epoch(&self) -> u64 {
        self.state.lock().epoch
    }

    /// Caches a file and its length, if the limit of `descriptors` allows it; blocking.
    pub(super) fn insert(
        &self,
        name: ChunkName,
        (file, bytes): (Arc<dyn File>, u64),
        epoch: u64,
        descriptors: u64,
    ) {
        let mut count = self.count.0.lock();
        if *count >= (descriptors / DESCRIPTORS_PER_FILE).min(MAX_CACHED_FILES) {
            return;
        }
        *count += 1;
        drop(count);
        let cached =
            CachedFile { file, bytes, opened_at: Instant::now(), count: self.count.clone() };
        let mut state = self.state.lock();
        let _closed =
            if state.epoch == epoch { state.files.insert(name, cached) } else { Some(cached) };
        drop(state);
    }

    /// Closes the file of a chunk; blocking.
    pub(super) fn evict(&self, name: &ChunkName) {
        let _closed = self.state.lock().files.remove(name);
    }

    /// Closes the file of a chunk whose name was just removed; blocking.
    pub(super) fn evict_deleted(&self, name: &ChunkName) {
        self.state.lock().epoch += 1;
        self.evict(name);
    }

    /// Removes and returns the expired files.
    pub(super) fn take_expired(&self) -> Vec<CachedFile> {
        let mut state = self.state.lock();
        state
            .files
            .extract_if(.., |_, cached| !cached.is_fresh())
            .map(|(_, cached)| cached)
            .collect()
    }

    /// Closes all files; blocking.
    pub(super) fn clear(&self) {
        let _closed = std::mem::take(&mut self.state.lock().files);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use disk::{Disk, OpenMode, OsDisk};
    use model::{BlobId, WriteId};

    fn name(position: u8) -> ChunkName {
        ChunkName { blob: BlobId([1; 16]), metachunk: 0, position, write: WriteId(1) }
    }

    /// Whether a file gets cached in a process whose limit allows two.
    fn is_cached(cached: &FileCache, position: u8, epoch: u64) -> bool {
        let file =
            OsDisk.open(tempfile::NamedTempFile::new().unwrap().path(), OpenMode::Read).unwrap();
        cached.insert(name(position), (file, 0), epoch, 2 * DESCRIPTORS_PER_FILE);
        cached.get(&name(position)).is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn volumes_share_the_limit_and_expiry_frees_slots() {
        let count = CachedFileCount::default();
        let (one, other) = (FileCache::new(count.clone()), FileCache::new(count));
        assert!(is_cached(&one, 0, 0) && is_cached(&other, 1, 0) && !is_cached(&other, 2, 0));
        assert!(one.take_expired().is_empty());
        tokio::time::advance(CACHE_TTL).await;
        assert!(one.get(&name(0)).is_none());
        assert_eq!(one.take_expired().len(), 1);
        assert!(is_cached(&other, 2, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_opened_before_its_deletion_is_not_cached() {
        let cached = FileCache::new(CachedFileCount::default());
        let epoch = cached.epoch();
        cached.evict_deleted(&name(0));
        assert!(!is_cached(&cached, 0, epoch));
        assert_eq!(*cached.count.0.lock(), 0);
    }
}
