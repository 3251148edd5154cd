//! The chunk index of a volume, and the directory walk that rebuilds it.

use super::FileStore;
use crate::{
    ChunkDependencies, VolumeError,
    index::{ChunkIndex, IndexError, IndexOpener},
};
use disk::offload;
use model::{Backoff, ChunkName};
use parking_lot::{Mutex, RwLock};
use std::{
    path::{Path, PathBuf},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// Why an index cannot list while the walk fills it.
const REBUILDING: &str = "is being rebuilt";

/// Minimum and maximum backoff before a failed index is replaced. Each attempt reads all directories of the
/// volume.
const RETRY_BACKOFF: Backoff =
    Backoff { first: Duration::from_secs(15), longest: Duration::from_mins(30) };

/// The volume's chunk index and its status. An index error never blocks reading or writing a chunk; it only
/// makes listings unavailable.
pub(super) struct ManagedIndex {
    /// `None` after closing, so that another process can open the index.
    index: RwLock<Option<Arc<dyn ChunkIndex>>>,
    /// Why listings are unavailable; `None` if they work.
    unavailable: Mutex<Option<String>>,
    opener: Arc<dyn IndexOpener>,
    dir: PathBuf,
}

impl ManagedIndex {
    /// Opens the index. Also returns whether it is complete or must be rebuilt.
    pub(super) fn open(dependencies: &ChunkDependencies, dir: &Path) -> (Self, bool) {
        let (index, complete, unavailable) = match dependencies.indexes.open(dir) {
            Ok(opened) if opened.complete => (Some(opened.index), true, None),
            Ok(opened) => (Some(opened.index), false, Some(REBUILDING.into())),
            Err(error) => (None, true, Some(error.to_string())),
        };
        match &unavailable {
            Some(why) if index.is_none() => {
                tracing::warn!(index = %dir.display(), "the index {why}")
            }
            Some(why) => tracing::info!(index = %dir.display(), "the index {why}"),
            None => {}
        }
        let managed = Self {
            index: RwLock::new(index),
            unavailable: Mutex::new(unavailable),
            opener: dependencies.indexes.clone(),
            dir: dir.into(),
        };
        (managed, complete)
    }

    /// Replaces a failed index. Returns whether there is a new one to fill.
    fn reopen(&self) -> bool {
        // The old index must close its files first.
        let old = self.index.write().take();
        drop(old);
        match self.opener.open(&self.dir) {
            Ok(opened) => {
                *self.unavailable.lock() = Some(REBUILDING.into());
                *self.index.write() = Some(opened.index);
                true
            }
            Err(error) => {
                *self.unavailable.lock() = Some(error.to_string());
                false
            }
        }
    }

    /// Runs an operation on the index. An error marks the index as unusable.
    fn with_index<T>(
        &self,
        work: impl FnOnce(&dyn ChunkIndex) -> Result<T, IndexError>,
    ) -> Option<T> {
        match work(&**self.index.read().as_ref()?) {
            Ok(value) => Some(value),
            Err(error) => {
                let mut unavailable = self.unavailable.lock();
                if unavailable.replace(error.to_string()).is_none() {
                    tracing::error!(%error, "the chunk index failed");
                }
                None
            }
        }
    }

    pub(super) fn insert(&self, name: &ChunkName) {
        self.with_index(|index| index.insert(name));
    }

    pub(super) fn remove(&self, name: &ChunkName) {
        self.with_index(|index| index.remove(name));
    }

    pub(super) fn list(&self, after: &str, limit: usize) -> Result<Vec<ChunkName>, String> {
        if let Some(why) = self.unavailable.lock().clone() {
            return Err(why);
        }
        let listed = self.with_index(|index| index.list(after, limit));
        listed.ok_or_else(|| "cannot be read".into())
    }

    pub(super) fn count(&self) -> u64 {
        // Heartbeats call this, and must not wait for a close that is blocked on a hung disk.
        self.index.try_read().and_then(|index| Some(index.as_ref()?.count())).unwrap_or(0)
    }

    /// Closes the index. It is marked as complete only if both the volume and the index are healthy.
    pub(super) fn close(&self, is_healthy: bool) {
        if is_healthy && self.unavailable.lock().is_none() {
            self.with_index(|index| index.close());
        }
        self.index.write().take();
    }

    fn lacks(&self, name: &ChunkName) -> bool {
        self.with_index(|index| index.contains(name)) == Some(false)
    }
}

/// Progress is logged after this many directories.
const REPORT_EVERY: u32 = 256;

/// Rebuilds the index unless it is `complete`, and again after each failure. A single write to a full disk
/// can fail the index, and scrub and reconciliation need it.
pub(super) async fn maintain(shared: Arc<FileStore>, complete: bool) {
    if !complete {
        rebuild(&shared).await;
    }
    let volume = Arc::downgrade(&shared);
    drop(shared);
    let mut pause = RETRY_BACKOFF.first;
    loop {
        tokio::time::sleep(pause).await;
        let Some(shared) = volume.upgrade() else { return };
        let is_available = shared.index.unavailable.lock().is_none();
        if is_available {
            pause = RETRY_BACKOFF.first;
            continue;
        }
        pause = RETRY_BACKOFF.after(pause);
        let owner = shared.clone();
        let reopen = move || {
            owner.health.catch_panic(|| {
                let _change_guard = owner.begin_change()?;
                Ok(owner.index.reopen())
            })
        };
        let reopened = offload(&*shared.disk, reopen).await;
        if matches!(reopened, Ok(true)) {
            rebuild(&shared).await;
        }
    }
}

/// Rebuilds the index from the chunk files, concurrently with writes and deletes.
async fn rebuild(shared: &Arc<FileStore>) {
    let volume = shared.paths.root().display().to_string();
    let total = shared.paths.chunk_dir_count();
    for directory in 0..total {
        let walker = shared.clone();
        let walked = offload(&*shared.disk, move || walker.index_directory(directory)).await;
        if let Err(error) = walked {
            tracing::error!(volume, %error, "cannot rebuild the chunk index");
            *shared.index.unavailable.lock() = Some(format!("cannot be rebuilt: {error}"));
            return;
        }
        if (directory + 1) % REPORT_EVERY == 0 || directory + 1 == total {
            let chunks = shared.index.count();
            tracing::info!(
                volume,
                done = directory + 1,
                of = total,
                chunks,
                "rebuilding the index"
            );
        }
        tokio::task::yield_now().await;
    }
    let mut unavailable = shared.index.unavailable.lock();
    // If the index has failed meanwhile, the reason has changed, and must stay.
    if unavailable.as_deref() == Some(REBUILDING) {
        *unavailable = None;
    }
}

impl FileStore {
    /// Adds the unindexed files of one directory to the index, and returns the names of all its chunks. Opens
    /// no file.
    pub(super) fn index_directory(&self, directory: u32) -> std::io::Result<Vec<ChunkName>> {
        let mut names = Vec::new();
        let entries = match self.disk.read_dir(&self.paths.nth_chunk_dir(directory)) {
            // The directory has vanished with its chunks.
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            entries => entries?,
        };
        for entry in entries {
            let Ok(name) = entry.name.parse::<ChunkName>() else {
                self.warn_of_stray(&self.paths.nth_chunk_dir(directory).join(entry.name));
                continue;
            };
            let Ok(_change_guard) = self.begin_change() else { break };
            // A concurrent delete may leave a stale name, which is harmless: the scrub drops names without a file.
            if self.index.lacks(&name) {
                self.index.insert(&name);
            }
            names.push(name);
        }
        Ok(names)
    }

    /// Warns of the first entry that Cairn did not create. A NAS may put one into every directory.
    pub(super) fn warn_of_stray(&self, path: &Path) {
        if !self.has_warned_of_strays.swap(true, Ordering::Relaxed) {
            let volume = self.paths.root().display();
            tracing::warn!(%volume, first = ?path, "the volume has entries of other programs, which are left alone");
        }
    }

    pub(super) fn index_error(&self, error: std::io::Error) -> VolumeError {
        VolumeError::Index {
            path: self.root(),
            reason: format!("cannot be compared with the files: {error}"),
        }
    }

    /// Drops a name from the index if its file is gone.
    pub(super) fn forget(&self, name: &ChunkName) -> std::io::Result<()> {
        let Ok(_change_guard) = self.begin_change() else { return Ok(()) };
        self.index.remove(name);
        // The chunk may just have been restored from the trash.
        if self.disk.exists(&self.paths.chunk(name))? {
            self.index.insert(name);
        }
        Ok(())
    }
}
