//! The backup of nodes that are stopped: the survivors of a lost majority, or copies of data directories.

use super::{Header, encoder};
use crate::{
    Config, Error, Seams,
    identity::Identity,
    node::{PartitionStores, open_log, open_stores},
    raft::{LogId, LogStore, Machine, SnapshotDir},
};
use boxed::boxed;
use model::{ClusterId, PartitionId};
use state::read;
use std::{io, path::PathBuf, sync::Arc};
use store::{Change, Read};
use wal::Wal;

/// Writes a backup to `out`. Each partition is taken from the directory whose log goes furthest, with all
/// entries in it. The directories are opened as by a start, and can still be started afterwards.
///
/// # Errors
/// A directory is in use, damaged, or of another cluster than the first.
#[boxed]
pub async fn offline(
    configs: &[Config],
    seams: &Seams,
    out: &mut (dyn io::Write + Send),
) -> Result<(), Error> {
    let mut survivors = Vec::<Survivor>::new();
    for config in configs {
        let next = Survivor::open(config, seams).await?;
        if let Some(first) = survivors.first().filter(|first| first.cluster != next.cluster) {
            let why = format!(
                "it is of another cluster than {}: leave one of them out",
                first.dir.display()
            );
            return Err(Error::Backup { path: next.dir, why });
        }
        survivors.push(next);
    }
    let Some(first) = survivors.first() else { return Ok(()) };
    let (cluster, partitions) = (first.cluster, first.identity.partitions);
    let level = survivors.iter().map(|it| it.identity.level).max().unwrap_or(0);
    let header = Header { cluster, time: (seams.clock)(), level, partitions };
    let unwritten =
        |source| Error::Io { action: "write the backup of", path: first.dir.clone(), source };
    let mut hash = header.hasher();
    out.write_all(&header.encode()).map_err(unwritten)?;
    for id in header.order() {
        let mut replicas = Vec::new();
        for survivor in &survivors {
            let unread = |source| Error::Io { action: "read", path: survivor.dir.clone(), source };
            replicas.push(survivor.replica(id, seams).await.map_err(unread)?);
        }
        let Some(Replica { view, changes, .. }) = replicas.into_iter().max_by_key(|it| it.reach)
        else {
            continue;
        };
        let (view, mut encoder) = (state::overlaid(&*view, changes), encoder().map_err(unwritten)?);
        while let Some(bytes) = encoder.next(&view).map_err(unwritten)? {
            out.write_all(&bytes).map_err(unwritten)?;
        }
        hash.update(encoder.hash().as_bytes());
    }
    for survivor in &survivors {
        let path = survivor.dir.join("log");
        survivor.wal.close().await.map_err(|source| Error::Log { path, source: source.into() })?;
    }
    out.write_all(hash.finalize().as_bytes()).map_err(unwritten)
}

struct Survivor {
    dir: PathBuf,
    cluster: ClusterId,
    identity: Identity,
    wal: Wal,
    stores: Arc<dyn PartitionStores>,
}

struct Replica {
    /// Its era and its last entry.
    reach: (u64, Option<LogId>),
    view: Box<dyn Read>,
    changes: Vec<Change>,
}

impl Survivor {
    async fn open(config: &Config, seams: &Seams) -> Result<Self, Error> {
        let dir = config.data_dir.clone();
        let found = Identity::read(&*seams.disk, &dir)?.and_then(|it| Some((it.cluster?, it)));
        let Some((cluster, identity)) = found else {
            let why = "it is not the directory of a member: name the one with `node.json` in it";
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

    async fn replica(&self, id: PartitionId, seams: &Seams) -> io::Result<Replica> {
        let name = format!("p{id}");
        let store = self.stores.partition(&name).map_err(io::Error::other)?;
        let snapshots =
            SnapshotDir::open(seams.disk.clone(), self.dir.join("snapshots").join(name))?;
        let log = LogStore::new(self.identity.id.0, id.0, self.wal.clone());
        let (changed, reached) = Default::default();
        let mut machine =
            Machine::open(id, seams.disk.clone(), store.clone(), snapshots, log, changed, reached)?;
        machine.reach_snapshot().await?;
        let ((last, changes), view) = (machine.rest_of_log().await?, store.snapshot());
        let era = read::recovery(&*view).map_err(io::Error::other)?.map_or(0, |it| it.era);
        Ok(Replica { reach: (era, last), view, changes })
    }
}
