//! The backup of a node that runs.

use super::{Header, encoder};
use crate::{
    admission::PAUSE,
    node::Node,
    partition::{DEADLINE, Partition},
    raft::Encoder,
};
use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use model::{Error, PartitionId};
use std::collections::VecDeque;
use store::Read;
use tokio::time::Instant;

impl Node {
    /// The bytes of a backup with everything that was acknowledged before. Writes go on meanwhile. The
    /// stream ends with an error if a partition has no leader.
    pub fn backup(&self) -> Result<impl Stream<Item = Result<Bytes, Error>> + Send + use<>, Error> {
        let map = self.0.registry.logged()?;
        let header = Header {
            cluster: map.cluster,
            time: self.time(),
            level: self.0.partitions.values().map(Partition::level).max().unwrap_or(0),
            partitions: map.partitions.len() as u32,
        };
        let writer = Writer {
            node: self.clone(),
            left: header.order().collect(),
            at: None,
            hash: Some(header.hasher()),
        };
        let rest = stream::try_unfold(writer, |mut writer| async move {
            Ok(writer.next().await?.map(|bytes| (Bytes::from(bytes), writer)))
        });
        Ok(stream::iter([Ok(header.encode().into())]).chain(rest))
    }
}

struct Writer {
    node: Node,
    left: VecDeque<PartitionId>,
    /// The partition that is being written.
    at: Option<(Encoder, Box<dyn Read>)>,
    /// `None` once it is written.
    hash: Option<blake3::Hasher>,
}

impl Writer {
    async fn next(&mut self) -> Result<Option<Vec<u8>>, Error> {
        let failed = |error: std::io::Error| Error::internal(format!("the backup failed: {error}"));
        loop {
            let Some((mut encoder, view)) = self.at.take() else {
                let Some(id) = self.left.pop_front() else {
                    return Ok(self.hash.take().map(|hash| hash.finalize().as_bytes().to_vec()));
                };
                self.at = Some((encoder().map_err(failed)?, view_of(&self.node, id).await?));
                continue;
            };
            let next = move || (encoder.next(&*view), encoder, view);
            let (bytes, encoder, view) = disk::offload(&*self.node.0.seams.disk, next).await;
            if let Some(bytes) = bytes.map_err(failed)? {
                self.at = Some((encoder, view));
                return Ok(Some(bytes));
            }
            self.hash.iter_mut().for_each(|hash| _ = hash.update(encoder.hash().as_bytes()));
        }
    }
}

/// An election is waited for.
async fn view_of(node: &Node, id: PartitionId) -> Result<Box<dyn Read>, Error> {
    let (partition, started) = (node.partition(id)?, Instant::now());
    while let Err(error) = node.catch_up(partition).await {
        if started.elapsed() >= DEADLINE {
            return Err(Error::unavailable(format!(
                "the backup is broken off: {error}. If most metadata nodes are lost, use --offline"
            )));
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(partition.local())
}
