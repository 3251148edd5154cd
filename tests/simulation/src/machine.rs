//! The machines of a simulated cluster: the data that outlives their processes.

mod daemons;

use crate::{
    disk::{DiskCopy, Platter},
    network::Flakiness,
    observer::Observer,
    random::Rng,
    small::{settings::Settings, stragglers::Stragglers},
    stores::{SimStores, StoresCopy},
};
use model::{Method, Policy};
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

/// When simulations begin, in seconds since 1970.
pub const EPOCH_SECONDS: u64 = 1_800_000_000;

/// A time after the end of every simulation, and before that of every default retention.
pub const HORIZON_SECONDS: u64 = EPOCH_SECONDS + 12 * 3600;

/// Where metadata nodes keep everything.
const META_DIR: &str = "/meta";

/// Where a node finds the backup that it is restored from.
const BACKUP_FILE: &str = "/saved/backup";

/// The data of a machine at one moment.
pub struct MachineCopy {
    disk: DiskCopy,
    stores: StoresCopy,
}

/// The parts of a cluster that every machine knows.
#[derive(Clone)]
pub struct Site {
    /// The observer that checks the invariants.
    pub observer: Observer,
    /// How the machines reach each other.
    pub connector: Arc<dyn Connect>,
    /// How soon clients' connections break.
    pub flakiness: Flakiness,
    /// Whether the scenario is [dense](crate::run::Options::dense).
    pub dense: bool,
    /// Whether the cluster lives for [months](crate::run::Options::months).
    pub ages: bool,
    /// The settings for small contents.
    pub small: Settings,
    /// The PUTs that are held back.
    pub stragglers: Stragglers,
    /// The addresses of the metadata nodes.
    pub metas: Vec<String>,
    /// Those of the nodes that a new one joins.
    pub join: Vec<String>,
    /// Metadata nodes that may be switched off, as an operator was told.
    pub gone: Arc<Mutex<Vec<String>>>,
    /// The addresses of the gateways.
    pub gateways: Vec<String>,
    /// Machines whose process has ended by itself.
    pub ended: Arc<Mutex<Vec<String>>>,
    /// Clients, which live for as long as the simulation: the connections of one are closed in
    /// the order of a hash table, and no seed says which that is.
    pub clients: Arc<Mutex<Vec<client::Client>>>,
}

impl Site {
    /// The keys of the cluster.
    pub fn keys() -> Keys {
        Secret::new([7; 32]).keys()
    }

    /// The key that daemons show.
    pub fn key() -> AccessKey {
        Self::keys().daemon
    }

    /// Runs a process for as long as it lives: nothing that it leaves behind runs on.
    async fn live(
        self,
        machine: String,
        process: impl Future<Output = Result<(), Box<dyn Display>>>,
    ) {
        self.observer.note(format_args!("{machine} starts"));
        let ended = match process.await {
            Ok(()) => "it is over".to_owned(),
            Err(error) => error.to_string(),
        };
        self.observer.note(format_args!("{machine} ends: {ended}"));
        self.ended.lock().push(machine);
        pending::<()>().await;
    }
}

/// The policies of simulated clusters: narrow, and with metachunks so short that small objects
/// have several.
pub fn policies() -> Vec<Policy> {
    let policy = |name: &str, method| Policy::new(name, method).ok();
    let code = policy("EC22", Method::Erasure { data: 2, parity: 2 });
    let code = code.map(|policy| Policy { chunk_blocks: 1, ..policy });
    let copies = policy("COPIES3", Method::Copies { copies: 3 });
    code.into_iter().chain(copies.map(|policy| Policy { chunk_blocks: 2, ..policy })).collect()
}

/// A clock that runs with the simulation, and jumps when it is told to.
#[derive(Clone)]
pub struct Clock {
    observer: Observer,
    ahead_micros: Arc<AtomicI64>,
}

impl Clock {
    fn new(observer: Observer) -> Self {
        Self { observer, ahead_micros: Arc::default() }
    }

    /// Sets how far it is ahead of the others.
    pub fn set_ahead(&self, micros: i64) {
        self.ahead_micros.store(micros, Ordering::Relaxed);
    }

    /// Sets it forward.
    pub fn advance(&self, by: Duration) {
        self.ahead_micros.fetch_add(by.as_micros() as i64, Ordering::Relaxed);
    }

    /// Its time, in microseconds since 1970.
    pub fn micros(&self) -> u64 {
        let elapsed = turmoil::sim_elapsed().map(|elapsed| elapsed.as_micros() as u64);
        let now = EPOCH_SECONDS * 1_000_000 + elapsed.unwrap_or_else(|| self.observer.now());
        now.saturating_add_signed(self.ahead_micros.load(Ordering::Relaxed))
    }
}

/// The role of a machine.
pub enum Role {
    /// It serves metadata.
    Meta {
        /// Its state stores.
        stores: SimStores,
    },
    /// It serves chunks.
    Chunk {
        /// The directories of its volumes.
        volumes: Mutex<Vec<PathBuf>>,
    },
    /// It serves Swift's API, and keeps nothing.
    Gateway,
}

/// A machine, whether or not its process runs. Cheap to clone.
#[derive(Clone)]
pub struct Machine(Arc<Inner>);

struct Inner {
    name: String,
    platter: Platter,
    clock: Clock,
    role: Role,
    rng: Mutex<Rng>,
}

impl Machine {
    /// A machine that serves metadata.
    pub fn meta(name: &str, rng: &Rng, observer: &Observer) -> Self {
        let stores = SimStores::new(name, observer.clone());
        Self::new(name, rng, observer, Role::Meta { stores })
    }

    /// A machine with so many volumes.
    pub fn chunk(name: &str, volumes: u64, rng: &Rng, observer: &Observer) -> Self {
        let volumes: Vec<_> = (0..volumes).map(|n| PathBuf::from(format!("/volume-{n}"))).collect();
        let machine = Self::new(name, rng, observer, Role::Chunk { volumes: Mutex::new(volumes) });
        for root in machine.volumes() {
            observer.add_volume(name, machine.platter().clone(), root);
        }
        machine
    }

    /// A machine with a gateway.
    pub fn gateway(name: &str, rng: &Rng, observer: &Observer) -> Self {
        Self::new(name, rng, observer, Role::Gateway)
    }

    /// Whether it is a gateway's.
    pub fn is_gateway(&self) -> bool {
        matches!(self.0.role, Role::Gateway)
    }

    fn new(name: &str, rng: &Rng, observer: &Observer, role: Role) -> Self {
        let rng = rng.fork(name);
        Self(Arc::new(Inner {
            name: name.to_owned(),
            platter: Platter::new(name, rng.fork("disk"), observer.clone()),
            clock: Clock::new(observer.clone()),
            role,
            rng: Mutex::new(rng),
        }))
    }

    /// Its name, which is also its host's.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Its disk.
    pub fn platter(&self) -> &Platter {
        &self.0.platter
    }

    /// Its clock.
    pub fn clock(&self) -> &Clock {
        &self.0.clock
    }

    /// Its state stores, if it serves metadata.
    pub fn stores(&self) -> Option<&SimStores> {
        match &self.0.role {
            Role::Meta { stores } => Some(stores),
            Role::Chunk { .. } | Role::Gateway => None,
        }
    }

    /// Its volumes.
    pub fn volumes(&self) -> Vec<PathBuf> {
        match &self.0.role {
            Role::Meta { .. } | Role::Gateway => Vec::new(),
            Role::Chunk { volumes } => volumes.lock().clone(),
        }
    }

    /// Copies what a machine keeps: all of a data directory.
    pub fn copy(&self) -> MachineCopy {
        let stores = self.stores().map(SimStores::copy).unwrap_or_default();
        MachineCopy { disk: self.platter().copy(), stores }
    }

    /// Puts a machine back to a copy. Its process does not run.
    pub fn restore(&self, copy: &MachineCopy) {
        self.platter().restore(&copy.disk);
        if let Some(stores) = self.stores() {
            stores.restore(&copy.stores);
        }
    }

    /// Empties the data directory of a metadata node. Its process does not run.
    pub fn wipe(&self) {
        self.platter().lose(Path::new(META_DIR));
        if let Some(stores) = self.stores() {
            stores.restore(&StoresCopy::default());
        }
    }

    /// Gives a new metadata node a backup.
    ///
    /// # Panics
    /// Its disk has faults.
    pub fn receive_backup(&self, bytes: &[u8]) {
        let (disk, file) = (self.platter().boot(), Path::new(BACKUP_FILE));
        let made = ::disk::Disk::create_dir_all(&disk, file.parent().unwrap_or(file));
        let written = made.and_then(|()| ::disk::replace_file(&disk, file, bytes));
        written.unwrap_or_else(|error| panic!("a new disk takes no backup: {error}"));
    }

    /// The segments of a metadata node's log.
    pub fn log_segments(&self) -> Vec<PathBuf> {
        let mut files = self.platter().files(Path::new(META_DIR));
        files.retain(|file| file.extension().is_some_and(|extension| extension == "wal"));
        files
    }

    /// A volume is gone for good. An empty one is put beside its place, for the next process.
    pub fn replace_volume(&self, lost: &Path, observer: &Observer) {
        let Role::Chunk { volumes } = &self.0.role else { return };
        let mut volumes = volumes.lock();
        let Some(place) = volumes.iter_mut().find(|volume| *volume == lost) else { return };
        self.platter().lose(lost);
        place.as_mut_os_string().push("-anew");
        observer.add_volume(self.name(), self.platter().clone(), place.clone());
    }

    /// Applies a crash to the data that outlives the process: without power, the data in memory is
    /// lost.
    pub fn crash(&self, power: bool) {
        match power {
            true => self.0.platter.lose_power(),
            false => self.0.platter.kill(),
        }
        if let Some(stores) = self.stores() {
            stores.crash(&mut self.0.rng.lock());
        }
    }
}
