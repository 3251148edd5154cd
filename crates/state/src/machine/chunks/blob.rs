//! Tombstones of blobs that must not be committed, and the GC watermark.

use super::staging;
use crate::{
    CommandResponse, Fatal,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        chunks::{owner, tombstone},
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::BlobId;

/// How long a tombstone is kept, in microseconds of log time. After that, the GC watermark rejects the blob.
pub(crate) const TOMBSTONE_TTL: u64 = 3 * 24 * 3600 * 1_000_000;

/// When a tombstone expires, the GC watermark advances to this far before log time. That is a day after the tombstone
/// was written, which allows for clock skew.
const WATERMARK_LAG: u64 = 2 * 24 * 3600 * 1_000_000;

/// Maximum number of tombstones that one command removes.
const MAX_EXPIRED_TOMBSTONES: usize = 16;

/// Writes a tombstone for an uncommitted blob, and drops its staged chunk map.
pub(crate) fn abort(cx: &mut ApplyContext, blob: &BlobId) -> Result<CommandResponse, ApplyError> {
    check_uncommitted(cx, blob)?;
    let existing: Option<tombstone::BlobTombstone> =
        kv::get(&cx.txn, tombstone::key(blob).as_bytes())?;
    match existing {
        // The blob was committed and later removed. Reporting success would make the caller delete its chunks.
        Some(record) if record.committed => Err(committed(blob).into()),
        Some(_) => Ok(CommandResponse::Done),
        None => {
            staging::discard(cx, blob)?;
            write_tombstone(cx, blob, false)?;
            Ok(CommandResponse::Done)
        }
    }
}

/// Writes the tombstone of a blob.
pub(crate) fn write_tombstone(
    cx: &mut ApplyContext,
    blob: &BlobId,
    committed: bool,
) -> Result<(), Fatal> {
    let at = cx.now();
    kv::put(
        &mut cx.txn,
        tombstone::key(blob),
        &tombstone::BlobTombstone { written_at: at, committed },
    )?;
    kv::put(&mut cx.txn, tombstone::expiry_key(at, blob), &IndexEntry)
}

/// Writes the tombstone of a committed blob that may have one already, whose expiry must not remove the new one.
pub(crate) fn renew_tombstone(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    let earlier: Option<tombstone::BlobTombstone> =
        kv::get(&cx.txn, tombstone::key(blob).as_bytes())?;
    if let Some(earlier) = earlier {
        cx.txn.delete(tombstone::expiry_key(earlier.written_at, blob).into_bytes());
    }
    write_tombstone(cx, blob, true)
}

/// Rejects a blob that was committed or has a tombstone.
pub(crate) fn check_committable(cx: &ApplyContext, blob: &BlobId) -> Result<(), ApplyError> {
    check_uncommitted(cx, blob)?;
    let existing: Option<tombstone::BlobTombstone> =
        kv::get(&cx.txn, tombstone::key(blob).as_bytes())?;
    match existing {
        Some(record) if record.committed => Err(committed(blob).into()),
        Some(_) => Err(Reason::BlobAborted { blob: *blob }.into()),
        None => Ok(()),
    }
}

fn check_uncommitted(cx: &ApplyContext, blob: &BlobId) -> Result<(), ApplyError> {
    match cx.has(owner::key(blob).as_bytes())? {
        true => Err(committed(blob).into()),
        false => Ok(()),
    }
}

fn committed(blob: &BlobId) -> Reason {
    Reason::BlobCommitted { blob: *blob }
}

/// Advances the GC watermark.
pub(crate) fn advance_watermark(
    cx: &mut ApplyContext,
    millis: u64,
) -> Result<CommandResponse, ApplyError> {
    if millis > cx.now() / 1000 {
        let now = cx.now() / 1000;
        return Err(Reason::WatermarkInFuture { millis, now }.into());
    }
    cx.partition.gc_watermark = cx.partition.gc_watermark.max(millis);
    Ok(CommandResponse::Fence { millis: cx.partition.gc_watermark })
}

/// Removes the oldest tombstones. A blob's chunks are older than its tombstone, so advancing the GC watermark past the
/// tombstone rejects them permanently.
pub(crate) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    let expired = |cx: &ApplyContext, at: u64| at.saturating_add(TOMBSTONE_TTL) <= cx.now();
    if !expired(cx, cx.partition.oldest_tombstone) {
        return Ok(());
    }
    let (from, end) = (tombstone::expiry().u64(cx.partition.oldest_tombstone), tombstone::expiry());
    let oldest: Vec<_> =
        kv::between(&cx.txn, &from, &end).take(MAX_EXPIRED_TOMBSTONES).collect::<Result<_, _>>()?;
    // Future tombstones cannot be older than the current log time.
    let mut oldest_remaining = cx.now();
    for (key, _) in oldest {
        let (at, blob) = tombstone::parse_expiry(&key)?;
        oldest_remaining = at;
        if !expired(cx, at) {
            break;
        }
        cx.txn.delete(key);
        cx.txn.delete(tombstone::key(&blob).into_bytes());
        let watermark = cx.now().saturating_sub(WATERMARK_LAG) / 1000;
        cx.partition.gc_watermark = cx.partition.gc_watermark.max(watermark);
    }
    cx.partition.oldest_tombstone = oldest_remaining;
    Ok(())
}
