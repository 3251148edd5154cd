//! The reads of a restore and of the recovery that follows it.

use super::{Held, Stray, blob_owner};
use crate::{
    Adoption, DRIVER_PREFIX, Failure, StateHash,
    kv::{self, Kind, barred, chunks, key::Key, key::Parts, recovery},
};
use model::{AccountName, BlobId, ChunkName, ContainerName, Metachunk, Recovery, VolumeId};
use std::cmp::Reverse;
use store::Read;

/// The last restore, if there was one.
pub fn recovery(view: &dyn Read) -> Result<Option<Recovery>, Failure> {
    Ok(kv::get(view, recovery::key().as_bytes())?)
}

/// The rows that can name strays in place of chunks that are not held.
pub fn adoptions(view: &dyn Read, held: &Held, strays: &[Stray]) -> Result<Vec<Adoption>, Failure> {
    let mut adoptions = Vec::new();
    for strays in strays
        .chunk_by(|a, b| (a.chunk.blob, a.chunk.metachunk) == (b.chunk.blob, b.chunk.metachunk))
    {
        let ChunkName { blob, metachunk, .. } = strays[0].chunk;
        let extent =
            blob_owner(view, &blob)?.map(|it| it.extent(view, &blob)).transpose()?.flatten();
        let old = extent.map(|it| chunks::row(view, &it, metachunk)).transpose()?.flatten();
        let Some(old) = old else { continue };
        let new = with_strays(&old, held, strays);
        if new != old {
            adoptions.push(Adoption { blob, metachunk, old, new });
        }
    }
    Ok(adoptions)
}

/// A chunk that is held keeps its place. A stray that finds its volume taken stays a source of the repair.
fn with_strays(old: &Metachunk, held: &Held, strays: &[Stray]) -> Metachunk {
    let (mut row, mut strays) = (old.clone(), strays.to_vec());
    strays.sort_by_key(|it| Reverse(it.chunk.write));
    for Stray { chunk, volume, .. } in strays {
        let is_held = |row: &Metachunk, position: u8, on: VolumeId| {
            held.chunks
                .contains(&(ChunkName { position, write: row.write_of(position), ..chunk }, on))
        };
        let Some(&place) = row.volumes.get(usize::from(chunk.position)) else { continue };
        let taken = row.volumes.iter().position(|it| *it == Some(volume));
        if place.is_some_and(|on| is_held(&row, chunk.position, on))
            || taken.is_some_and(|at| is_held(&row, at as u8, volume))
        {
            continue;
        }
        taken.into_iter().for_each(|at| row.volumes[at] = None);
        row.name(&chunk, volume);
    }
    row
}

/// Whether a blob may be a content that the backup does not know: it has no owner, and none deleted it.
/// Rows that were staged at the time of the backup expire after the restore, which bars their blob.
pub fn is_unclaimed(view: &dyn Read, blob: &BlobId, recovery: &Recovery) -> Result<bool, Failure> {
    let barred: Option<barred::Barred> = kv::get(view, barred::key(blob).as_bytes())?;
    Ok(blob_owner(view, blob)?.is_none()
        && barred.is_none_or(|it| !it.committed && it.at >= recovery.began))
}

/// Every container that an account of this partition lists.
pub fn listed_containers(
    view: &dyn Read,
) -> impl Iterator<Item = Result<(AccountName, ContainerName), Failure>> {
    kv::scan(view, &Key::new(Kind::Listed)).map(|pair| {
        let (key, _) = pair?;
        let mut parts = Parts::of(&key);
        let names = parts
            .name()
            .and_then(|it| it.parse().ok())
            .zip(parts.name().and_then(|it| it.parse().ok()));
        Ok(names.ok_or_else(|| kv::misshapen(&key))?)
    })
}

/// Counts and hashes the records of a partition as they pass by.
#[derive(Debug, Default)]
pub struct Inventory {
    /// Containers.
    pub containers: u64,
    /// Versions of objects, and delete markers.
    pub versions: u64,
    kept: StateHash,
    computed: StateHash,
}

impl Inventory {
    /// Takes a record in.
    pub fn add(&mut self, key: &[u8], value: &[u8]) {
        match key.first().copied() {
            Some(DRIVER_PREFIX) => return,
            Some(kind) if kind == Kind::Container as u8 => self.containers += 1,
            Some(kind) if kind == Kind::Head as u8 => self.versions += 1,
            Some(kind) if kind == Kind::Digest as u8 => {
                self.kept = kv::decode(key, value).unwrap_or_default();
                return;
            }
            _ => {}
        }
        self.computed.add(key, value);
    }

    /// Whether the records have the hash that the partition kept of them.
    pub fn is_sound(&self) -> bool {
        self.kept == self.computed
    }
}
