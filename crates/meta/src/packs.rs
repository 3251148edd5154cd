//! The interface between a node and the packer, which runs in the same process and handles chunks.
//!
//! The packer reads and moves a partition's small objects through a [`PartitionHandle`]. The node calls the packer
//! through [`PackerBackend`]. A node without a packer accepts no inline data.

mod handle;
mod placement;
mod redundancy;

pub use crate::node::packer::{PackerAttachment, PackerBackend, PartitionHandle};
pub use placement::{BlobPlacer, BlobPurpose};
pub use redundancy::PackRedundancy;
pub use state::{
    PackMove, SmallVersion,
    read::{PackUse, SmallObjectInfo, SmallSource, StoredPack, UnpackedObject},
};
