//! 20. A step of re-encoding changes only a version's layout and policy.
//!
//! When a log entry gives a version other blobs or another policy, the rest of its record stays equal, and the durable
//! chunks decode to the same bytes as before. A new blob has all its chunks. The entry may also contain an append or a
//! truncation, so invariants 7 and 21 cover an object while one is in flight. Invariant 17 covers the bytes of small
//! objects.

use crate::{invariant::addresses::CommittedBlobs, layouts::Layout};
use model::{Extent, Object};

/// Checks one version across a log entry.
pub fn check(old: &Layout, new: &Layout, committed: &CommittedBlobs) -> Option<String> {
    let outline = |extent: &Extent| (extent.blob, extent.length());
    let has_same_blobs = old.extents().map(outline).eq(new.extents().map(outline));
    let (old, new) = (&old.object, &new.object);
    if has_same_blobs && old.entry.policy == new.entry.policy {
        return None;
    }
    let mut entry = old.entry.clone();
    entry.policy = new.entry.policy.clone();
    // Whether a version is the latest depends on the other versions.
    entry.latest = new.entry.latest;
    // A client's legal hold can share the log entry. No step may release one.
    entry.lock.hold |= new.entry.lock.hold;
    if *new != (Object { entry, method: new.method, body: new.body.clone(), ..old.clone() }) {
        return Some(format!("the record changed from {old:?} to {new:?}"));
    }
    let data = |object: &Object| {
        let bytes = |extent: &Extent| committed.get(&extent.blob)?.get(..extent.length() as usize);
        Some(object.extents().iter().map(bytes).collect::<Option<Vec<_>>>()?.concat())
    };
    let before = data(old).filter(|bytes| !bytes.is_empty())?;
    (data(new) != Some(before)).then(|| "the new chunks do not decode to the old bytes".to_owned())
}

/// Checks the blob that a step has just committed.
pub fn check_new_blob(extent: &Extent, is_decodable: bool) -> Option<String> {
    let is_whole = extent.chunks().count() == extent.metachunks.len() * extent.method.width();
    (!is_whole || !is_decodable).then(|| format!("the new blob lacks durable chunks: {extent:?}"))
}
