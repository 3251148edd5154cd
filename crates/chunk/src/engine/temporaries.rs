//! The directory of a volume's unfinished writes.

use crate::paths::VolumePaths;
use disk::{Disk, OpenMode};
use model::ChunkName;
use std::{io, path::Path};

/// The file with which a full volume is tested for space.
pub(crate) const PROBE: &str = "probe";

/// Removes the unfinished writes. Returns the name of an entry that Cairn did not create, if there is one.
pub(crate) fn clear(disk: &dyn Disk, dir: &Path) -> io::Result<Option<String>> {
    let mut stray = None;
    for entry in disk.read_dir(dir)? {
        let name = entry.name;
        let is_own =
            name == PROBE || name.parse::<u64>().is_ok() || name.parse::<ChunkName>().is_ok();
        if is_own && !entry.is_dir {
            disk.remove_file(&dir.join(name))?;
        } else {
            stray = Some(name);
        }
    }
    Ok(stray)
}

/// Tries the renames that a volume needs, so that an unsuitable file system fails before it holds data.
pub(crate) fn check_renames(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    clear(disk, dir)?;
    let [first, second] = VolumePaths::RENAME_PROBES.map(|name| dir.join(name));
    drop(disk.open(&first, OpenMode::CreateNew)?);
    disk.rename_new(&first, &second).map_err(|error| match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput => {
            let text = format!(
                "its file system cannot rename a file without replacing another ({error}). A volume \
                 needs RENAME_NOREPLACE or hard links, which exFAT, FAT and some FUSE mounts lack: \
                 use ext4, XFS, Btrfs, ZFS or an NFS share"
            );
            io::Error::new(error.kind(), text)
        }
        _ => error,
    })?;
    // The volume's identity and state are replaced by a plain rename.
    disk.rename(&second, &first).map_err(|error| {
        io::Error::new(error.kind(), format!("its file system cannot rename a file ({error})"))
    })?;
    disk.remove_file(&first)
}
