//! Erases a volume, so that its disk can become a new one.

use crate::{
    SHARE_FILE, VolumeOpenError, engine::files::may_have_records, identity::VolumeIdentity,
    paths::VolumePaths,
};
use disk::{Disk, OsDisk, replace_file};
use std::{fs, io, path::Path};

/// A volume that no server has open.
pub struct OfflineVolume {
    pub identity: VolumeIdentity,
    paths: VolumePaths,
    _lock: Box<dyn Send + Sync>,
}

impl OfflineVolume {
    /// Locks the volume at a path; `None` if there is none.
    ///
    /// # Errors
    /// A server has the volume open, or its identity cannot be read.
    pub fn lock(path: &Path) -> Result<Option<Self>, VolumeOpenError> {
        let paths = VolumePaths::new(path, VolumePaths::DIGITS);
        let Some(identity) = VolumeIdentity::read(&OsDisk, &paths.identity())? else {
            return Ok(None);
        };
        let lock = OsDisk.lock(&paths.lock()).map_err(|source| match source.kind() {
            io::ErrorKind::WouldBlock => VolumeOpenError::Locked { path: path.into() },
            _ => VolumeOpenError::Io { action: "lock", path: paths.lock(), source },
        })?;
        Ok(Some(Self { identity, paths, _lock: lock }))
    }

    /// Whether the volume at a path has no chunk file: none stored, none in the trash, and none that is being written.
    /// Unlike the index, the files are also right after a crash.
    pub fn is_empty(path: &Path) -> bool {
        let paths = VolumePaths::new(path, VolumePaths::DIGITS);
        [paths.temporaries(), paths.trash(), paths.chunks()]
            .iter()
            .all(|dir| has_files(dir).is_ok_and(|has_files| !has_files))
            && may_have_records(&OsDisk, &paths).is_ok_and(|has_records| !has_records)
    }

    /// Wipes the volume, and removes its directory unless that has other files.
    pub fn remove(self) -> Result<(), VolumeOpenError> {
        let paths = self.paths.clone();
        self.wipe()?;
        let _ = fs::remove_file(paths.wiped_marker())
            .and_then(|()| fs::remove_file(paths.lock()))
            .and_then(|()| fs::remove_dir(paths.root()));
        Ok(())
    }

    /// Removes the volume's files. The identity is removed last, so an interrupted wipe can be repeated.
    pub fn wipe(self) -> Result<(), VolumeOpenError> {
        let paths = &self.paths;
        let wipe = || {
            for path in paths.contents() {
                disk::remove_own(&path)?;
            }
            // The shares of former secrets have further endings.
            for entry in fs::read_dir(paths.root())? {
                let entry = entry?;
                if entry.file_name().to_string_lossy().starts_with(SHARE_FILE) {
                    disk::remove_own(&entry.path())?;
                }
            }
            replace_file(&OsDisk, &paths.wiped_marker(), b"")?;
            fs::remove_file(paths.identity())?;
            OsDisk.sync_dir(paths.root())
        };
        wipe().map_err(|source| VolumeOpenError::Io {
            action: "wipe",
            path: paths.root().into(),
            source,
        })
    }
}

/// Whether a directory of a volume, or one below it, has a file of Cairn's.
fn has_files(dir: &Path) -> io::Result<bool> {
    if !OsDisk.exists(dir)? {
        return Ok(false);
    }
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if disk::is_foreign(&entry.file_name().to_string_lossy()) {
            continue;
        }
        if !entry.file_type()?.is_dir() || has_files(&entry.path())? {
            return Ok(true);
        }
    }
    Ok(false)
}
