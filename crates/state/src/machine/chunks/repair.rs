//! The repair queue: one entry for each metachunk with lost chunks.

use crate::{
    CommandResponse, Fatal, IntactPositions, RepairKey,
    error::ApplyError,
    kv::{
        self,
        chunks::repair::{self, RepairRecord},
    },
    machine::ApplyContext,
    read,
};
use kvstore::Read;
use model::{BlobId, ContainerId, Metachunk, ObjectName, Version, VolumeId};
use std::ops::Bound;

/// The priority of an entry with too few chunks to rebuild from. It sorts after all repairable entries.
const BEYOND_REPAIR: u8 = u8::MAX;

/// A metachunk of a version.
pub(crate) struct MetachunkRef {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) version: Version,
    pub(crate) blob: BlobId,
    pub(crate) metachunk: u32,
}

/// The positions in a metachunk that have no chunk, as bits.
pub(crate) fn missing_positions(metachunk: &Metachunk) -> u32 {
    let positions = (0..).zip(&metachunk.volumes).filter(|(_, volume)| volume.is_none());
    positions.fold(0, |bits, (position, _)| bits | bit(position))
}

/// The positions of a metachunk whose chunk is on a lost volume, as bits.
pub(crate) fn on_lost_volumes(cx: &ApplyContext, metachunk: &Metachunk) -> u32 {
    let lost =
        |volume: &Option<VolumeId>| volume.is_some_and(|v| cx.partition.lost_volumes.contains(&v));
    let positions = (0..).zip(&metachunk.volumes).filter(|(_, volume)| lost(volume));
    positions.fold(0, |bits, (position, _)| bits | bit(position))
}

/// The bit of a position; 0 for a position that is out of range.
pub(crate) fn bit(position: u8) -> u32 {
    1u32.checked_shl(position.into()).unwrap_or(0)
}

/// Adds lost positions to the entry of a metachunk, and moves the entry to its new priority.
pub(crate) fn queue(
    cx: &mut ApplyContext,
    target: MetachunkRef,
    locations: &Metachunk,
    data: usize,
    lost: u32,
) -> Result<(), Fatal> {
    // Volumes that are lost together are scanned one by one, but the priority must reflect all of them immediately.
    let lost = if cx.has_volume_status() { lost | on_lost_volumes(cx, locations) } else { lost };
    let before = remove_entry(cx, &target.blob, target.metachunk)?;
    let (old, positions, queued) = match &before {
        Some((key, record)) => (Some(*key), record.positions | lost, record.queued),
        None => (None, lost, cx.now()),
    };
    let MetachunkRef { container, object, version, blob, metachunk } = target;
    let record = RepairRecord { container, object, version, blob, metachunk, positions, queued };
    put(cx, record, survivable(locations, data, positions), old)
}

/// Clears a position in the queue entry of a metachunk, whose chunks are now at `locations`. Clearing the last position
/// removes the entry.
pub(crate) fn mark_repaired(
    cx: &mut ApplyContext,
    blob: &BlobId,
    metachunk: u32,
    locations: &Metachunk,
    data: usize,
    position: u8,
) -> Result<(), Fatal> {
    let Some((old, mut record)) = remove_entry(cx, blob, metachunk)? else { return Ok(()) };
    record.positions &= !bit(position);
    if record.positions == 0 {
        return Ok(());
    }
    let tolerance = survivable(locations, data, record.positions);
    put(cx, record, tolerance, Some(old))
}

/// Removes the entries of a blob's metachunks from number `from` on, because those no longer exist.
pub(crate) fn forget(cx: &mut ApplyContext, blob: &BlobId, from: u32) -> Result<(), Fatal> {
    if cx.partition.repairs == 0 {
        return Ok(());
    }
    let (first, end) = (repair::pointer_key(blob, from), repair::pointers(blob).successor());
    let range = (Bound::Included(first.as_bytes()), Bound::Excluded(&end[..]));
    let pointers: Vec<_> = cx.txn.range(range.0, range.1, false).collect::<Result<_, _>>()?;
    for (key, value) in pointers {
        let pointer: repair::RepairPointer = kv::decode(&key, &value)?;
        cx.txn.delete(key);
        cx.txn.delete(repair::key(pointer.0).into_bytes());
        cx.partition.repairs = cx.partition.repairs.saturating_sub(1);
    }
    Ok(())
}

/// Clears the positions that need no repair, and removes the entries of metachunks that no longer exist.
pub(crate) fn done(
    cx: &mut ApplyContext,
    intact: &[IntactPositions],
) -> Result<CommandResponse, ApplyError> {
    for IntactPositions { key, positions } in intact {
        let record: Option<RepairRecord> = kv::get(&cx.txn, repair::key(*key).as_bytes())?;
        let Some(record) = record else { continue };
        let stored = read::metachunk_of_repair(&cx.txn, &record)?;
        // A volume may have been declared lost after the worker checked its chunk.
        let lost = |stored: &read::RepairMetachunk| {
            missing_positions(&stored.locations) | on_lost_volumes(cx, &stored.locations)
        };
        let intact = positions & !stored.as_ref().map_or(0, lost);
        if stored.is_some() && record.positions & intact == 0 {
            continue;
        }
        let Some((old, mut record)) = remove_entry(cx, &record.blob, record.metachunk)? else {
            continue;
        };
        record.positions &= !intact;
        if record.positions == 0 {
            continue;
        }
        if let Some(stored) = stored {
            let tolerance = survivable(&stored.locations, stored.method.data(), record.positions);
            put(cx, record, tolerance, Some(old))?;
        }
    }
    Ok(CommandResponse::Done)
}

/// The number of further losses that a metachunk survives without the `lost` positions.
fn survivable(metachunk: &Metachunk, data: usize, lost: u32) -> u8 {
    let remaining =
        (0..).zip(&metachunk.volumes).filter(|(p, v)| v.is_some() && lost & bit(*p) == 0).count();
    remaining.checked_sub(data).map_or(BEYOND_REPAIR, |more| more as u8)
}

/// Removes the entry of a metachunk from the queue, and returns it.
fn remove_entry(
    cx: &mut ApplyContext,
    blob: &BlobId,
    metachunk: u32,
) -> Result<Option<(RepairKey, RepairRecord)>, Fatal> {
    let pointer_key = repair::pointer_key(blob, metachunk);
    let Some(pointer) = kv::get::<repair::RepairPointer>(&cx.txn, pointer_key.as_bytes())? else {
        return Ok(None);
    };
    let key = repair::key(pointer.0);
    let record: Option<RepairRecord> = kv::get(&cx.txn, key.as_bytes())?;
    cx.txn.delete(pointer_key.into_bytes());
    cx.txn.delete(key.into_bytes());
    cx.partition.repairs = cx.partition.repairs.saturating_sub(1);
    Ok(record.map(|record| (pointer.0, record)))
}

/// Inserts an entry. It keeps its previous position in the queue if its priority is unchanged.
fn put(
    cx: &mut ApplyContext,
    record: RepairRecord,
    tolerance: u8,
    old: Option<RepairKey>,
) -> Result<(), Fatal> {
    let key = match old {
        Some(old) if old.tolerance == tolerance => old,
        _ => RepairKey { tolerance, sequence: cx.partition.sequence() },
    };
    cx.partition.repairs += 1;
    let pointer = repair::pointer_key(&record.blob, record.metachunk);
    kv::put(&mut cx.txn, pointer, &repair::RepairPointer(key))?;
    kv::put(&mut cx.txn, repair::key(key), &record)
}
