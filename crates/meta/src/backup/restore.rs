//! Creates a new single-node cluster from a backup.
//!
//! The node gets a new id, the old cluster's id, and a new generation. `node.json` is written last, so an
//! interrupted restore does not leave a usable node.

use super::{BackupReader, VerifiedBackup, check};
use crate::{
    Config, Error, Seams,
    consensus::raft::{self, LogStore, MAX_BATCH, SnapshotDir},
    node::open_log,
    storage::{
        copies::CopyRecord,
        grant_scan::{self, Accounts, GrantScan},
        identity::NodeIdentity,
    },
};
use boxed::boxed;
use kvstore::Store;
use model::{ClusterId, ClusterMap, ContainerId, NodeId, PartitionId, clock::is_future, level};
use serde::Serialize;
use state::{BeginRecovery, Command, Entry, Failure, InitCluster, read};
use std::{collections::BTreeMap, path::Path, sync::Arc};

/// How far this host's clock may be behind the backup's time, in microseconds.
const CLOCK_SLACK: u64 = 5_000_000;

/// The source of a restore.
#[derive(Debug, Clone, Copy)]
pub enum RestoreSource<'a> {
    /// A backup file.
    Backup(&'a Path),
    /// No backup: the cluster starts with empty metadata, and all its chunks are unreferenced.
    Nothing(ClusterId),
}

/// A node that was restored.
#[derive(Debug, Clone, Serialize)]
pub struct RestoredNode {
    pub cluster: ClusterId,
    /// The cluster's new generation ("era" in JSON).
    pub era: u64,
    /// The backup, if there was one.
    pub backup: Option<VerifiedBackup>,
}

/// Writes the data directory of `config`, which must be empty.
///
/// # Errors
/// The directory is not empty, the backup is damaged or of a newer release, or the clock is behind it.
#[boxed]
pub async fn restore(
    restore_source: RestoreSource<'_>,
    config: &Config,
    seams: &Seams,
) -> Result<RestoredNode, Error> {
    let (disk, dir, now) = (&*seams.disk, &config.data_dir, (seams.clock)());
    let write_failed = |source| Error::Io { action: "write", path: dir.clone(), source };
    disk.create_dir_all(dir).map_err(write_failed)?;
    if disk
        .read_dir(dir)
        .map_err(write_failed)?
        .iter()
        .any(|entry| !["lock", "secret"].contains(&&*entry.name) && !disk::is_foreign(&entry.name))
    {
        let why = "it is not empty, and a restore never overwrites data: specify a new directory"
            .to_owned();
        return Err(Error::Identity { path: dir.clone(), why });
    }
    let (cluster, backup) = match restore_source {
        RestoreSource::Backup(path) => verify_backup_and_clock(path, seams)
            .map(|backup| (backup.header.cluster, Some(backup)))?,
        RestoreSource::Nothing(cluster) => (cluster, None),
    };
    let partitions = backup.map_or(config.partitions, |backup| backup.header.partitions);
    let node = model::Node {
        id: NodeId(u64::from_le_bytes(seams.random_bytes()).max(1)),
        address: config.address.clone(),
    };
    let (all_stores, mut stores) = (seams.stores.open(&dir.join("state"))?, BTreeMap::new());
    for id in (0..=partitions).map(PartitionId) {
        stores.insert(id, all_stores.partition(&format!("p{id}"))?);
    }
    if let RestoreSource::Backup(path) = restore_source {
        let mut reader = BackupReader::open(disk, path)?;
        for id in reader.header.partitions_in_file_order() {
            raft::fill_store(&*stores[&id], Vec::new(), |each| {
                reader.read_partition(&mut |key, value| each(key, Some(value)))
            })
            .map_err(write_failed)?;
        }
    }
    let unusable =
        |failure: Failure| Error::Identity { path: dir.clone(), why: failure.to_string() };
    let mut editor = StateEditor::new(stores, now).map_err(unusable)?;
    if backup.is_none() {
        let (policies, default_policy) = (config.all_policies(), config.default_policy.clone());
        let init = InitCluster {
            cluster,
            nodes: vec![node.clone()],
            partitions,
            policies,
            default_policy,
        };
        editor.apply(PartitionId::DIRECTORY, Command::InitCluster(init)).map_err(unusable)?;
    }
    let begin = BeginRecovery {
        generation: editor.generation,
        backup_time: backup.map_or(0, |backup| backup.header.time),
        node: node.clone(),
    };
    editor.begin_recovery(&begin).map_err(unusable)?;

    let (wal, index) = (open_log(config, seams).await?, editor.last_index());
    for (id, store) in &editor.stores {
        let snapshots = SnapshotDir::open(seams.disk.clone(), dir.join(format!("snapshots/p{id}")))
            .map_err(write_failed)?;
        let log = LogStore::new(node.id.0, id.0, wal.clone());
        raft::create_group(&node, index, &**store, &snapshots, log).await.map_err(write_failed)?;
    }
    wal.close()
        .await
        .map_err(|source| Error::Log { path: dir.join("log"), source: source.into() })?;
    CopyRecord::restored(editor.generation).save(disk, dir)?;
    let mut identity = NodeIdentity::new(node.id, partitions);
    identity.cluster = Some(cluster);
    identity.save(disk, dir)?;
    Ok(RestoredNode { cluster, era: editor.generation, backup })
}

fn verify_backup_and_clock(path: &Path, seams: &Seams) -> Result<VerifiedBackup, Error> {
    let backup = check(&*seams.disk, path)?;
    if (seams.clock)() + CLOCK_SLACK < backup.header.time {
        let why = "the backup is newer than this machine's clock: correct the clock, or if the backup \
                   was made with a clock that was ahead, restore another";
        return Err(Error::Backup { path: path.into(), why: why.to_owned() });
    }
    Ok(backup)
}

/// Applies commands to the stores, in place of a log.
struct StateEditor {
    stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    now: u64,
    generation: u64,
    commands: u64,
}

impl StateEditor {
    fn new(stores: BTreeMap<PartitionId, Arc<dyn Store>>, now: u64) -> Result<Self, Failure> {
        let previous_generation = read::recovery(&*stores[&PartitionId::DIRECTORY].snapshot())?
            .map_or(0, |recovery| recovery.era);
        Ok(Self {
            stores,
            now,
            generation: (now / 1_000_000).max(previous_generation + 1),
            commands: 0,
        })
    }

    fn last_index(&self) -> u64 {
        BeginRecovery::first_number(self.generation) + self.commands / MAX_BATCH as u64
    }

    fn apply(&mut self, id: PartitionId, command: Command) -> Result<(), Failure> {
        self.apply_at(id, self.now, command)
    }

    /// A log time that the lost cluster cannot have passed in a partition. A recovery examines the chunks with earlier
    /// write ids. If log time was ahead at the backup, the clock does not bound it.
    fn unreached_time(&self, id: PartitionId, backup_time: u64) -> Result<u64, Failure> {
        let log_time = read::status(&*self.stores[&id].snapshot())?.log_time;
        let was_ahead = backup_time > 0 && is_future(log_time, backup_time);
        let lead = if was_ahead { log_time - backup_time } else { 0 };
        Ok(self.now + lead)
    }

    fn apply_at(&mut self, id: PartitionId, time: u64, command: Command) -> Result<(), Failure> {
        self.commands += 1;
        let index = raft::sequence(self.last_index(), self.commands as usize % MAX_BATCH);
        let (store, entry) = (
            &self.stores[&id],
            Entry {
                index,
                time,
                ahead: time - self.now,
                jump: None,
                expires: None,
                writer: None,
                request: None,
                command,
            },
        );
        let applied = state::apply(&*store.snapshot(), &entry)?;
        store.write(applied.changes)?;
        Ok(applied.reply.map(drop)?)
    }

    fn suspensions_of_former_accounts(&self, map: &ClusterMap) -> Result<Vec<Command>, Failure> {
        let mut named = Accounts::new();
        for partition in &map.partitions {
            let view = self.stores[&partition.id].snapshot();
            let mut next = Some(GrantScan::START);
            while let Some(scan) = next {
                next = scan.step(&*view, &mut named)?;
            }
        }
        Ok(grant_scan::suspensions(named))
    }

    /// Raises the feature level and begins the recovery in every partition. The partitions of a backup were captured at
    /// different times, so it then refreshes each container's entry in its account's listing, including the entries of
    /// containers that no longer exist.
    fn begin_recovery(&mut self, begin: &BeginRecovery) -> Result<(), Failure> {
        let Some(map) = read::cluster_map(&*self.stores[&PartitionId::DIRECTORY].snapshot())?
        else {
            return Err(model::Error::invalid(
                "the backup was made before the cluster was bootstrapped",
            )
            .into());
        };
        let directory = PartitionId::DIRECTORY;
        if read::status(&*self.stores[&directory].snapshot())?.feature_level < level::SUSPENSIONS {
            let time = self.unreached_time(directory, begin.backup_time)?;
            for command in self.suspensions_of_former_accounts(&map)? {
                self.apply_at(directory, time, command)?;
            }
        }
        for id in Vec::from_iter(self.stores.keys().copied()) {
            let time = self.unreached_time(id, begin.backup_time)?;
            self.apply_at(id, time, Command::RaiseFeatureLevel { level: level::HIGHEST })?;
            self.apply_at(id, time, Command::BeginRecovery(begin.clone()))?;
        }
        for id in map.partitions.iter().map(|partition| partition.id) {
            let (view, mut after) = (self.stores[&id].snapshot(), None);
            loop {
                let (containers, next) = read::find_containers(&*view, None, after.as_ref())?;
                for (account, container) in containers {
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
