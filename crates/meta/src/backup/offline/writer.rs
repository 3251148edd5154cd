//! Writes a backup whose partitions come from several sources.

use super::{Contents, LogPosition, OfflineSource, StateTimes, TIMES_KEY};
use crate::{
    Error,
    backup::{BackupHeader, encoder},
    consensus::raft::{APPLIED_KEY, SnapshotEncoder, log_id},
};
use boxed::boxed;
use disk::File;
use kvstore::{Change, Read};
use model::PartitionId;
use std::{
    collections::BTreeMap,
    io::{self, IoSlice},
    ops::Bound::Unbounded,
    path::Path,
};

/// How many bytes of records are collected before they are encoded.
const BATCH_BYTES: usize = 1 << 20;

/// The source of one partition of a backup, and the times that the backup states for it.
pub struct ChosenPartition<'a> {
    pub source: &'a OfflineSource,
    pub times: StateTimes,
}

/// Writes a backup into the empty file `out`, which is at `path`, and does not sync it. The header has the time of the
/// oldest partition. A data partition that `chosen` lacks is empty, and has no time.
///
/// # Errors
/// `chosen` lacks the directory, a source lacks its partition or cannot be read, or `out` cannot be written.
#[boxed]
pub async fn write_backup(
    chosen: &BTreeMap<PartitionId, ChosenPartition<'_>>,
    out: &dyn File,
    path: &Path,
) -> Result<(), Error> {
    let lacks =
        |id| Error::Backup { path: path.into(), why: format!("no source has partition {id}") };
    let write_failed = |source| Error::Io { action: "write", path: path.into(), source };
    let directory = chosen.get(&PartitionId::DIRECTORY).ok_or(lacks(PartitionId::DIRECTORY))?;
    let states = chosen.iter().filter_map(|(id, it)| it.source.summary.states.get(id));
    let header = BackupHeader {
        cluster: directory.source.summary.cluster,
        time: chosen.values().map(|it| it.times.time).min().unwrap_or(0),
        level: states.map(|state| state.feature_level).max().unwrap_or(0),
        partitions: directory.source.summary.partitions,
    };
    let mut out = Appender { file: out, offset: 0 };
    let mut hash = header.hasher();
    out.append(&header.encode()).map_err(write_failed)?;
    for id in header.partitions_in_file_order() {
        let Some(ChosenPartition { source, times }) = chosen.get(&id) else {
            let empty =
                SnapshotWriter::new(&mut out, LogPosition::default(), StateTimes::default())
                    .map_err(write_failed)?;
            hash.update(empty.finish().map_err(write_failed)?.as_bytes());
            continue;
        };
        let state = source.summary.states.get(&id).ok_or_else(|| lacks(id))?;
        let mut snapshot =
            SnapshotWriter::new(&mut out, state.position, *times).map_err(write_failed)?;
        copy_records(source, id, &mut snapshot).await.map_err(|error| Error::Backup {
            path: source.path().into(),
            why: format!("cannot copy partition {id} into {}: {error}", path.display()),
        })?;
        hash.update(snapshot.finish().map_err(write_failed)?.as_bytes());
    }
    out.append(hash.finalize().as_bytes()).map_err(write_failed)
}

impl OfflineSource {
    fn path(&self) -> &Path {
        match &self.contents {
            Contents::File(file) => &file.path,
            Contents::Node(node) => &node.dir,
        }
    }
}

async fn copy_records(
    source: &OfflineSource,
    id: PartitionId,
    snapshot: &mut SnapshotWriter<'_, '_>,
) -> io::Result<()> {
    let node = match &source.contents {
        Contents::File(file) => return file.scan(id, &mut |key, value| snapshot.add(key, value)),
        Contents::Node(node) => node,
    };
    let replica = node.replicas.get(&id).ok_or(io::ErrorKind::NotFound)?;
    let changes = replica.machine.unapplied_changes().await?;
    let committed = replica.store.snapshot();
    let view = state::overlaid(&*committed, changes);
    for pair in view.range(Unbounded, Unbounded, false) {
        let (key, value) = pair.map_err(io::Error::other)?;
        snapshot.add(&key, &value)?;
    }
    Ok(())
}

struct Appender<'a> {
    file: &'a dyn File,
    offset: u64,
}

impl Appender<'_> {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(&[IoSlice::new(bytes)], self.offset)?;
        self.offset += bytes.len() as u64;
        Ok(())
    }
}

/// Writes the snapshot of one partition, one record at a time.
struct SnapshotWriter<'a, 'file> {
    out: &'a mut Appender<'file>,
    encoder: SnapshotEncoder,
    batch: Vec<Change>,
    batch_bytes: usize,
}

impl<'a, 'file> SnapshotWriter<'a, 'file> {
    fn new(
        out: &'a mut Appender<'file>,
        position: LogPosition,
        times: StateTimes,
    ) -> io::Result<Self> {
        let last = log_id(position.term, position.leader, position.index);
        let batch = vec![
            (APPLIED_KEY.to_vec(), Some(postcard::to_vec(&last).map_err(io::Error::other)?)),
            (TIMES_KEY.to_vec(), Some(postcard::to_vec(&times).map_err(io::Error::other)?)),
        ];
        Ok(Self { out, encoder: encoder()?, batch, batch_bytes: 0 })
    }

    /// Adds a record, unless it belongs to the Raft driver: `new` has added the only such records that a backup needs.
    fn add(&mut self, key: &[u8], value: &[u8]) -> io::Result<()> {
        if key.first() == Some(&state::DRIVER_PREFIX) {
            return Ok(());
        }
        self.batch.push((key.to_vec(), Some(value.to_vec())));
        self.batch_bytes += key.len() + value.len();
        if self.batch_bytes >= BATCH_BYTES { self.write_batch() } else { Ok(()) }
    }

    fn write_batch(&mut self) -> io::Result<()> {
        self.batch_bytes = 0;
        let mut records = std::mem::take(&mut self.batch).into_iter().map(Ok);
        // The encoder ends the snapshot if it gets no record.
        while records.len() > 0
            && let Some(block) = self.encoder.next(&mut records)?
        {
            self.out.append(&block)?;
        }
        Ok(())
    }

    fn finish(mut self) -> io::Result<blake3::Hash> {
        self.write_batch()?;
        while let Some(end) = self.encoder.next(&mut std::iter::empty())? {
            self.out.append(&end)?;
        }
        Ok(self.encoder.hash())
    }
}
