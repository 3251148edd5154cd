//! The comparison of the chunks on disks with those that a partition names.
//!
//! A chunk is garbage when *one* view shows that no row names it and that its write id is older than
//! the fence. Every command that names chunks refuses such ids, and the fence never sinks, so a verdict
//! stays right however late it is carried out.

use super::{blob_owner, is_barred, queued_repair};
use crate::{
    Failure,
    kv::{
        self, chunks,
        owner::{self, Owner},
        partition::Partition,
    },
};
use model::{BlobId, ChunkName, Extent, Metachunk, VolumeId};
use std::collections::{BTreeMap, BTreeSet};
use store::Read;

/// The chunks that some volumes have of a range of blobs. They must be listed before the view is taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The first blob.
    pub from: BlobId,
    /// The first blob behind the range; `None` if there is none.
    pub to: Option<BlobId>,
    /// The volumes that answered.
    pub volumes: BTreeSet<VolumeId>,
    /// Their chunks. Those behind the range are passed over.
    pub chunks: BTreeSet<(ChunkName, VolumeId)>,
}

/// The reason for which a chunk goes or stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// A row names it at its volume.
    Named,
    /// It may still be committed, or its deletion is under way.
    Pending,
    /// Its place names this other chunk, which is there. It goes.
    Replaced(ChunkName, VolumeId),
    /// Its place names no chunk that is known to be there. It stays.
    LastCopy,
    /// It has no place. It goes, within the brake.
    Orphan,
}

/// A chunk that no row names at its volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stray {
    /// Its name.
    pub chunk: ChunkName,
    /// Its volume.
    pub volume: VolumeId,
    /// Whether it goes.
    pub verdict: Verdict,
}

/// The differences between disks and metadata in a range of blobs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Comparison {
    /// The first blob that was not compared; `None` if there is none.
    pub next: Option<BlobId>,
    /// The number of each volume's chunks that were compared.
    pub seen: BTreeMap<VolumeId, u64>,
    /// Named chunks that a volume which answered did not list. Some were written since.
    pub unlisted: Vec<(ChunkName, VolumeId)>,
    /// Chunks that are held and not named.
    pub strays: Vec<Stray>,
}

/// Compares held chunks with the tables of a view. It stops early at the first blob behind `limit` rows.
pub fn compare(view: &dyn Read, held: &Held, limit: usize) -> Result<Comparison, Failure> {
    let fence = Partition::read(view)?.fence;
    let (tables, next) = tables_of(view, held, limit)?;
    let mut found = Comparison { next, ..Comparison::default() };
    let named = tables.values().flat_map(Extent::chunks).map(|(volume, chunk)| (chunk, volume));
    found
        .unlisted
        .extend(named.filter(|it| held.volumes.contains(&it.1) && !held.chunks.contains(it)));
    let in_range = held.chunks.iter().skip_while(|(chunk, _)| chunk.blob < held.from);
    for &(chunk, volume) in in_range.take_while(|(it, _)| next.is_none_or(|end| it.blob < end)) {
        let rows = tables.get(&chunk.blob).map_or(&[][..], |extent| &extent.metachunks);
        let row = rows.get(chunk.metachunk as usize);
        *found.seen.entry(volume).or_default() += 1;
        let verdict = match decide(view, fence, row, (chunk, volume))? {
            Verdict::Named => continue,
            Verdict::Replaced(by, on) if !held.chunks.contains(&(by, on)) => Verdict::LastCopy,
            verdict => verdict,
        };
        found.strays.push(Stray { chunk, volume, verdict });
    }
    Ok(found)
}

/// The verdict on one chunk. The caller has to see that a replacement is there.
pub fn judge(view: &dyn Read, chunk: ChunkName, volume: VolumeId) -> Result<Verdict, Failure> {
    judge_behind(view, Partition::read(view)?.fence, chunk, volume)
}

/// The same for a chunk in the deletion queue, which cannot be named any more however young it is.
pub fn judge_queued(
    view: &dyn Read,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<Verdict, Failure> {
    judge_behind(view, u64::MAX, chunk, volume)
}

fn judge_behind(
    view: &dyn Read,
    fence: u64,
    chunk: ChunkName,
    volume: VolumeId,
) -> Result<Verdict, Failure> {
    let owner = blob_owner(view, &chunk.blob)?;
    let extent = owner.map(|owner| owner.extent(view, &chunk.blob)).transpose()?.flatten();
    let row = extent.map(|it| chunks::row(view, &it, chunk.metachunk)).transpose()?.flatten();
    decide(view, fence, row.as_ref(), (chunk, volume))
}

fn decide(
    view: &dyn Read,
    fence: u64,
    row: Option<&Metachunk>,
    (chunk, volume): (ChunkName, VolumeId),
) -> Result<Verdict, Failure> {
    let is_young = chunk.write.millis() >= fence;
    let place = row.and_then(|row| {
        let on = *row.volumes.get(usize::from(chunk.position))?;
        Some(on.map(|on| (ChunkName { write: row.write_of(chunk.position), ..chunk }, on)))
    });
    Ok(match place {
        Some(Some(named)) if named == (chunk, volume) => Verdict::Named,
        Some(Some((by, on))) if !is_queued(view, &chunk)? => match is_young {
            true => Verdict::Pending,
            false => Verdict::Replaced(by, on),
        },
        Some(_) => Verdict::LastCopy,
        None if is_young || is_barred(view, &chunk.blob)? => Verdict::Pending,
        None => Verdict::Orphan,
    })
}

fn is_queued(view: &dyn Read, chunk: &ChunkName) -> Result<bool, Failure> {
    let entry = queued_repair(view, &chunk.blob, chunk.metachunk)?;
    Ok(entry.is_some_and(|entry| entry.positions >> chunk.position & 1 == 1))
}

type Tables = BTreeMap<BlobId, Extent>;

/// The tables of the range's blobs, and the end of those that were read.
fn tables_of(
    view: &dyn Read,
    held: &Held,
    limit: usize,
) -> Result<(Tables, Option<BlobId>), Failure> {
    let (mut tables, mut rows) = (Tables::new(), 0);
    for pair in kv::between(view, &owner::key(&held.from), &owner::all()) {
        let (key, value) = pair?;
        let blob = owner::parse(&key)?;
        if held.to.is_some_and(|to| blob >= to) {
            break;
        }
        if rows >= limit.max(1) {
            return Ok((tables, Some(blob)));
        }
        let owner: Owner = kv::decode(&key, &value)?;
        rows += 1;
        if let Some(extent) = owner.extent(view, &blob)? {
            rows += extent.rows as usize;
            tables.insert(blob, chunks::read(view, &extent)?);
        }
    }
    Ok((tables, held.to))
}
