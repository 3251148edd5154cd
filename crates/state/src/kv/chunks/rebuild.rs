//! Chunks that are being written, by name. No chunk map references them yet, so abandoned ones are
//! found here and deleted.

use crate::{
    Fatal,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{BlobId, ChunkName, VolumeId, WriteId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RebuildRecord {
    /// The volume that the chunk is written to.
    pub(crate) volume: VolumeId,
}

impl Record for RebuildRecord {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Rebuild)
}

pub(crate) fn key(chunk: &ChunkName) -> RecordKey {
    let ChunkName { blob, metachunk, position, write } = chunk;
    all().bytes(&blob.0).u32(*metachunk).u8(*position).u64(write.0)
}

pub(crate) fn parse(key: &[u8]) -> Result<ChunkName, Fatal> {
    let mut parts = KeyParser::of(key);
    let blob = parts.fixed().map(BlobId);
    let place = parts.fixed::<4>().map(u32::from_be_bytes).zip(parts.fixed::<1>());
    let name = blob.zip(place).zip(parts.u64()).map(|((blob, (metachunk, [position])), write)| {
        ChunkName { blob, metachunk, position, write: WriteId(write) }
    });
    name.and_then(|name| parts.end(name)).ok_or_else(|| malformed_key(key))
}
