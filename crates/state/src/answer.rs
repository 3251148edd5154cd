//! Responses to commands.

use crate::PurgeCursor;
use model::{
    BlobId, Claim, ContentId, Job, JobId, Peer, Removal, UploadId, Version, VersionId, VolumeId,
};
use serde::{Deserialize, Serialize};

/// The response to a command, or the reason for its rejection. Stored under the request id.
pub type Reply = Result<CommandResponse, model::Error>;

/// The response to an accepted command. Add new variants at the end: recorded responses are decoded
/// by variant index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandResponse {
    /// Success, with no further data.
    Done,
    /// Response to creating an account, a container or a cluster.
    Created {
        /// False if it existed already, in which case nothing was changed.
        created: bool,
    },
    /// Response to [`DeleteContainer`](crate::Command::DeleteContainer).
    ContainerDeleted {
        /// False if delete markers are left: the command must be repeated under another
        /// request id, until it is true.
        complete: bool,
    },
    /// Response to [`Commit`](crate::Command::Commit) and [`Truncate`](crate::Command::Truncate).
    Committed {
        /// The version that was created or changed.
        version: Version,
        /// The version's content id.
        content: ContentId,
        /// The size of the version in bytes.
        size: u64,
        /// Losses that the command's least redundant metachunk survives; [`model::MAX_WIDTH`] if the
        /// command had no metachunk.
        tolerance: u32,
        /// Chunks that are not durable and were queued for repair.
        dropped: u32,
    },
    /// Response to [`DeleteObject`](crate::Command::DeleteObject).
    ObjectDeleted {
        /// The (newest) version removed, or that of the delete marker that was written.
        version: Version,
        /// Whether a delete marker was written.
        marker: bool,
    },
    /// Response to [`RaiseFence`](crate::Command::RaiseFence): the GC watermark (*fence*), in milliseconds.
    Fence {
        /// Write ids minted before it are never accepted again.
        millis: u64,
    },
    /// Response to [`RegisterVolume`](crate::Command::RegisterVolume).
    Volume {
        /// The volume's number.
        id: VolumeId,
    },
    /// Response to [`Purge`](crate::Command::Purge).
    Purged {
        /// Versions removed, delete markers not counted.
        versions: u32,
        /// Delete markers removed.
        markers: u32,
        /// Where the next command resumes; `None` at the end.
        next: Option<PurgeCursor>,
    },
    /// Response to [`Flush`](crate::Command::Flush) and
    /// [`DiscardSnapshot`](crate::Command::DiscardSnapshot).
    Flushed {
        /// Versions removed, delete markers not counted.
        versions: u32,
        /// Delete markers removed.
        markers: u32,
        /// False if some are left: the command must be repeated under another request id.
        complete: bool,
    },
    /// Response to [`RefreshContainer`](crate::Command::RefreshContainer).
    ContainerRefreshed {
        /// Whether there is such a container.
        exists: bool,
    },
    /// Response to [`RefreshAccount`](crate::Command::RefreshAccount).
    AccountRefreshed {
        /// False if unfinished: the command must be repeated under another request id.
        complete: bool,
    },
    /// Response to [`FlushAccount`](crate::Command::FlushAccount).
    AccountFlushed {
        /// False if containers are left: the command must be repeated under another request id.
        complete: bool,
    },
    /// Response to [`CreateSnapshot`](crate::Command::CreateSnapshot).
    SnapshotTarget {
        /// The target's incarnation.
        incarnation: u64,
        /// Whether this very job has published it already: there is nothing left to do.
        published: bool,
    },
    /// Response to [`Expire`](crate::Command::Expire).
    Expired {
        /// Versions removed.
        versions: u32,
        /// How many of the command's versions were checked. The rest need another command.
        looked_at: u32,
    },
    /// Response to [`RemoveObject`](crate::Command::RemoveObject).
    Removed(Removal),
    /// Response to `StoreObject`, `CompleteUpload`, `DescribeObject`, `LockObject` and `MakeCurrent`.
    Stored(StoredVersion),
    /// Response to [`CreateUpload`](crate::Command::CreateUpload).
    UploadCreated { upload: UploadId },
    /// Response to [`StorePart`](crate::Command::StorePart).
    PartStored {
        /// The blob of the part.
        blob: BlobId,
        /// Log time, in microseconds since 1970.
        time: u64,
        /// As in [`CommandResponse::Committed`].
        tolerance: u32,
        /// As in [`CommandResponse::Committed`].
        dropped: u32,
    },
    /// Response to [`PutAccessKey`](crate::Command::PutAccessKey).
    AccessKey {
        /// Log time of the key's creation.
        created: u64,
    },
    /// Response to [`ClaimBucket`](crate::Command::ClaimBucket): the name reservation in force, which
    /// may be another account's.
    Claim(Claim),
    /// Response to [`PutDocument`](crate::Command::PutDocument).
    DocumentPut {
        /// False if pending events keep the configuration in place: the command must be repeated under
        /// another request id.
        complete: bool,
    },
    /// Response to [`RecordJob`](crate::Command::RecordJob): the job after the step.
    Job(Box<Job>),
    /// Response to [`StorePack`](crate::Command::StorePack).
    Moved {
        /// The number of objects that this command moved.
        contents: u32,
        bytes: u64,
    },
    /// The purpose of the token that was consumed.
    Token(model::TokenKind),
    /// Whether [`QueueTransition`](crate::Command::QueueTransition) queued a request, or whether the request is gone
    /// after [`FinishTransition`](crate::Command::FinishTransition).
    Changed(bool),
    /// Response to [`PutIdentity`](crate::Command::PutIdentity) and [`PutKmsKey`](crate::Command::PutKmsKey): the
    /// fields that the store sets.
    Written {
        /// The id of the identity, or the number of the key.
        id: u64,
        /// The new revision.
        revision: u64,
        /// Log time of the creation.
        created: u64,
    },
    /// Response to the commands of replication that work in bounded steps.
    Progress {
        /// False if work is left: the command must be repeated under another request id.
        complete: bool,
    },
    /// Response to opening a session at a replica.
    Session {
        session: JobId,
        /// The replica's identity.
        identity: Peer,
    },
}

/// A version that was stored or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredVersion {
    /// Its id, as [`model::ObjectEntry::id`].
    pub id: Option<VersionId>,
    /// Its number.
    pub version: Version,
    /// Log time of its last modification, in microseconds since 1970.
    pub time: u64,
    /// The MD5 of its data, else the BLAKE3, in hexadecimal; or the ETag of the multipart upload.
    pub etag: Option<String>,
    /// The blob that it was created with; [`BlobId::NONE`] for inline data.
    pub blob: BlobId,
    pub content: ContentId,
    /// Its size in bytes.
    pub size: u64,
    /// As in [`CommandResponse::Committed`].
    pub tolerance: u32,
    /// As in [`CommandResponse::Committed`].
    pub dropped: u32,
}
