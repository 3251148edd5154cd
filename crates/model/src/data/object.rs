//! Accounts, containers, objects, and listings of them.

use crate::{
    AccountName, Assembly, Checksum, ContainerId, ContainerLock, ContainerName, ContentId,
    Description, Documents, Encryption, Error, ErrorCause, Extent, Grant, Hash, JobId, Lock,
    Method, Notes, ObjectName, PolicyName, Properties, Rules, Tags, Version, VersionId, rejection,
};
use serde::{Deserialize, Serialize};

/// An account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// Its name.
    pub name: AccountName,
    /// The number of containers in the account's listing.
    pub containers: u64,
    /// The number of versions in all its containers, excluding delete markers. Like the totals below, it is based on
    /// the containers' last reports.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// The number of objects whose newest version is not a delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// The date of its creation, in microseconds since 1970.
    pub created: u64,
    /// User properties.
    pub properties: Properties,
    /// Whether an operator has suspended it.
    #[serde(default)]
    pub suspended: bool,
}

/// A container in its account's listing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ContainerEntry {
    /// Its name.
    pub name: ContainerName,
    /// The number of versions in the container, excluding delete markers.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// The number of objects whose newest version is not a delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// The date of its last change, in microseconds since 1970.
    pub modified: u64,
    /// The date of its creation. For a container of release 0.1, absent until the container changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub created: Option<u64>,
}

/// Whether a container rejects writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Frozen {
    /// Writes are accepted.
    #[default]
    No,
    /// Writes are rejected until a job finishes or its lease expires.
    Lease {
        /// The job that holds the lease.
        job: JobId,
        /// Raft log time at which the lease expires unless it is renewed, in microseconds since 1970.
        until: u64,
    },
    /// Writes are rejected until the container is thawed.
    Forever,
}

impl Frozen {
    /// Whether writes are rejected at Raft log time `now`.
    pub fn at(self, now: u64) -> bool {
        match self {
            Self::No => false,
            Self::Lease { until, .. } => until > now,
            Self::Forever => true,
        }
    }

    /// Whether `error` is a rejection because a container is frozen, either permanently or during a snapshot.
    pub fn refused(error: &Error) -> bool {
        error.is(ErrorCause::Frozen)
    }

    /// The error for a write at Raft log time `now`, if the container is frozen then.
    pub fn refusal(self, container: &ContainerName, now: u64) -> Option<Error> {
        match self {
            Self::Lease { .. } if self.at(now) => Some(rejection::frozen_for_snapshot(container)),
            Self::Forever => Some(rejection::frozen_until_thawed(container)),
            Self::Lease { .. } | Self::No => None,
        }
    }
}

/// How many versions of an object a container keeps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// No versioning, and an object that exists cannot be overwritten.
    Disabled,
    /// Versioning is off: an overwrite removes the previous version. Despite the name, this is not S3's *Suspended*,
    /// which is `Paused`.
    Suspended,
    /// Every version is kept: S3's *Enabled*.
    Unlimited,
    /// Every version is kept until a purge, which keeps the newest N (2 or more).
    Keep(u32),
    /// S3's *Suspended*: an overwrite or a delete removes the null version, which was written while versions were not
    /// kept. The other versions stay.
    Paused,
    /// The newest N versions are kept (1 to 100). An overwrite removes all older versions and delete markers
    /// that are not locked. A version that became current again counts as new from then on.
    Newest(u32),
}

impl Versioning {
    /// Versioning is off: a clearer name for [`Versioning::Suspended`], which is not S3's *Suspended*.
    pub const OFF: Self = Self::Suspended;

    /// OpenIO's number for the mode: 0, 1, below 0, or N. `Newest(n)` is also n. `Paused` is below 0, so that a purge
    /// by this number spares the existing versions.
    pub fn number(self) -> i64 {
        match self {
            Self::Disabled => 0,
            Self::Suspended => 1,
            Self::Unlimited | Self::Paused => -1,
            Self::Keep(n) | Self::Newest(n) => n.into(),
        }
    }

    /// Converts OpenIO's number.
    pub fn from_number(number: i64) -> Result<Self, Error> {
        Ok(match number {
            ..0 => Self::Unlimited,
            0 => Self::Disabled,
            1 => Self::Suspended,
            n => Self::Keep(u32::try_from(n).map_err(|_| {
                Error::invalid(format!("cannot keep {n} versions; the maximum is {}", u32::MAX))
            })?),
        })
    }

    /// Whether an overwrite keeps the previous version, and a delete adds a delete marker.
    pub fn keeps_versions(self) -> bool {
        matches!(self, Self::Unlimited | Self::Keep(_) | Self::Newest(_))
    }

    /// Whether gateways expose version ids: versions are kept now, or were kept before.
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
    /// Distinguishes this container from earlier ones of the same name. Commits specify it, so they fail if the
    /// container was re-created meanwhile.
    pub incarnation: u64,
    /// The date of its creation, in microseconds since 1970.
    pub created: u64,
    /// The date of its last change, in microseconds since 1970.
    pub modified: u64,
    /// The container's policy. `None` means the cluster's default.
    pub policy: Option<PolicyName>,
    /// How many versions it keeps.
    pub versioning: Versioning,
    /// The object lock configuration, if object lock is enabled.
    #[serde(default)]
    pub lock: Option<ContainerLock>,
    /// The quota in bytes that was set as such. [`Self::byte_limit`] also knows the property `quota-bytes`.
    pub quota: Option<u64>,
    /// The number of versions in the container, excluding delete markers.
    pub objects: u64,
    /// Bytes of all versions.
    pub bytes: u64,
    /// The number of objects whose newest version is not a delete marker.
    pub live_objects: u64,
    /// Bytes of those versions.
    pub live_bytes: u64,
    /// Bytes of the parts of open uploads. Quotas count them.
    #[serde(default)]
    pub uploading: u64,
    /// Its bucket configurations.
    #[serde(default, skip_serializing_if = "Documents::is_empty")]
    pub documents: Documents,
    /// Whether it rejects writes.
    pub frozen: Frozen,
    /// The source container, if this one is a snapshot.
    pub snapshot_of: Option<ContainerId>,
    /// User properties.
    pub properties: Properties,
}

/// The data of a version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Body {
    /// Nothing: the version is a delete marker.
    Marker,
    /// The extents in order; none for an empty object.
    Extents(Vec<Extent>),
}

/// A summary of an object version, for listings and HEAD requests.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectEntry {
    /// The object's name.
    pub name: ObjectName,
    /// Its version.
    pub version: Version,
    /// The version id that gateways expose. The null version has none in a container without version ids
    /// ([`Versioning::has_ids`]).
    #[serde(skip)]
    pub id: Option<VersionId>,
    /// Whether this is the object's current version, or the delete marker in its place.
    pub latest: bool,
    /// The date at which the version was explicitly made current, in microseconds since 1970. `None` if it is
    /// current only because it is the newest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_since: Option<u64>,
    /// When the version becomes noncurrent, in seconds since 1970. It is not deleted then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub current_until: Option<u64>,
    /// Whether it is a delete marker.
    pub marker: bool,
    /// Whether the version's data was discarded, so that only the metadata remains. Unrelated to draining a volume.
    pub drained: bool,
    /// The id of the version's data; zeros for a delete marker.
    pub content: ContentId,
    /// The size in bytes.
    pub size: u64,
    /// The BLAKE3 hash of the data, if known. It is unknown after an append, for example.
    pub hash: Option<Hash>,
    /// The MD5 of the data, if the writer requested it.
    #[serde(with = "md5_hex")]
    pub md5: Option<[u8; 16]>,
    /// The media type, followed by the listing attributes. [`Self::media_type`] omits them.
    pub mime_type: String,
    /// Listing attributes, set by a gateway.
    #[serde(default, skip_serializing_if = "Notes::is_empty")]
    pub notes: Notes,
    /// The checksum that the writer supplied.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<Checksum>,
    /// Its retention and legal hold.
    #[serde(default, skip_serializing_if = "Lock::is_empty")]
    pub lock: Lock,
    /// The owning account, if it differs from the container's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<AccountName>,
    /// The multipart upload that created it. Its ETag is then in `notes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parts: Option<Assembly>,
    /// The policy it was written with.
    pub policy: PolicyName,
    /// The date of the first commit of this version, in microseconds since 1970.
    pub created: u64,
    /// The date of the last change of its data or properties, in microseconds since 1970.
    pub modified: u64,
    /// The expiry time, in seconds since 1970. A delete marker has one only if it was added because the version below
    /// it expired, and not by a delete request.
    pub delete_at: Option<u64>,
    /// User properties, if the listing requested them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub properties: Option<Properties>,
    /// Tags, if the listing requested them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tags: Option<Tags>,
}

impl ObjectEntry {
    /// The media type that the writer supplied.
    pub fn media_type(&self) -> &str {
        self.mime_type.strip_suffix(&self.notes.to_string()).unwrap_or(&self.mime_type)
    }

    /// The size that users see. For a Swift manifest, that is the size of the data that it refers to.
    pub fn logical_size(&self) -> u64 {
        // A version pointer of release 0.1 is empty, and has the notes of its target before this parameter.
        if self.size == 0
            && let Some((target, _)) = self.mime_type.split_once(";swift_version=")
        {
            return Notes::split(target).1.bytes.unwrap_or(0);
        }
        self.notes.bytes.unwrap_or(self.size)
    }

    /// When the version expires, in seconds since 1970: at `delete_at`, unless a lock keeps it. Reads find it until the
    /// expiry worker has removed it, some seconds later.
    pub fn expires(&self) -> Option<u64> {
        self.lock.expiry(self.delete_at).filter(|_| !self.marker)
    }

    /// The ETag in hexadecimal: the MD5 if known, else the BLAKE3 hash.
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

/// The full record of an object version, as a locate request returns it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Object {
    /// The summary that listings show.
    #[serde(flatten)]
    pub entry: ObjectEntry,
    /// User properties and headers, as in [`Description::flat_properties`].
    pub properties: Properties,
    /// Its metadata.
    #[serde(skip)]
    pub description: Description,
    /// Its ACL, as in [`Protection::grants`](crate::Protection::grants).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grants: Option<Vec<Grant>>,
    /// The data key, if a gateway encrypted the object.
    #[serde(skip)]
    pub encryption: Option<Encryption>,
    /// How its data is encoded. `None` for a delete marker, an empty object, or one whose data was discarded.
    pub method: Option<Method>,
    /// The locations of its data.
    pub body: Body,
}

impl Object {
    /// The extents; none for a delete marker or an empty object.
    pub fn extents(&self) -> &[Extent] {
        match &self.body {
            Body::Extents(extents) => extents,
            Body::Marker => &[],
        }
    }
}

/// The parameters of a listing. Metadata nodes exchange them in postcard's encoding, so no field can be added.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListQuery {
    /// Names that start with this.
    pub prefix: String,
    /// Names that contain this after the prefix are rolled up into a common prefix.
    pub delimiter: String,
    /// Only names after this one (before it in reverse), exclusive. With `marker_version`, also the versions of this
    /// name that follow that version.
    pub marker: String,
    /// The version of `marker` with which the previous page ended.
    pub marker_version: Option<Version>,
    /// Only names before this one (after it in reverse), exclusive.
    pub end_marker: String,
    /// Maximum number of entries; the server may return fewer.
    pub limit: u32,
    /// List every version and delete marker, not only the current versions.
    pub versions: bool,
    /// Only names whose newest version is a delete marker.
    pub deleted: bool,
    /// Also list names whose newest version is a delete marker.
    pub with_deleted: bool,
    /// Include the user properties of objects.
    pub properties: bool,
    /// Include the tags of objects.
    pub tags: bool,
    /// List only the entries that this protocol shows. Swift hides delete markers that were added when a version
    /// expired. Both protocols hide the empty versions with which the gateway of release 0.1 pointed to the current
    /// version, and show their target as current.
    pub rules: Option<Rules>,
    /// The same entries in the reverse order: the last name first, and of each name the oldest
    /// version.
    pub reverse: bool,
}

/// A listing item: an entry or a common prefix.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ListedName<T> {
    /// An entry.
    Entry(T),
    /// Names that share this prefix, which ends in the delimiter.
    Prefix(String),
}

impl<T> ListedName<T> {
    /// The entry; `None` for a common prefix.
    pub fn entry(self) -> Option<T> {
        match self {
            Self::Entry(entry) => Some(entry),
            Self::Prefix(_) => None,
        }
    }
}

/// A page of a listing. A page before the last may be empty if the server skipped many unlisted entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing<T> {
    /// Entries and prefixes in byte order of names, versions newest first; or in reverse.
    pub items: Vec<ListedName<T>>,
    /// The marker and version of the next page, unless this is the last.
    pub next: Option<(String, Option<Version>)>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ErrorKind, Subject};

    #[test]
    fn frozen_errors_are_distinguished_from_other_errors() {
        let container: ContainerName = "c".parse().unwrap();
        let lease = Frozen::Lease { job: JobId([1; 16]), until: 2 };
        for frozen in [Frozen::Forever, lease] {
            assert!(Frozen::refused(&frozen.refusal(&container, 1).unwrap()));
        }
        let not_empty = "container is frozen until somebody thaws it is not empty: 1 versions";
        let not_empty = Error::new(ErrorKind::Conflict, Subject::Container, not_empty);
        assert!(!Frozen::refused(&not_empty));
        assert!(!Frozen::refused(&Error::unavailable("no response")));
    }
}
