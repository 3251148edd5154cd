//! A disk in memory that loses unsynced data in a power cut, and fails on demand.
//!
//! A [`DiskDevice`] is a machine's disk, and outlives its processes. Each process gets a [`SimDisk`], a handle that is
//! valid only until the process dies. That way, values dropped with the process, such as the guard of a temporary file,
//! cannot clean up after a crash.

mod inode;
mod namespace;
mod process;
mod random;
#[cfg(test)]
mod tests;

pub use process::SimDisk;
pub use random::Rng;

use inode::Inode;
use namespace::{NameTarget, Namespace};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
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
    /// Every write needs new blocks, and so fails on a full disk.
    pub copies_on_write: bool,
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
    spins: bool,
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
            spins: false,
            is_power_cut: false,
            file_syncs: 0,
            watcher,
        })))
    }

    /// Whether the disk reports that it is a hard disk, and can sync all its files at once.
    pub fn set_spins(&self, spins: bool) {
        self.0.lock().spins = spins;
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

    /// The bytes of a file that are certain to survive a power cut.
    pub fn synced_bytes(&self, path: &Path) -> Option<Vec<u8>> {
        let state = self.0.lock();
        let NameTarget::File(id) = state.names.synced(path)? else { return None };
        Some(state.inodes.get(&id)?.synced_bytes())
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
