//! Removal of the records behind versions, or behind a part of their content: chunks, owners and
//! repairs.

use super::{Context, blob, deletion, repair};
use crate::{
    Failure,
    kv::{
        chunks,
        head::{Body, Extent, Head},
        owner,
    },
};
use model::BlobId;

/// Rows of chunk tables that one command queues for deletion, roughly at most.
pub(super) const ROWS_AT_ONCE: u64 = 16_384;

/// Queues the chunks of an extent for deletion and removes its pages and repairs.
pub(super) fn extent(cx: &mut Context, extent: &Extent, grace: u64) -> Result<(), Failure> {
    queue_rows(cx, extent, 0, grace)?;
    chunks::remove(&mut cx.txn, extent);
    Ok(repair::forget(cx, &extent.blob, 0)?)
}

/// Queues the chunks of an extent's rows behind the first `keep` for deletion, and removes those
/// rows. The head must be written by the caller.
pub(super) fn rows(
    cx: &mut Context,
    extent: &mut Extent,
    keep: u32,
    grace: u64,
) -> Result<(), Failure> {
    queue_rows(cx, extent, keep, grace)?;
    chunks::cut(&mut cx.txn, extent, keep)?;
    Ok(repair::forget(cx, &extent.blob, keep)?)
}

fn queue_rows(cx: &mut Context, extent: &Extent, from: u32, grace: u64) -> Result<(), Failure> {
    let runs: Vec<_> = chunks::runs_from(&cx.txn, extent, from).collect::<Result<_, _>>()?;
    for (first, mut rows) in runs {
        let skipped = from.saturating_sub(first);
        rows.drain(..rows.len().min(skipped as usize));
        if !rows.is_empty() {
            deletion::queue(cx, extent.blob, first + skipped, rows, grace)?;
        }
    }
    Ok(())
}

/// Takes a blob from the version it belonged to, for good: a repetition of its commit that comes
/// late must not bring it back.
pub(super) fn disown(cx: &mut Context, blob: &BlobId) -> Result<(), Failure> {
    cx.txn.delete(owner::key(blob).into_bytes());
    Ok(blob::bar(cx, blob, true)?)
}

/// Rows of the chunk tables of a version. Parts are removed later, but their layout is rewritten, and
/// ten of them take as much of it as a row at most. The hash of the state reads the bytes of a waiting
/// content once more, so each KiB counts as a row.
pub(super) fn rows_of(head: &Head) -> u64 {
    match head.body {
        Body::Parts { count, .. } => u64::from(count / 10),
        Body::Waiting { .. } => head.size / 1024,
        Body::Packed { .. } => 1,
        _ => head.extents().iter().map(|extent| u64::from(extent.rows)).sum(),
    }
}
