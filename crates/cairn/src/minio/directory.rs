//! Chooses the data directory.

use super::{arguments::MinioArgs, variables::MinioVariables};
use crate::{
    config::{has_minio_data, is_store, reject_minio_data, store_directory},
    failure::usage,
};
use anyhow::Result;
use client::Credentials;
use std::path::{Path, PathBuf};

const DEFAULT: &str = "/data";
const BITNAMI: &str = "/bitnami/minio/data";
/// Where compose files for the ordinary image mount their volume.
const CAIRN: &str = "/var/lib/cairn";

pub(super) struct DataDirectory {
    /// The directory that MinIO would use.
    pub path: PathBuf,
    /// The same as `path` if `cairn server` has created the store.
    pub store: PathBuf,
    pub is_new: bool,
}

impl DataDirectory {
    pub fn inspect(path: PathBuf) -> Result<Self> {
        reject_minio_data(&path)?;
        let found = store_directory(&path)?;
        let is_new = !is_store(&found)?;
        let store = if is_new { path.join(Credentials::HIDDEN_DATA) } else { found };
        Ok(Self { path, store, is_new })
    }
}

/// The one directory in the arguments and in `MINIO_VOLUMES`. If they differ, either may be outside the volume.
pub(super) fn named(minio: &MinioArgs, variables: &mut MinioVariables) -> Result<Option<PathBuf>> {
    let mut all = minio.directories().to_vec();
    let mut origin = "the command";
    if let Some(volumes) = variables.read("MINIO_VOLUMES") {
        all.extend(volumes.split_whitespace().map(str::to_owned));
        origin = "the command, with MINIO_VOLUMES,";
    }
    all.dedup_by(|a, b| Path::new(a.as_str()) == Path::new(b.as_str()));
    if all.iter().any(|word| word.contains("://")) {
        return Err(usage!(
            "{origin} names several servers, but under the name `minio` Cairn runs one. Keep one \
             service with `server /data`, or set up a cluster: see install/cluster.md in the manual"
        ));
    }
    match all.as_slice() {
        [] => Ok(None),
        [one] if one.is_empty() => Err(usage!("the directory has no name: write `server /data`")),
        [one] if !one.contains('{') => Ok(Some(PathBuf::from(one))),
        _ => Err(usage!(
            "{origin} names several directories, {all:?}. Name one directory for the metadata, \
             and list the disks in CAIRN_VOLUMES"
        )),
    }
}

/// Bitnami's image has had two data directories. Data in the one that is not mounted would be lost with the container.
pub(super) fn of_container() -> Result<PathBuf> {
    let mountinfo = std::fs::read("/proc/self/mountinfo").unwrap_or_default();
    let candidates = [BITNAMI, DEFAULT].map(Path::new);
    let mountinfo = String::from_utf8_lossy(&mountinfo);
    let chosen = choose(&candidates, &mountinfo).unwrap_or(Path::new(DEFAULT));
    reject_unused_mount(chosen, &mountinfo)?;
    Ok(chosen.to_owned())
}

/// The image gives `/data` an anonymous volume, which must not take the place of one that the operator has mounted.
pub(super) fn reject_unused_mount(chosen: &Path, mountinfo: &str) -> Result<()> {
    let is_for_data =
        |point: &&str| Path::new(BITNAMI).starts_with(point) || Path::new(point).starts_with(CAIRN);
    if chosen == Path::new(DEFAULT)
        && let Some(point) = mount_points(mountinfo).find(is_for_data)
    {
        return Err(usage!(
            "{point} is mounted, but the store would be in {DEFAULT}: set MINIO_DATA_DIR to the \
             directory of the store"
        ));
    }
    Ok(())
}

fn mount_points(mountinfo: &str) -> impl Iterator<Item = &str> {
    mountinfo.lines().filter_map(|line| line.split(' ').nth(4)).filter(|point| *point != "/")
}

/// The first candidate that has data, or else the first that is mounted.
pub(super) fn choose<'a>(candidates: &[&'a Path], mountinfo: &str) -> Option<&'a Path> {
    // A directory that cannot be read may have a store. Choosing it reports the error.
    let has_store =
        |path: &Path| store_directory(path).and_then(|store| is_store(&store)).unwrap_or(true);
    let is_mounted = |path: &Path| mount_points(mountinfo).any(|point| path.starts_with(point));
    let with_store = candidates.iter().find(|path| has_store(path));
    with_store
        .or_else(|| candidates.iter().find(|path| has_minio_data(path)))
        .or_else(|| candidates.iter().find(|path| is_mounted(path)))
        .copied()
}
