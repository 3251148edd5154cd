//! Copies a single server's metadata before a feature level upgrade, so that the previous release can be
//! run on the copy.
//!
//! Tables, snapshots and log segments are immutable once another process has opened their directory, so the
//! copy hard-links them and copies the rest. This happens before any store is open, and only on real disks.
//! Clusters are upgraded without a copy.
//!
//! The modification time of the copy's directory doubles as a record: it is an upper bound of the log times in the
//! copy. The packer does not compact the packs created up to that time, because a rollback would need them.

use super::{free_space::Ballast, identity::NodeIdentity};
use crate::{Config, Error};
use disk::{Disk, OsDisk};
use model::level;
use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

/// Name prefix of a copy; the feature level follows.
const PREFIX: &str = "meta-before-";

/// Copies a single server's metadata if this release will upgrade its feature level. Returns the path of the copy.
/// Later starts return that path too, until the copy is removed.
///
/// # Errors
/// The copy cannot be made. The metadata is then unchanged.
pub fn copy_before_upgrade(config: &Config) -> Result<Option<PathBuf>, Error> {
    copy_if_below(level::HIGHEST, &config.data_dir, config.reserve_bytes)
}

/// The modification time of the copy of the metadata directory `dir`, in microseconds since 1970. `None` if there is no
/// copy. For a partition that is upgraded already, all log times in the copy are at most this time.
pub(crate) fn copy_time(dir: &Path) -> Option<u64> {
    let modified = fs::metadata(copy_of(dir)).ok()?.modified().ok()?;
    Some(modified.duration_since(UNIX_EPOCH).ok()?.as_micros() as u64)
}

/// Raises [`copy_time`] to a partition's `log_time`, before that partition is upgraded. Log time never goes back, so if
/// the clock was once ahead, the copy may have log times later than the moment it was made. Does nothing without a
/// copy.
pub(crate) fn raise_copy_time(dir: &Path, log_time: u64) -> io::Result<()> {
    static ONE_AT_A_TIME: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    let _guard = ONE_AT_A_TIME.lock();
    if copy_time(dir).is_none_or(|time| time >= log_time) {
        return Ok(());
    }
    let copy = File::open(copy_of(dir))?;
    // Some file systems store only seconds.
    copy.set_modified(UNIX_EPOCH + Duration::from_secs(log_time.div_ceil(1_000_000)))?;
    copy.sync_all()
}

fn copy_of(dir: &Path) -> PathBuf {
    dir.with_file_name(format!("{PREFIX}{}", level::HIGHEST))
}

/// As [`copy_before_upgrade`], for an upgrade to `level`. `reserve` bytes must stay free.
pub(crate) fn copy_if_below(
    level: u32,
    dir: &Path,
    reserve: u64,
) -> Result<Option<PathBuf>, Error> {
    let single = NodeIdentity::read(&OsDisk, dir)?
        .filter(|identity| !identity.has_peers && !identity.joining);
    let Some(mut identity) = single else { return Ok(None) };
    let parent = dir.parent().unwrap_or(Path::new("/"));
    let copy = parent.join(format!("{PREFIX}{level}"));
    if identity.level >= level {
        return Ok(copy.exists().then_some(copy));
    }
    let unfinished = parent.join(format!("{PREFIX}{level}.tmp"));
    let failed = |source| Error::Io { action: "copy the metadata to", path: copy.clone(), source };

    remove(&unfinished).map_err(failed)?;
    let needed = unshared_bytes(dir).map_err(failed)?;
    let free = OsDisk.space(dir).map_err(failed)?.free;
    if needed.saturating_add(reserve) > free {
        return Err(Error::NoSpaceForCopy { path: copy, needed, free, reserve });
    }
    if let Err(error) = copy_into(dir, &unfinished) {
        let _ = remove(&unfinished);
        return Err(failed(error));
    }
    replace_copies(parent, &unfinished, &copy).map_err(failed)?;
    identity.upgrade_to(level);
    identity.save(&OsDisk, dir)?;
    Ok(Some(copy))
}

/// Renames `unfinished` to `copy`, durably, and then removes all other copies in `parent`.
fn replace_copies(parent: &Path, unfinished: &Path, copy: &Path) -> io::Result<()> {
    remove(copy)?;
    fs::rename(unfinished, copy)?;
    sync(parent)?;
    for entry in fs::read_dir(parent)? {
        let path = entry?.path();
        let is_copy =
            path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
        if is_copy && path != copy {
            remove(&path)?;
        }
    }
    Ok(())
}

/// Whether a file of the data directory is immutable.
fn is_immutable(file: &Path) -> bool {
    let has_extension =
        |ending: &str| file.extension().is_some_and(|extension| extension == ending);
    let is_table = file.parent().is_some_and(|directory| directory.ends_with("tables"));
    is_table || has_extension("wal") || has_extension("snapshot")
}

/// The copy omits the ballast, and other programs' entries: `lost+found` is unreadable, and `.snapshot` is huge.
fn is_left_out(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name == Ballast::DIR || disk::is_foreign(&name)
}

/// Bytes of the files that a copy does not share.
fn unshared_bytes(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let path = entry.path();
        let metadata = entry.metadata()?;
        if is_left_out(&path) {
            continue;
        }
        if metadata.is_dir() {
            bytes += unshared_bytes(&path)?;
        } else if !is_immutable(&path) {
            bytes += metadata.len();
        }
    }
    Ok(bytes)
}

fn copy_into(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    fs::set_permissions(to, fs::metadata(from)?.permissions())?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let source = entry.path();
        let target = to.join(entry.file_name());
        if is_left_out(&source) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            copy_into(&source, &target)?;
            continue;
        }
        let is_linked = is_immutable(&source) && fs::hard_link(&source, &target).is_ok();
        if !is_linked {
            fs::copy(&source, &target)?;
            sync(&target)?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_copy_rises_to_a_log_time_ahead_and_never_falls() {
        let data = tempfile::tempdir().unwrap();
        let dir = data.path().join("meta");
        raise_copy_time(&dir, 1).unwrap();
        assert_eq!(copy_time(&dir), None);

        fs::create_dir(copy_of(&dir)).unwrap();
        let next_week = copy_time(&dir).unwrap() + 7 * 86_400_000_000;
        raise_copy_time(&dir, next_week).unwrap();
        raise_copy_time(&dir, 1).unwrap();
        assert!(copy_time(&dir).unwrap() >= next_week);
    }
}
