//! Reconciliation: compares the chunks on disks with those that a partition references.
//!
//! A chunk is garbage if, in a *single* view, no metachunk references it and its write id is older than the GC
//! watermark. Every command that references chunks rejects such ids, and the watermark never decreases, so a verdict
//! stays correct however late it is acted on.

use super::{blob_owner, has_tombstone, object::extent_record, queued_repair};
use crate::{
    Failure,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
            tombstone::{self, BlobTombstone},
        },
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{BlobId, ChunkName, Extent, Metachunk, VolumeId};
use std::collections::{BTreeMap, BTreeSet};

/// The chunks that some volumes listed for a range of blobs. They must be listed before the view is taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedChunks {
    /// The first blob.
    pub from: BlobId,
    /// The first blob after the range; `None` if the range is open-ended.
    pub to: Option<BlobId>,
    /// The volumes that responded.
    pub volumes: BTreeSet<VolumeId>,
    /// Their chunks. Those after the range are ignored.
    pub chunks: BTreeSet<(ChunkName, VolumeId)>,
}

/// Why a chunk is kept or deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChunkVerdict {
    /// A metachunk references the chunk on this volume.
    Referenced,
    /// The chunk may still be committed, or its deletion is in progress.
    Pending,
    /// Its position references this other chunk, which exists. Delete it.
    Replaced(ChunkName, VolumeId),
    /// Its position references no chunk that is known to exist. Keep it.
    LastCopy,
    /// No chunk map has a position for it. Delete it, subject to the circuit breaker.
    Orphan,
}

/// A chunk on a volume where no metachunk references it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StrayChunk {
    pub chunk: ChunkName,
    pub volume: VolumeId,
    /// Whether to delete it.
    pub verdict: ChunkVerdict,
}

/// The differences between disks and metadata in a range of blobs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReconcileResult {
    /// The first blob that was not compared; `None` if there is none.
    pub next: Option<BlobId>,
    /// The number of each volume's chunks that were compared.
    pub seen: BTreeMap<VolumeId, u64>,
    /// Referenced chunks that a responding volume did not list. Some of them were written after the listing.
    pub unlisted: Vec<(ChunkName, VolumeId)>,
    /// Listed chunks that are not referenced.
    pub strays: Vec<StrayChunk>,
}

/// Compares listed chunks with the chunk maps of a view. Stops at the first blob after `limit` metachunks.
pub fn reconcile_chunks(
    view: &dyn Read,
    listed: &ListedChunks,
    limit: usize,
) -> Result<ReconcileResult, Failure> {
    let watermark = PartitionRecord::read(view)?.gc_watermark;
    let (maps, next) = chunk_maps_of(view, listed, limit)?;
    let unlisted = unlisted_chunks(&maps, listed);
    let mut result = ReconcileResult { next, unlisted, ..ReconcileResult::default() };
    for &(chunk, volume) in &listed.chunks {
        if chunk.blob < listed.from {
            continue;
        }
        if next.is_some_and(|end| chunk.blob >= end) {
            break;
        }
        *result.seen.entry(volume).or_default() += 1;
        let extent = maps.get(&chunk.blob);
        let metachunk = extent.and_then(|extent| extent.metachunks.get(chunk.metachunk as usize));
        let mut verdict = decide(view, watermark, metachunk, chunk, volume)?;
        // A replacement is known to exist only if its volume has listed it.
        if let ChunkVerdict::Replaced(replacement, holder) = verdict
            && !listed.chunks.contains(&(replacement, holder))
        {
            verdict = ChunkVerdict::LastCopy;
        }
        if verdict != ChunkVerdict::Referenced {
            result.strays.push(StrayChunk { chunk, volume, verdict });
        }
    }
    Ok(result)
}

/// The referenced chunks that their volume did not list, although it responded.
fn unlisted_chunks(maps: &ChunkMaps, listed: &ListedChunks) -> Vec<(ChunkName, VolumeId)> {
    let mut unlisted = Vec::new();
    for (volume, chunk) in maps.values().flat_map(Extent::chunks) {
        if listed.volumes.contains(&volume) && !listed.chunks.contains(&(chunk, volume)) {
            unlisted.push((chunk, volume));
        }
    }
    unlisted
}

/// The verdict on one chunk. The caller must verify that a replacement exists.
pub fn judge(view: &dyn Read, chunk: ChunkName, volume: VolumeId) -> Result<ChunkVerdict, Failure> {
    judge_with_watermark(view, PartitionRecord::read(view)?.gc_watermark, chunk, volume)
}

/// As [`judge`], for a chunk in the deletion queue, which can never be referenced again, whatever its age.
pub fn judge_queued(
    view: &dyn Read,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<ChunkVerdict, Failure> {
    judge_with_watermark(view, u64::MAX, chunk, volume)
}

/// Whether the writer of a chunk may delete it: its upload was aborted, or was committed without this chunk. A chunk
/// that a repair or a move has replaced may still be the last copy.
pub fn is_abandoned(view: &dyn Read, chunk: ChunkName, volume: VolumeId) -> Result<bool, Failure> {
    if blob_owner(view, &chunk.blob)?.is_none() {
        let tombstone: Option<BlobTombstone> =
            kv::get(view, tombstone::key(&chunk.blob).as_bytes())?;
        let was_aborted = tombstone.is_some_and(|tombstone| !tombstone.committed);
        return Ok(was_aborted);
    }
    let Some(metachunk) = find_metachunk(view, &chunk.blob, chunk.metachunk)? else {
        return Ok(false);
    };
    let is_of_upload = chunk.write == metachunk.write;
    let is_replaced = metachunk.write_of(chunk.position) != metachunk.write;
    let holder = metachunk.volumes.get(usize::from(chunk.position)).copied().flatten();
    let is_referenced = holder == Some(volume);
    Ok(is_of_upload && !is_replaced && !is_referenced)
}

/// A metachunk of a blob, if a version, part or pack has it.
pub fn find_metachunk(
    view: &dyn Read,
    blob: &BlobId,
    number: u32,
) -> Result<Option<Metachunk>, Failure> {
    let Some(extent) = extent_record(view, blob)? else { return Ok(None) };
    Ok(chunk_map::read_metachunk(view, &extent, number)?)
}

fn judge_with_watermark(
    view: &dyn Read,
    watermark: u64,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<ChunkVerdict, Failure> {
    let metachunk = find_metachunk(view, &chunk.blob, chunk.metachunk)?;
    decide(view, watermark, metachunk.as_ref(), chunk, volume)
}

/// What a chunk map has at the position of a chunk.
enum MapEntry {
    /// There is no such blob, metachunk or position.
    Missing,
    /// The position has no durable chunk.
    Empty,
    Chunk(ChunkName, VolumeId),
}

fn map_entry(metachunk: Option<&Metachunk>, chunk: ChunkName) -> MapEntry {
    let Some(metachunk) = metachunk else { return MapEntry::Missing };
    let Some(&holder) = metachunk.volumes.get(usize::from(chunk.position)) else {
        return MapEntry::Missing;
    };
    let Some(holder) = holder else { return MapEntry::Empty };
    MapEntry::Chunk(ChunkName { write: metachunk.write_of(chunk.position), ..chunk }, holder)
}

/// The verdict on a chunk on a volume, given the chunk's metachunk if that exists.
fn decide(
    view: &dyn Read,
    watermark: u64,
    metachunk: Option<&Metachunk>,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<ChunkVerdict, Failure> {
    let may_be_committed = chunk.write.millis() >= watermark;
    match map_entry(metachunk, chunk) {
        MapEntry::Missing => {
            if may_be_committed || has_tombstone(view, &chunk.blob)? {
                Ok(ChunkVerdict::Pending)
            } else {
                Ok(ChunkVerdict::Orphan)
            }
        }
        MapEntry::Empty => Ok(ChunkVerdict::LastCopy),
        MapEntry::Chunk(referenced, holder) => {
            if referenced == chunk && holder == volume {
                Ok(ChunkVerdict::Referenced)
            } else if is_position_queued_for_repair(view, &chunk)? {
                // The referenced chunk counts as lost, so it is no replacement for this one.
                Ok(ChunkVerdict::LastCopy)
            } else if may_be_committed {
                Ok(ChunkVerdict::Pending)
            } else {
                Ok(ChunkVerdict::Replaced(referenced, holder))
            }
        }
    }
}

fn is_position_queued_for_repair(view: &dyn Read, chunk: &ChunkName) -> Result<bool, Failure> {
    let Some(entry) = queued_repair(view, &chunk.blob, chunk.metachunk)? else { return Ok(false) };
    let position_bit = 1u32 << chunk.position;
    Ok(entry.positions & position_bit != 0)
}

pub(super) type ChunkMaps = BTreeMap<BlobId, Extent>;

/// The chunk maps of the blobs in the range, and the first blob that was not read.
pub(super) fn chunk_maps_of(
    view: &dyn Read,
    listed: &ListedChunks,
    limit: usize,
) -> Result<(ChunkMaps, Option<BlobId>), Failure> {
    let mut maps = ChunkMaps::new();
    // Blobs plus metachunks, so that blobs without an extent count against the limit too.
    let mut visited = 0;
    for pair in kv::between(view, &owner::key(&listed.from), &owner::all()) {
        let (key, value) = pair?;
        let blob = owner::parse(&key)?;
        if listed.to.is_some_and(|to| blob >= to) {
            break;
        }
        if visited >= limit.max(1) {
            return Ok((maps, Some(blob)));
        }
        let owner: BlobOwner = kv::decode(&key, &value)?;
        visited += 1;
        if let Some(extent) = owner.extent(view, &blob)? {
            visited += extent.metachunk_count as usize;
            maps.insert(blob, chunk_map::read(view, &extent)?);
        }
    }
    Ok((maps, listed.to))
}
