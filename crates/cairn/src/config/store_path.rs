//! Finds the store in the directory that the operator has named.

use super::{TimeSpan, s3::S3Section};
use crate::failure::usage;
use chunk::identity::KnownVolumes;
use client::Credentials;
use disk::{Disk, OsDisk};
use std::{
    fs::DirBuilder,
    io::{self, ErrorKind},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::Duration,
};

/// The file that marks a store which `minio server` has created. It holds a [`MinioStore`].
pub const MINIO_MARKER: &str = "created-as-minio";

/// The time after which MinIO removes an abandoned upload.
const MINIO_UPLOAD_LIMIT: TimeSpan = TimeSpan(Duration::from_secs(24 * 3600));

/// How `minio server` has created a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MinioStore {
    /// By release 0.4, with six volumes and fewer of MinIO's defaults.
    Release04,
    /// In one directory, without redundancy.
    OneVolume,
    /// In one directory, with settings that ask for redundancy.
    SixVolumes,
    /// With a volume on each of several disks.
    Disks,
}

impl MinioStore {
    /// `None` for a store that `cairn server` has created.
    pub fn read(store: &Path) -> Option<Self> {
        let marker = store.join(MINIO_MARKER);
        if !marker.exists() {
            return None;
        }
        let text = std::fs::read_to_string(marker).unwrap_or_default();
        let mut kinds = [Self::OneVolume, Self::SixVolumes, Self::Disks].into_iter();
        Some(kinds.find(|kind| kind.text() == text).unwrap_or(Self::Release04))
    }

    pub fn write(self, store: &Path) -> io::Result<()> {
        disk::replace_file(&OsDisk, &store.join(MINIO_MARKER), self.text().as_bytes())
    }

    /// Records the kind in `store` on one of several disks. A start without the first disk needs the store's defaults
    /// before it has the metadata.
    pub fn mark_disk(self, store: &Path) -> io::Result<()> {
        if !store.exists() {
            DirBuilder::new().mode(0o700).create(store)?;
            OsDisk.sync_dir(&store.with_file_name("."))?;
        }
        if Self::read(store) == Some(self) { Ok(()) } else { self.write(store) }
    }

    fn text(self) -> &'static str {
        match self {
            Self::Release04 => "",
            Self::OneVolume => "one volume\n",
            Self::SixVolumes => "six volumes\n",
            Self::Disks => "several disks\n",
        }
    }

    /// Sets the defaults that the store's applications rely on, under either name of the binary.
    pub(super) fn set_defaults(self, s3: &mut S3Section) {
        // The store's applications may send public-read, and not every bucket has IgnorePublicAcls.
        s3.ignore_public_acls.get_or_insert(true);
        // MinIO's applications may know their objects by keys with a leading slash.
        s3.strip_leading_slashes.get_or_insert(true);
        // An older store may have uploads that pause for days.
        if self != Self::Release04 {
            s3.abort_uploads_after.get_or_insert(s3.lifecycle_day.unwrap_or(MINIO_UPLOAD_LIMIT));
        }
    }
}

/// The file with the port that a server has taken because its default was in use.
pub const MOVED_PORT_FILE: &str = "port";

/// The loopback address that the server of a store has taken in place of the default.
pub fn moved_address(store: &Path) -> Option<String> {
    let port: u16 =
        std::fs::read_to_string(store.join(MOVED_PORT_FILE)).ok()?.trim().parse().ok()?;
    Some(format!("127.0.0.1:{port}"))
}

/// The subdirectory in which `minio server` has created a store, or else `data` itself.
pub fn store_directory(data: &Path) -> anyhow::Result<PathBuf> {
    let visible = data.join(Credentials::MINIO_DATA);
    let hidden = data.join(Credentials::HIDDEN_DATA);
    let is_link = hidden.read_link().is_ok_and(|target| data.join(target) == visible);
    let mut candidates = if is_link { vec![visible] } else { vec![hidden, visible] };
    candidates.retain(|candidate| candidate.symlink_metadata().is_ok());
    // A directory that cannot be searched cannot be locked either, and that error has the remedy.
    let Some(first) = candidates.first().cloned() else { return Ok(data.to_owned()) };
    let mut stores = Vec::new();
    for candidate in [data.to_owned()].into_iter().chain(candidates) {
        if is_store(&candidate)? {
            stores.push(candidate);
        }
    }
    match stores.as_slice() {
        [] => Ok(first),
        [store] => Ok(store.clone()),
        [hidden, visible] if hidden != data && is_same_store(hidden, visible) => Err(usage!(
            "{0} is a duplicate of the store in {1}, as a copy that follows links makes it \
             (`cp -rL`, `scp -r`): move {0} away, and start again",
            hidden.display(),
            visible.display()
        )),
        [one, other, ..] => Err(usage!(
            "there are two stores, in {} and in {}: move one of them away",
            one.display(),
            other.display()
        )),
    }
}

/// Whether a store uses the disks of `minio server DIR{1...4}`. Its marker only says how it began.
pub(super) fn has_several_disks(store: &Path) -> bool {
    // The chunk server reports an unreadable record.
    let known = KnownVolumes::read(&OsDisk, store).unwrap_or_default();
    // Only the disk with the metadata has the record.
    let is_other_disk = known.volumes.is_empty()
        && store.ends_with(Credentials::MINIO_DATA)
        && store.with_file_name(chunk::DISK_VOLUME).join("volume.json").exists();
    is_other_disk || known.volumes.keys().any(|path| path.ends_with(chunk::DISK_VOLUME))
}

fn is_same_store(one: &Path, other: &Path) -> bool {
    let cluster = |store: &Path| meta::cluster_of(&OsDisk, &store.join("meta"));
    cluster(one).is_some_and(|own| cluster(other) == Some(own))
}

/// Whether a server has its files directly in this directory. A server may have volumes and no metadata.
pub fn is_store(directory: &Path) -> anyhow::Result<bool> {
    Ok(is_file(&directory.join("meta/node.json"))? || is_file(&directory.join("volumes.json"))?)
}

fn is_file(path: &Path) -> anyhow::Result<bool> {
    match path.metadata() {
        Ok(metadata) => Ok(metadata.is_file()),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(false)
        }
        Err(error) => anyhow::bail!(
            "cannot access {}: {error}; the daemon runs as user {}: give that user the data \
             directory with `chown -R`",
            path.display(),
            rustix::process::geteuid().as_raw()
        ),
    }
}

/// A compose file that is changed from MinIO still mounts MinIO's data, and an empty store beside it would look like
/// a loss of that data.
pub fn reject_minio_data(data: &Path) -> anyhow::Result<()> {
    if ::minio::has_data(data) && !is_store(&store_directory(data)?)? {
        return Err(usage!(
            "{} has MinIO's data, which Cairn has not changed. To take it over, start this program \
             under the name `minio`: see install/move-from-minio.md in the manual. Or give Cairn an \
             empty directory, and see `cairn import --help`",
            data.display()
        ));
    }
    Ok(())
}
