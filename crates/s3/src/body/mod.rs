//! Decodes the body of a request as it comes, and compares it with all that its head has announced.
//!
//! Data is handed on before it is verified. It must take no effect until [`Decoder::end`] and
//! [`Ended::finish`] have succeeded.

mod chunks;
mod length;
#[cfg(test)]
pub(crate) mod tests;

use crate::{
    Code, Result,
    checksum::{self, Announced, Running},
    operation::Operation,
    signature::Framing,
};
use bytes::Bytes;
use chunks::{Chunks, Trailer, bad_trailer};
use http::HeaderMap;
use length::Length;
use model::{Checksum, ChecksumAlgorithm};
use sha2::{Digest, Sha256};
use std::ops::RangeInclusive;

/// A body that is being read. It must not be used after an error.
pub struct Decoder {
    frame: Frame,
    length: Length,
    md5: Option<[u8; 16]>,
    announced: Option<Announced>,
    kept: Running,
    /// The sum of the announced algorithm, if another one is kept.
    other: Option<Running>,
}

enum Frame {
    Plain,
    Hashed { signed: [u8; 32], sha256: Sha256 },
    Chunks(Chunks),
}

/// A body that is verified, except for its MD5: the client library computes that anyway.
#[must_use]
pub struct Ended {
    md5: Option<[u8; 16]>,
    sums: Sums,
}

/// The checksums of a verified body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sums {
    /// The one to store.
    pub kept: Checksum,
    /// The one that the client has sent.
    pub announced: Option<Checksum>,
}

impl Decoder {
    /// For an object or a part of an `allowed` number of bytes. The checksum to `keep` is by default
    /// the announced one, or else [`checksum::DEFAULT`].
    ///
    /// # Errors
    /// The headers announce a bad length or checksum.
    pub fn of_content(
        framing: Framing,
        headers: &HeaderMap,
        allowed: RangeInclusive<u64>,
        keep: Option<ChecksumAlgorithm>,
    ) -> Result<Self> {
        let length = Length::new(&framing, headers, allowed, Code::EntityTooLarge)?;
        let announced = Announced::read(headers, framing.has_trailers())?;
        Ok(Self::new(framing, length, checksum::content_md5(headers)?, announced, keep))
    }

    /// For the XML or JSON of an operation.
    ///
    /// # Errors
    /// The headers announce a bad length or checksum, or none where the operation needs one.
    pub fn of_document(
        framing: Framing,
        headers: &HeaderMap,
        operation: Operation,
    ) -> Result<Self> {
        let allowed = 0..=operation.most_bytes();
        let length = Length::new(&framing, headers, allowed, Code::MaxMessageLengthExceeded)?;
        let md5 = checksum::content_md5(headers)?;
        let announced = match operation {
            // Its checksum is that of the object.
            Operation::CompleteMultipartUpload => None,
            _ => Announced::read(headers, framing.has_trailers())?,
        };
        if operation.needs_checksum() && md5.is_none() && announced.is_none() {
            let message =
                "Missing required header for this request: Content-MD5 or x-amz-checksum-*.";
            return Err(Code::InvalidRequest.because(message));
        }
        Ok(Self::new(framing, length, md5, announced, None))
    }

    fn new(
        framing: Framing,
        length: Length,
        md5: Option<[u8; 16]>,
        announced: Option<Announced>,
        keep: Option<ChecksumAlgorithm>,
    ) -> Self {
        let frame = match framing {
            Framing::Unsigned => Frame::Plain,
            Framing::Hashed(signed) => Frame::Hashed { signed, sha256: Sha256::new() },
            Framing::Chunks { chain, .. } => Frame::Chunks(Chunks::new(chain)),
        };
        let chosen = announced.as_ref().map(Announced::algorithm);
        let keep = keep.or(chosen).unwrap_or(checksum::DEFAULT);
        let other = chosen.filter(|chosen| *chosen != keep).map(Running::new);
        Self { frame, length, md5, announced, kept: Running::new(keep), other }
    }

    /// The announced number of decoded bytes.
    pub fn length(&self) -> Option<u64> {
        self.length.announced
    }

    /// Takes the next data out of `input`, as a slice of it. `None` once `input` is used up.
    ///
    /// # Errors
    /// The framing or a chunk's signature is wrong, or the body is too long.
    pub fn decode(&mut self, input: &mut Bytes) -> Result<Option<Bytes>> {
        let data = match &mut self.frame {
            Frame::Chunks(chunks) => chunks.decode(input)?,
            _ => Some(std::mem::take(input)).filter(|data| !data.is_empty()),
        };
        let Some(data) = data else { return Ok(None) };
        self.length.add(data.len())?;
        if let Frame::Hashed { sha256, .. } = &mut self.frame {
            sha256.update(&data);
        }
        self.kept.update(&data);
        if let Some(other) = &mut self.other {
            other.update(&data);
        }
        Ok(Some(data))
    }

    /// Ends the body.
    ///
    /// # Errors
    /// Its length, signed hash, trailer or checksum is not as announced.
    pub fn end(self) -> Result<Ended> {
        self.length.end()?;
        let announced = match (self.announced, self.frame.end()?) {
            (None, None) => None,
            (Some(Announced::Header(checksum)), None) => Some(checksum),
            (Some(Announced::Trailer(algorithm)), Some((name, value)))
                if name == checksum::header(algorithm) =>
            {
                Some(checksum::decode(algorithm, &value)?)
            }
            _ => return Err(bad_trailer("it must be the one that x-amz-trailer names")),
        };
        let kept = self.kept.finish();
        let computed = self.other.map_or_else(|| kept.clone(), Running::finish);
        if let Some(announced) = &announced {
            checksum::compare(announced, &computed)?;
        }
        Ok(Ended { md5: self.md5, sums: Sums { kept, announced: announced.and(Some(computed)) } })
    }
}

impl Frame {
    fn end(self) -> Result<Option<Trailer>> {
        match self {
            Self::Plain => Ok(None),
            Self::Chunks(chunks) => chunks.end(),
            Self::Hashed { signed, sha256 } => match <[u8; 32]>::from(sha256.finalize()) {
                computed if computed == signed => Ok(None),
                computed => Err(Code::XAmzContentSHA256Mismatch
                    .because("The header x-amz-content-sha256 is not the SHA-256 of the body.")
                    .detail("ClientComputedContentSHA256", hex::encode(signed))
                    .detail("S3ComputedContentSHA256", hex::encode(computed))),
            },
        }
    }
}

impl Ended {
    /// The last check. `md5` gives the MD5 of the decoded body, if it is needed.
    ///
    /// # Errors
    /// `BadDigest`: `Content-MD5` is another one.
    pub fn finish(self, md5: impl FnOnce() -> [u8; 16]) -> Result<Sums> {
        if self.md5.is_some_and(|announced| announced != md5()) {
            return Err(Code::BadDigest.because("The Content-MD5 is not the MD5 of the body."));
        }
        Ok(self.sums)
    }
}
