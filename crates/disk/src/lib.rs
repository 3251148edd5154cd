//! Cairn's interface to the file system.
//!
//! All code that accesses a disk takes a [`Disk`]. Production uses [`OsDisk`]. The feature `testing` adds a disk in
//! memory, which can tear writes, lose unsynced data, fill up or slow down. The calls are small and blocking;
//! [`offload`] runs them where blocking is allowed.
//!
//! The crate has no formats, retries or caches. A failed sync is reported and never retried, because a retried fsync
//! can report success for lost pages.
#![forbid(unsafe_code)]

mod foreign;
mod fstab;
mod hardware;
mod mounts;
mod os;
mod queue;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use foreign::{is_foreign, remove_own};
pub use fstab::NotMounted;
pub use hardware::{DeviceCounters, DiskHardware, group_overlapping};
pub use os::OsDisk;
pub use queue::{DiskQueue, WorkCounts, WorkKind, blocking_threads};

use std::{
    io,
    ops::Range,
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

/// The alignment of addresses, offsets and lengths that `O_DIRECT` needs on common devices.
pub const DIRECT_ALIGNMENT: usize = 4096;

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, for reading.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// A file that must not exist yet, for reading and writing.
    CreateNew,
}

/// The size and the free space of a file system.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// The used plus the free bytes. Blocks that are reserved for root count as neither, so `total - free` and its
    /// share of `total` are what `df` shows as used.
    pub total: u64,
    /// Bytes that an unprivileged process can still write.
    pub free: u64,
    /// Whether the file system is read-only, by its mount options or after an error.
    pub read_only: bool,
    /// The inode counts; `None` if their number has no limit.
    pub inodes: Option<InodeCounts>,
}

/// The inodes of a file system. Each file and each directory takes one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InodeCounts {
    /// The total number.
    pub total: u64,
    /// The number that is free for an unprivileged process.
    pub free: u64,
}

/// The size of a file, or of a directory without its contents.
#[derive(Debug, Clone, Copy)]
pub struct FileSize {
    /// The length in bytes.
    pub length: u64,
    /// The bytes of its blocks, which `du` counts.
    pub allocated: u64,
    /// The number of its hard links.
    pub links: u64,
}

/// A directory entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirEntry {
    /// The name, without its directory.
    pub name: String,
    /// Whether it is a directory.
    pub is_dir: bool,
}

/// An open file. Positions are explicit, so a file can be shared by readers.
pub trait File: Send + Sync {
    /// Reads until `buf` is full or the file ends; returns the bytes read.
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Fills `buf` if these bytes are in the page cache, and returns whether it did. It never waits
    /// for the disk, so it needs no [`offload`]. Only [`File::read_at`] reports errors.
    fn read_cached(&self, _buf: &mut [u8], _offset: u64) -> bool {
        false
    }
    /// Asks for a range to be read into the page cache, without waiting for the data. Only a hint, but it can block
    /// while the device's queue is full.
    fn prefetch(&self, _range: Range<u64>) {}
    /// Asks that [`File::read_at`] go past the page cache from now on. Only a hint, which holds until the first read
    /// that the file system cannot serve in that way, such as one that is not aligned to [`DIRECT_ALIGNMENT`]. Never
    /// blocks. Call it at most once, and do not call [`File::read_cached`] afterwards.
    fn bypass_cache(&self) {}
    /// Writes all slices consecutively, starting at `offset`.
    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()>;
    /// Writes past the page cache as far as `bufs` and `offset` are aligned to pages and the file system allows it. The
    /// data still needs [`File::sync_data`]. No other call may use this file meanwhile.
    fn write_uncached(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        self.write_all_at(bufs, offset)
    }
    /// Makes the data, and the size if it changed, survive a power loss (fdatasync).
    fn sync_data(&self) -> io::Result<()>;
    /// Makes all data and names of the file's file system survive a power loss (syncfs), where
    /// [`Disk::can_sync_file_system`] is true. Fails if any write has failed there since this file was opened.
    fn sync_file_system(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Starts the writeback of a range, without waiting and without any guarantee, and drops its clean pages from the
    /// page cache. A length of 0 reaches to the end of the file.
    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()>;
    /// Drops the synced bytes from the page cache, so that a verification reads the device.
    fn uncache(&self) -> io::Result<()> {
        self.start_writeback(0, 0)
    }
    /// Reserves `len` bytes from the start and makes the file that long (zeros where unwritten). Some file systems, such as
    /// ZFS, reserve nothing.
    fn allocate(&self, len: u64) -> io::Result<()>;
    /// Truncates or extends the file.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// The file's length in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
}

/// A file system. Only the process's user has access to what it creates. A created, renamed or removed name is durable only after [`Disk::sync_dir`] of its directory.
pub trait Disk: Send + Sync + 'static {
    /// Opens or creates a file.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>>;
    /// Whether the file system that holds `path` is known to open a cached file without asking a device or a server.
    fn can_open_cached(&self, _path: &Path) -> bool {
        false
    }
    /// Whether [`File::sync_file_system`] is known to keep its promise at `path`, and files are overwritten in place.
    fn can_sync_file_system(&self, _path: &Path) -> bool {
        false
    }
    /// Opens a regular file for reading if the kernel has its path cached, and returns it with its length. It needs no
    /// [`offload`] where [`Disk::can_open_cached`] is true. Only [`Disk::open`] reports errors.
    fn open_cached(&self, _path: &Path) -> Option<(Arc<dyn File>, u64)> {
        None
    }
    /// Whether the file system that holds `path` writes every change to new blocks, as btrfs and ZFS do.
    fn copies_on_write(&self, _path: &Path) -> bool {
        false
    }
    /// Renames, replacing an existing target.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Renames; fails with `AlreadyExists` if the target exists.
    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Creates a hard link; fails with `AlreadyExists` if the target exists.
    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()>;
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes an empty directory.
    fn remove_dir(&self, _path: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Creates a directory in an existing parent, unless the directory exists. The caller must sync the parent.
    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.create_dir_all(path)
    }
    /// Takes all rights to a file or a directory from other users than its owner. A missing path is no error.
    fn make_private(&self, _path: &Path) -> io::Result<()> {
        Ok(())
    }
    /// Creates a directory and its missing parents, each made durable in its parent.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Makes the names in a directory survive a power loss.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;
    /// The names in a directory, in byte order.
    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>>;
    /// Whether the path exists.
    fn exists(&self, path: &Path) -> io::Result<bool>;
    /// The size of a file or a directory. A symbolic link is not followed.
    fn file_size(&self, _path: &Path) -> io::Result<FileSize> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// The space of the file system that holds `path`.
    fn space(&self, path: &Path) -> io::Result<DiskSpace>;
    /// An ID of the file system that holds `path`; paths with the same ID share their space. `None` if the
    /// space is not shared.
    fn file_system(&self, _path: &Path) -> io::Result<Option<u64>> {
        Ok(None)
    }
    /// Fails if `/etc/fstab` names a mount point at or above `path` that is not mounted. `path` need not exist.
    fn check_mounted(&self, _path: &Path) -> Result<(), NotMounted> {
        Ok(())
    }
    /// Whether the mount that holds `path` shows only a directory of its file system.
    fn is_on_mounted_directory(&self, _path: &Path) -> bool {
        false
    }
    /// The disks that hold `path`, as far as known. Nothing is known of a path that cannot be opened.
    fn hardware(&self, _path: &Path) -> DiskHardware {
        DiskHardware::default()
    }
    /// The counters of a [device](DiskHardware::device); `None` if it has none, as with ZFS. Never waits for the disk.
    fn device_counters(&self, _device: &str) -> Option<DeviceCounters> {
        None
    }

    /// Locks a file exclusively until the guard is dropped, and creates the file if necessary. Fails with `WouldBlock`
    /// if another process holds the lock.
    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>>;
    /// How many files and connections the process may have open.
    fn descriptors(&self) -> u64 {
        1024
    }
    /// The queue in which [`offload`] puts this disk's work; `None` if each call gets a thread at once.
    fn queue(&self) -> Option<Arc<DiskQueue>> {
        None
    }
    /// Whether calls block a thread (a real disk) or return immediately (a simulated one).
    fn blocks(&self) -> bool;
    /// The latency of the next operation on a simulated disk. A real disk blocks instead.
    fn delay(&self) -> Duration {
        Duration::ZERO
    }
}

/// Runs blocking disk work: on the blocking pool for a real disk, in place for a simulated one. After the first poll the
/// work needs no other. Dropping the future cancels work that has no thread yet.
///
/// # Panics
/// Resumes a panic of `work`.
pub fn offload<T: Send + 'static>(
    disk: &dyn Disk,
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = T> {
    offload_as(WorkKind::General, disk, work)
}

/// Like [`offload`], for any kind of work.
pub async fn offload_as<T: Send + 'static>(
    kind: WorkKind,
    disk: &dyn Disk,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    if !disk.blocks() {
        let delay = disk.delay();
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        return work();
    }
    let value = run_blocking(disk.queue(), kind, Box::new(|| Box::new(work()))).await;
    *value.downcast().expect("the value is that of `work`")
}

type AnyValue = Box<dyn std::any::Any + Send>;

async fn run_blocking(
    queue: Option<Arc<DiskQueue>>,
    kind: WorkKind,
    work: Box<dyn FnOnce() -> AnyValue + Send>,
) -> AnyValue {
    let (reply_to, result) = tokio::sync::oneshot::channel();
    let job = move || drop(reply_to.send(catch_unwind(AssertUnwindSafe(work))));
    let _ticket = submit(queue, kind, Box::new(job));
    match result.await {
        Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
        // The runtime is shutting down, and drops this task next.
        Err(_) => std::future::pending().await,
    }
}

/// Not generic, because the code of a tokio task is compiled again for each type of closure.
#[inline(never)]
fn submit(queue: Option<Arc<DiskQueue>>, kind: WorkKind, job: queue::Job) -> Option<queue::Ticket> {
    let Some(queue) = queue else {
        tokio::task::spawn_blocking(job);
        return None;
    };
    Some(queue.submit(kind, job))
}

/// Whether an error means that the file system is full, or that a quota is used up.
pub fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Whether a file of `bytes` can be created at `path`. The file is removed again. Only an attempt reveals user and
/// group quotas, which [`Disk::space`] ignores.
pub fn can_allocate(disk: &dyn Disk, path: &Path, bytes: u64) -> io::Result<bool> {
    if disk.exists(path)? {
        disk.remove_file(path)?;
    }
    let attempt = disk.open(path, OpenMode::CreateNew).and_then(|file| {
        let allocated = file.allocate(bytes.max(1));
        disk.remove_file(path).and(allocated)
    });
    match attempt {
        Err(error) if is_full(&error) => Ok(false),
        attempt => attempt.map(|()| true),
    }
}

/// Creates directories in an existing `parent`, durably and with one sync. The sync also covers those that an
/// interrupted call has left.
pub fn create_dirs(disk: &dyn Disk, parent: &Path, paths: &[PathBuf]) -> io::Result<()> {
    for path in paths {
        disk.create_dir(path)?;
    }
    disk.sync_dir(parent)
}

/// Replaces a small file atomically and durably: writes a temporary file, syncs it, renames it, and syncs the
/// directory.
pub fn replace_file(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    write_and_rename(disk, path, bytes)?;
    disk.sync_dir(path.parent().unwrap_or(Path::new(".")))
}

/// Like [`replace_file`], but the caller must sync the directory.
pub fn write_and_rename(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut temporary = PathBuf::from(path).into_os_string();
    temporary.push(".tmp");
    let temporary = PathBuf::from(temporary);
    if disk.exists(&temporary)? {
        disk.remove_file(&temporary)?;
    }
    let file = disk.open(&temporary, OpenMode::CreateNew)?;
    file.write_all_at(&[io::IoSlice::new(bytes)], 0)?;
    file.sync_data()?;
    disk.rename(&temporary, path)
}

/// Reads a whole file of at most `limit` bytes.
pub fn read_file(disk: &dyn Disk, path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let file = disk.open(path, OpenMode::Read)?;
    let len = file.len()?;
    if len > limit {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{} has {len} bytes, more than the limit of {limit}", path.display()),
        ));
    }
    let mut buf = vec![0; len as usize];
    let read = file.read_at(&mut buf, 0)?;
    buf.truncate(read);
    Ok(buf)
}
