//! Queries for repair: metachunks to repair, chunks that are being rebuilt, and lost volumes.

use crate::{
    Failure, Fatal, LogTime,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
            rebuild,
            repair::{self, RepairRecord},
        },
        multipart::layout::{self, UploadStage},
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{BlobId, ChunkName, Metachunk, Method, PolicyName, Version, VolumeId};
use std::collections::BTreeMap;

/// A metachunk to repair, with its encoding.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RepairMetachunk {
    /// The blob under which its bytes were first written.
    pub origin: BlobId,
    /// The policy of its extent.
    pub policy: PolicyName,
    /// How its stripes were encoded.
    pub method: Method,
    /// Its chunk locations.
    pub locations: Metachunk,
}

/// The metachunk for an entry of the repair queue; `None` if the metachunk no longer exists.
pub fn metachunk_of_repair(
    view: &dyn Read,
    repair: &RepairRecord,
) -> Result<Option<RepairMetachunk>, Fatal> {
    let Some(extent) = owner_of(view, repair)?.extent(view, &repair.blob)? else { return Ok(None) };
    let metachunk = chunk_map::read_metachunk(view, &extent, repair.metachunk)?;
    Ok(metachunk.map(|metachunk| RepairMetachunk {
        origin: extent.origin,
        policy: extent.policy,
        method: extent.method,
        locations: metachunk,
    }))
}

/// An entry for a metachunk as the repair queue would have it, without positions; `None` if its blob
/// has no owner.
pub fn entry_for(
    view: &dyn Read,
    blob: BlobId,
    metachunk: u32,
) -> Result<Option<RepairRecord>, Failure> {
    let Some(owner) = super::blob_owner(view, &blob)? else { return Ok(None) };
    let BlobOwner { container, object, version, .. } = owner;
    Ok(Some(RepairRecord {
        container,
        object,
        version,
        blob,
        metachunk,
        positions: 0,
        queued: LogTime::MIN,
    }))
}

/// The version for an entry of the repair queue; `None` for a pack, and for a part that belongs to no version.
pub fn repaired_version(
    view: &dyn Read,
    repair: &RepairRecord,
) -> Result<Option<Version>, Failure> {
    if repair.container.is_of_packs() {
        return Ok(None);
    }
    let Some(part) = owner_of(view, repair)?.part else { return Ok(Some(repair.version)) };
    let layout = layout::referenced(view, &part.upload)?;
    match layout.stage {
        UploadStage::Completed { version, .. } if layout.has(part.number) => Ok(Some(version)),
        _ => Ok(None),
    }
}

fn owner_of(view: &dyn Read, repair: &RepairRecord) -> Result<BlobOwner, Fatal> {
    owner::resolve(view, (&repair.container, &repair.object, repair.version), &repair.blob)
}

/// The entry of a metachunk in the repair queue, if there is one.
pub fn queued_repair(
    view: &dyn Read,
    blob: &BlobId,
    metachunk: u32,
) -> Result<Option<RepairRecord>, Failure> {
    let pointer = kv::get(view, repair::pointer_key(blob, metachunk).as_bytes())?;
    let Some(repair::RepairPointer(at)) = pointer else { return Ok(None) };
    Ok(kv::get(view, repair::key(at).as_bytes())?)
}

/// The metachunks of a blob that are in the repair queue, each with its lost positions as bits.
pub fn queued_positions(view: &dyn Read, blob: &BlobId) -> Result<BTreeMap<u32, u32>, Failure> {
    let mut queued = BTreeMap::new();
    for pair in kv::scan(view, &repair::pointers(blob)) {
        let (key, value) = pair?;
        let repair::RepairPointer(at) = kv::decode(&key, &value)?;
        let entry: RepairRecord = kv::required(view, &repair::key(at))?;
        queued.insert(entry.metachunk, entry.positions);
    }
    Ok(queued)
}

/// The number of losses that the most endangered entry of the repair queue survives; -1 if it is beyond repair.
pub fn least_tolerance(view: &dyn Read) -> Result<Option<i32>, Failure> {
    if PartitionRecord::read(view)?.repairs == 0 {
        return Ok(None);
    }
    // The queue is sorted by tolerance, but the entries that are beyond repair come last.
    let beyond_repair = repair::all().u8(u8::MAX);
    if let Some(pair) = kv::scan(view, &beyond_repair).next() {
        pair?;
        return Ok(Some(-1));
    }
    let most_endangered = super::repairs(view, None, 1)?;
    Ok(most_endangered.first().map(|entry| i32::from(entry.key.tolerance)))
}

/// Counts, by volume, the chunks of the metachunks in the first `limit` entries of the repair queue. For a lost volume,
/// these are the chunks that must still be rebuilt elsewhere.
pub fn queued_chunks(view: &dyn Read, limit: usize) -> Result<BTreeMap<VolumeId, u64>, Failure> {
    let mut counts = BTreeMap::new();
    for queued in super::repairs(view, None, limit)? {
        let Some(stored) = metachunk_of_repair(view, &queued.repair)? else { continue };
        for volume in stored.locations.volumes.into_iter().flatten() {
            *counts.entry(volume).or_default() += 1;
        }
    }
    Ok(counts)
}

/// Up to `limit` chunks that are being rebuilt, with their volumes.
pub fn rebuilds(view: &dyn Read, limit: usize) -> Result<Vec<(ChunkName, VolumeId)>, Failure> {
    let mut chunks = Vec::new();
    for pair in kv::scan(view, &rebuild::all()).take(limit) {
        let (key, value) = pair?;
        let record: rebuild::RebuildRecord = kv::decode(&key, &value)?;
        chunks.push((rebuild::parse(&key)?, record.volume));
    }
    Ok(chunks)
}

/// The volumes whose chunks count as lost, in order.
pub fn lost_volumes(view: &dyn Read) -> Result<Vec<VolumeId>, Failure> {
    Ok(PartitionRecord::read(view)?.lost_volumes)
}
