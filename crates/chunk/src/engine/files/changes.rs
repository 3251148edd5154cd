//! Changes to a volume, and the classification of their errors. All functions block.

use super::{FileReader, FileStore, TemporaryChunk};
use crate::{
    VolumeError,
    engine::{ChunkReader, READ_BYTES, TrashOperation, health::inode_reserve},
    error::{EMFILE, ENFILE, ENOMEM},
};
use disk::{DiskSpace, InodeCounts, OpenMode, is_full};
use model::ChunkName;
use parking_lot::RwLockReadGuard;
use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc, time::Duration};
use tokio::time::Instant;

/// A volume that has accepted a chunk with this much space to spare is expected to accept more for a while.
const AMPLE_BYTES: u64 = 4 << 30;
const ACCEPTANCE_TIME: Duration = Duration::from_secs(1);

impl FileStore {
    /// Admits a change, until the guard is dropped.
    pub(super) fn begin_change(&self) -> Result<RwLockReadGuard<'_, bool>, VolumeError> {
        self.health.check()?;
        let open = self.open.read();
        if !*open {
            let (path, reason) = (self.root(), "the server is stopping".into());
            return Err(VolumeError::Failed { path, reason });
        }
        Ok(open)
    }

    pub(super) fn root(&self) -> PathBuf {
        self.paths.root().into()
    }

    pub(super) fn space(&self) -> Result<DiskSpace, VolumeError> {
        let space = self.disk.space(self.paths.root());
        let space = space.map_err(|e| self.on_setup_error("query the free space", e))?;
        self.health.note_read_only(space.read_only);
        Ok(space)
    }

    /// Checks that the volume accepts a chunk of `bytes`, and creates its temporary file.
    pub(super) fn begin_chunk(
        self: &Arc<Self>,
        name: &ChunkName,
        bytes: u64,
    ) -> Result<TemporaryChunk, VolumeError> {
        let create = || {
            self.check_new(name)?;
            Ok((self.check_space(name, bytes)?, TemporaryChunk::create(self)?))
        };
        let created = create();
        let is_ample = created.as_ref().is_ok_and(|(spare, _)| *spare >= AMPLE_BYTES);
        *self.accepts_until.lock() = is_ample.then(|| Instant::now() + ACCEPTANCE_TIME);
        created.map(|(_, temporary)| temporary)
    }

    /// Rejects a write that would use the reserve. Concurrent writes may still use a little of it, which is its
    /// purpose. A pack written by compaction, which frees space afterwards, may use half of the reserve. Returns the bytes that are left beyond it.
    fn check_space(&self, name: &ChunkName, bytes: u64) -> Result<u64, VolumeError> {
        let DiskSpace { total, free, read_only, inodes } = self.space()?;
        if read_only {
            return Err(VolumeError::ReadOnly { path: self.root() });
        }
        let divisor = if name.blob.makes_room() { 2 } else { 1 };
        let reserve = self.health.reserve(total) / divisor;
        if free.saturating_sub(bytes) < reserve {
            self.health.note_full();
            return Err(VolumeError::Full { path: self.root(), free, reserve });
        }
        if let Some(InodeCounts { total, free }) = inodes
            && free <= inode_reserve(total) / divisor
        {
            self.health.note_full();
            let (path, reserve) = (self.root(), inode_reserve(total) / divisor);
            return Err(VolumeError::NoInodes { path, free, reserve });
        }
        Ok(free - reserve)
    }

    /// Rejects an existing name before the data is transferred. The rename makes the final decision.
    pub(super) fn check_new(&self, name: &ChunkName) -> Result<(), VolumeError> {
        match self.disk.exists(&self.paths.chunk(name)) {
            Ok(true) => Err(VolumeError::Exists(*name)),
            Ok(false) => Ok(()),
            Err(e) => Err(self.on_setup_error("check whether a chunk exists", e)),
        }
    }

    /// Runs a call that needs a chunk's directory. If that directory has vanished, creates it and retries. Without
    /// `volume.json` the disk may be unmounted, and nothing is created.
    pub(super) fn with_chunk_dir(
        &self,
        name: &ChunkName,
        call: impl Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let result = call();
        let is_missing = result.as_ref().is_err_and(|e| e.kind() == io::ErrorKind::NotFound);
        if !is_missing || !self.disk.exists(&self.paths.identity())? {
            return result;
        }
        self.disk.create_dir_all(&self.paths.chunk_dir(name))?;
        call()
    }

    /// Makes a new name durable.
    pub(super) fn sync_new_name(&self, name: &ChunkName) -> Result<(), VolumeError> {
        let started = std::time::Instant::now();
        if let Err(e) = self.disk.sync_dir(&self.paths.chunk_dir(name)) {
            // The name may or may not be durable, and was never acknowledged. If space is short, the chunk is removed
            // again; if a crash brings it back, it is garbage.
            let error = self.on_write_error("sync a directory", e);
            if let Err(e) = self.remove_file(name) {
                tracing::warn!(chunk = %name, error = %e, "cannot remove a chunk after its directory failed to sync");
            }
            return Err(match error {
                VolumeError::Failed { path, reason } => VolumeError::NotDurable { path, reason },
                other => other,
            });
        }
        metrics::histogram!("cairn_chunk_sync_seconds", "what" => "directory")
            .record(started.elapsed());
        self.index.insert(name);
        Ok(())
    }

    pub(super) fn clone_chunk(
        self: &Arc<Self>,
        from: &ChunkName,
        to: &ChunkName,
    ) -> Result<u64, VolumeError> {
        if (from.metachunk, from.position) != (to.metachunk, to.position) {
            return Err(VolumeError::PositionMismatch { from: *from, to: *to });
        }
        let change_guard = self.begin_change()?;
        let source = FileReader::open(self, *from)?;
        self.make_file_durable(from)?;
        let name_lock = self.lock_name(to)?;
        let link =
            || self.with_chunk_path(from, |path| self.disk.hard_link(path, &self.paths.chunk(to)));
        let linked = self.with_chunk_dir(to, link);
        drop(name_lock);
        match linked {
            Ok(()) => {
                self.sync_new_name(to)?;
                Ok(source.bytes())
            }
            Err(e) => match e.kind() {
                io::ErrorKind::AlreadyExists => Err(VolumeError::Exists(*to)),
                io::ErrorKind::NotFound => Err(VolumeError::NotFound(*from)),
                // The file has the maximum number of hard links, or the file system supports none.
                io::ErrorKind::TooManyLinks
                | io::ErrorKind::Unsupported
                | io::ErrorKind::PermissionDenied => {
                    drop(change_guard);
                    self.copy(&source, to)
                }
                _ => Err(self.on_write_error("link a chunk", e)),
            },
        }
    }

    fn copy(self: &Arc<Self>, source: &FileReader, to: &ChunkName) -> Result<u64, VolumeError> {
        self.check_space(to, source.bytes())?;
        let mut temporary = TemporaryChunk::create(self)?;
        let mut at = 0;
        while at < source.bytes() {
            let piece = source.read_blocking(at, READ_BYTES)?;
            at += piece.len() as u64;
            temporary.append(&[piece])?;
        }
        temporary.commit(to)?;
        Ok(at)
    }

    pub(super) fn delete(&self, names: &[ChunkName]) -> Vec<Result<bool, VolumeError>> {
        let mut results: Vec<_> = names.iter().map(|name| self.unlink(name)).collect();
        for (name, result) in names.iter().zip(&mut results).filter(|entry| self.trash.has(entry.0))
        {
            *result =
                self.run_trash_operation(TrashOperation::Purge, &[*name]).map(|purged| purged > 0);
        }
        // One sync per directory, even if nothing was found: an earlier delete may have crashed before its sync.
        let mut directories = BTreeMap::<PathBuf, Vec<usize>>::new();
        for (at, name) in names.iter().enumerate() {
            directories.entry(self.paths.chunk_dir(name)).or_default().push(at);
        }
        for (directory, indexes) in directories {
            if let Err(e) =
                self.with_chunk_dir(&names[indexes[0]], || self.disk.sync_dir(&directory))
            {
                let error = self.on_write_error("sync a directory", e);
                let reason = error.to_string();
                for at in indexes {
                    let (path, reason) = (self.root(), reason.clone());
                    results[at] = Err(VolumeError::NotDurable { path, reason });
                }
            }
        }
        results
    }

    fn remove_file(&self, name: &ChunkName) -> io::Result<()> {
        let removed = self.disk.remove_file(&self.paths.chunk(name));
        self.file_cache.evict_deleted(name);
        removed
    }

    fn unlink(&self, name: &ChunkName) -> Result<bool, VolumeError> {
        let _change_guard = self.begin_change()?;
        let _name_lock = self.lock_name(name)?;
        match self.remove_file(name) {
            Ok(()) => {
                self.index.remove(name);
                Ok(true)
            }
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                self.index.remove(name);
                Ok(false)
            }
            // Cairn did not create this directory, and it is no sign of a bad disk.
            Err(e) if e.kind() == io::ErrorKind::IsADirectory => {
                tracing::warn!(chunk = %name, volume = %self.root().display(), "cannot delete a chunk: its path is a directory");
                Ok(false)
            }
            Err(e) => Err(self.on_write_error("remove a chunk", e)),
        }
    }

    /// Classifies an error that occurred before anything was written. Lack of memory is then no fault of the disk.
    pub(super) fn on_setup_error(&self, action: &'static str, source: io::Error) -> VolumeError {
        match source.raw_os_error() {
            Some(ENOMEM) => VolumeError::Busy { action, path: self.root(), source },
            _ => self.on_write_error(action, source),
        }
    }

    /// Classifies a failed change: out of space, out of descriptors (syncing a directory opens it), or fatal to
    /// the volume. After one failed write or sync a disk cannot be trusted: cached data may be lost, and a
    /// second sync would not report that.
    pub(super) fn on_write_error(&self, action: &'static str, source: io::Error) -> VolumeError {
        let path = self.root();
        match source.raw_os_error() {
            _ if is_full(&source) => {
                self.health.note_full();
                self.health.set_out_of_space(true);
                VolumeError::OutOfSpace { action, path, source }
            }
            Some(ENFILE | EMFILE) => VolumeError::Busy { action, path, source },
            _ => {
                let reason = format!("cannot {action}: {source}");
                self.health.fail(reason.clone());
                VolumeError::Failed { path, reason }
            }
        }
    }

    /// Classifies a failed read. The volume stays in service, because other chunks may be intact; its score
    /// drops.
    pub(super) fn on_read_error(&self, chunk: ChunkName, source: io::Error) -> VolumeError {
        match (source.kind(), source.raw_os_error()) {
            (io::ErrorKind::NotFound, _) => VolumeError::NotFound(chunk),
            (_, Some(ENOMEM | ENFILE | EMFILE)) => {
                VolumeError::Busy { action: "read a chunk", path: self.root(), source }
            }
            _ => {
                self.health.note_read_error();
                VolumeError::Read { chunk, path: self.root(), source }
            }
        }
    }

    pub(super) fn open_for_reading(
        &self,
        name: &ChunkName,
    ) -> Result<Arc<dyn disk::File>, VolumeError> {
        let opened = self.with_chunk_path(name, |path| self.disk.open(path, OpenMode::Read));
        opened.map_err(|e| self.on_read_error(*name, e))
    }
}
