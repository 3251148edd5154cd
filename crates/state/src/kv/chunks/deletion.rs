//! The deletion queue: chunks, by the time from which they may be deleted.

use crate::{
    DeletionKey, Fatal,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{BlobId, ChunkName, Metachunk, VolumeId};
use serde::{Deserialize, Serialize};

/// Metachunks of a chunk map whose version is gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DeletionRecord {
    pub(crate) blob: BlobId,
    /// The number of the first metachunk.
    pub(crate) first: u32,
    pub(crate) metachunks: Vec<Metachunk>,
}

impl Record for DeletionRecord {}

impl DeletionRecord {
    pub(crate) fn chunks(&self) -> impl Iterator<Item = (VolumeId, ChunkName)> + '_ {
        (self.first..).zip(&self.metachunks).flat_map(move |(metachunk, locations)| {
            (0u8..).zip(&locations.volumes).filter_map(move |(position, volume)| {
                let write = locations.write_of(position);
                Some(((*volume)?, ChunkName { blob: self.blob, metachunk, position, write }))
            })
        })
    }

    /// Keeps only the chunks on `volumes`. Returns whether any are left.
    pub(crate) fn retain(&mut self, volumes: &[VolumeId]) -> bool {
        for position in self.metachunks.iter_mut().flat_map(|metachunk| &mut metachunk.volumes) {
            *position = position.filter(|volume| volumes.contains(volume));
        }
        self.chunks().next().is_some()
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Deletion)
}

pub(crate) fn key(at: DeletionKey) -> RecordKey {
    all().log_time(at.due).u64(at.sequence)
}

pub(crate) fn parse(key: &[u8]) -> Result<DeletionKey, Fatal> {
    let mut parts = KeyParser::of(key);
    let at = parts.log_time().zip(parts.u64()).map(|(due, sequence)| DeletionKey { due, sequence });
    at.and_then(|at| parts.end(at)).ok_or_else(|| malformed_key(key))
}
