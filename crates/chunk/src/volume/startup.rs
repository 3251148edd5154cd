//! Opens a server's volumes concurrently. A volume whose disk is missing, damaged or slow is skipped, and neither
//! blocks nor delays the others.

use crate::{
    ChunkDependencies, Config, VolumeConfig, VolumeOpenError,
    identity::{KnownVolumes, VolumeIdentity},
    inspect::{PathContents, inspect_path, is_mount_point, is_new_disk, stands_in_for_disk},
    volume::{Volume, open::OpenContext},
};
use disk::offload;
use futures::{
    FutureExt,
    future::{BoxFuture, join_all, select_all},
};
use model::EmptyPath;
use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tokio::time::{error::Elapsed, timeout};

/// How long startup waits for a known volume. A slower volume is served once it is open.
pub(crate) const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// The timeout for formatting a volume, which creates a few hundred directories.
pub(crate) const FORMAT_TIMEOUT: Duration = Duration::from_secs(60);

/// A volume that is being opened: its path, and the outcome.
type PendingOpen = BoxFuture<'static, (PathBuf, Result<Volume, VolumeOpenError>)>;

/// The served and the unserved volumes of a server.
#[derive(Default)]
pub(crate) struct VolumeLists {
    /// The served volumes in the configured order, followed by those that opened late.
    pub(crate) served: Vec<Arc<Volume>>,
    /// The paths of the unserved volumes, with the reasons.
    pub(crate) unserved: Vec<(PathBuf, Arc<VolumeOpenError>)>,
    /// The paths that have lost their volume, as of the last look at them.
    pub(crate) empty_paths: Vec<EmptyPath>,
}

impl VolumeLists {
    pub(crate) fn mark_unserved(&mut self, path: &Path, error: VolumeOpenError) {
        // Formatting a new disk is retried indefinitely, so log each error only once.
        let before = self.unserved.extract_if(.., |(other, _)| other == path).last();
        if before.is_none_or(|(_, before)| format!("{before:?}") != format!("{error:?}")) {
            let source = std::error::Error::source(&error).map(ToString::to_string);
            tracing::error!(path = %path.display(), %error, source, "a volume is not served");
        }
        self.unserved.push((path.into(), Arc::new(error)));
    }

    /// Records the outcome of opening a volume after startup.
    pub(crate) fn record_open(&mut self, path: &Path, outcome: Result<Volume, VolumeOpenError>) {
        match outcome {
            Ok(volume) => {
                self.unserved.retain(|(other, _)| other != path);
                tracing::info!(path = %path.display(), "a volume is now served");
                self.served.push(Arc::new(volume));
            }
            Err(error) => self.mark_unserved(path, error),
        }
    }
}

/// The outcome of opening all volumes.
pub(crate) struct StartupOutcome {
    pub(crate) opened: VolumeLists,
    /// Slow volumes that are still being opened.
    pub(crate) late: Vec<PendingOpen>,
    /// The context for opening further volumes, with the cluster if that is known.
    pub(crate) context: OpenContext,
}

/// Opens the volumes of a configuration, and remembers them in the data directory.
///
/// # Errors
/// The configuration is wrong, or no volume can be opened.
pub(crate) async fn open(
    config: &Config,
    dependencies: &ChunkDependencies,
) -> Result<StartupOutcome, VolumeOpenError> {
    let (disk, dir) = (dependencies.disk.clone(), config.data_dir.clone());
    let stored = offload(&*dependencies.disk, move || KnownVolumes::read(&*disk, &dir)).await?;
    let inspections = config
        .volumes
        .iter()
        .map(|v| timeout(OPEN_TIMEOUT, inspect_path(&dependencies.disk, &v.path)));
    let inspections: Vec<InspectResult> = join_all(inspections).await;
    let mut context = OpenContext {
        known: follow_moves(&stored, config, &inspections),
        dependencies: dependencies.clone(),
        data_dir: config.data_dir.clone(),
        cluster: None,
        may_format: config.format,
        first_start: u128::from_le_bytes((dependencies.random)()) as u64,
        reserve_bytes: config.reserve_bytes,
        disk_sleep_after: config.disk_sleep_after,
        cached_files: Default::default(),
        in_flight: Arc::default(),
    };
    context.cluster = config.cluster.or(context.known.cluster);
    if stored.volumes.is_empty() {
        expect_unmounted_disks(&mut context, config, &inspections).await;
    }
    let mut opened = VolumeLists::default();
    let identified = identify(&mut context, config, inspections, &mut opened).await?;

    let mut updated = context.known.clone();
    updated.cluster = context.cluster;
    let identities =
        identified.iter().map(|(path, volume)| (path.clone(), volume.identity.clone()));
    updated.record_found(&paths_of(&config.volumes), &Vec::from_iter(identities));
    let late = open_identified(context.clone(), config, identified, &mut opened).await?;
    if opened.served.is_empty() && !may_start_empty(&context, config, &opened).await {
        let first = opened.unserved.into_iter().next();
        let error = first.and_then(|(_, error)| Arc::into_inner(error));
        return Err(error.unwrap_or(VolumeOpenError::NoVolumes));
    }
    if updated != stored {
        let (disk, dir) = (dependencies.disk.clone(), config.data_dir.clone());
        offload(&*dependencies.disk, move || updated.write(&*disk, &dir)).await?;
    }
    Ok(StartupOutcome { opened, late, context })
}

pub(crate) fn paths_of(volumes: &[VolumeConfig]) -> Vec<PathBuf> {
    volumes.iter().map(|volume| volume.path.clone()).collect()
}

/// Stands in for a record that was lost with the system disk. If the registered volumes are mounted disks, an empty
/// directory beside them is the mount point of another one.
async fn expect_unmounted_disks(
    context: &mut OpenContext,
    config: &Config,
    inspections: &[InspectResult],
) {
    let (mut registered, mut empty) = (Vec::new(), Vec::new());
    let volumes = config.volumes.iter().zip(inspections);
    for (VolumeConfig { path, .. }, inspection) in volumes.filter(|(it, _)| it.remote.is_none()) {
        match inspection {
            Ok(Ok(PathContents::Volume(found))) if found.id.is_some() => {
                registered.push(path.clone())
            }
            Ok(Ok(PathContents::Empty)) => empty.push(path.clone()),
            _ => {}
        }
    }
    if registered.is_empty() || empty.is_empty() {
        return;
    }
    let disk = context.dependencies.disk.clone();
    let data_dir = config.data_dir.clone();
    let find_unmounted = move || {
        let has_disks = registered.iter().all(|path| is_mount_point(&*disk, path));
        let lacks_disk = |path: &Path| {
            !is_mount_point(&*disk, path)
                || stands_in_for_disk(&*disk, path, &registered, &data_dir)
        };
        empty.retain(|path| has_disks && lacks_disk(path));
        empty
    };
    let unmounted =
        timeout(OPEN_TIMEOUT, offload(&*context.dependencies.disk, find_unmounted)).await;
    context.known.volumes.extend(unmounted.into_iter().flatten().map(|path| (path, String::new())));
}

/// Whether a server starts although none of its volumes is served.
async fn may_start_empty(context: &OpenContext, config: &Config, opened: &VolumeLists) -> bool {
    let known_paths =
        opened.unserved.iter().map(|(path, _)| path).filter(|path| context.is_known(path));
    let (disk, paths) =
        (context.dependencies.disk.clone(), known_paths.cloned().collect::<Vec<_>>());
    if !config.needs_volume {
        return !paths.is_empty();
    }
    let has_new_disk = move || paths.iter().any(|path| is_new_disk(&*disk, path));
    timeout(OPEN_TIMEOUT, offload(&*context.dependencies.disk, has_new_disk)).await.unwrap_or(false)
}

/// The result of inspecting a path, if the disk responded in time.
type InspectResult = Result<Result<PathContents, VolumeOpenError>, Elapsed>;

/// The server's record of its volumes, updated to their current paths.
fn follow_moves(
    stored: &KnownVolumes,
    config: &Config,
    inspections: &[InspectResult],
) -> KnownVolumes {
    let paths = paths_of(&config.volumes);
    let identified =
        paths.iter().zip(inspections).filter_map(|(path, inspection)| match inspection {
            Ok(Ok(PathContents::Volume(identity))) => {
                Some((path.clone(), identity.identity.clone()))
            }
            _ => None,
        });
    let mut updated = stored.clone();
    updated.follow_moves(&paths, &identified.collect::<Vec<_>>());
    for path in updated.volumes.keys().filter(|path| !paths.contains(path)) {
        tracing::warn!(
            path = %path.display(),
            "a volume that was served here is no longer configured: it will be marked down, \
             and its chunks rebuilt elsewhere; when you add a volume, list the existing ones \
             too"
        );
    }
    updated
}

/// Identifies the volumes, and formats new ones. Known volumes whose disks have not responded are neither returned nor
/// marked as unserved yet.
async fn identify(
    context: &mut OpenContext,
    config: &Config,
    inspections: Vec<InspectResult>,
    opened: &mut VolumeLists,
) -> Result<Vec<(PathBuf, VolumeIdentity)>, VolumeOpenError> {
    let knows_cluster = context.cluster.is_some();
    // The cluster is recorded only at the second start. An error must blame the new volume, whatever their order.
    let cluster_if_known = |(volume, inspection): (&VolumeConfig, &InspectResult)| match inspection
    {
        Ok(Ok(PathContents::Volume(found))) if context.is_known(&volume.path) => found.cluster,
        _ => None,
    };
    let of_known_volume = config.volumes.iter().zip(&inspections).find_map(cluster_if_known);
    context.cluster = context.cluster.or(of_known_volume);
    let mut identified = Vec::new();
    for (VolumeConfig { path, .. }, inspection) in
        config.volumes.iter().zip(inspections).filter(|pair| pair.0.remote.is_none())
    {
        let is_known = context.is_known(path);
        let identity = match inspection {
            Ok(Ok(PathContents::Volume(identity))) => context.admit(path, identity, &identified),
            // Inspect the path again: it may just have been formatted under another name.
            Ok(Ok(_)) => match timeout(FORMAT_TIMEOUT, context.identify(path, &identified)).await {
                Ok(identity) => identity,
                Err(_) => Err(slow_disk_error("format", path, FORMAT_TIMEOUT, SLOW_DISK_ADVICE)),
            },
            Ok(Err(error)) => Err(error),
            Err(_) if is_known => continue,
            Err(_) => Err(slow_disk_error("inspect", path, OPEN_TIMEOUT, SLOW_DISK_ADVICE)),
        };
        match identity {
            Ok(identity) => {
                context.cluster = context.cluster.or(identity.cluster);
                identified.push((path.clone(), identity));
            }
            Err(error) if error.is_disk_fault(is_known) => opened.mark_unserved(path, error),
            // Skip a foreign volume only if the cluster was configured or recorded. If it is known only from the
            // volumes, there is no way to decide which of them is right.
            Err(error @ VolumeOpenError::OtherCluster { .. }) if knows_cluster => {
                opened.mark_unserved(path, error);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(identified)
}

/// Opens the identified volumes. Returns the late ones, including those that are not yet identified.
async fn open_identified(
    context: OpenContext,
    config: &Config,
    identified: Vec<(PathBuf, VolumeIdentity)>,
    opened: &mut VolumeLists,
) -> Result<Vec<PendingOpen>, VolumeOpenError> {
    let (context, identified) = (Arc::new(context), Arc::new(identified));
    let mut late = Vec::new();
    let mut in_time = Vec::new();
    for volume in &config.volumes {
        let path = &volume.path;
        let identity = identified.iter().find(|(other, _)| other == path).map(|(_, i)| i.clone());
        let is_unserved = opened.unserved.iter().any(|(other, _)| other == path);
        let opening =
            start_open(context.clone(), volume.clone(), identity.clone(), identified.clone());
        match identity {
            Some(_) => in_time.push((path, opening)),
            None if volume.remote.is_some() => in_time.push((path, opening)),
            None if is_unserved => {}
            None => late.push((path, opening)),
        }
    }
    let in_time = in_time.into_iter().map(|(path, mut opening)| async move {
        match timeout(OPEN_TIMEOUT, &mut opening).await {
            Ok((_, outcome)) => (path, Ok(outcome)),
            Err(_) => (path, Err(opening)),
        }
    });
    for (path, outcome) in join_all(in_time).await {
        match outcome {
            Ok(Ok(volume)) => opened.served.push(Arc::new(volume)),
            Ok(Err(error)) if error.is_disk_fault(context.is_known(path)) => {
                opened.mark_unserved(path, error);
            }
            Ok(Err(error)) => return Err(error),
            Err(opening) => late.push((path, opening)),
        }
    }
    for (path, _) in &late {
        let advice = "it is served as soon as it is open";
        let error = match config
            .volumes
            .iter()
            .find(|volume| volume.path == **path)
            .and_then(|volume| volume.remote.as_ref())
        {
            Some(remote) => VolumeOpenError::Bucket {
                url: remote.bucket.settings().url(),
                why: format!("its provider does not respond; {advice}"),
            },
            None => slow_disk_error("open the volume", path, OPEN_TIMEOUT, advice),
        };
        opened.mark_unserved(path, error);
    }
    // A server with no volume to serve waits for a slow one. It does not wait for a known volume if the process also
    // runs a metadata node, which the other nodes need.
    let must_wait = config.needs_volume || !late.iter().any(|(path, _)| context.is_known(path));
    let mut late: Vec<PendingOpen> = late.into_iter().map(|(_, opening)| opening).collect();
    while must_wait && opened.served.is_empty() && !late.is_empty() {
        let ((path, outcome), _, others) = select_all(late).await;
        opened.record_open(&path, outcome);
        late = others;
    }
    Ok(late)
}

/// Opens a volume, and identifies it first if necessary.
fn start_open(
    context: Arc<OpenContext>,
    volume: VolumeConfig,
    identity: Option<VolumeIdentity>,
    others: Arc<Vec<(PathBuf, VolumeIdentity)>>,
) -> PendingOpen {
    let opening = async move {
        if let Some(bucket) = &volume.remote {
            return (volume.path.clone(), context.open_remote(&volume, bucket).await);
        }
        let identity = match identity {
            Some(identity) => Ok(identity),
            None => context.identify(&volume.path, &others).await,
        };
        let outcome = match identity {
            Ok(identity) => context.open(&volume, identity).await,
            Err(error) => Err(error),
        };
        (volume.path, outcome)
    };
    opening.boxed()
}

/// The remedy for a new volume whose disk was slow.
pub(crate) const SLOW_DISK_ADVICE: &str = "check the disk, and reload the server";

pub(crate) fn slow_disk_error(
    action: &'static str,
    path: &Path,
    after: Duration,
    advice: &str,
) -> VolumeOpenError {
    let why = format!("it takes longer than {after:?}, so the disk is slow or hung; {advice}");
    let source = io::Error::new(io::ErrorKind::TimedOut, why);
    VolumeOpenError::Io { action, path: path.into(), source }
}
