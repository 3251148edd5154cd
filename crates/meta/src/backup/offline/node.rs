//! A stopped node's directory as a source of partitions.
//!
//! A restore can take each partition from another backup or stopped node. To choose, it compares their *summaries*,
//! which say how new each partition is. A replica's *incarnation* tells it from the node's earlier replicas of the same
//! partition.

use super::{DirectorySummary, PartitionState, Replica, SourceSummary, StateTimes, Voter};
use crate::{
    Config, Error, Seams,
    consensus::raft::{
        LogStore, Membership, SnapshotDir, StateMachine, address_of, incarnation_of, names_replica,
    },
    node::{open_log, open_stores},
    peers::admission_state::read_boot_records,
    seams::PartitionStores,
    storage::{
        boot_records::AdmissionRequest,
        identity::NodeIdentity,
        replica_record::{ReplicaRecord, ReplicaState, snapshot_dir},
    },
};
use kvstore::Store;
use model::{ClusterId, NodeId, PartitionId, clock::MAX_SKEW};
use state::read;
use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};
use wal::Wal;

pub(super) struct StoppedNode {
    pub dir: PathBuf,
    identity: NodeIdentity,
    wal: Wal,
    stores: Arc<dyn PartitionStores>,
    /// The replicas that the summary lists.
    pub replicas: BTreeMap<PartitionId, OpenReplica>,
}

pub(super) struct OpenReplica {
    pub machine: StateMachine,
    /// The state at the last entry that is known to be committed.
    pub store: Arc<dyn Store>,
}

impl StoppedNode {
    pub async fn open(dir: &Path, seams: &Seams) -> Result<Self, Error> {
        let rejected = |why: &str| Error::Backup { path: dir.into(), why: why.to_owned() };
        let identity = NodeIdentity::read(&*seams.disk, dir)?;
        let Some(identity) = identity.filter(|it| it.cluster.is_some() || it.joining) else {
            return Err(rejected("its node has never been a member of a cluster"));
        };
        // Opening the log and the stores takes a whole `Config`. The address and the policy are placeholders.
        let policy = "EC42".parse().map_err(|error: model::Error| rejected(&error.message))?;
        let config = Config::new(dir.into(), String::new(), policy);
        let wal = open_log(&config, seams).await?;
        let stores = match open_stores(seams, &config) {
            Ok(stores) => stores,
            Err(error) => {
                close_log(&wal, dir).await?;
                return Err(error);
            }
        };
        Ok(Self { dir: dir.into(), identity, wal, stores, replicas: BTreeMap::new() })
    }

    pub async fn close(&self) -> Result<(), Error> {
        close_log(&self.wal, &self.dir).await
    }

    /// Opens the replicas. Returns the summary, and an error message for each data partition that cannot be read.
    pub async fn summarize(
        &mut self,
        seams: &Seams,
    ) -> Result<(SourceSummary, Vec<String>), Error> {
        let mut summary = SourceSummary {
            // A node that was still joining has no cluster id. `add_replica` then takes it from the cluster map.
            cluster: self.identity.cluster.unwrap_or(ClusterId([0; 16])),
            partitions: self.identity.partitions,
            node: Some(self.identity.id),
            directory: DirectorySummary::default(),
            states: BTreeMap::new(),
        };
        let directory = self.add_replica(PartitionId::DIRECTORY, &mut summary, seams).await;
        directory.map_err(|source| Error::Io { action: "read", path: self.dir.clone(), source })?;
        if summary.states.is_empty() {
            let why = "its log is missing, or its node had not caught up yet".to_owned();
            return Err(Error::Backup { path: self.dir.clone(), why });
        }
        let mut damage = Vec::new();
        for id in (1..=summary.partitions).map(PartitionId) {
            if let Err(error) = self.add_replica(id, &mut summary, seams).await {
                damage.push(format!("cannot read partition {id} ({error})"));
            }
        }
        Ok((summary, damage))
    }

    /// The incarnation of the node's replica, if the node holds the partition.
    fn incarnation(&self, id: PartitionId) -> io::Result<Option<u64>> {
        if id == PartitionId::DIRECTORY {
            return Ok(Some(0));
        }
        let record = ReplicaRecord::load(&self.wal, self.identity.set, id)?;
        let open = record.filter(|record| matches!(record.state, ReplicaState::Open));
        Ok(open.map(|record| record.incarnation))
    }

    async fn open_replica(
        &self,
        id: PartitionId,
        incarnation: u64,
        seams: &Seams,
    ) -> io::Result<OpenReplica> {
        let store = self.stores.partition(&format!("p{id}")).map_err(io::Error::other)?;
        let snapshots =
            SnapshotDir::open(seams.disk.clone(), snapshot_dir(&self.dir, id, incarnation))?;
        let log = LogStore::new(self.identity.id.0, id.0, self.wal.clone());
        let mut machine = StateMachine::open(
            id,
            seams.disk.clone(),
            store.clone(),
            snapshots,
            log.with_incarnation(incarnation),
            Default::default(),
            Default::default(),
        )?;
        machine.catch_up_to_snapshot().await?;
        machine.apply_committed().await?;
        Ok(OpenReplica { machine, store })
    }

    /// Opens the node's replica of a partition, and adds it to `summary` and to `self.replicas`. Skips a partition that
    /// the node does not hold, or whose log is empty.
    async fn add_replica(
        &mut self,
        id: PartitionId,
        summary: &mut SourceSummary,
        seams: &Seams,
    ) -> io::Result<()> {
        let Some(incarnation) = self.incarnation(id)? else { return Ok(()) };
        let replica = self.open_replica(id, incarnation, seams).await?;
        let end = replica.machine.end_of_log().await?;
        if end.last_log_id.is_none() {
            return Ok(());
        }
        let changes = replica.machine.unapplied_changes().await?;
        let committed = replica.store.snapshot();
        let view = state::overlaid(&*committed, changes);
        // This node may have been a leader that was cut off and kept appending, while a new leader acknowledged other
        // changes. So only a committed entry shows until when the state is complete.
        let committed_at = read::status(&*committed).map_err(io::Error::other)?.date;
        let times = StateTimes {
            time: read::status(&view).map_err(io::Error::other)?.date.as_micros(),
            complete_until: committed_at.as_micros().saturating_sub(MAX_SKEW),
        };
        let mut state =
            PartitionState::read(&view, end.last_log_id, times).map_err(io::Error::other)?;
        state.replica = Some(Replica {
            incarnation,
            is_member: names_replica(&end.last_membership, self.identity.id.0, incarnation),
            voters: voters(&end.last_membership),
        });
        if id == PartitionId::DIRECTORY {
            if self.identity.cluster.is_none() {
                let map = read::cluster_map(&view).map_err(io::Error::other)?;
                let Some(map) = map else { return Ok(()) };
                summary.cluster = map.cluster;
            }
            summary.directory = DirectorySummary::read(&view).map_err(io::Error::other)?;
        }
        summary.states.insert(id, state);
        self.replicas.insert(id, replica);
        Ok(())
    }

    /// Why the node could not start from this directory: its own checks, or one of `peers`, would find it outdated.
    pub fn why_outdated(&self, peers: &[&Self]) -> Option<String> {
        if self.identity.quarantined.is_some() {
            return Some("it is quarantined".to_owned());
        }
        let log_end = self.wal.recovered_sequence();
        // `found` is where the log ended when the node's last boot began.
        if self.identity.boot.as_ref().is_some_and(|last| log_end < last.found) {
            return Some("its log is shorter than at its last start".to_owned());
        }
        // Build the request that the node would send at its next start, and try it on each peer's boot records.
        let mut starting = self.identity.clone();
        let boot = starting.begin_boot(0, log_end);
        let record = starting.boot?;
        let request = AdmissionRequest {
            node: starting.id.0,
            boot,
            previous: record.previous,
            log_end: record.found,
        };
        for peer in peers {
            let Ok(mut records) = read_boot_records(&peer.wal) else { continue };
            if records.admit(&request).is_err() {
                let peer_dir = peer.dir.display();
                return Some(format!("{peer_dir} has a later state of that node on record"));
            }
        }
        None
    }
}

async fn close_log(wal: &Wal, dir: &Path) -> Result<(), Error> {
    wal.close().await.map_err(|source| Error::Log { path: dir.join("log"), source: source.into() })
}

fn voters(membership: &Membership) -> Vec<Vec<Voter>> {
    let members = membership.membership();
    let voter = |id: &u64| {
        let node = members.get_node(id);
        Voter {
            id: NodeId(*id),
            address: node.map_or("", address_of).to_owned(),
            incarnation: node.map_or(0, incarnation_of),
        }
    };
    members.get_joint_config().iter().map(|ids| ids.iter().map(voter).collect()).collect()
}
