//! A version or delete marker, with the attributes that a source and its replica share.

use cipher::Format;
use model::{
    AccountName, ContentId, Description, Encryption, Foreign, Grant, Hash, KeyHolder, Lock,
    ObjectName, Protection, Version, VersionAttributes, VersionDetails, VersionPosition,
};
use serde::{Deserialize, Serialize};

/// A version or delete marker, without its storage policy, the location of its data, and its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub name: ObjectName,
    /// The version number.
    pub version: Version,
    /// Whether this is the null version.
    pub is_null: bool,
    /// Set for the current version, or the delete marker in its place.
    pub current: Option<Current>,
    /// The form of the data.
    pub kind: EntryKind,
    /// The id of the data. For a write with zeros, the replica chooses one.
    pub content: ContentId,
    /// The size of the plaintext, in bytes.
    pub size: u64,
    /// The BLAKE3 of the stored bytes, if known.
    pub hash: Option<Hash>,
    /// The MD5 of the plaintext, if known.
    pub md5: Option<[u8; 16]>,
    /// How the data is encrypted.
    pub cipher: Option<Cipher>,
    /// The time of creation, in microseconds since 1970.
    pub created: u64,
    /// The time of the last change, in microseconds since 1970.
    pub modified: u64,
    /// The expiry, in seconds since 1970.
    pub delete_at: Option<u64>,
    /// The metadata and tags. A multipart version has its ETag in the notes.
    pub description: Description,
    /// The owning account, if it differs from the bucket's.
    pub owner: Option<AccountName>,
    /// The ACL.
    pub grants: Option<Vec<Grant>>,
    /// The retention and legal hold.
    pub lock: Lock,
    /// The version id in the store from which the version was imported.
    pub foreign_id: Option<String>,
    /// The ETag in that store.
    pub foreign_etag: Option<String>,
}

/// The period in which a version is current. The default suits the newest version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Current {
    /// When the version was explicitly made current, in microseconds since 1970.
    pub since: Option<u64>,
    /// When the version becomes noncurrent, in seconds since 1970.
    pub until: Option<u64>,
}

/// The form of an entry's data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum EntryKind {
    /// A delete marker.
    Marker,
    /// A version whose data was discarded.
    Drained,
    /// A version without parts.
    Whole,
    /// A multipart version with this number of parts.
    Parts(u32),
}

/// How data is encrypted. SSE-S3 and SSE-KMS are alike here, because each site has its own keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cipher {
    /// The holder of the wrapping key.
    pub by: KeyHolder,
    /// Whether the format is AES-GCM, and not the legacy format.
    pub authenticated: bool,
}

impl Cipher {
    /// SSE-S3 or SSE-KMS with AES-GCM. Such data starts with a sealed key that differs between the sites.
    pub const MANAGED: Self = Self { by: KeyHolder::Cluster, authenticated: true };

    /// The cipher that a sealed key belongs to.
    pub fn of(sealed: &Encryption) -> Self {
        Self { by: sealed.by, authenticated: Format::of(sealed) == Format::Authenticated }
    }

    /// The stored size of an object or part with `size` bytes of plaintext.
    pub fn stored_size(cipher: Option<Self>, size: u64) -> u64 {
        match cipher {
            Some(Self { authenticated: true, .. }) => cipher::stored_size(size),
            _ => size,
        }
    }
}

/// Entries in the order of their positions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The entries; at least one if the page is truncated.
    pub entries: Vec<Entry>,
    /// Whether more entries may follow.
    pub truncated: bool,
}

impl Entry {
    /// A noncurrent entry whose other attributes are empty.
    pub fn new(name: ObjectName, version: Version, kind: EntryKind, created: u64) -> Self {
        Self {
            name,
            version,
            is_null: false,
            current: None,
            kind,
            content: ContentId([0; ContentId::LEN]),
            size: 0,
            hash: None,
            md5: None,
            cipher: None,
            created,
            modified: created,
            delete_at: None,
            description: Description::default(),
            owner: None,
            grants: None,
            lock: Lock::default(),
            foreign_id: None,
            foreign_etag: None,
        }
    }

    /// The position in a listing.
    pub fn position(&self) -> VersionPosition {
        VersionPosition { name: self.name.clone(), version: self.version }
    }

    /// The ETag of a multipart version or a manifest, else the MD5 in hexadecimal.
    pub fn etag(&self) -> Option<String> {
        self.description.notes.etag.clone().or_else(|| self.md5.map(hex::encode))
    }

    /// Whether the entry has data, which may be empty.
    pub fn has_data(&self) -> bool {
        matches!(self.kind, EntryKind::Whole | EntryKind::Parts(_))
    }

    /// The stored size of a version without parts.
    pub fn stored_size(&self) -> u64 {
        Cipher::stored_size(self.cipher, self.size)
    }

    /// The attributes that a replica stores, with the data key as the replica sealed it.
    pub fn attributes(&self, encryption: Option<Encryption>) -> VersionAttributes {
        let Self { version, created, modified, delete_at, lock, .. } = *self;
        VersionAttributes {
            version,
            null: self.is_null,
            created,
            modified,
            delete_at,
            description: self.description.clone(),
            protection: Protection {
                owner: self.owner.clone(),
                grants: self.grants.clone(),
                encryption,
            },
            lock,
            foreign: Foreign { id: self.foreign_id.clone(), etag: self.foreign_etag.clone() },
        }
    }

    /// Whether two entries are equal in everything that the digest covers.
    pub fn matches(&self, other: &Self) -> bool {
        self.compared() == other.compared()
    }

    /// The entry without the values that may differ between the sites.
    pub(crate) fn compared(&self) -> Self {
        let current = self.current.map(|current| Current { since: None, ..current });
        Self { current, hash: self.compared_hash(), ..self.clone() }
    }

    fn compared_hash(&self) -> Option<Hash> {
        self.hash.filter(|_| self.cipher != Some(Cipher::MANAGED))
    }

    /// The values that tell whether the data of a version has changed.
    pub(crate) fn data_identity(&self) -> impl PartialEq + Serialize + '_ {
        let etag = matches!(self.kind, EntryKind::Parts(_)).then_some(&self.description.notes.etag);
        // A truncation and an append can change the bytes, and leave the size and the content id. They drop the hash.
        let modified =
            (self.kind == EntryKind::Whole && self.hash.is_none()).then_some(self.modified);
        (
            self.kind,
            self.content,
            self.size,
            self.compared_hash(),
            self.md5,
            self.cipher,
            etag,
            modified,
        )
    }
}

impl From<&VersionDetails> for Entry {
    fn from(
        VersionDetails { entry, null, description, protection, foreign, .. }: &VersionDetails,
    ) -> Self {
        let marker = Self {
            is_null: *null,
            current: entry
                .latest
                .then_some(Current { since: entry.current_since, until: entry.current_until }),
            modified: entry.modified,
            delete_at: entry.delete_at,
            foreign_id: foreign.id.clone(),
            foreign_etag: foreign.etag.clone(),
            ..Self::new(entry.name.clone(), entry.version, EntryKind::Marker, entry.created)
        };
        let kind = match entry.parts {
            _ if entry.marker => return marker,
            _ if entry.drained => EntryKind::Drained,
            Some(parts) => EntryKind::Parts(parts.count),
            None => EntryKind::Whole,
        };
        Self {
            kind,
            content: entry.content,
            size: entry.size,
            hash: entry.hash,
            md5: entry.md5,
            cipher: protection.encryption.as_ref().filter(|_| !entry.drained).map(Cipher::of),
            description: description.clone(),
            owner: protection.owner.clone(),
            grants: protection.grants.clone(),
            lock: entry.lock,
            ..marker
        }
    }
}
