//! Chunks that are being rebuilt, and the list of lost volumes.
//!
//! A new chunk is *announced* before it is written. It is then either swapped into its chunk map, or abandoned and
//! queued for deletion, so that no crash leaves it behind.

use super::deletion;
use crate::{
    AnnouncedChunk, CommandResponse, Fatal, MAX_LOST,
    error::ApplyError,
    kv::{
        self,
        chunks::{
            rebuild::{self, RebuildRecord},
            scan,
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{ChunkName, VolumeId};

/// Replaces the list of lost volumes.
pub(crate) fn set_lost(
    cx: &mut ApplyContext,
    volumes: &[VolumeId],
) -> Result<CommandResponse, ApplyError> {
    let mut volumes = volumes.to_vec();
    volumes.sort_unstable();
    volumes.dedup();
    if volumes.len() > MAX_LOST {
        return Err(Reason::TooManyLostVolumes { volumes: volumes.len() }.into());
    }
    // A volume that came back may be lost again with other chunks, so its scan must start over.
    for previous in std::mem::take(&mut cx.partition.lost_volumes) {
        let is_still_lost = volumes.binary_search(&previous).is_ok();
        if !is_still_lost {
            cx.txn.delete(scan::key(previous).into_bytes());
        }
    }
    cx.partition.lost_volumes = volumes;
    Ok(CommandResponse::Done)
}

/// Announces chunks before they are written. Each record stays until its chunk is swapped in or abandoned.
pub(crate) fn begin(
    cx: &mut ApplyContext,
    rebuilds: &[AnnouncedChunk],
) -> Result<CommandResponse, ApplyError> {
    for AnnouncedChunk { chunk, volume } in rebuilds {
        if *volume == VolumeId(0) {
            return Err(Reason::VolumeZero.into());
        }
        let key = rebuild::key(chunk);
        if cx.has(key.as_bytes())? {
            return Err(Reason::AlreadyRebuilding { chunk: *chunk }.into());
        }
        kv::put(&mut cx.txn, key, &RebuildRecord { volume: *volume })?;
    }
    Ok(CommandResponse::Done)
}

/// Abandons announced chunks. Those that were swapped in are no longer announced, and are kept.
pub(crate) fn end(
    cx: &mut ApplyContext,
    chunks: &[ChunkName],
    delete_grace: u64,
) -> Result<CommandResponse, ApplyError> {
    for chunk in chunks {
        if let Some(volume) = remove_announcement(cx, chunk)? {
            deletion::queue_chunk(cx, chunk, volume, delete_grace)?;
        }
    }
    Ok(CommandResponse::Done)
}

/// Removes the announcement of a chunk, and returns its volume.
pub(crate) fn remove_announcement(
    cx: &mut ApplyContext,
    chunk: &ChunkName,
) -> Result<Option<VolumeId>, Fatal> {
    let key = rebuild::key(chunk);
    let Some(record) = kv::get::<RebuildRecord>(&cx.txn, key.as_bytes())? else { return Ok(None) };
    cx.txn.delete(key.into_bytes());
    Ok(Some(record.volume))
}
