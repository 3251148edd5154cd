//! Erases a volume, so that its disk can become a new one.

use crate::{OpenError, files::Paths, identity::Identity};
use disk::{Disk, OsDisk, replace_file};
use std::{fs, io, path::Path};

/// A volume that no server has open.
pub struct Unserved {
    /// Its identity.
    pub identity: Identity,
    paths: Paths,
    _lock: Box<dyn Send + Sync>,
}

impl Unserved {
    /// Locks the volume at a path; `None` if there is none.
    ///
    /// # Errors
    /// A server has it open, or it cannot be read.
    pub fn lock(path: &Path) -> Result<Option<Self>, OpenError> {
        let paths = Paths::new(path, Paths::DIGITS);
        let Some(identity) = Identity::read(&OsDisk, &paths.identity())? else { return Ok(None) };
        let lock = OsDisk.lock(&paths.lock()).map_err(|source| match source.kind() {
            io::ErrorKind::WouldBlock => OpenError::Locked { path: path.into() },
            _ => OpenError::Io { action: "lock", path: paths.lock(), source },
        })?;
        Ok(Some(Self { identity, paths, _lock: lock }))
    }

    /// Removes the volume's own files. Its identity goes last, so a wipe that broke off can be repeated.
    pub fn wipe(self) -> Result<(), OpenError> {
        let paths = &self.paths;
        let wipe = || {
            for path in paths.contents() {
                match fs::symlink_metadata(&path) {
                    Ok(found) if found.is_dir() => fs::remove_dir_all(path)?,
                    Ok(_) => fs::remove_file(path)?,
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    Err(error) => return Err(error),
                }
            }
            replace_file(&OsDisk, &paths.wiped(), b"")?;
            fs::remove_file(paths.identity())?;
            OsDisk.sync_dir(paths.root())
        };
        wipe().map_err(|source| OpenError::Io { action: "wipe", path: paths.root().into(), source })
    }
}
