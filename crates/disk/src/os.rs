//! The operating system's file systems.

use crate::{
    DIRECT_ALIGNMENT, DirEntry, Disk, DiskSpace, File, FileSize, InodeCounts, NotMounted, OpenMode,
    fstab,
    mounts::{self, Backing},
};
use rustix::fs::{OFlags, StatVfs, StatVfsMountFlags};
use std::{
    fs, io,
    num::NonZeroU64,
    ops::Range,
    os::{
        fd::AsRawFd,
        unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt},
    },
    path::{Path, PathBuf},
    sync::Arc,
};

/// The real file systems of this machine.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsDisk;

struct OsFile(fs::File);

const MOUNTINFO: &str = "/proc/self/mountinfo";

/// Maximum slices per writev (IOV_MAX on Linux).
const MAX_SLICES: usize = 1024;

/// The kernel cuts a request to prefetch down to the device's read-ahead, which is 128 KiB by default.
const PREFETCH_STEP_BYTES: u64 = 128 << 10;

/// The magic number of tmpfs, from statfs(2).
const TMPFS: u32 = 0x0102_1994;

const BTRFS: u32 = 0x9123_683e;

const EXT4: u32 = 0xef53;
const XFS: u32 = 0x5846_5342;

const LOCAL_FILE_SYSTEMS: [u32; 4] = [EXT4, XFS, BTRFS, TMPFS];

/// The magic numbers of Btrfs, ZFS and bcachefs.
const COPY_ON_WRITE_FILE_SYSTEMS: [u32; 3] = [BTRFS, 0x2fc1_2fc1, 0xca45_1a4e];

/// The source of every capacity, and so of every share of a disk that Cairn reports or compares with a threshold.
fn space_of(stat: &StatVfs) -> DiskSpace {
    let used = stat.f_blocks.saturating_sub(stat.f_bfree);
    DiskSpace {
        total: used.saturating_add(stat.f_bavail).saturating_mul(stat.f_frsize),
        free: stat.f_bavail.saturating_mul(stat.f_frsize),
        read_only: stat.f_flag.contains(StatVfsMountFlags::RDONLY),
        // Linux reserves no inodes.
        inodes: (stat.f_files > 0)
            .then_some(InodeCounts { total: stat.f_files, free: stat.f_favail }),
    }
}

impl OsFile {
    fn set_direct(&self, is_direct: bool) -> io::Result<()> {
        let mut flags = rustix::fs::fcntl_getfl(&self.0)?;
        flags.set(OFlags::DIRECT, is_direct);
        Ok(rustix::fs::fcntl_setfl(&self.0, flags)?)
    }
}

impl File for OsFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let (mut done, mut may_be_direct) = (0, true);
        while done < buf.len() {
            match self.0.read_at(&mut buf[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(n) => done += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) if e.kind() == io::ErrorKind::InvalidInput && may_be_direct => {
                    may_be_direct = false;
                    self.set_direct(false)?;
                }
                Err(e) => return Err(e),
            }
        }
        Ok(done)
    }

    fn read_cached(&self, buf: &mut [u8], offset: u64) -> bool {
        use rustix::io::{Errno, ReadWriteFlags, pread, preadv2};
        let read =
            preadv2(&self.0, &mut [io::IoSliceMut::new(buf)], offset, ReadWriteFlags::NOWAIT);
        let read = match read {
            // tmpfs rejects `NOWAIT` although it never waits for a disk. Support for seals identifies such in-memory
            // files.
            Err(Errno::OPNOTSUPP) if rustix::fs::fcntl_get_seals(&self.0).is_ok() => {
                pread(&self.0, &mut *buf, offset)
            }
            read => read,
        };
        read == Ok(buf.len())
    }

    fn prefetch(&self, range: Range<u64>) {
        for offset in range.clone().step_by(PREFETCH_STEP_BYTES as usize) {
            let len = NonZeroU64::new((range.end - offset).min(PREFETCH_STEP_BYTES));
            if rustix::fs::fadvise(&self.0, offset, len, rustix::fs::Advice::WillNeed).is_err() {
                return;
            }
        }
    }

    fn bypass_cache(&self) {
        self.set_direct(true).ok();
    }

    fn write_all_at(&self, bufs: &[io::IoSlice<'_>], mut offset: u64) -> io::Result<()> {
        for group in bufs.chunks(MAX_SLICES) {
            let total: usize = group.iter().map(|b| b.len()).sum();
            let written = loop {
                match rustix::io::pwritev(&self.0, group, offset) {
                    Err(rustix::io::Errno::INTR) => {}
                    other => break other?,
                }
            };
            // A short write is rare (a full disk, a signal): finish it slice by slice.
            let mut skip = written;
            if written < total {
                let mut at = offset;
                for slice in group {
                    let done = skip.min(slice.len());
                    skip -= done;
                    if done < slice.len() {
                        self.0.write_all_at(&slice[done..], at + done as u64)?;
                    }
                    at += slice.len() as u64;
                }
            }
            offset += total as u64;
        }
        Ok(())
    }

    fn write_uncached(&self, bufs: &[io::IoSlice<'_>], offset: u64) -> io::Result<()> {
        use rustix::{fs::fcntl_setfl, io::Errno};
        let is_aligned = |buf: &&io::IoSlice<'_>| {
            (buf.as_ptr().addr() | buf.len() | offset as usize).is_multiple_of(DIRECT_ALIGNMENT)
        };
        let aligned = bufs.iter().take(MAX_SLICES).take_while(is_aligned).count();
        let mut written = 0;
        if aligned > 0 && fcntl_setfl(&self.0, OFlags::DIRECT).is_ok() {
            let result = rustix::io::pwritev(&self.0, &bufs[..aligned], offset);
            fcntl_setfl(&self.0, OFlags::empty())?;
            written = match result {
                // `INVAL`: this file system needs a larger alignment.
                Err(Errno::INVAL | Errno::INTR) => 0,
                result => result?,
            };
        }
        let mut rest = &mut bufs.to_vec()[..];
        io::IoSlice::advance_slices(&mut rest, written);
        self.write_all_at(rest, offset + written as u64)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn sync_file_system(&self) -> io::Result<()> {
        Ok(rustix::fs::syncfs(&self.0)?)
    }

    fn start_writeback(&self, offset: u64, len: u64) -> io::Result<()> {
        // posix_fadvise(DONTNEED) starts an asynchronous writeback of dirty pages on Linux and
        // drops only pages that are already clean.
        let len = NonZeroU64::new(len);
        rustix::fs::fadvise(&self.0, offset, len, rustix::fs::Advice::DontNeed)?;
        Ok(())
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        match rustix::fs::fallocate(&self.0, rustix::fs::FallocateFlags::empty(), 0, len) {
            Ok(()) => Ok(()),
            // A file system without fallocate still gets the length; space is then not reserved.
            Err(rustix::io::Errno::OPNOTSUPP) => self.0.set_len(len),
            Err(e) => Err(e.into()),
        }
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }
}

/// The text of a system table; empty if it cannot be read.
fn read_table(path: &str) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

fn mount_of(file: &fs::File) -> Option<u64> {
    mounts::mount_of(&read_table(&format!("/proc/self/fdinfo/{}", file.as_raw_fd())))
}

/// The device number that all paths of the file system at `path` share, and what is behind that file system.
fn file_system_of(path: &Path) -> io::Result<(u64, Backing)> {
    let directory = fs::File::open(path)?;
    let mount = mount_of(&directory);
    let mountinfo = read_table(MOUNTINFO);
    let pool = mount.and_then(|mount| mounts::pool_device(&mountinfo, mount));
    let backing = mount.and_then(|mount| mounts::backing(&mountinfo, mount));
    Ok((pool.unwrap_or(directory.metadata()?.dev()), backing.unwrap_or(Backing::Device)))
}

impl Disk for OsDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        let mut options = fs::OpenOptions::new();
        options.read(true);
        match mode {
            OpenMode::Read => {}
            OpenMode::ReadWrite => {
                options.write(true);
            }
            OpenMode::CreateNew => {
                options.write(true).create_new(true).mode(0o600);
            }
        }
        let file = options.open(path)?;
        if mode == OpenMode::Read {
            // An update of the access time could make a cached read wait for the journal. Only a file's owner may turn
            // it off.
            rustix::fs::fcntl_setfl(&file, OFlags::NOATIME).ok();
        }
        Ok(Arc::new(OsFile(file)))
    }

    fn can_open_cached(&self, path: &Path) -> bool {
        rustix::fs::statfs(path)
            .is_ok_and(|stat| LOCAL_FILE_SYSTEMS.contains(&(stat.f_type as u32)))
    }

    fn can_sync_file_system(&self, path: &Path) -> bool {
        let release = read_table("/proc/sys/kernel/osrelease");
        let version =
            Vec::from_iter(release.split('.').take(2).map_while(|it| it.parse::<u32>().ok()));
        // Earlier kernels do not report every error.
        version[..] >= [5, 17][..]
            && rustix::fs::statfs(path)
                .is_ok_and(|stat| [EXT4, XFS].contains(&(stat.f_type as u32)))
    }

    fn open_cached(&self, path: &Path) -> Option<(Arc<dyn File>, u64)> {
        use rustix::fs::{CWD, Mode, ResolveFlags, openat2};
        // `NONBLOCK` does not affect the reads of a regular file. Linux before 5.12 rejects `CACHED`.
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOATIME | OFlags::NONBLOCK;
        let file = openat2(CWD, path, flags, Mode::empty(), ResolveFlags::CACHED);
        let file = fs::File::from(file.ok()?);
        let length = file.metadata().ok().filter(fs::Metadata::is_file)?.len();
        Some((Arc::new(OsFile(file)), length))
    }

    fn copies_on_write(&self, path: &Path) -> bool {
        rustix::fs::statfs(path)
            .is_ok_and(|stat| COPY_ON_WRITE_FILE_SYSTEMS.contains(&(stat.f_type as u32)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        use rustix::fs::{CWD, RenameFlags};
        match rustix::fs::renameat_with(CWD, from, CWD, to, RenameFlags::NOREPLACE) {
            // The file system lacks RENAME_NOREPLACE. A hard link also fails if the target exists.
            Err(rustix::io::Errno::INVAL) => {
                fs::hard_link(from, to)?;
                fs::remove_file(from)
            }
            other => Ok(other?),
        }
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        match fs::DirBuilder::new().mode(0o700).create(path) {
            Err(e) if e.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
            created => created,
        }
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        let mode = match fs::metadata(path) {
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(()),
            found => found?.mode(),
        };
        let private = mode & !0o077;
        if private == mode {
            return Ok(());
        }
        fs::set_permissions(path, fs::Permissions::from_mode(private))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        let mut missing: Vec<PathBuf> = Vec::new();
        let mut at = path.to_path_buf();
        while !at.as_os_str().is_empty() && !at.exists() {
            missing.push(at.clone());
            if !at.pop() {
                break;
            }
        }
        for dir in missing.iter().rev() {
            self.create_dir(dir)?;
            match dir.parent() {
                Some(p) if !p.as_os_str().is_empty() => self.sync_dir(p)?,
                _ => self.sync_dir(Path::new("."))?,
            }
        }
        if path.is_dir() {
            Ok(())
        } else {
            Err(io::Error::new(io::ErrorKind::NotADirectory, "exists and is not a directory"))
        }
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
        fs::File::open(path)?.sync_all()
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<DirEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            // Cairn creates only UTF-8 names, so skip others.
            if let Ok(name) = entry.file_name().into_string() {
                entries.push(DirEntry { name, is_dir: entry.file_type()?.is_dir() });
            }
        }
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn file_size(&self, path: &Path) -> io::Result<FileSize> {
        let metadata = fs::symlink_metadata(path)?;
        // `st_blocks` has this unit on every file system.
        let allocated = metadata.blocks() * 512;
        Ok(FileSize { length: metadata.len(), allocated, links: metadata.nlink() })
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        Ok(space_of(&rustix::fs::statvfs(path)?))
    }

    fn file_system(&self, path: &Path) -> io::Result<Option<u64>> {
        Ok(Some(file_system_of(path)?.0))
    }

    fn check_mounted(&self, path: &Path) -> Result<(), NotMounted> {
        fstab::check(&read_table("/etc/fstab"), &read_table(MOUNTINFO), path)
    }

    fn is_on_mounted_directory(&self, path: &Path) -> bool {
        let mount = fs::File::open(path).ok().and_then(|file| mount_of(&file));
        mount.is_some_and(|mount| mounts::is_directory(&read_table(MOUNTINFO), mount))
    }

    fn hardware(&self, path: &Path) -> crate::DiskHardware {
        let Ok(mut found) = file_system_of(path) else { return crate::DiskHardware::default() };
        // A container cannot see the upper directory of its own root, which then counts as a disk.
        if let Backing::Overlay { upper } = &found.1 {
            found = file_system_of(upper).unwrap_or((found.0, Backing::Device));
        }
        crate::hardware::identify(Path::new("/sys"), found.0, &found.1)
    }

    fn device_counters(&self, device: &str) -> Option<crate::DeviceCounters> {
        crate::hardware::counters(Path::new("/sys"), device)
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(path)?;
        match rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Box::new(file)),
            Err(rustix::io::Errno::WOULDBLOCK) => Err(io::ErrorKind::WouldBlock.into()),
            Err(e) => Err(e.into()),
        }
    }

    fn descriptors(&self) -> u64 {
        rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX)
    }

    fn blocks(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{read_file, replace_file};
    use std::io::Write;
    use tempfile::TempDir;

    /// A directory in `TMPDIR`, and where the machine allows it, one on a disk and one in memory.
    fn directories() -> Vec<TempDir> {
        let others = ["/var/tmp", "/dev/shm"].into_iter().flat_map(tempfile::tempdir_in);
        others.chain([tempfile::tempdir().unwrap()]).collect()
    }

    fn is_in_memory(dir: &TempDir) -> bool {
        rustix::fs::statfs(dir.path()).unwrap().f_type as u32 == TMPFS
    }

    #[test]
    fn reserved_blocks_count_as_neither_used_nor_free() {
        let space = |f_bfree, f_bavail| {
            let space = space_of(&StatVfs {
                f_bsize: 1 << 20,
                f_frsize: 4096,
                f_blocks: 1000,
                f_bfree,
                f_bavail,
                f_files: 0,
                f_ffree: 0,
                f_favail: 0,
                f_fsid: 0,
                f_flag: StatVfsMountFlags::empty(),
                f_namemax: 255,
            });
            (space.total / 4096, space.free / 4096)
        };
        // With 600 of the 1000 blocks reserved, `df` shows 80 used ones as 20 %, not as 68 %.
        assert_eq!(space(920, 320), (400, 320));
        assert_eq!(space(1000, 400), (400, 400), "an empty disk");
        assert_eq!(space(600, 0), (400, 0), "a full disk");
        assert_eq!(space(500, 0), (500, 0), "root has used reserved blocks");
        assert_eq!(space(920, 920), (1000, 920), "no blocks are reserved");
    }

    #[test]
    fn a_cached_read_returns_all_bytes_or_none() {
        for dir in directories() {
            let file = OsDisk.open(&dir.path().join("f"), OpenMode::CreateNew).unwrap();
            file.write_all_at(&[io::IoSlice::new(b"granite")], 0).unwrap();
            let mut buf = [0; 4];
            // Some file systems do not support non-blocking reads.
            if file.read_cached(&mut buf, 3) || is_in_memory(&dir) {
                assert_eq!(&buf, b"nite");
            }
            assert!(!file.read_cached(&mut buf, 4));
        }
    }

    #[test]
    fn a_cached_open_finds_only_regular_files_that_exist() {
        let Some(dir) = directories().into_iter().find(is_in_memory) else {
            let line = b"skipped for lack of tmpfs: neither TMPDIR nor /dev/shm is one\n";
            return io::stderr().write_all(line).unwrap();
        };
        assert!(OsDisk.can_open_cached(dir.path()) && !OsDisk.can_open_cached(Path::new("/proc")));
        let path = dir.path().join("f");
        fs::write(&path, b"granite").unwrap();
        // Any concurrent mount or rename makes the kernel decline.
        if let Some((file, length)) = OsDisk.open_cached(&path) {
            assert_eq!((length, file.read_at(&mut [0; 9], 0).unwrap()), (7, 7));
        }
        fs::remove_file(&path).unwrap();
        assert!(OsDisk.open_cached(&path).is_none());
        assert!(OsDisk.open_cached(dir.path()).is_none());
        rustix::fs::mkfifoat(rustix::fs::CWD, &path, rustix::fs::Mode::RWXU).unwrap();
        assert!(OsDisk.open_cached(&path).is_none());
    }

    #[test]
    fn uncached_writes_are_complete_at_any_alignment() {
        let memory: Vec<u8> = (0..5 * DIRECT_ALIGNMENT).map(|at| (at % 251) as u8).collect();
        let aligned = &memory[memory.as_ptr().align_offset(DIRECT_ALIGNMENT)..];
        let pieces = [
            &aligned[..8192],
            &aligned[1..4097],
            &aligned[..4096],
            &aligned[..9000],
            &aligned[..4096],
        ];
        for dir in directories() {
            let path = dir.path().join("f");
            let file = OsDisk.open(&path, OpenMode::CreateNew).unwrap();
            for pair in pieces.map(io::IoSlice::new).chunks(2) {
                file.write_uncached(pair, file.len().unwrap()).unwrap();
            }
            assert!(fs::read(path).unwrap() == pieces.concat());
        }
    }

    #[test]
    fn reads_past_the_cache_are_complete_at_any_alignment() {
        let data: Vec<u8> = (0..3 * DIRECT_ALIGNMENT + 9).map(|at| (at % 251) as u8).collect();
        let mut memory = vec![0; 6 * DIRECT_ALIGNMENT];
        let start = memory.as_ptr().align_offset(DIRECT_ALIGNMENT);
        for dir in directories() {
            let path = dir.path().join("f");
            fs::write(&path, &data).unwrap();
            for (skew, offset, length) in
                [(0, 4096, 8192), (0, 8192, 8192), (1, 0, 4096), (0, 7, 100)]
            {
                let file = OsDisk.open(&path, OpenMode::Read).unwrap();
                file.bypass_cache();
                let buf = &mut memory[start + skew..][..length];
                let read = file.read_at(buf, offset as u64).unwrap();
                assert!(buf[..read] == data[offset..data.len().min(offset + length)]);
            }
        }
    }

    #[test]
    fn many_slices_are_written_completely() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("f");
        let file = OsDisk.open(&path, OpenMode::CreateNew).unwrap();
        let parts: Vec<Vec<u8>> = (0..3000u32).map(|i| vec![i as u8; (i % 7) as usize]).collect();
        let slices: Vec<_> = parts.iter().map(|p| io::IoSlice::new(p)).collect();
        file.write_all_at(&slices, 5).unwrap();
        let expected: Vec<u8> = parts.concat();
        let mut got = vec![0; expected.len() + 9];
        assert_eq!(file.read_at(&mut got, 5).unwrap(), expected.len());
        assert_eq!(&got[..expected.len()], &expected[..]);
        assert_eq!(file.len().unwrap(), expected.len() as u64 + 5);
    }

    #[test]
    fn create_rename_and_link_reject_an_existing_name() {
        let dir = tempfile::tempdir().unwrap();
        let (a, b) = (dir.path().join("a"), dir.path().join("b"));
        OsDisk.open(&a, OpenMode::CreateNew).unwrap();
        OsDisk.open(&b, OpenMode::CreateNew).unwrap();
        let kind = |r: io::Result<()>| r.unwrap_err().kind();
        assert_eq!(
            OsDisk.open(&a, OpenMode::CreateNew).err().map(|e| e.kind()),
            Some(io::ErrorKind::AlreadyExists)
        );
        assert_eq!(kind(OsDisk.rename_new(&a, &b)), io::ErrorKind::AlreadyExists);
        assert_eq!(kind(OsDisk.hard_link(&a, &b)), io::ErrorKind::AlreadyExists);
        OsDisk.remove_file(&b).unwrap();
        OsDisk.rename_new(&a, &b).unwrap();
        assert!(!OsDisk.exists(&a).unwrap());
    }

    #[test]
    fn a_second_lock_fails_until_the_first_is_dropped() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        let held = OsDisk.lock(&path).unwrap();
        assert_eq!(OsDisk.lock(&path).err().map(|e| e.kind()), Some(io::ErrorKind::WouldBlock));
        drop(held);
        assert!(OsDisk.lock(&path).is_ok());
    }

    #[test]
    fn directories_of_one_file_system_share_its_id() {
        let dir = tempfile::tempdir().unwrap();
        OsDisk.create_dir_all(&dir.path().join("a")).unwrap();
        let number = |path: &Path| OsDisk.file_system(path).unwrap().unwrap();
        assert_eq!(number(dir.path()), number(&dir.path().join("a")));
        assert_ne!(number(dir.path()), number(Path::new("/proc")));
    }

    #[test]
    fn replace_file_overwrites_and_read_file_enforces_its_limit() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("deep/er/file");
        OsDisk.create_dir_all(path.parent().unwrap()).unwrap();
        replace_file(&OsDisk, &path, b"one").unwrap();
        replace_file(&OsDisk, &path, b"second").unwrap();
        assert_eq!(read_file(&OsDisk, &path, 6).unwrap(), b"second");
        assert_eq!(read_file(&OsDisk, &path, 5).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
