//! Determines what a volume's path contains, without changing anything.

use crate::{
    VolumeOpenError, identity::VolumeIdentity, paths::VolumePaths, state_file::VolumeStateFile,
};
use disk::{DirEntry, Disk, offload};
use std::{
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    sync::Arc,
};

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
    match is_half_formatted(disk, &paths) {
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

/// Whether a disk is mounted for the volume at a path.
pub(crate) fn is_mount_point(disk: &dyn Disk, path: &Path) -> bool {
    let path = model::absence::mount_point(path);
    match (disk.file_system(path), disk.file_system(&path.join(".."))) {
        (Ok(own), Ok(above)) => own.is_none() || own != above,
        _ => false,
    }
}

/// Whether the mount for the volume at a path is, unlike those of the `volumes`, a directory and no disk. A container
/// sees such a mount where its host has not mounted the disk.
pub(crate) fn stands_in_for_disk(
    disk: &dyn Disk,
    path: &Path,
    volumes: &[PathBuf],
    data_dir: &Path,
) -> bool {
    let path = model::absence::mount_point(path);
    if !disk.is_on_mounted_directory(path) {
        return false;
    }
    let own = disk.hardware(path).device;
    let is_beside = |other: &Path| disk.hardware(other).device == own;
    if volumes.iter().all(|volume| is_beside(volume)) {
        return false;
    }
    // A container gets this file from its host.
    let is_on_system_disk = is_beside(data_dir) || is_beside(Path::new("/etc/hosts"));
    is_on_system_disk || !volumes.iter().any(|volume| disk.is_on_mounted_directory(volume))
}

/// Whether a directory has only what formatting writes before the identity. A volume that was ever open has a lock
/// file, and so does not qualify.
fn is_half_formatted(disk: &dyn Disk, paths: &VolumePaths) -> io::Result<bool> {
    let unfinished =
        [paths.identity(), paths.state_file()].map(|file| file.with_extension("json.tmp"));
    let is_empty_dir = |path: &Path, entry: &DirEntry| -> io::Result<bool> {
        Ok(entry.is_dir && has_only(disk, path, |_, _| Ok(false))?)
    };
    has_only(disk, paths.root(), |path, entry| {
        if entry.is_dir && path == paths.chunks() {
            has_only(disk, path, is_empty_dir)
        } else if entry.is_dir && path == paths.temporaries() {
            has_only(disk, path, |file, _| Ok(is_rename_probe(disk, file)))
        } else if path == paths.state_file() {
            Ok(VolumeStateFile::read(disk, path).is_some_and(|state| state.starts.len() == 1))
        } else {
            Ok(unfinished.iter().any(|file| file == path))
        }
    })
}

fn has_only(
    disk: &dyn Disk,
    dir: &Path,
    is_expected: impl Fn(&Path, &DirEntry) -> io::Result<bool>,
) -> io::Result<bool> {
    for entry in disk.read_dir(dir)? {
        if !disk::is_foreign(&entry.name) && !is_expected(&dir.join(&entry.name), &entry)? {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_rename_probe(disk: &dyn Disk, file: &Path) -> bool {
    let is_empty = || disk::read_file(disk, file, 0).is_ok();
    VolumePaths::RENAME_PROBES.iter().any(|name| file.ends_with(name)) && is_empty()
}
