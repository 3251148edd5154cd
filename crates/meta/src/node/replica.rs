//! Starts one replica: its store, its snapshots and its Raft instance.

use super::Node;
use crate::{
    Config, Error,
    consensus::{
        partition::{LEASE, Partition, ReplicaParts},
        raft::{
            LogStore, NetworkFactory, Raft, SNAPSHOT_DEADLINE, SnapshotDir, StateMachine, with_seed,
        },
    },
    peers::{admission_state::AdmissionState, connections::PeerConnections},
    seams::{PartitionStores, Seams},
    storage::{
        applied_state::AppliedState, copies::CopyGate, fence::FencedStore,
        free_space::SpaceMonitor, replica_record::snapshot_dir,
    },
};
use boxed::boxed;
use kvstore::Store;
use model::{NodeId, PartitionId, SetId};
use std::{sync::Arc, time::Duration};
use tokio::sync::watch;
use wal::Wal;

/// How long a follower must observe its leader's silence before openraft may start an election. The node samples that
/// silence periodically, so the limit is more than one such period below openraft's shortest timeout, 2.9 s. It thus
/// delays an election only if this process was suspended, which does not count as silence.
pub(super) const MIN_OBSERVED_SILENCE: Duration = Duration::from_millis(2200);

pub(super) struct ReplicaOpener<'a> {
    pub(super) config: &'a Config,
    pub(super) seams: &'a Seams,
    pub(super) wal: &'a Wal,
    pub(super) peers: &'a Arc<PeerConnections>,
    pub(super) admission: &'a Arc<AdmissionState>,
    pub(super) space: &'a Arc<SpaceMonitor>,
    pub(super) copies: &'a Arc<CopyGate>,
    pub(super) id: NodeId,
    pub(super) set: SetId,
    pub(super) stores: &'a dyn PartitionStores,
}

impl Node {
    pub(super) fn replica_opener(&self) -> ReplicaOpener<'_> {
        ReplicaOpener {
            config: &self.config,
            seams: &self.seams,
            wal: &self.wal,
            peers: &self.peers,
            admission: &self.admission,
            space: &self.space,
            copies: &self.copies,
            id: self.id,
            set: self.set,
            stores: &*self.stores,
        }
    }
}

impl ReplicaOpener<'_> {
    pub(super) fn log(&self, id: PartitionId) -> LogStore {
        LogStore::new(self.id.0, id.0, self.wal.clone()).with_hooks(self.config.hooks.clone())
    }

    /// The state store of a partition. If the partition leaves this node and returns, the new replica (its next
    /// *incarnation*) uses the same store.
    pub(super) fn store(&self, id: PartitionId) -> Result<Arc<dyn Store>, kvstore::Error> {
        self.stores.partition(&format!("p{id}"))
    }

    #[boxed]
    pub(super) async fn open_replica(
        &self,
        id: PartitionId,
        incarnation: u64,
    ) -> Result<Partition, Error> {
        let log = self.log(id).with_incarnation(incarnation);
        let fence = log.fence();
        let store: Arc<dyn Store> =
            Arc::new(FencedStore { store: self.store(id)?, fence: fence.clone() });
        let dir = snapshot_dir(&self.config.data_dir, id, incarnation);
        let io = |source| Error::Io { action: "open", path: dir.clone(), source };
        let disk = self.seams.disk.clone();
        let snapshots = SnapshotDir::open(disk.clone(), dir.clone()).map_err(io)?;
        let (changed, applied) = watch::channel(0);
        let applied_state = Arc::<AppliedState>::default();
        let purged = self.wal.purged(id.0).map(|(index, _)| index);
        // The index of the last log entry, even if that entry was purged.
        let opened_at = self.wal.bounds(id.0).map_or(purged.unwrap_or(0), |(_, last)| last);
        let mut state_machine = StateMachine::open(
            id,
            disk,
            store.clone(),
            snapshots.clone(),
            log.clone(),
            changed,
            applied_state.clone(),
        )
        .map_err(io)?;
        state_machine.large_bytes = self.config.large_partition_bytes;
        state_machine.waiting_syncs = Arc::downgrade(&self.space.waiting_syncs);
        state_machine.catch_up_to_snapshot().await.map_err(io)?;
        let failed = |why: String| Error::Partition { partition: id, why };
        let opening = Raft::new(
            self.id.0,
            consensus_config(id).map_err(failed)?,
            NetworkFactory::new(id, incarnation, self.peers.clone(), self.admission.clone()),
            log.clone(),
            state_machine,
        );
        let seed = u64::from_le_bytes(self.seams.random_bytes());
        let raft =
            with_seed(seed, opening).await.map_err(|e| failed(crate::error::stop_reason(&e)))?;
        // The metrics show the membership only once Raft is running.
        raft.is_initialized().await.map_err(|e| failed(e.to_string()))?;
        log.report_opened().map_err(io)?;
        let replica = ReplicaParts {
            raft,
            store,
            applied,
            opened_at,
            applied_state,
            incarnation,
            snapshots,
            fence,
            copies: self.copies.clone(),
            trusts_clock: self.config.trusts_clock,
        };
        let admission = self.admission.clone();
        let space = self.space.clone();
        let partition =
            Partition::new(id, self.id.0, replica, admission, space, self.peers.clone());
        elect_if_sole_voter(&partition, self.id.0).await.map_err(failed)?;
        Ok(partition)
    }
}

/// A single voter need not wait for an election timeout.
async fn elect_if_sole_voter(partition: &Partition, id: u64) -> Result<(), String> {
    let is_sole_voter = partition.peer_set().voters().into_iter().eq([id]);
    if is_sole_voter && partition.may_campaign() {
        partition.raft().trigger().elect(false).await.map_err(|e| e.to_string())
    } else {
        Ok(())
    }
}

/// Timeouts that cause no needless elections on a busy machine, and still replace a dead leader within seconds.
fn consensus_config(id: PartitionId) -> Result<Arc<openraft::Config>, String> {
    let config = openraft::Config {
        // Elections are enabled once the node's peers have admitted it.
        enable_elect: false,
        enable_leader_restore: Some(false),
        cluster_name: format!("partition-{id}"),
        heartbeat_interval: 300,
        // A silent leader is replaced after the sum of these two timeouts. A leader that is known to have stopped is
        // replaced after `election_timeout_max` (see `worker::members::succession`).
        election_timeout_min: 1400,
        election_timeout_max: LEASE.as_millis() as u64,
        // A follower that was cut off keeps its term, and so deposes nobody when it returns.
        enable_pre_vote: Some(true),
        backoff: Some("100ms 300ms 300ms 300ms".to_owned()),
        max_payload_entries: 64,
        // Followers get an entry at once, even if the replica then waits for the log.
        broadcast_submitted_on_append: Some(true),
        install_snapshot_timeout: SNAPSHOT_DEADLINE.as_millis() as u64,
        // The maintenance worker triggers snapshots and log purges. It decides by bytes, and keeps all entries not yet
        // covered by two snapshots.
        snapshot_policy: openraft::SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        ..openraft::Config::default()
    };
    config.validate().map(Arc::new).map_err(|e| e.to_string())
}
