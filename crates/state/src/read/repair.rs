//! What repair reads: rows to repair, chunks that are being made, lost volumes.

use crate::{
    Failure, Fatal,
    kv::{
        self, chunks,
        layout::{self, Stage},
        owner::{self, Owner},
        partition::Partition,
        rebuild,
        repair::{self, Repair},
    },
};
use model::{BlobId, ChunkName, Metachunk, Method, Version, VolumeId};
use std::collections::BTreeMap;
use store::Read;

/// A row to repair, and how its bytes are kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairRow {
    /// The blob under which its bytes were first written.
    pub origin: BlobId,
    /// How its stripes were encoded.
    pub method: Method,
    /// The row.
    pub row: Metachunk,
}

/// The row that an entry of the repair queue is about; `None` if it is no more.
pub fn repair_row(view: &dyn Read, repair: &Repair) -> Result<Option<RepairRow>, Fatal> {
    let Some(extent) = owner_of(view, repair)?.extent(view, &repair.blob)? else { return Ok(None) };
    let row = chunks::row(view, &extent, repair.metachunk)?;
    Ok(row.map(|row| RepairRow { origin: extent.origin, method: extent.method, row }))
}

/// An entry for a metachunk as the repair queue would have it, without positions; `None` if its blob
/// has no owner.
pub fn entry_for(view: &dyn Read, blob: BlobId, metachunk: u32) -> Result<Option<Repair>, Failure> {
    Ok(super::blob_owner(view, &blob)?.map(|Owner { container, object, version, .. }| Repair {
        container,
        object,
        version,
        blob,
        metachunk,
        positions: 0,
        queued: 0,
    }))
}

/// The version that an entry of the repair queue is about; `None` for a pack, and for a part that no
/// version has.
pub fn repaired_version(view: &dyn Read, repair: &Repair) -> Result<Option<Version>, Failure> {
    if repair.container.is_of_packs() {
        return Ok(None);
    }
    let Some(part) = owner_of(view, repair)?.part else { return Ok(Some(repair.version)) };
    let layout = layout::named(view, &part.upload)?;
    Ok(match layout.stage {
        Stage::Completed { version, .. } => layout.has(part.number).then_some(version),
        Stage::Open | Stage::Dropped { .. } => None,
    })
}

fn owner_of(view: &dyn Read, repair: &Repair) -> Result<Owner, Fatal> {
    owner::meant(view, (&repair.container, &repair.object, repair.version), &repair.blob)
}

/// The entry of a metachunk in the repair queue, if there is one.
pub fn queued_repair(
    view: &dyn Read,
    blob: &BlobId,
    metachunk: u32,
) -> Result<Option<Repair>, Failure> {
    let pointer = repair::pointer_key(blob, metachunk);
    let Some(pointer) = kv::get::<repair::Pointer>(view, pointer.as_bytes())? else {
        return Ok(None);
    };
    Ok(kv::get(view, repair::key(pointer.0).as_bytes())?)
}

/// The metachunks of a blob that are in the repair queue, each with its lost positions as bits.
pub fn queued_positions(view: &dyn Read, blob: &BlobId) -> Result<BTreeMap<u32, u32>, Failure> {
    let mut queued = BTreeMap::new();
    for pair in kv::scan(view, &repair::pointers(blob)) {
        let (key, value) = pair?;
        let repair::Pointer(at) = kv::decode(&key, &value)?;
        let entry: Repair = kv::required(view, &repair::key(at))?;
        queued.insert(entry.metachunk, entry.positions);
    }
    Ok(queued)
}

/// The losses that the weakest entry of the repair queue survives: -1 if it is beyond repair.
pub fn least_survivable(view: &dyn Read) -> Result<Option<i32>, Failure> {
    if Partition::read(view)?.repairs == 0 {
        return Ok(None);
    }
    if kv::scan(view, &repair::all().u8(u8::MAX)).next().transpose()?.is_some() {
        return Ok(Some(-1));
    }
    Ok(super::repairs(view, None, 1)?.first().map(|first| first.key.survivable.into()))
}

/// How many chunks each volume has of the metachunks in the first `limit` entries of the repair
/// queue. On a volume that is lost these are the ones that are still to be rebuilt elsewhere.
pub fn queued_chunks(view: &dyn Read, limit: usize) -> Result<BTreeMap<VolumeId, u64>, Failure> {
    let mut counts = BTreeMap::new();
    for queued in super::repairs(view, None, limit)? {
        let Some(found) = repair_row(view, &queued.repair)? else { continue };
        for volume in found.row.volumes.into_iter().flatten() {
            *counts.entry(volume).or_default() += 1;
        }
    }
    Ok(counts)
}

/// Chunks that are being made, with their volumes, at most `limit`.
pub fn rebuilds(view: &dyn Read, limit: usize) -> Result<Vec<(ChunkName, VolumeId)>, Failure> {
    kv::scan(view, &rebuild::all())
        .take(limit)
        .map(|pair| {
            let (key, value) = pair?;
            let record: rebuild::Rebuild = kv::decode(&key, &value)?;
            Ok((rebuild::parse(&key)?, record.volume))
        })
        .collect()
}

/// The volumes whose chunks count as lost, in order.
pub fn lost_volumes(view: &dyn Read) -> Result<Vec<VolumeId>, Failure> {
    Ok(Partition::read(view)?.lost)
}
