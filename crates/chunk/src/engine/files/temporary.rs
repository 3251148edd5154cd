//! The temporary file of a chunk that is being written.

use super::FileStore;
use crate::VolumeError;
use bytes::Bytes;
use disk::{File, OpenMode, offload};
use model::ChunkName;
use std::{
    io::{self, IoSlice},
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
};

/// Writeback starts after this many bytes, so that the final sync is short.
const WRITEBACK_BYTES: u64 = 8 << 20;

/// For a smaller write, the wait for the device costs more CPU time than the page cache.
const MIN_UNCACHED_BYTES: usize = 256 * 1024;

/// A file under `tmp/`. It is removed if it is dropped before the commit. Its methods block.
pub(super) struct TemporaryChunk {
    shared: Arc<FileStore>,
    file: Arc<dyn File>,
    path: PathBuf,
    bytes: u64,
    writeback_offset: u64,
    remove_on_drop: bool,
}

impl TemporaryChunk {
    pub(super) fn create(shared: &Arc<FileStore>) -> Result<Self, VolumeError> {
        let number = shared.next_temporary.fetch_add(1, Ordering::Relaxed);
        let path = shared.paths.temporaries().join(number.to_string());
        let file = shared.disk.open(&path, OpenMode::CreateNew);
        let file = file.map_err(|e| shared.on_setup_error("create a file", e))?;
        Ok(Self {
            shared: shared.clone(),
            file,
            path,
            bytes: 0,
            writeback_offset: 0,
            remove_on_drop: true,
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    pub(super) fn append(&mut self, slices: &[Bytes]) -> Result<(), VolumeError> {
        self.shared.health.check()?;
        let bufs: Vec<_> = slices.iter().map(|s| IoSlice::new(s)).collect();
        let bytes: usize = slices.iter().map(Bytes::len).sum();
        let written = match self.shared.is_flash && bytes >= MIN_UNCACHED_BYTES {
            true => self.file.write_uncached(&bufs, self.bytes),
            false => self.file.write_all_at(&bufs, self.bytes),
        };
        written.map_err(|e| self.shared.on_write_error("write a chunk", e))?;
        self.bytes += bytes as u64;
        let dirty_bytes = self.bytes - self.writeback_offset;
        if dirty_bytes >= WRITEBACK_BYTES {
            // Only a hint: if it fails, the sync writes everything.
            if let Err(error) = self.file.start_writeback(self.writeback_offset, dirty_bytes) {
                tracing::debug!(%error, "cannot start an early writeback");
            }
            self.writeback_offset = self.bytes;
        }
        Ok(())
    }

    pub(super) fn sync(&mut self) -> Result<(), VolumeError> {
        self.writeback_offset = self.bytes;
        self.file.sync_data().map_err(|e| self.shared.on_write_error("sync a chunk", e))
    }

    /// Syncs the data, renames the file, then syncs the directory, so a name that survives a crash has all its
    /// data.
    pub(super) fn commit(mut self, name: &ChunkName) -> Result<(), VolumeError> {
        let shared = self.shared.clone();
        let _change_guard = shared.begin_change()?;
        let started = std::time::Instant::now();
        self.sync()?;
        metrics::histogram!("cairn_chunk_sync_seconds", "what" => "chunk")
            .record(started.elapsed());
        let name_lock = shared.lock_name(name)?;
        self.rename(name)?;
        drop(name_lock);
        shared.sync_new_name(name)
    }

    /// Gives the file the chunk's name, which must be locked. Nothing is synced.
    pub(super) fn rename(&mut self, name: &ChunkName) -> Result<(), VolumeError> {
        let (shared, file) = (&self.shared, self.shared.paths.chunk(name));
        match shared.with_chunk_dir(name, || shared.disk.rename_new(&self.path, &file)) {
            Ok(()) => {
                self.remove_on_drop = false;
                Ok(())
            }
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists => Err(VolumeError::Exists(*name)),
            Err(e) => Err(shared.on_write_error("rename a chunk", e)),
        }
    }
}

impl Drop for TemporaryChunk {
    fn drop(&mut self) {
        if !self.remove_on_drop {
            return;
        }
        let (shared, path) = (self.shared.clone(), std::mem::take(&mut self.path));
        let remove = move || match shared.disk.remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(path = %path.display(), %error, "cannot remove a temporary file; the next start removes it");
            }
            _ => {}
        };
        // After a client disconnects, this may run on a thread that must not block.
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) if self.shared.disk.blocks() => {
                let disk = self.shared.disk.clone();
                runtime.spawn(async move { offload(&*disk, remove).await });
            }
            _ => remove(),
        }
    }
}
