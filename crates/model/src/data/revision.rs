//! Ids of and conditions on an object's revisions. A revision is a version or a delete marker. The null revision is
//! S3's null version, which can also be a delete marker.
//!
//! The Raft log stores these types, so add variants only at the end.

use crate::{ObjectName, Version};
use serde::{Deserialize, Serialize};

/// The protocol whose rules a request follows where S3 and Swift differ.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rules {
    /// S3's rules, which the native API shares. While versions are kept, a superseded null revision stays the
    /// null revision. When the current version is removed, the newest remaining revision becomes current.
    #[default]
    S3,
    /// Swift's rules. A superseded null revision gets its version number as id. When the current version is removed, no
    /// version is current. A version with a numbered id does not expire, but becomes noncurrent.
    Swift,
}

/// The id of a revision, as clients of gateways see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VersionId {
    /// The null revision: it was written while versions were not kept, and the next such write replaces it.
    /// An object has at most one.
    Null,
    /// Any other revision.
    Number(Version),
}

/// Selects the revision that a request applies to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Which {
    /// The current version.
    #[default]
    Current,
    /// The null revision.
    Null,
    /// The revision with this number; the null revision has one too.
    Number(Version),
}

impl Which {
    /// The version number, if one is specified.
    pub fn number(self) -> Option<Version> {
        match self {
            Self::Number(version) => Some(version),
            Self::Current | Self::Null => None,
        }
    }
}

impl From<Option<Version>> for Which {
    fn from(version: Option<Version>) -> Self {
        version.map_or(Self::Current, Self::Number)
    }
}

/// Selects the revision that a read returns.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lookup {
    /// The revision to return. A delete marker is returned if it is selected by its id.
    pub which: Which,
    /// Finds only revisions that this protocol shows, as in [`ListQuery::rules`](crate::ListQuery).
    pub rules: Option<Rules>,
    /// Whether to return the delete marker that hides the current version. Otherwise the error is *not found*.
    pub markers: bool,
}

impl From<Option<Version>> for Lookup {
    fn from(version: Option<Version>) -> Self {
        Self { which: version.into(), ..Self::default() }
    }
}

/// Maximum number of conditions per request.
pub const MAX_CONDITIONS: usize = 16;

/// A condition on an object's latest version, for [`Condition::Latest`] and for the calls that take no other.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Precondition {
    /// No condition.
    #[default]
    None,
    /// No live object has this name. An expired object counts as absent.
    Absent,
    /// The latest version is this one.
    Version(Version),
    /// The latest version has this ETag, in hexadecimal.
    Etag(String),
}

/// A condition that is checked when a change is applied. It concerns the revision that is removed, updated
/// or locked, and otherwise the current version. An expired version counts as absent.
///
/// The error is *not found* if the condition needs a version and there is none, otherwise *precondition*.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// There is no version. A delete marker counts as none.
    Absent,
    /// There is a version. For a removal, a delete marker also counts.
    Present,
    /// The revision has this number.
    Version(Version),
    /// The version has this ETag: the one in its listing attributes, else its MD5, else its BLAKE3 hash.
    /// From feature level 13 on, the ETag that S3 shows for a version without an MD5 matches too.
    Etag(String),
    /// There is no version with this ETag.
    NotEtag(String),
    /// The version was last modified in this second since 1970.
    Modified(u64),
    /// The version has this size in bytes.
    Size(u64),
    /// The version becomes noncurrent, or else expires, in this second since 1970.
    EndsAt(u64),
    /// The revision exists, and is not current. Below feature level 15, it must not be the newest either.
    Covered,
    /// A condition on the current version, whichever revision is selected. Its error is always *precondition*.
    Latest(Precondition),
    /// As [`Self::Covered`], and the revision has not been current since it was listed (feature level 15).
    StillCovered {
        /// The date at which it last became current again, in microseconds since 1970, or 0 if it never did.
        last_return: u64,
    },
    /// The version's tags, ACL, metadata and expiry have not changed after this date, in microseconds since 1970
    /// (feature level 15).
    UnchangedSince(u64),
}

/// The source of a rename, as it was read: an object of the same container, which the commit of the new version deletes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MovedFrom {
    /// Its name.
    pub object: ObjectName,
    /// Its current version.
    pub version: Version,
    /// The date of that version's last modification, in microseconds since 1970.
    pub modified: u64,
}

/// A version or delete marker in a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Its number.
    pub version: Version,
    /// Its id, as in [`ObjectEntry::id`](crate::ObjectEntry).
    pub id: Option<VersionId>,
    /// Whether it is a delete marker.
    pub marker: bool,
}

/// The outcome of a request to remove an object or one of its revisions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// Whether the selected revision existed or, if none was selected, a current version.
    pub found: bool,
    /// The revision that was permanently removed.
    pub removed: Option<Revision>,
    /// The delete marker that was added.
    pub marker: Option<Revision>,
    /// The version that is current afterwards; never a delete marker.
    pub current: Option<Revision>,
}
