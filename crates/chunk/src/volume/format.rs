//! Formats a directory as a volume. All functions block.
//!
//! The new names in the volume's directory share one sync, so a power loss may keep any subset of them. Without the
//! identity, [`crate::inspect`] recognizes the rest. With the identity, [`complete`] restores the directories.

use crate::{
    VolumeOpenError, engine::temporaries, identity::VolumeIdentity, paths::VolumePaths,
    state_file::VolumeStateFile,
};
use disk::Disk;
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
