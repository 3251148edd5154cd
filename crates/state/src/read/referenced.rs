//! The chunks that the metadata references.

use super::{ChunkMapCursor, chunk_maps};
use crate::Failure;
use kvstore::Read;
use model::{ChunkName, Extent, VolumeId};

/// Every chunk that a version, a part or a pack references, with its volume. Reads the whole partition, so it is only
/// for verification.
pub fn referenced_chunks(view: &dyn Read) -> Result<Vec<(VolumeId, ChunkName)>, Failure> {
    let all = chunk_maps(view, &ChunkMapCursor::default(), usize::MAX)?;
    Ok(all.extents.iter().flat_map(Extent::chunks).collect())
}
