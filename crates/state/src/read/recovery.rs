//! Queries for a restore and for the recovery that follows it.

use super::{ListedChunks, StrayChunk, blob_owner};
use crate::{
    Adoption, DRIVER_PREFIX, Failure, StateHash,
    kv::{
        self, RecordKind,
        admin::recovery,
        chunks::{chunk_map, tombstone},
        key::{KeyParser, RecordKey},
    },
};
use kvstore::Read;
use model::{AccountName, BlobId, ChunkName, ContainerName, Metachunk, Recovery, VolumeId};
use std::cmp::Reverse;

/// The last restore, if there was one.
pub fn recovery(view: &dyn Read) -> Result<Option<Recovery>, Failure> {
    Ok(kv::get(view, recovery::key().as_bytes())?)
}

/// The metachunks in which stray chunks can replace chunks that no volume listed.
pub fn adoptions(
    view: &dyn Read,
    listed: &ListedChunks,
    strays: &[StrayChunk],
) -> Result<Vec<Adoption>, Failure> {
    let mut adoptions = Vec::new();
    for strays in strays
        .chunk_by(|a, b| (a.chunk.blob, a.chunk.metachunk) == (b.chunk.blob, b.chunk.metachunk))
    {
        let ChunkName { blob, metachunk, .. } = strays[0].chunk;
        let extent =
            blob_owner(view, &blob)?.map(|owner| owner.extent(view, &blob)).transpose()?.flatten();
        let old = extent
            .map(|extent| chunk_map::read_metachunk(view, &extent, metachunk))
            .transpose()?
            .flatten();
        let Some(old) = old else { continue };
        let new = with_strays(&old, listed, strays);
        if new != old {
            adoptions.push(Adoption { blob, metachunk, old, new });
        }
    }
    Ok(adoptions)
}

/// A listed chunk keeps its position. A stray whose volume already has a chunk of the metachunk remains only a source
/// for the repair.
fn with_strays(old: &Metachunk, listed: &ListedChunks, strays: &[StrayChunk]) -> Metachunk {
    let (mut metachunk, mut strays) = (old.clone(), strays.to_vec());
    strays.sort_by_key(|stray| Reverse(stray.chunk.write));
    for StrayChunk { chunk, volume, .. } in strays {
        let is_listed = |metachunk: &Metachunk, position: u8, holder: VolumeId| {
            listed.chunks.contains(&(
                ChunkName { position, write: metachunk.write_of(position), ..chunk },
                holder,
            ))
        };
        let Some(&current_volume) = metachunk.volumes.get(usize::from(chunk.position)) else {
            continue;
        };
        let occupied = metachunk.volumes.iter().position(|holder| *holder == Some(volume));
        if current_volume.is_some_and(|holder| is_listed(&metachunk, chunk.position, holder))
            || occupied.is_some_and(|at| is_listed(&metachunk, at as u8, volume))
        {
            continue;
        }
        occupied.into_iter().for_each(|at| metachunk.volumes[at] = None);
        metachunk.name(&chunk, volume);
    }
    metachunk
}

/// Whether a blob may be an object that is missing from the backup: it has no owner, and was not deleted. Metachunks
/// that were staged at the time of the backup expire after the restore, which gives their blob a tombstone.
pub fn is_unclaimed(view: &dyn Read, blob: &BlobId, recovery: &Recovery) -> Result<bool, Failure> {
    let tombstone: Option<tombstone::BlobTombstone> =
        kv::get(view, tombstone::key(blob).as_bytes())?;
    Ok(blob_owner(view, blob)?.is_none()
        && tombstone
            .is_none_or(|tombstone| !tombstone.committed && tombstone.written_at >= recovery.began))
}

/// Every container that an account of this partition lists.
pub fn listed_containers(
    view: &dyn Read,
) -> impl Iterator<Item = Result<(AccountName, ContainerName), Failure>> {
    kv::scan(view, &RecordKey::new(RecordKind::Listed)).map(|pair| {
        let (key, _) = pair?;
        let mut parts = KeyParser::of(&key);
        let names = parts
            .name()
            .and_then(|name| name.parse().ok())
            .zip(parts.name().and_then(|name| name.parse().ok()));
        Ok(names.ok_or_else(|| kv::malformed_key(&key))?)
    })
}

/// Counts and hashes the records of a partition as they are streamed.
#[derive(Debug, Default)]
pub struct RecordInventory {
    /// Containers.
    pub containers: u64,
    /// Versions of objects, and delete markers.
    pub versions: u64,
    stored: StateHash,
    computed: StateHash,
}

impl RecordInventory {
    /// Adds a record.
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

    /// Whether the records match the partition's stored state hash.
    pub fn is_intact(&self) -> bool {
        self.stored == self.computed
    }
}
