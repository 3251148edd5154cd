//! Where a server keeps its secret, and how a start gets it back from the data disks.

use super::{
    FILE,
    disks::{self, FoundOnDisk, directory_beside, in_time},
    next_step,
};
use crate::config::ServerSettings;
use anyhow::{Context, Result};
use client::Credentials;
use disk::OsDisk;
use futures::future::join_all;
use model::ClusterId;
use std::path::{Path, PathBuf};
use transport::Secret;

/// An empty file that says that a new store's secret was only in memory, and that nothing depends on it yet.
pub(super) const NEW_MARKER: &str = "secret.unshared";

/// Where the settings put a server's secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// In the data directory, and in shares unless a setting names that file.
    DataDirectory { is_named: bool },
    /// Only in shares, because the data directory is on one of the disks of `minio server DIR{1...4}`.
    DataDisks,
    /// Only in the file that a setting names.
    Elsewhere(PathBuf),
}

impl Place {
    pub fn of(config: &ServerSettings) -> Self {
        let volumes = config.local_volumes();
        let is_on_data_disk = is_on_data_disk(config);
        let Some(path) = &config.secret else {
            return if is_on_data_disk {
                Self::DataDisks
            } else {
                Self::DataDirectory { is_named: false }
            };
        };
        // A link from a disk to a secret elsewhere does not put that secret on the disk.
        let in_resolved = |file: &Path| Some(resolve(file.parent()?).join(file.file_name()?));
        let names = [Some(resolve(path)), in_resolved(path)];
        let is_in = |directory: &Path| names.contains(&Some(resolve(directory).join(FILE)));
        let mut on_disks = volumes.iter().filter_map(|volume| directory_beside(volume));
        // CAIRN_SECRET_FILE may be meant for commands. A secret on one disk alone would be lost with that disk.
        if is_on_data_disk && (is_in(&config.data) || on_disks.any(|directory| is_in(&directory))) {
            Self::DataDisks
        } else if is_in(&config.data) {
            Self::DataDirectory { is_named: true }
        } else {
            Self::Elsewhere(path.clone())
        }
    }

    pub(super) fn is_named(&self) -> bool {
        matches!(self, Self::DataDirectory { is_named: true } | Self::Elsewhere(_))
    }
}

/// Whether the data directory is on one of the disks of `minio server DIR{1...4}`.
pub fn is_on_data_disk(config: &ServerSettings) -> bool {
    config.local_volumes().iter().any(|volume| is_beside(volume, &config.data))
}

/// The directories on the other disks of `minio server DIR{1...4}`, each of which may have been the data directory.
pub fn other_directories(config: &ServerSettings) -> Vec<PathBuf> {
    let volumes = config.local_volumes();
    let others = volumes.iter().filter(|volume| !is_beside(volume, &config.data));
    others.filter_map(|volume| directory_beside(volume)).collect()
}

/// Whether a volume is on the disk of `minio server DIR{1...4}` that has the data directory.
pub(super) fn is_beside(volume: &Path, data: &Path) -> bool {
    let disk = volume.parent().filter(|_| volume.ends_with(chunk::DISK_VOLUME));
    disk.is_some_and(|disk| resolve(data).starts_with(resolve(disk)))
}

/// Follows the links of a path, whose end may be missing with its disk.
pub(super) fn resolve(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    path.canonicalize().unwrap_or_else(|_| match (path.parent(), path.file_name()) {
        (Some(parent), Some(name)) if name == Credentials::HIDDEN_DATA => {
            resolve(parent).join(Credentials::MINIO_DATA)
        }
        (Some(parent), Some(name)) => resolve(parent).join(name),
        _ => path.clone(),
    })
}

/// The secret with which a server starts.
pub struct ServerSecret {
    pub secret: Secret,
    pub origin: Origin,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// A file, or the shares.
    Stored,
    /// A step of a rotation that follows the secret in the shares.
    NextStep,
    /// Random, and only in memory so far.
    New,
}

/// The secret that the configured disks hold. See [`disks::recover`].
pub async fn recover_at_start(
    config: &ServerSettings,
    cluster: Option<ClusterId>,
    fingerprints: Option<&[String]>,
) -> Option<ServerSecret> {
    let read =
        |volume: PathBuf| in_time(config.disk_patience(), move || FoundOnDisk::read(&volume));
    let found = join_all(config.local_volumes().into_iter().map(read)).await;
    let secret = disks::recover(found.into_iter().flatten().collect(), cluster, fingerprints)?;
    Some(match next_step(&config.data.join(FILE), &secret) {
        Some(secret) => ServerSecret { secret, origin: Origin::NextStep },
        None => ServerSecret { secret, origin: Origin::Stored },
    })
}

/// Lets the next start choose another secret, if this one ends before it has written the shares.
pub fn mark_as_new(data: &Path) -> Result<()> {
    let marker = data.join(NEW_MARKER);
    disk::replace_file(&OsDisk, &marker, b"")
        .with_context(|| format!("cannot write {}", marker.display()))
}

pub fn was_never_used(data: &Path) -> bool {
    data.join(NEW_MARKER).exists()
}
