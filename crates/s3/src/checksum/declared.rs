//! The checksums that the head of a request announces.

use super::names::{algorithm, decode, name, of_header};
use crate::{Code, Error, Result};
use base64::{Engine, engine::general_purpose::STANDARD};
use http::{HeaderMap, HeaderValue};
use model::{Checksum, ChecksumAlgorithm};

/// The checksum that a client has announced for a body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Announced {
    /// A header has the value.
    Header(Checksum),
    /// A trailer will have the value.
    Trailer(ChecksumAlgorithm),
}

impl Announced {
    /// Reads the announcement. `trailers` tells whether the framing of the body allows trailers.
    ///
    /// # Errors
    /// The headers announce several checksums, contradict each other, or have a bad value.
    pub fn read(headers: &HeaderMap, trailers: bool) -> Result<Option<Self>> {
        let announced = match (in_headers(headers)?, headers.get("x-amz-trailer")) {
            (Some(_), Some(_)) if trailers => return Err(several()),
            // The SDK for Java announces a trailer that it cannot send, beside the header.
            (Some(checksum), _) => Some(Self::Header(checksum)),
            (None, Some(trailer)) if trailers => {
                let message = "x-amz-trailer must name one x-amz-checksum- header.";
                let algorithm = of_header(text(trailer));
                Some(Self::Trailer(algorithm.ok_or_else(|| Code::InvalidRequest.because(message))?))
            }
            (None, Some(_)) => {
                let message = "x-amz-trailer needs an x-amz-content-sha256 that ends in -TRAILER.";
                return Err(Code::InvalidRequest.because(message));
            }
            (None, None) => None,
        };
        if let Some(named) = headers.get("x-amz-sdk-checksum-algorithm")
            && Some(algorithm(text(named))?) != announced.as_ref().map(Self::algorithm)
        {
            let message = "x-amz-sdk-checksum-algorithm must name the algorithm of the request's \
                           x-amz-checksum- header or trailer.";
            return Err(Code::InvalidRequest.because(message));
        }
        Ok(announced)
    }

    /// Its algorithm.
    pub fn algorithm(&self) -> ChecksumAlgorithm {
        match self {
            Self::Header(checksum) => checksum.algorithm,
            Self::Trailer(algorithm) => *algorithm,
        }
    }
}

/// Bytes that are no text give an empty one, which is neither a name nor a checksum.
fn text(value: &HeaderValue) -> &str {
    value.to_str().unwrap_or_default()
}

fn several() -> Error {
    Code::InvalidRequest.because("Expecting a single x-amz-checksum- header or trailer.")
}

/// The value of the `x-amz-checksum-` header.
///
/// # Errors
/// There are several, the algorithm is unknown, or the value is no checksum.
pub fn in_headers(headers: &HeaderMap) -> Result<Option<Checksum>> {
    let names = headers.keys().filter_map(|name| name.as_str().strip_prefix("x-amz-checksum-"));
    for name in names.filter(|name| !["algorithm", "mode", "type"].contains(name)) {
        algorithm(name)?;
    }
    let mut all =
        headers.iter().filter_map(|(name, value)| Some((of_header(name.as_str())?, value)));
    match (all.next(), all.next()) {
        (None, _) => Ok(None),
        (Some((algorithm, value)), None) => decode(algorithm, text(value)).map(Some),
        _ => Err(several()),
    }
}

/// The value of `Content-MD5`.
///
/// # Errors
/// `InvalidDigest`: it is no MD5.
pub fn content_md5(headers: &HeaderMap) -> Result<Option<[u8; 16]>> {
    let Some(value) = headers.get("content-md5") else { return Ok(None) };
    let md5 = STANDARD.decode(value).ok().and_then(|bytes| bytes.try_into().ok());
    let refusal = || Code::InvalidDigest.because("Content-MD5 must be 16 bytes in base64.");
    md5.map(Some).ok_or_else(refusal)
}

/// Compares the algorithms and values of two checksums.
///
/// # Errors
/// `BadDigest`: they differ.
pub fn compare(announced: &Checksum, computed: &Checksum) -> Result<()> {
    if announced.algorithm == computed.algorithm && announced.value == computed.value {
        return Ok(());
    }
    let name = name(announced.algorithm);
    let message = format!("The {name} you specified did not match the calculated checksum.");
    Err(Code::BadDigest.because(message))
}
