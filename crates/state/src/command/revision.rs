//! Commands on the revisions (versions and delete markers) of an object. Each
//! performs a whole gateway request, by the rules of S3 or Swift.

use super::{Commit, CommitExtent, CommitMode, ImportBody};
use model::{
    BlobId, Cause, Condition, ContainerId, ContentId, Description, DescriptionChanges, Grant, Hash,
    JobId, Lock, MovedFrom, ObjectName, PolicyName, Protection, Rules, SmallBytes, Timeline,
    Version, VersionId, Which,
};
use serde::{Deserialize, Serialize};

/// A placeholder for fields that a later feature level may add to a command or record. It has no values, so an `Option`
/// of it is one zero byte, which stays readable when a struct replaces it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reserved {}

/// Creates a version from uploaded chunks or inline data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreObject {
    pub container: ContainerId,
    pub object: ObjectName,
    /// Conditions on the current version.
    pub conditions: Vec<Condition>,
    /// The protocol whose rules apply.
    pub rules: Rules,
    /// Any mode but `Append`.
    pub mode: CommitMode,
    /// The location of the data.
    pub content: VersionPayload,
    /// The content id that the writer chose. It must be new in the container.
    pub content_id: Option<ContentId>,
    /// The size of the data in bytes.
    pub size: u64,
    /// BLAKE3 of the data.
    pub hash: Option<Hash>,
    /// MD5 of the data.
    pub md5: Option<[u8; 16]>,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Its metadata.
    pub description: Description,
    /// When it expires or, by Swift's rules, ceases to be current; in seconds since 1970.
    pub delete_at: Option<u64>,
    /// Its lock. Without a retention it gets the container's default.
    pub lock: Lock,
    /// How long the chunks of versions it replaces are kept, in microseconds.
    pub delete_grace: u64,
    /// Fields of later feature levels.
    #[serde(with = "crate::added::extensible")]
    pub extras: StoreExtras,
}

/// The fields of [`StoreObject`] that came with later feature levels.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreExtras {
    /// Owner, ACL and encryption.
    pub protection: Protection,
    /// The request, for the event.
    pub cause: Option<Cause>,
    /// The object that the command deletes after the write, which makes it a rename (feature level 15).
    #[serde(with = "crate::added")]
    pub moved_from: Option<MovedFrom>,
}

/// The location of a new version's data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionPayload {
    /// In chunks that are durable.
    Chunks {
        /// The container's incarnation as returned by prepare.
        incarnation: u64,
        /// The blob that was prepared: that of the first extent, if there is one.
        blob: BlobId,
        /// Empty for an empty object.
        extents: Vec<CommitExtent>,
    },
    /// In the command, which must have a content id, and a hash that the proposer has checked.
    Bytes {
        /// The container's incarnation as the proposer read it.
        incarnation: u64,
        /// At most [`model::MAX_SMALL_BYTES`].
        bytes: SmallBytes,
    },
}

/// A commit follows the rules of S3.
impl From<Commit> for StoreObject {
    fn from(commit: Commit) -> Self {
        let Commit { incarnation, blob, extents, .. } = commit;
        Self {
            container: commit.container,
            object: commit.object,
            conditions: vec![Condition::Latest(commit.precondition)],
            rules: Rules::S3,
            mode: commit.mode,
            content: VersionPayload::Chunks { incarnation, blob, extents },
            content_id: commit.content,
            size: commit.size,
            hash: commit.hash,
            md5: commit.md5,
            policy: commit.policy,
            description: Description::from_flat(&commit.mime_type, commit.properties),
            delete_at: commit.delete_at,
            lock: Lock::default(),
            delete_grace: commit.delete_grace,
            extras: StoreExtras::default(),
        }
    }
}

/// Removes a revision of an object, or leaves the object without a current version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveObject {
    pub container: ContainerId,
    pub object: ObjectName,
    /// Conditions on the addressed revision.
    pub conditions: Vec<Condition>,
    /// The protocol whose rules apply.
    pub rules: Rules,
    /// The revision to remove. With `Current`, the container's versioning determines how the object is deleted.
    pub which: Which,
    /// If set, a delete marker is written even if the object has no revision. The marker gets the container's policy,
    /// or else this one. Containers that never kept versions get no marker.
    pub marker_policy_if_missing: Option<PolicyName>,
    /// Removes a version under governance retention too.
    pub bypass: bool,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
    /// The request, for the event.
    #[serde(with = "crate::added")]
    pub cause: Option<Cause>,
}

/// Makes a version current; it need not be the newest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MakeCurrent {
    pub container: ContainerId,
    pub object: ObjectName,
    /// Conditions on the version that was current before.
    pub conditions: Vec<Condition>,
    pub version: Version,
    /// When it ceases to be current, in seconds since 1970.
    pub until: Option<u64>,
}

/// Changes the metadata and expiry time of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribeObject {
    pub container: ContainerId,
    pub object: ObjectName,
    /// Conditions on the version.
    pub conditions: Vec<Condition>,
    /// The protocol whose rules apply.
    pub rules: Rules,
    /// The version.
    pub which: Which,
    pub changes: DescriptionChanges,
    /// As [`StoreObject::delete_at`]. `None`: unchanged; `Some(None)`: never.
    pub delete_at: Option<Option<u64>>,
    /// The ACL. `None`: unchanged; `Some(None)`: the default.
    #[serde(with = "crate::added")]
    pub grants: Option<Option<Vec<Grant>>>,
}

/// Writes a revision into the hidden target of a snapshot, as it is in the source but without its
/// lock. The revisions of an object may come in any order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportObject {
    /// The target.
    pub container: ContainerId,
    /// The job that makes the snapshot.
    pub job: JobId,
    pub object: ObjectName,
    /// Its number.
    pub version: Version,
    /// Its id. Absent: it is the null revision if it is current and the container has no ids.
    pub id: Option<VersionId>,
    /// Whether it is the current version, or the delete marker in its place.
    pub latest: bool,
    /// Log time at which it was made current, in microseconds.
    pub current_since: Option<u64>,
    /// When it ceases to be current, in seconds since 1970.
    pub current_until: Option<u64>,
    /// Its data.
    pub body: ImportBody,
    /// Log time of its first commit, in microseconds.
    pub created: u64,
    /// Log time of its last change, in microseconds.
    pub modified: u64,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Its metadata.
    pub description: Description,
    /// When it expires, in seconds since 1970, once the container is not frozen any more.
    pub delete_at: Option<u64>,
    /// The fields that came with later feature levels.
    #[serde(with = "crate::added::extensible")]
    pub extras: ImportExtras,
}

/// The fields of [`ImportObject`] that came with later feature levels.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportExtras {
    /// Owner, ACL and encryption.
    pub protection: Protection,
    /// When the revision was current (feature level 15).
    #[serde(with = "crate::added")]
    pub timeline: Timeline,
}
