//! Creates a new single-node cluster from a backup, in two steps. Between them, the crate `recovery` edits the stores.
//!
//! The node gets a new id, the old cluster's id, and a new generation. `node.json` is written last, so an
//! interrupted restore does not leave a usable node.

use super::{BackupReader, StateTimes, VerifiedBackup, check, offline::TIMES_KEY};
use crate::{
    Config, Error, PartitionStores, Seams,
    consensus::raft::{self, LogStore, SnapshotDir},
    node::open_log,
    storage::{copies::CopyRecord, identity::NodeIdentity},
};
use boxed::boxed;
use disk::Disk;
use kvstore::Store;
use model::{ClusterId, NodeId, PartitionId};
use std::{collections::BTreeMap, io, path::Path, sync::Arc};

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

/// The state stores of a restore, which have no log yet.
pub struct RestoredStores {
    pub cluster: ClusterId,
    /// The backup, if there was one.
    pub backup: Option<VerifiedBackup>,
    /// The node that they will belong to.
    pub node: model::Node,
    pub stores: BTreeMap<PartitionId, Arc<dyn Store>>,
    /// The time of each partition's state.
    pub times: BTreeMap<PartitionId, u64>,
    partitions: u32,
    /// Keeps the stores' directory open.
    _all_stores: Arc<dyn PartitionStores>,
}

impl RestoredStores {
    /// Fills the stores in the data directory of `config`, which must be empty.
    ///
    /// # Errors
    /// The directory is not empty, the backup is damaged or of a newer release, or the clock is behind it.
    pub fn load(
        restore_source: RestoreSource<'_>,
        config: &Config,
        seams: &Seams,
    ) -> Result<Self, Error> {
        let disk = &*seams.disk;
        let dir = &config.data_dir;
        let write_failed = |source| Error::Io { action: "write", path: dir.clone(), source };
        check_is_empty(disk, dir)?;
        let (cluster, backup) = match restore_source {
            RestoreSource::Backup(path) => {
                let backup = verify_backup_and_clock(path, seams)?;
                (backup.header.cluster, Some(backup))
            }
            RestoreSource::Nothing(cluster) => (cluster, None),
        };
        let partitions = backup.map_or(config.partitions, |backup| backup.header.partitions);
        let node = model::Node {
            id: NodeId(u64::from_le_bytes(seams.random_bytes()).max(1)),
            address: config.address.clone(),
        };

        let all_stores = seams.stores.open(&dir.join("state"))?;
        let mut stores = BTreeMap::new();
        for id in (0..=partitions).map(PartitionId) {
            stores.insert(id, all_stores.partition(&format!("p{id}"))?);
        }
        let times = match restore_source {
            RestoreSource::Backup(path) => {
                fill_stores(BackupReader::open(disk, path)?, &stores).map_err(write_failed)?
            }
            RestoreSource::Nothing(_) => stores.keys().map(|id| (*id, 0)).collect(),
        };
        Ok(Self { cluster, backup, node, stores, times, partitions, _all_stores: all_stores })
    }

    /// Makes each partition a Raft group of one node, whose log continues after `index`.
    ///
    /// # Errors
    /// The data directory cannot be written.
    #[boxed]
    pub async fn create_node(
        &self,
        generation: u64,
        index: u64,
        config: &Config,
        seams: &Seams,
    ) -> Result<(), Error> {
        let disk = &*seams.disk;
        let dir = &config.data_dir;
        let node = &self.node;
        let write_failed = |source| Error::Io { action: "write", path: dir.clone(), source };
        let wal = open_log(config, seams).await?;
        for (id, store) in &self.stores {
            let snapshots =
                SnapshotDir::open(seams.disk.clone(), dir.join(format!("snapshots/p{id}")))
                    .map_err(write_failed)?;
            let log = LogStore::new(node.id.0, id.0, wal.clone());
            raft::create_group(node, index, &**store, &snapshots, log)
                .await
                .map_err(write_failed)?;
        }
        wal.close()
            .await
            .map_err(|source| Error::Log { path: dir.join("log"), source: source.into() })?;
        CopyRecord::restored(generation).save(disk, dir)?;
        let mut identity = NodeIdentity::new(node.id, self.partitions);
        identity.cluster = Some(self.cluster);
        identity.save(disk, dir)
    }
}

/// Creates the data directory of a restore, or checks that it is empty.
///
/// # Errors
/// [`Error::Identity`] if it is not empty.
pub fn check_is_empty(disk: &dyn Disk, dir: &Path) -> Result<(), Error> {
    let write_failed = |source| Error::Io { action: "write", path: dir.into(), source };
    disk.create_dir_all(dir).map_err(write_failed)?;
    let is_data = |name: &str| !["lock", "secret"].contains(&name) && !disk::is_foreign(name);
    if disk.read_dir(dir).map_err(write_failed)?.iter().any(|entry| is_data(&entry.name)) {
        let why = "it is not empty, and a restore never overwrites data: specify a new directory";
        return Err(Error::Identity { path: dir.into(), why: why.to_owned() });
    }
    Ok(())
}

/// Copies each partition into its store. Returns the time of each partition's state.
fn fill_stores(
    mut reader: BackupReader,
    stores: &BTreeMap<PartitionId, Arc<dyn Store>>,
) -> io::Result<BTreeMap<PartitionId, u64>> {
    let mut times = BTreeMap::new();
    for id in reader.header.partitions_in_file_order() {
        // In an offline backup, a record of the partition overrides the header's time.
        let mut time = reader.header.time;
        raft::fill_store(&*stores[&id], Vec::new(), |each| {
            reader.read_partition(&mut |key, value| {
                if key == TIMES_KEY {
                    time =
                        postcard::from_bytes::<StateTimes>(value).map_err(io::Error::other)?.time;
                }
                each(key, Some(value))
            })
        })?;
        times.insert(id, time);
    }
    Ok(times)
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
