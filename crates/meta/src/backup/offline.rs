//! Offline backup of stopped nodes: the survivors of a lost majority, or copies of data directories.

use super::{BackupHeader, encoder};
use crate::{
    Config, Error, Seams,
    consensus::raft::{LogId, LogStore, SnapshotDir, StateMachine, as_changes},
    node::{open_log, open_stores},
    seams::PartitionStores,
    storage::identity::NodeIdentity,
};
use boxed::boxed;
use kvstore::{Change, Read};
use model::{ClusterId, PartitionId};
use state::read;
use std::{io, ops::Bound::Unbounded, path::PathBuf, sync::Arc};
use wal::Wal;

/// Writes a backup to `out`. Each partition is taken from the directory with the longest log, including all entries of
/// that log. The directories are opened as at a normal start, and can still be started afterwards.
///
/// # Errors
/// A directory is in use, is damaged, or belongs to another cluster than the first.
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
    let Some(first) = survivors.first() else { return Ok(()) };
    let (cluster, partitions) = (first.cluster, first.identity.partitions);
    let level = survivors.iter().map(|survivor| survivor.identity.level).max().unwrap_or(0);
    let header = BackupHeader { cluster, time: (seams.clock)(), level, partitions };
    let write_failed =
        |source| Error::Io { action: "write the backup of", path: first.dir.clone(), source };
    let mut hash = header.hasher();
    out.write_all(&header.encode()).map_err(write_failed)?;
    for id in header.partitions_in_file_order() {
        let mut replicas = Vec::new();
        for survivor in &survivors {
            let read_failed =
                |source| Error::Io { action: "read", path: survivor.dir.clone(), source };
            replicas.push(survivor.replica(id, seams).await.map_err(read_failed)?);
        }
        let Some(OfflineReplica { view, changes, .. }) =
            replicas.into_iter().max_by_key(|replica| replica.position)
        else {
            continue;
        };
        let (view, mut encoder) =
            (state::overlaid(&*view, changes), encoder().map_err(write_failed)?);
        let mut pairs = as_changes(view.range(Unbounded, Unbounded, false));
        while let Some(bytes) = encoder.next(&mut pairs).map_err(write_failed)? {
            out.write_all(&bytes).map_err(write_failed)?;
        }
        hash.update(encoder.hash().as_bytes());
    }
    for survivor in &survivors {
        let path = survivor.dir.join("log");
        survivor.wal.close().await.map_err(|source| Error::Log { path, source: source.into() })?;
    }
    out.write_all(hash.finalize().as_bytes()).map_err(write_failed)
}

struct StoppedNode {
    dir: PathBuf,
    cluster: ClusterId,
    identity: NodeIdentity,
    wal: Wal,
    stores: Arc<dyn PartitionStores>,
}

struct OfflineReplica {
    /// Its generation and its last log entry.
    position: (u64, Option<LogId>),
    view: Box<dyn Read>,
    changes: Vec<Change>,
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

    async fn replica(&self, id: PartitionId, seams: &Seams) -> io::Result<OfflineReplica> {
        let name = format!("p{id}");
        let store = self.stores.partition(&name).map_err(io::Error::other)?;
        let snapshots =
            SnapshotDir::open(seams.disk.clone(), self.dir.join("snapshots").join(name))?;
        let log = LogStore::new(self.identity.id.0, id.0, self.wal.clone());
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
        let ((last, changes), view) = (machine.unapplied_changes().await?, store.snapshot());
        let generation =
            read::recovery(&*view).map_err(io::Error::other)?.map_or(0, |recovery| recovery.era);
        Ok(OfflineReplica { position: (generation, last), view, changes })
    }
}
