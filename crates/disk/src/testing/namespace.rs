//! A disk's directory tree: its current state, and the state that would survive a power cut.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsString,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

/// The target of a directory entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NameTarget {
    /// A file, by its inode number.
    File(u64),
    /// A directory.
    Directory,
}

type Directory = BTreeMap<String, NameTarget>;

/// Directories by path. Strings compare much faster than paths.
type Directories = BTreeMap<OsString, Directory>;

/// An atomic change to some paths: a file system's journal keeps all of it or nothing.
struct NamespaceChange(Vec<(PathBuf, Option<NameTarget>)>);

/// The directory tree of a disk.
#[derive(Default)]
pub struct Namespace {
    current: Directories,
    synced: Directories,
    /// Oldest first.
    unsynced: Vec<NamespaceChange>,
}

fn split(path: &Path) -> Option<(&Path, &str)> {
    Some((path.parent()?, path.file_name()?.to_str()?))
}

fn look_up(names: &Directories, path: &Path) -> Option<NameTarget> {
    if names.contains_key(path.as_os_str()) {
        return Some(NameTarget::Directory);
    }
    let (dir, name) = split(path)?;
    names.get(dir.as_os_str())?.get(name).copied()
}

fn has_entry(names: &Directories, path: &Path) -> bool {
    let Some((dir, name)) = split(path) else { return false };
    names.get(dir.as_os_str()).is_some_and(|entries| entries.contains_key(name))
}

fn set(names: &mut Directories, path: &Path, node: Option<NameTarget>) {
    let Some((dir, name)) = split(path) else { return };
    let Some(dir) = names.get_mut(dir.as_os_str()) else { return };
    match node {
        Some(node) => dir.insert(name.to_owned(), node),
        None => dir.remove(name),
    };
}

/// Moves everything below a directory.
fn move_below(names: &mut Directories, from: &Path, to: &Path) {
    let moved: Vec<_> =
        names.keys().filter(|dir| Path::new(dir).starts_with(from)).cloned().collect();
    for dir in moved {
        if let (Some(entries), Ok(rest)) = (names.remove(&dir), Path::new(&dir).strip_prefix(from))
        {
            let to = if rest.as_os_str().is_empty() { to.to_owned() } else { to.join(rest) };
            names.insert(to.into(), entries);
        }
    }
}

impl Namespace {
    /// Looks up a path in the current state.
    pub fn find(&self, path: &Path) -> Option<NameTarget> {
        look_up(&self.current, path)
    }

    /// Looks up a path in the synced state.
    pub fn synced(&self, path: &Path) -> Option<NameTarget> {
        look_up(&self.synced, path)
    }

    /// The entries of a directory.
    pub fn entries(&self, dir: &Path) -> Option<impl Iterator<Item = (&String, &NameTarget)>> {
        self.current.get(dir.as_os_str()).map(Directory::iter)
    }

    /// The inode numbers of all linked files.
    pub fn inodes(&self) -> BTreeSet<u64> {
        let nodes = self.current.values().flat_map(Directory::values);
        nodes
            .filter_map(|n| if let NameTarget::File(inode) = n { Some(*inode) } else { None })
            .collect()
    }

    /// The files below a directory.
    pub fn files(&self, below: &Path) -> Vec<PathBuf> {
        let dirs = self
            .current
            .iter()
            .filter(|(dir, entries)| !entries.is_empty() && Path::new(dir).starts_with(below));
        let files = dirs.flat_map(|(dir, entries)| {
            let files = entries.iter().filter(|(_, node)| matches!(node, NameTarget::File(_)));
            files.map(|(name, _)| Path::new(dir).join(name))
        });
        files.collect()
    }

    fn change(&mut self, change: NamespaceChange) {
        for (path, node) in &change.0 {
            set(&mut self.current, path, *node);
        }
        self.unsynced.push(change);
    }

    /// Creates a directory entry. The path must not exist.
    pub fn create(&mut self, path: &Path, node: NameTarget) -> io::Result<()> {
        if self.find(path).is_some() {
            return Err(ErrorKind::AlreadyExists.into());
        }
        let (dir, _) = split(path).ok_or(ErrorKind::InvalidInput)?;
        if !self.current.contains_key(dir.as_os_str()) {
            return Err(ErrorKind::NotFound.into());
        }
        self.change(NamespaceChange(vec![(path.to_owned(), Some(node))]));
        Ok(())
    }

    /// Renames a file or directory, replacing the target. Unless the rename is atomic, each of a file's two names
    /// becomes durable only with its own directory.
    pub fn rename(&mut self, from: &Path, to: &Path, is_atomic: bool) -> io::Result<()> {
        let node = self.find(from).ok_or(ErrorKind::NotFound)?;
        if node == NameTarget::Directory {
            // Directory renames are rare, and no acknowledgement depends on them, so they are durable immediately.
            for names in [&mut self.current, &mut self.synced] {
                set(names, from, None);
                set(names, to, Some(node));
                move_below(names, from, to);
            }
            return Ok(());
        }
        let (removal, creation) = ((from.to_owned(), None), (to.to_owned(), Some(node)));
        if is_atomic {
            self.change(NamespaceChange(vec![removal, creation]));
        } else {
            self.change(NamespaceChange(vec![removal]));
            self.change(NamespaceChange(vec![creation]));
        }
        Ok(())
    }

    /// Unlinks a file.
    pub fn remove(&mut self, path: &Path) -> io::Result<()> {
        match self.find(path) {
            Some(NameTarget::File(_)) => {
                self.change(NamespaceChange(vec![(path.to_owned(), None)]));
                Ok(())
            }
            Some(NameTarget::Directory) => Err(ErrorKind::IsADirectory.into()),
            None => Err(ErrorKind::NotFound.into()),
        }
    }

    /// Creates a directory. Until its parent is synced, a power cut may lose the directory with its contents.
    pub fn create_dir(&mut self, path: &Path) -> io::Result<()> {
        if self.find(path) == Some(NameTarget::Directory) {
            return Ok(());
        }
        self.create(path, NameTarget::Directory)?;
        for names in [&mut self.current, &mut self.synced] {
            names.insert(path.into(), Directory::new());
        }
        Ok(())
    }

    /// Creates directories, durably.
    pub fn create_dir_all(&mut self, path: &Path) -> io::Result<()> {
        for dir in path.ancestors() {
            if self.current.contains_key(dir.as_os_str()) {
                break;
            }
            for names in [&mut self.current, &mut self.synced] {
                names.insert(dir.into(), Directory::new());
            }
        }
        for dir in path.ancestors().filter(|dir| dir.parent().is_some()) {
            if self.find(dir).is_some_and(|node| node != NameTarget::Directory) {
                return Err(ErrorKind::NotADirectory.into());
            }
            for names in [&mut self.current, &mut self.synced] {
                set(names, dir, Some(NameTarget::Directory));
            }
        }
        Ok(())
    }

    /// Makes a directory's entries durable, together with the rest of each atomic change that touches them.
    pub fn sync(&mut self, dir: &Path) {
        let touches =
            |change: &NamespaceChange| change.0.iter().any(|(path, _)| path.parent() == Some(dir));
        let mut settled = BTreeSet::new();
        for change in self.unsynced.extract_if(.., |change| touches(change)) {
            for (path, node) in change.0 {
                set(&mut self.synced, &path, node);
                settled.insert(path);
            }
        }
        // Earlier changes to the same paths, pending in other directories, are now obsolete.
        self.unsynced.retain(|change| !change.0.iter().all(|(path, _)| settled.contains(path)));
    }

    /// Makes all entries durable.
    pub fn sync_all(&mut self) {
        *self = self.copy();
    }

    /// Returns a fully synced copy.
    pub fn copy(&self) -> Self {
        Self { current: self.current.clone(), synced: self.current.clone(), unsynced: Vec::new() }
    }

    /// Drops a directory and everything below it.
    pub fn lose(&mut self, dir: &Path) {
        self.unsynced.retain(|change| !change.0.iter().any(|(path, _)| path.starts_with(dir)));
        for names in [&mut self.current, &mut self.synced] {
            set(names, dir, None);
            names.retain(|path, _| !Path::new(path).starts_with(dir));
        }
    }

    /// Keeps the synced state and some unsynced changes. For each path, a prefix of its changes survives.
    pub fn lose_power(&mut self, mut is_lost: impl FnMut() -> bool) {
        let mut lost = BTreeSet::<PathBuf>::new();
        for change in std::mem::take(&mut self.unsynced) {
            if is_lost() || change.0.iter().any(|(path, _)| lost.contains(path)) {
                lost.extend(change.0.into_iter().map(|(path, _)| path));
                continue;
            }
            for (path, node) in change.0 {
                set(&mut self.synced, &path, node);
            }
        }
        for path in lost {
            if self.synced.contains_key(path.as_os_str()) && !has_entry(&self.synced, &path) {
                self.lose(&path);
            }
        }
        self.current = self.synced.clone();
    }
}
