//! A partition's snapshot files. Each is read back and verified before anything depends on it.
//!
//! A snapshot is written or received as a `.tmp` file, and then renamed to `INDEX.snapshot`, after its log index. An
//! [`incremental`] snapshot is named `INDEX.N.snapshot`, and continues in its *base*, the file `N.base`.
//!
//! The newest two snapshots are *retained*. `verification` checks the files of an earlier process, and renames a
//! damaged one to `.snapshot.damaged`.

use crate::storage::copies::{SourceFile, SourceSnapshot};
use bytes::Bytes;
use disk::{Disk, File, OpenMode};
use format::{EachChange, damaged};
use incremental::base_number;
use kvstore::{Change, Pairs, Store, SyncNeed};
use parking_lot::Mutex;
use std::{
    io::{self, IoSlice},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::sync::watch;
use verification::Verifications;

mod dropped;
mod format;
mod incremental;
#[cfg(test)]
mod tests;
mod verification;

pub use format::{EachPair, SnapshotEncoder, as_changes, scan_at};
pub use incremental::IncrementalSource;

/// Bytes of a snapshot that are copied at a time.
const COPY_BYTES: usize = 256 * 1024;

/// Bytes of a snapshot that are written to a store at a time.
const RESTORE_BATCH_BYTES: usize = 1 << 20;

/// Snapshots kept per partition. Two, because a single-member group has no other copy: the log is purged
/// only up to the older one.
const RETAINED: usize = 2;

/// Maximum concurrent incoming snapshots per partition: one from the leader, and one from a deposed leader
/// that has not noticed yet.
const MAX_INCOMING: usize = 2;

/// Openraft's snapshot metadata.
pub type Meta = openraft::type_config::alias::SnapshotMetaOf<super::TypeConfig>;

/// A snapshot file, being received or complete.
#[derive(Clone)]
pub struct SnapshotFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn File>,
    /// The base file of an incremental snapshot, and how many of its bytes may be read. Reads continue there after the
    /// end of `file`.
    base: Option<(Arc<dyn File>, u64)>,
    verified: Arc<Mutex<Verifications>>,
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
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads as if the base were appended to the file.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let from_file = self.file.read_at(buf, offset)?;
        let Some((base, base_bytes)) = &self.base else { return Ok(from_file) };
        if from_file >= buf.len() {
            return Ok(from_file);
        }
        let rest = &mut buf[from_file..];
        let base_offset = offset.saturating_sub(self.file.len()?);
        let wanted = base_bytes.saturating_sub(base_offset).min(rest.len() as u64) as usize;
        let from_base = base.read_at(&mut rest[..wanted], base_offset)?;
        Ok(from_file + from_base)
    }

    fn scan(&self, each: &mut EachChange<'_>) -> io::Result<Meta> {
        format::scan(&|buf, offset| self.read_at(buf, offset), each)
    }

    /// The metadata, byte for byte as in the file. Releases up to 0.3 wrote an id into it, and compare that id when
    /// they receive the file.
    pub async fn header(&self) -> io::Result<Vec<u8>> {
        let file = self.clone();
        disk::offload(&*self.disk, move || format::read_header(&|buf, at| file.read_at(buf, at)))
            .await
    }

    /// Up to `len` bytes from `offset`; empty at the end.
    pub async fn read(&self, offset: u64, len: usize) -> io::Result<Bytes> {
        let file = self.clone();
        disk::offload(&*self.disk, move || {
            let mut buf = vec![0; len];
            let read = file.read_at(&mut buf, offset)?;
            buf.truncate(read);
            Ok(buf.into())
        })
        .await
    }

    /// Casts doubt on the partition's snapshots: each is verified again before its next use.
    pub fn require_verification(&self) {
        self.verified.lock().doubt_all();
    }

    /// Verifies a received file, and adds it to the retained snapshots.
    pub async fn verify_and_retain(self, dir: &SnapshotDir, meta: &Meta) -> io::Result<Self> {
        let dir = dir.clone();
        let meta = meta.clone();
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
    /// Held while a base file is written or removed. Lock it before `rename_lock`.
    write_lock: Arc<Mutex<()>>,
    /// Held while a snapshot is renamed and older ones are deleted.
    rename_lock: Arc<Mutex<()>>,
    /// Changes when a snapshot is dropped for lack of space.
    dropped: watch::Sender<()>,
    verified: Arc<Mutex<Verifications>>,
}

impl SnapshotDir {
    /// Opens a partition's snapshot directory, creating it if necessary. Removes unfinished snapshots.
    pub fn open(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Self> {
        disk.create_dir_all(&dir)?;
        let entries = own_files(&*disk, &dir)?;
        // This includes the snapshots that were set aside as `.snapshot.damaged`. Their bases stay, because one may be
        // the last copy of the state.
        let snapshots = entries.iter().filter(|entry| entry.name.contains(".snapshot"));
        let used_bases: Vec<_> = snapshots.map(|entry| base_number(&entry.name)).collect();
        for entry in entries {
            let is_unused_base =
                entry.name.ends_with(".base") && !used_bases.contains(&base_number(&entry.name));
            if is_unused_base || entry.name.ends_with(".tmp") {
                disk.remove_file(&dir.join(entry.name))?;
            }
        }
        Ok(Self {
            disk,
            dir,
            temporaries: Arc::default(),
            write_lock: Arc::default(),
            rename_lock: Arc::default(),
            dropped: watch::Sender::new(()),
            verified: Arc::default(),
        })
    }

    /// Removes the snapshot directory of a discarded replica.
    pub fn remove(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        for entry in own_files(disk, dir)? {
            // A task of the replica may just have removed its temporary file.
            if let Err(error) = disk.remove_file(&dir.join(entry.name))
                && error.kind() != io::ErrorKind::NotFound
            {
                return Err(error);
            }
        }
        // The directory stays if another program has files in it.
        let _ = disk.remove_dir(dir);
        Ok(())
    }

    /// Names of the complete snapshots, oldest first: they carry the log index in fixed width. A crash may leave two
    /// snapshots that share a base. Only the newer of them is listed.
    fn names(&self) -> io::Result<Vec<String>> {
        let mut names: Vec<String> = Vec::new();
        for name in self.all_names()? {
            if let Some(base) = base_number(&name) {
                names.retain(|older| base_number(older) != Some(base));
            }
            names.push(name);
        }
        Ok(names)
    }

    fn all_names(&self) -> io::Result<impl Iterator<Item = String>> {
        let entries = own_files(&*self.disk, &self.dir)?;
        Ok(entries.into_iter().map(|entry| entry.name).filter(|name| name.ends_with(".snapshot")))
    }

    /// The index up to which the log may be purged: that of the oldest snapshot, once there are enough snapshots.
    pub fn purge_limit(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        if names.len() < RETAINED {
            return Ok(None);
        }
        Ok(names.first().and_then(|oldest| index_in(oldest)))
    }

    /// The bytes of the retained snapshots and their bases.
    pub fn retained_bytes(&self) -> io::Result<u64> {
        let _guard = self.rename_lock.lock();
        let names = self.names()?;
        let bases = names.iter().filter_map(|name| base_number(name)).map(|n| self.base_path(n));
        let paths = names.iter().map(|name| self.dir.join(name)).chain(bases);
        paths.map(|path| self.disk.open(&path, OpenMode::Read)?.len()).sum()
    }

    /// Removes the snapshots that were set aside as damaged. The caller must have verified the retained ones.
    pub fn remove_damaged(&self) -> io::Result<()> {
        let entries = own_files(&*self.disk, &self.dir)?;
        let mut damaged = entries.iter().filter(|entry| entry.name.ends_with(".damaged"));
        damaged.try_for_each(|entry| self.disk.remove_file(&self.dir.join(&entry.name)))
    }

    /// Creates a file to receive a snapshot into.
    ///
    /// # Errors
    /// [`MAX_INCOMING`] snapshots are already being received, or the disk fails.
    pub fn receive(&self) -> io::Result<SnapshotFile> {
        let entries = own_files(&*self.disk, &self.dir)?;
        let incoming = entries.iter().filter(|entry| entry.name.starts_with("received")).count();
        if incoming >= MAX_INCOMING {
            return Err(io::Error::other("other snapshots are being received"));
        }
        self.temporary("received")
    }

    fn temporary(&self, kind: &str) -> io::Result<SnapshotFile> {
        let number = self.temporaries.fetch_add(1, Ordering::Relaxed);
        let path = self.dir.join(format!("{kind}-{number}.tmp"));
        let file = self.disk.open(&path, OpenMode::CreateNew)?;
        let temporary = TemporaryFile { disk: self.disk.clone(), path: path.clone() };
        Ok(SnapshotFile {
            disk: self.disk.clone(),
            path,
            file,
            base: None,
            verified: self.verified.clone(),
            _temporary: Some(Arc::new(temporary)),
        })
    }

    /// The log index of the newest snapshot, intact or not.
    pub fn newest_index(&self) -> io::Result<Option<u64>> {
        let names = self.names()?;
        Ok(names.last().and_then(|name| index_in(name)))
    }

    /// Opens the newest snapshot without verifying it, for the copies of the metadata on the data disks. Also returns
    /// the paths of all snapshots' bases, relative to the node's directory `root`.
    pub fn open_newest(&self, root: &Path) -> io::Result<(Option<SourceSnapshot>, Vec<String>)> {
        let _guard = self.rename_lock.lock();
        let names = self.names()?;
        let bases = names.iter().filter_map(|name| base_number(name));
        let bases = bases.map(|number| SourceFile::name(root, &self.base_path(number))).collect();
        let Some(name) = names.last() else { return Ok((None, bases)) };
        let Some(index) = index_in(name) else { return Ok((None, bases)) };
        let path = self.dir.join(name);
        let file = self.disk.open(&path, OpenMode::Read)?;
        let mut files = vec![SourceFile::new(root, &path, file.clone(), file.len()?)];
        if let Some(number) = base_number(name) {
            let header = format::read_header(&|buf, offset| file.read_at(buf, offset))?;
            let (_, info): (Meta, format::BaseInfo) =
                postcard::from_bytes(&header).map_err(|_| damaged("its header is unreadable"))?;
            let path = self.base_path(number);
            let base = self.disk.open(&path, OpenMode::Read)?;
            files.push(SourceFile::new(root, &path, base, info.bytes));
        }
        Ok((Some(SourceSnapshot { index, files }), bases))
    }

    /// Writes a snapshot of `pairs`, verifies it by reading it back, and retains it.
    pub fn write(&self, meta: &Meta, pairs: Pairs<'_>) -> io::Result<SnapshotFile> {
        let target = self.temporary("written")?;
        SnapshotEncoder::new(meta)?.write(&*target.file, 0, as_changes(pairs))?;
        let retained = self.verify_and_retain(target, meta)?;
        let _writing = self.write_lock.lock();
        self.remove_unused_bases().map(|()| retained)
    }

    /// Replaces the older snapshot with a copy of the newest. The log can then be purged up to the newest.
    pub fn copy_newest(&self) -> io::Result<()> {
        let Some((meta, newest)) = self.newest()? else { return Ok(()) };
        let copy = self.temporary("written")?;
        let mut bytes = vec![0; COPY_BYTES];
        let mut offset = 0;
        while let read @ 1.. = newest.read_at(&mut bytes, offset)? {
            copy.file.write_all_at(&[IoSlice::new(&bytes[..read])], offset)?;
            offset += read as u64;
        }
        self.verify_and_retain_as(copy, &meta, "copy.snapshot")
            .inspect_err(|_| newest.require_verification())?;
        let _writing = self.write_lock.lock();
        self.remove_unused_bases()
    }

    /// Verifies a received or written file, and adds it to the retained snapshots.
    pub fn verify_and_retain(&self, file: SnapshotFile, meta: &Meta) -> io::Result<SnapshotFile> {
        self.verify_and_retain_as(file, meta, "snapshot")
    }

    fn verify_and_retain_as(
        &self,
        file: SnapshotFile,
        meta: &Meta,
        suffix: &str,
    ) -> io::Result<SnapshotFile> {
        sync_for_verification(&*file.file)?;
        if file.scan(&mut |_, _| Ok(()))? != *meta {
            return Err(damaged("its header describes another snapshot"));
        }
        self.retain(file, meta, suffix)
    }

    /// Gives a verified file its name, and removes the snapshots that are no longer needed.
    fn retain(&self, file: SnapshotFile, meta: &Meta, suffix: &str) -> io::Result<SnapshotFile> {
        let index = meta.last_log_id.map_or(0, |id| id.index);
        let path = self.dir.join(format!("{index:020}.{suffix}"));
        let _guard = self.rename_lock.lock();
        self.disk.rename(&file.path, &path)?;
        self.verified.lock().intact.insert(path.clone(), meta.clone());
        self.sync()?;
        let retained: Vec<_> = self.names()?.into_iter().rev().take(RETAINED).collect();
        for old in self.all_names()?.filter(|name| !retained.contains(name)) {
            let old = self.dir.join(old);
            self.verified.lock().intact.remove(&old);
            self.disk.remove_file(&old)?;
        }
        self.sync()?;
        // The temporary name is never reused, so there is nothing to remove.
        Ok(SnapshotFile { path, _temporary: None, ..file })
    }

    /// Syncs the directory. A failure never counts as a full disk, because the next snapshot would repeat the sync.
    fn sync(&self) -> io::Result<()> {
        self.disk.sync_dir(&self.dir).map_err(io::Error::other)
    }
}

/// Syncs a file, and drops it from the page cache: reading cached pages would not verify the disk.
fn sync_for_verification(file: &dyn File) -> io::Result<()> {
    file.sync_data()?;
    if let Err(error) = file.uncache() {
        tracing::debug!(%error, "cannot drop a snapshot from the page cache; it may be verified from memory");
    }
    Ok(())
}

/// Replaces everything in `store` with a snapshot, in batches of bounded size. The Raft driver's records (first byte
/// zero) are skipped. `driver_records` replaces them in the final batch, so that a partly filled store has no applied
/// index.
pub fn restore(
    file: &SnapshotFile,
    store: &dyn Store,
    driver_records: Vec<Change>,
) -> io::Result<()> {
    fill_store(store, driver_records, |each| file.scan(each).map(drop))
}

/// As [`restore`], with the changes that `read` yields.
pub fn fill_store(
    store: &dyn Store,
    driver_records: Vec<Change>,
    read: impl FnOnce(&mut EachChange<'_>) -> io::Result<()>,
) -> io::Result<()> {
    store.clear().map_err(io::Error::other)?;
    let mut batch = Vec::new();
    let mut bytes = 0;
    read(&mut |key, value| {
        let is_driver_record = key.first() == Some(&0);
        if is_driver_record {
            return Ok(());
        }
        bytes += key.len() + value.map_or(0, <[u8]>::len);
        batch.push((key.to_vec(), value.map(Vec::from)));
        if bytes >= RESTORE_BATCH_BYTES {
            bytes = 0;
            store.write(std::mem::take(&mut batch)).map_err(io::Error::other)?;
            if store.sync_need() == SyncNeed::Overdue {
                store.sync().map_err(io::Error::other)?;
            }
            if let Some(pause) = store.take_pause() {
                std::thread::sleep(pause);
            }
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

/// The files of a snapshot directory, without those of other programs: macOS puts `._NAME` beside each.
fn own_files(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<disk::DirEntry>> {
    let is_own = |name: &str| {
        let is_temporary = name.ends_with(".tmp") && name.starts_with(char::is_lowercase);
        index_in(name).is_some() || is_temporary
    };
    let mut entries = disk.read_dir(dir)?;
    entries.retain(|entry| !entry.is_dir && is_own(&entry.name));
    Ok(entries)
}
