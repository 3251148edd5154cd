//! Keeps a file system from merging names that it does not tell apart, such as `A` and `a`, or two encodings of `é`.
//!
//! Which names are equal depends on the file system, and even on the directory. So no rule is applied here. A name
//! stands for another one if a lookup finds an entry, but the directory does not list that name.

use parking_lot::Mutex;
use rustix::{
    fd::{AsFd, BorrowedFd},
    fs::{self, AtFlags, Dir},
    io::Errno,
};
use std::{
    collections::{HashMap, HashSet},
    ffi::{OsStr, OsString},
    fs::File,
    io,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The number of directories at which those that are not in use are forgotten.
const MAX_DIRECTORIES: usize = 1024;

/// The names in a directory, once it has been read.
type Names = Arc<Mutex<Option<HashSet<OsString>>>>;

/// The names in the directories of a download. Each call takes a path, and the open directory that it is in.
#[derive(Default)]
pub struct Spellings(Mutex<HashMap<PathBuf, Names>>);

impl Spellings {
    /// Fails if `path` leads to an entry of another name.
    pub fn check(&self, parent: impl AsFd, path: &Path) -> io::Result<()> {
        self.checked(parent.as_fd(), path, |_, _| Ok(()))
    }

    /// Lets `create` add or replace the entry, after the check. No other entry is created in between.
    pub fn create(
        &self,
        parent: impl AsFd,
        path: &Path,
        create: impl FnOnce() -> Result<(), Errno>,
    ) -> io::Result<()> {
        self.checked(parent.as_fd(), path, |names, name| {
            create()?;
            names.insert(name.to_owned());
            Ok(())
        })
    }

    /// Lets `remove` delete the entry, after the check.
    pub fn remove(
        &self,
        parent: impl AsFd,
        path: &Path,
        remove: impl FnOnce() -> Result<(), Errno>,
    ) -> io::Result<()> {
        self.checked(parent.as_fd(), path, |names, name| {
            remove()?;
            names.remove(name);
            Ok(())
        })
    }

    fn checked(
        &self,
        parent: BorrowedFd<'_>,
        path: &Path,
        change: impl FnOnce(&mut HashSet<OsString>, &OsStr) -> io::Result<()>,
    ) -> io::Result<()> {
        let shared = self.names_beside(path);
        let mut known = shared.lock();
        let names = match known.take() {
            Some(names) => known.insert(names),
            None => known.insert(read_names(parent)?),
        };
        let name = path.file_name().unwrap_or_default();
        if !names.contains(name) && fs::statat(parent, name, AtFlags::SYMLINK_NOFOLLOW).is_ok() {
            return Err(io::Error::other(format!(
                "the file system takes {} for an existing name that is spelled differently, as in \
                 another case: rename one of them, or download to another directory",
                path.display()
            )));
        }
        change(names, name)
    }

    fn names_beside(&self, path: &Path) -> Names {
        let mut directories = self.0.lock();
        if directories.len() >= MAX_DIRECTORIES {
            directories.retain(|it, names| path.starts_with(it) || Arc::strong_count(names) > 1);
        }
        directories.entry(path.parent().unwrap_or(path).into()).or_default().clone()
    }
}

/// Fails if the path of a single download leads to an entry of another name.
pub fn check_file(path: &Path) -> io::Result<()> {
    if path.symlink_metadata().is_err() {
        return Ok(());
    }
    // A user may have the right to write into a directory, but not to list it.
    let Ok(parent) = File::open(path.with_file_name(".")) else { return Ok(()) };
    Spellings::default().check(parent, path)
}

fn read_names(directory: BorrowedFd<'_>) -> io::Result<HashSet<OsString>> {
    let mut names = HashSet::new();
    for entry in Dir::read_from(directory)? {
        names.insert(OsStr::from_bytes(entry?.file_name().to_bytes()).to_owned());
    }
    Ok(names)
}
