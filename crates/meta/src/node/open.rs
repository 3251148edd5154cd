//! The start of a node from its data directory, and its end.

use super::{Inner, Node, PartitionStores, Seams, replica::Opening};
use crate::{
    Config, Error,
    backlog::Backlog,
    identity::Identity,
    keys::KeyChecker,
    packs::Packs,
    peers::Peers,
    policies::PoliciesInUse,
    registry::Registry,
    room::Room,
    standing::Standing,
    witness::Boot,
    worker::{Board, repair::Repairs},
};
use boxed::boxed;
use model::{NodeId, PartitionId};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, atomic::AtomicBool},
};
use tokio::sync::mpsc;
use transport::Keys;
use wal::Wal;

/// Recent log entries kept in memory, for followers and the state machine, which are about to read
/// them.
const LOG_CACHE_BYTES: usize = 16 * 1024 * 1024;

impl Node {
    /// Opens the data directory and starts its replicas. The receiver yields what ends the
    /// node: an error of the log or of a replica, after which the process must end too.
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

    /// Ends its replicas and its log, in order.
    #[boxed]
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
