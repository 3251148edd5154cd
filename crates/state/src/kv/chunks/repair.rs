//! Metachunks with lost chunks, by the losses they still survive. A pointer leads from the
//! metachunk to its entry, so that there is never more than one.

use super::owner::BlobOwner;
use crate::{
    DamagedChunk, Fatal, LogTime, RepairKey,
    kv::{Record, RecordKey, RecordKind, key::KeyParser, malformed_key},
};
use model::{BlobId, ChunkName, ContainerId, ObjectName, Version, VolumeId};
use serde::{Deserialize, Serialize};

/// A metachunk with lost chunks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RepairRecord {
    pub container: ContainerId,
    pub object: ObjectName,
    pub version: Version,
    /// The blob of the extent.
    pub blob: BlobId,
    /// Number of the metachunk within the extent.
    pub metachunk: u32,
    /// The lost positions: bit 0 for position 0.
    pub positions: u32,
    /// Log time at which the first of them was queued.
    pub queued: LogTime,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RepairPointer(pub(crate) RepairKey);

impl RepairRecord {
    /// Describes a chunk of the metachunk for a repair command.
    pub fn damage(&self, volume: VolumeId, chunk: &ChunkName) -> DamagedChunk {
        let (container, object, version) = (self.container, self.object.clone(), self.version);
        BlobOwner { container, object, version, part: None }.damage(volume, chunk)
    }
}

impl Record for RepairRecord {}
impl Record for RepairPointer {}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Repair)
}

pub(crate) fn key(at: RepairKey) -> RecordKey {
    all().u8(at.tolerance).u64(at.sequence)
}

pub(crate) fn parse(key: &[u8]) -> Result<RepairKey, Fatal> {
    let mut parts = KeyParser::of(key);
    let at = parts.fixed::<1>().zip(parts.u64());
    let at = at.map(|([tolerance], sequence)| RepairKey { tolerance, sequence });
    at.and_then(|at| parts.end(at)).ok_or_else(|| malformed_key(key))
}

pub(crate) fn pointers(blob: &BlobId) -> RecordKey {
    RecordKey::new(RecordKind::RepairPointer).bytes(&blob.0)
}

pub(crate) fn pointer_key(blob: &BlobId, metachunk: u32) -> RecordKey {
    pointers(blob).u32(metachunk)
}
