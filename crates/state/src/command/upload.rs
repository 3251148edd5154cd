//! Commands for multipart uploads.

use super::{Command, CommitExtent, CommitMode, ImportBody, Reserved};
use crate::LogTime;
use model::{
    BlobId, Cause, Checksum, Condition, ContainerId, ContentId, Description, Hash, JobId, Lock,
    MovedFrom, ObjectName, PolicyName, Protection, Rules, UploadId, UserName,
};
use serde::{Deserialize, Serialize};

/// Starts a multipart upload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateUpload {
    pub container: ContainerId,
    /// The job that makes a snapshot, if the container is its hidden target; or a replica's session.
    pub job: Option<JobId>,
    pub object: ObjectName,
    /// The last bytes of the upload's id, after the container's slot and log time.
    pub random: [u8; 7],
    /// The user who starts the upload.
    pub initiator: Option<UserName>,
    /// The policy that its parts are written with.
    pub policy: PolicyName,
    /// The object's metadata. Its checksum may have an empty value.
    pub description: Description,
    /// Owner, ACL and encryption of the object.
    pub protection: Protection,
    /// The lock of the object.
    pub lock: Lock,
    /// Always absent.
    pub reserved: Option<Reserved>,
}

/// Adds a part to an open upload, in place of the one with its number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorePart {
    pub container: ContainerId,
    /// The job that makes a snapshot, if the container is its hidden target; or a replica's session.
    pub job: Option<JobId>,
    pub object: ObjectName,
    pub upload: UploadId,
    /// The part's number: 1 to [`model::MAX_PARTS`].
    pub number: u32,
    /// The blob that was prepared for it.
    pub blob: BlobId,
    /// Its chunks; none for an empty part.
    pub extent: Option<CommitExtent>,
    /// Its bytes.
    pub size: u64,
    /// BLAKE3 of the stored bytes.
    pub hash: Hash,
    pub md5: [u8; 16],
    /// The checksum that the writer gave.
    pub checksum: Option<Checksum>,
    /// As [`model::Part::salt`].
    pub salt: Option<[u8; 12]>,
    /// Always absent.
    pub reserved: Option<Reserved>,
}

/// Creates a version from the selected parts of an upload, and removes the other parts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CompleteUpload {
    pub container: ContainerId,
    pub object: ObjectName,
    pub upload: UploadId,
    /// The parts of the version.
    pub parts: SelectedParts,
    /// Conditions on the current version.
    pub conditions: Vec<Condition>,
    /// The protocol whose rules apply.
    pub rules: Rules,
    /// Any mode but `Append`.
    pub mode: CommitMode,
    /// The content id that the writer chose. It must be new in the container.
    pub content_id: Option<ContentId>,
    /// The ETag of the version.
    pub etag: String,
    /// The checksum of the version.
    pub checksum: Option<Checksum>,
    /// As [`StoreObject::delete_at`](crate::StoreObject::delete_at).
    pub delete_at: Option<u64>,
    /// The request, for the event.
    pub cause: Option<Cause>,
    /// How long the chunks of versions it replaces are kept, in microseconds.
    pub delete_grace: u64,
    /// As [`StoreExtras::moved_from`](crate::StoreExtras::moved_from).
    #[serde(with = "crate::added")]
    pub moved_from: Option<MovedFrom>,
}

/// Parts of an upload as a writer saw them, in a form that fits into a log entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelectedParts {
    /// The first and the last of each run of consecutive numbers.
    pub(crate) runs: Vec<(u32, u32)>,
    /// BLAKE3 over number and blob of each part.
    pub(crate) digest: Hash,
}

impl SelectedParts {
    /// Selects parts by number and blob. Commands are rejected unless the numbers ascend.
    pub fn of(parts: impl IntoIterator<Item = (u32, BlobId)>) -> Self {
        let (mut runs, mut hasher) = (Vec::<(u32, u32)>::new(), blake3::Hasher::new());
        for (number, blob) in parts {
            hasher.update(&number.to_be_bytes()).update(&blob.0);
            match runs.last_mut() {
                Some((_, last)) if last.checked_add(1) == Some(number) => *last = number,
                _ => runs.push((number, number)),
            }
        }
        Self { runs, digest: Hash(*hasher.finalize().as_bytes()) }
    }
}

/// Aborts an open upload and removes its parts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AbortUpload {
    pub container: ContainerId,
    pub object: ObjectName,
    pub upload: UploadId,
    /// Always absent.
    pub reserved: Option<Reserved>,
}

/// One bounded step of removing orphan parts, which belong to neither a version nor an open upload.
/// Queues their chunks for deletion.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoveParts {
    /// The scan skips parts that were due before this log time.
    pub from: LogTime,
    /// Parts that are due after this log time stay. Set in the future while storage is full.
    pub upto: LogTime,
}

impl Command {
    /// How many parts the command assembles into a version. It reads a record for each.
    pub fn assembled_parts(&self) -> u64 {
        let parts = match self {
            Self::CompleteUpload(command) => &command.parts,
            Self::ImportObject(command) => match &command.body {
                ImportBody::Parts { parts, .. } => parts,
                ImportBody::Marker | ImportBody::Content { .. } | ImportBody::Bytes { .. } => {
                    return 0;
                }
            },
            Self::SyncObject(command) => match command.body() {
                Some(ImportBody::Parts { parts, .. }) => parts,
                _ => return 0,
            },
            Self::WithinQuota(within) => return within.command.assembled_parts(),
            _ => return 0,
        };
        parts.runs.iter().map(|(first, last)| u64::from(last.saturating_sub(*first)) + 1).sum()
    }
}
