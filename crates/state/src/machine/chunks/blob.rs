//! Tombstones of blobs that must not be committed, and the GC watermark.
//!
//! A blob is committed at most once. While it is in use, its owner record rejects another commit. After its removal or
//! abort, a *tombstone* does. When the tombstone expires, the *GC watermark* takes over: chunks that were written
//! before that time can no longer be committed, so garbage collection may delete them.

use super::staging;
use crate::{
    CommandResponse, Fatal, LogTime,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        chunks::{
            owner,
            tombstone::{self, BlobTombstone},
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{BlobId, Recovery};
use std::time::Duration;

/// How long a tombstone is kept. After that, the GC watermark rejects the blob.
pub(crate) const TOMBSTONE_TTL: Duration = Duration::from_hours(3 * 24);

/// When a tombstone expires, the GC watermark advances to this far before log time. That is a day after the tombstone
/// was written, which allows for clock skew.
const WATERMARK_LAG: Duration = Duration::from_hours(2 * 24);

/// Maximum number of tombstones that one command removes.
const MAX_EXPIRED_TOMBSTONES: usize = 16;

enum BlobState {
    /// Neither committed nor aborted.
    Open,
    /// Committed, and perhaps removed since.
    Committed,
    Aborted,
}

/// Writes a tombstone for an uncommitted blob, and drops its staged chunk map.
pub(crate) fn abort(cx: &mut ApplyContext, blob: &BlobId) -> Result<CommandResponse, ApplyError> {
    match state(cx, blob)? {
        BlobState::Open => {
            staging::discard(cx, blob)?;
            write_tombstone(cx, blob, false)?;
            Ok(CommandResponse::Done)
        }
        // Reporting success would make the caller delete the blob's chunks.
        BlobState::Committed => Err(Reason::BlobCommitted { blob: *blob }.into()),
        BlobState::Aborted => Ok(CommandResponse::Done),
    }
}

/// Writes the tombstone of a blob that was either `committed` or aborted.
pub(crate) fn write_tombstone(
    cx: &mut ApplyContext,
    blob: &BlobId,
    committed: bool,
) -> Result<(), Fatal> {
    let written_at = cx.log_time();
    kv::put(&mut cx.txn, tombstone::key(blob), &BlobTombstone { written_at, committed })?;
    kv::put(&mut cx.txn, tombstone::expiry_key(written_at, blob), &IndexEntry)
}

/// Writes the tombstone of a committed blob that may have one already.
pub(crate) fn renew_tombstone(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    // The expiry of the earlier tombstone must not remove the new one.
    if let Some(earlier) = find_tombstone(cx, blob)? {
        cx.txn.delete(tombstone::expiry_key(earlier.written_at, blob).into_bytes());
    }
    write_tombstone(cx, blob, true)
}

/// Rejects a blob that was committed or has a tombstone.
pub(crate) fn check_committable(cx: &ApplyContext, blob: &BlobId) -> Result<(), ApplyError> {
    match state(cx, blob)? {
        BlobState::Open => Ok(()),
        BlobState::Committed => Err(Reason::BlobCommitted { blob: *blob }.into()),
        BlobState::Aborted => Err(Reason::BlobAborted { blob: *blob }.into()),
    }
}

fn state(cx: &ApplyContext, blob: &BlobId) -> Result<BlobState, Fatal> {
    if cx.has(owner::key(blob).as_bytes())? {
        return Ok(BlobState::Committed);
    }
    match find_tombstone(cx, blob)? {
        Some(tombstone) if tombstone.committed => Ok(BlobState::Committed),
        Some(_) => Ok(BlobState::Aborted),
        None => Ok(BlobState::Open),
    }
}

fn find_tombstone(cx: &ApplyContext, blob: &BlobId) -> Result<Option<BlobTombstone>, Fatal> {
    kv::get(&cx.txn, tombstone::key(blob).as_bytes())
}

/// Advances the GC watermark.
pub(crate) fn advance_watermark(
    cx: &mut ApplyContext,
    millis: u64,
) -> Result<CommandResponse, ApplyError> {
    let now_millis = cx.log_time().as_millis();
    if millis > now_millis {
        return Err(Reason::WatermarkInFuture { millis, now: now_millis }.into());
    }
    cx.partition.gc_watermark = cx.partition.gc_watermark.max(millis);
    Ok(CommandResponse::Fence { millis: cx.partition.gc_watermark })
}

/// Removes the oldest tombstones. A blob's chunks are older than its tombstone, so advancing the GC watermark past the
/// tombstone rejects them permanently.
pub(crate) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    if !is_expired(cx, cx.partition.oldest_tombstone) {
        return Ok(());
    }
    // During a recovery, tombstones tell deleted data from data that the restored metadata has never seen.
    if recording_recovery(cx)?.is_some() {
        return Ok(());
    }
    let all = tombstone::expiry();
    let from = tombstone::expiry().log_time(cx.partition.oldest_tombstone);
    let oldest: Vec<_> =
        kv::between(&cx.txn, &from, &all).take(MAX_EXPIRED_TOMBSTONES).collect::<Result<_, _>>()?;
    // The next call resumes at the last tombstone that this one sees. If there is none, no future one can be older than
    // now.
    let mut resume_at = cx.log_time();
    for (key, _) in oldest {
        let (written_at, blob) = tombstone::parse_expiry(&key)?;
        resume_at = written_at;
        if !is_expired(cx, written_at) {
            break;
        }
        cx.txn.delete(key);
        cx.txn.delete(tombstone::key(&blob).into_bytes());
        let watermark_millis = (cx.log_time() - WATERMARK_LAG).as_millis();
        cx.partition.gc_watermark = cx.partition.gc_watermark.max(watermark_millis);
    }
    cx.partition.oldest_tombstone = resume_at;
    Ok(())
}

fn is_expired(cx: &ApplyContext, written_at: LogTime) -> bool {
    written_at + TOMBSTONE_TTL <= cx.log_time()
}

/// The recovery that is in progress after the restore of a metadata backup, if the partition records deletions for it.
pub(crate) fn recording_recovery(cx: &ApplyContext) -> Result<Option<Recovery>, Fatal> {
    if !cx.features().has_recovery_deletions() {
        return Ok(None);
    }
    let recovery: Option<Recovery> = kv::get(&cx.txn, kv::admin::recovery::key().as_bytes())?;
    Ok(recovery.filter(|recovery| recovery.finished.is_none()))
}
