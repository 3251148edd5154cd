//! Chooses the data directory.

use super::{arguments::MinioArgs, variables::MinioVariables};
use crate::{
    config::{MAX_EXPANDED, VolumeSpec, check_path, expand_volumes, is_store, store_directory},
    failure::usage,
};
use anyhow::Result;
use chunk::identity::VolumeIdentity;
use client::Credentials;
use disk::OsDisk;
use model::ClusterId;
use rustix::fs::{Access, access};
use std::{
    cmp::Reverse,
    path::{Path, PathBuf},
};

const DEFAULT: &str = "/data";
const BITNAMI: &str = "/bitnami/minio/data";
/// Where compose files for the ordinary image mount their volume.
const CAIRN: &str = "/var/lib/cairn";

pub(super) struct DataDirectory {
    /// The directory that MinIO would use. Of several disks, it is the one with the metadata.
    pub path: PathBuf,
    /// The same as `path` if `cairn server` has created the store.
    pub store: PathBuf,
    pub is_new: bool,
    /// Empty unless the start names several directories.
    pub disks: Vec<PathBuf>,
}

impl DataDirectory {
    pub fn inspect(path: PathBuf) -> Result<Self> {
        let found = store_directory(&path)?;
        let is_new = !is_store(&found)?;
        let store =
            if is_new && found == path { path.join(Credentials::MINIO_DATA) } else { found };
        Ok(Self { path, store, is_new, disks: Vec::new() })
    }

    /// The metadata is on the disk that has the newest. If that disk is lost, the start takes a copy over to
    /// the first disk that works and has a volume of the store. A late mount would hide what an empty mount point got.
    pub fn inspect_disks(disks: Vec<PathBuf>) -> Result<Self> {
        let mut found: Vec<_> =
            disks.iter().filter_map(|disk| Self::inspect(disk.clone()).ok()).collect();
        reject_two_stores(&found)?;
        let newest = newest_metadata(&found)?;
        let clusters = Vec::from_iter(disks.iter().filter_map(|disk| cluster_of_volume(disk)));
        let has_volume = disks.iter().any(|disk| is_volume(&disk.join(chunk::DISK_VOLUME)));
        // The sort is stable, so equal disks keep their order. The store is the one that most volumes belong to.
        found.sort_by_cached_key(|disk| {
            let own = cluster_of_volume(&disk.path);
            let of_same_store = clusters.iter().filter(|other| Some(**other) == own).count();
            let has_own_volume = is_volume(&disk.path.join(chunk::DISK_VOLUME));
            Reverse((Some(disk.metadata()) == newest, !disk.is_new, of_same_store, has_own_volume))
        });
        let best = found.first().filter(|disk| !disk.is_new || has_volume);
        let best = best.map_or(&disks[0], |disk| &disk.path);
        let working = found.iter().find(|disk| has_volume && is_writable(&disk.store));
        let path = working.map_or(best, |disk| &disk.path);
        if path != best {
            let path = path.display();
            tracing::warn!("{} cannot be written, so the metadata is on {path}", best.display());
        }
        let chosen = Self::inspect(path.clone())?;
        Ok(Self { is_new: chosen.is_new && !has_volume, disks, ..chosen })
    }

    /// The directories as the start names them.
    pub fn all(&self) -> Vec<PathBuf> {
        if self.disks.is_empty() { vec![self.path.clone()] } else { self.disks.clone() }
    }

    fn metadata(&self) -> PathBuf {
        self.store.join("meta")
    }
}

fn newest_metadata(disks: &[DataDirectory]) -> Result<Option<PathBuf>> {
    let mut dirs = Vec::from_iter(disks.iter().map(DataDirectory::metadata));
    dirs.retain(|dir| dir.join("node.json").exists());
    if dirs.len() < 2 {
        return Ok(dirs.pop());
    }
    Ok(meta::copies::newest_directory(&OsDisk, &dirs)?.cloned())
}

fn cluster_of_volume(disk: &Path) -> Option<ClusterId> {
    let file = disk.join(chunk::DISK_VOLUME).join("volume.json");
    VolumeIdentity::read(&OsDisk, &file).ok()??.cluster
}

/// A disk that returns may have older metadata of the same store. That of another store would not be served.
fn reject_two_stores(disks: &[DataDirectory]) -> Result<()> {
    let cluster = |disk: &DataDirectory| meta::cluster_of(&OsDisk, &disk.metadata());
    let mut stores = disks.iter().filter(|disk| cluster(disk).is_some());
    let Some(first) = stores.next() else { return Ok(()) };
    match stores.find(|other| cluster(other) != cluster(first)) {
        None => Ok(()),
        Some(other) => Err(usage!(
            "there are two stores, in {} and in {}: leave out the disk of one, or move its store away",
            first.store.display(),
            other.store.display()
        )),
    }
}

/// `path` need not exist yet.
fn is_writable(path: &Path) -> bool {
    let Ok(path) = std::path::absolute(path) else { return false };
    let existing = path.ancestors().find(|ancestor| ancestor.exists());
    existing.is_some_and(|existing| access(existing, Access::WRITE_OK).is_ok())
}

pub(super) fn is_volume(path: &Path) -> bool {
    path.join("volume.json").exists()
}

/// The directories in the arguments or in `MINIO_VOLUMES`, with their ranges expanded.
pub(super) fn named(minio: &MinioArgs, variables: &mut MinioVariables) -> Result<Vec<PathBuf>> {
    let in_command = expand("the command", minio.directories().iter().map(String::as_str))?;
    let Some(volumes) = variables.read("MINIO_VOLUMES") else { return Ok(in_command) };
    let in_variable = expand("MINIO_VOLUMES", volumes.split_whitespace())?;
    // Either of the two may be outside the container's volumes.
    if !in_command.is_empty() && in_command != in_variable {
        return Err(usage!(
            "the command names {}, but MINIO_VOLUMES names {volumes}: remove one of the two",
            minio.directories().join(" ")
        ));
    }
    Ok(in_variable)
}

/// Expands the ranges in directories, such as `/data{1...4}`. Errors name `origin`.
pub fn expand<'a>(origin: &str, words: impl Iterator<Item = &'a str>) -> Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for word in words {
        if word.contains("://") {
            return Err(usage!(
                "{origin} names several servers, but under the name `minio` Cairn runs one. Keep \
                 one service with `server /data`, or set up a cluster: see install/cluster.md in \
                 the manual"
            ));
        }
        if word.is_empty() {
            return Err(usage!("the directory has no name: write `server /data`"));
        }
        check_path(Path::new(word)).map_err(|error| usage!("{origin}: {error}"))?;
        if word.contains('{') {
            let pattern = VolumeSpec { path: word.into(), location: None, class: None };
            let specs = expand_volumes(&[pattern]).map_err(|error| usage!("{origin}: {error}"))?;
            paths.extend(specs.into_iter().map(|spec| spec.path));
        } else {
            paths.push(PathBuf::from(word));
        }
        if paths.len() > MAX_EXPANDED {
            return Err(usage!("{origin} names more than {MAX_EXPANDED} directories"));
        }
    }
    paths.dedup();
    Ok(paths)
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
        .or_else(|| candidates.iter().find(|path| ::minio::has_data(path)))
        .or_else(|| candidates.iter().find(|path| is_mounted(path)))
        .copied()
}
