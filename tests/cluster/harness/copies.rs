//! Copies of data directories.

use std::path::Path;

/// Copies a directory recursively.
pub fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to),
            false => drop(std::fs::copy(entry.path(), to).unwrap()),
        }
    }
}

/// Replaces `dir` with a copy of `source`.
pub fn replace(dir: &Path, source: &Path) {
    std::fs::remove_dir_all(dir).unwrap();
    copy(source, dir);
}
