//! The wrappers that count the calls to a disk.

use super::{DiskCalls, ReadKind};
use disk::{DirEntry, Disk, DiskHardware, DiskQueue, DiskSpace, File, FileSize, OpenMode};
use std::{
    io,
    ops::Range,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// Wraps a disk, to count its calls and queue its work.
pub(crate) fn watch_disk(disk: Arc<dyn Disk>, calls: Arc<DiskCalls>) -> Arc<dyn Disk> {
    Arc::new(WatchedDisk { disk, calls })
}

struct WatchedDisk {
    disk: Arc<dyn Disk>,
    calls: Arc<DiskCalls>,
}

impl WatchedDisk {
    fn read<T>(&self, kind: ReadKind, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.read(kind, || call(&*self.disk))
    }

    fn watch(&self, file: Arc<dyn File>) -> Arc<dyn File> {
        Arc::new(WatchedFile { file, calls: self.calls.clone(), unsynced_bytes: AtomicU64::new(0) })
    }

    fn change<T>(&self, call: impl FnOnce(&dyn Disk) -> T) -> T {
        self.calls.changes.run(|| call(&*self.disk))
    }
}

impl Disk for WatchedDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let file = match mode {
            OpenMode::Read | OpenMode::ReadWrite => {
                self.read(ReadKind::Names, |disk| disk.open(path, mode))
            }
            OpenMode::CreateNew => self.change(|disk| disk.open(path, mode)),
        };
        Ok(self.watch(file?))
    }
    fn can_open_cached(&self, path: &Path) -> bool {
        self.read(ReadKind::Statistics, |disk| disk.can_open_cached(path))
    }
    fn can_sync_file_system(&self, path: &Path) -> bool {
        self.read(ReadKind::Statistics, |disk| disk.can_sync_file_system(path))
    }
    /// Not counted, because a cached path shows nothing about the disk.
    fn open_cached(&self, path: &Path) -> Option<(Arc<dyn File>, u64)> {
        let (file, length) = self.disk.open_cached(path)?;
        Some((self.watch(file), length))
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.rename(from, to))
    }
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.rename_new(from, to))
    }
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.change(|disk| disk.hard_link(from, to))
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.remove_file(path))
    }
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.create_dir(path))
    }
    fn make_private(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.make_private(path))
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.create_dir_all(path))
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.change(|disk| disk.sync_dir(path))
    }
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        self.read(ReadKind::Names, |disk| disk.read_dir(path))
    }
    fn file_size(&self, path: &Path) -> io::Result<FileSize> {
        self.read(ReadKind::Names, |disk| disk.file_size(path))
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.read(ReadKind::Names, |disk| disk.exists(path))
    }
    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.read(ReadKind::Statistics, |disk| disk.space(path))
    }
    fn file_system(&self, path: &Path) -> io::Result<Option<u64>> {
        self.read(ReadKind::Statistics, |disk| disk.file_system(path))
    }
    fn hardware(&self, path: &Path) -> DiskHardware {
        self.read(ReadKind::Statistics, |disk| disk.hardware(path))
    }
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.change(|disk| disk.lock(path))
    }
    fn descriptors(&self) -> u64 {
        self.disk.descriptors()
    }
    fn queue(&self) -> Option<Arc<DiskQueue>> {
        Some(self.calls.queue.clone())
    }
    fn blocks(&self) -> bool {
        self.disk.blocks()
    }
    fn delay(&self) -> Duration {
        self.disk.delay()
    }
}

struct WatchedFile {
    file: Arc<dyn File>,
    calls: Arc<DiskCalls>,
    unsynced_bytes: AtomicU64,
}

impl WatchedFile {
    fn add_unsynced(&self, bufs: &[io::IoSlice<'_>]) {
        let bytes = bufs.iter().map(|buf| buf.len() as u64).sum();
        self.calls.unsynced_bytes.fetch_add(bytes, Relaxed);
        self.unsynced_bytes.fetch_add(bytes, Relaxed);
    }

    fn clear_unsynced(&self) {
        self.calls.unsynced_bytes.fetch_sub(self.unsynced_bytes.swap(0, Relaxed), Relaxed);
    }
}

impl Drop for WatchedFile {
    fn drop(&mut self) {
        self.clear_unsynced();
    }
}

impl File for WatchedFile {
    /// Not counted, because cached data shows nothing about the disk. Skipped on a stalled disk: a miss can
    /// start read-ahead, which blocks if the disk's queue is full.
    fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        !self.calls.is_stalled() && self.file.read_cached(buf, offset)
    }
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.calls.read(ReadKind::Data, || self.calls.timed(|| self.file.read_at(buf, offset)))
    }
    /// Not counted as a read of data, because it also finishes on a dead disk.
    fn prefetch(&self, range: Range<u64>) {
        self.calls.read(ReadKind::Names, || self.file.prefetch(range));
    }
    fn bypass_cache(&self) {
        self.file.bypass_cache();
    }
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.add_unsynced(bufs);
        self.calls.changes.run(|| self.file.write_all_at(bufs, offset))
    }
    fn write_uncached(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.add_unsynced(bufs);
        self.calls.changes.run(|| self.file.write_uncached(bufs, offset))
    }
    fn sync_data(&self) -> io::Result<()> {
        let result = self.calls.changes.run(|| self.calls.timed(|| self.file.sync_data()));
        self.calls.syncs.fetch_add(1, Relaxed);
        self.clear_unsynced();
        result
    }
    /// Not counted, because it also waits for the writes of other programs.
    fn sync_file_system(&self) -> io::Result<()> {
        self.file.sync_file_system()
    }
    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.start_writeback(offset, len))
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.allocate(len))
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.calls.changes.run(|| self.file.set_len(len))
    }
    fn len(&self) -> io::Result<u64> {
        self.calls.read(ReadKind::Statistics, || self.file.len())
    }
}
