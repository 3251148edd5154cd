//! Lists the next chunks of a partition on the volumes.

use crate::{node::Node, worker::PartitionLeader};
use futures::future::join_all;
use model::{
    BlobId, ChunkName, ClusterMap, Error, Liveness, PartitionId, PartitionTable, Slot, Volume,
};
use proto::v1;
use state::read::ListedChunks;

/// Chunk names per listing request.
const PAGE: u32 = 1000;

/// Which area of a volume to list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumeArea {
    Chunks,
    Trash,
}

impl PartitionLeader {
    /// Lists the chunks of the partition's next blobs, starting at `from`, on those of `volumes` that respond. Returns
    /// `None` if the partition has no more blobs.
    pub(crate) async fn list_chunks<'a>(
        &self,
        map: &ClusterMap,
        volumes: impl Iterator<Item = &'a Volume>,
        area: VolumeArea,
        from: BlobId,
    ) -> Option<ListedChunks> {
        let (from, to) = next_blob_range(&map.slots, self.partition.id(), from)?;
        let up: Vec<_> = volumes.filter(|volume| volume.liveness == Liveness::Up).collect();
        let lists =
            join_all(up.iter().map(|volume| list_complete_blobs(&self.node, volume, area, from)))
                .await;
        let mut listing =
            ListedChunks { from, to, volumes: Default::default(), chunks: Default::default() };
        let mut chunks = Vec::new();
        for (volume, listed) in up.into_iter().zip(lists) {
            match listed {
                Ok((names, end)) => {
                    listing.volumes.insert(volume.id);
                    listing.to = listing.to.into_iter().chain(end).min();
                    chunks.extend(names.into_iter().map(|name| (name, volume.id)));
                }
                Err(error) => {
                    tracing::debug!(volume = %volume.id, %error, "cannot list the chunks of a volume")
                }
            }
        }
        chunks.retain(|(chunk, _)| listing.to.is_none_or(|to| chunk.blob < to));
        listing.chunks = chunks.into_iter().collect();
        Some(listing)
    }
}

/// The partition's next range of blob ids, starting at `from`: its first id and its exclusive end.
fn next_blob_range(
    slots: &PartitionTable,
    partition: PartitionId,
    from: BlobId,
) -> Option<(BlobId, Option<BlobId>)> {
    let first_of = |(slot, _): &(Slot, PartitionId)| BlobId::new(*slot, [0; 14]);
    let ranges = slots.ranges();
    let ends = ranges.iter().skip(1).map(first_of).map(Some).chain([None]);
    let mut own_ranges = ranges.iter().zip(ends).filter(|((_, owner), _)| *owner == partition);
    let (range, end) = own_ranges.find(|(_, end)| end.is_none_or(|end| from < end))?;
    Some((from.max(first_of(range)), end))
}

/// Lists a volume's chunks of at least one complete blob. Also returns the first blob whose listing may be incomplete.
async fn list_complete_blobs(
    node: &Node,
    volume: &Volume,
    area: VolumeArea,
    from: BlobId,
) -> Result<(Vec<ChunkName>, Option<BlobId>), Error> {
    let mut names = Vec::<ChunkName>::new();
    loop {
        let marker = names.last().map_or(from.to_string(), ToString::to_string);
        let request = v1::ListChunksRequest { volume: volume.id.0, marker, limit: PAGE };
        let page = node
            .call_volume(volume, |mut server| async move {
                match area {
                    VolumeArea::Chunks => server.list_chunks(request).await,
                    VolumeArea::Trash => server.list_trash(request).await,
                }
            })
            .await?;
        for name in &page.chunks {
            names.push(name.parse()?);
        }
        match (names.first(), names.last()) {
            (Some(first), Some(last)) if page.truncated && !page.chunks.is_empty() => {
                if first.blob != last.blob {
                    let end = last.blob;
                    return Ok((names, Some(end)));
                }
            }
            _ => return Ok((names, None)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_scans_only_its_own_slots() {
        let owners = [(0, 1), (10, 2), (20, 1)].map(|(slot, id)| (Slot(slot), PartitionId(id)));
        let slots = PartitionTable::from_ranges(owners.into()).unwrap();
        let blob = |slot| BlobId::new(Slot(slot), [0; 14]);
        let range = |id, from| next_blob_range(&slots, PartitionId(id), blob(from));
        assert_eq!(range(1, 3), Some((blob(3), Some(blob(10)))));
        assert_eq!(range(1, 10), Some((blob(20), None)));
        assert_eq!(range(2, 0), Some((blob(10), Some(blob(20)))));
        assert_eq!(range(2, 20), None);
    }
}
