//! The deletion queue.

use crate::{
    CommandResponse, DeletionKey, Fatal, PostponedDeletion,
    error::ApplyError,
    kv::{
        self,
        chunks::deletion::{self, DeletionRecord},
    },
    machine::ApplyContext,
};
use model::{BlobId, ChunkName, Metachunk, VolumeId};

/// Queues the chunks of some metachunks for deletion after `grace`.
pub(crate) fn queue(
    cx: &mut ApplyContext,
    blob: BlobId,
    first: u32,
    metachunks: Vec<Metachunk>,
    grace: u64,
) -> Result<(), Fatal> {
    let due = cx.now().saturating_add(grace);
    let key = DeletionKey { due, sequence: cx.partition.sequence() };
    cx.partition.deletions += 1;
    kv::put(&mut cx.txn, deletion::key(key), &DeletionRecord { blob, first, metachunks })
}

/// Queues one chunk.
pub(crate) fn queue_chunk(
    cx: &mut ApplyContext,
    chunk: &ChunkName,
    volume: VolumeId,
    grace: u64,
) -> Result<(), Fatal> {
    let mut volumes = vec![None; usize::from(chunk.position)];
    volumes.push(Some(volume));
    let metachunk = Metachunk { length: 0, write: chunk.write, volumes, rewritten: Vec::new() };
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
        if record.retain(&entry.volumes) {
            // Workers rely on no entry ever being queued with a due time in the past.
            let due = entry.due.max(cx.now());
            let key = DeletionKey { due, sequence: cx.partition.sequence() };
            cx.partition.deletions += 1;
            kv::put(&mut cx.txn, deletion::key(key), &record)?;
        }
    }
    Ok(CommandResponse::Done)
}

fn remove_entry(cx: &mut ApplyContext, at: DeletionKey) -> Result<Option<DeletionRecord>, Fatal> {
    let key = deletion::key(at);
    let record = kv::get(&cx.txn, key.as_bytes())?;
    if record.is_some() {
        cx.txn.delete(key.into_bytes());
        cx.partition.deletions = cx.partition.deletions.saturating_sub(1);
    }
    Ok(record)
}
