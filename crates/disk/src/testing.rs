//! A disk in memory that loses unsynced data in a power cut, and fails on demand.
//!
//! A [`DiskDevice`] is a machine's disk, and outlives its processes. Each process gets a [`SimDisk`], a handle that is
//! valid only until the process dies. That way, values dropped with the process, such as the guard of a temporary file,
//! cannot clean up after a crash.

mod inode;
mod namespace;
mod random;
#[cfg(test)]
mod tests;

pub use random::Rng;

use crate::{DirEntry, Disk, DiskSpace, File, OpenMode};
use inode::{FileChange, Inode};
use namespace::{NameTarget, Namespace};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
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
    /// Every sync fails.
    pub syncs_fail: bool,
    /// Every change of a file takes effect, but reports a full disk.
    pub writes_land_and_fail: bool,
    /// The number of changes and syncs until the power fails. All later ones fail; reads still work.
    pub changes_left: Option<u64>,
    /// The disk has no free space.
    pub full: bool,
    /// The free bytes to report, instead of half the capacity. No write fails because of them.
    pub free: Option<u64>,
    /// The largest allocation that succeeds.
    pub quota: Option<u64>,
    /// The maximum latency of an operation.
    pub max_latency: Duration,
    /// How long the sync of a file blocks its thread, in real time.
    pub sync_time: Duration,
    /// A rename changes its two directories independently, so a sync of one does not cover the other.
    pub splits_renames: bool,
    /// Syncs return without making anything durable. Used only to show that the durability checkers work.
    pub ignores_sync: bool,
}

/// Which unsynced changes survive a power cut.
#[derive(Debug, Clone, Copy)]
pub struct SurvivingChanges {
    /// Created, renamed and removed names.
    pub names: bool,
    /// File data.
    pub data: bool,
}

/// Is told what happens on a disk. Only `changing` and `damaged` are called while the disk is locked.
pub trait DiskWatcher: Send + Sync {
    /// A process begins a change or a sync.
    fn changing(&self, _operation: &str, _path: &Path) {}
    /// The disk has lost power or data.
    fn damaged(&self) {}
    /// A process has removed a file.
    fn removed(&self, _path: &Path) {}
    /// A process has renamed a file or a directory.
    fn renamed(&self, _device: &DiskDevice, _from: &Path, _to: &Path) {}
    /// A process has looked for a path that does not exist.
    fn missed(&self, _path: &Path) {}
}

struct Unwatched;

impl DiskWatcher for Unwatched {}

/// Stops a disk just before a write-ahead log would sync a write that contains `marker`.
pub struct SyncStop {
    /// The bytes to wait for.
    pub marker: Vec<u8>,
    /// Called at the stop, while the disk is locked.
    pub on_stop: Box<dyn Fn() + Send>,
}

/// The capacity of a simulated disk, in bytes.
const CAPACITY: u64 = 1 << 40;

struct DiskState {
    boot: u64,
    rng: Rng,
    inodes: BTreeMap<u64, Inode>,
    next_inode: u64,
    names: Namespace,
    locks: BTreeSet<PathBuf>,
    faults: DiskFaults,
    sync_stop: Option<SyncStop>,
    stopped: bool,
    /// Whether an operation has failed for lack of power since the last start.
    is_power_cut: bool,
    file_syncs: u64,
    watcher: Arc<dyn DiskWatcher>,
}

impl DiskState {
    /// Ends a power cut, in which the names lose the changes that `is_lost` picks.
    fn restore_power(&mut self, mut is_lost: impl FnMut(&mut Rng) -> bool) {
        self.names.lose_power(|| is_lost(&mut self.rng));
        self.watcher.damaged();
        let linked = self.names.inodes();
        self.inodes.retain(|id, _| linked.contains(id));
    }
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
    /// An empty disk. `rng` decides what a power cut leaves, the latencies, and which bits flip.
    pub fn new(rng: Rng) -> Self {
        Self::watched(rng, Arc::new(Unwatched))
    }

    /// An empty disk that reports to `watcher`.
    pub fn watched(rng: Rng, watcher: Arc<dyn DiskWatcher>) -> Self {
        Self(Arc::new(Mutex::new(DiskState {
            boot: 0,
            rng,
            inodes: BTreeMap::new(),
            next_inode: 0,
            names: Namespace::default(),
            locks: BTreeSet::new(),
            faults: DiskFaults::default(),
            sync_stop: None,
            stopped: false,
            is_power_cut: false,
            file_syncs: 0,
            watcher,
        })))
    }

    /// Returns a handle for a new process.
    pub fn boot(&self) -> SimDisk {
        SimDisk { device: self.clone(), boot: self.0.lock().boot, is_inspector: false }
    }

    /// Returns a handle for a checker, whose reads neither fail nor consume injected faults.
    pub fn inspect(&self) -> SimDisk {
        SimDisk { is_inspector: true, ..self.boot() }
    }

    /// Kills the process, which invalidates its handles. Unsynced data stays in the page cache.
    pub fn kill(&self) {
        let mut state = self.0.lock();
        state.boot += 1;
        state.locks.clear();
        state.stopped = false;
        state.is_power_cut = false;
        state.faults.changes_left = None;
    }

    /// Cuts the power: any part of the unsynced data may be lost.
    pub fn lose_power(&self) {
        self.kill();
        let state = &mut *self.0.lock();
        for inode in state.inodes.values_mut() {
            inode.lose_power(&mut state.rng);
        }
        state.restore_power(|rng| rng.one_in(2));
    }

    /// Cuts the power, with a chosen outcome.
    pub fn lose_power_keeping(&self, survives: SurvivingChanges) {
        self.kill();
        let state = &mut *self.0.lock();
        let settle = if survives.data { Inode::sync } else { Inode::discard_unsynced };
        state.inodes.values_mut().for_each(settle);
        state.restore_power(|_| !survives.names);
    }

    /// Whether an operation has failed because of [`DiskFaults::changes_left`].
    pub fn is_power_cut(&self) -> bool {
        self.0.lock().is_power_cut
    }

    /// The number of successful syncs of files.
    pub fn file_syncs(&self) -> u64 {
        self.0.lock().file_syncs
    }

    /// The active faults, to change some. The disk is locked meanwhile.
    pub fn faults_mut(&self) -> MappedMutexGuard<'_, DiskFaults> {
        MutexGuard::map(self.0.lock(), |state| &mut state.faults)
    }

    /// Replaces the active faults.
    pub fn set_faults(&self, faults: DiskFaults) {
        self.0.lock().faults = faults;
    }

    /// Sets or clears the stop. The simulation needs it because machines crash only between ticks, while a write and
    /// its sync happen within one tick.
    pub fn stop_before_sync(&self, stop: Option<SyncStop>) {
        self.0.lock().sync_stop = stop;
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
        state.watcher.damaged();
        let bit = state.rng.next();
        state.inodes.get_mut(&id).is_some_and(|inode| inode.flip_bit(bit))
    }

    /// Flips the first bit of a stored file. In a chunk, that bit is data, so no reader can miss the damage.
    pub fn flip_first_bit(&self, path: &Path) -> bool {
        let state = &mut *self.0.lock();
        let Some(NameTarget::File(id)) = state.names.find(path) else { return false };
        state.watcher.damaged();
        state.inodes.get_mut(&id).is_some_and(|inode| inode.flip_bit(0))
    }

    /// Replaces a file's bytes durably, without notifying the watcher. Returns whether the file exists.
    pub fn overwrite_silently(&self, path: &Path, bytes: Vec<u8>) -> bool {
        let Some(id) = self.inode(path) else { return false };
        self.0.lock().inodes.insert(id, Inode::with_bytes(bytes));
        true
    }

    /// Removes a file durably, without notifying the watcher.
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
        state.watcher.damaged();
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
        state.watcher.changing(operation, path);
        match state.faults.changes_left {
            Some(0) => {
                state.is_power_cut = true;
                return Err(io::Error::other("the power is off"));
            }
            left => state.faults.changes_left = left.map(|left| left - 1),
        }
        if state.faults.failing_writes > 0 {
            state.faults.failing_writes -= 1;
            return Err(io::Error::from_raw_os_error(EIO));
        }
        Ok(state)
    }

    fn begin_sync(&self, operation: &str, path: &Path) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.begin_write(operation, path)?;
        if state.faults.syncs_fail {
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
        let is_atomic = !state.faults.splits_renames;
        state.names.rename(from, to, is_atomic)?;
        unlock(state).renamed(&self.device, from, to);
        Ok(())
    }

    /// Looks up a path, and notifies the watcher if a process finds it missing.
    fn find(&self, state: MutexGuard<'_, DiskState>, path: &Path) -> Option<NameTarget> {
        let target = state.names.find(path);
        if target.is_none() && !self.is_inspector {
            unlock(state).missed(path);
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

/// Returns the watcher, which may then read the disk.
fn unlock(state: MutexGuard<'_, DiskState>) -> Arc<dyn DiskWatcher> {
    state.watcher.clone()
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
        let DiskFaults { full, writes_land_and_fail, .. } = state.faults;
        // An unlinked file stays usable through its open handles.
        let inode = state.inodes.entry(self.inode).or_default();
        if full && inode.needs_space(&change) {
            return Err(io::Error::from_raw_os_error(ENOSPC));
        }
        inode.change(change);
        if writes_land_and_fail {
            return Err(io::Error::from_raw_os_error(ENOSPC));
        }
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
        let sync_time = self.disk.state()?.faults.sync_time;
        if !sync_time.is_zero() {
            std::thread::sleep(sync_time);
        }
        let state = &mut *self.disk.begin_sync("sync", &self.path)?;
        if let Some(stop) = &state.sync_stop
            && self.path.extension().is_some_and(|extension| extension == "wal")
            && state.inodes.get(&self.inode).is_some_and(|inode| inode.has_unsynced(&stop.marker))
        {
            state.stopped = true;
            (stop.on_stop)();
            return Err(io::Error::from_raw_os_error(EIO));
        }
        if !state.faults.ignores_sync {
            state.inodes.entry(self.inode).or_default().sync();
        }
        state.file_syncs += 1;
        Ok(())
    }

    fn start_writeback(&self, _: u64, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        let quota = self.disk.state()?.faults.quota;
        if quota.is_some_and(|quota| len > quota) {
            return Err(ErrorKind::QuotaExceeded.into());
        }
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
        unlock(state).removed(path);
        Ok(())
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.begin_write("mkdir", path)?.names.create_dir(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.begin_write("mkdir", path)?.names.create_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin_sync("syncdir", path)?;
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
        let state = self.state()?;
        let free = if state.faults.full { 0 } else { state.faults.free.unwrap_or(CAPACITY / 2) };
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
        !self.device.0.lock().faults.sync_time.is_zero()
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
