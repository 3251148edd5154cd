//! Offline backup of stopped nodes: the survivors of a lost majority, or copies of data directories.

mod selection;

use super::{BackupHeader, encoder};
use crate::{
    Config, Error, Seams,
    consensus::raft::{LogStore, SnapshotDir, StateMachine, as_changes, incarnation_of},
    node::{open_log, open_stores},
    seams::PartitionStores,
    storage::{
        identity::NodeIdentity,
        replica_record::{ReplicaRecord, ReplicaState, snapshot_dir},
    },
};
use boxed::boxed;
use kvstore::{Read, Store};
use model::{ClusterId, PartitionId, SetId, SetLayout};
use selection::{Candidate, Missing};
use state::read;
use std::{
    collections::BTreeMap,
    io,
    ops::Bound::Unbounded,
    path::{Path, PathBuf},
    sync::Arc,
};
use wal::Wal;

/// Writes a backup to `out`. Each partition is taken from the directory with the longest log, including all entries of
/// that log. The directories are opened as at a normal start, and can still be started afterwards.
///
/// # Errors
/// A directory is in use, is damaged, or belongs to another cluster than the first. Or no directory has a complete
/// replica of some partition; nothing is written then.
#[boxed]
pub async fn offline(
    configs: &[Config],
    seams: &Seams,
    out: &mut (dyn io::Write + Send),
) -> Result<(), Error> {
    let mut survivors = Vec::<StoppedNode>::new();
    for config in configs {
        let next = StoppedNode::open(config, seams).await?;
        if let Some(first) = survivors.first().filter(|first| first.cluster != next.cluster) {
            let why = format!(
                "it belongs to another cluster than {}: omit one of them",
                first.dir.display()
            );
            return Err(Error::Backup { path: next.dir, why });
        }
        survivors.push(next);
    }
    let written = write_backup(&survivors, seams, out).await;
    for survivor in &survivors {
        let path = survivor.dir.join("log");
        survivor.wal.close().await.map_err(|source| Error::Log { path, source: source.into() })?;
    }
    written
}

async fn write_backup(
    survivors: &[StoppedNode],
    seams: &Seams,
    out: &mut (dyn io::Write + Send),
) -> Result<(), Error> {
    let Some(first) = survivors.first() else { return Ok(()) };
    let (cluster, partitions) = (first.cluster, first.identity.partitions);
    let level = survivors.iter().map(|survivor| survivor.identity.level).max().unwrap_or(0);
    let header = BackupHeader { cluster, time: (seams.clock)(), level, partitions };
    let replicas = choose_replicas(survivors, partitions, seams).await?;
    let write_failed =
        |source| Error::Io { action: "write the backup of", path: first.dir.clone(), source };
    let mut hash = header.hasher();
    out.write_all(&header.encode()).map_err(write_failed)?;
    for id in header.partitions_in_file_order() {
        let replica = &replicas[&id];
        let changes = replica.machine.unapplied_changes().await;
        let changes = changes.map_err(|source| read_failed(&replica.dir, source))?;
        let applied = replica.store.snapshot();
        let view = state::overlaid(&*applied, changes);
        let mut encoder = encoder().map_err(write_failed)?;
        let mut pairs = as_changes(view.range(Unbounded, Unbounded, false));
        while let Some(bytes) = encoder.next(&mut pairs).map_err(write_failed)? {
            out.write_all(&bytes).map_err(write_failed)?;
        }
        hash.update(encoder.hash().as_bytes());
    }
    out.write_all(hash.finalize().as_bytes()).map_err(write_failed)
}

/// Returns a replica of the directory and of each data partition.
async fn choose_replicas(
    survivors: &[StoppedNode],
    partitions: u32,
    seams: &Seams,
) -> Result<BTreeMap<PartitionId, OfflineReplica>, Error> {
    let incomplete = |why: String| Error::IncompleteBackup { why };
    let directory = open_replicas(survivors, PartitionId::DIRECTORY, seams)
        .await?
        .into_iter()
        .max_by_key(|replica| (replica.generation, replica.candidate.last_entry))
        .ok_or_else(|| incomplete("specify a data directory".to_owned()))?;
    let layout = directory.layout().await.map_err(|source| read_failed(&directory.dir, source))?;
    let mut chosen = BTreeMap::new();
    let mut missing = BTreeMap::new();
    for id in (1..=partitions).map(PartitionId) {
        let mut replicas = open_replicas(survivors, id, seams).await?;
        // A restore counts incarnations anew, so those of an earlier generation mean nothing in this layout.
        replicas.retain(|replica| replica.generation == directory.generation);
        let candidates: Vec<_> = replicas.iter().map(|replica| replica.candidate).collect();
        match selection::choose(&layout, id, &candidates) {
            Ok(index) => {
                chosen.insert(id, replicas.swap_remove(index));
            }
            Err(Missing::Set(set)) => {
                missing.entry(set).or_insert_with(|| describe_missing_set(&layout, set, id));
            }
            Err(Missing::NewerDirectory) => {
                return Err(incomplete(format!(
                    "partition {id} has moved to a set that these nodes have not recorded: add \
                     the data directories of the other metadata nodes"
                )));
            }
        }
    }
    if !missing.is_empty() {
        return Err(incomplete(Vec::from_iter(missing.into_values()).join("; ")));
    }
    chosen.insert(PartitionId::DIRECTORY, directory);
    Ok(chosen)
}

fn describe_missing_set(layout: &SetLayout, set: SetId, partition: PartitionId) -> String {
    let nodes = layout
        .sets
        .get(&set)
        .into_iter()
        .flat_map(|set| set.members.voters.iter().filter_map(|id| set.members.node(*id)));
    let addresses = Vec::from_iter(nodes.map(|node| node.address.as_str())).join(", ");
    format!(
        "partition {partition} needs a complete replica from set {set}, so add the data directory \
         of one of its nodes ({addresses})"
    )
}

async fn open_replicas(
    survivors: &[StoppedNode],
    id: PartitionId,
    seams: &Seams,
) -> Result<Vec<OfflineReplica>, Error> {
    let mut replicas = Vec::new();
    for survivor in survivors {
        let replica = survivor.replica(id, seams).await;
        replicas.extend(replica.map_err(|source| read_failed(&survivor.dir, source))?);
    }
    Ok(replicas)
}

fn read_failed(dir: &Path, source: io::Error) -> Error {
    Error::Io { action: "read", path: dir.into(), source }
}

struct StoppedNode {
    dir: PathBuf,
    cluster: ClusterId,
    identity: NodeIdentity,
    wal: Wal,
    stores: Arc<dyn PartitionStores>,
}

struct OfflineReplica {
    /// The data directory of its node.
    dir: PathBuf,
    generation: u64,
    candidate: Candidate,
    machine: StateMachine,
    store: Arc<dyn Store>,
}

impl OfflineReplica {
    /// The sets at the end of the log of a directory's replica.
    async fn layout(&self) -> io::Result<SetLayout> {
        let changes = self.machine.unapplied_changes().await?;
        let applied = self.store.snapshot();
        let view = state::overlaid(&*applied, changes);
        read::set_layout(&view).map_err(io::Error::other)
    }
}

impl StoppedNode {
    async fn open(config: &Config, seams: &Seams) -> Result<Self, Error> {
        let dir = config.data_dir.clone();
        let membership = NodeIdentity::read(&*seams.disk, &dir)?
            .and_then(|identity| Some((identity.cluster?, identity)));
        let Some((cluster, identity)) = membership else {
            let why = "this is not the data directory of a cluster member: specify the directory that \
             contains `node.json`";
            return Err(Error::Backup { path: dir, why: why.to_owned() });
        };
        Ok(Self {
            wal: open_log(config, seams).await?,
            stores: open_stores(seams, config)?,
            dir,
            cluster,
            identity,
        })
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

    async fn replica(&self, id: PartitionId, seams: &Seams) -> io::Result<Option<OfflineReplica>> {
        let Some(incarnation) = self.incarnation(id)? else { return Ok(None) };
        let node = self.identity.id;
        let store = self.stores.partition(&format!("p{id}")).map_err(io::Error::other)?;
        let snapshots =
            SnapshotDir::open(seams.disk.clone(), snapshot_dir(&self.dir, id, incarnation))?;
        let log = LogStore::new(node.0, id.0, self.wal.clone()).with_incarnation(incarnation);
        let (changed, applied_state) = Default::default();
        let mut machine = StateMachine::open(
            id,
            seams.disk.clone(),
            store.clone(),
            snapshots,
            log,
            changed,
            applied_state,
        )?;
        machine.catch_up_to_snapshot().await?;
        let end = machine.end_of_log().await?;
        let members = end.last_membership.membership();
        let incarnation_at = |member: u64| members.get_node(&member).map(incarnation_of);
        let candidate = Candidate {
            node,
            incarnation,
            last_entry: end.last_log_id,
            is_member: incarnation_at(node.0) == Some(incarnation),
            voting_incarnation: members.voter_ids().filter_map(incarnation_at).max().unwrap_or(0),
        };
        let recovery = read::recovery(&*store.snapshot()).map_err(io::Error::other)?;
        let generation = recovery.map_or(0, |recovery| recovery.era);
        Ok(Some(OfflineReplica { dir: self.dir.clone(), generation, candidate, machine, store }))
    }
}
