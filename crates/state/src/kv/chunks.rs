//! Records about chunks: chunk maps, the owners and tombstones of blobs, and the repair and deletion queues.

pub(crate) mod chunk_map;
pub(crate) mod deletion;
pub(crate) mod owner;
pub(crate) mod rebuild;
pub(crate) mod repair;
pub(crate) mod scan;
pub(crate) mod staged;
pub(crate) mod tombstone;
