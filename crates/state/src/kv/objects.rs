//! Records of objects: versions, their metadata, and the indexes by content id and by expiry time.

pub(crate) mod content;
pub(crate) mod expiry;
pub(crate) mod metadata;
pub(crate) mod transition;
pub(crate) mod version;
