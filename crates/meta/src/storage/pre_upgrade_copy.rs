//! A copy of a single server's metadata from before its store is raised to a higher level: the
//! release that wrote them can go on with it.
//!
//! Nobody writes to tables, snapshots and log segments again once another process has opened their
//! directory, so the copy shares them by hard links. The rest is copied. All of it happens before
//! anything is open, and on real disks alone: clusters are raised without a copy.

use crate::{Config, Error, identity::Identity};
use disk::{Disk, OsDisk};
use state::FEATURE_LEVEL;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
};

/// How the names of copies begin: the number of the level follows.
const PREFIX: &str = "meta-before-";

/// Copies the metadata of a single server, if this release will raise them to a level that they
/// were not at. Answers where the copy is, at later starts too, until somebody removes it.
///
/// # Errors
/// The copy cannot be made; then the metadata are as they were.
pub fn keep_earlier(config: &Config) -> Result<Option<PathBuf>, Error> {
    keep_below(FEATURE_LEVEL, &config.data_dir, config.reserve_bytes)
}

pub(crate) fn keep_below(level: u32, dir: &Path, reserve: u64) -> Result<Option<PathBuf>, Error> {
    let single = Identity::read(&OsDisk, dir)?.filter(|it| !it.has_peers && !it.joining);
    let Some(mut identity) = single else { return Ok(None) };
    let parent = dir.parent().unwrap_or(Path::new("/"));
    let copy = parent.join(format!("{PREFIX}{level}"));
    if identity.level >= level {
        return Ok(copy.exists().then_some(copy));
    }
    let unfinished = parent.join(format!("{PREFIX}{level}.tmp"));
    let failed = |source| Error::Io { action: "copy the metadata to", path: copy.clone(), source };

    remove(&unfinished).map_err(failed)?;
    let (needed, free) = (unshared(dir).map_err(failed)?, OsDisk.space(dir).map_err(failed)?.free);
    if needed.saturating_add(reserve) > free {
        return Err(Error::NoRoomForCopy { path: copy, needed, free, reserve });
    }
    if let Err(error) = copy_into(dir, &unfinished) {
        let _ = remove(&unfinished);
        return Err(failed(error));
    }
    let replace = || {
        remove(&copy)?;
        fs::rename(&unfinished, &copy)?;
        sync(parent)?;
        for entry in fs::read_dir(parent)? {
            let path = entry?.path();
            let is_copy = path.file_name().is_some_and(|n| n.to_string_lossy().starts_with(PREFIX));
            if is_copy && path != copy {
                remove(&path)?;
            }
        }
        Ok(())
    };
    replace().map_err(failed)?;
    identity.raise(level);
    identity.save(&OsDisk, dir)?;
    Ok(Some(copy))
}

/// Whether nobody writes to a file again that is in this directory of the metadata.
fn is_final(file: &Path) -> bool {
    let ends = |ending: &str| file.extension().is_some_and(|extension| extension == ending);
    let is_table = file.parent().is_some_and(|directory| directory.ends_with("tables"));
    is_table || ends("wal") || ends("snapshot")
}

/// Bytes of the files that a copy does not share.
fn unshared(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(dir)? {
        let (path, metadata) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?)))?;
        bytes += match metadata.is_dir() {
            true => unshared(&path)?,
            false if is_final(&path) => 0,
            false => metadata.len(),
        };
    }
    Ok(bytes)
}

fn copy_into(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy_into(&from, &to)?;
        } else if !is_final(&from) || fs::hard_link(&from, &to).is_err() {
            fs::copy(&from, &to)?;
            sync(&to)?;
        }
    }
    sync(to)
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
