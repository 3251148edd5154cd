//! Parts of uploads. A part keeps its key when its upload becomes a version.

use crate::{
    Date, Fatal, PartId, Reserved,
    kv::{
        Record, RecordKey, RecordKind, between, decode, get, key::KeyParser, malformed_key,
        objects::version::ExtentRecord,
    },
};
use kvstore::Read;
use model::{BlobId, Checksum, Hash, UploadId};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartRecord {
    /// The blob that the part was uploaded as. A re-encoded extent has another.
    pub(crate) blob: BlobId,
    pub(crate) time: Date,
    pub(crate) hash: Hash,
    pub(crate) md5: [u8; 16],
    pub(crate) checksum: Option<Checksum>,
    pub(crate) salt: Option<[u8; 12]>,
    /// Absent if the part is empty.
    pub(crate) extent: Option<ExtentRecord>,
    pub(crate) reserved: Option<Reserved>,
}

impl Record for PartRecord {}

impl PartRecord {
    pub(crate) fn size(&self) -> u64 {
        self.extent.as_ref().map_or(0, |extent| extent.bytes)
    }

    pub(crate) fn rows(&self) -> u32 {
        self.extent.as_ref().map_or(0, |extent| extent.metachunk_count)
    }

    pub(crate) fn into_model(self, number: u32) -> model::Part {
        let size = self.size();
        let Self { blob, time, hash, md5, checksum, salt, .. } = self;
        model::Part { number, blob, time: time.as_micros(), size, hash, md5, checksum, salt }
    }
}

pub(crate) fn all() -> RecordKey {
    RecordKey::new(RecordKind::Part)
}

pub(crate) fn key(id: PartId) -> RecordKey {
    all().bytes(&id.upload.0).u32(id.number)
}

pub(crate) fn parse(key: &[u8]) -> Result<PartId, Fatal> {
    let mut parts = KeyParser::of(key);
    let id = parts.fixed().map(UploadId).zip(parts.fixed().map(u32::from_be_bytes));
    let id = id.and_then(|(upload, number)| parts.end(PartId { upload, number }));
    id.ok_or_else(|| malformed_key(key))
}

pub(crate) fn read(view: &dyn Read, id: PartId) -> Result<Option<PartRecord>, Fatal> {
    get(view, key(id).as_bytes())
}

/// The parts of an upload from a number on, each with its number.
pub(crate) fn from(
    view: &dyn Read,
    upload: UploadId,
    number: u32,
) -> impl Iterator<Item = Result<(u32, PartRecord), Fatal>> {
    between(view, &key(PartId { upload, number }), &all().bytes(&upload.0)).map(|pair| {
        let (key, value) = pair?;
        Ok((parse(&key)?.number, decode(&key, &value)?))
    })
}
