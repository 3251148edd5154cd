//! A metadata node: its replicas, and the state that they share.

mod open;
mod replica;
mod seams;
mod time;

pub(crate) use open::{open_log, open_stores};
pub(crate) use replica::LEASE;
pub use seams::{Clock, OpenStores, PartitionStores, Random, Seams};

use crate::{
    Config, Error,
    backlog::Backlog,
    circle::Circle,
    identity::Identity,
    keys::KeyChecker,
    packs::Packs,
    partition::Partition,
    peers::Peers,
    policies::PoliciesInUse,
    raft::SnapshotDir,
    registry::Registry,
    room::Room,
    standing::Standing,
    worker::{Board, repair::Repairs},
};
use model::{AccountName, ContainerId, NodeId, PartitionId, Slot};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::mpsc;
use transport::Keys;
use wal::Wal;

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
        // A leader stays one until it hears of another.
        if self.directory().metrics().state.is_leader() && !self.is_in_majority() {
            return Err("most metadata nodes do not answer it".to_owned());
        }
        let leaderless = |p: &&Partition| p.metrics().current_leader.is_none();
        match self.0.partitions.values().filter(leaderless).count() {
            0 => Ok(()),
            n => Err(format!("{n} partitions have no leader")),
        }
    }
}
