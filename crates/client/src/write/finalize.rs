//! The step between the last byte of an upload and its commit: checks of the content, and values
//! that are known only then.

use crate::{Error, writer::Written};
use model::{Checksum, Description, Hash, Properties};

/// A content whose last byte is written, as [`PutObject::at_end`](crate::PutObject::at_end) shows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Uploaded {
    /// Its bytes.
    pub size: u64,
    /// Its BLAKE3.
    pub hash: Hash,
    /// Its MD5, if that was asked for.
    pub md5: Option<[u8; 16]>,
}

/// Values that are known only at the end of an upload. The default changes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ending {
    /// In place of the description's checksum.
    pub checksum: Option<Checksum>,
    /// In place of the MD5 that the library computed. It becomes the entity tag.
    pub md5: Option<[u8; 16]>,
    /// More properties. They replace those with the same keys.
    pub properties: Properties,
}

pub(crate) type AtEnd = Box<dyn FnOnce(&Uploaded) -> Result<Ending, Error> + Send>;

/// Asks the caller for its last values, and puts them in their places.
pub(crate) fn complete(
    at_end: AtEnd,
    written: &mut Written,
    description: &mut Description,
) -> Result<(), Error> {
    let ending = at_end(&Uploaded { size: written.size, hash: written.hash, md5: written.md5 })?;
    written.md5 = ending.md5.or(written.md5);
    description.checksum = ending.checksum.or(description.checksum.take());
    description.properties.extend(ending.properties);
    Ok(description.check()?)
}

/// The hash that the caller announced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Expected {
    Blake3(String),
    Md5(String),
}

impl Expected {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let digits = text.trim_matches('"').to_ascii_lowercase();
        let is_hex = digits.bytes().all(|b| b.is_ascii_hexdigit());
        match digits.len() {
            64 if is_hex => Ok(Self::Blake3(digits)),
            32 if is_hex => Ok(Self::Md5(digits)),
            _ => Err(Error::Invalid(model::Error::invalid(
                "an expected etag must be a BLAKE3 (64) or an MD5 (32 hexadecimal digits)",
            ))),
        }
    }

    pub(crate) fn check(&self, written: &Written) -> Result<(), Error> {
        let (algorithm, expected, actual) = match self {
            Self::Blake3(expected) => ("BLAKE3", expected, written.hash.to_string()),
            Self::Md5(expected) => {
                ("MD5", expected, written.md5.map(hex::encode).unwrap_or_default())
            }
        };
        if *expected == actual {
            return Ok(());
        }
        Err(Error::EtagMismatch { algorithm, expected: expected.clone(), actual })
    }
}
