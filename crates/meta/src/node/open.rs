//! Opening and closing a node.
//!
//! A start loads the node's identity (`node.json`), opens the log, records a new *boot* (one run of the node), and
//! opens the state stores and the replicas. The node takes part in Raft only once its peers have *admitted* that boot,
//! which shows that the data directory is no older copy. A sole voter takes part at once. A data directory that the
//! peers have rejected for good is *quarantined*.

use super::{
    Node, NodeState,
    backlog::InlineBacklog,
    key_checker::KeyChecker,
    packer::PackerSlot,
    policies::PoliciesInUse,
    registry::ClusterRegistry,
    replica::ReplicaOpener,
    replicas::ReplicaTable,
    reports::Reports,
    worker_state::{RepairState, WorkerState},
};
use crate::{
    Config, Error,
    consensus::partition::Partition,
    peers::{admission_state::AdmissionState, connections::PeerConnections},
    seams::{PartitionStores, Seams},
    storage::{
        boot_records::Boot,
        copies::CopyGate,
        free_space::{Ballast, SpaceMonitor},
        identity::NodeIdentity,
        replica_record::snapshot_dir,
    },
};
use boxed::boxed;
use model::{NodeId, PartitionId, SetId};
use openraft::{async_runtime::WatchReceiver, errors::Fatal};
use parking_lot::Mutex;
use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};
use tokio::sync::mpsc;
use transport::Keys;
use wal::Wal;

/// Recent log entries kept in memory, for followers and the state machine, which are about to read
/// them. A node with a small metadata cache keeps down to a quarter of this.
const LOG_CACHE_BYTES: u64 = 16 * 1024 * 1024;

impl Node {
    /// Opens the data directory and starts its replicas. The receiver yields fatal errors of the log or a
    /// replica, after which the process must exit.
    #[boxed]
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
        let identity = NodeIdentity::load(&*seams.disk, &config.data_dir, config.partitions)?;
        if let Some(why) = identity.as_ref().and_then(|i| i.quarantined.clone()) {
            return Err(Error::Quarantined { path: config.data_dir, why });
        }
        let set = own_set(identity.as_ref(), &config)?;
        // The ballast is a set of files that the node deletes to gain space when its disk is full.
        let ballast = Ballast::open(&config, seams.disk.clone()).await;
        if identity.is_none() {
            create_directories(&config, &seams, set)?;
        }
        let wal = open_log(&config, &seams).await?;
        let (identity, boot) = begin_boot(identity, set, &config, &seams, &wal)?;
        let admission = AdmissionState::new(identity.id.0, boot, wal.clone(), seams.clock.clone());
        let admission = Arc::new(
            admission.map_err(|why| Error::Identity { path: config.data_dir.clone(), why })?,
        );
        let space = Arc::new(SpaceMonitor::new(identity.id, &config, wal.clone(), ballast.clone()));
        let copies = Arc::new(CopyGate::new(wal.clone()));
        let stores = open_stores(&seams, &config)?;
        if let Some(ballast) = ballast {
            stores.set_space_check(Box::new(move |bytes| ballast.make_space_for_sync(bytes)));
        }
        let peers = Arc::new(PeerConnections::new(seams.connector.clone(), keys.daemon.clone()));

        let opener = ReplicaOpener {
            config: &config,
            seams: &seams,
            wal: &wal,
            peers: &peers,
            admission: &admission,
            space: &space,
            copies: &copies,
            id: identity.id,
            set,
            stores: &*stores,
        };
        let directory = opener.open_replica(PartitionId::DIRECTORY, 0).await?;
        let partitions = ReplicaTable::new(directory.clone(), identity.partitions);
        for number in 1..=identity.partitions {
            if let Some(replica) = opener.resume(PartitionId(number)).await? {
                partitions.insert(replica);
            }
        }
        let registry =
            ClusterRegistry::new(directory.store().clone(), directory.watch_applied(), &config);
        let (fatal, fatal_errors) = mpsc::unbounded_channel();
        let node = Self {
            inner: Arc::new(NodeState {
                id: identity.id,
                identity: Mutex::new(identity),
                key_checker: KeyChecker::new(seams.random_bytes(), config.cache_bytes),
                logins: Default::default(),
                keys,
                packs: PackerSlot::default(),
                downloads: Default::default(),
                repairs: RepairState::new(config.repairs_at_once, config.adapts_repairs),
                workers: WorkerState::default(),
                long_reads: tokio::sync::Semaphore::new(config.scan_threads.max(1)),
                placements: Default::default(),
                policies: PoliciesInUse::default(),
                backlog: InlineBacklog::default(),
                ledgers: Default::default(),
                usage: Default::default(),
                foreign: Default::default(),
                activity: Default::default(),
                reports: Reports::open(seams.disk.clone(), &config.data_dir),
                started: tokio::time::Instant::now(),
                process_id: u64::from_le_bytes(seams.random_bytes()),
                received_peer_set: Mutex::default(),
                is_announcing: AtomicBool::new(false),
                former_members: Default::default(),
                is_closing: Arc::default(),
                failed_handovers: Mutex::default(),
                first_due: Mutex::default(),
                config,
                seams,
                set,
                partitions,
                stores,
                peers,
                admission,
                registry,
                wal,
                space,
                copies,
                fatal,
            }),
        };
        node.watch_for_failures();
        node.start_deciding_on_older_callers();
        node.admission.set_peers(&node.peer_set());
        if node.is_sole_voter() {
            node.admission.set_address(node.id.0, &node.config.address);
            node.start_participating()?;
        }
        node.start_following_directory();
        Ok((node, fatal_errors))
    }

    /// Shuts down the replicas, then the log.
    #[boxed]
    pub async fn close(&self) {
        self.is_closing.store(true, Ordering::Release);
        let _no_change_meanwhile = self.partitions.change_lock.lock().await;
        for partition in self.partitions.values() {
            if let Err(error) = partition.raft().shutdown().await {
                tracing::warn!(partition = %partition.id(), %error, "cannot shut down a replica cleanly");
            }
        }
        for partition in self.partitions.values() {
            if let Err(error) = partition.store().sync() {
                tracing::warn!(partition = %partition.id(), %error, "cannot sync a state store");
            }
        }
        if let Err(error) = self.wal.close().await {
            tracing::warn!(%error, "cannot close the log cleanly");
        }
    }

    /// Makes any failure of the log or a replica fatal, because later responses could not be trusted. The peers'
    /// permanent rejection of this boot is fatal too.
    fn watch_for_failures(&self) {
        let wal = self.wal.clone();
        let fatal = self.fatal.clone();
        let data_dir = self.config.data_dir.clone();
        tokio::spawn(async move {
            let source = wal.failed().await;
            let error = Error::Log { path: data_dir.join("log"), source };
            let _ = fatal.send(error.or_full(&data_dir));
        });
        let mut rejection = self.admission.watch_rejection();
        let path = self.config.data_dir.clone();
        let fatal = self.fatal.clone();
        tokio::spawn(async move {
            let why = rejection.wait_for(Option::is_some).await.map(|why| why.clone());
            if let Ok(Some(why)) = why {
                let _ = fatal.send(Error::Quarantined { path, why });
            }
        });
        for partition in self.partitions.values() {
            self.watch_for_failure_of(partition);
        }
    }

    pub(super) fn watch_for_failure_of(&self, partition: &Partition) {
        let is_discarded = partition.closed_flag();
        let mut metrics = partition.raft().metrics();
        let id = partition.id();
        let fatal = self.fatal.clone();
        let data_dir = self.config.data_dir.clone();
        let is_closing = self.is_closing.clone();
        tokio::spawn(async move {
            let stopped = metrics.wait_until(|m| m.running_state.is_err()).await;
            if is_discarded.load(Ordering::Acquire) {
                return;
            }
            let why = match stopped.map(|m| m.running_state) {
                // A plain stop is harmless only while the node closes: openraft also reports a failed task of the state
                // machine that way.
                Ok(Err(Fatal::Stopped)) if is_closing.load(Ordering::Acquire) => return,
                Ok(Ok(())) => return,
                Ok(Err(why)) => crate::error::stop_reason(&why),
                // A panic drops the sender of the metrics.
                Err(_) => "its Raft task panicked".to_owned(),
            };
            let error = Error::Partition { partition: id, why };
            let _ = fatal.send(error.or_full(&data_dir));
        });
    }
}

/// The node's replica set. Only a new node takes it from the configuration.
fn own_set(identity: Option<&NodeIdentity>, config: &Config) -> Result<SetId, Error> {
    let recorded = identity.map(|identity| identity.set);
    let set = config.set.or(recorded).unwrap_or(SetId::FIRST);
    if let Some(recorded) = recorded
        && recorded != set
    {
        let why = format!(
            "its node belongs to replica set {recorded}, but the configuration has set {set}; a \
             node cannot change its set, so set it back, or join with an empty directory"
        );
        return Err(Error::Identity { path: config.data_dir.clone(), why });
    }
    Ok(set)
}

/// Creates a new node's directories together, so that they share their syncs.
fn create_directories(config: &Config, seams: &Seams, set: SetId) -> Result<(), Error> {
    let dir = &config.data_dir;
    let snapshots = dir.join("snapshots");
    // A node of another set begins with only the directory, partition 0.
    let last_partition = if set == SetId::FIRST { config.partitions } else { 0 };
    let partitions: Vec<_> =
        (0..=last_partition).map(|number| snapshot_dir(dir, PartitionId(number), 0)).collect();
    disk::create_dirs(&*seams.disk, dir, &[dir.join("log"), snapshots.clone()])
        .and_then(|()| disk::create_dirs(&*seams.disk, &snapshots, &partitions))
        .map_err(|source| Error::Io { action: "create directories in", path: dir.clone(), source })
}

/// Opens the log of a data directory.
pub(crate) async fn open_log(config: &Config, seams: &Seams) -> Result<Wal, Error> {
    let path = config.data_dir.join("log");
    let log_config = wal::Config {
        segment_bytes: config.log_segment_bytes,
        reserve_bytes: config.reserve_bytes,
        cache_bytes: (config.cache_bytes / 2).clamp(LOG_CACHE_BYTES / 4, LOG_CACHE_BYTES) as usize,
        // The log also holds user data, which must never be mistaken for a frame.
        salt: u64::from_le_bytes(seams.random_bytes()),
        ..wal::Config::default()
    };
    let opened = Wal::open(seams.disk.clone(), path.clone(), log_config).await;
    opened.map_err(|source| Error::Log { path, source: source.into() })
}

/// Persists a new boot record. Rejects a data directory with missing parts.
fn begin_boot(
    identity: Option<NodeIdentity>,
    set: SetId,
    config: &Config,
    seams: &Seams,
    wal: &Wal,
) -> Result<(NodeIdentity, Boot), Error> {
    let is_log_empty = wal.groups().is_empty();
    // `found` is the log's last sequence number when that boot began.
    let sequence_at_last_start =
        identity.as_ref().and_then(|i| i.boot.as_ref()).map_or(0, |boot| boot.found);
    // The missing part held votes and acknowledged entries. Without them this would be a different
    // node under the old id.
    let missing_part = match &identity {
        Some(identity) if identity.cluster.is_some() && is_log_empty => Some(
            "the node belongs to a cluster, but its log is missing: restore the directory \
             `log`",
        ),
        None if !is_log_empty => {
            Some("it has a log, but `node.json` is missing: restore that file")
        }
        Some(_) if wal.recovered_sequence() < sequence_at_last_start => {
            Some("its log is shorter than at the last start: restore the newest log")
        }
        _ => None,
    };
    if let Some(missing_part) = missing_part {
        return Err(Error::Identity {
            path: config.data_dir.clone(),
            why: format!(
                "{missing_part}; this node cannot start without it, so keep the remaining files. {}",
                diagnosis::outage::unusable_directory_advice()
            ),
        });
    }
    let is_alone =
        config.join.is_empty() && config.peers.iter().all(|peer| *peer == config.address);
    // A new node without peers has nobody who could admit it.
    let needs_no_admission = identity.is_none() && is_alone;
    let random = || u64::from_le_bytes(seams.random_bytes());
    let mut identity =
        identity.unwrap_or_else(|| NodeIdentity::new(NodeId(random().max(1)), config.partitions));
    identity.set = set;
    // A node that neither belongs to a cluster nor has begun to found one joins the configured cluster.
    let has_no_cluster = identity.cluster.is_none() && identity.founding.is_none();
    if has_no_cluster && !config.join.is_empty() {
        identity.joining = true;
    }
    let boot = identity.begin_boot(random(), wal.recovered_sequence());
    if needs_no_admission {
        identity.set_admitted();
    }
    identity.save(&*seams.disk, &config.data_dir)?;
    Ok((identity, boot))
}

/// Opens the state stores. If that fails, they are moved aside, and rebuilt from the snapshots and the log.
pub(crate) fn open_stores(
    seams: &Seams,
    config: &Config,
) -> Result<Arc<dyn PartitionStores>, Error> {
    let dir = config.data_dir.join("state");
    let error = match seams.stores.open(&dir) {
        Ok(stores) => return Ok(stores),
        Err(error @ kvstore::Error::Open { .. }) => error,
        Err(error) => return Err(error.into()),
    };
    let aside: PathBuf = config.data_dir.join(format!("state.damaged-{}", (seams.clock)()));
    tracing::error!(
        %error, aside = %aside.display(),
        "cannot open the state store: moving it aside, and rebuilding it from the snapshots \
         and the log"
    );
    seams
        .disk
        .rename(&dir, &aside)
        .and_then(|()| seams.disk.sync_dir(&config.data_dir))
        .map_err(|source| Error::Io { action: "move aside", path: dir.clone(), source })?;
    Ok(seams.stores.open(&dir)?)
}
