//! A simulated disk as one process sees it: the operations of [`Disk`] and [`File`], which obey the active faults.

use super::{
    DiskDevice, DiskFaults, DiskState, DiskWatcher,
    inode::{FileChange, Inode},
    namespace::NameTarget,
};
use crate::{DirEntry, Disk, DiskHardware, DiskSpace, File, OpenMode};
use parking_lot::MutexGuard;
use std::{
    io::{self, ErrorKind, IoSlice},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The capacity of a simulated disk, in bytes.
const CAPACITY: u64 = 1 << 40;

/// One process's handle to a disk.
#[derive(Clone)]
pub struct SimDisk {
    pub(super) device: DiskDevice,
    pub(super) boot: u64,
    pub(super) is_inspector: bool,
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
        let DiskFaults { full, copies_on_write, writes_land_and_fail, .. } = state.faults;
        // An unlinked file stays usable through its open handles.
        let inode = state.inodes.entry(self.inode).or_default();
        if full && (copies_on_write || inode.needs_space(&change)) {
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

    fn sync_file_system(&self) -> io::Result<()> {
        let mut state = self.disk.begin_sync("syncfs", &self.path)?;
        if !state.faults.ignores_sync {
            state.inodes.values_mut().for_each(Inode::sync);
            state.names.sync_all();
        }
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

    fn copies_on_write(&self, _: &Path) -> bool {
        self.state().is_ok_and(|state| state.faults.copies_on_write)
    }

    fn can_sync_file_system(&self, _: &Path) -> bool {
        self.state().is_ok_and(|state| state.spins)
    }

    fn hardware(&self, path: &Path) -> DiskHardware {
        let spins = self.can_sync_file_system(path).then_some(true);
        DiskHardware { spins, ..DiskHardware::default() }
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
