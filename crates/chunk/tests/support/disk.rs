//! The machine's disk, with faults on demand.

use disk::{
    DirEntry, Disk, DiskHardware, DiskSpace, File, FileSize, InodeCounts, OpenMode, OsDisk,
};
use parking_lot::Mutex;
use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

/// An operation that can be made to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskCall {
    Open,
    Read,
    Write,
    SyncData,
    SyncDir,
    Rename,
    Link,
    Space,
}

const CALLS: usize = 8;
pub const EIO: i32 = 5;
pub const ENOMEM: i32 = 12;
pub const EMFILE: i32 = 24;
pub const ENOSPC: i32 = 28;
pub const EMLINK: i32 = 31;
pub const EDQUOT: i32 = 122;

/// A disk whose calls fail with the errno that a test sets.
#[derive(Default)]
pub struct FaultyDisk {
    faults: Arc<[AtomicU64; CALLS]>,
    /// The free bytes to report, unless 0.
    pub free: AtomicU64,
    /// The free inodes to report, of 10,000; no limit if `None`.
    pub inodes: Mutex<Option<u64>>,
    /// Whether to report a read-only file system.
    pub read_only: AtomicBool,
    /// Lookups and locks below this path hang until it is reset to `None`.
    pub hanging_path: Mutex<Option<PathBuf>>,
    /// Directory syncs so far.
    pub dir_syncs: AtomicU64,
    /// How many bytes at the start of each file are in the page cache. With 0, no path is cached either.
    pub cached_bytes: AtomicU64,
    /// The ranges that were prefetched, of any file.
    pub prefetched: Arc<Mutex<Vec<Range<u64>>>>,
    /// Whether to report a hard disk; `None` for an unknown device.
    pub spins: Mutex<Option<bool>>,
}

impl FaultyDisk {
    /// Makes a call fail from now on; errno 0 makes it work again.
    pub fn fail(&self, call: DiskCall, errno: i32) {
        self.faults[call as usize].store(errno as u64, Ordering::SeqCst);
    }

    fn check(&self, call: DiskCall) -> io::Result<()> {
        check(&self.faults, call)
    }

    fn wrap(&self, file: Arc<dyn File>, cached_bytes: u64) -> FaultyFile {
        let (faults, prefetched) = (self.faults.clone(), self.prefetched.clone());
        FaultyFile { file, faults, cached_bytes, prefetched }
    }

    fn wait_if_hung(&self, path: &Path) {
        while self.hanging_path.lock().as_ref().is_some_and(|hangs| path.starts_with(hangs)) {
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

/// A pseudo errno: the call blocks until another errno is set.
pub const HANG: i32 = i32::MAX;

fn check(faults: &[AtomicU64; CALLS], call: DiskCall) -> io::Result<()> {
    let fault = &faults[call as usize];
    while fault.load(Ordering::SeqCst) == HANG as u64 {
        std::thread::sleep(Duration::from_millis(5));
    }
    match fault.load(Ordering::SeqCst) {
        0 => Ok(()),
        errno => Err(io::Error::from_raw_os_error(errno as i32)),
    }
}

struct FaultyFile {
    file: Arc<dyn File>,
    faults: Arc<[AtomicU64; CALLS]>,
    cached_bytes: u64,
    prefetched: Arc<Mutex<Vec<Range<u64>>>>,
}

impl File for FaultyFile {
    fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        offset + buf.len() as u64 <= self.cached_bytes
            && self.file.read_at(buf, offset).is_ok_and(|read| read == buf.len())
    }
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        check(&self.faults, DiskCall::Read)?;
        self.file.read_at(buf, offset)
    }
    fn bypass_cache(&self) {
        self.file.bypass_cache();
    }
    fn prefetch(&self, range: Range<u64>) {
        self.prefetched.lock().push(range);
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        check(&self.faults, DiskCall::Write)?;
        self.file.write_all_at(bufs, offset)
    }
    fn sync_data(&self) -> io::Result<()> {
        check(&self.faults, DiskCall::SyncData)?;
        self.file.sync_data()
    }
    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        self.file.start_writeback(offset, len)
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        check(&self.faults, DiskCall::Write)?;
        self.file.allocate(len)
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }
    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}

impl Disk for FaultyDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        self.check(DiskCall::Open)?;
        let file = OsDisk.open(path, mode)?;
        let cached_bytes = self.cached_bytes.load(Ordering::SeqCst);
        Ok(Arc::new(self.wrap(file, cached_bytes)))
    }
    fn hardware(&self, _: &Path) -> DiskHardware {
        DiskHardware { spins: *self.spins.lock(), ..DiskHardware::default() }
    }
    fn can_open_cached(&self, _: &Path) -> bool {
        true
    }
    fn open_cached(&self, path: &Path) -> Option<(Arc<dyn File>, u64)> {
        let cached_bytes = Some(self.cached_bytes.load(Ordering::SeqCst)).filter(|n| *n > 0)?;
        let file = OsDisk.open(path, OpenMode::Read).ok()?;
        let length = file.len().ok()?;
        Some((Arc::new(self.wrap(file, cached_bytes)), length))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        OsDisk.rename(from, to)
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check(DiskCall::Rename)?;
        OsDisk.rename_new(from, to)
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.check(DiskCall::Link)?;
        OsDisk.hard_link(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        OsDisk.remove_file(path)
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        OsDisk.create_dir(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        OsDisk.create_dir_all(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.check(DiskCall::SyncDir)?;
        self.dir_syncs.fetch_add(1, Ordering::SeqCst);
        OsDisk.sync_dir(path)
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        OsDisk.read_dir(path)
    }
    fn file_size(&self, path: &Path) -> io::Result<FileSize> {
        OsDisk.file_size(path)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.wait_if_hung(path);
        OsDisk.exists(path)
    }
    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.check(DiskCall::Space)?;
        let read_only = self.read_only.load(Ordering::SeqCst);
        let inodes = self.inodes.lock().map(|free| InodeCounts { total: 10_000, free });
        let space = DiskSpace { read_only, inodes, ..OsDisk.space(path)? };
        match self.free.load(Ordering::SeqCst) {
            0 => Ok(space),
            free => Ok(DiskSpace { free, ..space }),
        }
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.wait_if_hung(path);
        OsDisk.lock(path)
    }
    fn blocks(&self) -> bool {
        true
    }
}
