//! The lock that keeps two recursive downloads out of one directory.

use super::relative_path::LOCK_DIRECTORY;
use rustix::{
    fd::OwnedFd,
    fs::{self, AtFlags, Dir, FlockOperation, Mode, OFlags},
    io::Errno,
};
use std::io;

/// Opens a directory that is not a symbolic link.
pub const DIRECTORY_FLAGS: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// A locked subdirectory, which is removed on drop.
pub struct DownloadLock {
    root: OwnedFd,
    _locked: OwnedFd,
    /// Whether an earlier run left its lock, and so perhaps unfinished files.
    pub was_abandoned: bool,
}

impl DownloadLock {
    /// Returns `None` if another process holds the lock.
    pub fn acquire(root: &OwnedFd) -> io::Result<Option<Self>> {
        loop {
            let was_abandoned = match fs::mkdirat(root, LOCK_DIRECTORY, Mode::RWXU) {
                Ok(()) => false,
                Err(Errno::EXIST) => true,
                Err(error) => return Err(error.into()),
            };
            let locked = match fs::openat(root, LOCK_DIRECTORY, DIRECTORY_FLAGS, Mode::empty()) {
                Ok(locked) => locked,
                // The previous lock holder has just removed the directory.
                Err(Errno::NOENT) => continue,
                Err(error) => return Err(error.into()),
            };
            match fs::flock(&locked, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => {}
                Err(Errno::WOULDBLOCK) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
            let locked_stat = fs::fstat(&locked)?;
            let path_stat = fs::statat(root, LOCK_DIRECTORY, AtFlags::SYMLINK_NOFOLLOW);
            if path_stat.is_ok_and(|path_stat| {
                (path_stat.st_dev, path_stat.st_ino) == (locked_stat.st_dev, locked_stat.st_ino)
            }) {
                clear(&locked)?;
                return Ok(Some(Self { root: root.try_clone()?, _locked: locked, was_abandoned }));
            }
        }
    }
}

impl Drop for DownloadLock {
    fn drop(&mut self) {
        // If this fails, the next run takes the lock over.
        let _ = fs::unlinkat(&self.root, LOCK_DIRECTORY, AtFlags::REMOVEDIR);
    }
}

/// Removes the unfinished files that earlier releases kept here.
fn clear(directory: &OwnedFd) -> io::Result<()> {
    for entry in Dir::read_from(directory)? {
        let entry = entry?;
        if !matches!(entry.file_name().to_bytes(), b"." | b"..") {
            fs::unlinkat(directory, entry.file_name(), AtFlags::empty())?;
        }
    }
    Ok(())
}
