//! Lists the next chunks of a partition on the volumes.

use crate::{node::Node, worker::Lead};
use futures::future::join_all;
use model::{
    BlobId, ChunkName, ClusterMap, Error, Liveness, PartitionId, PartitionTable, Slot, Volume,
};
use proto::v1;
use state::read::Held;

/// Names that a volume is asked for at once.
const PAGE: u32 = 1000;

/// The part of a volume that is listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shelf {
    Chunks,
    Trash,
}

impl Lead {
    /// The chunks of the partition's next blobs from `from` on, on those of some volumes that answer.
    /// `None` if the partition has no further blobs.
    pub(crate) async fn list<'a>(
        &self,
        map: &ClusterMap,
        volumes: impl Iterator<Item = &'a Volume>,
        shelf: Shelf,
        from: BlobId,
    ) -> Option<Held> {
        let (from, to) = range_of(&map.slots, self.partition.id(), from)?;
        let up: Vec<_> = volumes.filter(|volume| volume.liveness == Liveness::Up).collect();
        let lists =
            join_all(up.iter().map(|volume| whole_blobs(&self.node, volume, shelf, from))).await;
        let mut held = Held { from, to, volumes: Default::default(), chunks: Default::default() };
        let mut chunks = Vec::new();
        for (volume, listed) in up.into_iter().zip(lists) {
            match listed {
                Ok((names, end)) => {
                    held.volumes.insert(volume.id);
                    held.to = held.to.into_iter().chain(end).min();
                    chunks.extend(names.into_iter().map(|name| (name, volume.id)));
                }
                Err(error) => {
                    tracing::debug!(volume = %volume.id, %error, "a volume is not listed")
                }
            }
        }
        chunks.retain(|(chunk, _)| held.to.is_none_or(|to| chunk.blob < to));
        held.chunks = chunks.into_iter().collect();
        Some(held)
    }
}

/// The next run of a partition's blobs: its first from `from` on, and the first behind it.
fn range_of(
    slots: &PartitionTable,
    partition: PartitionId,
    from: BlobId,
) -> Option<(BlobId, Option<BlobId>)> {
    let first_of = |(slot, _): &(Slot, PartitionId)| BlobId::new(*slot, [0; 14]);
    let ranges = slots.ranges();
    let ends = ranges.iter().skip(1).map(first_of).map(Some).chain([None]);
    let mut own = ranges.iter().zip(ends).filter(|((_, owner), _)| *owner == partition);
    let (range, end) = own.find(|(_, end)| end.is_none_or(|end| from < end))?;
    Some((from.max(first_of(range)), end))
}

/// A volume's chunks of one blob at least, and the first blob that it may have more of.
async fn whole_blobs(
    node: &Node,
    volume: &Volume,
    shelf: Shelf,
    from: BlobId,
) -> Result<(Vec<ChunkName>, Option<BlobId>), Error> {
    let mut names = Vec::<ChunkName>::new();
    loop {
        let marker = names.last().map_or(from.to_string(), ToString::to_string);
        let request = v1::ListChunksRequest { volume: volume.id.0, marker, limit: PAGE };
        let page = node
            .ask_volume(volume, |mut server| async move {
                match shelf {
                    Shelf::Chunks => server.list_chunks(request).await,
                    Shelf::Trash => server.list_trash(request).await,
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
    fn a_partition_walks_through_its_own_slots_only() {
        let owners = [(0, 1), (10, 2), (20, 1)].map(|(slot, id)| (Slot(slot), PartitionId(id)));
        let slots = PartitionTable::from_ranges(owners.into()).unwrap();
        let blob = |slot| BlobId::new(Slot(slot), [0; 14]);
        let range = |id, from| range_of(&slots, PartitionId(id), blob(from));
        assert_eq!(range(1, 3), Some((blob(3), Some(blob(10)))));
        assert_eq!(range(1, 10), Some((blob(20), None)));
        assert_eq!(range(2, 0), Some((blob(10), Some(blob(20)))));
        assert_eq!(range(2, 20), None);
    }
}
