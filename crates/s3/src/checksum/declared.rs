//! The checksums that a request's headers declare.

use super::names::{algorithm, algorithm_of_header, decode, name};
use crate::{Code, Error, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderValue};
use model::{Checksum, ChecksumAlgorithm};

/// The checksum that a client declares for a body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeclaredChecksum {
    /// A header has the value.
    Header(Checksum),
    /// A trailer will have the value.
    Trailer(ChecksumAlgorithm),
}

impl DeclaredChecksum {
    /// Reads the declared checksum. `trailers` is whether the body's framing allows trailers.
    ///
    /// # Errors
    /// The headers declare several checksums, contradict each other, or have a bad value.
    pub fn read(headers: &HeaderMap, trailers: bool) -> Result<Option<Self>> {
        let declared = match (in_headers(headers)?, headers.get("x-amz-trailer")) {
            (Some(_), Some(_)) if trailers => return Err(multiple_checksums()),
            // The Java SDK declares a trailer that it cannot send, in addition to the header.
            (Some(checksum), _) => Some(Self::Header(checksum)),
            (None, Some(trailer)) if trailers => {
                let message = "x-amz-trailer must name one x-amz-checksum- header.";
                let algorithm = algorithm_of_header(text(trailer));
                Some(Self::Trailer(algorithm.ok_or_else(|| Code::InvalidRequest.because(message))?))
            }
            (None, Some(_)) => {
                let message = "x-amz-trailer needs an x-amz-content-sha256 that ends in -TRAILER.";
                return Err(Code::InvalidRequest.because(message));
            }
            (None, None) => None,
        };
        if let Some(named) = headers.get("x-amz-sdk-checksum-algorithm")
            && Some(algorithm(text(named))?) != declared.as_ref().map(Self::algorithm)
        {
            let message = "x-amz-sdk-checksum-algorithm must name the algorithm of the request's \
                           x-amz-checksum- header or trailer.";
            return Err(Code::InvalidRequest.because(message));
        }
        Ok(declared)
    }

    pub fn algorithm(&self) -> ChecksumAlgorithm {
        match self {
            Self::Header(checksum) => checksum.algorithm,
            Self::Trailer(algorithm) => *algorithm,
        }
    }
}

/// A header value as text. A non-ASCII value yields an empty string, which is neither a valid name nor a checksum.
fn text(value: &HeaderValue) -> &str {
    value.to_str().unwrap_or_default()
}

fn multiple_checksums() -> Error {
    Code::InvalidRequest.because("Expecting a single x-amz-checksum- header or trailer.")
}

/// The value of the `x-amz-checksum-` header.
///
/// # Errors
/// There are several, the algorithm is unknown, or the value is invalid.
pub fn in_headers(headers: &HeaderMap) -> Result<Option<Checksum>> {
    let names = headers.keys().filter_map(|name| name.as_str().strip_prefix("x-amz-checksum-"));
    for name in names.filter(|name| !["algorithm", "mode", "type"].contains(name)) {
        algorithm(name)?;
    }
    let mut checksums = headers
        .iter()
        .filter_map(|(name, value)| Some((algorithm_of_header(name.as_str())?, value)));
    match (checksums.next(), checksums.next()) {
        (None, _) => Ok(None),
        (Some((algorithm, value)), None) => decode(algorithm, text(value)).map(Some),
        _ => Err(multiple_checksums()),
    }
}

/// The value of `Content-MD5`.
///
/// # Errors
/// `InvalidDigest`: the value is not an MD5.
pub fn content_md5(headers: &HeaderMap) -> Result<Option<[u8; 16]>> {
    let Some(value) = headers.get("content-md5") else { return Ok(None) };
    let md5 = STANDARD.decode(value).ok().and_then(|bytes| bytes.try_into().ok());
    let invalid = || Code::InvalidDigest.because("Content-MD5 must be 16 bytes in base64.");
    md5.map(Some).ok_or_else(invalid)
}

/// Compares the algorithms and values of two checksums.
///
/// # Errors
/// `BadDigest`: they differ.
pub fn compare(declared: &Checksum, computed: &Checksum) -> Result<()> {
    if declared.algorithm == computed.algorithm && declared.value == computed.value {
        return Ok(());
    }
    let name = name(declared.algorithm);
    let message = format!("The {name} you specified did not match the calculated checksum.");
    Err(Code::BadDigest.because(message))
}
