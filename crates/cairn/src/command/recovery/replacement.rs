//! A restore into the `meta` directory of a server that still has one. The old directory stays in place until the new
//! one is complete, so a command that was refused can be repeated, and the server can be started again.

use crate::daemon::DataDir;
use anyhow::Context;
use disk::{Disk, OsDisk};
use std::{
    io::ErrorKind,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

/// The data directory of the `cairn server` that `meta` belongs to.
pub fn server_of(meta: &Path) -> Option<PathBuf> {
    let meta = std::path::absolute(meta).ok().filter(|meta| meta.ends_with("meta"))?;
    let server = meta.parent()?;
    server.join("lock").exists().then(|| server.to_owned())
}

/// Whether `meta` is a server's, and neither a mount point nor a link.
pub fn is_replaceable(meta: &Path) -> bool {
    let server = server_of(meta).and_then(|server| server.metadata().ok());
    let both = server.zip(meta.symlink_metadata().ok());
    both.is_some_and(|(server, meta)| meta.is_dir() && meta.dev() == server.dev())
}

/// A path beside `path` that does not exist, such as `meta-old2`.
pub fn free_name(path: &Path, suffix: &str) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut free = path.with_file_name(format!("{name}-{suffix}"));
    let mut number = 1;
    while free.exists() {
        number += 1;
        free = path.with_file_name(format!("{name}-{suffix}{number}"));
    }
    free
}

/// Keeps the server from starting while it lives.
pub struct Replacement {
    meta: PathBuf,
    new: DataDir,
    _server_lock: Box<dyn Send + Sync>,
}

impl Replacement {
    pub fn begin(meta: &Path) -> anyhow::Result<Self> {
        let meta = std::path::absolute(meta)?;
        let lock_file = meta.with_file_name("lock");
        let lock = OsDisk.lock(&lock_file).map_err(|error| match error.kind() {
            ErrorKind::WouldBlock => anyhow::anyhow!(
                "nothing was written, because {} is in use: stop its server, and repeat this command",
                meta.display()
            ),
            _ => anyhow::Error::new(error).context(format!("cannot lock {}", lock_file.display())),
        })?;
        let new = DataDir::open(&free_name(&meta, "new"))?;
        Ok(Self { meta, new, _server_lock: lock })
    }

    /// The directory to restore into.
    pub fn path(&self) -> &Path {
        self.new.path()
    }

    /// Puts the new directory in place. Returns the new path of the old one.
    pub fn commit(self) -> anyhow::Result<PathBuf> {
        let old = free_name(&self.meta, "old");
        let swap = || {
            std::fs::rename(&self.meta, &old)?;
            std::fs::rename(self.path(), &self.meta)?;
            OsDisk.sync_dir(&self.meta.with_file_name(""))
        };
        swap().with_context(|| {
            format!("cannot put {} in the place of {}", self.path().display(), self.meta.display())
        })?;
        Ok(old)
    }

    pub fn abandon(self) {
        // A leftover only takes space: the next attempt chooses another name.
        let _ = std::fs::remove_dir_all(self.path());
    }
}
