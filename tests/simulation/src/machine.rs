//! The machines of a simulated cluster, and the data that outlives their processes.

mod daemons;

use crate::{
    invariant::Invariant,
    network::{Flakiness, RequestDropper},
    observer::Observer,
    random::Rng,
    script::Configure,
    sets::SetsPlan,
    sites::link::SiteLink,
    small::{delayed_puts::DelayedPuts, settings::Settings},
    stage::Stage,
    state_stores::{SimStores, StoresCopy},
};
use disk::testing::{DiskCopy, DiskDevice, SyncStop};
use model::{Method, Policy, SetId};
use parking_lot::Mutex;
use std::{
    fmt::Display,
    future::{Future, pending},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};
use transport::{AccessKey, Connect, Keys, Secret};

/// The start time of every simulation, in Unix seconds.
pub const EPOCH_SECONDS: u64 = 1_800_000_000;

/// A time after the end of every simulation, and before any default retention expires.
pub const HORIZON_SECONDS: u64 = EPOCH_SECONDS + 12 * 3600;

/// The data directory of metadata nodes.
pub const META_DIR: &str = "/meta";

/// The path of the backup that a node is restored from.
const BACKUP_FILE: &str = "/saved/backup";

/// The data of a machine at one moment.
pub struct MachineCopy {
    disk: DiskCopy,
    stores: StoresCopy,
}

/// The state and settings that all machines of a cluster share.
#[derive(Clone)]
pub struct ClusterContext {
    /// The observer that checks the invariants.
    pub observer: Observer,
    /// The cluster secret.
    pub secret: [u8; 32],
    /// The link to the other site, in the [replication scenario](crate::run::Options::replication).
    pub link: Option<SiteLink>,
    /// How the machines reach each other.
    pub connector: Arc<dyn Connect>,
    /// How soon client connections break.
    pub flakiness: Flakiness,
    /// Drops requests to the metadata nodes.
    pub request_dropper: RequestDropper,
    /// Whether this is the [small-object scenario](crate::run::Options::small_scenario).
    pub small_scenario: bool,
    /// Whether this is the [re-encoding scenario](crate::run::Options::reencode).
    pub reencode: bool,
    /// Whether this is the [network scenario](crate::run::Options::network).
    pub network: bool,
    /// The choices of the seed, in the [scenario of replica sets](crate::run::Options::sets).
    pub sets: Option<SetsPlan>,
    /// The replica set that a new node joins.
    pub set: SetId,
    /// The number of data partitions.
    pub partitions: u32,
    /// The feature level at which the cluster begins.
    pub first_level: u32,
    /// Whether capabilities expire within seconds, so that slow readers must locate their versions again.
    pub short_capabilities: bool,
    /// Whether [maintenance is accelerated](crate::run::Options::fast_maintenance).
    pub fast_maintenance: bool,
    /// The settings for small objects.
    pub small: Settings,
    /// A script's or a disaster's changes to the settings of the metadata nodes.
    pub configure: Option<Configure>,
    /// The PUTs that are delayed.
    pub delayed_puts: DelayedPuts,
    /// The addresses of the metadata nodes.
    pub metas: Vec<String>,
    /// The addresses of the nodes that a new node joins.
    pub join: Vec<String>,
    /// Metadata nodes that have left the cluster, and may be switched off.
    pub departed_nodes: Arc<Mutex<Vec<String>>>,
    /// The addresses of the gateways.
    pub gateways: Vec<String>,
    /// Machines whose process has exited by itself.
    pub exited_machines: Arc<Mutex<Vec<String>>>,
    /// Keeps all clients alive until the simulation ends. Dropping a client closes its connections in hash table order,
    /// which is not deterministic.
    pub clients: Arc<Mutex<Vec<client::Client>>>,
}

impl ClusterContext {
    /// The keys of the cluster.
    pub fn keys(&self) -> Keys {
        Secret::new(self.secret).keys()
    }

    /// The access key of the daemons.
    pub fn key(&self) -> AccessKey {
        self.keys().daemon
    }

    /// Runs a process, and reports its exit so that the scenario stops any tasks it leaves behind.
    async fn run_process(
        self,
        machine: String,
        process: impl Future<Output = Result<(), Box<dyn Display>>>,
    ) {
        self.observer.note(format_args!("{machine} starts"));
        let exit_reason = match process.await {
            Ok(()) => "no error".to_owned(),
            Err(error) => {
                let is_unexpected = self.sets.is_some()
                    && !self.observer.with_groups(|tracker| tracker.may_exit.contains(&machine));
                let fault = is_unexpected.then(|| format!("{machine} exits: {error}"));
                self.observer.report(Invariant::Convergence, fault);
                error.to_string()
            }
        };
        self.observer.note(format_args!("{machine} exits: {exit_reason}"));
        self.exited_machines.lock().push(machine);
        pending::<()>().await;
    }
}

/// The policies of simulated clusters. They have few chunks, and metachunks so short that even modest objects have
/// several.
pub fn policies() -> Vec<Policy> {
    let policy = |name: &str, method| Policy::new(name, method).ok();
    let code = policy("EC22", Method::Erasure { data: 2, parity: 2 });
    let code = code.map(|policy| Policy { chunk_blocks: 1, ..policy });
    let copies = policy("COPIES3", Method::Copies { copies: 3 });
    code.into_iter().chain(copies.map(|policy| Policy { chunk_blocks: 2, ..policy })).collect()
}

/// A wall clock that follows simulated time, and can be made to jump.
#[derive(Clone)]
pub struct Clock {
    observer: Observer,
    ahead_micros: Arc<AtomicI64>,
}

impl Clock {
    fn new(observer: Observer) -> Self {
        Self { observer, ahead_micros: Arc::default() }
    }

    /// Sets the clock's offset from simulated time.
    pub fn set_ahead(&self, micros: i64) {
        self.ahead_micros.store(micros, Ordering::Relaxed);
    }

    /// Adds to the clock's offset.
    pub fn advance(&self, duration: Duration) {
        self.ahead_micros.fetch_add(duration.as_micros() as i64, Ordering::Relaxed);
    }

    /// The time, in Unix microseconds.
    pub fn micros(&self) -> u64 {
        let elapsed = turmoil::sim_elapsed().map(|elapsed| elapsed.as_micros() as u64);
        let now = EPOCH_SECONDS * 1_000_000 + elapsed.unwrap_or_else(|| self.observer.now());
        now.saturating_add_signed(self.ahead_micros.load(Ordering::Relaxed))
    }
}

/// The role of a machine.
pub enum Role {
    /// A metadata node.
    Meta {
        /// The node's state stores.
        stores: SimStores,
    },
    /// A chunk server.
    Chunk {
        /// The directories of the server's volumes.
        volumes: Mutex<Vec<PathBuf>>,
    },
    /// A gateway, which serves S3 and Swift and stores nothing.
    Gateway,
}

/// A machine, whether or not its process is running. Cheap to clone.
#[derive(Clone)]
pub struct Machine(Arc<Inner>);

struct Inner {
    name: String,
    device: DiskDevice,
    clock: Clock,
    role: Role,
    rng: Mutex<Rng>,
}

impl Machine {
    /// Creates a metadata node.
    pub fn meta(name: &str, rng: &Rng, observer: &Observer) -> Self {
        let stores = SimStores::new(name, observer.clone());
        Self::new(name, rng, observer, Role::Meta { stores })
    }

    /// Creates a chunk server with this number of volumes.
    pub fn chunk(name: &str, volumes: u64, rng: &Rng, observer: &Observer) -> Self {
        let volumes: Vec<_> = (0..volumes).map(|n| PathBuf::from(format!("/volume-{n}"))).collect();
        let machine = Self::new(name, rng, observer, Role::Chunk { volumes: Mutex::new(volumes) });
        for root in machine.volumes() {
            observer.add_volume(name, machine.device().clone(), root);
        }
        machine
    }

    /// Creates a gateway.
    pub fn gateway(name: &str, rng: &Rng, observer: &Observer) -> Self {
        Self::new(name, rng, observer, Role::Gateway)
    }

    /// Whether the machine is a gateway.
    pub fn is_gateway(&self) -> bool {
        matches!(self.0.role, Role::Gateway)
    }

    fn new(name: &str, rng: &Rng, observer: &Observer, role: Role) -> Self {
        let rng = rng.fork(name);
        let device = DiskDevice::watched(rng.fork("disk").into(), observer.disk_watcher(name));
        device.set_spins(rng.fork("spins").one_in(3));
        Self(Arc::new(Inner {
            name: name.to_owned(),
            device,
            clock: Clock::new(observer.clone()),
            role,
            rng: Mutex::new(rng),
        }))
    }

    /// The name of the machine and of its turmoil host.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The machine's disk.
    pub fn device(&self) -> &DiskDevice {
        &self.0.device
    }

    /// Stops the disk when the write-ahead log is about to sync `marker`. The stop counts as `stage`.
    pub fn stop_before_sync_of(&self, marker: Option<Vec<u8>>, stage: Stage) {
        let observer = self.0.clock.observer.clone();
        let on_stop = Box::new(move || observer.reach(stage));
        self.device().stop_before_sync(marker.map(|marker| SyncStop { marker, on_stop }));
    }

    /// The machine's clock.
    pub fn clock(&self) -> &Clock {
        &self.0.clock
    }

    /// The state stores, if the machine is a metadata node.
    pub fn stores(&self) -> Option<&SimStores> {
        match &self.0.role {
            Role::Meta { stores } => Some(stores),
            Role::Chunk { .. } | Role::Gateway => None,
        }
    }

    /// The directories of the machine's volumes.
    pub fn volumes(&self) -> Vec<PathBuf> {
        match &self.0.role {
            Role::Meta { .. } | Role::Gateway => Vec::new(),
            Role::Chunk { volumes } => volumes.lock().clone(),
        }
    }

    /// Copies the machine's disk and state stores.
    pub fn copy(&self) -> MachineCopy {
        let stores = self.stores().map(SimStores::copy).unwrap_or_default();
        MachineCopy { disk: self.device().copy(), stores }
    }

    /// Rolls the machine back to a copy. Its process must not be running.
    pub fn restore(&self, copy: &MachineCopy) {
        self.device().restore(&copy.disk);
        if let Some(stores) = self.stores() {
            stores.restore(&copy.stores);
        }
    }

    /// Empties the data directory of a metadata node. Its process must not be running.
    pub fn wipe(&self) {
        self.device().lose(Path::new(META_DIR));
        if let Some(stores) = self.stores() {
            stores.restore(&StoresCopy::default());
        }
    }

    /// Writes a backup to the disk of a new metadata node.
    ///
    /// # Panics
    /// The disk has faults.
    pub fn receive_backup(&self, bytes: &[u8]) {
        self.receive_file(Path::new(BACKUP_FILE), bytes);
    }

    /// Copies the data directory and the state stores of a stopped metadata node.
    ///
    /// # Panics
    /// A disk has faults.
    pub fn receive_directory(&self, node: &Self) {
        for file in node.device().files(Path::new(META_DIR)) {
            match disk::read_file(&node.device().inspect(), &file, u32::MAX.into()) {
                Ok(bytes) => self.receive_file(&file, &bytes),
                Err(error) => panic!("cannot read {}: {error}", file.display()),
            }
        }
        if let Some((own, theirs)) = self.stores().zip(node.stores()) {
            own.restore(&theirs.copy());
        }
    }

    /// Writes a file durably.
    ///
    /// # Panics
    /// The disk has faults.
    pub fn receive_file(&self, file: &Path, bytes: &[u8]) {
        let disk = self.device().boot();
        let created = disk::Disk::create_dir_all(&disk, file.parent().unwrap_or(file));
        let written = created.and_then(|()| disk::replace_file(&disk, file, bytes));
        written.unwrap_or_else(|error| panic!("cannot write {}: {error}", file.display()));
    }

    /// The segments of a metadata node's log.
    pub fn log_segments(&self) -> Vec<PathBuf> {
        let mut files = self.device().files(Path::new(META_DIR));
        files.retain(|file| file.extension().is_some_and(|extension| extension == "wal"));
        files
    }

    /// The snapshots of all incarnations of a partition, which is named like its state store.
    pub fn snapshot_files(&self, partition: &str) -> Vec<PathBuf> {
        let mut files = self.device().files(&Path::new(META_DIR).join("snapshots"));
        files.retain(|file| {
            file.iter().any(|name| name.to_string_lossy().split('-').next() == Some(partition))
        });
        files
    }

    /// Destroys a volume, and adds an empty one at a new path for the next process.
    pub fn replace_volume(&self, lost: &Path, observer: &Observer) {
        let Role::Chunk { volumes } = &self.0.role else { return };
        let mut volumes = volumes.lock();
        let Some(volume_path) = volumes.iter_mut().find(|volume| *volume == lost) else { return };
        self.device().lose(lost);
        volume_path.as_mut_os_string().push("-anew");
        observer.add_volume(self.name(), self.device().clone(), volume_path.clone());
    }

    /// Applies a crash to the disk and the state stores. A power cut also loses the disk's unsynced data.
    pub fn crash(&self, loses_power: bool) {
        match loses_power {
            true => self.0.device.lose_power(),
            false => self.0.device.kill(),
        }
        if let Some(stores) = self.stores() {
            stores.crash(&mut self.0.rng.lock());
        }
    }
}
