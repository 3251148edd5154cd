//! An in-memory file system that tracks what was synced. A power cut keeps a random part of the rest, and operations
//! can be made to fail.

use super::Rng;
use disk::{DirEntry, Disk, DiskSpace, File, OpenMode};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// A change of a file that is not synced.
#[derive(Clone)]
enum Change {
    Write(u64, Vec<u8>),
    Length(u64),
}

#[derive(Default, Clone)]
struct Inode {
    current: Vec<u8>,
    durable: Vec<u8>,
    unsynced: Vec<Change>,
}

#[derive(Default)]
pub struct DiskState {
    inodes: Vec<Inode>,
    names: BTreeMap<PathBuf, usize>,
    durable_names: BTreeMap<PathBuf, usize>,
    /// Changes of names that are not synced, oldest first.
    unsynced_names: Vec<(PathBuf, Option<usize>)>,
    locks: BTreeSet<(u64, PathBuf)>,
    boots: u64,
    /// The number of changes until the power fails. The last one triggers the failure.
    pub changes_left: Option<u64>,
    /// Every write, or every sync, fails from now on.
    pub fail_writes: bool,
    pub fail_syncs: bool,
    pub syncs: u64,
    pub free: u64,
    /// The maximum size of a file allocation, even if more space is free.
    pub quota: Option<u64>,
}

/// The disk. Clones share its state.
#[derive(Clone, Default)]
pub struct FaultDisk {
    state: Arc<Mutex<DiskState>>,
    /// The duration of a sync. Unless it is zero, the disk counts as blocking.
    sync_time: Duration,
}

struct Handle {
    disk: FaultDisk,
    inode: usize,
    path: PathBuf,
}

struct Lock(FaultDisk, (u64, PathBuf));

impl Drop for Lock {
    fn drop(&mut self) {
        self.0.state().locks.remove(&self.1);
    }
}

fn apply(bytes: &mut Vec<u8>, change: &Change) {
    match change {
        Change::Length(length) => bytes.resize(*length as usize, 0),
        Change::Write(offset, data) => {
            let end = *offset as usize + data.len();
            if bytes.len() < end {
                bytes.resize(end, 0);
            }
            bytes[*offset as usize..end].copy_from_slice(data);
        }
    }
}

impl DiskState {
    /// Counts a change towards the power cut. If this returns an error, the change still remains among the unsynced
    /// ones.
    fn count_change(&mut self) -> Result<()> {
        match &mut self.changes_left {
            Some(0) => Err(Error::other("the power is off")),
            Some(left) => {
                *left -= 1;
                if *left == 0 { Err(Error::other("the power went off")) } else { Ok(()) }
            }
            None => Ok(()),
        }
    }

    fn is_off(&self) -> bool {
        self.changes_left == Some(0)
    }

    fn set_name(&mut self, path: &Path, inode: Option<usize>) {
        match inode {
            Some(inode) => self.names.insert(path.into(), inode),
            None => self.names.remove(path),
        };
        self.unsynced_names.push((path.into(), inode));
    }

    /// Cuts the power and restores it. A random part of the unsynced changes survives.
    pub fn power_cut(&mut self, rng: &mut Rng) {
        for inode in &mut self.inodes {
            for change in std::mem::take(&mut inode.unsynced) {
                apply_surviving_part(&mut inode.durable, &change, rng);
            }
            inode.current = inode.durable.clone();
        }
        let mut paths_with_lost_change = BTreeSet::new();
        for (path, inode) in std::mem::take(&mut self.unsynced_names) {
            // A prefix of each name's changes survives, independently of other names.
            if paths_with_lost_change.contains(&path) || rng.chance(2) {
                paths_with_lost_change.insert(path);
                continue;
            }
            match inode {
                Some(inode) => self.durable_names.insert(path, inode),
                None => self.durable_names.remove(&path),
            };
        }
        self.names = self.durable_names.clone();
        self.locks.clear();
        self.boots += 1;
        self.changes_left = None;
    }
}

/// Applies the part of a change that survives a power cut: all, nothing, a prefix, or any of its
/// sectors.
fn apply_surviving_part(durable: &mut Vec<u8>, change: &Change, rng: &mut Rng) {
    let Change::Write(offset, data) = change else {
        if rng.chance(2) {
            apply(durable, change);
        }
        return;
    };
    match rng.below(4) {
        0 => {}
        1 => apply(durable, change),
        2 => {
            let kept = rng.below(data.len() as u64 + 1) as usize;
            apply(durable, &Change::Write(*offset, data[..kept].to_vec()));
        }
        _ => {
            let mut at = 0;
            while at < data.len() {
                let sector = 512 - (*offset as usize + at) % 512;
                let end = (at + sector).min(data.len());
                if rng.chance(2) {
                    let part = Change::Write(offset + at as u64, data[at..end].to_vec());
                    apply(durable, &part);
                }
                at = end;
            }
        }
    }
}

impl FaultDisk {
    /// A disk whose syncs take time.
    pub fn slow(sync_time: Duration) -> FaultDisk {
        FaultDisk { sync_time, ..FaultDisk::default() }
    }

    pub fn state(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock().unwrap()
    }

    /// The segments in order, with their content.
    pub fn segments(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let state = self.state();
        let names = state.names.iter().filter(|(path, _)| path.extension().is_some());
        names.map(|(path, inode)| (path.clone(), state.inodes[*inode].current.clone())).collect()
    }

    /// Replaces a file's content, durably.
    pub fn overwrite(&self, path: &Path, bytes: Vec<u8>) {
        let mut state = self.state();
        let inode = state.names[path];
        state.inodes[inode] =
            Inode { current: bytes.clone(), durable: bytes, unsynced: Vec::new() };
    }

    /// Removes a file, durably.
    pub fn destroy(&self, path: &Path) {
        let mut state = self.state();
        state.names.remove(path);
        state.durable_names.remove(path);
    }
}

impl Handle {
    fn change(&self, change: Change) -> Result<()> {
        let mut state = self.disk.state();
        if state.is_off() {
            return state.count_change();
        }
        let inode = &mut state.inodes[self.inode];
        apply(&mut inode.current, &change);
        inode.unsynced.push(change);
        if state.fail_writes {
            return Err(ErrorKind::StorageFull.into());
        }
        state.count_change()
    }
}

impl File for Handle {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> Result<usize> {
        let state = self.disk.state();
        let bytes = &state.inodes[self.inode].current;
        let start = (offset as usize).min(bytes.len());
        let count = buf.len().min(bytes.len() - start);
        buf[..count].copy_from_slice(&bytes[start..start + count]);
        Ok(count)
    }

    fn write_all_at(&self, bufs: &[IoSlice<'_>], offset: u64) -> Result<()> {
        self.change(Change::Write(offset, bufs.iter().flat_map(|b| b.to_vec()).collect()))
    }

    fn sync_data(&self) -> Result<()> {
        if !self.disk.sync_time.is_zero() {
            std::thread::sleep(self.disk.sync_time);
        }
        let mut state = self.disk.state();
        state.count_change()?;
        if state.fail_syncs {
            return Err(Error::other("the disk is broken"));
        }
        state.syncs += 1;
        let inode = &mut state.inodes[self.inode];
        inode.durable = inode.current.clone();
        inode.unsynced.clear();
        Ok(())
    }

    fn start_writeback(&self, _: u64, _: u64) -> Result<()> {
        Ok(())
    }

    fn allocate(&self, len: u64) -> Result<()> {
        if self.disk.state().quota.is_some_and(|limit| len > limit) {
            return Err(ErrorKind::QuotaExceeded.into());
        }
        self.change(Change::Length(len))
    }

    fn set_len(&self, len: u64) -> Result<()> {
        self.change(Change::Length(len))
    }

    fn len(&self) -> Result<u64> {
        let _ = &self.path;
        Ok(self.disk.state().inodes[self.inode].current.len() as u64)
    }
}

impl Disk for FaultDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> Result<Arc<dyn File>> {
        let mut state = self.state();
        let inode = match (state.names.get(path).copied(), mode) {
            (Some(_), OpenMode::CreateNew) => return Err(ErrorKind::AlreadyExists.into()),
            (None, OpenMode::Read | OpenMode::ReadWrite) => return Err(ErrorKind::NotFound.into()),
            (Some(inode), _) => inode,
            (None, OpenMode::CreateNew) => {
                if state.is_off() {
                    state.count_change()?;
                }
                let inode = state.inodes.len();
                state.inodes.push(Inode::default());
                state.set_name(path, Some(inode));
                state.count_change()?;
                inode
            }
        };
        Ok(Arc::new(Handle { disk: self.clone(), inode, path: path.into() }))
    }

    fn rename(&self, _: &Path, _: &Path) -> Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn rename_new(&self, _: &Path, _: &Path) -> Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn hard_link(&self, _: &Path, _: &Path) -> Result<()> {
        Err(ErrorKind::Unsupported.into())
    }

    fn remove_file(&self, path: &Path) -> Result<()> {
        let mut state = self.state();
        if state.is_off() {
            return state.count_change();
        }
        if !state.names.contains_key(path) {
            return Err(ErrorKind::NotFound.into());
        }
        state.set_name(path, None);
        state.count_change()
    }

    fn create_dir_all(&self, _: &Path) -> Result<()> {
        Ok(())
    }

    fn sync_dir(&self, _: &Path) -> Result<()> {
        let mut state = self.state();
        state.count_change()?;
        if state.fail_syncs {
            return Err(Error::other("the disk is broken"));
        }
        state.durable_names = state.names.clone();
        state.unsynced_names.clear();
        Ok(())
    }

    fn read_dir(&self, dir: &Path) -> Result<Vec<DirEntry>> {
        let state = self.state();
        let names = state.names.keys().filter(|path| path.parent() == Some(dir));
        let entry = |path: &PathBuf| DirEntry {
            name: path.file_name().unwrap().to_str().unwrap().into(),
            is_dir: false,
        };
        Ok(names.map(entry).collect())
    }

    fn exists(&self, path: &Path) -> Result<bool> {
        Ok(self.state().names.contains_key(path))
    }

    fn space(&self, _: &Path) -> Result<DiskSpace> {
        Ok(DiskSpace { total: 1 << 40, free: self.state().free, read_only: false, inodes: None })
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn Send + Sync>> {
        let mut state = self.state();
        let key = (state.boots, path.to_path_buf());
        if !state.locks.insert(key.clone()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        drop(state);
        Ok(Box::new(Lock(self.clone(), key)))
    }

    fn blocks(&self) -> bool {
        !self.sync_time.is_zero()
    }
}
