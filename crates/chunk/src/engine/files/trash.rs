//! A volume's trash: chunks that reconciliation found unreferenced. A later pass deletes or restores them. All
//! functions block.

use super::FileStore;
use crate::{VolumeError, engine::TrashOperation};
use disk::Disk;
use model::ChunkName;
use parking_lot::Mutex;
use std::{collections::BTreeSet, io, ops::Bound, path::Path};

/// Maximum chunks in the trash; their names take about 50 MB of memory. Further garbage waits for the next pass.
const MAX_TRASHED_CHUNKS: usize = 1 << 20;

/// The names in the trash. They are kept in memory, so that a missing chunk costs no extra system call.
pub(super) struct TrashIndex {
    names: Mutex<BTreeSet<ChunkName>>,
    /// Serializes trash operations.
    operation_lock: Mutex<()>,
}

impl TrashIndex {
    pub(super) fn open(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let entries = if disk.exists(dir)? { disk.read_dir(dir)? } else { Vec::new() };
        let names = entries.iter().filter_map(|entry| entry.name.parse().ok()).collect();
        Ok(Self { names: Mutex::new(names), operation_lock: Mutex::default() })
    }

    pub(super) fn has(&self, name: &ChunkName) -> bool {
        self.names.lock().contains(name)
    }

    pub(super) fn list(&self, from: Bound<ChunkName>, limit: usize) -> Vec<ChunkName> {
        self.names.lock().range((from, Bound::Unbounded)).take(limit).copied().collect()
    }
}

impl FileStore {
    /// Calls `call` with the path of a chunk's file. If that fails with `NotFound` and the chunk is in the trash,
    /// retries with its path there.
    pub(super) fn with_chunk_path<T>(
        &self,
        name: &ChunkName,
        call: impl Fn(&Path) -> io::Result<T>,
    ) -> io::Result<T> {
        match call(&self.paths.chunk(name)) {
            Err(e) if e.kind() == io::ErrorKind::NotFound && self.trash.has(name) => {
                call(&self.paths.trashed_chunk(name))
            }
            result => result,
        }
    }

    /// Performs a trash operation durably, and returns the number of chunks affected. Skips chunks that are missing, or
    /// do not fit into a full trash.
    pub(super) fn run_trash_operation(
        &self,
        operation: TrashOperation,
        names: &[ChunkName],
    ) -> Result<u64, VolumeError> {
        let (_lock, _change_guard) = (self.trash.operation_lock.lock(), self.begin_change()?);
        let dir = self.paths.trash();
        self.disk.create_dir_all(&dir).map_err(|e| self.on_write_error("create the trash", e))?;
        let mut affected = 0;
        for name in names {
            let _name_lock = self.lock_name(name)?;
            let outcome = match operation {
                TrashOperation::Trash => self.move_to_trash(name),
                TrashOperation::Restore | TrashOperation::Purge => {
                    self.restore_or_purge(name, operation)
                }
            };
            match outcome {
                Ok(()) => affected += 1,
                Err(e) if e.kind() == io::ErrorKind::NotFound => {}
                Err(e) => return Err(self.on_write_error("change the trash", e)),
            }
        }
        self.disk.sync_dir(&dir).map_err(|e| self.on_write_error("sync a directory", e))?;
        metrics::counter!("cairn_trash_chunks_total", "order" => operation.name())
            .increment(affected);
        Ok(affected)
    }

    fn move_to_trash(&self, name: &ChunkName) -> io::Result<()> {
        // Record the name first, so that a reader that misses the file looks in the trash.
        let is_new = match &mut *self.trash.names.lock() {
            names if names.len() >= MAX_TRASHED_CHUNKS => {
                // The trash is full. `NotFound` makes the caller skip the chunk.
                return Err(io::ErrorKind::NotFound.into());
            }
            names => names.insert(*name),
        };
        let moved = self.disk.rename(&self.paths.chunk(name), &self.paths.trashed_chunk(name));
        if moved.is_err() && is_new {
            self.trash.names.lock().remove(name);
        }
        if moved.as_ref().err().is_none_or(|e| e.kind() == io::ErrorKind::NotFound) {
            self.index.remove(name);
        }
        moved
    }

    fn restore_or_purge(&self, name: &ChunkName, operation: TrashOperation) -> io::Result<()> {
        let file = self.paths.trashed_chunk(name);
        if operation == TrashOperation::Restore {
            self.with_chunk_dir(name, || self.disk.rename(&file, &self.paths.chunk(name)))
                .inspect_err(|e| self.forget_if_missing(name, e))?;
            self.disk.sync_dir(&self.paths.chunk_dir(name))?;
            self.index.insert(name);
        } else {
            self.disk.remove_file(&file).inspect_err(|e| self.forget_if_missing(name, e))?;
            self.file_cache.evict_deleted(name);
        }
        self.trash.names.lock().remove(name);
        Ok(())
    }

    /// Forgets a name whose file is missing: somebody may have emptied the trash by hand.
    fn forget_if_missing(&self, name: &ChunkName, error: &io::Error) {
        if error.kind() == io::ErrorKind::NotFound {
            self.trash.names.lock().remove(name);
        }
    }
}
