//! One partition's snapshot for a backup, from the local replica or from a node of another set.

use super::encoder;
use crate::{
    consensus::{
        partition::Partition,
        raft::{SnapshotEncoder, applied_sequence, as_changes},
    },
    node::Node,
};
use disk::Disk;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use kvstore::Change;
use model::{Error, PartitionId};
use proto::v1;
use std::{io, ops::Bound::Unbounded, sync::Arc, time::Duration};

/// Timeout for receiving one part from another node.
const PART_TIMEOUT: Duration = Duration::from_secs(60);

/// The parts of a snapshot. Only the last part has the hash. A stream that does not reach that part ends with an error.
pub(crate) type ExportStream = BoxStream<'static, Result<v1::ExportPart, Error>>;

type Records = Box<dyn Iterator<Item = io::Result<Change>> + Send>;

impl Node {
    /// Streams the local replica, with everything that was acknowledged before the call.
    pub(crate) async fn export(&self, id: PartitionId) -> Result<ExportStream, Error> {
        let not_served =
            || Error::unavailable(format!("node {} does not serve partition {id}", self.id));
        let partition = self.readable(id).ok_or_else(not_served)?;
        self.catch_up(partition).await?;
        let records = all_records(partition).ok_or_else(not_served)?;
        encode(self.seams.disk.clone(), records)
    }

    /// [`Self::export`] at another node.
    pub(crate) async fn export_from(
        &self,
        address: &str,
        id: PartitionId,
    ) -> Result<ExportStream, Error> {
        let mut peer = self.peers.exports(address)?;
        let response = peer.export_partition(v1::ReadIndexRequest { partition: id.0 }).await;
        let parts = response.map_err(|status| proto::from_status(&status))?.into_inner();
        let parts = parts.map_err(|status| proto::from_status(&status)).boxed();
        let address = address.to_owned();
        let aborted = move |error: Error| {
            Error::unavailable(format!(
                "the backup was aborted while {address} sent partition {id}: {error}; try again"
            ))
        };
        Ok(verified(parts).map_err(aborted).boxed())
    }
}

/// Opens a scan of the whole store. `None` if the store is incomplete just before or just after the scan is opened,
/// because a snapshot is being installed or the replica was discarded.
fn all_records(partition: &Partition) -> Option<Records> {
    let is_complete = || applied_sequence(&*partition.local_view()).is_some();
    let was_complete = is_complete();
    let records: Records = Box::new(as_changes(partition.store().scan(Unbounded, Unbounded)));
    (was_complete && is_complete()).then_some(records)
}

pub(super) fn encode(disk: Arc<dyn Disk>, records: Records) -> Result<ExportStream, Error> {
    let export = LocalExport { disk, encoder: encoder().map_err(encoding_failed)?, records };
    Ok(stream::try_unfold(export, LocalExport::next_part).boxed())
}

fn encoding_failed(error: io::Error) -> Error {
    Error::internal(format!("the backup failed: {error}"))
}

struct LocalExport {
    disk: Arc<dyn Disk>,
    encoder: SnapshotEncoder,
    records: Records,
}

impl LocalExport {
    async fn next_part(mut self) -> Result<Option<(v1::ExportPart, Self)>, Error> {
        let disk = self.disk.clone();
        // The closure runs on another thread, so it takes `self` and hands it back.
        let encode_block = move || (self.encoder.next(&mut self.records), self);
        let (data, export) = disk::offload(&*disk, encode_block).await;
        let Some(data) = data.map_err(encoding_failed)? else { return Ok(None) };
        let mut part = v1::ExportPart { data: data.into(), ..Default::default() };
        if export.encoder.is_complete() {
            part.hash = export.encoder.hash().as_bytes().to_vec();
        }
        Ok(Some((part, export)))
    }
}

/// Fails the stream if the snapshot is incomplete or damaged.
fn verified(parts: ExportStream) -> ExportStream {
    let export = ReceivedExport { parts, hasher: blake3::Hasher::new(), is_complete: false };
    stream::try_unfold(export, ReceivedExport::next_part).boxed()
}

struct ReceivedExport {
    parts: ExportStream,
    hasher: blake3::Hasher,
    is_complete: bool,
}

impl ReceivedExport {
    async fn next_part(mut self) -> Result<Option<(v1::ExportPart, Self)>, Error> {
        if self.is_complete {
            return Ok(None);
        }
        let part = match tokio::time::timeout(PART_TIMEOUT, self.parts.next()).await {
            Ok(Some(part)) => part?,
            Ok(None) => return Err(Error::unavailable("the snapshot ended early")),
            Err(_) => return Err(Error::unavailable("the node stopped responding")),
        };
        let damaged = || Error::unavailable("the snapshot does not match its hash");
        // The data of the last part ends with the hash of all earlier bytes. In the other parts, `hash` is empty.
        let hashed_bytes = part.data.strip_suffix(&part.hash[..]).ok_or_else(damaged)?;
        self.hasher.update(hashed_bytes);
        self.is_complete = !part.hash.is_empty();
        if self.is_complete && self.hasher.finalize().as_bytes()[..] != part.hash[..] {
            return Err(damaged());
        }
        Ok(Some((part, self)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn receive(parts: Vec<v1::ExportPart>) -> Result<Vec<v1::ExportPart>, Error> {
        verified(stream::iter(parts).map(Ok).boxed()).try_collect().await
    }

    #[tokio::test]
    async fn an_export_that_lacks_any_part_fails() {
        let records = (0..3u8).map(|n| io::Result::Ok((vec![n], Some(vec![n; 300_000]))));
        let export = encode(Arc::new(disk::OsDisk), Box::new(records)).unwrap();
        let parts: Vec<_> = export.try_collect().await.unwrap();
        assert_eq!(parts.len(), 4);
        assert!(receive(parts.clone()).await.unwrap() == parts);
        for lost in 0..parts.len() {
            let mut incomplete = parts.clone();
            incomplete.remove(lost);
            assert!(receive(incomplete).await.is_err(), "without part {lost}");
        }
    }
}
