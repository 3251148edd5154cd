//! Commands of multipart uploads: storing parts, assembling them into a version, and removing orphan parts.

pub(crate) mod assembly;
pub(crate) mod orphan_parts;
pub(crate) mod upload;
mod writers;
