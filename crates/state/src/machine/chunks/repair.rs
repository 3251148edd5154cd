//! The repair queue: one entry for each metachunk with lost chunks.
//!
//! The queue is sorted by *tolerance*, the number of further losses that a metachunk survives. Each queued metachunk
//! has a pointer to its entry. A set of positions is a `u32` with one bit for each position.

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
use model::{BlobId, ContainerId, Metachunk, ObjectName, Version};

/// The tolerance of an entry with too few chunks to rebuild from. It sorts after all repairable entries.
const BEYOND_REPAIR: u8 = u8::MAX;

/// A metachunk of a version.
pub(crate) struct MetachunkRef {
    pub(crate) container: ContainerId,
    pub(crate) object: ObjectName,
    pub(crate) version: Version,
    pub(crate) blob: BlobId,
    pub(crate) metachunk: u32,
}

/// The positions of a metachunk that have no chunk, or whose chunk is on a lost volume.
pub(crate) fn lost_positions(cx: &ApplyContext, metachunk: &Metachunk) -> u32 {
    let mut positions = on_lost_volumes(cx, metachunk);
    for (position, volume) in (0..).zip(&metachunk.volumes) {
        if volume.is_none() {
            positions |= bit(position);
        }
    }
    positions
}

/// The positions of a metachunk whose chunk is on a lost volume.
pub(crate) fn on_lost_volumes(cx: &ApplyContext, metachunk: &Metachunk) -> u32 {
    let mut positions = 0;
    for (position, volume) in (0..).zip(&metachunk.volumes) {
        if volume.is_some_and(|volume| cx.partition.lost_volumes.contains(&volume)) {
            positions |= bit(position);
        }
    }
    positions
}

/// The bit of a position; 0 for a position that is out of range.
pub(crate) fn bit(position: u8) -> u32 {
    1u32.checked_shl(position.into()).unwrap_or(0)
}

/// Adds lost positions to the entry of a metachunk, and moves the entry to its new tolerance.
pub(crate) fn queue(
    cx: &mut ApplyContext,
    target: MetachunkRef,
    locations: &Metachunk,
    data_chunks: usize,
    lost: u32,
) -> Result<(), Fatal> {
    let MetachunkRef { container, object, version, blob, metachunk } = target;
    let mut record = RepairRecord {
        container,
        object,
        version,
        blob,
        metachunk,
        positions: lost,
        queued: cx.log_time(),
    };
    // Volumes that are lost together are scanned one by one, but the tolerance must reflect all of them immediately.
    if cx.features().has_volume_status() {
        record.positions |= on_lost_volumes(cx, locations);
    }
    let mut old_key = None;
    if let Some((key, earlier)) = remove_entry(cx, &blob, metachunk)? {
        record.positions |= earlier.positions;
        record.queued = earlier.queued;
        old_key = Some(key);
    }
    let tolerance = tolerance(locations, data_chunks, record.positions);
    insert_entry(cx, record, tolerance, old_key)
}

/// Clears one position in the entry of a metachunk, whose chunks are now at `locations`.
pub(crate) fn mark_repaired(
    cx: &mut ApplyContext,
    blob: &BlobId,
    metachunk: u32,
    locations: &Metachunk,
    data_chunks: usize,
    position: u8,
) -> Result<(), Fatal> {
    clear_positions(cx, blob, metachunk, locations, data_chunks, bit(position))
}

/// Clears positions in the entry of a metachunk, and moves the entry to its new tolerance. Clearing the last position
/// removes the entry.
fn clear_positions(
    cx: &mut ApplyContext,
    blob: &BlobId,
    metachunk: u32,
    locations: &Metachunk,
    data_chunks: usize,
    positions: u32,
) -> Result<(), Fatal> {
    let Some((old_key, mut record)) = remove_entry(cx, blob, metachunk)? else { return Ok(()) };
    record.positions &= !positions;
    if record.positions == 0 {
        return Ok(());
    }
    let tolerance = tolerance(locations, data_chunks, record.positions);
    insert_entry(cx, record, tolerance, Some(old_key))
}

/// Removes the entries of a blob's metachunks from number `from` on, because those no longer exist.
pub(crate) fn forget(cx: &mut ApplyContext, blob: &BlobId, from: u32) -> Result<(), Fatal> {
    if cx.partition.repairs == 0 {
        return Ok(());
    }
    let first = repair::pointer_key(blob, from);
    let all = repair::pointers(blob);
    let pointers: Vec<_> = kv::between(&cx.txn, &first, &all).collect::<Result<_, _>>()?;
    for (key, value) in pointers {
        let pointer: repair::RepairPointer = kv::decode(&key, &value)?;
        cx.txn.delete(key);
        cx.txn.delete(repair::key(pointer.0).into_bytes());
        cx.txn.decrease("partition.repairs", &mut cx.partition.repairs, 1);
    }
    Ok(())
}

/// Clears the positions that need no repair, and removes the entries of metachunks that no longer exist.
pub(crate) fn done(
    cx: &mut ApplyContext,
    reports: &[IntactPositions],
) -> Result<CommandResponse, ApplyError> {
    for report in reports {
        let record: Option<RepairRecord> = kv::get(&cx.txn, repair::key(report.key).as_bytes())?;
        let Some(record) = record else { continue };
        let RepairRecord { blob, metachunk, .. } = record;
        let Some(stored) = read::metachunk_of_repair(&cx.txn, &record)? else {
            remove_entry(cx, &blob, metachunk)?;
            continue;
        };
        // A volume may have been declared lost after the worker checked its chunk.
        let intact = report.positions & !lost_positions(cx, &stored.locations);
        let is_any_queued = record.positions & intact != 0;
        if is_any_queued {
            clear_positions(cx, &blob, metachunk, &stored.locations, stored.method.data(), intact)?;
        }
    }
    Ok(CommandResponse::Done)
}

/// The number of further losses that a metachunk survives without the `lost` positions.
fn tolerance(metachunk: &Metachunk, data_chunks: usize, lost: u32) -> u8 {
    let mut remaining: usize = 0;
    for (position, volume) in (0..).zip(&metachunk.volumes) {
        let is_lost = lost & bit(position) != 0;
        if volume.is_some() && !is_lost {
            remaining += 1;
        }
    }
    if remaining < data_chunks { BEYOND_REPAIR } else { (remaining - data_chunks) as u8 }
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
    cx.txn.decrease("partition.repairs", &mut cx.partition.repairs, 1);
    Ok(record.map(|record| (pointer.0, record)))
}

/// Inserts an entry. It keeps its previous place in the queue if its tolerance is unchanged.
fn insert_entry(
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
