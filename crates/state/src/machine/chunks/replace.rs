//! Changes to single chunks of a chunk map: queuing damaged ones for repair, and replacing them.

use super::{
    deletion,
    extents::{self, VersionRef},
    rebuild, repair,
};
use crate::{
    CommandResponse, DamagedChunk, Fatal, SwapChunk,
    error::ApplyError,
    kv::{
        self,
        chunks::{chunk_map, owner},
        multipart::part,
        objects::version::{self, VersionRecord},
        packs::pack,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{BlobId, ChunkName, Metachunk, VolumeId, WriteId};

/// Applies the command that reports damaged chunks.
pub(crate) fn queue_damage(
    cx: &mut ApplyContext,
    damages: &[DamagedChunk],
) -> Result<CommandResponse, ApplyError> {
    queue_referenced(cx, damages)?;
    Ok(CommandResponse::Done)
}

/// Queues for repair those of the damaged chunks that a chunk map still references, and returns their number.
pub(crate) fn queue_referenced(
    cx: &mut ApplyContext,
    damages: &[DamagedChunk],
) -> Result<u64, Fatal> {
    let mut queued = 0;
    for damage in damages {
        let version = (&damage.container, &damage.object, damage.version);
        let owner = owner::resolve(&cx.txn, version, &damage.blob)?;
        let Some(extent) = owner.extent(&cx.txn, &damage.blob)? else { continue };
        let Some(metachunk) = chunk_map::read_metachunk(&cx.txn, &extent, damage.metachunk)? else {
            continue;
        };
        if chunk_at(&metachunk, damage.position) != Some((damage.volume, damage.write)) {
            continue;
        }
        let target = repair::MetachunkRef {
            container: owner.container,
            object: owner.object,
            version: owner.version,
            blob: damage.blob,
            metachunk: damage.metachunk,
        };
        let lost = repair::bit(damage.position);
        repair::queue(cx, target, &metachunk, extent.method.data(), lost)?;
        queued += 1;
    }
    Ok(queued)
}

/// Replaces a chunk with a rebuilt or moved one, if the chunk map still matches what the worker read. After a
/// rejection, the worker deletes the chunk that it wrote.
pub(crate) fn swap(
    cx: &mut ApplyContext,
    command: &SwapChunk,
) -> Result<CommandResponse, ApplyError> {
    // Garbage collection may already have deleted a chunk that was written before the watermark.
    if command.write.millis() < cx.partition.gc_watermark {
        return Err(Reason::ChunkTooOld.into());
    }
    let SwapChunk { container, object, version, blob, .. } = command;
    let missing = || Reason::missing_object(object, model::Which::Number(*version));
    let owner = owner::resolve(&cx.txn, (container, object, *version), blob)?;
    change_extent(cx, &owner, blob, missing, |cx, extent| {
        let extent = extent.ok_or(Reason::NoSuchMetachunk)?;
        swap_in(cx, extent, command)
    })?;
    Ok(CommandResponse::Done)
}

/// Reads the pack, part or version that owns a blob, lets `change` edit the blob's extent, and writes the record back.
/// Rejected with `missing` if the record does not exist. `change` gets `None` if the record has no such extent.
pub(crate) fn change_extent(
    cx: &mut ApplyContext,
    owner: &owner::BlobOwner,
    blob: &BlobId,
    missing: impl Fn() -> Reason,
    change: impl FnOnce(&mut ApplyContext, Option<&mut version::ExtentRecord>) -> Result<(), ApplyError>,
) -> Result<(), ApplyError> {
    if owner.is_pack() {
        let mut pack = pack::read(&cx.txn, blob)?.ok_or_else(missing)?;
        change(cx, Some(&mut pack.extent))?;
        kv::put(&mut cx.txn, pack::key(blob), &pack)?;
    } else if let Some(at) = owner.part {
        let mut part = part::read(&cx.txn, at)?.ok_or_else(missing)?;
        change(cx, part.extent.as_mut())?;
        kv::put(&mut cx.txn, part::key(at), &part)?;
    } else {
        let at = VersionRef {
            container: &owner.container,
            object: &owner.object,
            version: owner.version,
        };
        let mut record =
            version::exact(&cx.txn, at.container, at.object, at.version)?.ok_or_else(missing)?;
        change(cx, extent_of(&mut record, blob))?;
        extents::write_version(cx, at, &record)?;
    }
    Ok(())
}

/// Changes the chunk map of an extent. The caller writes the record that holds the extent.
fn swap_in(
    cx: &mut ApplyContext,
    extent: &mut version::ExtentRecord,
    command: &SwapChunk,
) -> Result<(), ApplyError> {
    let SwapChunk { blob, metachunk, position, volume, .. } = *command;
    let mut locations =
        chunk_map::read_metachunk(&cx.txn, extent, metachunk)?.ok_or(Reason::NoSuchMetachunk)?;
    check_swap(&locations, command)?;
    if cx.partition.lost_volumes.contains(&volume) {
        return Err(Reason::TargetVolumeLost { volume }.into());
    }
    // The worker announced the new chunk before writing it. If that record is gone, the chunk was abandoned, and may be
    // deleted at any time.
    let chunk = new_chunk(command);
    let announced_volume = rebuild::remove_announcement(cx, &chunk)?;
    if announced_volume != Some(volume) {
        return Err(Reason::ChunkNotAnnounced.into());
    }

    // Point the position at the new chunk.
    locations.name(&chunk, volume);
    chunk_map::replace(&mut cx.txn, extent, metachunk, locations.clone())?;
    repair::mark_repaired(cx, &blob, metachunk, &locations, extent.method.data(), position)?;
    Ok(delete_old(cx, command)?)
}

fn extent_of<'a>(
    record: &'a mut VersionRecord,
    blob: &BlobId,
) -> Option<&'a mut version::ExtentRecord> {
    match &mut record.body {
        version::VersionBody::Extents(extents) => extents.iter_mut().find(|e| e.blob == *blob),
        _ => None,
    }
}

/// Rejects a swap unless the position still has the chunk that the worker read, the new chunk's volume has no other
/// chunk of the metachunk, and the new write id is not in use in the metachunk.
fn check_swap(metachunk: &Metachunk, command: &SwapChunk) -> Result<(), Reason> {
    if usize::from(command.position) >= metachunk.volumes.len() || command.volume == VolumeId(0) {
        return Err(Reason::InvalidChunkPosition);
    }
    if chunk_at(metachunk, command.position) != command.old {
        return Err(Reason::ChunkMapChanged);
    }
    for (position, volume) in (0u8..).zip(&metachunk.volumes) {
        if position != command.position && *volume == Some(command.volume) {
            return Err(Reason::VolumeHasSibling { volume: command.volume });
        }
    }
    let reuses_write_id = metachunk.write == command.write
        || metachunk.rewritten.iter().any(|(_, write)| *write == command.write);
    if reuses_write_id {
        return Err(Reason::WriteIdReused { write: command.write });
    }
    Ok(())
}

/// Queues the replaced chunk for deletion.
fn delete_old(cx: &mut ApplyContext, command: &SwapChunk) -> Result<(), Fatal> {
    let Some((volume, write)) = command.old else { return Ok(()) };
    let chunk = ChunkName { write, ..new_chunk(command) };
    deletion::queue_chunk(cx, &chunk, volume, command.delete_grace)
}

fn new_chunk(command: &SwapChunk) -> ChunkName {
    let SwapChunk { blob, metachunk, position, write, .. } = command;
    ChunkName { blob: *blob, metachunk: *metachunk, position: *position, write: *write }
}

/// The chunk that a metachunk references at a position.
pub(crate) fn chunk_at(metachunk: &Metachunk, position: u8) -> Option<(VolumeId, WriteId)> {
    let volume = metachunk.volumes.get(usize::from(position)).copied().flatten()?;
    Some((volume, metachunk.write_of(position)))
}
