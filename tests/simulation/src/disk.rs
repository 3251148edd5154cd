//! A disk that loses unsynced data in a power cut, and fails on demand.
//!
//! A [`DiskDevice`] is a machine's disk, and outlives its processes. Each process gets a [`SimDisk`], a handle that is
//! valid only until the process dies. That way, values dropped with the process, such as the guard of a temporary file,
//! cannot clean up after a crash.

mod inode;
mod namespace;

use crate::{observer::Observer, random::Rng, stage::Stage};
use disk::{DirEntry, Disk, DiskSpace, File, OpenMode};
use inode::{FileChange, Inode};
use namespace::{NameTarget, Namespace};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, ErrorKind, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The active faults of a disk.
#[derive(Debug, Clone, Default)]
pub struct DiskFaults {
    /// The number of upcoming writes or syncs that fail.
    pub failing_writes: u32,
    /// The number of upcoming reads that fail.
    pub failing_reads: u32,
    /// The disk has no free space.
    pub full: bool,
    /// The maximum latency of an operation.
    pub max_latency: Duration,
    /// Syncs return without making anything durable. Used only to show that the durability checkers work.
    pub ignores_sync: bool,
}

/// The capacity of a simulated disk, in bytes.
const CAPACITY: u64 = 1 << 40;

struct DiskState {
    /// The machine's name, for the observer.
    name: String,
    boot: u64,
    rng: Rng,
    inodes: BTreeMap<u64, Inode>,
    next_inode: u64,
    names: Namespace,
    locks: BTreeSet<PathBuf>,
    faults: DiskFaults,
    /// If set, the disk stops just before a write-ahead log would sync a write that contains these bytes.
    stop_marker: Option<(Vec<u8>, Stage)>,
    stopped: bool,
    observer: Observer,
}

/// The contents of a disk at one moment.
pub struct DiskCopy {
    inodes: BTreeMap<u64, Inode>,
    names: Namespace,
}

/// A machine's disk. Cheap to clone; clones share the same disk.
#[derive(Clone)]
pub struct DiskDevice(Arc<Mutex<DiskState>>);

impl DiskDevice {
    /// An empty disk.
    pub fn new(name: &str, rng: Rng, observer: Observer) -> Self {
        Self(Arc::new(Mutex::new(DiskState {
            name: name.to_owned(),
            boot: 0,
            rng,
            inodes: BTreeMap::new(),
            next_inode: 0,
            names: Namespace::default(),
            locks: BTreeSet::new(),
            faults: DiskFaults::default(),
            stop_marker: None,
            stopped: false,
            observer,
        })))
    }

    /// Returns a handle for a new process.
    pub fn boot(&self) -> SimDisk {
        SimDisk { device: self.clone(), boot: self.0.lock().boot, is_inspector: false }
    }

    /// Returns a handle for the observer, whose reads neither fail nor consume injected faults.
    pub fn inspect(&self) -> SimDisk {
        SimDisk { is_inspector: true, ..self.boot() }
    }

    /// Kills the process, which invalidates its handles. Unsynced data stays in the page cache.
    pub fn kill(&self) {
        let mut state = self.0.lock();
        state.boot += 1;
        state.locks.clear();
        state.stopped = false;
    }

    /// Cuts the power: any part of the unsynced data may be lost.
    pub fn lose_power(&self) {
        self.kill();
        let state = &mut *self.0.lock();
        for inode in state.inodes.values_mut() {
            inode.lose_power(&mut state.rng);
        }
        state.names.lose_power(&mut state.rng);
        state.observer.disk_damaged();
        let linked = state.names.inodes();
        state.inodes.retain(|id, _| linked.contains(id));
    }

    /// Replaces the active faults.
    pub fn set_faults(&self, faults: DiskFaults) {
        self.0.lock().faults = faults;
    }

    /// Stops the disk when a write-ahead log is about to sync these bytes. This is needed because machines crash only
    /// between ticks, while a write and its sync happen within one tick. The stop counts as the given stage.
    pub fn stop_before_sync_of(&self, marker: Option<(Vec<u8>, Stage)>) {
        self.0.lock().stop_marker = marker;
    }

    /// Whether the disk has stopped before a sync, and its process has not crashed yet.
    pub fn has_stopped(&self) -> bool {
        self.0.lock().stopped
    }

    /// The active faults.
    pub fn faults(&self) -> DiskFaults {
        self.0.lock().faults.clone()
    }

    /// Whether a file exists, and would survive a power cut intact.
    pub fn is_durable(&self, path: &Path) -> bool {
        let state = self.0.lock();
        match state.names.synced(path) {
            Some(NameTarget::File(id)) => state.inodes.get(&id).is_some_and(Inode::is_synced),
            _ => false,
        }
    }

    /// Flips a random bit of a stored file. Returns whether it did.
    pub fn flip_bit(&self, path: &Path) -> bool {
        let state = &mut *self.0.lock();
        let Some(NameTarget::File(id)) = state.names.find(path) else { return false };
        state.observer.disk_damaged();
        let bit = state.rng.next();
        state.inodes.get_mut(&id).is_some_and(|inode| inode.flip_bit(bit))
    }

    /// Flips the first bit of a stored file. In a chunk, that bit is data, so no reader can miss the damage.
    pub fn flip_first_bit(&self, path: &Path) -> bool {
        let state = &mut *self.0.lock();
        let Some(NameTarget::File(id)) = state.names.find(path) else { return false };
        state.observer.disk_damaged();
        state.inodes.get_mut(&id).is_some_and(|inode| inode.flip_bit(0))
    }

    /// Removes a file durably, without notifying the observer.
    pub fn remove_silently(&self, path: &Path) -> bool {
        let names = &mut self.0.lock().names;
        let removed = names.remove(path).is_ok();
        path.parent().into_iter().for_each(|dir| names.sync(dir));
        removed
    }

    /// Whether both handles refer to the same disk.
    pub fn is_same_disk(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The inode number of a file. Hard links share it.
    pub fn inode(&self, path: &Path) -> Option<u64> {
        match self.0.lock().names.find(path) {
            Some(NameTarget::File(id)) => Some(id),
            _ => None,
        }
    }

    /// Permanently loses a directory and everything in it.
    pub fn lose(&self, dir: &Path) {
        let mut state = self.0.lock();
        state.names.lose(dir);
        state.observer.disk_damaged();
    }

    /// Copies the disk's contents.
    pub fn copy(&self) -> DiskCopy {
        let state = self.0.lock();
        let inodes = state.inodes.iter().map(|(id, inode)| (*id, inode.copy()));
        DiskCopy { inodes: inodes.collect(), names: state.names.copy() }
    }

    /// Rolls the disk back to a copy. No process may be running.
    pub fn restore(&self, copy: &DiskCopy) {
        let mut state = self.0.lock();
        state.inodes = copy.inodes.iter().map(|(id, inode)| (*id, inode.copy())).collect();
        state.names = copy.names.copy();
    }

    /// Lists the files below a directory, recursively.
    pub fn files(&self, dir: &Path) -> Vec<PathBuf> {
        self.0.lock().names.files(dir)
    }
}

/// One process's handle to a disk.
#[derive(Clone)]
pub struct SimDisk {
    device: DiskDevice,
    boot: u64,
    is_inspector: bool,
}

impl SimDisk {
    fn state(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.device.0.lock();
        if state.boot == self.boot && !state.stopped {
            return Ok(state);
        }
        Err(io::Error::other("the process is dead"))
    }

    /// Begins a modifying operation: records it, and fails it if a fault is pending.
    fn begin_write(&self, operation: &str, path: &Path) -> io::Result<MutexGuard<'_, DiskState>> {
        let mut state = self.state()?;
        state.observer.note(format_args!("{} {operation} {}", state.name, path.display()));
        if state.faults.failing_writes > 0 {
            state.faults.failing_writes -= 1;
            return Err(io::Error::from_raw_os_error(EIO));
        }
        Ok(state)
    }

    fn rename_in(
        &self,
        mut state: MutexGuard<'_, DiskState>,
        from: &Path,
        to: &Path,
    ) -> io::Result<()> {
        state.names.rename(from, to)?;
        let (observer, name) = (state.observer.clone(), state.name.clone());
        drop(state);
        if to.parent().is_some_and(|dir| dir.ends_with("trash")) {
            observer.file_removed(&name, from);
        }
        observer.file_renamed(&self.device, from, to);
        Ok(())
    }

    /// Looks up a path, and notifies the observer if a process finds it missing.
    fn find(&self, state: MutexGuard<'_, DiskState>, path: &Path) -> Option<NameTarget> {
        let target = state.names.find(path);
        if target.is_none() && !self.is_inspector {
            let (observer, name) = (state.observer.clone(), state.name.clone());
            drop(state);
            observer.file_missed(&name, path);
        }
        target
    }

    fn begin_read(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let mut state = self.state()?;
        if state.faults.failing_reads > 0 && !self.is_inspector {
            state.faults.failing_reads -= 1;
            return Err(io::Error::from_raw_os_error(EIO));
        }
        Ok(state)
    }
}

const EIO: i32 = 5;
const ENOSPC: i32 = 28;

struct Handle {
    disk: SimDisk,
    inode: u64,
    path: PathBuf,
}

impl Handle {
    fn change(&self, operation: &str, change: FileChange) -> io::Result<()> {
        let mut state = self.disk.begin_write(operation, &self.path)?;
        let full = state.faults.full;
        // An unlinked file stays usable through its open handles.
        let inode = state.inodes.entry(self.inode).or_default();
        if full && inode.needs_space(&change) {
            return Err(io::Error::from_raw_os_error(ENOSPC));
        }
        inode.change(change);
        Ok(())
    }
}

impl File for Handle {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let state = self.disk.begin_read()?;
        Ok(state.inodes.get(&self.inode).map_or(0, |inode| inode.read(buf, offset)))
    }

    fn write_all_at(&self, bufs: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        let slices: Vec<&[u8]> = bufs.iter().map(|slice| &**slice).collect();
        self.change("write", FileChange::Write(offset, slices.concat()))
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.begin_write("sync", &self.path)?;
        if let Some((marker, stage)) = state.stop_marker.clone()
            && self.path.extension().is_some_and(|extension| extension == "wal")
            && state.inodes.get(&self.inode).is_some_and(|inode| inode.has_unsynced(&marker))
        {
            state.stopped = true;
            state.observer.reach(stage);
            return Err(io::Error::from_raw_os_error(EIO));
        }
        if !state.faults.ignores_sync {
            state.inodes.entry(self.inode).or_default().sync();
        }
        Ok(())
    }

    fn start_writeback(&self, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        self.change("allocate", FileChange::Length(len))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.change("cut", FileChange::Length(len))
    }

    fn len(&self) -> io::Result<u64> {
        let state = self.disk.state()?;
        Ok(state.inodes.get(&self.inode).map_or(0, Inode::len))
    }
}

impl Disk for SimDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let inode = match mode {
            OpenMode::Read | OpenMode::ReadWrite => match self.find(self.begin_read()?, path) {
                Some(NameTarget::File(inode)) => inode,
                Some(NameTarget::Directory) => return Err(ErrorKind::IsADirectory.into()),
                None => return Err(ErrorKind::NotFound.into()),
            },
            OpenMode::CreateNew => {
                let mut state = self.begin_write("create", path)?;
                if state.faults.full {
                    return Err(io::Error::from_raw_os_error(ENOSPC));
                }
                let inode = state.next_inode;
                state.names.create(path, NameTarget::File(inode))?;
                state.next_inode += 1;
                state.inodes.insert(inode, Inode::default());
                inode
            }
        };
        Ok(Arc::new(Handle { disk: self.clone(), inode, path: path.to_owned() }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.rename_in(self.begin_write("rename", to)?, from, to)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        let state = self.begin_write("rename", to)?;
        if state.names.find(to).is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.rename_in(state, from, to)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.begin_write("link", to)?;
        let node = state.names.find(from).ok_or(ErrorKind::NotFound)?;
        state.names.create(to, node)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin_write("remove", path)?;
        state.names.remove(path)?;
        let (observer, name) = (state.observer.clone(), state.name.clone());
        drop(state);
        observer.file_removed(&name, path);
        Ok(())
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.begin_write("mkdir", path)?.names.create_dir(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.begin_write("mkdir", path)?.names.create_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin_write("syncdir", path)?;
        if !state.faults.ignores_sync {
            state.names.sync(path);
        }
        Ok(())
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.begin_read()?;
        let entries = state.names.entries(path).ok_or(ErrorKind::NotFound)?;
        Ok(entries
            .map(|(name, node)| DirEntry {
                name: name.clone(),
                is_dir: *node == NameTarget::Directory,
            })
            .collect())
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(self.find(self.state()?, path).is_some())
    }

    fn space(&self, _: &Path) -> io::Result<DiskSpace> {
        let free = if self.state()?.faults.full { 0 } else { CAPACITY / 2 };
        Ok(DiskSpace { total: CAPACITY, free, read_only: false, inodes: None })
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        let mut state = self.state()?;
        if !state.locks.insert(path.to_owned()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        drop(state);
        Ok(Box::new(Lock { disk: self.clone(), path: path.to_owned() }))
    }

    fn blocks(&self) -> bool {
        false
    }

    fn delay(&self) -> Duration {
        let Ok(mut state) = self.state() else { return Duration::ZERO };
        let max_micros = state.faults.max_latency.as_micros() as u64;
        Duration::from_micros(state.rng.below(max_micros))
    }
}

struct Lock {
    disk: SimDisk,
    path: PathBuf,
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Ok(mut state) = self.disk.state() {
            state.locks.remove(&self.path);
        }
    }
}
