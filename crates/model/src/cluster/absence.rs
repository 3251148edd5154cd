//! What a chunk server reports about the volumes that it runs without, and the step that fills their paths.

use crate::{Absence, text::shell_word};
use std::path::Path;

/// The name of a volume that shares the top directory of its disk with other files.
pub const DISK_VOLUME: &str = "_cairn-volume";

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
