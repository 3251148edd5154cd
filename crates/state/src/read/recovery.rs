//! Queries for a restore and for the recovery that follows it.

mod lost;

pub use lost::{DataOwner, Holder, LostCandidate, lost_candidates, owners_of_data};

use super::{ListedChunks, StrayChunk, blob_owner, find_metachunk};
use crate::{
    Adoption, DRIVER_PREFIX, Failure, LogTime, StateHash,
    kv::{
        self, RecordKind,
        admin::recovery,
        chunks::tombstone,
        key::{KeyParser, RecordKey},
        multipart::layout::{self, UploadStage},
    },
};
use kvstore::Read;
use model::{AccountName, BlobId, ChunkName, ContainerName, Metachunk, Recovery, RecoveryNote};
use std::cmp::Reverse;

/// The last restore, if there was one.
pub fn recovery(view: &dyn Read) -> Result<Option<Recovery>, Failure> {
    Ok(kv::get(view, recovery::key().as_bytes())?)
}

/// The note on the steps of a recovery. That of an earlier recovery does not count.
pub fn recovery_note(view: &dyn Read, of: &Recovery) -> Result<RecoveryNote, Failure> {
    let note: Option<RecoveryNote> = kv::get(view, recovery::note_key().as_bytes())?;
    let empty = RecoveryNote { era: of.era, ..RecoveryNote::default() };
    Ok(note.filter(|note| note.era == of.era).unwrap_or(empty))
}

/// The metachunks in which stray chunks can replace chunks that no volume listed. `strays` must be sorted by name.
pub fn adoptions(
    view: &dyn Read,
    listed: &ListedChunks,
    strays: &[StrayChunk],
) -> Result<Vec<Adoption>, Failure> {
    let mut adoptions = Vec::new();
    for strays in strays.chunk_by(have_same_metachunk) {
        let ChunkName { blob, metachunk, .. } = strays[0].chunk;
        let Some(old) = find_metachunk(view, &blob, metachunk)? else { continue };
        let new = with_strays(&old, listed, strays);
        if new != old {
            adoptions.push(Adoption { blob, metachunk, old, new });
        }
    }
    Ok(adoptions)
}

fn have_same_metachunk(a: &StrayChunk, b: &StrayChunk) -> bool {
    a.chunk.blob == b.chunk.blob && a.chunk.metachunk == b.chunk.metachunk
}

/// The metachunk with strays in place of the chunks that no volume listed. Newer strays take precedence.
fn with_strays(old: &Metachunk, listed: &ListedChunks, strays: &[StrayChunk]) -> Metachunk {
    let mut newest_first = strays.to_vec();
    newest_first.sort_by_key(|stray| Reverse(stray.chunk.write));
    let mut metachunk = old.clone();
    for StrayChunk { chunk, volume, .. } in newest_first {
        let is_valid_position = usize::from(chunk.position) < metachunk.volumes.len();
        if !is_valid_position || has_listed_chunk(&metachunk, chunk.position, chunk, listed) {
            continue;
        }
        // A volume may hold only one position of a metachunk.
        let held_position = metachunk.volumes.iter().position(|holder| *holder == Some(volume));
        if let Some(position) = held_position {
            if has_listed_chunk(&metachunk, position as u8, chunk, listed) {
                // The stray remains only a source for the repair.
                continue;
            }
            metachunk.volumes[position] = None;
        }
        metachunk.name(&chunk, volume);
    }
    metachunk
}

/// Whether a position references a chunk that its volume listed. `sibling` is any chunk of the metachunk.
fn has_listed_chunk(
    metachunk: &Metachunk,
    position: u8,
    sibling: ChunkName,
    listed: &ListedChunks,
) -> bool {
    let Some(volume) = metachunk.volumes[usize::from(position)] else { return false };
    let chunk = ChunkName { position, write: metachunk.write_of(position), ..sibling };
    listed.chunks.contains(&(chunk, volume))
}

/// Whether a blob may be an object that is missing from the backup: it has no owner, and was not deleted.
pub fn is_unclaimed(view: &dyn Read, blob: &BlobId, recovery: &Recovery) -> Result<bool, Failure> {
    let tombstone: Option<tombstone::BlobTombstone> =
        kv::get(view, tombstone::key(blob).as_bytes())?;
    if blob_owner(view, blob)?.is_some() {
        return Ok(false);
    }
    let Some(tombstone) = tombstone else { return Ok(true) };
    // Metachunks that were staged at the time of the backup expire after the restore. That gives their blob a
    // tombstone, although the blob may have been committed after the backup.
    let is_from_after_restore = tombstone.written_at >= LogTime::from_micros(recovery.began);
    Ok(is_from_after_restore && !tombstone.committed)
}

/// Whether a client has made the deletion with this id ([`BlobId::of_deletion`]) since the restore.
pub fn is_deleted_since_restore(
    view: &dyn Read,
    deletion: &BlobId,
    recovery: &Recovery,
) -> Result<bool, Failure> {
    let tombstone: Option<tombstone::BlobTombstone> =
        kv::get(view, tombstone::key(deletion).as_bytes())?;
    Ok(tombstone
        .is_some_and(|tombstone| tombstone.written_at >= LogTime::from_micros(recovery.began)))
}

/// Whether a blob is a part of a multipart upload that is neither completed nor aborted.
pub fn is_part_of_open_upload(view: &dyn Read, blob: &BlobId) -> Result<bool, Failure> {
    let Some(part) = blob_owner(view, blob)?.and_then(|owner| owner.part) else { return Ok(false) };
    Ok(layout::read(view, &part.upload)?.is_some_and(|layout| layout.stage == UploadStage::Open))
}

/// Every container that an account of this partition lists.
pub fn listed_containers(
    view: &dyn Read,
) -> impl Iterator<Item = Result<(AccountName, ContainerName), Failure>> {
    kv::scan(view, &RecordKey::new(RecordKind::Listed)).map(|pair| {
        let (key, _) = pair?;
        Ok(parse_listed_key(&key).ok_or_else(|| kv::malformed_key(&key))?)
    })
}

fn parse_listed_key(key: &[u8]) -> Option<(AccountName, ContainerName)> {
    let mut parts = KeyParser::of(key);
    let account = parts.name()?.parse().ok()?;
    let container = parts.name()?.parse().ok()?;
    Some((account, container))
}

/// Counts and hashes the records of a partition as they are streamed.
#[derive(Debug, Default)]
pub struct RecordInventory {
    pub containers: u64,
    /// Versions of objects, and delete markers.
    pub versions: u64,
    stored: StateHash,
    computed: StateHash,
}

impl RecordInventory {
    /// Counts and hashes a record. The state hash covers neither the driver's records nor its own.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        match key.first().copied() {
            Some(DRIVER_PREFIX) => return,
            Some(kind) if kind == RecordKind::Container as u8 => self.containers += 1,
            Some(kind) if kind == RecordKind::Head as u8 => self.versions += 1,
            Some(kind) if kind == RecordKind::Digest as u8 => {
                self.stored = kv::decode(key, value).unwrap_or_default();
                return;
            }
            _ => {}
        }
        self.computed.add(key, value);
    }

    /// Whether a restore needs a record to tell a data partition's age and to name its buckets.
    pub fn is_in_summary(key: &[u8]) -> bool {
        let kinds = [RecordKind::Partition, RecordKind::Recovery, RecordKind::Container];
        let is_listed = |first: u8| kinds.into_iter().any(|kind| kind as u8 == first);
        key.first().is_some_and(|first| *first == DRIVER_PREFIX || is_listed(*first))
    }

    /// Whether the records match the partition's stored state hash.
    pub fn is_intact(&self) -> bool {
        self.stored == self.computed
    }
}
