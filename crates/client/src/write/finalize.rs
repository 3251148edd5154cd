//! The step between the last byte of an upload and its commit: verifies the data, and adds values that are known only
//! then.

use crate::{
    Error,
    write::{encrypt::Plaintext, writer::WrittenData},
};
use futures::future::BoxFuture;
use model::{Checksum, Description, Hash, Properties};
use multimd5::Md5;

/// Size and hashes of the uploaded data, as passed to [`PutObject::at_end`](crate::PutObject::at_end).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Uploaded {
    /// The size in bytes.
    pub size: u64,
    /// The BLAKE3 of the data as it is stored, which may be encrypted.
    pub hash: Hash,
    /// The MD5 of the data, if it was requested or if the library encrypts the data.
    pub md5: Option<[u8; 16]>,
}

impl Uploaded {
    /// Describes stored data, which the library may have encrypted from `plaintext`.
    pub(crate) fn of(written: &WrittenData, plaintext: Option<Plaintext>) -> Self {
        let (size, md5) =
            plaintext.map_or((written.size, written.md5), |clear| (clear.size, Some(clear.md5)));
        Self { size, hash: written.hash, md5 }
    }
}

/// Values that are known only at the end of an upload. The default changes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ending {
    /// Replaces the checksum in the object's metadata.
    pub checksum: Option<Checksum>,
    /// Replaces the MD5 that the library computed, and becomes the ETag.
    pub md5: Option<[u8; 16]>,
    /// Additional properties, which replace those with the same keys.
    pub properties: Properties,
}

pub(crate) type AtEndCallback = Box<dyn FnOnce(&Uploaded) -> Result<Ending, Error> + Send>;

/// What an upload awaits before its commit.
pub(crate) type CommitGate = BoxFuture<'static, Result<(), Error>>;

/// Runs the caller's `at_end` callback and applies its values.
pub(crate) fn apply_at_end(
    at_end: AtEndCallback,
    uploaded: &mut Uploaded,
    description: &mut Description,
) -> Result<(), Error> {
    let ending = at_end(uploaded)?;
    uploaded.md5 = ending.md5.or(uploaded.md5);
    description.checksum = ending.checksum.or(description.checksum.take());
    description.properties.extend(ending.properties);
    Ok(description.check()?)
}

/// The hash that the caller expects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ExpectedHash {
    Blake3(String),
    Md5(String),
}

impl ExpectedHash {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let digits = text.trim_matches('"').to_ascii_lowercase();
        let is_hex = digits.bytes().all(|b| b.is_ascii_hexdigit());
        match digits.len() {
            64 if is_hex => Ok(Self::Blake3(digits)),
            32 if is_hex => Ok(Self::Md5(digits)),
            _ => Err(Error::Invalid(model::Error::invalid(
                "an expected ETag must be a BLAKE3 (64 hexadecimal digits) or an MD5 (32 \
                 digits)",
            ))),
        }
    }

    pub(crate) fn check(&self, hash: Hash, md5: Option<[u8; 16]>) -> Result<(), Error> {
        let (algorithm, expected, actual) = match self {
            Self::Blake3(expected) => ("BLAKE3", expected, hash.to_string()),
            Self::Md5(expected) => ("MD5", expected, md5.map(hex::encode).unwrap_or_default()),
        };
        if *expected == actual {
            return Ok(());
        }
        Err(Error::EtagMismatch { algorithm, expected: expected.clone(), actual })
    }
}

/// Computes the MD5 on this thread: waking a hasher thread would cost more than hashing a small object.
pub(crate) fn md5_of(bytes: &[u8]) -> [u8; 16] {
    let mut md5 = Md5::new();
    md5.update(bytes);
    md5.finish()
}
