//! 21. Equal addresses hold equal bytes, over all blobs that versions ever had.
//!
//! Readers and the recovery rely on this when they take one blob for another. Each blob is decoded from the disks when
//! a version first references it, and compared with all earlier blobs, including deleted ones.

use model::BlobId;
use std::collections::BTreeMap;

/// The bytes of each blob at its commit.
#[derive(Default)]
pub struct CommittedBlobs(BTreeMap<BlobId, Vec<u8>>);

impl CommittedBlobs {
    /// The bytes of a blob.
    pub fn get(&self, blob: &BlobId) -> Option<&[u8]> {
        self.0.get(blob).map(Vec::as_slice)
    }

    /// Adds a blob. Describes an earlier one that has other bytes at the same addresses, if there is one.
    pub fn add(&mut self, blob: BlobId, bytes: Vec<u8>) -> Option<String> {
        let new = (&blob, &bytes);
        let other = self.0.iter().find(|old| differs(*old, new) || differs(new, *old));
        let fault = other
            .map(|(other, _)| format!("blobs {blob} and {other} differ at the same addresses"));
        self.0.insert(blob, bytes);
        fault
    }
}

/// Whether the inner blob begins within the outer one, and has other bytes there.
fn differs((outer, outer_bytes): (&BlobId, &Vec<u8>), (inner, bytes): (&BlobId, &Vec<u8>)) -> bool {
    let tail = outer_bytes.get(outer.offset_of(inner.address(0)) as usize..).unwrap_or_default();
    !tail.starts_with(bytes) && !bytes.starts_with(tail)
}
