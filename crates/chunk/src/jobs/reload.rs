//! Changes the volumes of a running server.

use crate::{
    VolumeConfig, VolumeOpenError,
    identity::KnownVolumes,
    inspect::{PathContents, inspect_path, is_mount_point, is_new_disk},
    volume::{
        Volume,
        open::OpenContext,
        set::VolumeSet,
        startup::{FORMAT_TIMEOUT, OPEN_TIMEOUT, SLOW_DISK_ADVICE, slow_disk_error},
    },
};
use disk::offload;
use futures::future::join_all;
use parking_lot::Mutex;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};
use tokio::time::timeout;

/// Opens and closes the volumes of a server after its start.
pub(crate) struct VolumeSetReloader {
    volumes: Arc<VolumeSet>,
    context: OpenContext,
    /// The volumes in the settings that were read last.
    configured: Vec<VolumeConfig>,
    /// Paths where a check for a new disk is still running. Each further check would hold another thread.
    inspecting: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// The abandoned volumes whose paths have been logged as unused.
    logged_unused: Mutex<BTreeSet<String>>,
}

impl VolumeSetReloader {
    pub(crate) fn new(
        volumes: Arc<VolumeSet>,
        context: OpenContext,
        configured: Vec<VolumeConfig>,
    ) -> Self {
        Self {
            volumes,
            context,
            configured,
            inspecting: Arc::default(),
            logged_unused: Mutex::default(),
        }
    }

    /// Closes the volumes that are no longer configured, have failed or were unmounted, and opens those that are not
    /// served. A volume that fails to open is skipped, whatever the reason. `abandoned` has the identities of the
    /// volumes that are marked out or moved to another server, whose paths may get a new disk.
    pub(crate) async fn reload(
        &mut self,
        configured: &[VolumeConfig],
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        let context = self.current_context().await?;
        self.configured = configured.to_vec();
        let (volumes, served) = (&self.volumes, self.volumes.all());
        // Close before opening: two disks may have swapped paths.
        let stays =
            join_all(served.iter().map(|volume| should_stay_open(&context, volume, configured)))
                .await;
        let closing = served.iter().zip(stays).filter(|(_, stays)| !stays);
        join_all(closing.map(|(volume, _)| volumes.release(volume, None, OPEN_TIMEOUT))).await;
        volumes.change(|opened| {
            opened.unserved.retain(|(path, _)| configured.iter().any(|other| other.path == *path))
        });
        self.open_missing(context, configured, abandoned).await
    }

    /// Adds the replacement disks at the paths of `abandoned` volumes, and touches no other volume.
    pub(crate) async fn replace_disks(
        &self,
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        let (context, served) = (self.current_context().await?, self.volumes.all());
        let mut new = Vec::new();
        for config in self.configured.iter().filter(|other| other.remote.is_none()) {
            let path = &config.path;
            let Some(identity) =
                context.known.volumes.get(path).filter(|old| abandoned.contains(*old))
            else {
                continue;
            };
            let old = served.iter().find(|volume| volume.path() == path);
            // Keep a volume that has not failed: repairs may need the last copies on a disk that is read-only, or
            // hangs for a while.
            if old.is_some_and(|volume| volume.health().failed().is_none()) {
                continue;
            }
            if self.has_new_disk(path).await {
                if let Some(old) = old {
                    self.volumes.release(old, None, OPEN_TIMEOUT).await;
                }
                new.push(config.clone());
            } else if self.logged_unused.lock().insert(identity.clone()) {
                tracing::warn!(
                    "{} stays unused until an empty file system is mounted there. To use a \
                     directory that is not a mount point, remove the path from {} and reload",
                    path.display(),
                    KnownVolumes::path(&context.data_dir).display()
                );
            }
        }
        self.open_missing(context, &new, abandoned).await
    }

    /// The context for opening volumes, with the server's record of them reread from disk.
    async fn current_context(&self) -> Result<OpenContext, VolumeOpenError> {
        let mut context = self.context.clone();
        let (disk, dir) = (context.dependencies.disk.clone(), context.data_dir.clone());
        context.known =
            offload(&*context.dependencies.disk, move || KnownVolumes::read(&*disk, &dir)).await?;
        let cluster_of_volumes =
            || self.volumes.all().iter().find_map(|volume| volume.identity().cluster);
        context.cluster = context.cluster.or_else(cluster_of_volumes);
        Ok(context)
    }

    async fn has_new_disk(&self, path: &Path) -> bool {
        let (disk, inspecting) = (self.context.dependencies.disk.clone(), self.inspecting.clone());
        let path = path.to_owned();
        if !inspecting.lock().insert(path.clone()) {
            return false;
        }
        let check = offload(&*self.context.dependencies.disk, move || {
            let is_new = is_new_disk(&*disk, &path);
            inspecting.lock().remove(&path);
            is_new
        });
        timeout(OPEN_TIMEOUT, check).await.unwrap_or(false)
    }

    /// Opens the configured volumes that are not served, and records them in the data directory.
    async fn open_missing(
        &self,
        mut context: OpenContext,
        configured: &[VolumeConfig],
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        let known_before = context.known.clone();
        for config in configured {
            let (path, served) = (&config.path, self.volumes.all());
            if served.iter().any(|volume| volume.path() == path) {
                continue;
            }
            let opening =
                timeout(FORMAT_TIMEOUT, open(context.clone(), config, &served, abandoned)).await;
            let outcome = opening.unwrap_or_else(|_| {
                Err(slow_disk_error("open", path, FORMAT_TIMEOUT, SLOW_DISK_ADVICE))
            });
            if let Ok(volume) = &outcome {
                context.known.volumes.insert(path.clone(), volume.identity().identity);
            }
            self.volumes.change(|opened| opened.record_open(path, outcome));
        }
        let OpenContext { known, dependencies, data_dir, .. } = context;
        if known != known_before {
            offload(&*dependencies.disk.clone(), move || {
                known.write(&*dependencies.disk, &data_dir)
            })
            .await?;
        }
        Ok(())
    }
}

async fn should_stay_open(
    context: &OpenContext,
    volume: &Volume,
    configured: &[VolumeConfig],
) -> bool {
    let is_same = |other: &VolumeConfig| {
        let VolumeConfig { path, location, class, remote: bucket } = &volume.config;
        (&other.path, &other.location, &other.class, &other.remote)
            == (path, location, class, bucket)
    };
    if !configured.iter().any(is_same) || volume.health().failed().is_some() {
        return false;
    }
    match timeout(OPEN_TIMEOUT, inspect_path(&context.dependencies.disk, volume.path())).await {
        Ok(Ok(PathContents::Volume(stored))) => stored.identity == volume.identity().identity,
        Ok(Ok(_)) => false,
        // An unresponsive disk could not be reopened either.
        Ok(Err(_)) | Err(_) => true,
    }
}

async fn open(
    mut context: OpenContext,
    config: &VolumeConfig,
    served: &[Arc<Volume>],
    abandoned: &BTreeSet<String>,
) -> Result<Volume, VolumeOpenError> {
    if let Some(bucket) = &config.remote {
        return context.open_remote(config, bucket).await;
    }
    let path = &config.path;
    // Require a mount point, or an unmounted disk would become a new volume on the system disk.
    let is_abandoned = context.known.volumes.get(path).is_some_and(|old| abandoned.contains(old));
    let (disk, task_path) = (context.dependencies.disk.clone(), path.clone());
    if is_abandoned
        && offload(&*context.dependencies.disk, move || is_mount_point(&*disk, &task_path)).await
    {
        context.known.volumes.remove(path);
    }
    let others: Vec<_> =
        served.iter().map(|volume| (volume.path().to_owned(), volume.identity())).collect();
    let identity = context.identify(path, &others).await?;
    context.open(config, identity).await
}
