//! Which version, part or pack a blob became. Written and removed in the batch of that record.

use crate::{
    DamagedChunk, Failure, Fatal, PartId, added, codec,
    kv::{
        Record, RecordKey, RecordKind, get,
        key::KeyParser,
        malformed_key,
        multipart::part,
        objects::version::{self, ExtentRecord},
        packs::pack,
    },
};
use kvstore::Read;
use model::{BlobId, ChunkName, ContainerId, ObjectName, Version, VolumeId};
use serde::{Deserialize, Serialize};

/// Stands for the version in records about parts, open uploads and packs. No version has this number.
pub(crate) const NO_VERSION: Version = Version(0);

/// The version, part, open upload or pack that a blob belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlobOwner {
    /// The container; for a pack, the pseudo-container [`ContainerId::of_packs`].
    pub container: ContainerId,
    /// The object's name; for a pack, the pack's id.
    pub object: ObjectName,
    /// Its version; 0 for an open upload or a pack, and for a part even after the completion.
    pub version: Version,
    /// The part (format 2).
    #[serde(skip)]
    pub part: Option<PartId>,
}

impl Record for BlobOwner {
    const FORMAT: u8 = 2;

    fn encode(&self) -> codec::Encoded {
        added::encode(self, self.part)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> codec::Rest<'a> {
        added::read_rest(&mut self.part, format, bytes)
    }
}

impl BlobOwner {
    /// Whether the blob is a pack.
    pub fn is_pack(&self) -> bool {
        self.container.is_of_packs()
    }

    /// Describes one of its chunks for a repair command.
    pub fn damage(&self, volume: VolumeId, chunk: &ChunkName) -> DamagedChunk {
        let ChunkName { blob, metachunk, position, write } = *chunk;
        let (container, object, version) = (self.container, self.object.clone(), self.version);
        DamagedChunk { container, object, version, blob, metachunk, position, volume, write }
    }

    /// The blob under which the bytes of `blob` were first written.
    pub fn origin(&self, view: &dyn Read, blob: &BlobId) -> Result<Option<BlobId>, Failure> {
        Ok(self.extent(view, blob)?.map(|extent| extent.origin))
    }

    /// The extent of a blob, if this part, pack or version has one.
    pub(crate) fn extent(
        &self,
        view: &dyn Read,
        blob: &BlobId,
    ) -> Result<Option<ExtentRecord>, Fatal> {
        if self.is_pack() {
            return Ok(pack::read(view, blob)?.map(|pack| pack.extent));
        }
        if let Some(id) = self.part {
            return Ok(part::read(view, id)?.and_then(|part| part.extent));
        }
        let record = version::exact(view, &self.container, &self.object, self.version)?;
        Ok(record.and_then(|record| {
            record.extents().iter().find(|candidate| candidate.blob == *blob).cloned()
        }))
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Owner)
}

pub(crate) fn key(blob: &BlobId) -> RecordKey {
    all().bytes(&blob.0)
}

pub(crate) fn parse(key: &[u8]) -> Result<BlobId, Fatal> {
    let mut parts = KeyParser::of(key);
    parts.fixed().and_then(|id| parts.end(BlobId(id))).ok_or_else(|| malformed_key(key))
}

/// Resolves the owner of a blob in a command: the pack with this blob, whatever object is given; the
/// object's part with this blob, whatever version is given; or else the given version.
pub(crate) fn resolve(
    view: &dyn Read,
    (container, object, version): (&ContainerId, &ObjectName, Version),
    blob: &BlobId,
) -> Result<BlobOwner, Fatal> {
    let is_part = |candidate: &BlobOwner| {
        candidate.part.is_some() && (&candidate.container, &candidate.object) == (container, object)
    };
    let given = || BlobOwner { container: *container, object: object.clone(), version, part: None };
    Ok(get(view, key(blob).as_bytes())?
        .filter(|candidate: &BlobOwner| candidate.is_pack() || is_part(candidate))
        .unwrap_or_else(given))
}
