//! Chunk maps that are too long for one command, and are staged page by page before their commit.

use super::{blob, extents};
use crate::{
    CommandResponse, Fatal, MAX_METACHUNKS, METACHUNKS_PER_PAGE, StagePage,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        chunks::{
            chunk_map,
            staged::{self, ChunkMapSummary, StagedRecord},
        },
        containers::container,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::BlobId;
use std::time::Duration;

/// How long a staged chunk map is kept without a commit. By then its chunks are too old to be committed: they were
/// written before the GC watermark.
pub(crate) const STAGED_TTL: Duration = Duration::from_hours(3 * 24);

/// Writes the next page of a chunk map.
pub(crate) fn page(
    cx: &mut ApplyContext,
    command: &StagePage,
) -> Result<CommandResponse, ApplyError> {
    check_container(cx, command)?;
    check_page(cx, command)?;
    let blob = &command.blob;
    let mut record = find(cx, blob)?.unwrap_or(StagedRecord {
        staged_at: cx.log_time(),
        method: command.method,
        chunk_blocks: command.chunk_blocks,
        summary: ChunkMapSummary::EMPTY,
    });
    if record.method != command.method || record.chunk_blocks != command.chunk_blocks {
        return Err(Reason::StagedForOtherMethod { blob: *blob }.into());
    }
    let staged_metachunks = record.summary.metachunk_count;
    let is_retry = command.page < chunk_map::page_count(staged_metachunks);
    if is_retry {
        return check_retry(cx, command);
    }
    check_next(command, staged_metachunks)?;

    if staged_metachunks == 0 {
        cx.partition.staged += 1;
    }
    for metachunk in &command.metachunks {
        record.summary.add(metachunk);
    }
    kv::put(&mut cx.txn, staged::key(blob), &record)?;
    kv::put(&mut cx.txn, staged::expiry_key(record.staged_at, blob), &IndexEntry)?;
    chunk_map::write_page(&mut cx.txn, blob, command.page, command.metachunks.clone())?;
    Ok(CommandResponse::Done)
}

/// Checks that the container accepts pages. Even a read-only replica does, because a page has no effect until its
/// commit, which only the replica's replication session can send.
fn check_container(cx: &ApplyContext, command: &StagePage) -> Result<(), ApplyError> {
    let id = &command.container;
    let container = match container::read_including_hidden(&cx.txn, id)? {
        // A hidden container is an unfinished snapshot, and only the job that makes it knows its incarnation.
        Some(container) if container.is_hidden() => container,
        _ => container::unfrozen(&cx.txn, id, cx.log_time())?,
    };
    Ok(container.check_incarnation(command.incarnation)?)
}

/// Checks the blob and the metachunks of a page, regardless of earlier pages.
fn check_page(cx: &ApplyContext, command: &StagePage) -> Result<(), ApplyError> {
    extents::prepared_for(&command.container, &command.blob)?;
    let summary = extents::chunk_map(command.method, command.chunk_blocks, &command.metachunks)?;
    if command.metachunks.len() > METACHUNKS_PER_PAGE {
        return Err(Reason::PageTooLarge { rows: command.metachunks.len() }.into());
    }
    extents::above_watermark(&summary, cx.partition.gc_watermark)?;
    blob::check_committable(cx, &command.blob)
}

/// A page may be staged again if it is unchanged.
fn check_retry(cx: &ApplyContext, command: &StagePage) -> Result<CommandResponse, ApplyError> {
    let existing = chunk_map::find_page(&cx.txn, &command.blob, command.page)?;
    if existing.as_ref() == Some(&command.metachunks) {
        return Ok(CommandResponse::Done);
    }
    Err(Reason::PageDiffers { blob: command.blob, page: command.page }.into())
}

/// Checks that a page continues the staged ones. A page that is not full ends the chunk map.
fn check_next(command: &StagePage, staged_metachunks: u32) -> Result<(), Reason> {
    let StagePage { blob, page, .. } = *command;
    let are_pages_full = staged_metachunks.is_multiple_of(METACHUNKS_PER_PAGE as u32);
    if !are_pages_full {
        return Err(Reason::PageAfterEnd { blob, page });
    }
    let next = chunk_map::page_count(staged_metachunks);
    if page != next {
        return Err(Reason::PageOutOfOrder { blob, page, next });
    }
    if staged_metachunks.saturating_add(command.metachunks.len() as u32) > MAX_METACHUNKS {
        return Err(Reason::TooManyMetachunks);
    }
    Ok(())
}

/// Removes the staged chunk map of a blob, if there is one.
pub(crate) fn discard(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    let Some(record) = find(cx, blob)? else { return Ok(()) };
    let pages = chunk_map::page_count(record.summary.metachunk_count);
    chunk_map::remove_pages(&mut cx.txn, blob, 0..pages);
    unstage(cx, blob, &record);
    Ok(())
}

/// Removes the staging record of a committed blob. Its pages stay.
pub(crate) fn forget(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    if let Some(record) = find(cx, blob)? {
        unstage(cx, blob, &record);
    }
    Ok(())
}

fn unstage(cx: &mut ApplyContext, blob: &BlobId, record: &StagedRecord) {
    cx.txn.delete(staged::expiry_key(record.staged_at, blob).into_bytes());
    cx.txn.delete(staged::key(blob).into_bytes());
    cx.txn.decrease("partition.staged", &mut cx.partition.staged, 1);
}

/// Removes the oldest staged chunk map, if it has expired without a commit.
pub(crate) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    if cx.partition.staged == 0 {
        return Ok(());
    }
    let Some(oldest) = kv::scan(&cx.txn, &staged::expiry()).next() else { return Ok(()) };
    let (key, _) = oldest?;
    let (staged_at, blob) = staged::parse_expiry(&key)?;
    if staged_at + STAGED_TTL <= cx.log_time() {
        discard(cx, &blob)?;
    }
    Ok(())
}

pub(super) fn find(cx: &ApplyContext, blob: &BlobId) -> Result<Option<StagedRecord>, Fatal> {
    kv::get(&cx.txn, staged::key(blob).as_bytes())
}
