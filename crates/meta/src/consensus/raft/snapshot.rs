//! A partition's snapshot files. Each is read back and verified before anything depends on it.

use bytes::Bytes;
use disk::{Disk, File, OpenMode};
use format::{damaged, scan};
use kvstore::{Change, Read, Store};
use openraft::SnapshotMeta;
use parking_lot::Mutex;
use std::{
    io::{self, IoSlice},
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

mod format;
#[cfg(test)]
mod tests;

pub use format::{EachPair, SnapshotEncoder, SnapshotFormat, scan_at};

/// Bytes of a snapshot that are copied at a time.
const COPY_BYTES: usize = 256 * 1024;

/// Snapshots kept per partition. Two, because a single-member group has no other copy: the log is purged
/// only up to the older one.
const RETAINED: usize = 2;

/// Maximum concurrent incoming snapshots per partition: one from the leader, and one from a deposed leader
/// that has not noticed yet.
const MAX_INCOMING: usize = 2;

/// Openraft's snapshot metadata.
pub type Meta = SnapshotMeta<u64, openraft::BasicNode>;

/// The path and metadata of the snapshot that was verified last.
type LastVerified = Arc<Mutex<Option<(PathBuf, Meta)>>>;

/// A snapshot file, being received or complete.
#[derive(Clone)]
pub struct SnapshotFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn File>,
    verified: LastVerified,
    /// For a temporary file: deletes it on drop.
    _temporary: Option<Arc<TemporaryFile>>,
}

/// Deletes a file when its last handle is dropped, unless it was renamed.
struct TemporaryFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

impl Drop for TemporaryFile {
    fn drop(&mut self) {
        // A file that remains is removed at the next start.
        let _ = self.disk.remove_file(&self.path);
    }
}

impl std::fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SnapshotFile({})", self.path.display())
    }
}

impl SnapshotFile {
    /// The file's path.
    #[cfg(test)]
    pub fn path(&self) -> &std::path::Path {
        &self.path
    }

    /// Up to `len` bytes from `offset`; empty at the end.
    pub async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let file = self.file.clone();
        disk::offload(&*self.disk, move || {
            let mut buf = vec![0; len];
            let read = file.read_at(&mut buf, offset)?;
            buf.truncate(read);
            Ok(buf.into())
        })
        .await
    }

    /// Forgets that the newest snapshot was verified: it is verified again before its next use.
    pub fn require_verification(&self) {
        *self.verified.lock() = None;
    }

    /// Verifies a received file, and adds it to the retained snapshots.
    pub async fn verify_and_retain(self, dir: &SnapshotDir, meta: &Meta) -> io::Result<Self> {
        let (dir, meta) = (dir.clone(), meta.clone());
        let disk = self.disk.clone();
        disk::offload(&*disk, move || dir.verify_and_retain(self, &meta)).await
    }

    /// Writes bytes that came from another node.
    pub async fn write(&self, offset: u64, data: Bytes) -> io::Result<()> {
        let file = self.file.clone();
        disk::offload(&*self.disk, move || file.write_all_at(&[IoSlice::new(&data)], offset)).await
    }
}

/// One partition's snapshots.
#[derive(Clone)]
pub struct SnapshotDir {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// Numbers the temporary files, so that concurrent senders get different ones.
    temporaries: Arc<AtomicU64>,
    /// Held while a snapshot is renamed and older ones are deleted.
    rename_lock: Arc<Mutex<()>>,
    /// Avoids rereading the whole file. Openraft requests a snapshot on every attempt to reach a follower that needs
    /// one, and applies no entries until the request returns.
    verified: LastVerified,
}

impl SnapshotDir {
    /// Opens a partition's snapshot directory, creating it if necessary. Removes unfinished snapshots.
    pub fn open(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Self> {
        disk.create_dir_all(&dir)?;
        for entry in disk.read_dir(&dir)? {
            if entry.name.ends_with(".tmp") {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        let (temporaries, keeping, verified) = Default::default();
        Ok(Self { disk, dir, temporaries, rename_lock: keeping, verified })
    }

    /// Names of the complete snapshots, oldest first: they carry the log index in fixed width.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = self.disk.read_dir(&self.dir)?;
        Ok(entries.into_iter().map(|e| e.name).filter(|n| n.ends_with(".snapshot")).collect())
    }

    /// The index up to which the log may be purged: that of the oldest snapshot, once there are enough snapshots.
    pub fn purge_limit(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        let oldest = names.first().filter(|_| names.len() >= RETAINED);
        Ok(oldest.and_then(|name| index_in(name)))
    }

    /// Creates a file to receive a snapshot into.
    ///
    /// # Errors
    /// [`MAX_INCOMING`] snapshots are already being received, or the disk fails.
    pub fn receive(&self) -> io::Result<SnapshotFile> {
        let entries = self.disk.read_dir(&self.dir)?;
        if entries.iter().filter(|entry| entry.name.starts_with("received")).count() >= MAX_INCOMING
        {
            return Err(io::Error::other("other snapshots are being received"));
        }
        self.temporary("received")
    }

    fn temporary(&self, kind: &str) -> io::Result<SnapshotFile> {
        let number = self.temporaries.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{kind}-{number}.tmp"));
        let file = self.disk.open(&path, OpenMode::CreateNew)?;
        let temporary = TemporaryFile { disk: self.disk.clone(), path: path.clone() };
        let _temporary = Some(Arc::new(temporary));
        let (disk, verified) = (self.disk.clone(), self.verified.clone());
        Ok(SnapshotFile { disk, path, file, verified, _temporary })
    }

    /// The log index of the newest snapshot, intact or not.
    pub fn newest_index(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        Ok(names.last().and_then(|name| index_in(name)))
    }

    /// Writes a snapshot of `view`, verifies it by reading it back, and retains it.
    pub fn write(
        &self,
        format: SnapshotFormat,
        meta: &Meta,
        view: &dyn Read,
    ) -> io::Result<SnapshotFile> {
        let target = self.temporary("written")?;
        format::write(target.file.clone(), format, meta, view)?;
        self.verify_and_retain(target, meta)
    }

    /// Replaces the older snapshot with a copy of the newest. The log can then be purged up to the newest.
    pub fn copy_newest(&self) -> io::Result<()> {
        let Some((meta, newest)) = self.newest()? else { return Ok(()) };
        let copy = self.temporary("written")?;
        let mut bytes = vec![0; COPY_BYTES];
        for offset in (0..newest.file.len()?).step_by(COPY_BYTES) {
            let read = newest.file.read_at(&mut bytes, offset)?;
            copy.file.write_all_at(&[IoSlice::new(&bytes[..read])], offset)?;
        }
        // This name sorts before that of the original.
        self.verify_and_retain_as(copy, &meta, "copy.snapshot")
            .map(drop)
            .inspect_err(|_| newest.require_verification())
    }

    /// Verifies a received or written file, and adds it to the retained snapshots.
    pub fn verify_and_retain(&self, file: SnapshotFile, meta: &Meta) -> io::Result<SnapshotFile> {
        let retained = self.verify_and_retain_as(file, meta, "snapshot")?;
        *self.verified.lock() = Some((retained.path.clone(), meta.clone()));
        Ok(retained)
    }

    fn verify_and_retain_as(
        &self,
        file: SnapshotFile,
        meta: &Meta,
        suffix: &str,
    ) -> io::Result<SnapshotFile> {
        file.file.sync_data()?;
        // Reading cached pages would not verify the disk. They are clean after the sync, and can be dropped.
        if let Err(error) = file.file.start_writeback(0, file.file.len()?) {
            tracing::debug!(%error, "cannot drop a snapshot from the page cache; it may be verified from memory");
        }
        let header = scan(&*file.file, &mut |_, _| Ok(()))?;
        if header != *meta {
            return Err(damaged("its header describes another snapshot"));
        }
        let index = meta.last_log_id.map_or(0, |id| id.index);
        let path = self.dir.join(format!("{index:020}.{suffix}"));
        let _guard = self.rename_lock.lock();
        self.disk.rename(&file.path, &path)?;
        self.disk.sync_dir(&self.dir)?;
        let names = self.names()?;
        for old in names.iter().rev().skip(RETAINED) {
            self.disk.remove_file(&self.dir.join(old))?;
        }
        self.disk.sync_dir(&self.dir)?;
        // The temporary name is never reused, so there is nothing to remove.
        Ok(SnapshotFile { path, _temporary: None, ..file })
    }

    /// The newest intact snapshot. A damaged one is logged and set aside: nothing may depend on it, least of
    /// all a log purge.
    pub fn newest(&self) -> io::Result<Option<(Meta, SnapshotFile)>> {
        let _guard = self.rename_lock.lock();
        for name in self.names()?.iter().rev() {
            let path = self.dir.join(name);
            let file = match self.disk.open(&path, OpenMode::Read) {
                Ok(file) => file,
                // Two newer snapshots were stored since the names were read.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let verified = self.verified.lock().clone().filter(|(verified, _)| *verified == path);
            let meta = match verified {
                Some((_, meta)) => Ok(meta),
                None => scan(&*file, &mut |_, _| Ok(())),
            };
            match meta {
                Ok(meta) => {
                    *self.verified.lock() = Some((path.clone(), meta.clone()));
                    let (disk, verified) = (self.disk.clone(), self.verified.clone());
                    let file = SnapshotFile { disk, path, file, verified, _temporary: None };
                    return Ok(Some((meta, file)));
                }
                Err(error) => {
                    tracing::error!(path = %path.display(), %error, "a snapshot is damaged");
                    self.disk.rename(&path, &self.dir.join(format!("{name}.damaged")))?;
                }
            }
        }
        Ok(None)
    }
}

/// Replaces everything in `store` with a snapshot, in batches of bounded size. The Raft driver's records (first byte
/// zero) are skipped. `driver_records` replaces them in the final batch, so that a partly filled store has no applied
/// index.
pub fn restore(
    file: &SnapshotFile,
    store: &dyn Store,
    driver_records: Vec<Change>,
) -> io::Result<()> {
    fill_store(store, driver_records, |each| scan(&*file.file, each).map(drop))
}

/// As [`restore`], with the pairs that `read` yields.
pub fn fill_store(
    store: &dyn Store,
    driver_records: Vec<Change>,
    read: impl FnOnce(&mut EachPair<'_>) -> io::Result<()>,
) -> io::Result<()> {
    store.clear().map_err(io::Error::other)?;
    let mut batch = Vec::new();
    let mut bytes = 0;
    read(&mut |key, value| {
        if key.first() == Some(&0) {
            return Ok(());
        }
        bytes += key.len() + value.len();
        batch.push((key.to_vec(), Some(value.to_vec())));
        if bytes >= 1 << 20 {
            bytes = 0;
            store.write(std::mem::take(&mut batch)).map_err(io::Error::other)?;
        }
        Ok(())
    })?;
    batch.extend(driver_records);
    store.write(batch).and_then(|()| store.sync()).map_err(io::Error::other)
}

/// The log index in the name of a snapshot.
fn index_in(name: &str) -> Option<u64> {
    name.split_once('.')?.0.parse().ok()
}
