//! 17. The data of every small object is readable at all times.
//!
//! Its inline data, or the durable chunks of its pack, must match the BLAKE3 that it was stored with. The records are
//! checked after every log entry that changes them. A pack is decoded from the disks whenever an object moves into it,
//! its chunk map changes, one of its files is removed or renamed, or a disk loses power or data. Once an object has its
//! own chunks, invariants 3 and 4 cover it.

use crate::small::blobs::{self, DurableChunkReader};
use kvstore::Read;
use model::{BlobId, Extent, SmallPlace};
use state::read::{self, SmallObjectInfo, SmallSource};
use std::collections::BTreeMap;

/// Checks the inline data or the pack record that a version record references.
pub fn check_record(
    view: &dyn Read,
    small_object: &SmallObjectInfo,
    packs: &BTreeMap<BlobId, Extent>,
) -> Option<String> {
    if let SmallPlace::Packed { pack, .. } = small_object.at.location {
        return (!packs.contains_key(&pack))
            .then(|| describe_violation(small_object, "its pack is missing"));
    }
    match read::small_source(view, small_object.at.location) {
        Ok(Some(SmallSource::Waiting { bytes, .. })) => check_bytes(small_object, Some(&bytes), 0),
        _ => Some(describe_violation(small_object, "its inline data is missing")),
    }
}

/// Checks the data of the objects in this pack, and returns the first violation.
pub fn check_packed<'a>(
    extent: &Extent,
    mut small_objects: impl Iterator<Item = &'a SmallObjectInfo>,
    durable: DurableChunkReader<'_>,
) -> Option<String> {
    let bytes = blobs::read(extent, durable);
    small_objects.find_map(|small_object| match small_object.at.location {
        SmallPlace::Packed { pack, offset } if pack == extent.blob => {
            check_bytes(small_object, bytes.as_deref(), offset)
        }
        _ => None,
    })
}

/// Checks the chunks of an object that has just been unpacked.
pub fn check_unpacked(
    small_object: &SmallObjectInfo,
    extent: &Extent,
    durable: DurableChunkReader<'_>,
) -> Option<String> {
    check_bytes(small_object, blobs::read(extent, durable).as_deref(), 0)
}

/// Checks that a version's size and hash have not changed.
pub fn check_unchanged(old: &SmallObjectInfo, new: &SmallObjectInfo) -> Option<String> {
    ((old.size, old.hash) != (new.size, new.hash))
        .then(|| describe_violation(new, "its hash has changed"))
}

fn check_bytes(small_object: &SmallObjectInfo, blob: Option<&[u8]>, offset: u64) -> Option<String> {
    let Some(blob) = blob else {
        return Some(describe_violation(small_object, "too few chunks are durable"));
    };
    let bytes = blob.get(offset as usize..(offset + small_object.size) as usize);
    let differs = bytes.is_none_or(|bytes| blake3::hash(bytes) != small_object.hash.0);
    differs.then(|| describe_violation(small_object, "the stored bytes differ"))
}

fn describe_violation(
    SmallObjectInfo { container, at, .. }: &SmallObjectInfo,
    reason: &str,
) -> String {
    format!("version {} of {container}/{} at {:?}: {reason}", at.version, at.object, at.location)
}
