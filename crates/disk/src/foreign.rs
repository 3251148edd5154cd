//! The entries that file servers, file managers and file systems put into any directory. Cairn neither reads nor deletes
//! them.

use std::{fs, io, path::Path};

/// Compared without case, as the file systems of Windows and macOS do.
const NAMES: [&str; 22] = [
    "lost+found",
    // Synology, QNAP, NetApp, ZFS, Snapper, Samba and Netatalk.
    "@eaDir",
    "@tmp",
    "@sharebin",
    "#recycle",
    "#snapshot",
    "@Recycle",
    "@Recently-Snapshot",
    ".snapshot",
    ".snapshots",
    ".zfs",
    ".recycle",
    // macOS.
    ".DS_Store",
    ".fseventsd",
    ".Spotlight-V100",
    ".TemporaryItems",
    // Windows and KDE.
    "Thumbs.db",
    "ehthumbs.db",
    "desktop.ini",
    "$RECYCLE.BIN",
    "System Volume Information",
    ".directory",
];

/// Resource forks, thumbnails, trash folders, and open files that were deleted on NFS, SMB or FUSE.
const PREFIXES: [&str; 7] = ["._", ".@", ".Apple", ".Trash", ".nfs", ".smbdelete", ".fuse_hidden"];

/// Whether a name is one that other programs create unasked. A directory that has only such entries counts as empty.
pub fn is_foreign(name: &str) -> bool {
    NAMES.iter().any(|foreign| foreign.eq_ignore_ascii_case(name))
        || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Removes a file or a tree, except for [foreign](is_foreign) entries and the directories above them. A missing path is
/// no error.
pub fn remove_own(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(metadata) if metadata.is_dir() => {}
        Ok(_) => return fs::remove_file(path),
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        Err(error) => return Err(error),
    }
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if !is_foreign(&entry.file_name().to_string_lossy()) {
            remove_own(&entry.path())?;
        }
    }
    match fs::remove_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => Ok(()),
        other => other,
    }
}
