//! Commands that make a container a snapshot of another. The target is hidden until it is complete:
//! only these commands find it, and its account does not list it.

use super::{CommitExtent, SelectedParts};
use model::{
    AccountName, BlobId, ContainerId, ContainerName, ContentId, Hash, JobId, ObjectName,
    PolicyName, Properties, SmallBytes, UploadId, Version, Versioning,
};
use serde::{Deserialize, Serialize};

/// Creates the hidden target of a snapshot, or transfers an abandoned one to this job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateSnapshot {
    /// The target's account.
    pub account: AccountName,
    /// The target's name.
    pub container: ContainerName,
    pub source: ContainerId,
    pub source_incarnation: u64,
    /// The job. Commands of any other job are rejected from now on.
    pub job: JobId,
    /// The source's policy.
    pub policy: Option<PolicyName>,
    /// The source's versioning.
    pub versioning: Versioning,
    /// The source's quota.
    pub quota: Option<u64>,
    /// The source's properties.
    pub properties: Properties,
}

/// Writes a version into the hidden target of a snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportVersion {
    /// The target.
    pub container: ContainerId,
    /// The job that makes the snapshot.
    pub job: JobId,
    pub object: ObjectName,
    /// The version it has in the source.
    pub version: Version,
    /// Its data.
    pub body: ImportBody,
    /// Log time of its first commit, in microseconds.
    pub created: u64,
    /// Log time of its last change, in microseconds. A resumed job compares it with the source to
    /// detect a stale import.
    pub modified: u64,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Its media type.
    pub mime_type: String,
    /// When it expires, in seconds since 1970, once the container is no longer frozen.
    pub delete_at: Option<u64>,
    /// Its user properties.
    pub properties: Properties,
}

/// The data of an imported version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportBody {
    /// A delete marker.
    Marker,
    /// A version with extents, or one whose data was discarded.
    Content {
        /// Its content id in the source, which it keeps.
        content: ContentId,
        /// The first blob of its extents. For a version without data, a blob that was prepared for it.
        blob: BlobId,
        /// Its size in bytes.
        size: u64,
        /// Its BLAKE3.
        hash: Option<Hash>,
        md5: Option<[u8; 16]>,
        /// Its extents; `None` if its data was discarded.
        extents: Option<Vec<CommitExtent>>,
    },
    /// The parts of an upload that the job made in the target.
    Parts {
        /// Its content id in the source, which it keeps.
        content: ContentId,
        upload: UploadId,
        parts: SelectedParts,
    },
    /// Inline data.
    Bytes {
        /// Its content id in the source, which it keeps.
        content: ContentId,
        /// Its BLAKE3, which the proposer has checked.
        hash: Hash,
        md5: Option<[u8; 16]>,
        /// At most [`model::MAX_SMALL_BYTES`].
        bytes: SmallBytes,
    },
}

/// Removes versions from the hidden target of a snapshot again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DropImported {
    /// The target.
    pub container: ContainerId,
    /// The job that makes the snapshot.
    pub job: JobId,
    /// The versions, at most 1,000. Missing ones are ignored.
    pub versions: Vec<(ObjectName, Version)>,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}

/// Makes the target of a snapshot visible and permanently frozen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishSnapshot {
    /// The target.
    pub container: ContainerId,
    /// The job that made it.
    pub job: JobId,
    /// Versions that must be in it, delete markers not counted.
    pub objects: u64,
    /// Bytes that they must have.
    pub bytes: u64,
}

/// One bounded step of removing the hidden target of an abandoned snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscardSnapshot {
    /// The target.
    pub container: ContainerId,
    /// The job that makes it; none for an operator, who may discard any.
    pub job: Option<JobId>,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
}
