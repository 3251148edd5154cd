//! A metadata node: its replicas, the state that they share, and their start.

use crate::{
    Config, Error,
    backlog::Backlog,
    circle::Circle,
    identity::Identity,
    keys::KeyChecker,
    packs::Packs,
    partition::{Partition, Replica},
    peers::Peers,
    policies::PoliciesInUse,
    raft::{LogStore, Machine, Network, Raft, SnapshotDir, with_seed},
    reached::Reached,
    registry::Registry,
    room::Room,
    standing::Standing,
    witness::Boot,
    worker::{Board, repair::Repairs},
};
use disk::Disk;
use model::{AccountName, ContainerId, NodeId, PartitionId, Slot};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use store::Store;
use tokio::sync::{mpsc, watch};
use transport::{Connect, Gate, Keys};
use wal::Wal;

/// The clock, in microseconds since 1970.
pub type Clock = Arc<dyn Fn() -> u64 + Send + Sync>;
/// Fills a buffer with random bytes.
pub type Random = Arc<dyn Fn(&mut [u8]) + Send + Sync>;

/// The clock, disks, connections and stores that a node uses: production and simulation bring their
/// own.
#[derive(Clone)]
pub struct Seams {
    /// Where files are.
    pub disk: Arc<dyn Disk>,
    /// How other nodes and chunk servers are reached.
    pub connector: Arc<dyn Connect>,
    /// The clock, in microseconds since 1970.
    pub clock: Clock,
    /// Fills a buffer with random bytes.
    pub random: Random,
    /// Opens the state store of each partition of a data directory.
    pub stores: Arc<dyn OpenStores>,
}

impl Seams {
    /// `N` random bytes.
    pub fn bytes<const N: usize>(&self) -> [u8; N] {
        let mut bytes = [0; N];
        (self.random)(&mut bytes);
        bytes
    }
}

/// Opens state stores.
pub trait OpenStores: Send + Sync + 'static {
    /// The stores in `dir`, created if it is missing; `dir` is left alone if it cannot be opened.
    fn open(&self, dir: &std::path::Path) -> Result<Arc<dyn PartitionStores>, store::Error>;
}

/// The state stores of a data directory.
pub trait PartitionStores: Send + Sync + 'static {
    /// The store of one partition, empty if it is new.
    fn partition(&self, name: &str) -> Result<Arc<dyn Store>, store::Error>;
}

/// Recent log entries kept in memory, for followers and the state machine, which are about to read
/// them.
const LOG_CACHE_BYTES: usize = 16 * 1024 * 1024;

/// How long after a leader's last message its followers vote for nobody else.
pub(crate) const LEASE: Duration = Duration::from_millis(1500);

/// A metadata node. Cheap to clone.
#[derive(Clone)]
pub struct Node(pub(crate) Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) config: Config,
    pub(crate) seams: Seams,
    pub(crate) identity: Mutex<Identity>,
    pub(crate) id: NodeId,
    pub(crate) partitions: BTreeMap<PartitionId, Partition>,
    pub(crate) snapshots: BTreeMap<PartitionId, SnapshotDir>,
    pub(crate) peers: Arc<Peers>,
    /// Whether this node may take part, and its memory of its peers.
    pub(crate) standing: Arc<Standing>,
    /// The newest circle that a peer told of.
    pub(crate) heard_circle: Mutex<Circle>,
    /// Whether a task tells the peers that this node takes part.
    pub(crate) is_telling: AtomicBool,
    /// Whether they said that it is no member any more.
    pub(crate) is_removed: AtomicBool,
    pub(crate) registry: Registry,
    pub(crate) keys: Keys,
    pub(crate) key_checker: KeyChecker,
    pub(crate) packs: Packs,
    pub(crate) repairs: Repairs,
    pub(crate) board: Board,
    pub(crate) backlog: Backlog,
    pub(crate) policies: PoliciesInUse,
    /// For each partition, a log time before which no job is due.
    pub(crate) first_due: Mutex<BTreeMap<PartitionId, u64>>,
    pub(crate) wal: Wal,
    pub(crate) room: Arc<Room>,
    pub(crate) fatal: mpsc::UnboundedSender<Error>,
}

impl Node {
    /// Opens the data directory and starts its replicas. The receiver yields what ends the
    /// node: an error of the log or of a replica, after which the process must end too.
    pub async fn open(
        config: Config,
        seams: Seams,
        keys: Keys,
    ) -> Result<(Self, mpsc::UnboundedReceiver<Error>), Error> {
        let data_dir = config.data_dir.clone();
        Self::open_replicas(config, seams, keys).await.map_err(|error| error.or_full(&data_dir))
    }

    async fn open_replicas(
        config: Config,
        seams: Seams,
        keys: Keys,
    ) -> Result<(Self, mpsc::UnboundedReceiver<Error>), Error> {
        let identity = Identity::load(&*seams.disk, &config.data_dir, config.partitions)?;
        if let Some(why) = identity.as_ref().and_then(|i| i.quarantined.clone()) {
            return Err(Error::Quarantined { path: config.data_dir, why });
        }
        let wal = open_log(&config, &seams).await?;
        let (identity, boot) = begin_boot(identity, &config, &seams, &wal)?;
        let standing = Standing::new(identity.id.0, boot, wal.clone(), seams.clock.clone());
        let standing = Arc::new(
            standing.map_err(|why| Error::Identity { path: config.data_dir.clone(), why })?,
        );
        let room =
            Room::new(identity.id, config.data_dir.clone(), config.reserve_bytes, wal.clone());
        let room = Arc::new(room);
        let stores = open_stores(&seams, &config)?;
        let peers = Arc::new(Peers::new(seams.connector.clone(), keys.daemon.clone()));

        let mut opening = Opening {
            config: &config,
            seams: &seams,
            wal: &wal,
            peers: &peers,
            standing: &standing,
            room: &room,
            id: identity.id,
            partitions: BTreeMap::new(),
            snapshots: BTreeMap::new(),
        };
        for number in 0..=identity.partitions {
            opening.replica(PartitionId(number), &*stores).await?;
        }
        let Opening { partitions, snapshots, .. } = opening;
        let directory = &partitions[&PartitionId::DIRECTORY];
        let registry = Registry::new(directory.store().clone(), directory.applied(), &config);
        let (fatal, failed) = mpsc::unbounded_channel();
        let node = Self(Arc::new(Inner {
            id: identity.id,
            identity: Mutex::new(identity),
            key_checker: KeyChecker::new(seams.bytes()),
            keys,
            packs: Packs::default(),
            repairs: Repairs::new(config.repairs_at_once),
            board: Board::default(),
            policies: PoliciesInUse::default(),
            backlog: Backlog::default(),
            heard_circle: Mutex::default(),
            is_telling: AtomicBool::new(false),
            is_removed: AtomicBool::new(false),
            first_due: Mutex::default(),
            config,
            seams,
            partitions,
            snapshots,
            peers,
            standing,
            registry,
            wal,
            room,
            fatal,
        }));
        node.watch_for_failures();
        node.0.standing.keep_to(&node.circle());
        if node.is_alone() {
            node.0.standing.found_at(node.0.id.0, &node.0.config.address);
            node.take_part()?;
        }
        Ok((node, failed))
    }

    /// Changes the record of the data directory, durably; one change at a time.
    pub(crate) fn record(&self, change: impl FnOnce(&mut Identity)) -> Result<(), Error> {
        let mut identity = self.0.identity.lock();
        change(&mut identity);
        identity.save(&*self.0.seams.disk, &self.0.config.data_dir)
    }

    /// Its id.
    pub fn id(&self) -> NodeId {
        self.0.id
    }

    /// The replica of a partition here.
    pub(crate) fn partition(&self, id: PartitionId) -> Result<&Partition, model::Error> {
        self.0.partitions.get(&id).ok_or_else(|| {
            model::Error::not_found(
                model::Subject::Partition,
                format!("node {} has no replica of partition {id}", self.0.id),
            )
        })
    }

    /// The directory's replica here.
    pub(crate) fn directory(&self) -> &Partition {
        &self.0.partitions[&PartitionId::DIRECTORY]
    }

    /// The partition that keeps a slot.
    pub(crate) fn of_slot(&self, slot: Slot) -> Result<&Partition, model::Error> {
        self.partition(self.0.registry.logged()?.slots.partition_of(slot))
    }

    /// The partition that keeps a container.
    pub(crate) fn of_container(&self, id: &ContainerId) -> Result<&Partition, model::Error> {
        self.of_slot(id.slot())
    }

    /// The partition that keeps an account.
    pub(crate) fn of_account(&self, name: &AccountName) -> Result<&Partition, model::Error> {
        self.of_slot(name.slot())
    }

    /// The clock, in microseconds since 1970.
    pub(crate) fn now(&self) -> u64 {
        (self.0.seams.clock)()
    }

    /// The cluster's time, in microseconds since 1970: that of the directory's leader. Tokens and
    /// capabilities expire by it, and daemons with wrong clocks are told it. None until this node
    /// leads the directory or has heard its leader.
    pub fn cluster_time(&self) -> Option<u64> {
        match self.directory().leads() {
            true => Some(self.0.standing.time_as_leader()),
            false => self.0.standing.time_as_follower(),
        }
    }

    /// The cluster's time, or this node's clock while that is not known.
    pub(crate) fn time(&self) -> u64 {
        self.cluster_time().unwrap_or_else(|| self.now())
    }

    /// When a token or a capability expires that is given now, in seconds since 1970.
    pub(crate) fn expiry(&self, lifetime: Duration) -> u64 {
        (self.time() / 1_000_000).saturating_add(lifetime.as_secs())
    }

    /// The gate that tells the callers of this node apart.
    pub fn gate(&self) -> Gate {
        let node = self.clone();
        // Before it is admitted, it can tell an operator why only if it takes a token.
        let time = move || match node.0.standing.admitted() {
            true => node.cluster_time(),
            false => Some(node.time()),
        };
        Gate::new(&self.0.keys, Arc::new(move || Some(time()? / 1_000_000)))
    }

    /// The time that names are minted from, in a partition with this log time.
    ///
    /// # Errors
    /// The clock is not to be gone by.
    pub(crate) fn mint_time(&self, log_time: u64) -> Result<u64, model::Error> {
        self.0.standing.check_clock()?;
        Ok(log_time.max(self.now()))
    }

    /// A node whose clock is off leaves it to others to lead.
    pub(crate) fn look_at_clock(&self) {
        if self.0.standing.look_at_clock().is_some() {
            self.lead_or_stand_aside();
        }
    }

    /// Lets the replicas of this node be elected and keep their lead, or has them leave it to others.
    pub(crate) fn lead_or_stand_aside(&self) {
        for partition in self.0.partitions.values() {
            let (consensus, leads) = (partition.raft().runtime_config(), !partition.stands_aside());
            consensus.elect(leads && self.0.standing.admitted());
            consensus.heartbeat(leads);
        }
    }

    /// Whether this node is the only metadata node, learners included.
    pub fn is_single(&self) -> bool {
        self.circle().nodes.len() == 1
    }

    /// Whether this node leads the directory of a cluster that has backups, and is not being recovered.
    pub fn makes_backups(&self) -> bool {
        let directory = self.directory();
        directory.leads()
            && directory.level() >= state::MEMBERS_LEVEL
            && directory.recovery().is_none()
    }

    /// The time between a worker's passes.
    pub fn period(&self, worker: model::Worker) -> Duration {
        Duration::from_micros(self.0.registry.settings().period_micros(worker))
    }

    /// When the cluster was last restored, in microseconds since 1970; 0 if it never was.
    pub fn restored(&self) -> Result<u64, model::Error> {
        Ok(self.0.registry.era()? * 1_000_000)
    }

    /// Waits until a replica here has applied everything that was acknowledged before the call.
    pub(crate) async fn catch_up(&self, partition: &Partition) -> Result<(), model::Error> {
        let index = match partition.leads() {
            true => partition.read_index().await?,
            false => self.read_index_of_leader(partition).await?,
        };
        let mut applied = partition.applied();
        match tokio::time::timeout(crate::partition::DEADLINE, applied.wait_for(|it| *it >= index))
            .await
        {
            Ok(Ok(_)) => Ok(()),
            _ => Err(model::Error::unavailable(format!(
                "node {} lags in partition {}",
                self.0.id,
                partition.id()
            ))),
        }
    }

    /// Asks the node that is thought to lead a partition.
    pub(crate) async fn read_index_of_leader(
        &self,
        partition: &Partition,
    ) -> Result<u64, model::Error> {
        let none =
            || model::Error::unavailable(format!("partition {} has no leader", partition.id()));
        let mut leader = self.0.peers.get(&partition.leader_address().ok_or_else(none)?)?;
        let answer =
            leader.read_index(proto::v1::ReadIndexRequest { partition: partition.id().0 }).await;
        Ok(answer.map_err(|status| proto::from_status(&status))?.into_inner().index)
    }

    /// Whether space is so short that only deletes are taken: on this node's disk, or on volumes.
    pub(crate) fn is_full(&self) -> bool {
        let full = || self.0.registry.map().is_ok_and(|map| map.is_full());
        self.0.room.is_low() || full()
    }

    /// Why this node cannot serve, apart from problems of its partitions.
    pub(crate) fn trouble(&self) -> Option<String> {
        if !self.0.standing.admitted() {
            return Some("the other metadata nodes have not admitted this one yet".to_owned());
        }
        if self.0.is_removed.load(Ordering::Acquire) {
            return Some("this metadata node is no member any more".to_owned());
        }
        self.0.standing.clock_off().map(|off| off.to_string())
    }

    /// Whether this node can serve: the cluster exists and every partition has a leader.
    pub fn ready(&self) -> Result<(), String> {
        if let Some(why) = self.trouble() {
            return Err(why);
        }
        if self.0.standing.hang().is_on() {
            return Err("its disk hangs: a write to the log does not end".to_owned());
        }
        self.0.registry.logged().map_err(|e| e.message)?;
        let leaderless = |p: &&Partition| p.metrics().current_leader.is_none();
        match self.0.partitions.values().filter(leaderless).count() {
            0 => Ok(()),
            n => Err(format!("{n} partitions have no leader")),
        }
    }

    /// Ends its replicas and its log, in order.
    pub async fn close(&self) {
        for partition in self.0.partitions.values() {
            if let Err(error) = partition.raft().shutdown().await {
                tracing::warn!(partition = %partition.id(), %error, "a replica did not end well");
            }
        }
        for partition in self.0.partitions.values() {
            if let Err(error) = partition.store().sync() {
                tracing::warn!(partition = %partition.id(), %error, "a state store is not synced");
            }
        }
        if let Err(error) = self.0.wal.close().await {
            tracing::warn!(%error, "the log did not end well");
        }
    }

    /// Any failure of the log or of a replica ends the node, because its later answers could not be
    /// trusted.
    fn watch_for_failures(&self) {
        let (wal, fatal) = (self.0.wal.clone(), self.0.fatal.clone());
        let data_dir = self.0.config.data_dir.clone();
        tokio::spawn(async move {
            let source = wal.failed().await;
            let error = Error::Log { path: data_dir.join("log"), source };
            let _ = fatal.send(error.or_full(&data_dir));
        });
        let mut outdated = self.0.standing.outdated();
        let (path, fatal) = (self.0.config.data_dir.clone(), self.0.fatal.clone());
        tokio::spawn(async move {
            let why = outdated.wait_for(Option::is_some).await.map(|why| why.clone());
            if let Ok(Some(why)) = why {
                let _ = fatal.send(Error::Quarantined { path, why });
            }
        });
        for partition in self.0.partitions.values() {
            let mut metrics = partition.raft().metrics();
            let (id, fatal) = (partition.id(), self.0.fatal.clone());
            let data_dir = self.0.config.data_dir.clone();
            tokio::spawn(async move {
                let stopped = metrics.wait_for(|m| m.running_state.is_err()).await;
                let why = match stopped.map(|m| m.running_state.clone()) {
                    Ok(Ok(()) | Err(openraft::error::Fatal::Stopped)) => return,
                    Ok(Err(why)) => why.to_string(),
                    // A panic drops the sender of the metrics.
                    Err(_) => "its consensus panicked".to_owned(),
                };
                let error = Error::Partition { partition: id, why };
                let _ = fatal.send(error.or_full(&data_dir));
            });
        }
    }
}

/// Opens the log of a data directory.
pub(crate) async fn open_log(config: &Config, seams: &Seams) -> Result<Wal, Error> {
    let path = config.data_dir.join("log");
    let log_config = wal::Config {
        segment_bytes: config.log_segment_bytes,
        reserve_bytes: config.reserve_bytes,
        cache_bytes: LOG_CACHE_BYTES,
        // The log also holds data of users: no payload of theirs may pass for a frame.
        salt: u64::from_le_bytes(seams.bytes()),
        ..wal::Config::default()
    };
    let opened = Wal::open(seams.disk.clone(), path.clone(), log_config).await;
    opened.map_err(|source| Error::Log { path, source: source.into() })
}

/// Writes down that the node starts, and refuses a directory of which parts are gone.
fn begin_boot(
    identity: Option<Identity>,
    config: &Config,
    seams: &Seams,
    wal: &Wal,
) -> Result<(Identity, Boot), Error> {
    let empty = wal.groups().is_empty();
    let before = identity.as_ref().and_then(|i| i.boot.as_ref()).map_or(0, |boot| boot.found);
    // Votes and acknowledged entries were in what is gone: without them this would be another
    // node under the old one's name.
    let gone = match &identity {
        Some(identity) if identity.cluster.is_some() && empty => {
            Some("the node belongs to a cluster, and its log is gone: put the directory `log` back")
        }
        None if !empty => {
            Some("there is a log, and the record `node.json` of whose it is is gone: put it back")
        }
        Some(_) if wal.found() < before => {
            Some("its log ends before where it began to run the last time: put the newest one back")
        }
        _ => None,
    };
    if let Some(gone) = gone {
        return Err(Error::Identity {
            path: config.data_dir.clone(),
            why: format!("{gone}; without it this node cannot come back, so keep what is left"),
        });
    }
    let random = || u64::from_le_bytes(seams.bytes());
    let mut identity =
        identity.unwrap_or_else(|| Identity::new(NodeId(random().max(1)), config.partitions));
    identity.joining |=
        identity.cluster.is_none() && identity.founding.is_none() && !config.join.is_empty();
    let boot = identity.begin_boot(random(), wal.found());
    identity.save(&*seams.disk, &config.data_dir)?;
    Ok((identity, boot))
}

/// A state store that will not open is set aside: snapshots and the log bring back what it had.
pub(crate) fn open_stores(
    seams: &Seams,
    config: &Config,
) -> Result<Arc<dyn PartitionStores>, Error> {
    let dir = config.data_dir.join("state");
    let error = match seams.stores.open(&dir) {
        Ok(stores) => return Ok(stores),
        Err(error @ store::Error::Open { .. }) => error,
        Err(error) => return Err(error.into()),
    };
    let aside: PathBuf = config.data_dir.join(format!("state.damaged-{}", (seams.clock)()));
    tracing::error!(
        %error, aside = %aside.display(),
        "the state store does not open: it is set aside and rebuilt from snapshots and the log"
    );
    seams
        .disk
        .rename(&dir, &aside)
        .and_then(|()| seams.disk.sync_dir(&config.data_dir))
        .map_err(|source| Error::Io { action: "set aside", path: dir.clone(), source })?;
    Ok(seams.stores.open(&dir)?)
}

struct Opening<'a> {
    config: &'a Config,
    seams: &'a Seams,
    wal: &'a Wal,
    peers: &'a Arc<Peers>,
    standing: &'a Arc<Standing>,
    room: &'a Arc<Room>,
    id: NodeId,
    partitions: BTreeMap<PartitionId, Partition>,
    snapshots: BTreeMap<PartitionId, SnapshotDir>,
}

impl Opening<'_> {
    async fn replica(
        &mut self,
        id: PartitionId,
        stores: &dyn PartitionStores,
    ) -> Result<(), Error> {
        let name = format!("p{id}");
        let store = stores.partition(&name)?;
        let dir = self.config.data_dir.join("snapshots").join(&name);
        let io = |source| Error::Io { action: "open", path: dir.clone(), source };
        let disk = self.seams.disk.clone();
        let snapshots = SnapshotDir::open(disk.clone(), dir.clone()).map_err(io)?;
        let (changed, applied) = watch::channel(0);
        let reached = Arc::<Reached>::default();
        let purged = self.wal.purged(id.0).map(|(index, _)| index);
        let opened_at = self.wal.bounds(id.0).map_or(purged.unwrap_or(0), |(_, last)| last);
        let log = LogStore::new(self.id.0, id.0, self.wal.clone());
        let mut machine = Machine::open(
            id,
            disk,
            store.clone(),
            snapshots.clone(),
            log.clone(),
            changed,
            reached.clone(),
        )
        .map_err(io)?;
        machine.reach_snapshot().await.map_err(io)?;
        let failed = |why: String| Error::Partition { partition: id, why };
        let opening = Raft::new(
            self.id.0,
            consensus_config(id).map_err(failed)?,
            Network::new(id, self.peers.clone(), self.standing.clone()),
            log,
            machine,
        );
        let seed = u64::from_le_bytes(self.seams.bytes());
        let raft = with_seed(seed, opening).await.map_err(|e| failed(e.to_string()))?;
        // Its metrics say who the members are only when it has begun to run.
        raft.is_initialized().await.map_err(|e| failed(e.to_string()))?;
        elect_at_once_if_alone(&raft, self.id.0).await.map_err(failed)?;
        self.snapshots.insert(id, snapshots);
        let replica = Replica { raft, store, applied, opened_at, reached };
        let (standing, room) = (self.standing.clone(), self.room.clone());
        let partition = Partition::new(id, self.id.0, replica, standing, room);
        self.partitions.insert(id, partition);
        Ok(())
    }
}

/// A group of one needs no election time-out to know that nobody else leads.
async fn elect_at_once_if_alone(raft: &Raft, id: u64) -> Result<(), String> {
    let alone = {
        let metrics = raft.metrics();
        let voters: Vec<_> = metrics.borrow().membership_config.voter_ids().collect();
        voters == [id]
    };
    if alone { raft.trigger().elect().await.map_err(|e| e.to_string()) } else { Ok(()) }
}

/// Time-outs that stay quiet on a busy machine and still replace a dead leader within seconds.
fn consensus_config(id: PartitionId) -> Result<Arc<openraft::Config>, String> {
    let config = openraft::Config {
        // Not before the node's peers have admitted it.
        enable_elect: false,
        cluster_name: format!("partition-{id}"),
        heartbeat_interval: 300,
        // A silent leader is replaced after the sum of both, and one that is known to be gone after the
        // second (`worker::members::succession`).
        election_timeout_min: 1400,
        election_timeout_max: LEASE.as_millis() as u64,
        max_payload_entries: 64,
        // Snapshots and cuts of the log are the snapshot worker's business: it goes by bytes,
        // and keeps the log that is not yet behind two snapshots.
        snapshot_policy: openraft::SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        ..openraft::Config::default()
    };
    config.validate().map(Arc::new).map_err(|e| e.to_string())
}
