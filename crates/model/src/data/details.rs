//! Listings of versions with everything that replication transfers and compares.

use crate::{
    CurrentVersion, Description, Foreign, JobId, ObjectEntry, ObjectName, Protection, SmallBytes,
    Timeline, Version, VersionAttributes,
};
use serde::{Deserialize, Serialize};
use std::cmp::Ordering;

/// Maximum number of names in a [`DetailsQuery`], and of versions and of queued names in a [`DetailsPage`].
pub const MAX_DETAILS: usize = 1000;

/// A position in a listing of versions: names ascend, and the versions of a name descend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionPosition {
    /// The object's name.
    pub name: ObjectName,
    /// The version, which need not exist.
    pub version: Version,
}

impl VersionPosition {
    /// The last position of a name.
    pub fn end_of(name: ObjectName) -> Self {
        Self { name, version: Version(0) }
    }
}

impl Ord for VersionPosition {
    fn cmp(&self, other: &Self) -> Ordering {
        (&self.name, other.version).cmp(&(&other.name, self.version))
    }
}

impl PartialOrd for VersionPosition {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// A version or delete marker with all its attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionDetails {
    /// Its listing entry, without properties and tags. The size is that of the plaintext.
    pub entry: ObjectEntry,
    /// Whether it is the null version. Unlike the entry's id, this does not depend on the container's versioning.
    pub null: bool,
    /// The size with the bytes that encryption adds.
    pub stored_size: u64,
    /// Its metadata.
    pub description: Description,
    /// Its owner, ACL and data key.
    pub protection: Protection,
    /// Its attributes in a foreign store.
    pub foreign: Foreign,
    /// When it was current, and when it was last changed in place.
    pub timeline: Timeline,
    /// The stored bytes, if the query requested them and they are inline.
    pub data: Option<SmallBytes>,
}

impl VersionDetails {
    /// Its position in the listing.
    pub fn position(&self) -> VersionPosition {
        VersionPosition { name: self.entry.name.clone(), version: self.entry.version }
    }

    /// The attributes that give a replica the same version.
    pub fn attributes(&self) -> VersionAttributes {
        let ObjectEntry { version, created, modified, delete_at, lock, .. } = self.entry;
        VersionAttributes {
            version,
            null: self.null,
            created,
            modified,
            delete_at,
            description: self.description.clone(),
            protection: self.protection.clone(),
            lock,
            foreign: self.foreign.clone(),
        }
    }

    /// If it is current, the value that makes it current at a replica.
    pub fn current(&self) -> Option<CurrentVersion> {
        let ObjectEntry { version, current_since: since, current_until: until, .. } = self.entry;
        self.entry.latest.then_some(CurrentVersion::Version { version, since, until })
    }
}

/// The parameters for listing [`VersionDetails`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DetailsQuery {
    /// If set, the read fails unless this is the replica's session, or the holder of the source's unpaused job.
    pub job: Option<JobId>,
    /// Only these names, given in any order. If empty, all names.
    pub names: Vec<ObjectName>,
    /// Only positions after this one.
    pub after: Option<VersionPosition>,
    /// Only positions up to and including this one.
    pub through: Option<VersionPosition>,
    /// Maximum number of versions; 0 for [`MAX_DETAILS`]. The server may return fewer.
    pub limit: u32,
    /// Only the current version of each name, or the delete marker in its place.
    pub current: bool,
    /// Include the inline data of current versions.
    pub data: bool,
    /// Only this many of the newest versions of each of the `names`; 0 for all. Older servers return all.
    pub per_name: u32,
}

/// A page of [`VersionDetails`], read from one snapshot. A page before the last may be empty.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DetailsPage {
    /// The versions and delete markers, in the order of their positions.
    pub versions: Vec<VersionDetails>,
    /// The queued and failed names in the page's range, in order, also those without versions. If a job's query
    /// has names, only those that it must not send yet, because their objects' new names go first.
    pub queued: Vec<ObjectName>,
    /// The last position that the page covers, and `after` for the next page. `None` if the page covers all the rest.
    pub next: Option<VersionPosition>,
}
