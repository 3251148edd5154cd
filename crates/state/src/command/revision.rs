//! Commands on the revisions of an object, from feature level 2 on. Each does the whole of a request
//! to a gateway, by the rules of S3 or of Swift.

use super::{Commit, CommitExtent, CommitMode, ImportBody};
use model::{
    BlobId, Cause, Condition, ContainerId, ContentId, Description, DescriptionChanges, Grant, Hash,
    JobId, Lock, ObjectName, PolicyName, Protection, Rules, SmallBytes, Version, VersionId, Which,
};
use serde::{Deserialize, Serialize};

/// The place of fields that a later level may add to a command or a record. It has no values, so an
/// option of it is one zero byte, which stays readable when a struct takes its place.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reserved {}

/// Makes a version of a content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreObject {
    /// The container.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Conditions on the current version.
    pub conditions: Vec<Condition>,
    /// Whose rules it follows.
    pub rules: Rules,
    /// Any mode but `Append`.
    pub mode: CommitMode,
    /// Where the bytes are.
    pub content: Content,
    /// The content id that the writer chose. It must be new in the container.
    pub content_id: Option<ContentId>,
    /// Bytes of content.
    pub size: u64,
    /// BLAKE3 of the content.
    pub hash: Option<Hash>,
    /// MD5 of the content.
    pub md5: Option<[u8; 16]>,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Its description.
    pub description: Description,
    /// When it expires or, by Swift's rules, ceases to be current; in seconds since 1970.
    pub delete_at: Option<u64>,
    /// Its lock (level 4). Without a retention it gets the container's default.
    pub lock: Lock,
    /// How long the chunks of versions it replaces are kept, in microseconds.
    pub delete_grace: u64,
    /// The fields of later levels.
    #[serde(with = "crate::added")]
    pub extras: Extras,
}

/// The fields of [`StoreObject`] that came with later levels.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extras {
    /// Owner, access list and encryption (level 6).
    pub protection: Protection,
    /// The request, for the event (level 8).
    pub cause: Option<Cause>,
}

/// Where the bytes of a new version are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Content {
    /// In chunks that are durable.
    Chunks {
        /// The container's incarnation as prepare gave it.
        incarnation: u64,
        /// The blob that was prepared: that of the first extent, if there is one.
        blob: BlobId,
        /// None for an empty content.
        extents: Vec<CommitExtent>,
    },
    /// In the command (level 9), which must have a content id, and a hash that the proposer has checked.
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
            content: Content::Chunks { incarnation, blob, extents },
            content_id: commit.content,
            size: commit.size,
            hash: commit.hash,
            md5: commit.md5,
            policy: commit.policy,
            description: Description::from_flat(&commit.mime_type, commit.properties),
            delete_at: commit.delete_at,
            lock: Lock::default(),
            delete_grace: commit.delete_grace,
            extras: Extras::default(),
        }
    }
}

/// Removes a revision of an object, or leaves the object without a current version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveObject {
    /// The container.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Conditions on the revision that is named.
    pub conditions: Vec<Condition>,
    /// Whose rules it follows.
    pub rules: Rules,
    /// The revision to remove. `Current`: the container's versioning says how the object is deleted.
    pub which: Which,
    /// Writes a delete marker of the container's policy, or else of this one, even if the object has
    /// no revision. Containers that never kept versions get none.
    pub missing: Option<PolicyName>,
    /// Removes a version under governance retention too (level 4).
    pub bypass: bool,
    /// How long the chunks are kept, in microseconds.
    pub delete_grace: u64,
    /// The request, for the event (level 8).
    #[serde(with = "crate::added")]
    pub cause: Option<Cause>,
}

/// Makes a version current; it need not be the newest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MakeCurrent {
    /// The container.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Conditions on the version that was current before.
    pub conditions: Vec<Condition>,
    /// The version.
    pub version: Version,
    /// When it ceases to be current, in seconds since 1970.
    pub until: Option<u64>,
}

/// Changes the description of a version, and when it expires.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribeObject {
    /// The container.
    pub container: ContainerId,
    /// The object's name.
    pub object: ObjectName,
    /// Conditions on the version.
    pub conditions: Vec<Condition>,
    /// Whose rules it follows.
    pub rules: Rules,
    /// The version.
    pub which: Which,
    /// The changes.
    pub changes: DescriptionChanges,
    /// As [`StoreObject::delete_at`]. `None`: unchanged; `Some(None)`: never.
    pub delete_at: Option<Option<u64>>,
    /// The access list (level 6). `None`: unchanged; `Some(None)`: the default.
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
    /// The object's name.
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
    /// Its content.
    pub body: ImportBody,
    /// Log time of its first commit, in microseconds.
    pub created: u64,
    /// Log time of its last change, in microseconds.
    pub modified: u64,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Its description.
    pub description: Description,
    /// When it expires, in seconds since 1970, once the container is not frozen any more.
    pub delete_at: Option<u64>,
    /// Owner, access list and encryption (level 6).
    #[serde(with = "crate::added")]
    pub protection: Protection,
}
