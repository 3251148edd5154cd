//! The files below a directory, in the byte order of the names they get as objects.
//!
//! The order is that of listings, so that a directory and a container are compared in one pass and with little memory:
//! only the current directory and its ancestors are held.

use super::{mode::FileMode, relative_path};
use crate::command::data::object::Exclusions;
use anyhow::Context;
use std::{
    ffi::OsStr,
    fs::{self, Metadata},
    io,
    os::unix::{
        ffi::{OsStrExt, OsStringExt},
        fs::MetadataExt,
    },
    path::{Path, PathBuf},
};

/// An entry below the directory.
#[derive(Debug)]
pub struct WalkEntry {
    /// The relative path, with `/` as separator, and at the end of a directory's.
    pub name: String,
    /// The full path.
    pub path: PathBuf,
    pub kind: EntryKind,
}

#[derive(Debug)]
pub enum EntryKind {
    /// A regular file or a symbolic link, with its size when it was found.
    File { mode: FileMode, size: u64 },
    /// A directory. Its entries follow.
    Directory { mode: FileMode, is_empty: bool },
    /// The name that `path` would have as the other kind: `a` for the directory `a/`, and `a/` for the file `a`.
    /// Objects with that name, or below it, could not be restored beside this entry.
    Rival,
    /// An entry that matches `--exclude`. A directory is not entered.
    Excluded,
    /// A temporary file or the lock of a download.
    Unfinished,
    /// An entry that no object can stand for, with the reason.
    Other(&'static str),
    /// An entry that could not be read, or whose name is not text.
    Failed(anyhow::Error),
}

/// Walks a directory.
pub struct DirectoryWalk {
    /// The current directory and its ancestors.
    levels: Vec<OpenDirectory>,
    /// Whether symbolic links are followed.
    follow_links: bool,
    exclusions: Exclusions,
}

struct OpenDirectory {
    path: PathBuf,
    /// The prefix of the names of the directory's files.
    prefix: String,
    /// The remaining entries, in reverse order.
    entries: Vec<ScannedEntry>,
    id: FileId,
}

/// The device and inode, to detect symlink loops.
type FileId = (u64, u64);

struct ScannedEntry {
    /// The sort key: the entry's name, followed by a slash for a directory.
    key: Vec<u8>,
    scanned: Scanned,
}

enum Scanned {
    Found { mode: FileMode, size: u64, id: FileId },
    Unreadable(io::Error),
    Rival,
}

impl DirectoryWalk {
    pub fn new(root: &Path, follow_links: bool, exclusions: Exclusions) -> anyhow::Result<Self> {
        let error_context = || format!("cannot read {}", root.display());
        let id = id_of(&fs::metadata(root).with_context(error_context)?);
        let mut walk = Self { levels: Vec::new(), follow_links, exclusions };
        let entries = walk.scan_directory(root, id).with_context(error_context)?;
        walk.levels.push(OpenDirectory { path: root.into(), prefix: String::new(), entries, id });
        Ok(walk)
    }

    fn scan_directory(&self, path: &Path, own_id: FileId) -> io::Result<Vec<ScannedEntry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let name = entry.file_name().into_vec();
            let stat_result = match self.follow_links {
                true => fs::metadata(entry.path()),
                false => entry.metadata(),
            };
            let metadata = match stat_result {
                Ok(metadata) => metadata,
                Err(error) => {
                    entries.push(ScannedEntry { key: name, scanned: Scanned::Unreadable(error) });
                    continue;
                }
            };
            let with_slash = [name.as_slice(), b"/".as_slice()].concat();
            let (key, rival) =
                if metadata.is_dir() { (with_slash, name) } else { (name, with_slash) };
            let (mode, size, id) = (FileMode::of(&metadata), metadata.len(), id_of(&metadata));
            entries.push(ScannedEntry { key, scanned: Scanned::Found { mode, size, id } });
            let is_entered = mode.is_directory() && id != own_id && !self.is_open(id);
            if is_entered || mode.is_file() || mode.is_link() {
                entries.push(ScannedEntry { key: rival, scanned: Scanned::Rival });
            }
        }
        entries.sort_unstable_by(|a, b| b.key.cmp(&a.key));
        Ok(entries)
    }

    /// Whether a directory is the current one or an ancestor.
    fn is_open(&self, id: FileId) -> bool {
        self.levels.iter().any(|level| level.id == id)
    }

    fn enter(&mut self, path: &Path, name: &str, mode: FileMode, id: FileId) -> EntryKind {
        if self.is_open(id) {
            return EntryKind::Other("a link to a parent directory");
        }
        let entries = match self.scan_directory(path, id) {
            Ok(entries) => entries,
            Err(error) => return EntryKind::Failed(error.into()),
        };
        let is_empty = entries.is_empty();
        self.levels.push(OpenDirectory { path: path.into(), prefix: name.into(), entries, id });
        EntryKind::Directory { mode, is_empty }
    }
}

fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

impl Iterator for DirectoryWalk {
    type Item = WalkEntry;

    fn next(&mut self) -> Option<WalkEntry> {
        loop {
            let level = self.levels.last_mut()?;
            let Some(ScannedEntry { key, scanned }) = level.entries.pop() else {
                self.levels.pop();
                continue;
            };
            let path = level.path.join(OsStr::from_bytes(key.strip_suffix(b"/").unwrap_or(&key)));
            let name = format!("{}{}", level.prefix, String::from_utf8_lossy(&key));
            let is_text = str::from_utf8(&key).is_ok();
            let as_other_kind =
                || name.strip_suffix('/').map_or_else(|| format!("{name}/"), str::to_owned);
            let excludes = |name: &str| self.exclusions.excludes(name);
            let kind = match scanned {
                Scanned::Rival if !is_text || excludes(&as_other_kind()) => continue,
                Scanned::Rival => EntryKind::Rival,
                _ if excludes(&name) => EntryKind::Excluded,
                // It may be a directory.
                Scanned::Unreadable(_) if excludes(&as_other_kind()) => EntryKind::Excluded,
                _ if relative_path::is_reserved(&name) => EntryKind::Unfinished,
                _ if !is_text => EntryKind::Failed(anyhow::anyhow!("its name is not UTF-8")),
                Scanned::Unreadable(error) => EntryKind::Failed(error.into()),
                Scanned::Found { mode, id, .. } if mode.is_directory() => {
                    self.enter(&path, &name, mode, id)
                }
                Scanned::Found { mode, size, .. } if mode.is_file() || mode.is_link() => {
                    EntryKind::File { mode, size }
                }
                Scanned::Found { .. } => EntryKind::Other("neither a file, a link nor a directory"),
            };
            return Some(WalkEntry { name, path, kind });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    /// Describes each entry of a walk in one string.
    fn describe_walk(root: &Path, follow: bool) -> Vec<String> {
        let exclusions = Exclusions::new(&["cache/*".to_owned()]).unwrap();
        let entries = Vec::from_iter(DirectoryWalk::new(root, follow, exclusions).unwrap());
        assert!(entries.is_sorted_by_key(|entry| entry.name.clone()), "{entries:?}");
        let describe = |WalkEntry { name, kind, .. }| match kind {
            EntryKind::File { mode, .. } if mode.is_link() => Some(format!("{name} link")),
            EntryKind::File { size, .. } => Some(format!("{name} {size}")),
            EntryKind::Directory { is_empty, .. } => is_empty.then_some(name),
            EntryKind::Rival => None,
            EntryKind::Other(reason) => Some(format!("{name}: {reason}")),
            EntryKind::Failed(reason) => Some(format!("{name}! {reason}")),
            kind => Some(format!("{name} {kind:?}")),
        };
        entries.into_iter().filter_map(describe).collect()
    }

    #[test]
    fn files_come_in_the_order_of_their_names_as_objects() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        fs::create_dir_all(root.join("a/b")).unwrap();
        fs::create_dir_all(root.join("empty")).unwrap();
        // '-' sorts before '/', and '0' after it.
        for name in ["a-1", "a/b/c", "a/b-", "a0", "é", "B"] {
            fs::write(root.join(name), name).unwrap();
        }
        let walked = describe_walk(root, false);
        assert_eq!(walked, ["B 1", "a-1 3", "a/b- 4", "a/b/c 5", "a0 2", "empty/", "é 2"]);
    }

    #[test]
    fn entries_that_are_not_files_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path();
        for directory in ["d", ".cairn-partial", "cache/deep"] {
            fs::create_dir_all(root.join(directory)).unwrap();
        }
        fs::write(root.join("d/f"), "x").unwrap();
        symlink("d/f", root.join("l-file")).unwrap();
        symlink("..", root.join("d/l-loop")).unwrap();
        symlink("nowhere", root.join("l-none")).unwrap();
        fs::write(root.join(OsStr::from_bytes(b"x\xff")), "x").unwrap();
        let walked = describe_walk(root, false);
        assert_eq!(walked[..3], [".cairn-partial/ Unfinished", "cache/ Excluded", "d/f 1"]);
        assert_eq!(walked[3..6], ["d/l-loop link", "l-file link", "l-none link"]);
        assert_eq!(walked[6], "x\u{fffd}! its name is not UTF-8");

        let walked = describe_walk(root, true);
        assert_eq!(walked[3..5], ["d/l-loop/: a link to a parent directory", "l-file 1"]);
        assert!(walked[5].starts_with("l-none! No such file"), "{}", walked[5]);
    }
}
