//! A wrapper of the real disk, whose free space a test controls, and whose writes a test can block.

use disk::{DirEntry, Disk, DiskSpace, File, OpenMode, OsDisk};
use parking_lot::{Condvar, Mutex};
use std::{
    io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

/// The free bytes that all clones of a disk report: the real ones until a test sets them.
#[derive(Clone)]
pub(super) struct FreeSpaceControl {
    bytes: Arc<AtomicU64>,
    is_over_quota: Arc<AtomicBool>,
    fails_writes: Arc<AtomicBool>,
}

impl Default for FreeSpaceControl {
    fn default() -> Self {
        Self {
            bytes: Arc::new(u64::MAX.into()),
            is_over_quota: Arc::default(),
            fails_writes: Arc::default(),
        }
    }
}

impl FreeSpaceControl {
    pub(super) fn set(&self, bytes: u64) {
        self.bytes.store(bytes, Ordering::SeqCst);
    }

    /// Makes every allocation fail, regardless of free space.
    pub(super) fn set_over_quota(&self, is_over: bool) {
        self.is_over_quota.store(is_over, Ordering::SeqCst);
    }

    /// Makes every write fail for lack of space, as a btrfs can while it still reports free bytes.
    pub(super) fn set_fails_writes(&self, fails: bool) {
        self.fails_writes.store(fails, Ordering::SeqCst);
    }
}

/// Blocks writes, as a frozen file system does. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct WriteGate {
    is_shut: Arc<Mutex<bool>>,
    opened: Arc<Condvar>,
    sync_delay: Arc<Mutex<Duration>>,
}

impl WriteGate {
    /// Blocks all writes until the returned guard is dropped.
    pub(super) fn shut(&self) -> GateGuard {
        *self.is_shut.lock() = true;
        GateGuard { gate: self.clone() }
    }

    pub(super) fn delay_syncs(&self, delay: Duration) {
        *self.sync_delay.lock() = delay;
    }

    fn pass(&self) {
        self.opened.wait_while(&mut self.is_shut.lock(), |shut| *shut);
    }
}

/// Opens its gate when it is dropped.
pub(super) struct GateGuard {
    gate: WriteGate,
}

impl Drop for GateGuard {
    fn drop(&mut self) {
        *self.gate.is_shut.lock() = false;
        self.gate.opened.notify_all();
    }
}

/// The disk of one node.
pub(super) struct NodeDisk {
    pub(super) free: FreeSpaceControl,
    pub(super) gate: WriteGate,
}

impl Disk for NodeDisk {
    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        let space = OsDisk.space(path)?;
        match self.free.bytes.load(Ordering::SeqCst) {
            u64::MAX => Ok(space),
            free => Ok(DiskSpace { free, ..space }),
        }
    }
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        if mode == OpenMode::CreateNew {
            self.gate.pass();
        }
        let (file, gate) = (OsDisk.open(path, mode)?, self.gate.clone());
        Ok(Arc::new(NodeFile { file, gate, free: self.free.clone() }))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.rename(from, to)
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.rename_new(from, to)
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.hard_link(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.remove_file(path)
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.create_dir(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.create_dir_all(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.gate.pass();
        OsDisk.sync_dir(path)
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        OsDisk.read_dir(path)
    }
    fn file_size(&self, path: &Path) -> io::Result<disk::FileSize> {
        OsDisk.file_size(path)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        OsDisk.exists(path)
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        OsDisk.lock(path)
    }
    fn copies_on_write(&self, _path: &Path) -> bool {
        self.free.fails_writes.load(Ordering::SeqCst)
    }
    fn blocks(&self) -> bool {
        true
    }
}

struct NodeFile {
    file: Arc<dyn File>,
    free: FreeSpaceControl,
    gate: WriteGate,
}

impl File for NodeFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(buf, offset)
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.gate.pass();
        if self.free.fails_writes.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.file.write_all_at(bufs, offset)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.gate.pass();
        let delay = *self.gate.sync_delay.lock();
        std::thread::sleep(delay);
        self.file.sync_data()
    }
    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        self.file.start_writeback(offset, len)
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.gate.pass();
        if self.free.is_over_quota.load(Ordering::SeqCst) {
            return Err(io::ErrorKind::QuotaExceeded.into());
        }
        self.file.allocate(len)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.gate.pass();
        self.file.set_len(len)
    }
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}
