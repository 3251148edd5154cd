//! The interface between a node and the packer, which runs in the same process and handles chunks.
//!
//! The packer reads and moves a partition's data through a [`PartitionHandle`]. The node calls the packer
//! through [`PackerBackend`]. A node without a packer accepts no inline data.

mod compression;
mod handle;
mod locks;
mod placement;
mod redundancy;
mod reencode;

pub use crate::node::packer::{
    PackerAttachment, PackerBackend, PartitionHandle,
    reencoding::{ReencodeData, ReencodeItem},
};
pub use crate::node::replicas::tasks::ReplicaTasks;
pub use placement::{BlobPlacer, BlobPurpose};
pub use redundancy::PackRedundancy;
pub use reencode::ReencodeTarget;
pub use state::{
    LogTime, MAX_EXTENTS, MAX_METACHUNKS, METACHUNKS_PER_PAGE, PackMove, SmallVersion, VersionKey,
    read::{
        ChunkMapCursor, ExtentSource, PackUse, SmallObjectInfo, SmallSource, StoredPack,
        Transition, UnpackedObject, VersionContent,
    },
};
