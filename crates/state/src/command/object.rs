//! Commands about objects.

use crate::PropertyChanges;
use model::{
    BlobId, ContainerId, ContentId, Extent, Hash, Metachunk, Method, ObjectName, PolicyName,
    Precondition, Properties, Version,
};
use serde::{Deserialize, Serialize};

/// Maximum number of metachunks that one command carries in all its extents. Longer chunk maps are staged first.
pub const MAX_INLINE_METACHUNKS: usize = 32;

/// Metachunks of a full page of a staged chunk map.
pub const METACHUNKS_PER_PAGE: usize = 256;

/// Maximum number of metachunks of all the extents of a version.
pub const MAX_METACHUNKS: u32 = 65_536;

/// Maximum number of extents of a version: each append adds one.
pub const MAX_EXTENTS: usize = 1024;

/// Commits uploaded chunks as a new version, or appends them to a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commit {
    pub container: ContainerId,
    /// Its incarnation as returned by prepare.
    pub incarnation: u64,
    pub object: ObjectName,
    /// How to treat an existing current version.
    pub mode: CommitMode,
    /// The content id that the writer chose. It must be new in the container, except in an append to an existing
    /// version, where it must be that version's.
    pub content: Option<ContentId>,
    /// The blob that was prepared: that of the first extent, if there is one.
    pub blob: BlobId,
    /// The data, each extent under its own blob; none for an empty object.
    pub extents: Vec<CommitExtent>,
    /// Bytes in the extents.
    pub size: u64,
    /// BLAKE3 of the data.
    pub hash: Option<Hash>,
    /// MD5 of the data.
    pub md5: Option<[u8; 16]>,
    /// The media type; at most 512 bytes.
    pub mime_type: String,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// User properties. An append adds them to the existing ones.
    pub properties: Properties,
    /// When the version expires, in seconds since 1970. In an append, `None` keeps the existing time.
    pub delete_at: Option<u64>,
    /// The condition on the current version.
    pub precondition: Precondition,
    /// How long the chunks of versions it replaces are kept, in microseconds.
    pub delete_grace: u64,
}

/// How a commit treats an existing current version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitMode {
    /// Replaces it or adds a newer version, according to the container's versioning.
    Create,
    /// Appends the extents to it, or creates a version if there is none.
    Append,
    /// Adds a newer version. Rejected in a container that keeps no versions.
    Version,
    /// Adds a newer version and keeps the old one, even without versioning, until it is deleted by version.
    Keep,
}

/// An extent of a commit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommitExtent {
    /// The prefix of its chunks' names; prepared for the container.
    pub blob: BlobId,
    /// The blob under which its bytes were first written. Differs from `blob` in a hard link.
    pub origin: BlobId,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// How its stripes were encoded.
    pub method: Method,
    /// Blocks of a full chunk.
    pub chunk_blocks: u32,
    pub chunk_map: ChunkMapSource,
}

/// The chunk map of a new extent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ChunkMapSource {
    /// The whole chunk map; at most [`MAX_INLINE_METACHUNKS`] in a command.
    Inline(Vec<Metachunk>),
    /// The number of metachunks that were staged under the blob.
    Staged(u32),
}

impl From<Extent> for CommitExtent {
    fn from(extent: Extent) -> Self {
        Self {
            blob: extent.blob,
            origin: extent.origin,
            policy: extent.policy,
            method: extent.method,
            chunk_blocks: extent.chunk_blocks,
            chunk_map: ChunkMapSource::Inline(extent.metachunks),
        }
    }
}

/// Writes a page of a chunk map that is to be committed. Pages come in order; all but the last are full. One that was
/// staged already may be repeated. Staged metachunks that are not committed within three days are dropped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StagePage {
    /// The container, which may be the hidden target of a snapshot.
    pub container: ContainerId,
    /// Its incarnation as returned by prepare.
    pub incarnation: u64,
    /// The blob of the extent.
    pub blob: BlobId,
    /// How its stripes are encoded.
    pub method: Method,
    /// Blocks of a full chunk.
    pub chunk_blocks: u32,
    /// Number of the page, from 0.
    pub page: u32,
    /// Its metachunks, at most [`METACHUNKS_PER_PAGE`].
    pub metachunks: Vec<Metachunk>,
}

/// Truncates a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Truncate {
    pub container: ContainerId,
    /// Its incarnation as returned by prepare.
    pub incarnation: u64,
    pub object: ObjectName,
    /// The version, otherwise the latest.
    pub version: Option<Version>,
    /// Bytes that it must have.
    pub expected_size: u64,
    /// The blobs that its extents must have, in their order.
    pub expected_blobs: Vec<BlobId>,
    /// How many extents are kept.
    pub keep_extents: u32,
    /// How many metachunks of the last kept extent are kept; 0 if no extent is.
    pub keep_metachunks: u32,
    /// The kept bytes of the metachunk that the cut falls in, uploaded again.
    pub tail: Option<CommitExtent>,
    /// The size after the truncation.
    pub size: u64,
    /// How long the removed chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Deletes the data of a version and keeps its metadata, including its size.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Drain {
    pub container: ContainerId,
    pub object: ObjectName,
    /// The version, otherwise the latest.
    pub version: Option<Version>,
    /// The condition on the latest version.
    pub precondition: Precondition,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Removes an object or a version, or covers it with a delete marker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteObject {
    pub container: ContainerId,
    pub object: ObjectName,
    /// Exactly this version; otherwise the object, according to the container's versioning.
    pub version: Option<Version>,
    /// Whether a new delete marker records an expiry instead of a deletion.
    pub is_expiry: bool,
    /// With versioning, writes a delete marker even if there is nothing to cover. The marker gets this
    /// policy unless the container has one.
    pub marker_policy_if_missing: Option<PolicyName>,
    /// The condition on the latest version.
    pub precondition: Precondition,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Changes the metadata of a version: properties, media type and expiry time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateObject {
    pub container: ContainerId,
    pub object: ObjectName,
    /// The version, otherwise the latest.
    pub version: Option<Version>,
    /// The condition on the latest version.
    pub precondition: Precondition,
    pub properties: PropertyChanges,
    /// The media type; `None`: unchanged.
    pub mime_type: Option<String>,
    /// When it expires, in seconds since 1970. `None`: unchanged; `Some(None)`: never.
    pub delete_at: Option<Option<u64>>,
}

impl UpdateObject {
    /// Whether the command requests no change, which makes it a touch of the version.
    pub fn is_empty(&self) -> bool {
        self.properties.is_empty() && self.mime_type.is_none() && self.delete_at.is_none()
    }
}

/// Maximum number of versions in one `Expire`. This many fit in a log entry even with the longest names.
pub const MAX_EXPIRED: usize = 200;

/// Removes expired versions of a container. Each is checked again, and skipped if its expiry was
/// postponed, it is locked or it is gone. Nothing is removed from a frozen container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expire {
    pub container: ContainerId,
    /// The versions, at most [`MAX_EXPIRED`].
    pub versions: Vec<(ObjectName, Version)>,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}
