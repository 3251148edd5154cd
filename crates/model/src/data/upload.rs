//! Multipart uploads.

use crate::{
    BlobId, Checksum, Description, Hash, ListedName, Lock, ObjectName, PolicyName, Protection,
    UploadId, UserName, clock::period_start,
};
use serde::{Deserialize, Serialize};

/// The highest part number. Parts are numbered from 1.
pub const MAX_PARTS: u32 = 10_000;

/// A multipart upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Upload {
    /// Its id.
    pub id: UploadId,
    /// The name of the object.
    pub object: ObjectName,
    /// The date of its creation, in microseconds since 1970.
    pub created: u64,
    /// The user who created the upload, if known.
    pub initiator: Option<UserName>,
    /// The policy that its parts are written with.
    pub policy: PolicyName,
    /// The object's metadata. A checksum with an empty value specifies the checksum type of the parts.
    pub description: Description,
    /// The object's owner, ACL and encryption.
    pub protection: Protection,
    /// The lock of the object.
    pub lock: Lock,
    /// The number of stored parts.
    pub parts: u32,
    /// The total size of the stored parts, in bytes.
    pub bytes: u64,
    /// Whether the upload is completed. The fields above then describe the resulting version.
    pub completed: bool,
}

impl Upload {
    /// The time from which lifecycle rules count its age at `now`; see [`period_start`].
    pub fn age_start(&self, now: u64) -> u64 {
        // The id has the log time of the creation after the slot.
        let log_time = self.id.0[2..9].iter().fold(0, |time, byte| time << 8 | u64::from(*byte));
        period_start(self.created, log_time, now)
    }
}

/// A part of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    /// Its number.
    pub number: u32,
    /// Its blob. A part that is uploaded again gets a new blob.
    pub blob: BlobId,
    /// The date at which it was stored, in microseconds since 1970.
    pub time: u64,
    /// The size in bytes.
    pub size: u64,
    /// BLAKE3 of the stored bytes.
    pub hash: Hash,
    /// Its MD5.
    pub md5: [u8; 16],
    /// The checksum that the writer supplied.
    pub checksum: Option<Checksum>,
    /// Random bytes that make its keystream unique under the upload's key.
    pub salt: Option<[u8; 12]>,
}

/// The multipart upload that created a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assembly {
    /// The upload.
    pub upload: UploadId,
    /// The number of parts in the version.
    pub count: u32,
}

/// A page of the parts of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartsPage {
    /// The upload.
    pub upload: Upload,
    /// The parts in ascending order. For a completed upload, only the parts of the version.
    pub parts: Vec<Part>,
    /// Whether more parts follow.
    pub truncated: bool,
}

/// The parameters for listing a container's open multipart uploads.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UploadsQuery {
    /// Names that start with this.
    pub prefix: String,
    /// Names that contain this after the prefix are rolled up into a common prefix.
    pub delimiter: String,
    /// Only names after this one; with `marker_upload`, also the later uploads of this name.
    pub marker: String,
    /// The upload of `marker` with which the previous page ended.
    pub marker_upload: Option<UploadId>,
    /// Maximum number of entries; the server may return fewer.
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
