//! Removes the records for a version's data, or for its tail: chunk maps, blob owners and repair entries.

use super::{blob, deletion, repair};
use crate::{
    error::ApplyError,
    kv::{
        chunks::{chunk_map, owner},
        objects::version::{ExtentRecord, VersionBody, VersionRecord},
    },
    machine::ApplyContext,
};
use model::BlobId;

/// The approximate maximum number of metachunks that one command queues for deletion.
pub(crate) const MAX_REMOVED_METACHUNKS: u64 = 16_384;

/// Queues the chunks of an extent for deletion, and removes its pages and repair entries.
pub(crate) fn extent(
    cx: &mut ApplyContext,
    extent: &ExtentRecord,
    grace: u64,
) -> Result<(), ApplyError> {
    queue_metachunks(cx, extent, 0, grace)?;
    chunk_map::remove(&mut cx.txn, extent);
    Ok(repair::forget(cx, &extent.blob, 0)?)
}

/// Removes the metachunks of an extent after the first `keep`, and queues their chunks for deletion. The caller writes
/// the version record.
pub(crate) fn extent_tail(
    cx: &mut ApplyContext,
    extent: &mut ExtentRecord,
    keep: u32,
    grace: u64,
) -> Result<(), ApplyError> {
    queue_metachunks(cx, extent, keep, grace)?;
    chunk_map::truncate(&mut cx.txn, extent, keep)?;
    Ok(repair::forget(cx, &extent.blob, keep)?)
}

/// Queues the metachunks from number `from` on for deletion, with one entry for each page of the chunk map.
fn queue_metachunks(
    cx: &mut ApplyContext,
    extent: &ExtentRecord,
    from: u32,
    grace: u64,
) -> Result<(), ApplyError> {
    let pages: Vec<_> = chunk_map::runs_from(&cx.txn, extent, from).collect::<Result<_, _>>()?;
    for (page_start, metachunks) in pages {
        // The first page may begin before `from`.
        let kept = from.saturating_sub(page_start);
        let removed: Vec<_> = metachunks.into_iter().skip(kept as usize).collect();
        if !removed.is_empty() {
            deletion::queue(cx, extent.blob, page_start + kept, removed, grace)?;
        }
    }
    Ok(())
}

/// Detaches a blob from its version, and writes a tombstone so that a delayed retry of the commit cannot bring it back.
pub(crate) fn disown(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), ApplyError> {
    cx.txn.delete(owner::key(blob).into_bytes());
    Ok(blob::write_tombstone(cx, blob, true)?)
}

/// The work of removing a version, in metachunks, which counts against [`MAX_REMOVED_METACHUNKS`].
pub(crate) fn removal_cost(record: &VersionRecord) -> u64 {
    match record.body {
        // Parts are removed later, but their layout is rewritten now. Ten parts cost at most as much as a metachunk.
        VersionBody::Parts { count, .. } => u64::from(count / 10),
        // The state hash reads inline data once more, so each KiB counts as a metachunk.
        VersionBody::Waiting { .. } => record.size / 1024,
        VersionBody::Packed { .. } => 1,
        _ => record.extents().iter().map(|extent| u64::from(extent.metachunk_count)).sum(),
    }
}
