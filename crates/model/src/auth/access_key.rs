//! Access keys, with which clients of S3 sign their requests.

use crate::{Error, ErrorKind, Subject, UserName};
use serde::{Deserialize, Deserializer, Serialize, de};
use std::{fmt, str::FromStr, sync::Arc};

/// Most access keys of one user.
pub const MAX_ACCESS_KEYS: usize = 100;

/// The public half of an access key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct AccessKeyId(Arc<str>);

/// The secret half of an access key. It is never printed by accident.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretKey(Arc<str>);

/// Bytes that only the holder of a key can open: nonce, cipher text and tag.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sealed(pub Vec<u8>);

/// An access key without its secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AccessKey {
    /// Its id.
    pub id: AccessKeyId,
    /// The user whose rights it has.
    pub user: UserName,
    /// Log time of its creation, in microseconds since 1970.
    pub created: u64,
    /// Whether it can be used.
    pub enabled: bool,
    /// A policy in IAM's language that narrows those rights.
    pub policy: Option<String>,
}

/// One character of `alphabet`, whose length divides 256, for each random byte.
fn spelled(random: &[u8], alphabet: &[u8]) -> String {
    random.iter().map(|byte| char::from(alphabet[usize::from(*byte) % alphabet.len()])).collect()
}

fn refused(message: &str) -> Error {
    Error::new(ErrorKind::Invalid, Subject::User, message)
}

impl AccessKeyId {
    /// An id of 20 characters, as those of AWS have.
    pub fn generate(random: [u8; 18]) -> Self {
        Self(format!("CK{}", spelled(&random, b"ABCDEFGHIJKLMNOPQRSTUVWXYZ234567")).into())
    }

    /// The id.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for AccessKeyId {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        let fits = |byte: u8| byte.is_ascii_graphic() && !b"/,=".contains(&byte);
        match (3..=128).contains(&s.len()) && s.bytes().all(fits) {
            true => Ok(Self(s.into())),
            false => Err(refused(
                "an access key has 3 to 128 printable ASCII characters, without blanks and \
                 without / , =",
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
    /// A secret of 200 bits in 40 characters, none of which needs quoting in a shell or a URL.
    pub fn generate(random: [u8; 40]) -> Self {
        Self(spelled(&random, b"abcdefghijklmnopqrstuvwxyz234567").into())
    }

    /// The secret itself.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl FromStr for SecretKey {
    type Err = Error;
    fn from_str(s: &str) -> Result<Self, Error> {
        match (8..=128).contains(&s.chars().count()) && !s.chars().any(char::is_control) {
            true => Ok(Self(s.into())),
            false => Err(refused("a secret key has 8 to 128 characters and no control characters")),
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
