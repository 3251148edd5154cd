//! Online backup of a running node.

use super::{BackupHeader, encoder};
use crate::{
    consensus::{
        partition::{DEADLINE, Partition},
        raft::SnapshotEncoder,
    },
    node::Node,
    startup::admission::RETRY_DELAY,
};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use kvstore::Read;
use model::{Error, PartitionId};
use std::collections::VecDeque;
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

struct BackupWriter {
    node: Node,
    remaining: VecDeque<PartitionId>,
    /// The partition that is being written.
    current: Option<(SnapshotEncoder, Box<dyn Read>)>,
    /// `None` once the final hash is written.
    hash: Option<blake3::Hasher>,
}

impl BackupWriter {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let failed = |error: std::io::Error| Error::internal(format!("the backup failed: {error}"));
        loop {
            let Some((mut encoder, view)) = self.current.take() else {
                let Some(id) = self.remaining.pop_front() else {
                    return Ok(self.hash.take().map(|hash| hash.finalize().as_bytes().to_vec()));
                };
                self.current =
                    Some((encoder().map_err(failed)?, current_view(&self.node, id).await?));
                continue;
            };
            let next = move || (encoder.next(&*view), encoder, view);
            let (bytes, encoder, view) = disk::offload(&*self.node.seams.disk, next).await;
            if let Some(bytes) = bytes.map_err(failed)? {
                self.current = Some((encoder, view));
                return Ok(Some(bytes));
            }
            self.hash.iter_mut().for_each(|hash| _ = hash.update(encoder.hash().as_bytes()));
        }
    }
}

/// Returns an up-to-date view of a partition, waiting for an election if necessary.
async fn current_view(node: &Node, id: PartitionId) -> Result<Box<dyn Read>, Error> {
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
    Ok(partition.local_view())
}
