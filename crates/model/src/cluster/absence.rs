//! What a chunk server reports about the volumes that it runs without, and the step that fills their paths.

use crate::text::shell_word;
use std::path::Path;

/// The name of a volume that shares the top directory of its disk with other files.
pub const DISK_VOLUME: &str = "_cairn-volume";

/// A configured path that had a volume, and has none now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EmptyPath {
    /// The directory that a volume would have.
    pub path: String,
    /// The missing volume for which the path is kept free; empty if there is none. After mounts have shifted, that
    /// volume was last seen at another path.
    pub identity: String,
    /// Whether an empty file system is mounted there.
    pub has_new_disk: bool,
    /// Whether the path is on the file system of a working volume, as the volumes of a trial are.
    pub is_beside_volumes: bool,
}

/// What is known of a volume whose server runs without it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Absence {
    /// The path that the server keeps free for the volume, or for its replacement.
    pub empty_path: Option<EmptyPath>,
    /// The number of the server's paths that fail to open. An error names no volume, so this one may be at any of them.
    pub unopened_paths: u32,
}

impl Absence {
    /// Whether the server's settings have no path for the volume.
    pub fn is_unlisted(&self) -> bool {
        self.empty_path.is_none() && self.unopened_paths == 0
    }
}

/// Where the disk of the volume at a path is mounted.
pub fn mount_point(volume: &Path) -> &Path {
    volume.parent().filter(|_| volume.ends_with(DISK_VOLUME)).unwrap_or(volume)
}

/// The step that makes a new volume of a directory that is not a mount point.
pub fn directory_step(volume: &Path) -> String {
    let word = shell_word(&volume.to_string_lossy());
    format!(
        "run `mkdir -p {word} && touch {word}/wiped` there as the server's user, and reload the \
         server (signal USR1) or restart it"
    )
}

/// The step that puts a new volume at an empty path.
pub fn new_disk_step(volume: &Path) -> String {
    format!(
        "mount an empty file system at {}. To use a directory that is not a mount point, {}",
        mount_point(volume).display(),
        directory_step(volume)
    )
}
