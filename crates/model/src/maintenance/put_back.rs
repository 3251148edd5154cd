//! The ids with which `cairn recovery put-back` and the state machine keep a client's deletion from being undone.

use crate::{BlobId, ContainerId, ContentId, ObjectName};

/// The end of the content id of a version that was put back.
const PUT_BACK: &[u8; 6] = b"\xffsalvg";

impl ContentId {
    /// The content id of a version that is put back. It depends only on the object's name and on `upload`, which
    /// identifies the salvaged data, so a container rejects a second copy.
    #[doc(hidden)]
    pub fn of_put_back(object: &ObjectName, upload: &[u8]) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(blake3::hash(object.as_str().as_bytes()).as_bytes());
        hasher.update(upload);
        let mut bytes = [0; 16];
        hasher.finalize_xof().fill(&mut bytes[..10]);
        bytes[10..].copy_from_slice(PUT_BACK);
        Self(bytes)
    }

    /// Whether the id is one of [`Self::of_put_back`].
    #[doc(hidden)]
    pub fn is_of_put_back(&self) -> bool {
        self.0.ends_with(PUT_BACK)
    }
}

impl BlobId {
    /// The id whose tombstone records that a client has deleted an object during a recovery. Without `object`, the
    /// client has emptied or deleted the container. No blob has this id.
    #[doc(hidden)]
    pub fn of_deletion(container: &ContainerId, object: Option<&ObjectName>) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&container.0);
        hasher.update(object.map_or("", ObjectName::as_str).as_bytes());
        let mut bytes = [0; 14];
        hasher.finalize_xof().fill(&mut bytes);
        Self::new(container.slot(), bytes)
    }
}
