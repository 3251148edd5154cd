//! The target directory of a recursive download.
//!
//! Object names can be anything, and objects can be symbolic links, but nothing is ever written outside of the
//! directory: each path is opened one component at a time, and no link is followed.

use super::{
    lock::{DIRECTORY_FLAGS, DownloadLock},
    mtime::Mtime,
    relative_path::RelativePath,
    spelling::Spellings,
    walk::{DirectoryWalk, EntryKind},
};
use crate::command::data::object::Exclusions;
use anyhow::Context;
use client::types::{ParentDirectory, UnfinishedFile};
use parking_lot::Mutex;
use rustix::{
    fd::OwnedFd,
    fs::{self, AtFlags, FileType, Mode, OFlags, Timestamps},
    io::Errno,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    fs::{File, Metadata},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The mode of new directories, before the umask.
const NEW_DIRECTORY_MODE: u32 = 0o777;

/// The entry found at a path.
pub enum ExistingEntry {
    Nothing,
    /// A file, open for reading.
    File(File),
    /// A symbolic link, with its target.
    Link(Vec<u8>),
    Directory,
    Other,
}

/// The target directory.
pub struct TargetDirectory {
    path: PathBuf,
    /// `None` if a dry run finds no directory.
    root: Option<OwnedFd>,
    /// `None` in a dry run.
    _lock: Option<DownloadLock>,
    spellings: Spellings,
    /// Directories with new entries, which must be synced to make the names durable.
    unsynced_dirs: Mutex<BTreeSet<PathBuf>>,
    /// The modes of new directories. They are set last, because they may forbid writing.
    directory_modes: Mutex<BTreeMap<PathBuf, u32>>,
}

impl TargetDirectory {
    /// Creates and locks the directory, and removes the unfinished files of a run that was killed. A dry run only
    /// opens it.
    pub fn open(path: &Path, is_dry_run: bool) -> anyhow::Result<Self> {
        let context = || format!("cannot download into {}", path.display());
        if !is_dry_run {
            std::fs::create_dir_all(path).with_context(context)?;
        }
        let flags = DIRECTORY_FLAGS.difference(OFlags::NOFOLLOW);
        let root = match fs::open(path, flags, Mode::empty()) {
            Err(Errno::NOENT) if is_dry_run => None,
            root => Some(root.with_context(context)?),
        };
        let mut lock = None;
        if let Some(root) = root.as_ref().filter(|_| !is_dry_run) {
            let Some(acquired) = DownloadLock::acquire(root).with_context(context)? else {
                anyhow::bail!(
                    "another recursive download into {} is running; wait for it to finish",
                    path.display()
                );
            };
            if acquired.was_abandoned {
                remove_unfinished_files(path)?;
            }
            lock = Some(acquired);
        }
        Ok(Self {
            path: path.into(),
            root,
            _lock: lock,
            spellings: Spellings::default(),
            unsynced_dirs: Mutex::default(),
            directory_modes: Mutex::default(),
        })
    }

    /// Opens the entry that currently exists under a name.
    pub fn inspect(&self, relative: &RelativePath) -> anyhow::Result<ExistingEntry> {
        let Some(parent) = self.open_directory(relative.parent(), false)? else {
            return Ok(ExistingEntry::Nothing);
        };
        let name = relative.file_name();
        let stat = match fs::statat(&parent, name, AtFlags::SYMLINK_NOFOLLOW) {
            Err(Errno::NOENT) => return Ok(ExistingEntry::Nothing),
            stat => stat?,
        };
        self.spellings.check(&parent, relative.as_path())?;
        Ok(match FileType::from_raw_mode(stat.st_mode) {
            FileType::RegularFile => {
                // If it has just become a pipe, opening it must not wait for a writer.
                let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
                ExistingEntry::File(fs::openat(&parent, name, flags, Mode::empty())?.into())
            }
            FileType::Symlink => {
                ExistingEntry::Link(fs::readlinkat(&parent, name, Vec::new())?.into_bytes())
            }
            FileType::Directory => ExistingEntry::Directory,
            _ => ExistingEntry::Other,
        })
    }

    /// Creates a directory. From the start, it is as private as `mode`.
    pub fn make_directory(&self, relative: &RelativePath, mode: Option<u32>) -> anyhow::Result<()> {
        let parent = self.make_parent(relative)?;
        let first_mode = Mode::from_raw_mode(mode.unwrap_or(NEW_DIRECTORY_MODE)) | Mode::RWXU;
        let create = || fs::mkdirat(&parent, relative.file_name(), first_mode);
        self.spellings.create(&parent, relative.as_path(), create)?;
        if let Some(mode) = mode {
            self.directory_modes.lock().insert(relative.as_str().into(), mode);
        }
        Ok(())
    }

    /// Starts a file in the directory where it will stay.
    pub fn create_file(
        self: &Arc<Self>,
        relative: &RelativePath,
        replaced: Option<&Metadata>,
        new_mode: Option<u32>,
    ) -> anyhow::Result<UnfinishedFile> {
        let parent = OpenParent {
            directory: self.make_parent(relative)?,
            path: relative.parent().into(),
            target: self.clone(),
        };
        let name = OsStr::new(relative.file_name());
        Ok(UnfinishedFile::create(Box::new(parent), name, replaced, new_mode)?)
    }

    /// Creates a symbolic link, replacing any file or link of that name.
    pub fn make_link(
        &self,
        relative: &RelativePath,
        to: &[u8],
        mtime: Mtime,
    ) -> anyhow::Result<()> {
        let parent = self.make_parent(relative)?;
        let temporary = UnfinishedFile::temporary_name(OsStr::new(relative.file_name()));
        fs::symlinkat(to, &parent, &temporary)?;
        let time = mtime.to_timespec();
        let times = Timestamps { last_access: time, last_modification: time };
        // Some file systems keep no times for links.
        let _ = fs::utimensat(&parent, &temporary, &times, AtFlags::SYMLINK_NOFOLLOW);
        let rename = || fs::renameat(&parent, &temporary, &parent, relative.file_name());
        let renamed = self.spellings.create(&parent, relative.as_path(), rename);
        if renamed.is_err() {
            let _ = fs::unlinkat(&parent, &temporary, AtFlags::empty());
        }
        Ok(renamed?)
    }

    /// Removes a file, a link or an empty directory.
    pub fn remove(&self, relative: &RelativePath, is_directory: bool) -> anyhow::Result<()> {
        let Some(parent) = self.open_directory(relative.parent(), false)? else { return Ok(()) };
        let flags = if is_directory { AtFlags::REMOVEDIR } else { AtFlags::empty() };
        let remove = || match fs::unlinkat(&parent, relative.file_name(), flags) {
            Err(Errno::NOENT) => Ok(()),
            removed => removed,
        };
        Ok(self.spellings.remove(&parent, relative.as_path(), remove)?)
    }

    /// Makes all new names durable, and gives new directories their modes.
    pub fn finish(&self) -> anyhow::Result<()> {
        let changed = std::mem::take(&mut *self.unsynced_dirs.lock());
        for relative in changed {
            let Some(directory) = self.open_directory(&relative, false)? else { continue };
            let context = || format!("cannot sync {}", self.path.join(&relative).display());
            fs::fsync(directory).with_context(context)?;
        }
        let modes = std::mem::take(&mut *self.directory_modes.lock());
        // A directory comes after its subdirectories, which its mode may make unreachable.
        for (relative, mode) in modes.into_iter().rev() {
            let Some(directory) = self.open_directory(&relative, false)? else { continue };
            let inherited = Mode::from_raw_mode(fs::fstat(&directory)?.st_mode) & Mode::SGID;
            // Some file systems keep no modes.
            let _ = fs::fchmod(&directory, Mode::from_raw_mode(mode) | inherited);
        }
        Ok(())
    }

    /// Opens or creates the directory that is about to get an entry.
    fn make_parent(&self, relative: &RelativePath) -> anyhow::Result<OwnedFd> {
        let parent = self.open_directory(relative.parent(), true)?;
        self.unsynced_dirs.lock().insert(relative.parent().into());
        parent.context("the parent directory no longer exists")
    }

    /// Opens a subdirectory without following symbolic links. Returns `None` if it is missing.
    fn open_directory(&self, relative: &Path, create: bool) -> anyhow::Result<Option<OwnedFd>> {
        let Some(root) = &self.root else { return Ok(None) };
        let mut current_dir = root.try_clone()?;
        let mut path = PathBuf::new();
        for part in relative {
            path.push(part);
            if create {
                self.make_missing_directory(&current_dir, &path)?;
            }
            let next = match fs::openat(&current_dir, part, DIRECTORY_FLAGS, Mode::empty()) {
                Ok(next) => next,
                Err(Errno::NOENT) => return Ok(None),
                Err(Errno::NOTDIR | Errno::LOOP) => {
                    anyhow::bail!("{} is a file or a link, not a directory", path.display())
                }
                Err(error) => return Err(error.into()),
            };
            self.spellings.check(&current_dir, &path)?;
            current_dir = next;
        }
        Ok(Some(current_dir))
    }

    fn make_missing_directory(&self, parent: &OwnedFd, path: &Path) -> io::Result<()> {
        let name = path.file_name().unwrap_or_default();
        let create = || fs::mkdirat(parent, name, Mode::from_raw_mode(NEW_DIRECTORY_MODE));
        match self.spellings.create(parent, path, create) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(()),
            created => created?,
        }
        self.unsynced_dirs.lock().extend(path.parent().map(PathBuf::from));
        Ok(())
    }
}

fn remove_unfinished_files(root: &Path) -> anyhow::Result<()> {
    for entry in DirectoryWalk::new(root, false, Exclusions::default())? {
        if matches!(entry.kind, EntryKind::Unfinished) {
            // This fails for the lock, which is a directory.
            let _ = std::fs::remove_file(entry.path);
        }
    }
    Ok(())
}

/// The directory of an unfinished file. It holds the target's lock for as long as that file exists.
struct OpenParent {
    directory: OwnedFd,
    path: PathBuf,
    target: Arc<TargetDirectory>,
}

impl ParentDirectory for OpenParent {
    fn create_file(&self, name: &OsStr, mode: u32) -> io::Result<File> {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        Ok(fs::openat(&self.directory, name, flags, Mode::from_raw_mode(mode))?.into())
    }

    fn rename_file(&self, from: &OsStr, to: &OsStr) -> io::Result<()> {
        let rename = || fs::renameat(&self.directory, from, &self.directory, to);
        self.target.spellings.create(&self.directory, &self.path.join(to), rename)
    }

    fn remove_file(&self, name: &OsStr) -> io::Result<()> {
        Ok(fs::unlinkat(&self.directory, name, AtFlags::empty())?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn path(name: &str) -> RelativePath {
        RelativePath::parse(name).unwrap()
    }

    async fn save(target: &Arc<TargetDirectory>, name: &str) -> anyhow::Result<()> {
        let mut file = target.create_file(&path(name), None, None)?;
        file.write(b"new").await?;
        Ok(file.finish().await?)
    }

    #[tokio::test]
    async fn conflicting_entries_stay_and_links_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let (root, outside) = (dir.path().join("new/root"), dir.path().join("outside"));
        std::fs::create_dir(&outside).unwrap();
        std::fs::write(outside.join("x"), "precious").unwrap();
        let target = Arc::new(TargetDirectory::open(&root, false).unwrap());
        save(&target, "directory/file").await.unwrap();
        target.make_link(&path("link"), b"../../outside", Mtime::now()).unwrap();
        for name in ["link/x", "link/new", "directory/file/x", "directory"] {
            assert!(save(&target, name).await.is_err(), "{name}");
        }
        assert!(target.make_directory(&path("link/new"), None).is_err());
        assert!(target.remove(&path("link/x"), false).is_err());
        assert!(target.inspect(&path("link/x")).is_err());
        drop(target);
        assert_eq!(std::fs::read(root.join("link/x")).unwrap(), b"precious");
        assert_eq!(std::fs::read_dir(&outside).unwrap().count(), 1);
        assert_eq!(std::fs::read(root.join("directory/file")).unwrap(), b"new");
        assert_eq!(std::fs::read_dir(&root).unwrap().count(), 2);
    }

    #[test]
    fn the_target_is_locked_and_stale_files_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let stale = [".cairn-partial/left", "d/.f.0123456789abcdef.part"];
        let stale = stale.map(|name| dir.path().join(name));
        for file in &stale {
            std::fs::create_dir(file.parent().unwrap()).unwrap();
            std::fs::write(file, "half").unwrap();
        }
        let first = TargetDirectory::open(dir.path(), false).unwrap();
        assert!(!stale.iter().any(|file| file.exists()));
        let error = TargetDirectory::open(dir.path(), false).err().unwrap();
        assert!(error.to_string().contains("is running"), "{error}");
        drop(first);
        assert!(!dir.path().join(".cairn-partial").exists());
        TargetDirectory::open(dir.path(), false).unwrap();
    }
}
