//! Assembles and runs a chunk server.

use crate::{
    ChunkDependencies, Config, VolumeConfig, VolumeOpenError,
    api::{
        grpc::ControlService,
        http::{ChunkHandler, SharedDirectory},
    },
    jobs::{
        heartbeat::{self, DirectoryApi},
        probe,
        reload::VolumeSetReloader,
        scrub::{self, ScrubSettings},
    },
    volume::{
        open::OpenContext,
        set::VolumeSet,
        startup::{self, StartupOutcome},
    },
};
use boxed::boxed;
use disk::{Disk, offload};
use futures::{FutureExt, future::join_all};
use proto::v1::volumes_server::VolumesServer;
use std::{collections::BTreeSet, future::Future, io, path::Path, sync::Arc};
use transport::{CapabilityKey, ClusterTime, HttpPool};

/// A running chunk server. Cheap to clone.
#[derive(Clone)]
pub struct ChunkServer {
    volumes: Arc<VolumeSet>,
    address: String,
    context: Arc<OpenContext>,
    /// Locked during a reload.
    reloader: Arc<tokio::sync::Mutex<VolumeSetReloader>>,
    /// The cluster's time, against which capabilities are checked for expiry.
    time: ClusterTime,
    directory: SharedDirectory,
    /// The lock that keeps other servers out of the data directory.
    _lock: Arc<dyn Send + Sync>,
}

impl ChunkServer {
    /// Opens the configured volumes.
    ///
    /// # Errors
    /// The configuration is wrong, or no volume can be opened. A volume whose disk is at fault
    /// ([`VolumeOpenError::is_disk_fault`]), or that belongs to another cluster, is skipped if others work: see
    /// [`VolumeSet::unserved`]. A slow volume is served once it is open.
    #[boxed]
    pub async fn open(config: Config, disk: Arc<dyn Disk>) -> Result<Self, VolumeOpenError> {
        Self::open_with(config, ChunkDependencies::new(disk)).await
    }

    /// Like [`Self::open`], with injected dependencies.
    #[boxed]
    pub async fn open_with(
        config: Config,
        dependencies: ChunkDependencies,
    ) -> Result<Self, VolumeOpenError> {
        let lock = lock_data_dir(&config, &dependencies).await?;
        let StartupOutcome { opened, late, context } =
            startup::open(&config, &dependencies).await?;
        let volumes = VolumeSet::new(opened);
        for opening in late {
            let volumes = Arc::downgrade(&volumes);
            tokio::spawn(async move {
                let (path, outcome) = opening.await;
                // The server may be gone by now.
                let Some(volumes) = volumes.upgrade() else { return };
                volumes.change(|opened| opened.record_open(&path, outcome));
            });
        }
        let reloader = VolumeSetReloader::new(volumes.clone(), context.clone(), config.volumes);
        reloader.report_vanished().await?;
        let (reloader, time) = (Arc::new(reloader.into()), ClusterTime::default());
        let (address, context) = (config.address, Arc::new(context));
        Ok(Self {
            volumes,
            address,
            context,
            reloader,
            time,
            directory: Arc::default(),
            _lock: lock,
        })
    }

    /// Switches to this list of volumes. Healthy volumes are not disturbed; failed or unserved ones are reopened. An
    /// empty mount point where a volume was becomes a new volume only in place of one in `abandoned`, the identities
    /// of the volumes that the cluster no longer expects back.
    ///
    /// # Errors
    /// The server's record of its volumes cannot be read or written.
    #[boxed]
    pub async fn reload(
        &self,
        volumes: &[VolumeConfig],
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        self.reloader.lock().await.reload(volumes, abandoned).await
    }

    /// The settings of the volumes, whether they are served or not.
    #[boxed]
    pub async fn configured_volumes(&self) -> Vec<VolumeConfig> {
        self.reloader.lock().await.configured().to_vec()
    }

    /// Stops serving a path, and drops it from the server's record of its volumes.
    ///
    /// # Errors
    /// That record cannot be read or written.
    #[boxed]
    pub async fn forget_volume(&self, path: &Path) -> Result<(), VolumeOpenError> {
        self.reloader.lock().await.forget(path).await
    }

    /// Whether a volume has a problem or is not served, so that [`Self::open_mounted_disks`] may have work.
    pub fn has_missing_disks(&self) -> bool {
        !self.volumes.unserved().is_empty()
            || self.volumes.all().iter().any(|volume| volume.health().problem().is_some())
    }

    /// Opens the volumes whose disks are back, and formats an empty file system for each missing volume whose
    /// identity is in `abandoned`.
    ///
    /// # Errors
    /// The server's record of its volumes cannot be read or written.
    #[boxed]
    pub async fn open_mounted_disks(
        &self,
        abandoned: &BTreeSet<String>,
    ) -> Result<(), VolumeOpenError> {
        self.reloader.lock().await.open_mounted_disks(abandoned).await
    }

    /// The cluster's time, in microseconds since 1970.
    fn clock(&self) -> impl Fn() -> u64 + Send + Sync + use<> {
        let (now, time) = (self.context.dependencies.now.clone(), self.time.clone());
        move || time.correct(now() * 1000)
    }

    /// The address under which the server registers its volumes.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The volumes that are served.
    pub fn volumes(&self) -> &Arc<VolumeSet> {
        &self.volumes
    }

    /// The HTTP handler for chunk data. It admits daemons, and clients with capabilities signed by `key`.
    pub fn http_handler(&self, key: CapabilityKey) -> ChunkHandler {
        let now = self.clock();
        let now_millis = Arc::new(move || now() / 1000);
        ChunkHandler::new(self.volumes.clone(), key, now_millis, self.directory.clone())
    }

    /// The control service. Rebuilds read their sources from other servers through `pool`.
    pub fn grpc_service(&self, pool: HttpPool) -> VolumesServer {
        VolumesServer::new(ControlService::new(self.volumes.clone(), pool))
    }

    /// Succeeds if at least one volume works.
    pub fn health(&self) -> Result<(), String> {
        let mut reasons = self.volumes.unserved_reasons();
        for volume in self.volumes.all() {
            match volume.health().problem() {
                None => return Ok(()),
                Some(reason) => reasons.push(format!("{}: {reason}", volume.path().display())),
            }
        }
        Err(format!("no volume works: {}", reasons.join("; ")))
    }

    /// Problems of the volumes, a sentence each for operators, while the server works.
    pub fn warnings(&self) -> Vec<String> {
        let volumes = self.volumes.all();
        let volume_warnings = volumes
            .iter()
            .filter_map(|volume| volume.remote_problem().or_else(|| volume.health().warning()));
        let unserved = self.volumes.unserved_reasons().into_iter();
        volume_warnings
            .chain(unserved.map(|why| format!("a volume is not served: {why}")))
            .collect()
    }

    /// Registers the volumes, and sends a heartbeat every second, retrying if the directory does not respond.
    /// Runs the scrubs meanwhile. On `shutdown`, reports that the volumes stop.
    ///
    /// # Errors
    /// The directory rejects every volume of this server.
    pub fn run_heartbeats(
        &self,
        directory: Arc<dyn DirectoryApi>,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> impl Future<Output = Result<(), model::Error>> + Send + 'static {
        *self.directory.lock() = Some(directory.clone());
        let scrub_settings = ScrubSettings { workers: Arc::default(), now: Arc::new(self.clock()) };
        let context = heartbeat::HeartbeatContext {
            address: self.address.clone(),
            cluster: self.context.cluster,
            directory,
            dependencies: self.context.dependencies.clone(),
            time: self.time.clone(),
            scrub_settings: scrub_settings.clone(),
        };
        let mut sender = heartbeat::HeartbeatSender::new(self.volumes.clone(), context);
        let volumes = self.volumes.clone();
        async move {
            tokio::select! {
                () = shutdown => {}
                rejection = sender.run() => return Err(rejection),
                never = probe::run(volumes.clone()) => match never {},
                never = scrub::run(volumes, scrub_settings) => match never {},
            }
            sender.report_shutdown().await;
            Ok(())
        }
        .boxed()
    }

    /// Shuts down cleanly: rejects further changes, and marks the indexes as complete for the next start.
    #[boxed]
    pub async fn close(&self) {
        // Concurrently, so that a hung disk does not keep the others from closing.
        join_all(self.volumes.all().iter().map(|volume| volume.close())).await;
    }
}

async fn lock_data_dir(
    config: &Config,
    dependencies: &ChunkDependencies,
) -> Result<Arc<dyn Send + Sync>, VolumeOpenError> {
    let (disk, dir) = (dependencies.disk.clone(), config.data_dir.clone());
    offload(&*dependencies.disk, move || {
        let io = |source| VolumeOpenError::Io { action: "create", path: dir.clone(), source };
        disk.create_dir_all(&dir).map_err(io)?;
        let path = dir.join("volumes.lock");
        match disk.lock(&path) {
            Ok(guard) => Ok(Arc::from(guard)),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                Err(VolumeOpenError::DataDirInUse { path: dir })
            }
            Err(source) => Err(VolumeOpenError::Io { action: "lock", path, source }),
        }
    })
    .await
}
