//! Wrapping keys, data keys and stream keys. None implements `Debug`, so none reaches a log.

use crate::layout::{Format, HEADER_BYTES};
use aes_kw::{KeyInit, KwAes256};
use model::{Encryption, KeyHolder, Sealed};
use ring::aead::{Aad, Algorithm, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};

/// The start of a sealed key of the authenticated format. A legacy key starts with random bytes.
const MAGIC: &[u8] = b"CAIRNGC1";

/// Bytes of the magic number and the key id.
const PREFIX_BYTES: usize = 20;
const SEALED_BYTES: usize = 60;

const LEGACY_CONTEXT: &[u8] = b"cairn data key";
const WRAPPING_CONTEXT: &str = "cairn wrapping key v1";
const STREAM_CONTEXT: &str = "cairn stream key v1";

/// Whether an object is encrypted in the authenticated format.
pub fn is_authenticated(encryption: Option<&Encryption>) -> bool {
    encryption.is_some_and(|encryption| Format::of(encryption) == Format::Authenticated)
}

impl Format {
    /// The format of the data that a sealed key belongs to.
    pub fn of(Encryption { key, .. }: &Encryption) -> Self {
        match key.0.len() == SEALED_BYTES && key.0.starts_with(MAGIC) {
            true => Self::Authenticated,
            false => Self::Legacy,
        }
    }
}

/// Returns the sealed key and the salt at the start of stored data; `None` unless the format is authenticated.
pub fn parse_header(stored: &[u8]) -> Option<(Encryption, [u8; 12])> {
    let (sealed, salt) = stored.get(..HEADER_BYTES)?.split_last_chunk()?;
    let mut encryption = Encryption { by: KeyHolder::Cluster, key: Sealed(sealed.to_vec()) };
    encryption.by = KeyId::of(&encryption).holder();
    is_authenticated(Some(&encryption)).then_some((encryption, *salt))
}

/// Identifies the key that seals a data key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum KeyId {
    /// The master key or a customer's key, for the format that is written below feature level 12.
    Legacy(KeyHolder),
    /// A customer's key (SSE-C).
    Customer,
    /// The key of the account with this number (SSE-S3).
    Account(u64),
    /// A version of a KMS key (SSE-KMS).
    Kms {
        /// The number of the key's account.
        account: u64,
        /// The key's number in its account, from 1.
        number: u32,
        /// The version, below 2^24.
        version: u32,
    },
}

impl KeyId {
    /// The id that a sealed key states. Only [`WrappingKey::open`] verifies it.
    pub fn of(encryption: &Encryption) -> Self {
        if Format::of(encryption) == Format::Legacy {
            return Self::Legacy(encryption.by);
        }
        let field = |start: usize, end: usize| {
            encryption.key.0[start..end].iter().fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
        };
        match (field(8, 13), field(13, 17) as u32, field(17, 20) as u32) {
            (0, 0, 0) => Self::Customer,
            (account, 0, 1) => Self::Account(account),
            (account, number, version) => Self::Kms { account, number, version },
        }
    }

    /// The number of the account that owns the key.
    pub fn account(self) -> Option<u64> {
        match self {
            Self::Account(account) | Self::Kms { account, .. } => Some(account),
            Self::Legacy(_) | Self::Customer => None,
        }
    }

    fn holder(self) -> KeyHolder {
        match self {
            Self::Legacy(holder) => holder,
            Self::Customer => KeyHolder::Customer,
            Self::Account(_) | Self::Kms { .. } => KeyHolder::Cluster,
        }
    }

    /// The start of the sealed keys with this id; `None` for the legacy format.
    fn prefix(self) -> Option<Vec<u8>> {
        let (account, number, version) = match self {
            Self::Legacy(_) => return None,
            Self::Customer => (0_u64, 0_u32, 0_u32),
            Self::Account(account) => (account, 0, 1),
            Self::Kms { account, number, version } => (account, number, version),
        };
        let (account, version) = (account.to_be_bytes(), version.to_be_bytes());
        Some([MAGIC, &account[3..], &number.to_be_bytes(), &version[1..]].concat())
    }
}

/// A key that seals data keys.
#[derive(Clone)]
pub struct WrappingKey {
    id: KeyId,
    secret: [u8; 32],
}

impl WrappingKey {
    /// Derives the key with this id from a secret: the master key, a customer's key, or a key from Vault.
    pub fn new(id: KeyId, secret: [u8; 32]) -> Self {
        Self { id, secret }
    }

    pub fn id(&self) -> KeyId {
        self.id
    }

    /// Creates and seals a data key.
    ///
    /// # Panics
    /// If a number in the key's id is out of range, because the sealed key could never be opened.
    pub fn generate(&self, random: [u8; 44]) -> DataKey {
        let key = std::array::from_fn(|index| random[index]);
        self.seal(key, std::array::from_fn(|index| random[32 + index]))
    }

    /// Seals an existing data key, whose data must have the format of this key's id. The nonce must be random.
    ///
    /// # Panics
    /// As [`Self::generate`].
    pub fn seal(&self, key: [u8; 32], nonce: [u8; 12]) -> DataKey {
        let sealed = match self.id.prefix() {
            Some(prefix) => {
                let mut wrapped = [0; SEALED_BYTES - PREFIX_BYTES];
                self.key_wrap(&prefix).wrap_key(&key, &mut wrapped).expect("the sizes are fixed");
                [&prefix[..], &wrapped].concat()
            }
            None => {
                let (unique, mut bytes) = (Nonce::assume_unique_for_key(nonce), key.to_vec());
                aead(&CHACHA20_POLY1305, &self.secret)
                    .seal_in_place_append_tag(unique, Aad::from(LEGACY_CONTEXT), &mut bytes)
                    .expect("the sizes are fixed");
                [&nonce[..], &bytes].concat()
            }
        };
        let sealed = Encryption { by: self.id.holder(), key: Sealed(sealed) };
        assert_eq!(KeyId::of(&sealed), self.id, "the key id is out of range");
        DataKey { sealed, key }
    }

    /// Opens a data key; `None` if another key sealed it, or if it was modified.
    pub fn open(&self, sealed: &Encryption) -> Option<DataKey> {
        if KeyId::of(sealed) != self.id || sealed.by != self.id.holder() {
            return None;
        }
        let mut key = [0; 32];
        if let Some(prefix) = self.id.prefix() {
            self.key_wrap(&prefix).unwrap_key(&sealed.key.0[PREFIX_BYTES..], &mut key).ok()?;
        } else {
            let (nonce, rest) = sealed.key.0.split_first_chunk()?;
            let (nonce, mut bytes) = (Nonce::assume_unique_for_key(*nonce), rest.to_vec());
            let cipher = aead(&CHACHA20_POLY1305, &self.secret);
            let opened = cipher.open_in_place(nonce, Aad::from(LEGACY_CONTEXT), &mut bytes).ok()?;
            key = opened.try_into().ok()?;
        }
        Some(DataKey { sealed: sealed.clone(), key })
    }

    /// AES key wrap has no associated data, so the prefix is authenticated as an input of the key.
    fn key_wrap(&self, prefix: &[u8]) -> KwAes256 {
        let key = blake3::derive_key(WRAPPING_CONTEXT, &[&self.secret[..], prefix].concat());
        KwAes256::new(&key.into())
    }
}

pub(crate) fn aead(algorithm: &'static Algorithm, key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(algorithm, key).expect("the algorithm has 32-byte keys"))
}

/// The key of one object or multipart upload.
#[derive(Clone)]
pub struct DataKey {
    sealed: Encryption,
    key: [u8; 32],
}

impl DataKey {
    /// A key that a metadata node has opened.
    pub fn new(sealed: Encryption, key: [u8; 32]) -> Self {
        Self { sealed, key }
    }

    /// The sealed key, which is stored with the object.
    pub fn sealed(&self) -> &Encryption {
        &self.sealed
    }

    /// The secret bytes.
    pub fn reveal(&self) -> &[u8; 32] {
        &self.key
    }
}

/// Identifies a stream among those of one data key. The default is the stream of an object without parts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StreamId {
    /// The part number.
    pub part: u32,
    /// Random bytes that are new in each attempt to upload the part.
    pub salt: [u8; 12],
}

/// The key of one stream. It must never encrypt a second one.
pub struct StreamKey {
    /// The sealed data key.
    pub sealed: Encryption,
    pub salt: [u8; 12],
    /// The secret bytes. In the legacy format they are the data key.
    pub key: [u8; 32],
}

impl StreamKey {
    /// Derives the key of a stream. The sealed key is no input, so a data key can be sealed again.
    pub fn derive(DataKey { sealed, key }: &DataKey, StreamId { part, salt }: StreamId) -> Self {
        let key = match Format::of(sealed) {
            Format::Legacy => *key,
            Format::Authenticated => {
                blake3::derive_key(STREAM_CONTEXT, &[&key[..], &salt, &part.to_be_bytes()].concat())
            }
        };
        Self { sealed: sealed.clone(), salt, key }
    }
}
