//! Lists a partition's chunks on the volumes, one page of blobs at a time.
//!
//! A blob's id begins with its slot, so the blobs of a partition form a few ranges of ids. A volume lists the chunks of
//! all partitions, in the order of their blobs.

use futures::future::join_all;
use meta::{Node, upkeep::PartitionLeader};
use model::{
    BlobId, ChunkName, ClusterMap, Error, Liveness, PartitionId, PartitionTable, Slot, Volume,
};
use proto::v1;
use state::read::ListedChunks;
use std::ops::RangeInclusive;

/// The chunk names that a step lists of each volume: [`STEP_NAMES`] for all volumes together, but within these bounds.
const VOLUME_NAMES: RangeInclusive<usize> = 100..=1000;
const STEP_NAMES: usize = 120_000;

/// The size of the first request in a range of blob ids. A request cannot name the end of the range, and the names
/// after that end belong to other partitions. So the requests begin small, and grow while they stay within the range.
const FIRST_PAGE: usize = 16;

/// Which area of a volume to list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum VolumeArea {
    Chunks,
    Trash,
}

/// Lists the chunks of the partition's next blobs, starting at `from`, on those of `volumes` that respond. Returns
/// `None` if the partition has no more blobs.
pub(crate) async fn list_chunks<'a>(
    leader: &PartitionLeader,
    map: &ClusterMap,
    volumes: impl Iterator<Item = &'a Volume>,
    area: VolumeArea,
    from: BlobId,
) -> Option<ListedChunks> {
    let (from, to) = next_blob_range(&map.slots, leader.partition.id(), from)?;
    let is_range_start = map.slots.ranges().iter().any(|(slot, _)| first_blob(*slot) == from);
    let up: Vec<_> = volumes.filter(|volume| volume.liveness == Liveness::Up).collect();
    let max_names =
        (STEP_NAMES / up.len().max(1)).clamp(*VOLUME_NAMES.start(), *VOLUME_NAMES.end());
    let first_page = if is_range_start { FIRST_PAGE } else { max_names };
    let request = VolumeListing { area, from, to, max_names, first_page };
    let lists = join_all(up.iter().map(|volume| request.run(&leader.node, volume))).await;
    let mut listing =
        ListedChunks { from, to, volumes: Default::default(), chunks: Default::default() };
    let mut chunks = Vec::new();
    for (volume, listed) in up.into_iter().zip(lists) {
        match listed {
            Ok((names, incomplete_from)) => {
                listing.volumes.insert(volume.id);
                // The page ends at the first blob that some volume has not listed completely.
                if let Some(end) = incomplete_from
                    && listing.to.is_none_or(|to| end < to)
                {
                    listing.to = Some(end);
                }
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

fn first_blob(slot: Slot) -> BlobId {
    BlobId::new(slot, [0; 14])
}

/// The partition's next range of blob ids, starting at `from`: its first id and its exclusive end.
fn next_blob_range(
    slots: &PartitionTable,
    partition: PartitionId,
    from: BlobId,
) -> Option<(BlobId, Option<BlobId>)> {
    let first_of = |(slot, _): &(Slot, PartitionId)| first_blob(*slot);
    let ranges = slots.ranges();
    let ends = ranges.iter().skip(1).map(first_of).map(Some).chain([None]);
    let mut own_ranges = ranges.iter().zip(ends).filter(|((_, owner), _)| *owner == partition);
    let (range, end) = own_ranges.find(|(_, end)| end.is_none_or(|end| from < end))?;
    Some((from.max(first_of(range)), end))
}

/// What a step lists of each volume.
struct VolumeListing {
    area: VolumeArea,
    from: BlobId,
    /// The exclusive end of the partition's range.
    to: Option<BlobId>,
    /// The number of names after which the listing stops.
    max_names: usize,
    first_page: usize,
}

impl VolumeListing {
    /// Lists a volume's chunks of at least one complete blob. Also returns the first blob whose listing may be
    /// incomplete.
    async fn run(
        &self,
        node: &Node,
        volume: &Volume,
    ) -> Result<(Vec<ChunkName>, Option<BlobId>), Error> {
        let mut names = Vec::<ChunkName>::new();
        loop {
            let marker = names.last().map_or(self.from.to_string(), ToString::to_string);
            let limit = names.len().clamp(self.first_page, self.max_names) as u32;
            let request = v1::ListChunksRequest { volume: volume.id.0, marker, limit };
            let page = node
                .call_volume(volume, |mut server| async move {
                    match self.area {
                        VolumeArea::Chunks => server.list_chunks(request).await,
                        VolumeArea::Trash => server.list_trash(request).await,
                    }
                })
                .await?;
            for name in &page.chunks {
                names.push(name.parse()?);
            }
            if !page.truncated || page.chunks.is_empty() {
                return Ok((names, None));
            }
            let first = names[0].blob;
            let last = names[names.len() - 1].blob;
            let has_left_range = self.to.is_some_and(|to| last >= to);
            let has_complete_blob = first != last;
            if has_left_range || (names.len() >= self.max_names && has_complete_blob) {
                return Ok((names, Some(last)));
            }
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
