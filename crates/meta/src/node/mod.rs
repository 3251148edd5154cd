//! A metadata node: its replicas, and the state that its services and workers share.
//!
//! `open` and `replica` start it, and `replicas` follows moves of partitions. `registry` has the cluster map,
//! `chunk_rpc` calls chunk servers, and `packer` calls the packer.
//! The other modules each hold one part of the shared state.
//!
//! A node is *admitted* once its peers have confirmed that its data directory is no older copy. Until then it takes no
//! part in Raft. A replica *yields* while it should not lead, and is *stalled* while work waits and none completes. A
//! large cluster divides its nodes into *replica sets*, each of which holds only some of the data partitions.

mod activity;
pub(crate) mod backlog;
pub(crate) mod chunk_rpc;
mod compression;
pub(crate) mod copies;
mod default_policy;
pub(crate) mod downloads;
pub(crate) mod foreign;
pub(crate) mod former_members;
mod handover;
pub(crate) mod key_checker;
mod login_throttle;
mod membership;
mod older_callers;
mod open;
pub(crate) mod packer;
pub(crate) mod placement_cache;
mod policies;
pub(crate) mod quotas;
pub(crate) mod registry;
mod replica;
pub(crate) mod replicas;
pub(crate) mod reports;
mod rollback;
mod time;
mod usage;
pub(crate) mod watchdog;
pub(crate) mod worker_state;

pub(crate) use open::{open_log, open_stores};

use crate::{
    Config, Error,
    consensus::partition::{DEADLINE, Partition, Timers},
    node::{
        backlog::InlineBacklog,
        downloads::ActiveDownloads,
        key_checker::KeyChecker,
        packer::PackerSlot,
        policies::PoliciesInUse,
        quotas::QuotaLedgers,
        registry::ClusterRegistry,
        worker_state::{RepairState, WorkerState},
    },
    peers::{admission_state::AdmissionState, connections::PeerConnections, peer_set::PeerSet},
    seams::{PartitionStores, Seams},
    storage::{copies::CopyGate, free_space::SpaceMonitor, identity::NodeIdentity},
};
use model::{AccountName, ContainerId, NodeId, PartitionId, SetId, Slot};
use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};
use tokio::sync::mpsc;
use transport::Keys;
use wal::Wal;

/// A metadata node. Cheap to clone.
#[derive(Clone)]
pub struct Node {
    pub(crate) inner: Arc<NodeState>,
}

impl std::ops::Deref for Node {
    type Target = NodeState;

    fn deref(&self) -> &NodeState {
        &self.inner
    }
}

/// The state that all clones of a [`Node`] share. It is public only as the target of `Deref`.
pub struct NodeState {
    pub config: Config,
    pub seams: Seams,
    pub(crate) identity: Mutex<NodeIdentity>,
    pub id: NodeId,
    pub set: SetId,
    pub partitions: replicas::ReplicaTable,
    pub(crate) stores: Arc<dyn PartitionStores>,
    pub peers: Arc<PeerConnections>,
    /// This node's admission state, and its records of its peers.
    pub(crate) admission: Arc<AdmissionState>,
    /// A random number for this run of the node. Disks can be rolled back only between two runs.
    pub(crate) process_id: u64,
    /// The newest membership received from a peer.
    pub(crate) received_peer_set: Mutex<PeerSet>,
    /// Whether the task that announces this node to its peers is running.
    pub(crate) is_announcing: AtomicBool,
    pub(crate) former_members: former_members::FormerMembers,
    /// Whether the replicas are being stopped on purpose.
    is_closing: Arc<AtomicBool>,
    /// The last failed handover to each node, by the node's id.
    failed_handovers: Mutex<BTreeMap<u64, handover::FailedHandover>>,
    pub registry: ClusterRegistry,
    pub(crate) keys: Keys,
    pub(crate) key_checker: KeyChecker,
    pub(crate) logins: login_throttle::LoginThrottle,
    pub(crate) packs: PackerSlot,
    pub(crate) downloads: ActiveDownloads,
    pub repairs: RepairState,
    pub workers: WorkerState,
    /// One permit for each long read, which keeps a core busy.
    pub(crate) long_reads: tokio::sync::Semaphore,
    pub(crate) backlog: InlineBacklog,
    pub(crate) placements: placement_cache::PlacementCache,
    pub(crate) policies: PoliciesInUse,
    pub(crate) ledgers: QuotaLedgers,
    pub usage: usage::UsageState,
    foreign: foreign::ForeignPartitions,
    pub reports: reports::Reports,
    pub(crate) started: tokio::time::Instant,
    activity: activity::NodeActivity,
    /// For each partition, a log time before which no job is due.
    pub(crate) first_due: Mutex<BTreeMap<PartitionId, u64>>,
    pub(crate) wal: Wal,
    pub(crate) space: Arc<SpaceMonitor>,
    pub copies: Arc<CopyGate>,
    /// Takes the errors after which the process must exit.
    pub(crate) fatal: mpsc::UnboundedSender<Error>,
}

impl Node {
    /// Updates `node.json` durably, one change at a time.
    pub(crate) fn update_identity(
        &self,
        change: impl FnOnce(&mut NodeIdentity),
    ) -> Result<(), Error> {
        let mut identity = self.identity.lock();
        change(&mut identity);
        identity.save(&*self.seams.disk, &self.config.data_dir)
    }

    pub fn id(&self) -> NodeId {
        self.id
    }

    /// The local replica of a partition.
    pub fn partition(&self, id: PartitionId) -> Result<&Partition, model::Error> {
        self.partitions.get(&id).ok_or_else(|| {
            model::Error::not_found(
                model::Subject::Partition,
                format!("node {} has no replica of partition {id}", self.id),
            )
        })
    }

    /// The local replica of the directory.
    pub fn directory(&self) -> &Partition {
        &self.partitions.directory
    }

    /// The partition that stores a slot.
    pub(crate) fn partition_for_slot(&self, slot: Slot) -> Result<&Partition, model::Error> {
        self.partition(self.registry.logged_map()?.slots.partition_of(slot))
    }

    /// The partition that stores a container.
    pub fn partition_for_container(&self, id: &ContainerId) -> Result<&Partition, model::Error> {
        self.partition_for_slot(id.slot())
    }

    /// The partition that stores an account.
    pub(crate) fn partition_for_account(
        &self,
        name: &AccountName,
    ) -> Result<&Partition, model::Error> {
        self.partition_for_slot(name.slot())
    }

    /// Enables elections and heartbeats on each replica, unless it must yield leadership.
    ///
    /// A follower's elections stay off until its leader has been silent for a while during which this process ran.
    /// Openraft's own timer also counts a suspension of the process, so followers that resume together would depose a
    /// healthy leader. The silence must also be longer than the load of both nodes explains.
    pub(crate) fn update_leadership(&self) {
        for partition in self.partitions.values() {
            let may_lead = !partition.is_yielding();
            let max_silence = replica::MIN_OBSERVED_SILENCE + partition.leader_delay();
            let has_leader =
                partition.observed_silence() < max_silence && partition.leader_address().is_some();
            let elections =
                may_lead && !has_leader && self.admission.is_admitted() && partition.may_campaign();
            // Only a node without peers becomes idle, so nobody misses its heartbeats.
            let heartbeats = may_lead && !self.workers.idle.is_idle();
            partition.set_timers(Timers { elections, heartbeats });
        }
    }

    /// Pauses a task that has no work for `interval`, or longer while this is an idle single node.
    pub async fn pause(&self, interval: Duration) {
        self.workers.idle.pause(interval).await;
    }

    /// Whether this node is the only metadata node, learners included.
    pub fn is_single(&self) -> bool {
        self.peer_set().nodes.into_keys().eq([self.id.0])
    }

    /// The cluster map as far as this node has applied it, once there is one.
    pub fn cluster_map(&self) -> Option<Arc<model::ClusterMap>> {
        self.registry.logged_map().ok()
    }

    /// Sets what the node's status says about the shares of its server's secret.
    pub fn set_share_status(&self, status: Option<diagnosis::ShareStatus>) {
        *self.workers.secret_shares.lock() = status;
    }

    /// Whether this node is responsible for backups: it leads the directory, and no recovery is in progress.
    pub fn makes_backups(&self) -> bool {
        let directory = self.directory();
        directory.is_leader() && directory.recovery().is_none()
    }

    /// The time between a worker's passes.
    pub fn worker_period(&self, worker: model::Worker) -> Duration {
        Duration::from_micros(self.registry.settings().period_micros(worker))
    }

    /// When the cluster was last restored, in microseconds since 1970; 0 if it never was.
    pub fn restored_at(&self) -> Result<u64, model::Error> {
        // The generation is the time of the restore, in seconds.
        Ok(self.registry.generation()? * 1_000_000)
    }

    /// Waits until a local replica has applied everything that was acknowledged before the call.
    pub async fn catch_up(&self, partition: &Partition) -> Result<(), model::Error> {
        self.catch_up_at_any_level(partition).await?;
        partition.check_is_converted()
    }

    /// As [`Self::catch_up`], also for a partition that is not converted yet.
    pub(crate) async fn catch_up_at_any_level(
        &self,
        partition: &Partition,
    ) -> Result<(), model::Error> {
        let index = if partition.is_leader() {
            partition.read_index().await?
        } else {
            self.read_index_of_leader(partition).await?
        };
        let mut applied = partition.watch_applied();
        match tokio::time::timeout(DEADLINE, applied.wait_for(|applied| *applied >= index)).await {
            Ok(Ok(_)) => Ok(()),
            _ => Err(model::Error::unavailable(format!(
                "node {} is behind in partition {}",
                self.id,
                partition.id()
            ))),
        }
    }

    /// The replicas of the partitions that keep accounts and containers.
    pub fn data_partitions(&self) -> impl Iterator<Item = &Partition> {
        self.partitions.values().filter(|partition| partition.id() != PartitionId::DIRECTORY)
    }

    /// Fetches a read index from the presumed leader of a partition.
    pub(crate) async fn read_index_of_leader(
        &self,
        partition: &Partition,
    ) -> Result<u64, model::Error> {
        let no_leader =
            || model::Error::unavailable(format!("partition {} has no leader", partition.id()));
        let mut leader = self.peers.get(&partition.leader_address().ok_or_else(no_leader)?)?;
        let response =
            leader.read_index(proto::v1::ReadIndexRequest { partition: partition.id().0 }).await;
        Ok(response.map_err(|status| proto::from_status(&status))?.into_inner().index)
    }

    /// Whether writes are rejected for lack of space, on this node's disk or on volumes. A recent rejection
    /// counts, because the rejected upload has freed its own space.
    pub(crate) fn is_full(&self) -> bool {
        self.space.is_low()
            || self.space.has_rejected_within(self.config.delete_grace)
            || self.registry.map().is_ok_and(|map| map.is_full())
    }

    /// Why this node cannot serve, apart from problems of its partitions.
    pub(crate) fn unavailable_reason(&self) -> Option<String> {
        if self.is_removed() {
            return Some("this metadata node is no longer a member".to_owned());
        }
        if !self.admission.is_admitted() {
            return Some(diagnosis::outage::NOT_ADMITTED.to_owned());
        }
        self.admission.clock_skew().map(|skew| skew.to_string())
    }

    /// Whether this node can serve: the cluster exists, and every partition that it serves has a leader and is
    /// converted.
    pub fn ready(&self) -> Result<(), String> {
        let has_cluster = self.identity.lock().cluster.is_some();
        if !has_cluster && self.registry.logged_map().is_err() {
            return Err(diagnosis::outage::EMPTY_NODE.to_owned());
        }
        if let Some(why) = self.unavailable_reason() {
            return Err(why);
        }
        if self.admission.hang_detector().is_hung() {
            return Err("its disk hangs: a write to the log does not complete".to_owned());
        }
        // Only a single node reports a stall here. Replicas apply the same commands and may stall together, and a load
        // balancer would then drop all nodes.
        if let Some(stall) = self.stall()
            && self.is_single()
        {
            return Err(stall);
        }
        self.registry.logged_map().map_err(|e| e.message)?;
        // A Raft leader that is cut off keeps its role until it learns of another leader. A stalled leader is exempt
        // from this check: it sends no heartbeats, so the missing responses do not show a lost majority.
        let directory = self.directory();
        if directory.metrics().state.is_leader()
            && !directory.has_own_stall()
            && !self.is_in_majority()
        {
            return Err(diagnosis::outage::NO_MAJORITY.to_owned());
        }
        match self.partitions.values().filter(|partition| self.lacks_leader(partition)).count() {
            0 => self.pending_conversion().map_or(Ok(()), Err),
            1 => Err("1 partition has no leader".to_owned()),
            n => Err(format!("{n} partitions have no leader")),
        }
    }

    /// Says so if a replica with which this node serves is below the lowest feature level that serves.
    pub(crate) fn pending_conversion(&self) -> Option<String> {
        let is_pending = |replica: &Partition| !replica.is_converted() && self.serves_with(replica);
        let has_pending = self.partitions.values().any(is_pending);
        has_pending.then(|| "the metadata is not converted to this release's format yet".to_owned())
    }

    /// Whether a partition that this node serves has no leader, for another reason than a stall of its local replica.
    fn lacks_leader(&self, partition: &Partition) -> bool {
        !partition.has_leader() && !partition.has_own_stall() && self.serves_with(partition)
    }

    /// With sets, a replica that is still being copied, or has left its group, serves nothing.
    fn serves_with(&self, partition: &Partition) -> bool {
        !self.has_sets() || partition.id() == PartitionId::DIRECTORY || partition.is_serving()
    }
}
