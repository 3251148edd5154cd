//! Access keys, with which S3 clients sign their requests.

use crate::{Error, ErrorKind, Subject, UserName};
use serde::{Deserialize, Deserializer, Serialize, de};
use std::{fmt, str::FromStr, sync::Arc};

/// Maximum number of access keys per user.
pub const MAX_ACCESS_KEYS: usize = 100;

/// Maximum number of access keys in one report of their use.
pub const MAX_REPORTED_KEYS: usize = 1000;

/// The least time between two recorded uses of a key. Each record is a write to the directory.
const USE_INTERVAL_SECONDS: u64 = 3600;

/// An S3 access key ID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct AccessKeyId(Arc<str>);

/// An S3 secret access key. `Debug` redacts it.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretKey(Arc<str>);

/// Encrypted and authenticated bytes: nonce, ciphertext and tag.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed(pub Vec<u8>);

/// An access key without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessKey {
    /// The access key ID.
    pub id: AccessKeyId,
    /// The user whose rights the key grants.
    pub user: UserName,
    /// Raft log time of its creation, in microseconds since 1970.
    pub created: u64,
    /// Whether the key can be used.
    pub enabled: bool,
    /// An IAM policy that restricts the user's rights when this key is used.
    pub policy: Option<String>,
    /// When the key stops working, in seconds since 1970.
    pub expires: Option<u64>,
    /// Whether the key's user created it, and so chose its ID. False for keys from before feature level 13.
    pub is_created_by_user: bool,
    /// Whether the key was made for the admin API, which no other key reaches.
    pub is_admin: bool,
    /// The last recorded use, in seconds since 1970. The true last use may be an hour later. `None` does not prove that
    /// the key is unused: earlier releases record nothing.
    pub last_used: Option<u64>,
}

impl AccessKey {
    /// An operator's key that is enabled and never expires.
    pub fn new(id: AccessKeyId, user: UserName, policy: Option<String>) -> Self {
        Self {
            id,
            user,
            created: 0,
            enabled: true,
            policy,
            expires: None,
            is_created_by_user: false,
            is_admin: false,
            last_used: None,
        }
    }

    /// Whether a use at `now`, in seconds since 1970, should be recorded. A date from a fast clock is replaced too.
    #[doc(hidden)]
    pub fn is_use_due(&self, now: u64) -> bool {
        self.last_used.is_none_or(|at| at.abs_diff(now) >= USE_INTERVAL_SECONDS)
    }

    /// Whether the key has expired at `now`, in seconds since 1970.
    pub fn has_expired(&self, now: u64) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }

    /// Why the key cannot be used at `now`, in seconds since 1970; `None` if it can.
    pub fn denial(&self, now: u64) -> Option<&'static str> {
        if self.has_expired(now) {
            return Some("the access key has expired");
        }
        (!self.enabled).then_some("the access key is disabled")
    }
}

/// Maps each random byte to a character of `alphabet`, whose length must divide 256.
fn encode_random(random: &[u8], alphabet: &[u8]) -> String {
    random.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
}

fn invalid_key(message: &str) -> Error {
    Error::new(ErrorKind::Invalid, Subject::User, message)
}

impl AccessKeyId {
    /// Generates an ID of 20 characters, the length that AWS uses.
    pub fn generate(random: [u8; 18]) -> Self {
        Self(format!("CK{}", encode_random(&random, b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")).into())
    }

    /// Whether the ID has the form that [`Self::generate`] gives it.
    #[doc(hidden)]
    pub fn is_generated(&self) -> bool {
        let is_digit = |byte: u8| matches!(byte, b'A'..=b'Z' | b'2'..=b'7');
        self.0.len() == 20 && self.0.starts_with("CK") && self.0.bytes().all(is_digit)
    }

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for AccessKeyId {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"/,=".contains(&byte);
        match (3..=128).contains(&s.len()) && s.bytes().all(is_allowed) {
            true => Ok(Self(s.into())),
            false => Err(invalid_key(
                "an access key ID must have 3 to 128 printable ASCII characters, and no \
                 space, '/', ',' or '='",
            )),
        }
    }
}

impl<'de> Deserialize<'de> for AccessKeyId {
    fn deserialize<D: Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        String::deserialize(d)?.parse().map_err(de::Error::custom)
    }
}

impl fmt::Display for AccessKeyId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl SecretKey {
    /// Generates a secret of 200 bits in 40 characters, none of which needs quoting in a shell or a URL.
    pub fn generate(random: [u8; 40]) -> Self {
        Self(encode_random(&random, b"abcdefghijklmnopqrstuvwxyz234567").into())
    }

    /// Whether the secret has the form that [`Self::generate`] gives it.
    #[doc(hidden)]
    pub fn is_generated(&self) -> bool {
        self.0.len() == 40 && self.0.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'2'..=b'7'))
    }

    /// The secret in plaintext.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl FromStr for SecretKey {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        match (8..=128).contains(&s.chars().count()) && !s.chars().any(char::is_control) {
            true => Ok(Self(s.into())),
            false => Err(invalid_key(
                "a secret key must have 8 to 128 characters, and no control characters",
            )),
        }
    }
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretKey(..)")
    }
}

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealed(..)")
    }
}
