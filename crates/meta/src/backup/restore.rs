//! Makes a new cluster of one node out of a backup.
//!
//! The node has a new id, the old cluster's id, and a new era. `node.json` is written last, so a restore that
//! was broken off is no node.

use super::{Checked, Reader, check};
use crate::{
    Config, Error, Seams,
    identity::Identity,
    node::open_log,
    raft::{self, LogStore, MAX_BATCH, SnapshotDir},
};
use boxed::boxed;
use model::{ClusterId, ContainerId, NodeId, PartitionId};
use serde::Serialize;
use state::{BeginRecovery, Command, Entry, FEATURE_LEVEL, Failure, InitCluster, read};
use std::{collections::BTreeMap, path::Path, sync::Arc};
use store::Store;

/// The clock of this machine may be so many microseconds behind that of the backup.
const CLOCK_SLACK: u64 = 5_000_000;

/// The source of a restore.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// A backup file.
    Backup(&'a Path),
    /// None: the metadata of this cluster begin empty, and all its chunks are unclaimed.
    Nothing(ClusterId),
}

/// A node that was restored.
#[derive(Debug, Clone, Serialize)]
pub struct Restored {
    /// The cluster.
    pub cluster: ClusterId,
    /// The new era.
    pub era: u64,
    /// The backup, if there was one.
    pub backup: Option<Checked>,
}

/// Writes the data directory of `config`, which must be empty.
///
/// # Errors
/// The directory is not empty, the backup is damaged or of a newer release, or the clock is behind it.
#[boxed]
pub async fn restore(
    origin: Origin<'_>,
    config: &Config,
    seams: &Seams,
) -> Result<Restored, Error> {
    let (disk, dir, now) = (&*seams.disk, &config.data_dir, (seams.clock)());
    let unwritten = |source| Error::Io { action: "write", path: dir.clone(), source };
    disk.create_dir_all(dir).map_err(unwritten)?;
    if disk
        .read_dir(dir)
        .map_err(unwritten)?
        .iter()
        .any(|it| !["lock", "lost+found", "secret"].contains(&&*it.name))
    {
        let why =
            "it is not empty, and a restore replaces nothing: name a new directory".to_owned();
        return Err(Error::Identity { path: dir.clone(), why });
    }
    let (cluster, backup) = match origin {
        Origin::Backup(path) => checked(path, seams).map(|it| (it.header.cluster, Some(it)))?,
        Origin::Nothing(cluster) => (cluster, None),
    };
    let partitions = backup.map_or(config.partitions, |it| it.header.partitions);
    let node = model::Node {
        id: NodeId(u64::from_le_bytes(seams.bytes()).max(1)),
        address: config.address.clone(),
    };
    let (opened, mut stores) = (seams.stores.open(&dir.join("state"))?, BTreeMap::new());
    for id in (0..=partitions).map(PartitionId) {
        stores.insert(id, opened.partition(&format!("p{id}"))?);
    }
    if let Origin::Backup(path) = origin {
        let mut reader = Reader::open(disk, path)?;
        for id in reader.header.order() {
            raft::fill(&*stores[&id], Vec::new(), |each| reader.next(each)).map_err(unwritten)?;
        }
    }
    let unfit = |failure: Failure| Error::Identity { path: dir.clone(), why: failure.to_string() };
    let mut editor = Editor::new(stores, now).map_err(unfit)?;
    if backup.is_none() {
        let (policies, default_policy) = (config.all_policies(), config.default_policy.clone());
        let first = InitCluster {
            cluster,
            nodes: vec![node.clone()],
            partitions,
            policies,
            default_policy,
        };
        editor.apply(PartitionId::DIRECTORY, Command::InitCluster(first)).map_err(unfit)?;
    }
    let begin = BeginRecovery {
        era: editor.era,
        backup: backup.map_or(0, |it| it.header.time),
        node: node.clone(),
    };
    editor.begin_recovery(&begin).map_err(unfit)?;

    let (wal, index) = (open_log(config, seams).await?, editor.last_index());
    for (id, store) in &editor.stores {
        let snapshots = SnapshotDir::open(seams.disk.clone(), dir.join(format!("snapshots/p{id}")))
            .map_err(unwritten)?;
        let log = LogStore::new(node.id.0, id.0, wal.clone());
        raft::plant(&node, index, &**store, &snapshots, log).await.map_err(unwritten)?;
    }
    wal.close()
        .await
        .map_err(|source| Error::Log { path: dir.join("log"), source: source.into() })?;
    let mut identity = Identity::new(node.id, partitions);
    identity.cluster = Some(cluster);
    identity.save(disk, dir)?;
    Ok(Restored { cluster, era: editor.era, backup })
}

fn checked(path: &Path, seams: &Seams) -> Result<Checked, Error> {
    let backup = check(&*seams.disk, path)?;
    if (seams.clock)() + CLOCK_SLACK < backup.header.time {
        let why = "the backup was made later than this machine's clock says it is: set the clock";
        return Err(Error::Backup { path: path.into(), why: why.to_owned() });
    }
    Ok(backup)
}

/// Applies commands to the stores, in place of a log.
struct Editor {
    stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    now: u64,
    era: u64,
    commands: u64,
}

impl Editor {
    fn new(stores: BTreeMap<PartitionId, Arc<dyn Store>>, now: u64) -> Result<Self, Failure> {
        let before =
            read::recovery(&*stores[&PartitionId::DIRECTORY].snapshot())?.map_or(0, |it| it.era);
        Ok(Self { stores, now, era: (now / 1_000_000).max(before + 1), commands: 0 })
    }

    fn last_index(&self) -> u64 {
        BeginRecovery::first_number(self.era) + self.commands / MAX_BATCH as u64
    }

    fn apply(&mut self, id: PartitionId, command: Command) -> Result<(), Failure> {
        self.commands += 1;
        let index = raft::sequence(self.last_index(), self.commands as usize % MAX_BATCH);
        let (store, entry) =
            (&self.stores[&id], Entry { index, time: self.now, ahead: 0, request: None, command });
        let applied = state::apply(&*store.snapshot(), &entry)?;
        store.write(applied.changes)?;
        Ok(applied.reply.map(drop)?)
    }

    /// The partitions of a backup are of different moments, so every container tells its account anew, and so
    /// does every one that is listed and gone.
    fn begin_recovery(&mut self, begin: &BeginRecovery) -> Result<(), Failure> {
        let Some(map) = read::cluster_map(&*self.stores[&PartitionId::DIRECTORY].snapshot())?
        else {
            return Err(model::Error::invalid(
                "the backup was made before the cluster was founded",
            )
            .into());
        };
        for id in Vec::from_iter(self.stores.keys().copied()) {
            self.apply(id, Command::RaiseFeatureLevel { level: FEATURE_LEVEL })?;
            self.apply(id, Command::BeginRecovery(begin.clone()))?;
        }
        for id in map.partitions.iter().map(|it| it.id) {
            let (view, mut after) = (self.stores[&id].snapshot(), None);
            loop {
                let (found, next) = read::find_containers(&*view, None, after.as_ref())?;
                for (account, container) in found {
                    self.apply(id, Command::RefreshContainer { account, container })?;
                }
                after = next;
                if after.is_none() {
                    break;
                }
            }
            for listed in read::listed_containers(&*view) {
                let (account, container) = listed?;
                let listed = ContainerId::of(&account, &container);
                let home = map.slots.partition_of(listed.slot());
                if read::find_container(&*self.stores[&home].snapshot(), &listed)?.is_none() {
                    self.apply(home, Command::RefreshContainer { account, container })?;
                }
            }
        }
        Ok(())
    }
}
