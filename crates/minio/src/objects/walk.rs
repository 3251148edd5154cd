//! Finds the objects below a directory, in no order and in constant memory.
//!
//! The drives are walked one after another. An object belongs to the first drive that has a file for it, so no name
//! needs to be remembered.

use super::Object;
use crate::{
    Drives,
    drive::{Drive, is_missing},
};
use rustix::fs::{AtFlags, Dir, FileType, statat};
use std::{io, sync::Arc};

/// No name of an object is longer, with its bucket and the mark of a folder.
const MAX_PATH_BYTES: usize = 1200;

const META_FILES: [&str; 2] = ["xl.meta", "xl.json"];

/// An iterator over objects.
pub struct Walk {
    drives: Arc<Drives>,
    bucket: String,
    top: String,
    /// The number of drives whose walk has begun.
    begun: usize,
    /// The open directories of the current drive, with their paths.
    stack: Vec<(String, Dir)>,
}

impl Drives {
    /// The objects of a bucket. One whose versions cannot be decided, or a directory that cannot be listed, appears with
    /// the reason in place of its content.
    pub fn walk(self: &Arc<Self>, bucket: &str) -> Walk {
        self.walk_below(bucket, bucket)
    }

    /// `top` is a directory, and begins with the bucket.
    pub(crate) fn walk_below(self: &Arc<Self>, bucket: &str, top: &str) -> Walk {
        self.cache.clear();
        let (bucket, top) = (bucket.to_owned(), top.to_owned());
        Walk { drives: self.clone(), bucket, top, begun: 0, stack: Vec::new() }
    }
}

impl Iterator for Walk {
    type Item = Object;

    fn next(&mut self) -> Option<Object> {
        let drives = self.drives.clone();
        loop {
            let found = if self.stack.is_empty() {
                let drive = drives.present().nth(self.begun)?;
                self.begun += 1;
                self.enter(drive, self.top.clone())
            } else {
                self.step(drives.present().nth(self.begun - 1)?)
            };
            if found.is_some() {
                return found;
            }
        }
    }
}

impl Walk {
    fn enter(&mut self, drive: &Drive, path: String) -> Option<Object> {
        if path.len() > MAX_PATH_BYTES {
            return Some(self.unreadable(&path, "the name is too long".to_owned()));
        }
        match drive.directory(&path).and_then(|fd| Ok(Dir::new(fd)?)) {
            Ok(directory) => self.stack.push((path, directory)),
            Err(error) if is_missing(&error) => {}
            Err(error) => return self.unlisted(drive, &path, &error),
        }
        None
    }

    /// Looks at the next entry of the innermost directory.
    fn step(&mut self, drive: &Drive) -> Option<Object> {
        let (path, directory) = self.stack.last_mut()?;
        let entry = match directory.read() {
            Some(Ok(entry)) => entry,
            end => {
                let (path, _) = self.stack.pop()?;
                return self.unlisted(drive, &path, &end?.err()?.into());
            }
        };
        let kind = match entry.file_type() {
            FileType::Unknown => directory
                .fd()
                .and_then(|fd| statat(fd, entry.file_name(), AtFlags::SYMLINK_NOFOLLOW))
                .map_or(FileType::Directory, |stat| FileType::from_raw_mode(stat.st_mode)),
            kind => kind,
        };
        let name = entry.file_name().to_string_lossy();
        if kind == FileType::Directory {
            let child = format!("{path}/{name}");
            return match entry.file_name().to_str() {
                Ok("." | "..") => None,
                Ok(_) => self.enter(drive, child),
                Err(_) => Some(self.unreadable(&child, "the name is not UTF-8".to_owned())),
            };
        }
        // MinIO follows links, so it may have served objects there.
        if kind == FileType::Symlink && !META_FILES.contains(&&*name) {
            let link = format!("{path}/{name}");
            let has_link = |earlier: &Drive| earlier.path.join(&link).is_symlink();
            let is_first = !self.drives.present().take(self.begun - 1).any(has_link);
            let why = "it is a symbolic link, which is not followed";
            return is_first.then(|| self.unreadable(&link, why.to_owned()));
        }
        let path = path.clone();
        let is_ours = META_FILES.contains(&&*name) && self.is_first(drive, &path, &name);
        is_ours.then(|| self.drives.load(&self.bucket, &path, false))?
    }

    /// Whether no earlier drive, and no other file of this one, has led to the object.
    fn is_first(&self, drive: &Drive, path: &str, file: &str) -> bool {
        let has = |drive: &Drive, file: &str| drive.file(&format!("{path}/{file}")).is_ok();
        let mut earlier = self.drives.present().take(self.begun - 1);
        (file == META_FILES[0] || !has(drive, META_FILES[0]))
            && !earlier.any(|drive| META_FILES.iter().any(|file| has(drive, file)))
    }

    /// Reports a directory that this drive cannot list, unless half of its set can.
    fn unlisted(&self, drive: &Drive, path: &str, error: &io::Error) -> Option<Object> {
        let is_this = |other: &Drive| std::ptr::eq(other, drive);
        let set = self.drives.sets.iter().find(|set| set.iter().flatten().any(is_this))?;
        let can_list = |other: &&Drive| {
            let is_readable = other.directory(path).err().is_none_or(|error| is_missing(&error));
            is_readable && !is_this(other) && !other.is_healing
        };
        let why = format!("{}: cannot list the directory: {error}", drive.path.display());
        (set.iter().flatten().filter(can_list).count() * 2 < set.len())
            .then(|| self.unreadable(&format!("{path}/"), why))
    }

    fn unreadable(&self, path: &str, why: String) -> Object {
        let key = path.get(self.bucket.len() + 1..).filter(|key| !key.is_empty());
        let key = key.unwrap_or("/");
        self.drives.cache.keep_obstacle(&self.bucket, key, &why);
        Object::unreadable(key, why)
    }
}
