//! Identifies, formats, locks and opens one volume.

use super::{Volume, format};
use crate::{
    ChunkDependencies, RemoteConfig, VolumeConfig, VolumeOpenError,
    engine::{
        StorageEngine,
        files::{CachedFileCount, FileEngine},
        health::{HealthMonitor, PANICKED},
        remote::{self, MAX_UPLOADS, RemoteEngine},
        watchdog,
    },
    identity::{KnownVolumes, VOLUME_FORMAT, VolumeIdentity},
    inspect::{PathContents, inspect_path},
    paths::VolumePaths,
    state_file::VolumeStateFile,
};
use disk::offload;
use model::{ClusterId, Drive};
use parking_lot::{Mutex, RwLock};
use std::{
    io,
    panic::{AssertUnwindSafe, catch_unwind},
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicUsize},
};
use transport::Budget;
use work::WorkMeter;

/// The context for opening volumes: the server's settings, and its record of earlier volumes.
#[derive(Clone)]
pub(crate) struct OpenContext {
    pub(crate) dependencies: ChunkDependencies,
    pub(crate) data_dir: PathBuf,
    pub(crate) known: KnownVolumes,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) may_format: bool,
    /// The first start number of the volumes that this process formats.
    pub(crate) first_start: u64,
    pub(crate) reserve_bytes: Option<u64>,
    pub(crate) disk_sleep_after: Option<std::time::Duration>,
    pub(crate) cached_files: CachedFileCount,
    /// Counts the requests in flight on all volumes.
    pub(crate) in_flight: Arc<AtomicUsize>,
}

impl OpenContext {
    /// Whether the server had a volume at this path before.
    pub(crate) fn is_known(&self, path: &Path) -> bool {
        self.known.volumes.contains_key(path)
    }

    /// Returns the identity of the volume at a path, and formats the path first if it may become a volume. `others` are
    /// the volumes found before, with their paths.
    pub(crate) async fn identify(
        &self,
        path: &Path,
        others: &[(PathBuf, VolumeIdentity)],
    ) -> Result<VolumeIdentity, VolumeOpenError> {
        let identity = match inspect_path(&self.dependencies.disk, path).await? {
            PathContents::Volume(identity) => identity,
            PathContents::Wiped => self.format(path).await?,
            // The mount point of an unmounted disk may contain stray files.
            _ if self.is_known(path) => {
                return Err(VolumeOpenError::Vanished { path: path.into() });
            }
            PathContents::Empty | PathContents::HalfFormatted => self.format(path).await?,
            PathContents::Foreign => return Err(VolumeOpenError::NotEmpty { path: path.into() }),
        };
        self.admit(path, identity, others)
    }

    /// Checks that a volume found at a path may be served there.
    pub(crate) fn admit(
        &self,
        path: &Path,
        identity: VolumeIdentity,
        others: &[(PathBuf, VolumeIdentity)],
    ) -> Result<VolumeIdentity, VolumeOpenError> {
        if identity.is_remote() {
            let reason =
                "it is the local directory of a remote volume, but is configured as a disk"
                    .to_owned();
            return Err(VolumeOpenError::Malformed { path: path.into(), reason });
        }
        if let (Some(theirs), Some(ours)) = (identity.cluster, self.cluster)
            && theirs != ours
        {
            return Err(VolumeOpenError::OtherCluster { path: path.into(), theirs, ours });
        }
        if let Some((other, _)) = others.iter().find(|(_, i)| i.identity == identity.identity) {
            let (path, other) = (path.into(), other.clone());
            return Err(VolumeOpenError::Duplicate { path, other, identity: identity.identity });
        }
        if let Some(before) = self.known.expected_at(path)
            && before != identity.identity
        {
            let (path, now) = (path.display(), &identity.identity);
            tracing::warn!(%path, before, now, "another volume was expected at this path");
        }
        Ok(identity)
    }

    async fn format(&self, path: &Path) -> Result<VolumeIdentity, VolumeOpenError> {
        if !self.may_format {
            return Err(VolumeOpenError::NotFormatted { path: path.into() });
        }
        let identity =
            VolumeIdentity::new(VOLUME_FORMAT, (self.dependencies.random)(), self.cluster);
        let state = VolumeStateFile {
            starts: vec![self.first_start],
            created: (self.dependencies.now)() * 1000,
            ..VolumeStateFile::default()
        };
        let disk = self.dependencies.disk.clone();
        let path = path.to_owned();
        let is_addition = self.cluster.is_some();
        let write = move || {
            disk.check_mounted(&path).map_err(VolumeOpenError::NotMounted)?;
            // A new server formats all its volumes, and reports their number when it is ready.
            if is_addition {
                tracing::info!(path = %path.display(), identity = identity.identity, "formatting a volume");
            }
            format::write(&*disk, &path, &identity, &state).map(|()| identity)
        };
        offload(&*self.dependencies.disk, write).await
    }

    /// Identifies and opens a remote volume.
    pub(crate) async fn open_remote(
        &self,
        config: &VolumeConfig,
        remote_config: &RemoteConfig,
    ) -> Result<Volume, VolumeOpenError> {
        let identity =
            remote::identify(&self.dependencies, self.cluster, &config.path, &remote_config.bucket)
                .await?;
        self.open(config, identity).await
    }

    /// Locks and opens an identified volume.
    pub(crate) async fn open(
        &self,
        config: &VolumeConfig,
        identity: VolumeIdentity,
    ) -> Result<Volume, VolumeOpenError> {
        let paths = VolumePaths::new(&config.path, identity.fan_out_digits);
        let health = HealthMonitor::new(&config.path, self.reserve_bytes, self.in_flight.clone());
        let sleep_after = if config.remote.is_none() { self.disk_sleep_after } else { None };
        if sleep_after.is_some() {
            health.calls().allow_spin_up();
        }
        let disk = watchdog::watch_disk(self.dependencies.disk.clone(), health.calls());
        let dependencies = ChunkDependencies { disk: disk.clone(), ..self.dependencies.clone() };
        let (path, engine_health) = (config.path.clone(), health.clone());
        let first_start = self.first_start;
        let cached_files = self.cached_files.clone();
        let (raw_disk, bucket, engine_identity) =
            (self.dependencies.disk.clone(), config.remote.clone(), identity.clone());
        let opening = offload(&*self.dependencies.disk, move || {
            let lock =
                dependencies.disk.lock(&paths.lock()).map_err(|source| match source.kind() {
                    io::ErrorKind::WouldBlock => VolumeOpenError::Locked { path: path.clone() },
                    _ => VolumeOpenError::Io { action: "lock", path: paths.lock(), source },
                })?;
            let disk::DiskHardware { device, disks, model, serial, .. } = raw_disk.hardware(&path);
            let disks = if bucket.is_some() { Default::default() } else { disks };
            let drive = match &bucket {
                Some(remote) => Drive { path: remote.bucket.settings().url(), ..Drive::default() },
                None => Drive { path: path.display().to_string(), device, model, serial },
            };
            let state = record_start(&dependencies, &paths, &engine_identity, first_start)?;
            let open = || match bucket {
                Some(bucket) => RemoteEngine::open(dependencies, &path, bucket, engine_identity)
                    .map(|remote| {
                        (Arc::new(remote.clone()) as Arc<dyn StorageEngine>, Some(remote))
                    }),
                None => FileEngine::open(&dependencies, paths, engine_health, cached_files)
                    .map(|files| (Arc::new(files) as _, None)),
            };
            let opened = catch_unwind(AssertUnwindSafe(open))
                .unwrap_or_else(|_| Err(io::Error::other(PANICKED)));
            let engine = opened.map_err(|source| VolumeOpenError::Io {
                action: "open the volume",
                path,
                source,
            })?;
            Ok::<_, VolumeOpenError>((lock, engine, drive, disks, state))
        });
        let (lock, (engine, remote), drive, disks, state) = opening.await?;
        Ok(Volume {
            config: config.clone(),
            location: Mutex::new(config.location.clone()),
            remote,
            disk,
            unwatched_disk: self.dependencies.disk.clone(),
            identity: Arc::new(RwLock::new(identity)),
            engine,
            health,
            drive,
            disks,
            state: Mutex::new(state),
            save_lock: Arc::default(),
            id_confirmed_at: Mutex::default(),
            scrub_meter: WorkMeter::default(),
            activity: super::activity::Activity::new(sleep_after),
            rebuild_pacer: super::pacing::RebuildPacer::new(),
            uploads: Budget::new(MAX_UPLOADS as u64),
            files_checked_at: Arc::default(),
            files_awaited_until: Mutex::default(),
            lock: Mutex::new(Some(lock)),
        })
    }
}

/// Closes what earlier releases have created with the umask's modes. The volume's own directory is the operator's.
fn make_private(disk: &dyn disk::Disk, paths: &VolumePaths) {
    for path in paths.contents().into_iter().chain([paths.identity(), paths.lock()]) {
        if let Err(error) = disk.make_private(&path) {
            tracing::warn!(path = %path.display(), %error, "other users may be able to read this: change its mode with chmod");
        }
    }
}

/// Records a start in a locked volume's state file, unless formatting has just done so.
fn record_start(
    dependencies: &ChunkDependencies,
    paths: &VolumePaths,
    identity: &VolumeIdentity,
    first_start: u64,
) -> Result<VolumeStateFile, VolumeOpenError> {
    let disk = &*dependencies.disk;
    make_private(disk, paths);
    let file = paths.state_file();
    if identity.id.is_none() && !identity.is_remote() {
        match VolumeStateFile::read(disk, &file) {
            Some(state) if state.starts == [first_start] => return Ok(state),
            _ => format::complete(disk, paths)?,
        }
    }
    let random = u128::from_le_bytes((dependencies.random)()) as u64;
    let now = (dependencies.now)() * 1000;
    Ok(VolumeStateFile::start(disk, &file, identity.id.is_some(), random, now))
}
