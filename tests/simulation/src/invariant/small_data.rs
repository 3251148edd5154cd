//! 17. Every head's small content can be read, at every moment.
//!
//! Its waiting bytes, or the durable chunks of its pack, give the BLAKE3 that it was stored with. The
//! records are checked after every log entry that changes them. A pack is decoded from the disks
//! whenever a content enters it, its table changes, one of its files is removed or renamed, or a disk
//! loses power or data. Once a content is unpacked, invariants 3 and 4 guard its chunks.

use crate::small::blobs::{self, Durable};
use model::{BlobId, Extent, SmallPlace};
use state::read::{self, SmallContent, SmallSource};
use std::collections::BTreeMap;
use store::Read;

/// The fault in the record that a head names, if there is one.
pub fn recorded(
    view: &dyn Read,
    content: &SmallContent,
    packs: &BTreeMap<BlobId, Extent>,
) -> Option<String> {
    if let SmallPlace::Packed { pack, .. } = content.at.place {
        return (!packs.contains_key(&pack)).then(|| fault(content, "its pack is gone"));
    }
    match read::small_source(view, content.at.place) {
        Ok(Some(SmallSource::Waiting { bytes, .. })) => found(content, Some(&bytes), 0),
        _ => Some(fault(content, "its waiting bytes are gone")),
    }
}

/// The first fault among those of the contents that are in this pack.
pub fn packed<'a>(
    extent: &Extent,
    mut contents: impl Iterator<Item = &'a SmallContent>,
    durable: Durable<'_>,
) -> Option<String> {
    let bytes = blobs::read(extent, durable);
    contents.find_map(|content| match content.at.place {
        SmallPlace::Packed { pack, offset } if pack == extent.blob => {
            found(content, bytes.as_deref(), offset)
        }
        _ => None,
    })
}

/// The fault in the chunks that a content has just got, if there is one.
pub fn unpacked(content: &SmallContent, extent: &Extent, durable: Durable<'_>) -> Option<String> {
    found(content, blobs::read(extent, durable).as_deref(), 0)
}

/// The fault if a version has got another content.
pub fn same(old: &SmallContent, new: &SmallContent) -> Option<String> {
    ((old.size, old.hash) != (new.size, new.hash)).then(|| fault(new, "its hash has changed"))
}

fn found(content: &SmallContent, blob: Option<&[u8]>, offset: u64) -> Option<String> {
    let Some(blob) = blob else { return Some(fault(content, "too few chunks are durable")) };
    let bytes = blob.get(offset as usize..(offset + content.size) as usize);
    let differs = bytes.is_none_or(|bytes| blake3::hash(bytes) != content.hash.0);
    differs.then(|| fault(content, "other bytes are there"))
}

fn fault(SmallContent { container, at, .. }: &SmallContent, reason: &str) -> String {
    format!("version {} of {container}/{} at {:?}: {reason}", at.version, at.object, at.place)
}
