//! Parts of uploads. A part keeps its key when its upload becomes a version.

use super::{Key, Kind, Record, between, decode, get, head::Extent, key::Parts, misshapen};
use crate::{Fatal, PartId, Reserved};
use model::{BlobId, Checksum, Hash, UploadId};
use serde::{Deserialize, Serialize};
use store::Read;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) blob: BlobId,
    pub(crate) time: u64,
    pub(crate) hash: Hash,
    pub(crate) md5: [u8; 16],
    pub(crate) checksum: Option<Checksum>,
    pub(crate) salt: Option<[u8; 12]>,
    /// Absent if the part is empty.
    pub(crate) extent: Option<Extent>,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for Part {}

impl Part {
    pub(crate) fn size(&self) -> u64 {
        self.extent.as_ref().map_or(0, |extent| extent.bytes)
    }

    pub(crate) fn rows(&self) -> u32 {
        self.extent.as_ref().map_or(0, |extent| extent.rows)
    }

    pub(crate) fn into_model(self, number: u32) -> model::Part {
        let size = self.size();
        let Self { blob, time, hash, md5, checksum, salt, .. } = self;
        model::Part { number, blob, time, size, hash, md5, checksum, salt }
    }
}

pub(crate) fn all() -> Key {
    Key::new(Kind::Part)
}

pub(crate) fn key(id: PartId) -> Key {
    all().bytes(&id.upload.0).u32(id.number)
}

pub(crate) fn parse(key: &[u8]) -> Result<PartId, Fatal> {
    let mut parts = Parts::of(key);
    let id = parts.fixed().map(UploadId).zip(parts.fixed().map(u32::from_be_bytes));
    let id = id.and_then(|(upload, number)| parts.end(PartId { upload, number }));
    id.ok_or_else(|| misshapen(key))
}

pub(crate) fn read(view: &dyn Read, id: PartId) -> Result<Option<Part>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The parts of an upload from a number on, each with its number.
pub(crate) fn from(
    view: &dyn Read,
    upload: UploadId,
    number: u32,
) -> impl Iterator<Item = Result<(u32, Part), Fatal>> {
    between(view, &key(PartId { upload, number }), &all().bytes(&upload.0)).map(|pair| {
        let (key, value) = pair?;
        Ok((parse(&key)?.number, decode(&key, &value)?))
    })
}
