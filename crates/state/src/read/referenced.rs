//! Which chunks the metadata counts on.

use super::{TableCursor, tables};
use crate::Failure;
use model::{ChunkName, Extent, VolumeId};
use store::Read;

/// Every chunk that a version, a part or a pack names, with its volume. Not bounded: for verifying a
/// store.
pub fn named_chunks(view: &dyn Read) -> Result<Vec<(VolumeId, ChunkName)>, Failure> {
    let all = tables(view, &TableCursor::default(), usize::MAX)?;
    Ok(all.extents.iter().flat_map(Extent::chunks).collect())
}
