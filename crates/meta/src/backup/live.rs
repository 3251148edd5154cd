//! Online backup of a running node.

use super::{BackupHeader, encoder};
use crate::{
    consensus::{
        partition::{DEADLINE, Partition},
        raft::{SnapshotEncoder, as_changes},
    },
    node::Node,
    startup::admission::RETRY_DELAY,
};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use kvstore::Change;
use model::{Error, PartitionId};
use std::{collections::VecDeque, io, ops::Bound::Unbounded};
use tokio::time::Instant;

impl Node {
    /// Streams a backup that includes everything acknowledged before the call. Writes continue meanwhile. The
    /// stream fails if a partition has no leader.
    pub fn backup(&self) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let map = self.registry.logged_map()?;
        let header = BackupHeader {
            cluster: map.cluster,
            time: self.time(),
            level: self.partitions.values().map(Partition::feature_level).max().unwrap_or(0),
            partitions: map.partitions.len() as u32,
        };
        let writer = BackupWriter {
            node: self.clone(),
            remaining: header.partitions_in_file_order().collect(),
            current: None,
            hash: Some(header.hasher()),
        };
        let rest = stream::try_unfold(writer, |mut writer| async move {
            Ok(writer.next().await?.map(|bytes| (Bytes::from(bytes), writer)))
        });
        Ok(stream::iter([Ok(header.encode().into())]).chain(rest))
    }
}

type Records = Box<dyn Iterator<Item = io::Result<Change>> + Send>;

struct BackupWriter {
    node: Node,
    remaining: VecDeque<PartitionId>,
    /// The partition that is being written.
    current: Option<(SnapshotEncoder, Records)>,
    /// `None` once the final hash is written.
    hash: Option<blake3::Hasher>,
}

impl BackupWriter {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let failed = |error: io::Error| Error::internal(format!("the backup failed: {error}"));
        loop {
            let Some((mut encoder, mut records)) = self.current.take() else {
                let Some(id) = self.remaining.pop_front() else {
                    return Ok(self.hash.take().map(|hash| hash.finalize().as_bytes().to_vec()));
                };
                self.current =
                    Some((encoder().map_err(failed)?, current_records(&self.node, id).await?));
                continue;
            };
            let next = move || (encoder.next(&mut records), encoder, records);
            let (bytes, encoder, records) = disk::offload(&*self.node.seams.disk, next).await;
            if let Some(bytes) = bytes.map_err(failed)? {
                self.current = Some((encoder, records));
                return Ok(Some(bytes));
            }
            self.hash.iter_mut().for_each(|hash| _ = hash.update(encoder.hash().as_bytes()));
        }
    }
}

/// Returns the up-to-date records of a partition, waiting for an election if necessary.
async fn current_records(node: &Node, id: PartitionId) -> Result<Records, Error> {
    let (partition, started) = (node.partition(id)?, Instant::now());
    while let Err(error) = node.catch_up(partition).await {
        if started.elapsed() >= DEADLINE {
            return Err(Error::unavailable(format!(
                "the backup was aborted: {error}. If a majority of the metadata nodes is \
                 lost, use --offline"
            )));
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
    Ok(Box::new(as_changes(partition.store().scan(Unbounded, Unbounded))))
}
