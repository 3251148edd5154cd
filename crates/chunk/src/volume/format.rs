//! Formats a directory as a volume. All functions block.
//!
//! The new names in the volume's directory share one sync, so a power loss may keep any subset of them. Without the
//! identity, [`is_interrupted`] recognizes the rest. With the identity, [`complete`] restores the directories.

use super::state::VolumeStateFile;
use crate::{VolumeOpenError, engine::temporaries, identity::VolumeIdentity, paths::VolumePaths};
use disk::{DirEntry, Disk};
use std::{io, path::Path};

/// Writes the identity last, because the identity makes the directory a volume.
pub(super) fn write(
    disk: &dyn Disk,
    path: &Path,
    identity: &VolumeIdentity,
    state: &VolumeStateFile,
) -> Result<(), VolumeOpenError> {
    let paths = VolumePaths::new(path, identity.fan_out_digits);
    write_contents(disk, &paths, state).map_err(|source| format_error(path, source))?;
    identity.write(disk, &paths.identity())?;
    remove_markers(disk, &paths).map_err(|source| format_error(path, source))
}

/// Makes a volume complete and durable, in case its formatting was interrupted before the last sync.
pub(super) fn complete(disk: &dyn Disk, paths: &VolumePaths) -> Result<(), VolumeOpenError> {
    create_chunk_dirs(disk, paths)
        .and_then(|()| disk.sync_dir(paths.root()))
        .and_then(|()| remove_markers(disk, paths))
        .map_err(|source| format_error(paths.root(), source))
}

fn format_error(path: &Path, source: io::Error) -> VolumeOpenError {
    VolumeOpenError::Io { action: "format the volume", path: path.into(), source }
}

fn write_contents(disk: &dyn Disk, paths: &VolumePaths, state: &VolumeStateFile) -> io::Result<()> {
    disk.create_dir_all(paths.root())?;
    disk.create_dir(&paths.temporaries())?;
    temporaries::check_renames(disk, &paths.temporaries())?;
    create_chunk_dirs(disk, paths)?;
    disk::write_and_rename(disk, &paths.state_file(), &serde_json::to_vec(state)?)
}

fn create_chunk_dirs(disk: &dyn Disk, paths: &VolumePaths) -> io::Result<()> {
    let dirs: Vec<_> = (0..paths.chunk_dir_count()).map(|n| paths.nth_chunk_dir(n)).collect();
    disk.create_dir(&paths.chunks())?;
    disk::create_dirs(disk, &paths.chunks(), &dirs)
}

/// The identity must be durable first.
fn remove_markers(disk: &dyn Disk, paths: &VolumePaths) -> io::Result<()> {
    for marker in [paths.wiped_marker(), paths.formatting_marker()] {
        if disk.exists(&marker)? {
            disk.remove_file(&marker)?;
            disk.sync_dir(paths.root())?;
        }
    }
    Ok(())
}

/// Whether a directory has only what formatting writes before the identity. A volume that was ever open has a lock
/// file, and so does not qualify.
pub(crate) fn is_interrupted(disk: &dyn Disk, paths: &VolumePaths) -> io::Result<bool> {
    let unfinished =
        [paths.identity(), paths.state_file()].map(|file| file.with_extension("json.tmp"));
    let is_empty_dir = |path: &Path, entry: &DirEntry| -> io::Result<bool> {
        Ok(entry.is_dir && has_only(disk, path, |_, _| Ok(false))?)
    };
    has_only(disk, paths.root(), |path, entry| {
        if entry.is_dir && path == paths.chunks() {
            has_only(disk, path, is_empty_dir)
        } else if entry.is_dir && path == paths.temporaries() {
            has_only(disk, path, |file, _| Ok(temporaries::is_rename_probe(disk, file)))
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
