//! Accounts, containers, objects, and listings of them.

use crate::{
    AccountName, Assembly, Checksum, ContainerId, ContainerLock, ContainerName, ContentId,
    Description, Documents, Encryption, Error, ErrorKind, Extent, Grant, Hash, JobId, Lock, Method,
    Notes, ObjectName, PolicyName, Rules, Subject, Tags, Version, VersionId,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// User-defined keys and values.
pub type Properties = BTreeMap<String, String>;

/// An account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Its name.
    pub name: AccountName,
    /// Containers listed in it.
    pub containers: u64,
    /// Versions in all its containers, delete markers not counted, as last reported by them: as
    /// the sums below.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// Names whose newest version is no delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// Log time of its creation, in microseconds since 1970.
    pub created: u64,
    /// User properties.
    pub properties: Properties,
}

/// A container in its account's listing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerEntry {
    /// Its name.
    pub name: ContainerName,
    /// Versions in it, delete markers not counted.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// Names whose newest version is no delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// Log time of its last change, in microseconds since 1970.
    pub modified: u64,
    /// Log time of its creation. Absent until a container of an earlier release has changed again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
}

/// How refusals by a container that is frozen for good end: of a write, and of a snapshot. They
/// are recorded with the requests they answer, so their words stay.
const FROZEN_FOR_GOOD: [&str; 2] = ["is frozen until somebody thaws it", "is frozen for good"];

/// Whether a container takes no writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Frozen {
    /// It takes them.
    #[default]
    No,
    /// It takes none until a job is done with it, or its lease is over.
    Lease {
        /// The job that holds the lease.
        job: JobId,
        /// Log time at which the lease ends unless it is renewed, in microseconds since 1970.
        until: u64,
    },
    /// It takes none until somebody thaws it.
    Forever,
}

impl Frozen {
    /// Whether writes are refused at a log time.
    pub fn at(self, now: u64) -> bool {
        match self {
            Self::No => false,
            Self::Lease { until, .. } => until > now,
            Self::Forever => true,
        }
    }

    /// Whether a container refused something because it is frozen: for good, or while a snapshot
    /// is made.
    pub fn refused(error: &Error) -> bool {
        error.subject == Subject::Container
            && match error.kind {
                ErrorKind::Unavailable => true,
                ErrorKind::Conflict => {
                    FROZEN_FOR_GOOD.iter().any(|end| error.message.ends_with(end))
                }
                _ => false,
            }
    }

    /// How a write to a container is refused at a log time, if it is.
    pub fn refusal(self, container: &ContainerName, now: u64) -> Option<Error> {
        let refuse = |kind, message| Some(Error::new(kind, Subject::Container, message));
        match self {
            Self::Lease { .. } if self.at(now) => refuse(
                ErrorKind::Unavailable,
                format!("container {container} is frozen while a snapshot of it is made"),
            ),
            Self::Forever => refuse(
                ErrorKind::Conflict,
                format!("container {container} is frozen until somebody thaws it"),
            ),
            Self::Lease { .. } | Self::No => None,
        }
    }
}

/// How many versions of an object a container keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// An object that exists cannot be overwritten.
    Disabled,
    /// An overwrite removes the version before it: one version of each object.
    Suspended,
    /// Every version is kept.
    Unlimited,
    /// Every version is kept until a purge keeps the newest so many (2 or more).
    Keep(u32),
    /// Kept versions stay. An overwrite replaces only the null version: the one that was written
    /// while versions were not kept.
    Paused,
    /// The newest so many versions are kept (1 to 100): an overwrite removes all older revisions
    /// that are not locked.
    Newest(u32),
}

impl Versioning {
    /// OpenIO's number for it: 0, 1, below 0, or N. `Newest(n)` is n too. `Paused` is below 0, so
    /// that a purge by this number spares the versions that were kept.
    pub fn number(self) -> i64 {
        match self {
            Self::Disabled => 0,
            Self::Suspended => 1,
            Self::Unlimited | Self::Paused => -1,
            Self::Keep(n) | Self::Newest(n) => n.into(),
        }
    }

    /// From OpenIO's number.
    pub fn from_number(number: i64) -> Result<Self, Error> {
        Ok(match number {
            ..0 => Self::Unlimited,
            0 => Self::Disabled,
            1 => Self::Suspended,
            n => Self::Keep(u32::try_from(n).map_err(|_| {
                Error::invalid(format!("cannot keep {n} versions; the most is {}", u32::MAX))
            })?),
        })
    }

    /// Whether an overwrite keeps the version before it and a delete leaves a marker.
    pub fn keeps_versions(self) -> bool {
        matches!(self, Self::Unlimited | Self::Keep(_) | Self::Newest(_))
    }

    /// Whether clients of gateways are told ids of versions: these are kept, or were.
    pub fn has_ids(self) -> bool {
        self.keeps_versions() || self == Self::Paused
    }
}

/// A container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// Its id.
    pub id: ContainerId,
    /// The account it is in.
    pub account: AccountName,
    /// Its name.
    pub name: ContainerName,
    /// Which of the containers that ever had this name it is: commits name it.
    pub incarnation: u64,
    /// Log time of its creation, in microseconds since 1970.
    pub created: u64,
    /// Log time of its last change, in microseconds since 1970.
    pub modified: u64,
    /// Its own policy; the cluster's default otherwise.
    pub policy: Option<PolicyName>,
    /// How many versions it keeps.
    pub versioning: Versioning,
    /// Its object lock, if that is on.
    #[serde(default)]
    pub lock: Option<ContainerLock>,
    /// Most bytes it may hold.
    pub quota: Option<u64>,
    /// Versions stored, delete markers not counted.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// Names whose newest version is no delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// Bytes of the parts of open uploads. Quotas count them.
    #[serde(default)]
    pub uploading: u64,
    /// Its documents.
    #[serde(default, skip_serializing_if = "Documents::is_empty")]
    pub documents: Documents,
    /// Whether it takes no writes.
    pub frozen: Frozen,
    /// The container it is a snapshot of.
    pub snapshot_of: Option<ContainerId>,
    /// User properties.
    pub properties: Properties,
}

/// What a version's bytes are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Nothing: the version is a delete marker.
    Marker,
    /// Extents, in the order of the content; none for an empty content.
    Extents(Vec<Extent>),
}

/// A version of an object, in listings and heads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectEntry {
    /// The object's name.
    pub name: ObjectName,
    /// Its version.
    pub version: Version,
    /// Its id for clients of gateways. The null revision has none in a container that has no ids
    /// ([`Versioning::has_ids`]).
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// Whether it is the current version of its name, or the delete marker in its place.
    pub latest: bool,
    /// Log time at which it was made current, in microseconds since 1970, unless it is current just
    /// because it is the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_since: Option<u64>,
    /// When it ceases to be current, in seconds since 1970. It stays as a version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_until: Option<u64>,
    /// Whether it is a delete marker.
    pub marker: bool,
    /// Whether its content was drained: the metadata is all that is left.
    pub drained: bool,
    /// The id of its content; zeros for a delete marker.
    pub content: ContentId,
    /// Bytes of content.
    pub size: u64,
    /// BLAKE3 of the content; absent where it is not known (after an append, say).
    pub hash: Option<Hash>,
    /// MD5 of the content, where the writer asked for it.
    #[serde(with = "md5_hex")]
    pub md5: Option<[u8; 16]>,
    /// The media type with the notes behind it; [`Self::media_type`] has it alone.
    pub mime_type: String,
    /// A gateway's notes.
    #[serde(default, skip_serializing_if = "Notes::is_empty")]
    pub notes: Notes,
    /// The checksum that the writer gave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<Checksum>,
    /// Its retention and legal hold.
    #[serde(default, skip_serializing_if = "Lock::is_empty")]
    pub lock: Lock,
    /// The account that owns it, unless that is the container's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<AccountName>,
    /// The upload that it was completed from. Its entity tag is then in the notes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts: Option<Assembly>,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// Log time of the first commit of this version, in microseconds since 1970.
    pub created: u64,
    /// Log time of the last change of its data or properties, in microseconds since 1970.
    pub modified: u64,
    /// When the version goes by itself, in seconds since 1970. Of a delete marker: since when what
    /// it covers is over, unless somebody deleted that.
    pub delete_at: Option<u64>,
    /// User properties, in listings that asked for them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub properties: Option<Properties>,
    /// Tags, in listings that asked for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<Tags>,
}

impl ObjectEntry {
    /// The media type that the writer gave.
    pub fn media_type(&self) -> &str {
        self.mime_type.strip_suffix(&self.notes.to_string()).unwrap_or(&self.mime_type)
    }

    /// When the version expires, in seconds since 1970: at `delete_at`, unless a lock keeps it.
    /// Reads find it until the store has removed it, some seconds later.
    pub fn expires(&self) -> Option<u64> {
        self.lock.expiry(self.delete_at).filter(|_| !self.marker)
    }

    /// The entity tag in hexadecimal: MD5 where there is one, else BLAKE3.
    pub fn etag(&self) -> Option<String> {
        match (&self.md5, &self.hash) {
            (Some(md5), _) => Some(hex::encode(md5)),
            (None, Some(hash)) => Some(hash.to_string()),
            (None, None) => None,
        }
    }
}

mod md5_hex {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

    pub fn serialize<S: Serializer>(v: &Option<[u8; 16]>, s: S) -> Result<S::Ok, S::Error> {
        if s.is_human_readable() { v.map(hex::encode).serialize(s) } else { v.serialize(s) }
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(d: D) -> Result<Option<[u8; 16]>, D::Error> {
        if !d.is_human_readable() {
            return Deserialize::deserialize(d);
        }
        let text: Option<String> = Deserialize::deserialize(d)?;
        text.map(|t| {
            let mut bytes = [0; 16];
            hex::decode_to_slice(&t, &mut bytes).map_err(de::Error::custom)?;
            Ok(bytes)
        })
        .transpose()
    }
}

/// A version of an object, whole: what a locate answers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// What listings show of it.
    #[serde(flatten)]
    pub entry: ObjectEntry,
    /// User properties, with the headers among them ([`Description::flat_properties`]).
    pub properties: Properties,
    /// Its description.
    #[serde(skip)]
    pub description: Description,
    /// Its access list, as [`Protection::grants`](crate::Protection::grants).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grants: Option<Vec<Grant>>,
    /// The key of its content, if a gateway encrypted that.
    #[serde(skip)]
    pub encryption: Option<Encryption>,
    /// How its content is encoded; `None` where there is none: of a delete marker, an empty object
    /// and a drained one.
    pub method: Option<Method>,
    /// Where its bytes are.
    pub body: Body,
}

impl Object {
    /// Its extents; none for a delete marker or an empty content.
    pub fn extents(&self) -> &[Extent] {
        match &self.body {
            Body::Extents(extents) => extents,
            Body::Marker => &[],
        }
    }
}

/// What must hold of an object when a command is applied.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Precondition {
    /// Nothing.
    #[default]
    None,
    /// No live object has the name; one that is to go by now is none.
    Absent,
    /// The latest version is this one.
    Version(Version),
    /// The latest version's entity tag is this one, in hexadecimal.
    Etag(String),
}

/// Which part of a listing is wanted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListQuery {
    /// Names that start with this.
    pub prefix: String,
    /// Fold names that have this behind the prefix into one entry.
    pub delimiter: String,
    /// Only names after this one (before it in reverse), exclusive; with `marker_version`, also
    /// what follows that version of this name.
    pub marker: String,
    /// The version of `marker` that the page before ended with.
    pub marker_version: Option<Version>,
    /// Only names before this one (after it in reverse), exclusive.
    pub end_marker: String,
    /// Most entries wanted; the server may give fewer.
    pub limit: u32,
    /// Every version and marker, not only the newest live ones.
    pub versions: bool,
    /// Only names whose newest version is a delete marker.
    pub deleted: bool,
    /// Names whose newest version is a delete marker too, beside the live ones.
    pub with_deleted: bool,
    /// User properties with the entries (of objects).
    pub properties: bool,
    /// Tags with the entries (of objects).
    pub tags: bool,
    /// Only revisions that this protocol shows. Swift shows no delete markers that cover an expired
    /// version. Neither shows the empty versions by which the gateway of the first release named the
    /// current version: that version is current in their place.
    pub rules: Option<Rules>,
    /// The same entries in the reverse order: the last name first, and of each name the oldest
    /// version.
    pub reverse: bool,
}

/// An entry of a listing: something, or what a delimiter folded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListedName<T> {
    /// An entry.
    Entry(T),
    /// Names that share this prefix, which ends in the delimiter.
    Prefix(String),
}

impl<T> ListedName<T> {
    /// The entry; `None` for what a delimiter folded.
    pub fn entry(self) -> Option<T> {
        match self {
            Self::Entry(entry) => Some(entry),
            Self::Prefix(_) => None,
        }
    }
}

/// A page of a listing. What a server gives may be empty before the end, where it read through
/// much that is not listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing<T> {
    /// Entries and prefixes in byte order of names, versions newest first; or in reverse.
    pub items: Vec<ListedName<T>>,
    /// Where the next page starts, unless this is the last: marker and its version.
    pub next: Option<(String, Option<Version>)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_by_a_frozen_container_is_told_from_others() {
        let container: ContainerName = "c".parse().unwrap();
        let lease = Frozen::Lease { job: JobId([1; 16]), until: 2 };
        for frozen in [Frozen::Forever, lease] {
            assert!(Frozen::refused(&frozen.refusal(&container, 1).unwrap()));
        }
        let not_empty = "container is frozen until somebody thaws it is not empty: 1 versions";
        let not_empty = Error::new(ErrorKind::Conflict, Subject::Container, not_empty);
        assert!(!Frozen::refused(&not_empty));
        assert!(!Frozen::refused(&Error::unavailable("no answer")));
    }
}
