//! The files below a directory, in the byte order of the names they get as objects.
//!
//! The order is that of listings, so that a directory and a container are compared in one pass and with little memory:
//! only the current directory and its ancestors are held.

use anyhow::Context;
use std::{
    ffi::OsStr,
    fs::{self, Metadata},
    io,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::{Path, PathBuf},
};

/// An entry below the directory.
#[derive(Debug)]
pub enum WalkEntry {
    /// A regular file.
    File {
        /// The relative path, with `/` as separator.
        name: String,
        /// The full path.
        path: PathBuf,
        /// The size when the file was found.
        size: u64,
    },
    /// A directory without entries.
    Empty {
        /// The relative path, with `/` as separator and at the end.
        name: String,
        /// The full path.
        path: PathBuf,
    },
    /// An entry that is not a regular file, with the reason.
    Other(PathBuf, &'static str),
    /// An entry that could not be read, or whose name is not a valid object name.
    Failed(PathBuf, anyhow::Error),
}

/// Walks a directory.
pub struct DirectoryWalk {
    /// The current directory and its ancestors.
    levels: Vec<OpenDirectory>,
    /// Whether symbolic links are followed.
    follow_links: bool,
    /// A top-level name to skip.
    except: &'static str,
}

struct OpenDirectory {
    /// The prefix of the names of the directory's files.
    prefix: String,
    /// The remaining entries, in reverse order.
    entries: Vec<ScannedEntry>,
    /// The device and inode, to detect symlink loops.
    id: (u64, u64),
}

struct ScannedEntry {
    path: PathBuf,
    metadata: io::Result<Metadata>,
}

impl DirectoryWalk {
    /// Walks `root`, skipping the top-level entry `except`.
    pub fn new(root: &Path, follow: bool, except: &'static str) -> anyhow::Result<Self> {
        let error_context = || format!("cannot read {}", root.display());
        let metadata = fs::metadata(root).with_context(error_context)?;
        let mut walk = Self { levels: Vec::new(), follow_links: follow, except };
        walk.levels
            .push(walk.scan_directory(root, String::new(), &metadata).with_context(error_context)?);
        Ok(walk)
    }

    fn scan_directory(
        &self,
        path: &Path,
        prefix: String,
        metadata: &Metadata,
    ) -> io::Result<OpenDirectory> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let path = entry?.path();
            let stat_result = match self.follow_links {
                true => fs::metadata(&path),
                false => fs::symlink_metadata(&path),
            };
            entries.push(ScannedEntry { path, metadata: stat_result });
        }
        entries.sort_by_cached_key(|entry| std::cmp::Reverse(entry.key()));
        Ok(OpenDirectory { prefix, entries, id: (metadata.dev(), metadata.ino()) })
    }

    fn enter(&mut self, path: PathBuf, name: String, metadata: &Metadata) -> Option<WalkEntry> {
        let id = (metadata.dev(), metadata.ino());
        if self.levels.iter().any(|level| level.id == id) {
            return Some(WalkEntry::Other(path, "a link to a parent directory"));
        }
        match self.scan_directory(&path, name + "/", metadata) {
            Ok(level) if level.entries.is_empty() => {
                Some(WalkEntry::Empty { name: level.prefix, path })
            }
            Ok(level) => {
                self.levels.push(level);
                None
            }
            Err(error) => Some(WalkEntry::Failed(path, error.into())),
        }
    }
}

impl ScannedEntry {
    /// The sort key: the entry's name, followed by a slash for a directory.
    fn key(&self) -> Vec<u8> {
        let mut key = self.path.file_name().unwrap_or(OsStr::new("")).as_bytes().to_vec();
        if self.metadata.as_ref().is_ok_and(Metadata::is_dir) {
            key.push(b'/');
        }
        key
    }
}

impl Iterator for DirectoryWalk {
    type Item = WalkEntry;

    fn next(&mut self) -> Option<WalkEntry> {
        loop {
            let is_top_level = self.levels.len() == 1;
            let level = self.levels.last_mut()?;
            let Some(ScannedEntry { path, metadata: stat_result }) = level.entries.pop() else {
                self.levels.pop();
                continue;
            };
            let file_name = path.file_name().unwrap_or(OsStr::new(""));
            if is_top_level && file_name == self.except {
                return Some(WalkEntry::Other(path, "unfinished files of a recursive download"));
            }
            let Some(file_name) = file_name.to_str() else {
                let reason = anyhow::anyhow!("its name is not UTF-8");
                return Some(WalkEntry::Failed(path, reason));
            };
            let name = format!("{}{file_name}", level.prefix);
            let metadata = match stat_result {
                Ok(metadata) => metadata,
                Err(error) => return Some(WalkEntry::Failed(path, error.into())),
            };
            if metadata.is_file() {
                return Some(WalkEntry::File { name, path, size: metadata.len() });
            } else if metadata.is_dir() {
                if let Some(entry) = self.enter(path, name, &metadata) {
                    return Some(entry);
                }
            } else if metadata.is_symlink() {
                return Some(WalkEntry::Other(path, "a symbolic link; --follow-links follows it"));
            } else {
                return Some(WalkEntry::Other(path, "neither a file nor a directory"));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::{ffi::OsStringExt, fs::symlink};

    /// Describes each entry of a walk in one string.
    fn describe_walk(root: &Path, follow: bool) -> Vec<String> {
        let short = |path: &Path| path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
        DirectoryWalk::new(root, follow, ".partial")
            .unwrap()
            .map(|entry| match entry {
                WalkEntry::File { name, path, size } => {
                    assert_eq!(root.join(&name), path);
                    format!("{name} {size}")
                }
                WalkEntry::Empty { name, path } => {
                    assert_eq!(root.join(&name), path);
                    name
                }
                WalkEntry::Other(path, reason) => format!("{}: {reason}", short(&path)),
                WalkEntry::Failed(path, reason) => format!("{}! {reason}", short(&path)),
            })
            .collect()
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
        fs::create_dir(root.join("d")).unwrap();
        fs::create_dir(root.join(".partial")).unwrap();
        fs::write(root.join("d/f"), "x").unwrap();
        symlink("d/f", root.join("l-file")).unwrap();
        symlink("..", root.join("d/l-loop")).unwrap();
        symlink("nowhere", root.join("l-none")).unwrap();
        let non_utf8_name = std::ffi::OsString::from_vec(vec![b'x', 0xff]);
        fs::write(root.join(non_utf8_name), "x").unwrap();
        let walked = describe_walk(root, false);
        let link = "a symbolic link; --follow-links follows it";
        assert_eq!(walked[0], ".partial: unfinished files of a recursive download");
        assert_eq!(walked[1], "d/f 1");
        assert_eq!(walked[2], format!("d/l-loop: {link}"));
        assert_eq!(walked[3..5], [format!("l-file: {link}"), format!("l-none: {link}")]);
        assert_eq!(walked[5], "x\u{fffd}! its name is not UTF-8");

        let walked = describe_walk(root, true);
        assert_eq!(walked[2], "d/l-loop: a link to a parent directory");
        assert_eq!(walked[3], "l-file 1");
        assert!(walked[4].starts_with("l-none! No such file"), "{}", walked[4]);
    }
}
