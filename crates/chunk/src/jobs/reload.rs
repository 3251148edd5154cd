//! Changes the volumes of a running server.

mod replacements;
mod returns;

use super::probe::check_identity;
use crate::{
    VolumeConfig, VolumeOpenError,
    health::VolumeFailure,
    identity::KnownVolumes,
    inspect::{PathContents, inspect_path, stands_in_for_disk},
    volume::{
        Volume,
        open::OpenContext,
        set::VolumeSet,
        startup::{FORMAT_TIMEOUT, OPEN_TIMEOUT, SLOW_DISK_ADVICE, paths_of, slow_disk_error},
    },
};
use disk::offload;
use futures::future::join_all;
use model::{EmptyPath, absence::new_disk_step};
use parking_lot::Mutex;
use replacements::IdlePath;
use returns::{PathState, ReturnTracker};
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
    /// Paths where a check for a mounted disk is still running. Each further check would hold another thread.
    inspecting: Arc<Mutex<BTreeSet<PathBuf>>>,
    /// The abandoned volumes whose paths have been logged as unused.
    logged_unused: BTreeSet<String>,
    returns: ReturnTracker,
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
            logged_unused: BTreeSet::new(),
            returns: ReturnTracker::default(),
        }
    }

    /// Closes the volumes that are no longer configured, have failed or were unmounted, and opens those that are not
    /// served. A volume that fails to open is skipped, whatever the reason. `abandoned` has the identities of the
    /// volumes that are marked out or moved to another server, which new disks may replace.
    pub(crate) async fn reload(
        &mut self,
        configured: &[VolumeConfig],
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        let mut context = self.current_context().await?;
        let stored = context.known.clone();
        self.configured = configured.to_vec();
        self.returns = ReturnTracker::default();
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
        for volume in volumes.all() {
            if let Some(config) = configured.iter().find(|other| other.path == volume.path()) {
                *volume.location.lock() = config.location.clone();
            }
        }
        let idle = self.look_at_idle_paths().await;
        let found = idle.iter().filter_map(|idle| match &idle.state {
            PathState::Volume(identity) => Some((idle.config.path.clone(), identity.clone())),
            _ => None,
        });
        context.known.follow_moves(&paths_of(configured), &Vec::from_iter(found));
        for config in configured {
            self.open_and_record(&mut context, config).await;
        }
        self.settle(context, &stored, idle, abandoned).await
    }

    pub(crate) fn configured(&self) -> &[VolumeConfig] {
        &self.configured
    }

    /// Stops serving a path, and drops it from the server's record of its volumes.
    pub(crate) async fn forget(&mut self, path: &Path) -> Result<(), VolumeOpenError> {
        let OpenContext { mut known, dependencies, data_dir, .. } = self.current_context().await?;
        let identity = known.volumes.remove(path).filter(|identity| !identity.is_empty());
        known.volumes.retain(|_, other| Some(&*other) != identity.as_ref());
        let disk = dependencies.disk.clone();
        offload(&*dependencies.disk, move || known.write(&*disk, &data_dir)).await?;
        self.configured.retain(|config| config.path != path);
        for volume in self.volumes.all().iter().filter(|volume| volume.path() == path) {
            self.volumes.release(volume, None, OPEN_TIMEOUT).await;
        }
        self.volumes.change(|opened| {
            opened.unserved.retain(|(other, _)| other != path);
            opened.empty_paths.retain(|empty| Path::new(&empty.path) != path);
        });
        Ok(())
    }

    /// Opens the volumes whose disks are back, and the new disks that replace `abandoned` volumes. Touches no other
    /// volume.
    pub(crate) async fn open_mounted_disks(
        &mut self,
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        let mut context = self.current_context().await?;
        let stored = context.known.clone();
        for volume in self.volumes.all() {
            self.returns.record_opened(volume.path());
        }
        let idle = self.look_at_idle_paths().await;
        for IdlePath { config, state, .. } in &idle {
            let path = &config.path;
            let at_failure = self.state_at_failure(path, state);
            if self.returns.has_returned(path, at_failure, state)
                || self.returns.take_retry(path, state)
            {
                self.release_failed(path, state).await;
                self.open_and_record(&mut context, config).await;
            }
        }
        self.settle(context, &stored, idle, abandoned).await
    }

    /// Reports the paths that the start has found empty, so that the first heartbeat has them.
    pub(crate) async fn report_vanished(&self) -> Result<(), VolumeOpenError> {
        let vanished = self.configured.iter().filter(|config| self.has_vanished(&config.path));
        let idle = join_all(vanished.map(|config| self.look_at(config))).await;
        if !idle.is_empty() {
            let known = self.current_context().await?.known;
            self.report_empty_paths(&known, &Vec::from_iter(idle.into_iter().flatten()));
        }
        Ok(())
    }

    /// Ends a pass in which the disks that are back have been opened: adds the new disks, reports the paths that stay
    /// empty, and saves the record if it differs from the `stored` one.
    async fn settle(
        &mut self,
        mut context: OpenContext,
        stored: &KnownVolumes,
        mut idle: Vec<IdlePath>,
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        // A volume that was slow at the start may have opened at another path than the recorded one.
        let working = self.working_volumes();
        let found = working.iter().map(|it| (it.path().to_owned(), it.identity().identity));
        context.known.record_found(&paths_of(&self.configured), &Vec::from_iter(found));
        idle.retain(|idle| working.iter().all(|volume| volume.path() != idle.config.path));
        for new in &idle {
            let Some(replaced) = new.replaces(&idle, &context.known, abandoned) else { continue };
            let mut attempt = context.clone();
            attempt.known.give_way(&new.config.path, replaced);
            self.release_failed(&new.config.path, &new.state).await;
            if self.open_and_record(&mut attempt, &new.config).await {
                context = attempt;
            }
        }
        self.report_empty_paths(&context.known, &idle);
        for IdlePath { config, .. } in idle.iter().filter(|it| it.state == PathState::NoVolume) {
            if let Some(identity) = context.known.expected_at(&config.path)
                && abandoned.contains(identity)
                && self.logged_unused.insert(identity.to_owned())
            {
                let step = new_disk_step(&config.path);
                tracing::warn!("{} stays unused: {step}", config.path.display());
            }
        }
        let OpenContext { known, dependencies, data_dir, .. } = context;
        if known == *stored {
            return Ok(());
        }
        let disk = dependencies.disk.clone();
        offload(&*dependencies.disk, move || known.write(&*disk, &data_dir)).await
    }

    fn report_empty_paths(&self, known: &KnownVolumes, idle: &[IdlePath]) {
        let empty =
            idle.iter().filter(|it| matches!(it.state, PathState::NoVolume | PathState::NewDisk));
        let empty_paths = empty.filter_map(|idle| {
            Some(EmptyPath {
                path: idle.config.path.display().to_string(),
                identity: known.volumes.get(&idle.config.path)?.clone(),
                has_new_disk: idle.state == PathState::NewDisk,
                is_beside_volumes: idle.is_beside_volumes,
            })
        });
        self.volumes.change(|opened| opened.empty_paths = empty_paths.collect());
    }

    /// The local volumes that have not failed. Repairs may need the last copies on a disk that is read-only, or hangs for
    /// a while, so such a volume counts.
    fn working_volumes(&self) -> Vec<Arc<Volume>> {
        let mut volumes = self.volumes.all();
        volumes.retain(|volume| volume.remote.is_none() && volume.health().failed().is_none());
        volumes
    }

    fn has_vanished(&self, path: &Path) -> bool {
        let is_vanished =
            |error: &VolumeOpenError| matches!(error, VolumeOpenError::Vanished { .. });
        self.volumes.unserved().iter().any(|(other, error)| other == path && is_vanished(error))
    }

    /// What was at a path when its volume failed or could not be opened, if that was the cause.
    fn state_at_failure(&self, path: &Path, now: &PathState) -> Option<PathState> {
        let Some(volume) = self.volumes.all().into_iter().find(|it| it.path() == path) else {
            return self.has_vanished(path).then_some(PathState::NoVolume);
        };
        let own = PathState::Volume(volume.identity().identity);
        match volume.health().failed()? {
            VolumeFailure::Missing | VolumeFailure::Replaced => Some(PathState::NoVolume),
            VolumeFailure::Unreadable(_) => Some(PathState::Unreadable),
            // Another disk may have been mounted there before the first look.
            VolumeFailure::Other(_) => (*now != own).then_some(own),
        }
    }

    /// Releases the failed volume at a path, and the one whose disk has moved there from another path.
    async fn release_failed(&self, path: &Path, state: &PathState) {
        for volume in self.volumes.all() {
            let has_moved =
                volume.path() != path && *state == PathState::Volume(volume.identity().identity);
            if has_moved {
                // Its probe may not have noticed yet.
                let _ = timeout(OPEN_TIMEOUT, check_identity(&volume)).await;
            }
            if volume.health().failed().is_some() && (has_moved || volume.path() == path) {
                let reason =
                    has_moved.then(|| VolumeOpenError::Vanished { path: volume.path().into() });
                self.volumes.release(&volume, reason, OPEN_TIMEOUT).await;
            }
        }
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

    /// The configured paths of disks without a working volume, as far as they respond.
    async fn look_at_idle_paths(&self) -> Vec<IdlePath> {
        let working = self.working_volumes();
        let idle = self.configured.iter().filter(|config| {
            config.remote.is_none() && working.iter().all(|volume| volume.path() != config.path)
        });
        join_all(idle.map(|config| self.look_at(config))).await.into_iter().flatten().collect()
    }

    /// `None` if the disk does not respond.
    async fn look_at(&self, config: &VolumeConfig) -> Option<IdlePath> {
        let (disk, inspecting) = (self.context.dependencies.disk.clone(), self.inspecting.clone());
        let (config, data_dir) = (config.clone(), self.context.data_dir.clone());
        let working = self.working_volumes();
        let in_use = Vec::from_iter(working.iter().map(|volume| volume.drive.device.clone()));
        let paths = Vec::from_iter(working.iter().map(|volume| volume.path().to_owned()));
        if !inspecting.lock().insert(config.path.clone()) {
            return None;
        }
        let check = offload(&*self.context.dependencies.disk, move || {
            let state = match PathState::of(&*disk, &config.path) {
                PathState::NewDisk
                    if stands_in_for_disk(&*disk, &config.path, &paths, &data_dir) =>
                {
                    PathState::NoVolume
                }
                state => state,
            };
            // The directory may be missing.
            let file_system = |path: &Path| {
                path.ancestors().map(|dir| disk.hardware(dir).device).find(|it| !it.is_empty())
            };
            let own = file_system(&config.path);
            let is_beside_volumes = own.as_ref().is_some_and(|own| in_use.contains(own));
            let is_beside_data_dir = own.is_some() && own == file_system(&data_dir);
            inspecting.lock().remove(&config.path);
            IdlePath { config, state, is_beside_volumes, is_beside_data_dir }
        });
        timeout(OPEN_TIMEOUT, check).await.ok()
    }

    /// Opens the volume at a path unless one is served there, and enters it in the context's record. Returns whether
    /// a volume was opened.
    async fn open_and_record(&self, context: &mut OpenContext, config: &VolumeConfig) -> bool {
        let (path, served) = (&config.path, self.volumes.all());
        if served.iter().any(|volume| volume.path() == path) {
            return false;
        }
        let opening = timeout(FORMAT_TIMEOUT, open(context, config, &served)).await;
        let outcome = opening.unwrap_or_else(|_| {
            Err(slow_disk_error("open", path, FORMAT_TIMEOUT, SLOW_DISK_ADVICE))
        });
        if let Ok(volume) = &outcome {
            let found = [(path.clone(), volume.identity().identity)];
            context.known.record_found(&paths_of(&self.configured), &found);
        }
        let is_open = outcome.is_ok();
        self.volumes.change(|opened| opened.record_open(path, outcome));
        is_open
    }
}

async fn should_stay_open(
    context: &OpenContext,
    volume: &Volume,
    configured: &[VolumeConfig],
) -> bool {
    let is_same = |other: &VolumeConfig| {
        let VolumeConfig { path, location: _, class, remote } = &volume.config;
        other.path == *path && other.class == *class && other.remote == *remote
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
    context: &OpenContext,
    config: &VolumeConfig,
    served: &[Arc<Volume>],
) -> Result<Volume, VolumeOpenError> {
    if let Some(bucket) = &config.remote {
        return context.open_remote(config, bucket).await;
    }
    let others: Vec<_> =
        served.iter().map(|volume| (volume.path().to_owned(), volume.identity())).collect();
    let identity = context.identify(&config.path, &others).await?;
    context.open(config, identity).await
}
