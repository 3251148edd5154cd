//! Determines what a volume's path contains, without changing anything.

use crate::{VolumeOpenError, identity::VolumeIdentity, paths::VolumePaths, volume::format};
use disk::{Disk, offload};
use std::{io::ErrorKind, path::Path, sync::Arc};

/// The contents of a path.
pub(crate) enum PathContents {
    Volume(VolumeIdentity),
    /// No directory, or an empty one.
    Empty,
    /// A directory whose formatting was interrupted.
    HalfFormatted,
    /// A directory that `cairn volume wipe` has emptied.
    Wiped,
    /// A directory with unrelated files.
    Foreign,
}

/// Determines what a path contains.
pub(crate) async fn inspect_path(
    disk: &Arc<dyn Disk>,
    path: &Path,
) -> Result<PathContents, VolumeOpenError> {
    let (task_disk, path) = (disk.clone(), path.to_owned());
    offload(&**disk, move || inspect_path_blocking(&*task_disk, &path)).await
}

pub(crate) fn inspect_path_blocking(
    disk: &dyn Disk,
    path: &Path,
) -> Result<PathContents, VolumeOpenError> {
    let paths = VolumePaths::new(path, VolumePaths::DIGITS);
    let io = |action| move |source| VolumeOpenError::Io { action, path: path.into(), source };
    if let Some(identity) = VolumeIdentity::read(disk, &paths.identity())? {
        return Ok(PathContents::Volume(identity));
    }
    if !disk.exists(path).map_err(io("access"))? {
        return Ok(PathContents::Empty);
    }
    if disk.exists(&paths.wiped_marker()).map_err(io("inspect"))? {
        return Ok(PathContents::Wiped);
    }
    if disk.exists(&paths.formatting_marker()).map_err(io("inspect"))? {
        return Ok(PathContents::HalfFormatted);
    }
    let entries = disk.read_dir(path).map_err(io("list"))?;
    if entries.iter().all(|entry| disk::is_foreign(&entry.name)) {
        return Ok(PathContents::Empty);
    }
    match format::is_interrupted(disk, &paths) {
        Ok(true) => Ok(PathContents::HalfFormatted),
        Ok(false) => Ok(PathContents::Foreign),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(PathContents::Foreign),
        Err(error) => Err(io("list")(error)),
    }
}

/// Whether an empty file system is mounted at a path; blocking.
pub(crate) fn is_new_disk(disk: &dyn Disk, path: &Path) -> bool {
    let is_empty = || {
        matches!(
            inspect_path_blocking(disk, path),
            Ok(PathContents::Empty | PathContents::HalfFormatted)
        )
    };
    is_mount_point(disk, path) && is_empty()
}

pub(crate) fn is_mount_point(disk: &dyn Disk, path: &Path) -> bool {
    match (disk.file_system(path), disk.file_system(&path.join(".."))) {
        (Ok(own), Ok(above)) => own.is_none() || own != above,
        _ => false,
    }
}
