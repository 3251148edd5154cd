//! Changes of a replica's objects, and the data that goes with them.

use crate::entry::{Cipher, Current, Entry, EntryKind};
use model::{
    Checksum, CurrentVersion, Encryption, Error, Hash, KeyHolder, MAX_PARTS, ObjectName, Part,
    SmallBytes, UploadId, Version,
};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Maximum number of versions that one change removes.
pub const MAX_REMOVALS: usize = 1000;

/// An atomic change of one object. Repeating it has no further effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub name: ObjectName,
    /// The versions to remove. If the current version is among them, no other takes its place.
    pub remove: Vec<Version>,
    /// What happens after the removals.
    pub action: Action,
}

/// What a change does besides removals. An entry becomes current only if it says so.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Nothing.
    None,
    /// Sets the attributes of an existing entry, and keeps its data.
    Update(Entry),
    /// Writes an entry, in place of any with the same number.
    Write(Entry),
    /// Leaves the object without a current version.
    ClearCurrent,
}

impl Change {
    /// Writes an entry.
    pub fn write(entry: Entry) -> Self {
        Self { name: entry.name.clone(), remove: Vec::new(), action: Action::Write(entry) }
    }

    /// Sets the attributes of an entry.
    pub fn update(entry: Entry) -> Self {
        Self { name: entry.name.clone(), remove: Vec::new(), action: Action::Update(entry) }
    }

    /// Removes up to [`MAX_REMOVALS`] versions.
    pub fn remove(name: ObjectName, versions: Vec<Version>) -> Self {
        Self { name, remove: versions, action: Action::None }
    }

    /// The entry that is written or updated.
    pub fn entry(&self) -> Option<&Entry> {
        match &self.action {
            Action::Update(entry) | Action::Write(entry) => Some(entry),
            Action::None | Action::ClearCurrent => None,
        }
    }

    /// The entry whose data must be sent with the change.
    pub fn needs_data(&self) -> Option<&Entry> {
        self.entry().filter(|entry| matches!(self.action, Action::Write(_)) && entry.has_data())
    }

    /// The current version after the change.
    pub fn current(&self) -> CurrentVersion {
        match self.entry() {
            Some(&Entry { version, current: Some(Current { since, until }), .. }) => {
                CurrentVersion::Version { version, since, until }
            }
            _ if self.action == Action::ClearCurrent => CurrentVersion::None,
            _ => CurrentVersion::Unchanged,
        }
    }

    /// Whether the change sets the current version. If it fails, the object's later changes must not be applied: they
    /// may remove the only version that the replica can serve.
    pub fn sets_current(&self) -> bool {
        self.current() != CurrentVersion::Unchanged
    }

    /// Rejects a change that contradicts itself or exceeds a limit.
    pub fn check(&self) -> Result<(), Error> {
        let fault = match self.entry() {
            _ if self.remove.len() > MAX_REMOVALS => "removes too many versions",
            None => return Ok(()),
            Some(entry) if entry.name != self.name => "has the entry of another object",
            Some(entry) if entry.version == Version(0) => "has the version number 0",
            Some(Entry { kind: EntryKind::Parts(count), .. })
                if !(1..=MAX_PARTS).contains(count) =>
            {
                "has an invalid number of parts"
            }
            Some(entry) => return entry.description.check(),
        };
        Err(Error::invalid(format!("the change {fault}")))
    }
}

/// The data of a change in a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Data {
    /// The change needs no data.
    None,
    /// Up to [`MAX_INLINE_BYTES`](crate::MAX_INLINE_BYTES) for a version without parts, which may be empty.
    Inline(Encoding, SmallBytes),
    /// All parts of an upload.
    Parts(UploadId),
}

/// The form in which data is sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Encoding {
    /// Plaintext from a foreign store. The replica computes the hashes, checks the MD5 if one is given, and encrypts
    /// if the entry has [`Cipher::MANAGED`]: with its default KMS key, or else with SSE-S3.
    Import,
    /// The bytes as the source stores them, with the key if they are encrypted.
    Stored(Option<TransferKey>),
}

impl Encoding {
    /// The number of bytes that are sent for a version without parts.
    pub fn length(&self, entry: &Entry) -> u64 {
        if *self == Self::Import { entry.size } else { entry.stored_size() }
    }

    /// Rejects a key that does not suit the entry. In particular, no sender may supply a key that is sealed under one of
    /// the replica's keys.
    pub fn check(&self, entry: &Entry) -> Result<(), Error> {
        let suits = match (self, entry.cipher) {
            (Self::Import | Self::Stored(None), None) | (Self::Import, Some(Cipher::MANAGED)) => {
                true
            }
            (Self::Stored(Some(TransferKey::Managed { .. })), Some(cipher)) => {
                cipher.by == KeyHolder::Cluster
            }
            (Self::Stored(Some(TransferKey::Kms { .. })), Some(Cipher::MANAGED)) => true,
            (Self::Stored(Some(TransferKey::Customer(sealed))), Some(cipher)) => {
                cipher == Cipher::of(sealed)
                    && cipher.by == KeyHolder::Customer
                    && cipher::KeyId::of(sealed).account().is_none()
            }
            _ => false,
        };
        if suits {
            Ok(())
        } else {
            Err(Error::invalid("the key does not suit the entry's encryption"))
        }
    }
}

/// The data key of an encrypted version. `Debug` hides it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransferKey {
    /// SSE-C: the key stays sealed under the customer's key.
    Customer(Encryption),
    /// SSE-S3 or SSE-KMS: the replica seals the key again.
    Managed {
        /// The secret bytes.
        key: [u8; 32],
        /// Whether the source uses a KMS key. The replica then uses its default KMS key, if it has one.
        is_kms: bool,
    },
    /// SSE-KMS: the replica seals the key under one of its KMS keys, or rejects the version.
    Kms {
        /// The secret bytes.
        key: [u8; 32],
        /// The name of the source's KMS key. The replica uses its key of that name, unless it has chosen its own default.
        name: String,
        /// The source's default KMS key, by which the replica recognizes a default that it has only inherited.
        source_default: Option<String>,
    },
}

impl fmt::Debug for TransferKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TransferKey")
    }
}

/// A part of a multipart version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartInfo {
    pub number: u32,
    /// The size of the plaintext, in bytes.
    pub size: u64,
    /// The MD5 of the plaintext. Only an import may omit it.
    pub md5: Option<[u8; 16]>,
    /// The BLAKE3 of the stored bytes. With [`Cipher::MANAGED`] it differs between the sites.
    pub hash: Option<Hash>,
    /// The checksum that the writer supplied.
    pub checksum: Option<Checksum>,
    /// The salt of an encrypted part.
    pub salt: Option<[u8; 12]>,
}

impl From<&Part> for PartInfo {
    fn from(part: &Part) -> Self {
        let Part { number, size, md5, hash, salt, .. } = *part;
        Self {
            number,
            size,
            md5: Some(md5),
            hash: Some(hash),
            checksum: part.checksum.clone(),
            salt,
        }
    }
}

/// The unfinished transfer of a multipart version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenUpload {
    /// The upload at the replica.
    pub id: UploadId,
    /// Whether the parts are sent as [`Encoding::Import`].
    pub is_import: bool,
    /// The parts that need not be sent again, in ascending order.
    pub parts: Vec<PartInfo>,
}
