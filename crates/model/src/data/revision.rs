//! Revisions of an object, which are its versions and delete markers: their ids, and conditions on
//! them. The log holds these types, so variants are added at the end only.

use crate::{Precondition, Version};
use serde::{Deserialize, Serialize};

/// The protocol whose rules a request follows where S3 and Swift differ.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Rules {
    /// Also those of the native API. A covered null revision stays the null revision while versions
    /// are kept. When the current version is removed, the newest revision that is left is current.
    #[default]
    S3,
    /// A covered null revision gets its number as id. When the current version is removed, none is
    /// current. A version with a number does not expire: it ceases to be current.
    Swift,
}

/// The id of a revision, as clients of gateways see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VersionId {
    /// Of the null revision: it was written while versions were not kept, and the next such write
    /// replaces it. An object has one at most.
    Null,
    /// Of all others.
    Number(Version),
}

/// The revision of an object that a request names.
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
    /// The number, if one is named.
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

/// The revision that a read asks for.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Lookup {
    /// The revision. A delete marker is found by its id.
    pub which: Which,
    /// Finds only revisions that this protocol shows, as [`ListQuery::rules`](crate::ListQuery).
    pub rules: Option<Rules>,
    /// Finds a delete marker in place of the current version, which is *not found* otherwise.
    pub markers: bool,
}

impl From<Option<Version>> for Lookup {
    fn from(version: Option<Version>) -> Self {
        Self { which: version.into(), ..Self::default() }
    }
}

/// Most conditions of one request.
pub const MAX_CONDITIONS: usize = 16;

/// A condition that is checked when a change is applied: of the revision that is removed, described
/// or locked, otherwise of the current version. An expired version counts as absent.
///
/// The refusal is *not found* if the condition needs a version and there is none, otherwise
/// *precondition*.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// There is no version; a delete marker is none.
    Absent,
    /// There is a version. For a removal, a delete marker is one too.
    Present,
    /// The revision has this number.
    Version(Version),
    /// The version has this entity tag: that of its notes, else its MD5, else its BLAKE3.
    Etag(String),
    /// There is no version with this entity tag.
    NotEtag(String),
    /// The version was last modified in this second since 1970.
    Modified(u64),
    /// The content has this many bytes.
    Size(u64),
    /// The version ceases to be current, or else expires, in this second since 1970.
    EndsAt(u64),
    /// The revision is neither current nor the newest.
    Covered,
    /// A condition on the current version, whichever revision is named. Its refusal is always
    /// *precondition*.
    Latest(Precondition),
}

/// A revision in an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Its number.
    pub version: Version,
    /// Its id, as [`ObjectEntry::id`](crate::ObjectEntry).
    pub id: Option<VersionId>,
    /// Whether it is a delete marker.
    pub marker: bool,
}

/// The outcome of a request to remove an object or one of its revisions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// Whether the revision that was named existed; if none was named, a current version.
    pub found: bool,
    /// The revision that is gone for good.
    pub removed: Option<Revision>,
    /// The delete marker that was added.
    pub marker: Option<Revision>,
    /// The version that is current afterwards; never a delete marker.
    pub current: Option<Revision>,
}
