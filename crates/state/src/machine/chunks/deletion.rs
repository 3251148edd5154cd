//! The deletion queue.

use crate::{
    CommandResponse, DeletionKey, Fatal, LogTime, PostponedDeletion,
    error::ApplyError,
    kv::{
        self,
        chunks::deletion::{self, DeletionRecord},
    },
    machine::ApplyContext,
};
use model::{BlobId, ChunkName, Metachunk, VolumeId};
use std::time::Duration;

/// Queues the chunks of consecutive metachunks, numbered from `first`, for deletion after `grace` microseconds.
pub(crate) fn queue(
    cx: &mut ApplyContext,
    blob: BlobId,
    first: u32,
    metachunks: Vec<Metachunk>,
    grace: u64,
) -> Result<(), Fatal> {
    let due = cx.log_time() + Duration::from_micros(grace);
    insert_entry(cx, due, &DeletionRecord { blob, first, metachunks })
}

/// Queues one chunk, as a metachunk in which only the chunk's position has a volume.
pub(crate) fn queue_chunk(
    cx: &mut ApplyContext,
    chunk: &ChunkName,
    volume: VolumeId,
    grace: u64,
) -> Result<(), Fatal> {
    let mut volumes = vec![None; usize::from(chunk.position)];
    volumes.push(Some(volume));
    let metachunk = Metachunk {
        length: 0,
        write: chunk.write,
        volumes,
        rewritten: Vec::new(),
        compression: None,
    };
    queue(cx, chunk.blob, chunk.metachunk, vec![metachunk], grace)
}

/// Removes the entries whose chunks were deleted, and reschedules the postponed ones.
pub(crate) fn done(
    cx: &mut ApplyContext,
    done: &[DeletionKey],
    postponed: &[PostponedDeletion],
) -> Result<CommandResponse, ApplyError> {
    for key in done {
        remove_entry(cx, *key)?;
    }
    for entry in postponed {
        let Some(mut record) = remove_entry(cx, entry.key)? else { continue };
        let has_chunks_left = record.retain(&entry.volumes);
        if has_chunks_left {
            // The deletion worker resumes its scan at a cursor, which may be as late as log time. It would miss an
            // entry with an earlier due time.
            let due = entry.due.max(cx.log_time());
            insert_entry(cx, due, &record)?;
        }
    }
    Ok(CommandResponse::Done)
}

fn insert_entry(cx: &mut ApplyContext, due: LogTime, record: &DeletionRecord) -> Result<(), Fatal> {
    let key = DeletionKey { due, sequence: cx.partition.sequence() };
    cx.partition.deletions += 1;
    kv::put(&mut cx.txn, deletion::key(key), record)
}

fn remove_entry(cx: &mut ApplyContext, at: DeletionKey) -> Result<Option<DeletionRecord>, Fatal> {
    let key = deletion::key(at);
    let record = kv::get(&cx.txn, key.as_bytes())?;
    if record.is_some() {
        cx.txn.delete(key.into_bytes());
        cx.txn.decrease("partition.deletions", &mut cx.partition.deletions, 1);
    }
    Ok(record)
}
