//! Which version, part or pack a blob became. Written and removed in the batch of that record.

use super::{
    Key, Kind, Record, get,
    head::{self, Extent},
    key::Parts,
    misshapen, pack, part,
};
use crate::{Damage, Fatal, PartId, added};
use model::{BlobId, ChunkName, ContainerId, ObjectName, Version, VolumeId};
use serde::{Deserialize, Serialize};
use store::Read;

/// Stands for the version in records about parts, open uploads and packs. No version has this number.
pub(crate) const NO_VERSION: Version = Version(0);

/// The version, part, open upload or pack that a blob belongs to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The container; of a pack, [`ContainerId::of_packs`].
    pub container: ContainerId,
    /// The object's name; of a pack, its id.
    pub object: ObjectName,
    /// Its version; 0 for an open upload or a pack, and for a part even after the completion.
    pub version: Version,
    /// The part (format 2).
    #[serde(skip)]
    pub part: Option<PartId>,
}

impl Record for Owner {
    const FORMAT: u8 = 2;

    fn encode(&self) -> postcard::Result<Vec<u8>> {
        added::encode(self, self.part)
    }

    fn read_rest<'a>(&mut self, format: u8, bytes: &'a [u8]) -> postcard::Result<&'a [u8]> {
        added::read_rest(&mut self.part, format, bytes)
    }
}

impl Owner {
    /// Whether the blob is a pack.
    pub fn is_pack(&self) -> bool {
        self.container.is_of_packs()
    }

    /// One of its chunks as commands name it.
    pub fn damage(&self, volume: VolumeId, chunk: &ChunkName) -> Damage {
        let ChunkName { blob, metachunk, position, write } = *chunk;
        let (container, object, version) = (self.container, self.object.clone(), self.version);
        Damage { container, object, version, blob, metachunk, position, volume, write }
    }

    /// The extent of a blob, if this part, pack or version has one.
    pub(crate) fn extent(&self, view: &dyn Read, blob: &BlobId) -> Result<Option<Extent>, Fatal> {
        if self.is_pack() {
            return Ok(pack::read(view, blob)?.map(|pack| pack.extent));
        }
        if let Some(id) = self.part {
            return Ok(part::read(view, id)?.and_then(|part| part.extent));
        }
        let head = head::exact(view, &self.container, &self.object, self.version)?;
        Ok(head.and_then(|head| head.extents().iter().find(|it| it.blob == *blob).cloned()))
    }
}

pub(crate) fn all() -> Key {
    Key::new(Kind::Owner)
}

pub(crate) fn key(blob: &BlobId) -> Key {
    all().bytes(&blob.0)
}

pub(crate) fn parse(key: &[u8]) -> Result<BlobId, Fatal> {
    let mut parts = Parts::of(key);
    parts.fixed().and_then(|id| parts.end(BlobId(id))).ok_or_else(|| misshapen(key))
}

/// The owner that a command means by a blob of a version: the pack with this blob, whichever object is
/// named; the part of that object with this blob, whichever version is named; or else that version.
pub(crate) fn meant(
    view: &dyn Read,
    (container, object, version): (&ContainerId, &ObjectName, Version),
    blob: &BlobId,
) -> Result<Owner, Fatal> {
    let is_part =
        |it: &Owner| it.part.is_some() && (&it.container, &it.object) == (container, object);
    let named = || Owner { container: *container, object: object.clone(), version, part: None };
    Ok(get(view, key(blob).as_bytes())?
        .filter(|it: &Owner| it.is_pack() || is_part(it))
        .unwrap_or_else(named))
}
