//! Describes the parts of the multipart uploads that are open in the restored metadata.
//!
//! A client may have completed such an upload after the backup. To salvage that object, an operator needs these parts
//! as well as the later parts, which the backup does not know.

use super::{MAX_CONCURRENT_FOOTERS, gather_blob};
use futures::{StreamExt, TryStreamExt, stream};
use meta::upkeep::{PartitionLeader, internal_error};
use model::{BlobId, ClusterMap, Error, Remains};
use state::read::{self, ListedChunks};

/// The parts of open uploads among the listed blobs before `next`, as their footers describe them.
pub(crate) async fn open_parts(
    leader: &PartitionLeader,
    map: &ClusterMap,
    listing: &ListedChunks,
    next: Option<BlobId>,
) -> Result<Vec<Remains>, Error> {
    let is_in_page = |blob: BlobId| blob >= listing.from && next.is_none_or(|end| blob < end);
    let mut chunks = Vec::from_iter(listing.chunks.iter().copied());
    chunks.retain(|(chunk, _)| is_in_page(chunk.blob));
    let blobs: Vec<_> = chunks.chunk_by(|(a, _), (b, _)| a.blob == b.blob).collect();
    let view = leader.partition.local_view();
    let mut reads = Vec::new();
    for chunks in blobs {
        let (first_chunk, _) = chunks[0];
        if read::is_part_of_open_upload(&*view, &first_chunk.blob).map_err(internal_error)? {
            // `gather_blob` skips incomplete blobs that are newer than the cutoff, as uploads in progress. The
            // metadata knows this part, so it must not be skipped.
            let cutoff_millis = u64::MAX;
            reads.push(gather_blob(leader, map, chunks, cutoff_millis));
        }
    }
    let gathered: Vec<_> =
        stream::iter(reads).buffered(MAX_CONCURRENT_FOOTERS).try_collect().await?;
    Ok(gathered.into_iter().flatten().map(|(part, _)| part).collect())
}
