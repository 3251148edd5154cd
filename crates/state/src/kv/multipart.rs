//! Records of multipart uploads: open uploads, their parts and layouts, and the queue of orphan parts.

pub(crate) mod layout;
pub(crate) mod orphan_parts;
pub(crate) mod part;
pub(crate) mod upload;
