//! Uploads made of parts.

use crate::{
    BlobId, Checksum, Description, Hash, ListedName, Lock, ObjectName, PolicyName, Protection,
    UploadId, UserName,
};
use serde::{Deserialize, Serialize};

/// The highest number of a part. The first is 1.
pub const MAX_PARTS: u32 = 10_000;

/// An upload made of parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    /// Its id.
    pub id: UploadId,
    /// The name of the object.
    pub object: ObjectName,
    /// Log time of its creation, in microseconds since 1970.
    pub created: u64,
    /// The user who began it, if one is known.
    pub initiator: Option<UserName>,
    /// The policy that its parts are written with.
    pub policy: PolicyName,
    /// The description of the object. A checksum with an empty value names the kind that parts have.
    pub description: Description,
    /// Owner, access list and encryption of the object.
    pub protection: Protection,
    /// The lock of the object.
    pub lock: Lock,
    /// Parts that are stored.
    pub parts: u32,
    /// Their bytes.
    pub bytes: u64,
    /// Whether it is a version by now. The values above are then those of the version.
    pub completed: bool,
}

/// A part of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// Its number.
    pub number: u32,
    /// Its blob. A part that is sent again has another.
    pub blob: BlobId,
    /// Log time at which it was stored, in microseconds since 1970.
    pub time: u64,
    /// Its bytes.
    pub size: u64,
    /// BLAKE3 of the stored bytes.
    pub hash: Hash,
    /// Its MD5.
    pub md5: [u8; 16],
    /// The checksum that the writer gave.
    pub checksum: Option<Checksum>,
    /// Random bytes that set its cipher stream apart from all others under the upload's key.
    pub salt: Option<[u8; 12]>,
}

/// The upload that a version was completed from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assembly {
    /// The upload.
    pub upload: UploadId,
    /// Its parts in the version.
    pub count: u32,
}

/// A page of the parts of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartsPage {
    /// The upload.
    pub upload: Upload,
    /// Parts by rising number; of a completed upload only those that the version has.
    pub parts: Vec<Part>,
    /// Whether more follow.
    pub truncated: bool,
}

/// The open uploads of a container that a listing asks for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UploadsQuery {
    /// Names that start with this.
    pub prefix: String,
    /// Fold names that have this behind the prefix into one entry.
    pub delimiter: String,
    /// Only names after this one; with `marker_upload`, also the later uploads of this name.
    pub marker: String,
    /// The upload of `marker` that the page before ended with.
    pub marker_upload: Option<UploadId>,
    /// Most entries wanted; the server may give fewer.
    pub limit: u32,
}

/// A page of open uploads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UploadsPage {
    /// In byte order of names; the oldest of each name first.
    pub items: Vec<ListedName<Upload>>,
    /// The markers of the next page, unless this is the last.
    pub next: Option<(String, Option<UploadId>)>,
}
