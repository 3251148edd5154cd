//! One drive. No name, and no symbolic link, leads to a file outside it.

use crate::invalid;
use rustix::fs::{Mode, OFlags, open, openat};
use std::{
    fs::File,
    io::{self, ErrorKind},
    os::fd::{AsFd, OwnedFd},
    path::{Path, PathBuf},
};

/// The directory with MinIO's own files.
pub const SYSTEM_BUCKET: &str = ".minio.sys";

const READ: OFlags = OFlags::RDONLY.union(OFlags::CLOEXEC);

pub struct Drive {
    pub path: PathBuf,
    root: OwnedFd,
    /// Whether MinIO had yet to fill it, so that it may lack anything.
    pub is_healing: bool,
}

impl Drive {
    pub fn open(path: &Path) -> io::Result<Self> {
        let root = open(path, READ | OFlags::DIRECTORY, Mode::empty())?;
        Ok(Self { path: path.to_owned(), root, is_healing: false })
    }

    pub fn file(&self, path: &str) -> io::Result<File> {
        // Without NONBLOCK, a named pipe would be waited for.
        let file = File::from(self.descend(path, OFlags::NONBLOCK)?);
        match file.metadata()?.file_type() {
            kind if kind.is_file() => Ok(file),
            // It belongs to an object with a longer name.
            kind if kind.is_dir() => Err(ErrorKind::NotFound.into()),
            _ => Err(invalid("it is not a regular file")),
        }
    }

    pub fn directory(&self, path: &str) -> io::Result<OwnedFd> {
        self.descend(path, OFlags::DIRECTORY)
    }

    fn descend(&self, path: &str, last: OFlags) -> io::Result<OwnedFd> {
        let mut opened: Option<OwnedFd> = None;
        let mut names = path.split('/').peekable();
        while let Some(name) = names.next() {
            if ["", ".", ".."].contains(&name) {
                return Err(ErrorKind::NotFound.into());
            }
            let kind = if names.peek().is_some() { OFlags::DIRECTORY } else { last };
            let parent = opened.as_ref().unwrap_or(&self.root).as_fd();
            opened = Some(openat(parent, name, READ | OFlags::NOFOLLOW | kind, Mode::empty())?);
        }
        opened.ok_or_else(|| ErrorKind::NotFound.into())
    }
}

/// Whether an error means that the drive works, and lacks the file. A link in place of a directory counts so too.
pub fn is_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename
    )
}
