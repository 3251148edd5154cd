//! Changes of a volume, and the errors of those that fail. All of it blocks.

use super::{FileReader, Shared, Temporary};
use crate::{
    VolumeError,
    engine::{ChunkReader, READ_BYTES, TrashOrder},
    error::is_full,
};
use disk::{Mode, Space};
use model::ChunkName;
use parking_lot::RwLockReadGuard;
use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

// Errors of the machine rather than of the disk, the same on every Linux.
const ENOMEM: i32 = 12;
const ENFILE: i32 = 23;
const EMFILE: i32 = 24;

impl Shared {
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

    pub(super) fn space(&self) -> Result<Space, VolumeError> {
        let space = self.disk.space(self.paths.root());
        let space = space.map_err(|e| self.begin_failed("ask for space", e))?;
        self.health.note_read_only(space.read_only);
        Ok(space)
    }

    /// Refuses to begin what the reserve does not allow. A race with others may take a little
    /// of the reserve, which is what it is for. A pack that makes room may take half of it.
    pub(super) fn check_space(&self, name: &ChunkName, bytes: u64) -> Result<(), VolumeError> {
        let Space { total, free, read_only } = self.space()?;
        if read_only {
            return Err(VolumeError::ReadOnly { path: self.root() });
        }
        let reserve = self.health.reserve(total) / if name.blob.makes_room() { 2 } else { 1 };
        if free.saturating_sub(bytes) < reserve {
            self.health.note_full();
            return Err(VolumeError::Full { path: self.root(), free, reserve });
        }
        Ok(())
    }

    /// Refuses a name that is taken before its bytes travel. The rename makes the final decision.
    pub(super) fn check_new(&self, name: &ChunkName) -> Result<(), VolumeError> {
        match self.disk.exists(&self.paths.chunk(name)) {
            Ok(true) => Err(VolumeError::Exists(*name)),
            Ok(false) => Ok(()),
            Err(e) => Err(self.begin_failed("look for a chunk", e)),
        }
    }

    /// Makes a new name durable.
    pub(super) fn settle(&self, name: &ChunkName) -> Result<(), VolumeError> {
        let started = std::time::Instant::now();
        if let Err(e) = self.disk.sync_dir(&self.paths.fan_out(name)) {
            // The name is there and may stay or not: nobody was told of it. If space is short, the
            // chunk is removed again; if a crash brings it back, it is garbage.
            let error = self.change_failed("sync a directory", e);
            if let Err(e) = self.remove_file(name) {
                tracing::warn!(chunk = %name, error = %e, "an unsettled chunk stays");
            }
            return Err(match error {
                VolumeError::Failed { path, reason } => VolumeError::Unsettled { path, reason },
                other => other,
            });
        }
        metrics::histogram!("cairn_chunk_sync_seconds", "what" => "directory")
            .record(started.elapsed());
        self.inventory.insert(name);
        Ok(())
    }

    pub(super) fn clone_chunk(
        self: &Arc<Self>,
        from: &ChunkName,
        to: &ChunkName,
    ) -> Result<u64, VolumeError> {
        if (from.metachunk, from.position) != (to.metachunk, to.position) {
            return Err(VolumeError::OtherPlace { from: *from, to: *to });
        }
        let gate = self.begin_change()?;
        let source = FileReader::open(self, *from)?;
        match self.wherever(from, |path| self.disk.hard_link(path, &self.paths.chunk(to))) {
            Ok(()) => {
                self.settle(to)?;
                Ok(source.bytes())
            }
            Err(e) => match e.kind() {
                io::ErrorKind::AlreadyExists => Err(VolumeError::Exists(*to)),
                io::ErrorKind::NotFound => Err(VolumeError::NotFound(*from)),
                // The file has as many names as the file system allows, or it knows no links.
                io::ErrorKind::TooManyLinks
                | io::ErrorKind::Unsupported
                | io::ErrorKind::PermissionDenied => {
                    drop(gate);
                    self.copy(&source, to)
                }
                _ => Err(self.change_failed("link a chunk", e)),
            },
        }
    }

    fn copy(self: &Arc<Self>, source: &FileReader, to: &ChunkName) -> Result<u64, VolumeError> {
        self.check_space(to, source.bytes())?;
        let mut temporary = Temporary::create(self)?;
        let mut at = 0;
        while at < source.bytes() {
            let piece = source.read_now(at, READ_BYTES)?;
            at += piece.len() as u64;
            temporary.append(&[piece])?;
        }
        temporary.commit(to)?;
        Ok(at)
    }

    pub(super) fn delete(&self, names: &[ChunkName]) -> Vec<Result<bool, VolumeError>> {
        let mut answers: Vec<_> = names.iter().map(|name| self.unlink(name)).collect();
        for (name, answer) in names.iter().zip(&mut answers).filter(|it| self.trash.has(it.0)) {
            *answer = self.order(TrashOrder::Purge, &[*name]).map(|purged| purged > 0);
        }
        // One sync per directory; also where nothing was found, as the delete that removed it
        // may not have lived to sync.
        let mut directories = BTreeMap::<PathBuf, Vec<usize>>::new();
        for (at, name) in names.iter().enumerate() {
            directories.entry(self.paths.fan_out(name)).or_default().push(at);
        }
        for (directory, members) in directories {
            if let Err(e) = self.disk.sync_dir(&directory) {
                let error = self.change_failed("sync a directory", e);
                let reason = error.to_string();
                for at in members {
                    let (path, reason) = (self.root(), reason.clone());
                    answers[at] = Err(VolumeError::Unsettled { path, reason });
                }
            }
        }
        answers
    }

    fn remove_file(&self, name: &ChunkName) -> io::Result<()> {
        let removed = self.disk.remove_file(&self.paths.chunk(name));
        self.kept.deleted(name);
        removed
    }

    fn unlink(&self, name: &ChunkName) -> Result<bool, VolumeError> {
        let _gate = self.begin_change()?;
        match self.remove_file(name) {
            Ok(()) => {
                self.inventory.remove(name);
                Ok(true)
            }
            Err(e) if e.kind() == io::ErrorKind::NotFound => {
                self.inventory.remove(name);
                Ok(false)
            }
            // Not of our making, and no reason to distrust the disk.
            Err(e) if e.kind() == io::ErrorKind::IsADirectory => {
                tracing::warn!(chunk = %name, volume = %self.root().display(), "a directory is in its place");
                Ok(false)
            }
            Err(e) => Err(self.change_failed("remove a chunk", e)),
        }
    }

    /// The error for a change that could not begin, which may be the machine's fault.
    pub(super) fn begin_failed(&self, action: &'static str, source: io::Error) -> VolumeError {
        match source.raw_os_error() {
            Some(ENOMEM) => VolumeError::Busy { action, path: self.root(), source },
            _ => self.change_failed(action, source),
        }
    }

    /// The error for a failed change: no space, no descriptors (to sync a directory it is opened),
    /// or the end of the volume. A disk that fails a write or a sync once cannot be trusted with
    /// the next: data in memory may be lost, and a second sync would not say so.
    pub(super) fn change_failed(&self, action: &'static str, source: io::Error) -> VolumeError {
        let path = self.root();
        match source.raw_os_error() {
            _ if is_full(&source) => {
                self.health.note_full();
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

    /// The error for a failed read. The volume goes on: other chunks may be whole, and the score
    /// tells.
    pub(super) fn read_failed(&self, chunk: ChunkName, source: io::Error) -> VolumeError {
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
        let opened = self.wherever(name, |path| self.disk.open(path, Mode::Read));
        opened.map_err(|e| self.read_failed(*name, e))
    }
}
