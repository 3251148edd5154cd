//! Adopts the blobs into which extents were re-encoded after the backup.
//!
//! A re-encoded blob, here a *copy*, holds the bytes of an extent or of one segment of it. A blob's id contains the
//! *address* of its first byte (see [`BlobId::address`]), and a copy keeps the addresses of its bytes. So the volumes
//! list an extent and its copies close to each other, mostly in the same page. For the few extents whose copies may lie
//! outside the page, the volumes are listed again. Nothing is carried from page to page.
//!
//! To *adopt* a copy is to make the restored chunk map reference it instead of the old chunks. Copies are found among
//! the *unclaimed* blobs, which the backup does not know; `Remains` describes such a blob from the footers of its
//! chunks. A *stray* chunk is listed but not referenced, and an *unlisted* chunk is referenced but not listed.

use super::{read_label, unclaimed_blobs};
use crate::worker::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use futures::{StreamExt, TryStreamExt, stream};
use meta::upkeep::{PartitionLeader, internal_error};
use model::{
    BlobId, ChunkName, ClusterMap, Error, ErrorKind, Extent, Recovery, Remains, VolumeId, WriteId,
};
use state::{
    Command,
    read::{self, Adoptable, ListedChunks, ReconcileResult},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// Maximum extents whose adoptions are proposed concurrently.
const MAX_CONCURRENT: usize = 64;

/// The re-encoded copies of the extents in one page of the listing.
pub(super) struct ReencodedCopies<'a> {
    leader: &'a PartitionLeader,
    map: &'a ClusterMap,
    /// The volumes that listed everything.
    pub(super) volumes: BTreeSet<VolumeId>,
    chunks: BTreeSet<(ChunkName, VolumeId)>,
    /// For the blob of each extent: its copies, by their own blobs.
    copies: BTreeMap<BlobId, BTreeMap<BlobId, Remains>>,
}

/// Whether the metadata can read the bytes of a blob that the backup does not know.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Coverage {
    /// The blob was adopted, or is a copy of a readable extent.
    Readable,
    CopyOfUnreadableExtent,
    /// The blob is not a copy of any extent.
    Unrelated,
}

impl<'a> ReencodedCopies<'a> {
    /// Finds all copies of the extents that lack chunks in the page, or that one of its `unclaimed` blobs belongs to.
    pub(super) async fn find(
        leader: &'a PartitionLeader,
        (map, recovery): (&'a ClusterMap, &Recovery),
        (listing, page): (ListedChunks, &ReconcileResult),
        unclaimed: &[(Remains, u64)],
    ) -> Result<Self, Error> {
        let ListedChunks { from, volumes, chunks, .. } = listing;
        let mut found = Self { leader, map, volumes, chunks, copies: BTreeMap::new() };
        found.add(unclaimed)?;
        let mut blobs: BTreeSet<_> = page.unlisted.iter().map(|(chunk, _)| chunk.blob).collect();
        blobs.extend(found.copies.keys());
        for &blob in &blobs {
            let extent = read::blob_extent(&*leader.partition.local_view(), &blob)
                .map_err(internal_error)?;
            let Some(extent) = extent else { continue };
            for (first, last) in id_ranges(blob, extent.length()) {
                let reaches_beyond_page = first < from || page.next.is_some_and(|end| last >= end);
                if reaches_beyond_page {
                    found.search(recovery, first, last).await?;
                }
            }
        }
        // The further listings may have found copies of other extents, which belong to other pages.
        found.copies.retain(|blob, _| blobs.contains(blob));
        Ok(found)
    }

    /// Lists the blobs from `first` to `last`, and adds the copies among them.
    async fn search(
        &mut self,
        recovery: &Recovery,
        first: BlobId,
        last: BlobId,
    ) -> Result<(), Error> {
        let leader = self.leader;
        let map = self.map;
        let mut next = Some(first);
        while let Some(from) = next.filter(|from| *from <= last) {
            let volumes = map.volumes.iter().filter(|volume| volume.exists());
            let Some(listing) = list_chunks(leader, map, volumes, VolumeArea::Chunks, from).await
            else {
                break;
            };
            self.volumes.retain(|id| listing.volumes.contains(id));
            self.chunks.extend(listing.chunks.iter().take_while(|(chunk, _)| chunk.blob <= last));
            let mut page = reconcile_listing(leader, listing).await?;
            page.strays.retain(|stray| stray.chunk.blob <= last);
            self.add(&unclaimed_blobs(leader, map, recovery, &page.strays).await?)?;
            next = page.next;
        }
        Ok(())
    }

    /// Records those of the unclaimed blobs that are copies, each under its extent.
    fn add(&mut self, unclaimed: &[(Remains, u64)]) -> Result<(), Error> {
        for (blob, _) in unclaimed {
            if let Some(Adoptable { current, .. }) = self.adoptable(blob)? {
                self.copies.entry(current.blob).or_default().insert(blob.extent.blob, blob.clone());
            }
        }
        Ok(())
    }

    /// Adopts each copy that survives more losses than its extent.
    pub(super) async fn adopt(&mut self) -> Result<(), Error> {
        self.confirm_chunks().await?;
        let adoptions: Vec<_> =
            self.copies.iter().map(|(blob, copies)| self.adopt_for(*blob, copies)).collect();
        stream::iter(adoptions).buffer_unordered(MAX_CONCURRENT).try_collect().await
    }

    /// Forgets the listed chunks whose footers cannot be read, because a volume's index may list a file that is gone.
    /// Checks only the extents for which several blobs compete.
    async fn confirm_chunks(&mut self) -> Result<(), Error> {
        let leader = self.leader;
        let map = self.map;
        let mut checks = Vec::new();
        for (blob, copies) in &self.copies {
            let addresses = BTreeSet::from_iter(copies.keys().map(|copy| copy.address(0)));
            let has_rival_copies = addresses.len() < copies.len();
            let has_own_chunks = self.listed(*blob).next().is_some();
            if !has_rival_copies && !has_own_chunks {
                continue;
            }
            for (chunk, volume) in copies.keys().chain([blob]).flat_map(|blob| self.listed(*blob)) {
                checks.push(async move {
                    ((chunk, volume), read_label(leader, map, chunk, volume).await)
                });
            }
        }
        let mut checks = stream::iter(checks).buffer_unordered(super::MAX_CONCURRENT_FOOTERS);
        while let Some((placed, label)) = checks.next().await {
            if label?.is_none() {
                self.chunks.remove(&placed);
            }
        }
        Ok(())
    }

    fn listed(&self, blob: BlobId) -> impl Iterator<Item = (ChunkName, VolumeId)> {
        let first = ChunkName { blob, metachunk: 0, position: 0, write: WriteId(0) };
        self.chunks
            .range((first, VolumeId(0))..)
            .copied()
            .take_while(move |(chunk, _)| chunk.blob == blob)
    }

    /// Adopts those copies of one extent that can replace its tail, and with which it survives more losses.
    async fn adopt_for(
        &self,
        blob: BlobId,
        copies: &BTreeMap<BlobId, Remains>,
    ) -> Result<(), Error> {
        // Only the tail of an extent can be replaced, so the last segment comes first. Among the copies of one segment,
        // the one that survives the most losses comes first, and then the newest.
        let mut copies = Vec::from_iter(copies.values());
        copies.sort_by_cached_key(|copy| {
            let offset = blob.offset_of(copy.extent.blob.address(0));
            Reverse((offset, self.tolerance(&copy.extent), copy.written()))
        });
        for copy in copies {
            let Some(Adoptable { current, command: Some(mut command), .. }) =
                self.adoptable(copy)?
            else {
                continue;
            };
            // Compare with the whole extent, not only with the part that is replaced. An intact tail would otherwise
            // stay, and block the adoption of the segments before it.
            if self.tolerance(&command.extent) <= self.tolerance(&current) {
                continue;
            }
            // A new policy name queues a transition to the map's definition of that name. The restored map may define
            // the name with another method, and the transition would then undo the re-encoding.
            let new = &mut command.extent;
            let is_defined_alike =
                self.map.policy(&new.policy).is_ok_and(|policy| policy.method == new.method);
            if !is_defined_alike {
                new.policy = current.policy;
            }
            command.delete_grace = self.leader.node.config.delete_grace.as_micros() as u64;
            let adopted = self.leader.propose(Command::ReplaceExtent(Box::new(command))).await;
            if let Err(error) = adopted.map_err(Error::from) {
                if matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate) {
                    return Err(error);
                }
                tracing::warn!(blob = %copy.extent.blob, %error, "cannot adopt a re-encoded blob");
            }
        }
        Ok(())
    }

    /// Whether some unclaimed blob holds bytes of this extent.
    pub(super) fn has_copy_of(&self, blob: &BlobId) -> bool {
        self.copies.contains_key(blob)
    }

    pub(super) fn coverage(&self, blob: &Remains) -> Result<Coverage, Error> {
        let owner = read::blob_owner(&*self.leader.partition.local_view(), &blob.extent.blob);
        if owner.map_err(internal_error)?.is_some() {
            return Ok(Coverage::Readable);
        }
        Ok(match self.adoptable(blob)? {
            Some(copy) if self.tolerance(&copy.current).is_some() => Coverage::Readable,
            Some(_) => Coverage::CopyOfUnreadableExtent,
            None => Coverage::Unrelated,
        })
    }

    /// The extent of which a blob is a copy (`current`), and the command that adopts the blob if that is possible now.
    /// `None` if the blob is no copy. Only a re-encoded version or a part can be one.
    fn adoptable(&self, blob: &Remains) -> Result<Option<Adoptable>, Error> {
        if blob.label.reencoded_version().is_none() && blob.label.part_number().is_none() {
            return Ok(None);
        }
        read::adoptable(&*self.leader.partition.local_view(), blob).map_err(internal_error)
    }

    /// The losses that an extent's weakest metachunk survives, by the listed chunks. `None` if it is unreadable.
    fn tolerance(&self, extent: &Extent) -> Option<usize> {
        let mut positions = vec![0u32; extent.metachunks.len()];
        for (chunk, _) in self.listed(extent.blob) {
            if let Some(mask) = positions.get_mut(chunk.metachunk as usize)
                && usize::from(chunk.position) < extent.method.width()
            {
                *mask |= 1 << chunk.position;
            }
        }
        let fewest_chunks = positions.iter().map(|mask| mask.count_ones() as usize).min()?;
        fewest_chunks.checked_sub(extent.method.data())
    }
}

/// The first and last ids of blobs that begin within `length` bytes of `blob`. Addresses may wrap around.
fn id_ranges(blob: BlobId, length: u64) -> Vec<(BlobId, BlobId)> {
    let range = |first, last| (blob.reencoded(first, [0; 6]), blob.reencoded(last, [0xff; 6]));
    // The offset of the byte whose address is 0.
    let wrap = blob.offset_of(0);
    if (1..length).contains(&wrap) {
        vec![range(0, wrap - 1), range(wrap, length - 1)]
    } else {
        vec![range(0, length - 1)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ranges_hold_all_segments_also_where_addresses_wrap() {
        for address in [0, 7, u64::MAX - 9, u64::MAX - 4, u64::MAX] {
            let blob = BlobId::NONE.reencoded(address, [9; 6]);
            for offset in 0..12 {
                let id = blob.reencoded(offset, [1; 6]);
                let is_within = id_ranges(blob, 10)
                    .into_iter()
                    .any(|(first, last)| (first..=last).contains(&id));
                assert_eq!(is_within, offset < 10, "{address} + {offset}");
            }
        }
    }
}
