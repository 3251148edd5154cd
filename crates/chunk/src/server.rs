//! A chunk server, put together.

use crate::{
    Config, DirectoryApi, OpenError, Seams, VolumeConfig, VolumeError,
    allegiance::Allegiance,
    directory,
    http::Handler,
    opening::{self, OPEN_WITHIN, Opened, Outcome},
    reload,
    scrub::{self, Orders},
    service::Service,
    volume::{Expected, Volume},
    watch,
};
use boxed::boxed;
use disk::{Disk, offload};
use futures::{FutureExt, future::join_all};
use model::VolumeId;
use parking_lot::RwLock;
use proto::v1::volumes_server::VolumesServer;
use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io,
    path::PathBuf,
    sync::Arc,
};
use transport::{CapabilityKey, ClusterTime, HttpPool};

/// The volumes of a server. Their numbers come after they do.
pub struct Volumes {
    opened: RwLock<Opened>,
    by_id: RwLock<BTreeMap<VolumeId, Arc<Volume>>>,
    pub(crate) allegiance: Arc<Allegiance>,
}

impl Volumes {
    fn new(opened: Opened) -> Arc<Self> {
        let volumes = Self {
            opened: RwLock::new(opened),
            by_id: Default::default(),
            allegiance: Arc::default(),
        };
        volumes.number();
        volumes.allegiance.recall(&volumes.all());
        Arc::new(volumes)
    }

    /// Every volume that is served.
    pub fn all(&self) -> Vec<Arc<Volume>> {
        self.opened.read().served.clone()
    }

    /// Volumes that are left out, with the reason: their disks are at fault, slow or another
    /// cluster's.
    pub fn refused(&self) -> Vec<(PathBuf, Arc<OpenError>)> {
        self.opened.read().left_out.clone()
    }

    /// Why volumes are left out, for people.
    pub fn left_out(&self) -> Vec<String> {
        let why = |(_, error): (PathBuf, Arc<OpenError>)| match std::error::Error::source(&error) {
            Some(source) => format!("{error}: {source}"),
            None => error.to_string(),
        };
        self.refused().into_iter().map(why).collect()
    }

    /// The volume with a number.
    pub fn get(&self, id: VolumeId) -> Result<Arc<Volume>, VolumeError> {
        self.by_id.read().get(&id).cloned().ok_or(VolumeError::NoVolume(id))
    }

    /// Changes the list.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Opened)) {
        change(&mut self.opened.write());
        self.number();
    }

    /// Ends the service of a volume. With a reason it counts as left out.
    pub(crate) async fn release(&self, volume: &Arc<Volume>, reason: Option<OpenError>) {
        tracing::info!(path = %volume.path().display(), "a volume is closed");
        self.change(|opened| {
            opened.served.retain(|other| !Arc::ptr_eq(other, volume));
            reason.into_iter().for_each(|reason| opened.leave_out(volume.path(), reason));
        });
        if tokio::time::timeout(OPEN_WITHIN, volume.close()).await.is_err() {
            volume.health().close();
        }
    }

    /// Brings the numbers up to date.
    pub(crate) fn number(&self) {
        // Locked first: a volume that is served since must not be dropped by an older list.
        let mut by_id = self.by_id.write();
        // A restored directory may give a volume the number that another one had.
        let mut all = self.all();
        all.sort_by_cached_key(|volume| *volume.adopted.lock());
        *by_id = all.into_iter().filter_map(|v| Some((v.id()?, v))).collect();
    }
}

/// A running chunk server. Cheap to clone.
#[derive(Clone)]
pub struct ChunkServer {
    volumes: Arc<Volumes>,
    address: String,
    expected: Arc<Expected>,
    /// Held during a reload.
    reloading: Arc<tokio::sync::Mutex<()>>,
    /// The time by which capabilities expire.
    time: ClusterTime,
    /// Other servers stay away from the data directory as long as it is held.
    _lock: Arc<dyn Send + Sync>,
}

impl ChunkServer {
    /// Opens the volumes of a configuration over a disk.
    ///
    /// # Errors
    /// The configuration is wrong, or no volume can be opened. A volume whose disk is at fault
    /// ([`OpenError::is_of_the_disk`]), or that belongs to another cluster, is left out when others
    /// work: see [`Volumes::refused`]. One that is slow to open is served once it is open.
    #[boxed]
    pub async fn open(config: Config, disk: Arc<dyn Disk>) -> Result<Self, OpenError> {
        Self::open_with(config, Seams::new(disk)).await
    }

    /// The same, with everything that comes from outside put in.
    #[boxed]
    pub async fn open_with(config: Config, seams: Seams) -> Result<Self, OpenError> {
        let lock = lock_data_dir(&config, &seams).await?;
        let Outcome { opened, late, expected } = opening::open(&config, &seams).await?;
        let volumes = Volumes::new(opened);
        for opening in late {
            let volumes = Arc::downgrade(&volumes);
            tokio::spawn(async move {
                let (path, outcome) = opening.await;
                // The server may be gone by now.
                let Some(volumes) = volumes.upgrade() else { return };
                volumes.change(|opened| opened.settle(&path, outcome));
            });
        }
        let (time, reloading) = Default::default();
        let (address, expected) = (config.address, Arc::new(expected));
        Ok(Self { volumes, address, expected, reloading, time, _lock: lock })
    }

    /// Serves these volumes from now on. Those that are served and well are not disturbed; those that
    /// failed or were left out are opened anew. An empty mount point where a volume was becomes a new
    /// one if the old one's identity is among those `given_up`.
    ///
    /// # Errors
    /// The server's memory of its volumes cannot be read or written.
    #[boxed]
    pub async fn reload(
        &self,
        volumes: &[VolumeConfig],
        given_up: &BTreeSet<String>,
    ) -> Result<(), OpenError> {
        let _alone = self.reloading.lock().await;
        reload::reload(&self.volumes, Expected::clone(&self.expected), volumes, given_up).await
    }

    /// The cluster's time, in microseconds since 1970.
    fn clock(&self) -> impl Fn() -> u64 + Send + Sync + use<> {
        let (now, time) = (self.expected.seams.now.clone(), self.time.clone());
        move || time.correct(now() * 1000)
    }

    /// The address that it registers its volumes with.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The volumes that are served.
    pub fn volumes(&self) -> &Arc<Volumes> {
        &self.volumes
    }

    /// The handler of HTTP requests for bodies of chunks, from daemons and from clients that have
    /// capabilities under `key`.
    pub fn http_handler(&self, key: CapabilityKey) -> Handler {
        let now = self.clock();
        Handler::new(self.volumes.clone(), key, Arc::new(move || now() / 1000))
    }

    /// The control service. Over `pool` it reads from other servers what it rebuilds chunks of.
    pub fn grpc_service(&self, pool: HttpPool) -> VolumesServer {
        VolumesServer::new(Service::new(self.volumes.clone(), pool))
    }

    /// Whether it can do its work: at least one volume works.
    pub fn health(&self) -> Result<(), String> {
        let mut reasons = Vec::new();
        for volume in self.volumes.all() {
            match volume.health().trouble() {
                None => return Ok(()),
                Some(reason) => reasons.push(format!("{}: {reason}", volume.path().display())),
            }
        }
        Err(format!("no volume works: {}", reasons.join("; ")))
    }

    /// Problems of the volumes, a sentence each for operators, while the server works.
    pub fn warnings(&self) -> Vec<String> {
        let volumes = self.volumes.all();
        let of_volumes = volumes
            .iter()
            .filter_map(|volume| volume.bucket_trouble().or_else(|| volume.health().warning()));
        let left_out = self.volumes.left_out().into_iter();
        of_volumes.chain(left_out.map(|why| format!("a volume is left out: {why}"))).collect()
    }

    /// Registers the volumes and tells the directory every second how they are, until
    /// `shutdown`, and then that they stop. A directory that does not answer is asked again. The scrubs
    /// run meanwhile.
    ///
    /// # Errors
    /// The directory refuses every volume of this server.
    pub fn run_heartbeats(
        &self,
        directory: Arc<dyn DirectoryApi>,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> impl Future<Output = Result<(), model::Error>> + Send + 'static {
        let orders = Orders { settings: Arc::default(), now: Arc::new(self.clock()) };
        let caller = directory::Caller {
            address: self.address.clone(),
            cluster: self.expected.cluster,
            directory,
            seams: self.expected.seams.clone(),
            time: self.time.clone(),
            orders: orders.clone(),
        };
        let mut heart = directory::Heart::new(self.volumes.clone(), caller);
        let volumes = self.volumes.clone();
        async move {
            tokio::select! {
                () = shutdown => {}
                refused = heart.run() => return Err(refused),
                never = watch::run(volumes.clone()) => match never {},
                never = scrub::run(volumes, orders) => match never {},
            }
            heart.say_goodbye().await;
            Ok(())
        }
        .boxed()
    }

    /// Ends the work in good order: no change is taken any more, and the indexes can be
    /// believed at the next start.
    #[boxed]
    pub async fn close(&self) {
        // All at once: one whose disk hangs keeps no other from being closed.
        join_all(self.volumes.all().iter().map(|volume| volume.close())).await;
    }
}

async fn lock_data_dir(config: &Config, seams: &Seams) -> Result<Arc<dyn Send + Sync>, OpenError> {
    let (disk, dir) = (seams.disk.clone(), config.data_dir.clone());
    offload(&*seams.disk, move || {
        let io = |source| OpenError::Io { action: "create", path: dir.clone(), source };
        disk.create_dir_all(&dir).map_err(io)?;
        let path = dir.join("volumes.lock");
        match disk.lock(&path) {
            Ok(guard) => Ok(Arc::from(guard)),
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => {
                Err(OpenError::DataDirInUse { path: dir })
            }
            Err(source) => Err(OpenError::Io { action: "lock", path, source }),
        }
    })
    .await
}
