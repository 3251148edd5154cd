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

/// How long a staged chunk map is kept without a commit, in microseconds of log time. The GC watermark passes its
/// chunks sooner than this.
pub(crate) const STAGED_TTL: u64 = 3 * 24 * 3600 * 1_000_000;

/// Writes the next page of a chunk map.
pub(crate) fn page(
    cx: &mut ApplyContext,
    command: &StagePage,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    // A hidden container accepts pages too: only the job that makes the snapshot knows its incarnation.
    // So does a replica, where only the session can commit them.
    match container::read_including_hidden(&cx.txn, id)?.filter(|container| container.is_hidden()) {
        Some(hidden) => hidden.check_incarnation(command.incarnation)?,
        None => {
            container::unfrozen(&cx.txn, id, cx.now())?.check_incarnation(command.incarnation)?;
        }
    }
    let blob = &command.blob;
    extents::prepared_for(id, blob)?;
    let summary = extents::chunk_map(command.method, command.chunk_blocks, &command.metachunks)?;
    if command.metachunks.len() > METACHUNKS_PER_PAGE {
        return Err(Reason::PageTooLarge { rows: command.metachunks.len() }.into());
    }
    extents::above_watermark(&summary, cx.partition.gc_watermark)?;
    blob::check_committable(cx, blob)?;
    let before: Option<StagedRecord> = kv::get(&cx.txn, staged::key(blob).as_bytes())?;
    let mut record = before.unwrap_or(StagedRecord {
        staged_at: cx.now(),
        method: command.method,
        chunk_blocks: command.chunk_blocks,
        summary: ChunkMapSummary::EMPTY,
    });
    if (record.method, record.chunk_blocks) != (command.method, command.chunk_blocks) {
        return Err(Reason::StagedForOtherMethod { blob: *blob }.into());
    }
    if command.page < chunk_map::page_count(record.summary.metachunk_count) {
        return check_retry(cx, command);
    }
    check_next(command, record.summary.metachunk_count)?;
    if record.summary.metachunk_count == 0 {
        cx.partition.staged += 1;
    }
    command.metachunks.iter().for_each(|metachunk| record.summary.add(metachunk));
    kv::put(&mut cx.txn, staged::key(blob), &record)?;
    kv::put(&mut cx.txn, staged::expiry_key(record.staged_at, blob), &IndexEntry)?;
    chunk_map::write_page(&mut cx.txn, blob, command.page, command.metachunks.clone())?;
    Ok(CommandResponse::Done)
}

/// A page may be staged again if it is unchanged.
fn check_retry(cx: &ApplyContext, command: &StagePage) -> Result<CommandResponse, ApplyError> {
    let existing = chunk_map::find_page(&cx.txn, &command.blob, command.page)?;
    if existing.as_ref() == Some(&command.metachunks) {
        return Ok(CommandResponse::Done);
    }
    let (page, blob) = (command.page, &command.blob);
    Err(Reason::PageDiffers { blob: *blob, page }.into())
}

fn check_next(command: &StagePage, metachunks: u32) -> Result<(), Reason> {
    let (page, blob) = (command.page, &command.blob);
    if !metachunks.is_multiple_of(METACHUNKS_PER_PAGE as u32) {
        return Err(Reason::PageAfterEnd { blob: *blob, page });
    }
    if page != chunk_map::page_count(metachunks) {
        let next = chunk_map::page_count(metachunks);
        return Err(Reason::PageOutOfOrder { blob: *blob, page, next });
    }
    if metachunks.saturating_add(command.metachunks.len() as u32) > MAX_METACHUNKS {
        return Err(Reason::TooManyMetachunks);
    }
    Ok(())
}

/// Removes the staged chunk map of a blob, if there is one.
pub(crate) fn discard(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    let key = staged::key(blob);
    let Some(record) = kv::get::<StagedRecord>(&cx.txn, key.as_bytes())? else { return Ok(()) };
    chunk_map::remove_pages(
        &mut cx.txn,
        blob,
        0..chunk_map::page_count(record.summary.metachunk_count),
    );
    unstage(cx, blob, &record);
    Ok(())
}

/// Removes the staging record of a committed blob. Its pages stay.
pub(crate) fn forget(cx: &mut ApplyContext, blob: &BlobId) -> Result<(), Fatal> {
    if let Some(record) = kv::get::<StagedRecord>(&cx.txn, staged::key(blob).as_bytes())? {
        unstage(cx, blob, &record);
    }
    Ok(())
}

fn unstage(cx: &mut ApplyContext, blob: &BlobId, record: &StagedRecord) {
    cx.txn.delete(staged::expiry_key(record.staged_at, blob).into_bytes());
    cx.txn.delete(staged::key(blob).into_bytes());
    cx.partition.staged = cx.partition.staged.saturating_sub(1);
}

/// Removes the oldest staged chunk map, if it has expired without a commit.
pub(crate) fn expire(cx: &mut ApplyContext) -> Result<(), Fatal> {
    if cx.partition.staged == 0 {
        return Ok(());
    }
    let oldest = kv::scan(&cx.txn, &staged::expiry()).next().transpose()?;
    let Some((key, _)) = oldest else { return Ok(()) };
    let (at, blob) = staged::parse_expiry(&key)?;
    if at.saturating_add(STAGED_TTL) <= cx.now() {
        discard(cx, &blob)?;
    }
    Ok(())
}
