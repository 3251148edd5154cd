//! Snapshots of a partition as files: written, read back and checked before anything rests on
//! them.

use bytes::Bytes;
use disk::{Disk, File, Mode};
use format::{damaged, scan};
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
use store::{Change, Read, Store};

mod format;
#[cfg(test)]
mod tests;

pub use format::{EachPair, Encoder, Format, scan_at};

/// Bytes of a snapshot that are copied at a time.
const COPY_BYTES: usize = 256 * 1024;

/// Snapshots kept of each partition. Two, because a group of one has nothing else behind its
/// log: the log is only cut behind the older one.
const KEPT: usize = 2;

/// Snapshots of a partition that are received at a time: that of a leader, and that of the one
/// before which has not noticed yet.
const RECEIVED: usize = 2;

/// What the library says of a snapshot.
pub type Meta = SnapshotMeta<u64, openraft::BasicNode>;

/// The snapshot that was verified last, and its description.
type Verified = Arc<Mutex<Option<(PathBuf, Meta)>>>;

/// A snapshot file, being received or complete.
#[derive(Clone)]
pub struct SnapshotFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn File>,
    verified: Verified,
    /// Of one that is not kept: removes it.
    _temporary: Option<Arc<Temporary>>,
}

/// A file that goes with its last handle, unless it was renamed meanwhile.
struct Temporary {
    disk: Arc<dyn Disk>,
    path: PathBuf,
}

impl Drop for Temporary {
    fn drop(&mut self) {
        // Whatever stays is removed at the next start.
        let _ = self.disk.remove_file(&self.path);
    }
}

impl std::fmt::Debug for SnapshotFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SnapshotFile({})", self.path.display())
    }
}

impl SnapshotFile {
    /// Where it is.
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
    pub fn doubt(&self) {
        *self.verified.lock() = None;
    }

    /// Checks a file that was received, and makes it one of the snapshots kept.
    pub async fn keep(self, dir: &SnapshotDir, meta: &Meta) -> io::Result<Self> {
        let (dir, meta) = (dir.clone(), meta.clone());
        let disk = self.disk.clone();
        disk::offload(&*disk, move || dir.keep(self, &meta)).await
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
    /// Counts temporary files: two senders at once must not get the same one.
    temporaries: Arc<AtomicU64>,
    /// Held while a snapshot gets its name and older ones go.
    keeping: Arc<Mutex<()>>,
    /// Spares reading the whole file each time: the library asks for a snapshot whenever it tries to
    /// reach a follower that needs one, and applies no entries until it has it.
    verified: Verified,
}

impl SnapshotDir {
    /// The directory of a partition's snapshots, created if it is missing; leftovers of
    /// snapshots that were not finished are removed.
    pub fn open(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Self> {
        disk.create_dir_all(&dir)?;
        for entry in disk.read_dir(&dir)? {
            if entry.name.ends_with(".tmp") {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        let (temporaries, keeping, verified) = Default::default();
        Ok(Self { disk, dir, temporaries, keeping, verified })
    }

    /// Names of the complete snapshots, oldest first: they carry the log index in fixed width.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = self.disk.read_dir(&self.dir)?;
        Ok(entries.into_iter().map(|e| e.name).filter(|n| n.ends_with(".snapshot")).collect())
    }

    /// The log index up to which the log may be cut: that of the oldest snapshot kept, if there
    /// are as many as there should be.
    pub fn cut(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        let oldest = names.first().filter(|_| names.len() >= KEPT);
        Ok(oldest.and_then(|name| index_in(name)))
    }

    /// A file to receive a snapshot into.
    ///
    /// # Errors
    /// [`RECEIVED`] are being received already, or the disk's.
    pub fn receive(&self) -> io::Result<SnapshotFile> {
        let entries = self.disk.read_dir(&self.dir)?;
        if entries.iter().filter(|entry| entry.name.starts_with("received")).count() >= RECEIVED {
            return Err(io::Error::other("other snapshots are being received"));
        }
        self.temporary("received")
    }

    fn temporary(&self, kind: &str) -> io::Result<SnapshotFile> {
        let number = self.temporaries.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{kind}-{number}.tmp"));
        let file = self.disk.open(&path, Mode::CreateNew)?;
        let temporary = Temporary { disk: self.disk.clone(), path: path.clone() };
        let _temporary = Some(Arc::new(temporary));
        let (disk, verified) = (self.disk.clone(), self.verified.clone());
        Ok(SnapshotFile { disk, path, file, verified, _temporary })
    }

    /// The log index of the newest snapshot, whole or not.
    pub fn newest_index(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        Ok(names.last().and_then(|name| index_in(name)))
    }

    /// Writes what `view` shows, checks it by reading it back, and keeps it.
    pub fn write(&self, format: Format, meta: &Meta, view: &dyn Read) -> io::Result<SnapshotFile> {
        let target = self.temporary("written")?;
        format::write(target.file.clone(), format, meta, view)?;
        self.keep(target, meta)
    }

    /// Keeps a second file of the newest snapshot in place of the older snapshot. The log can then be
    /// cut up to the newest.
    pub fn copy_newest(&self) -> io::Result<()> {
        let Some((meta, newest)) = self.newest()? else { return Ok(()) };
        let copy = self.temporary("written")?;
        let mut bytes = vec![0; COPY_BYTES];
        for offset in (0..newest.file.len()?).step_by(COPY_BYTES) {
            let read = newest.file.read_at(&mut bytes, offset)?;
            copy.file.write_all_at(&[IoSlice::new(&bytes[..read])], offset)?;
        }
        // This name sorts before that of the original.
        self.keep_as(copy, &meta, "copy.snapshot").map(drop).inspect_err(|_| newest.doubt())
    }

    /// Checks a file that was received or written, and makes it one of the snapshots kept.
    pub fn keep(&self, file: SnapshotFile, meta: &Meta) -> io::Result<SnapshotFile> {
        let kept = self.keep_as(file, meta, "snapshot")?;
        *self.verified.lock() = Some((kept.path.clone(), meta.clone()));
        Ok(kept)
    }

    fn keep_as(&self, file: SnapshotFile, meta: &Meta, ending: &str) -> io::Result<SnapshotFile> {
        file.file.sync_data()?;
        // Pages in memory say nothing of the disk. They are clean after the sync, and can be dropped.
        if let Err(error) = file.file.start_writeback(0, file.file.len()?) {
            tracing::debug!(%error, "a snapshot may be verified from memory");
        }
        let found = scan(&*file.file, &mut |_, _| Ok(()))?;
        if found != *meta {
            return Err(damaged("it does not describe the snapshot it should"));
        }
        let index = meta.last_log_id.map_or(0, |id| id.index);
        let path = self.dir.join(format!("{index:020}.{ending}"));
        let _one_at_a_time = self.keeping.lock();
        self.disk.rename(&file.path, &path)?;
        self.disk.sync_dir(&self.dir)?;
        let names = self.names()?;
        for old in names.iter().rev().skip(KEPT) {
            self.disk.remove_file(&self.dir.join(old))?;
        }
        self.disk.sync_dir(&self.dir)?;
        // The name of a temporary file is not used again: nothing is there to remove.
        Ok(SnapshotFile { path, _temporary: None, ..file })
    }

    /// The newest snapshot that is whole. A damaged one is reported and set aside: nothing may
    /// rest on it, above all no cut of the log.
    pub fn newest(&self) -> io::Result<Option<(Meta, SnapshotFile)>> {
        let _none_comes_meanwhile = self.keeping.lock();
        for name in self.names()?.iter().rev() {
            let path = self.dir.join(name);
            let file = match self.disk.open(&path, Mode::Read) {
                Ok(file) => file,
                // Two newer ones were kept since the names were read.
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

/// Replaces everything in `store` by the content of a snapshot, in batches of bounded size.
/// The driver's own records (first byte zero) are left out; `last` brings them in the last
/// batch, so that a store that was not filled to the end has no applied index.
pub fn restore(file: &SnapshotFile, store: &dyn Store, last: Vec<Change>) -> io::Result<()> {
    fill(store, last, |each| scan(&*file.file, each).map(drop))
}

/// The same with the pairs that `read` gives.
pub fn fill(
    store: &dyn Store,
    last: Vec<Change>,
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
    batch.extend(last);
    store.write(batch).and_then(|()| store.sync()).map_err(io::Error::other)
}

/// The log index in the name of a snapshot.
fn index_in(name: &str) -> Option<u64> {
    name.split_once('.')?.0.parse().ok()
}
