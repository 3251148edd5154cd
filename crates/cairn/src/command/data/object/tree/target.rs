//! The target directory of a recursive download.
//!
//! Object names can be anything, but nothing is ever written outside of the directory. A file is written under a
//! temporary name, given its mtime, synced, and only then renamed, so that no crash or interruption leaves a partial
//! file under its final name. Symbolic links below the directory are not followed.

use super::mtime::Mtime;
use anyhow::Context;
use parking_lot::Mutex;
use rustix::{
    fd::{AsFd, OwnedFd},
    fs::{self, AtFlags, CWD, Dir, FlockOperation, Mode, OFlags, Timestamps},
    io::Errno,
};
use std::{
    collections::BTreeSet,
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

/// The subdirectory of the target that holds unfinished files.
pub const PARTIAL_DIR: &str = ".cairn-partial";

const DIRECTORY_FLAGS: OFlags =
    OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::NOFOLLOW).union(OFlags::CLOEXEC);

/// The modes of new directories and files, before the umask.
const NEW_DIRECTORY_MODE: u32 = 0o777;
const NEW_FILE_MODE: u32 = 0o666;

/// An object's name as a path that stays below a directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelativePath {
    parents: Vec<String>,
    file: String,
}

impl RelativePath {
    /// Rejects a name that could escape the directory or is not a valid path.
    pub fn parse(name: &str) -> Result<Self, &'static str> {
        if name.starts_with('/') {
            return Err("the name is an absolute path");
        }
        let mut parts: Vec<String> = name.split('/').map(str::to_owned).collect();
        for part in &parts {
            match part.as_str() {
                "" => return Err("the name has an empty component, as in 'a//b' or 'a/'"),
                "." | ".." => return Err("the name has the component '.' or '..'"),
                part if part.contains('\0') => return Err("the name contains a NUL byte"),
                _ => {}
            }
        }
        if parts[0] == PARTIAL_DIR {
            return Err("the name is reserved for unfinished files");
        }
        // Splitting always gives at least one part.
        let file = parts.pop().unwrap_or_default();
        Ok(Self { parents: parts, file })
    }
}

/// The kind of entry found at a path.
pub enum ExistingEntry {
    Nothing,
    /// A file, open for reading.
    File(File),
    /// Something else.
    Other,
}

/// The target directory, exclusively locked by this process.
pub struct TargetDirectory {
    path: PathBuf,
    root: OwnedFd,
    partial: OwnedFd,
    /// Directories with new entries, which must be synced to make the names durable.
    unsynced_dirs: Mutex<BTreeSet<PathBuf>>,
}

impl TargetDirectory {
    /// Opens or creates the directory, and removes the unfinished files of an earlier run.
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        let context = || format!("cannot download into {}", path.display());
        std::fs::create_dir_all(path).with_context(context)?;
        let flags = DIRECTORY_FLAGS.difference(OFlags::NOFOLLOW);
        let root = fs::openat(CWD, path, flags, Mode::empty()).with_context(context)?;
        let partial = lock_partial_dir(&root).with_context(context)?.with_context(|| {
            format!(
                "another recursive download into {} is running; wait for it to finish",
                path.display()
            )
        })?;
        clear_partial_dir(&partial).with_context(context)?;
        Ok(Self { path: path.into(), root, partial, unsynced_dirs: Mutex::default() })
    }

    /// The full path of a name.
    pub fn path_of(&self, relative: &RelativePath) -> PathBuf {
        let parents: PathBuf = relative.parents.iter().collect();
        self.path.join(parents).join(&relative.file)
    }

    /// Opens the entry that currently exists under a name.
    pub fn inspect(&self, relative: &RelativePath) -> anyhow::Result<ExistingEntry> {
        let Some(parent) = self.open_parent(relative, false)? else {
            return Ok(ExistingEntry::Nothing);
        };
        // Opening a pipe must not wait for somebody to write into it.
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        match fs::openat(&parent, &relative.file, flags, Mode::empty()) {
            Ok(file) => {
                let file = File::from(file);
                let is_file = file.metadata()?.is_file();
                Ok(if is_file { ExistingEntry::File(file) } else { ExistingEntry::Other })
            }
            Err(Errno::NOENT) => Ok(ExistingEntry::Nothing),
            Err(Errno::LOOP | Errno::NXIO) => Ok(ExistingEntry::Other),
            Err(error) => Err(error.into()),
        }
    }

    /// Creates a directory unless it exists. Returns whether it was created.
    pub fn make_directory(&self, relative: RelativePath) -> anyhow::Result<bool> {
        let RelativePath { mut parents, file } = relative;
        parents.push(file);
        let inside = RelativePath { parents, file: String::new() };
        let is_new = self.open_parent(&inside, false)?.is_none();
        if is_new {
            self.open_parent(&inside, true)?;
        }
        Ok(is_new)
    }

    /// Creates a temporary file.
    pub fn create(self: &Arc<Self>) -> io::Result<(File, PartialFile)> {
        let name = format!("{:016x}", rand::random::<u64>());
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        let file = fs::openat(&self.partial, &name, flags, Mode::from_raw_mode(NEW_FILE_MODE))?;
        Ok((file.into(), PartialFile { target: self.clone(), name: Some(name) }))
    }

    /// Sets a complete file's mtime and renames it into place, replacing any existing file.
    pub fn commit(
        &self,
        file: &File,
        partial: PartialFile,
        relative: &RelativePath,
        mtime: Mtime,
    ) -> anyhow::Result<()> {
        set_mtime(file, mtime)?;
        // Otherwise a crash soon after the rename could leave a file without its data.
        file.sync_all()?;
        let parent =
            self.open_parent(relative, true)?.context("the parent directory no longer exists")?;
        partial.rename(&parent, &relative.file)?;
        self.unsynced_dirs.lock().insert(relative.parents.iter().collect());
        Ok(())
    }

    /// Makes all renames so far durable, and removes the temporary directory.
    pub fn finish(&self) -> anyhow::Result<()> {
        let changed = std::mem::take(&mut *self.unsynced_dirs.lock());
        for directory in changed {
            let path = self.path.join(directory);
            let synced = File::open(&path).and_then(|directory| directory.sync_all());
            synced.with_context(|| format!("cannot sync {}", path.display()))?;
        }
        self.remove_partial();
        Ok(())
    }

    fn remove_partial(&self) {
        // This fails while files are still being written; the next run cleans up.
        let _ = fs::unlinkat(&self.root, PARTIAL_DIR, AtFlags::REMOVEDIR);
    }

    /// Opens the parent directory of a path without following symbolic links. Returns `None` if it is missing and
    /// `create` is not set.
    fn open_parent(
        &self,
        relative: &RelativePath,
        create: bool,
    ) -> anyhow::Result<Option<OwnedFd>> {
        let mut current_dir = self.root.try_clone()?;
        let mut path = PathBuf::new();
        for part in &relative.parents {
            if create {
                match fs::mkdirat(&current_dir, part, Mode::from_raw_mode(NEW_DIRECTORY_MODE)) {
                    Ok(()) => {
                        self.unsynced_dirs.lock().insert(path.clone());
                    }
                    Err(Errno::EXIST) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            path.push(part);
            current_dir = match fs::openat(&current_dir, part, DIRECTORY_FLAGS, Mode::empty()) {
                Ok(next) => next,
                Err(Errno::NOENT) if !create => return Ok(None),
                Err(Errno::NOTDIR | Errno::LOOP) => {
                    anyhow::bail!("{} is a file or a link, not a directory", path.display())
                }
                Err(error) => return Err(error.into()),
            };
        }
        Ok(Some(current_dir))
    }
}

impl Drop for TargetDirectory {
    fn drop(&mut self) {
        self.remove_partial();
    }
}

/// A temporary file, which is removed on drop.
pub struct PartialFile {
    target: Arc<TargetDirectory>,
    name: Option<String>,
}

impl PartialFile {
    fn rename(mut self, parent: &OwnedFd, file: &str) -> io::Result<()> {
        if let Some(name) = &self.name {
            fs::renameat(&self.target.partial, name, parent, file)?;
        }
        self.name = None;
        Ok(())
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        if let Some(name) = self.name.take() {
            // If this fails, the next run removes the file.
            let _ = fs::unlinkat(&self.target.partial, name, AtFlags::empty());
        }
    }
}

/// Sets a file's modification and access times.
pub fn set_mtime(file: impl AsFd, mtime: Mtime) -> io::Result<()> {
    let time = mtime.to_timespec();
    Ok(fs::futimens(file, &Timestamps { last_access: time, last_modification: time })?)
}

/// Locks the directory of unfinished files. Returns `None` if another process holds the lock.
fn lock_partial_dir(root: &OwnedFd) -> io::Result<Option<OwnedFd>> {
    loop {
        match fs::mkdirat(root, PARTIAL_DIR, Mode::RWXU) {
            Ok(()) | Err(Errno::EXIST) => {}
            Err(error) => return Err(error.into()),
        }
        let partial = match fs::openat(root, PARTIAL_DIR, DIRECTORY_FLAGS, Mode::empty()) {
            Ok(partial) => partial,
            // The previous lock holder has just removed the directory.
            Err(Errno::NOENT) => continue,
            Err(error) => return Err(error.into()),
        };
        match fs::flock(&partial, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {}
            Err(Errno::WOULDBLOCK) => return Ok(None),
            Err(error) => return Err(error.into()),
        }
        let locked_stat = fs::fstat(&partial)?;
        let path_stat = fs::statat(root, PARTIAL_DIR, AtFlags::SYMLINK_NOFOLLOW);
        if path_stat.is_ok_and(|path_stat| {
            (path_stat.st_dev, path_stat.st_ino) == (locked_stat.st_dev, locked_stat.st_ino)
        }) {
            return Ok(Some(partial));
        }
    }
}

fn clear_partial_dir(partial: &OwnedFd) -> io::Result<()> {
    for entry in Dir::read_from(partial)? {
        let entry = entry?;
        if !matches!(entry.file_name().to_bytes(), b"." | b"..") {
            fs::unlinkat(partial, entry.file_name(), AtFlags::empty())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::Write, os::unix::fs::symlink};

    fn relative_path(name: &str) -> RelativePath {
        RelativePath::parse(name).unwrap()
    }

    fn save(target: &Arc<TargetDirectory>, name: &str, text: &str) -> anyhow::Result<()> {
        let (mut file, partial) = target.create().unwrap();
        file.write_all(text.as_bytes()).unwrap();
        target.commit(&file, partial, &relative_path(name), Mtime::from_micros(1_500_000))
    }

    #[test]
    fn names_that_escape_the_directory_are_rejected() {
        for bad in [
            "/etc/passwd",
            "..",
            "../x",
            "a/../../x",
            "a/..",
            ".",
            "a/./b",
            "a//b",
            "a/",
            "//",
            "a\0b",
            ".cairn-partial",
            ".cairn-partial/x",
        ] {
            assert!(RelativePath::parse(bad).is_err(), "{bad:?}");
        }
        for good in ["a", "a/b", "...", "a/..b", "-", "a\nb", "a/.cairn-partial", "\\..\\x"] {
            assert!(RelativePath::parse(good).is_ok(), "{good:?}");
        }
    }

    #[test]
    fn files_appear_complete_and_with_their_mtime() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("new/root");
        let target = Arc::new(TargetDirectory::open(&root).unwrap());
        save(&target, "a/b/c", "text").unwrap();
        save(&target, "a/b/c", "other").unwrap();
        assert_eq!(std::fs::read(root.join("a/b/c")).unwrap(), b"other");
        let metadata = std::fs::metadata(root.join("a/b/c")).unwrap();
        assert_eq!(Mtime::of(&metadata), Mtime::from_micros(1_500_000));
        assert!(matches!(target.inspect(&relative_path("a/b/c")).unwrap(), ExistingEntry::File(_)));
        assert!(matches!(target.inspect(&relative_path("a/b")).unwrap(), ExistingEntry::Other));
        assert!(matches!(target.inspect(&relative_path("x/y")).unwrap(), ExistingEntry::Nothing));

        assert!(target.make_directory(relative_path("a/empty/one")).unwrap());
        assert!(root.join("a/empty/one").is_dir());
        assert!(!target.make_directory(relative_path("a/empty/one")).unwrap());
        assert!(
            target.make_directory(relative_path("a/b/c")).is_err(),
            "a file is not replaced by a directory"
        );

        let (file, partial) = target.create().unwrap();
        assert_eq!(std::fs::read_dir(root.join(PARTIAL_DIR)).unwrap().count(), 1);
        drop((file, partial));
        assert_eq!(std::fs::read_dir(root.join(PARTIAL_DIR)).unwrap().count(), 0);
        target.finish().unwrap();
        assert!(!root.join(PARTIAL_DIR).exists());
    }

    #[test]
    fn conflicting_entries_stay_and_links_are_not_followed() {
        let dir = tempfile::tempdir().unwrap();
        let (root, outside) = (dir.path().join("root"), dir.path().join("outside"));
        std::fs::create_dir_all(root.join("directory/full")).unwrap();
        std::fs::create_dir(&outside).unwrap();
        std::fs::write(root.join("file"), "before").unwrap();
        std::fs::write(outside.join("x"), "precious").unwrap();
        symlink(&outside, root.join("link")).unwrap();
        symlink(outside.join("x"), root.join("link-x")).unwrap();
        let target = Arc::new(TargetDirectory::open(&root).unwrap());
        for name in ["link/x", "link/new", "file/x", "directory"] {
            assert!(save(&target, name, "hostile").is_err(), "{name}");
        }
        assert!(matches!(target.inspect(&relative_path("link-x")).unwrap(), ExistingEntry::Other));
        assert!(target.inspect(&relative_path("link/x")).is_err());
        assert_eq!(std::fs::read(outside.join("x")).unwrap(), b"precious");
        assert_eq!(std::fs::read_dir(&outside).unwrap().count(), 1);
        assert_eq!(std::fs::read(root.join("file")).unwrap(), b"before");
        assert_eq!(std::fs::read_dir(root.join(PARTIAL_DIR)).unwrap().count(), 0);
    }

    #[test]
    fn the_target_is_locked_and_stale_files_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join(PARTIAL_DIR)).unwrap();
        std::fs::write(dir.path().join(PARTIAL_DIR).join("left"), "half").unwrap();
        let first = TargetDirectory::open(dir.path()).unwrap();
        assert_eq!(std::fs::read_dir(dir.path().join(PARTIAL_DIR)).unwrap().count(), 0);
        let error = TargetDirectory::open(dir.path()).err().unwrap();
        assert!(error.to_string().contains("is running"), "{error}");
        drop(first);
        assert!(!dir.path().join(PARTIAL_DIR).exists());
        TargetDirectory::open(dir.path()).unwrap();
    }
}
