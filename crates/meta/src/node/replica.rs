//! The start of one replica: its store, its snapshots and its consensus.

use super::{PartitionStores, Seams};
use crate::{
    Config, Error,
    partition::{Partition, Replica},
    peers::Peers,
    raft::{LogStore, Machine, Network, Raft, SnapshotDir, with_seed},
    reached::Reached,
    room::Room,
    standing::Standing,
};
use model::{NodeId, PartitionId};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::watch;
use wal::Wal;

/// How long after a leader's last message its followers vote for nobody else.
pub(crate) const LEASE: Duration = Duration::from_millis(1500);

pub(super) struct Opening<'a> {
    pub(super) config: &'a Config,
    pub(super) seams: &'a Seams,
    pub(super) wal: &'a Wal,
    pub(super) peers: &'a Arc<Peers>,
    pub(super) standing: &'a Arc<Standing>,
    pub(super) room: &'a Arc<Room>,
    pub(super) id: NodeId,
    pub(super) partitions: BTreeMap<PartitionId, Partition>,
    pub(super) snapshots: BTreeMap<PartitionId, SnapshotDir>,
}

impl Opening<'_> {
    pub(super) async fn replica(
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
