//! What a command answers.

use crate::PurgeCursor;
use model::{BlobId, Claim, ContentId, Job, Removal, UploadId, Version, VersionId, VolumeId};
use serde::{Deserialize, Serialize};

/// The answer of a command, or why it was refused. It is kept with the request id.
pub type Reply = Result<Answer, model::Error>;

/// What an accepted command answers. New answers are added at the end: recorded ones are read
/// back by their number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// Nothing but that it is done.
    Done,
    /// Of the creation of an account, a container or a cluster.
    Created {
        /// False if it existed already, in which case nothing was changed.
        created: bool,
    },
    /// Of [`DeleteContainer`](crate::Command::DeleteContainer).
    ContainerDeleted {
        /// False if delete markers are left: the command must be repeated under another
        /// request id, until it is true.
        complete: bool,
    },
    /// Of [`Commit`](crate::Command::Commit) and [`Truncate`](crate::Command::Truncate).
    Committed {
        /// The version it became, or became part of.
        version: Version,
        /// The id of the version's content.
        content: ContentId,
        /// Bytes of the version's content.
        size: u64,
        /// Losses that the metachunk with the fewest durable chunks survives, of those that the
        /// command brought; [`model::MAX_WIDTH`] if it brought none.
        tolerance: u32,
        /// Chunks that are not durable and were queued for repair.
        dropped: u32,
    },
    /// Of [`DeleteObject`](crate::Command::DeleteObject).
    ObjectDeleted {
        /// The (newest) version removed, or that of the delete marker that was written.
        version: Version,
        /// Whether a delete marker was written.
        marker: bool,
    },
    /// Of [`RaiseFence`](crate::Command::RaiseFence): what it is now, in milliseconds.
    Fence {
        /// Write ids minted before it are never accepted again.
        millis: u64,
    },
    /// Of [`RegisterVolume`](crate::Command::RegisterVolume).
    Volume {
        /// The volume's number.
        id: VolumeId,
    },
    /// Of [`Purge`](crate::Command::Purge).
    Purged {
        /// Versions removed, delete markers not counted.
        versions: u32,
        /// Delete markers removed.
        markers: u32,
        /// Where the next command goes on; none at the end.
        next: Option<PurgeCursor>,
    },
    /// Of [`Flush`](crate::Command::Flush) and
    /// [`DiscardSnapshot`](crate::Command::DiscardSnapshot).
    Flushed {
        /// Versions removed, delete markers not counted.
        versions: u32,
        /// Delete markers removed.
        markers: u32,
        /// False if some are left: the command must be repeated under another request id.
        complete: bool,
    },
    /// Of [`RefreshContainer`](crate::Command::RefreshContainer).
    ContainerRefreshed {
        /// Whether there is such a container.
        exists: bool,
    },
    /// Of [`RefreshAccount`](crate::Command::RefreshAccount).
    AccountRefreshed {
        /// False if it must go on: the command must be repeated under another request id.
        complete: bool,
    },
    /// Of [`FlushAccount`](crate::Command::FlushAccount).
    AccountFlushed {
        /// False if containers are left: the command must be repeated under another request id.
        complete: bool,
    },
    /// Of [`CreateSnapshot`](crate::Command::CreateSnapshot).
    SnapshotTarget {
        /// The target's incarnation.
        incarnation: u64,
        /// Whether this very job has published it already: there is nothing left to do.
        published: bool,
    },
    /// Of [`Expire`](crate::Command::Expire).
    Expired {
        /// Versions removed.
        versions: u32,
        /// How many of the command's versions were looked at: the others are left for the next.
        looked_at: u32,
    },
    /// Of [`RemoveObject`](crate::Command::RemoveObject).
    Removed(Removal),
    /// Of the commands from level 2 on that store or change a version.
    Stored(Stored),
    /// Of [`CreateUpload`](crate::Command::CreateUpload).
    UploadCreated {
        /// The id of the upload.
        upload: UploadId,
    },
    /// Of [`StorePart`](crate::Command::StorePart).
    PartStored {
        /// The blob of the part.
        blob: BlobId,
        /// Log time, in microseconds since 1970.
        time: u64,
        /// As in [`Answer::Committed`].
        tolerance: u32,
        /// As in [`Answer::Committed`].
        dropped: u32,
    },
    /// Of [`PutAccessKey`](crate::Command::PutAccessKey).
    AccessKey {
        /// Log time of the key's creation.
        created: u64,
    },
    /// Of [`ClaimBucket`](crate::Command::ClaimBucket): the claim that holds, perhaps another
    /// account's.
    Claim(Claim),
    /// Of [`PutDocument`](crate::Command::PutDocument).
    DocumentPut {
        /// False if the document stays because events are left: the command must be repeated under
        /// another request id.
        complete: bool,
    },
    /// Of [`RecordJob`](crate::Command::RecordJob): the job after the step.
    Job(Box<Job>),
    /// Of [`StorePack`](crate::Command::StorePack).
    Moved {
        /// Contents that this command moved.
        contents: u32,
        /// Their bytes.
        bytes: u64,
    },
    /// The purpose of a token that is used up now.
    Token(model::TokenKind),
}

/// A version that was stored or changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    /// Its id, as [`model::ObjectEntry::id`].
    pub id: Option<VersionId>,
    /// Its number.
    pub version: Version,
    /// Log time of its last modification, in microseconds since 1970.
    pub time: u64,
    /// The MD5 of its content, else the BLAKE3, in hexadecimal; or the tag of its completion.
    pub etag: Option<String>,
    /// The blob that it was made with; [`BlobId::NONE`] if the content came in its command.
    pub blob: BlobId,
    /// The id of its content.
    pub content: ContentId,
    /// Bytes of its content.
    pub size: u64,
    /// As in [`Answer::Committed`].
    pub tolerance: u32,
    /// As in [`Answer::Committed`].
    pub dropped: u32,
}
