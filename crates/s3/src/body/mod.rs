//! Decodes a streaming request body, and verifies it against the request's headers.
//!
//! Data is passed on before it is verified. It must take no effect until [`BodyDecoder::end`] and
//! [`FinishedBody::finish`] have succeeded.

mod chunks;
mod length;
#[cfg(test)]
pub(crate) mod tests;

use crate::{
    Code, Result,
    checksum::{self, ChecksumHasher, DeclaredChecksum},
    operation::Operation,
    signature::BodyFraming,
};
use bytes::Bytes;
use chunks::{ChunkDecoder, Trailer, bad_trailer};
use http::HeaderMap;
use length::LengthCheck;
use model::{Checksum, ChecksumAlgorithm};
use ring::digest::{Context, SHA256};
use std::ops::RangeInclusive;

/// The decoder of one body. It must not be used after an error.
pub struct BodyDecoder {
    framing: FramingState,
    length: LengthCheck,
    md5: Option<[u8; 16]>,
    declared: Option<DeclaredChecksum>,
    stored_hasher: ChecksumHasher,
    /// Computes the checksum in the client's algorithm, if that differs from the algorithm that is stored.
    declared_hasher: Option<ChecksumHasher>,
}

enum FramingState {
    Plain,
    Hashed { signed: SignedHash, sha256: Box<Context> },
    Chunks(ChunkDecoder),
}

/// The SHA-256 that the request's signature covers.
#[derive(Clone, Copy)]
#[must_use]
pub struct SignedHash([u8; 32]);

impl SignedHash {
    /// # Errors
    /// The body has another SHA-256.
    pub fn check(self, computed: &[u8]) -> Result<()> {
        if computed == self.0 {
            return Ok(());
        }
        Err(Code::XAmzContentSHA256Mismatch
            .because("The header x-amz-content-sha256 is not the SHA-256 of the body.")
            .detail("ClientComputedContentSHA256", hex::encode(self.0))
            .detail("S3ComputedContentSHA256", hex::encode(computed)))
    }
}

/// A body that is verified except for its MD5. The decoder does not compute the MD5, because the client library
/// computes it anyway for the ETag.
#[must_use]
pub struct FinishedBody {
    md5: Option<[u8; 16]>,
    sums: BodyChecksums,
}

/// The checksums of a verified body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BodyChecksums {
    /// The checksum to store.
    pub stored: Checksum,
    /// The checksum that the client sent.
    pub declared: Option<Checksum>,
}

impl BodyDecoder {
    /// Creates a decoder for an object or a part whose size must be in `allowed`. `stored_algorithm` is the algorithm
    /// of the checksum to store; it defaults to the declared one, or else to [`checksum::DEFAULT`].
    ///
    /// # Errors
    /// The headers declare an invalid length or checksum.
    pub fn for_object(
        framing: BodyFraming,
        headers: &HeaderMap,
        allowed: RangeInclusive<u64>,
        stored_algorithm: Option<ChecksumAlgorithm>,
    ) -> Result<Self> {
        let length = LengthCheck::new(&framing, headers, allowed, Code::EntityTooLarge)?;
        let declared = DeclaredChecksum::read(headers, framing.has_trailers())?;
        Ok(Self::new(framing, length, checksum::content_md5(headers)?, declared, stored_algorithm))
    }

    /// Creates a decoder for the XML or JSON body of an operation.
    ///
    /// # Errors
    /// The headers declare an invalid length or checksum, or no checksum where the operation needs one.
    pub fn for_xml_or_json(
        framing: BodyFraming,
        headers: &HeaderMap,
        operation: Operation,
    ) -> Result<Self> {
        let allowed = 0..=operation.max_body_bytes();
        let length = LengthCheck::new(&framing, headers, allowed, Code::MaxMessageLengthExceeded)?;
        let md5 = checksum::content_md5(headers)?;
        let declared = match operation {
            // The checksum header of this request applies to the object, not to the body.
            Operation::CompleteMultipartUpload => None,
            _ => DeclaredChecksum::read(headers, framing.has_trailers())?,
        };
        if operation.needs_checksum() && md5.is_none() && declared.is_none() {
            let message =
                "Missing required header for this request: Content-MD5 or x-amz-checksum-*.";
            return Err(Code::InvalidRequest.because(message));
        }
        Ok(Self::new(framing, length, md5, declared, None))
    }

    fn new(
        framing: BodyFraming,
        length: LengthCheck,
        md5: Option<[u8; 16]>,
        declared: Option<DeclaredChecksum>,
        stored_algorithm: Option<ChecksumAlgorithm>,
    ) -> Self {
        let frame = match framing {
            BodyFraming::Unsigned => FramingState::Plain,
            BodyFraming::Hashed(signed) => FramingState::Hashed {
                signed: SignedHash(signed),
                sha256: Box::new(Context::new(&SHA256)),
            },
            BodyFraming::Chunks { chain, .. } => FramingState::Chunks(ChunkDecoder::new(chain)),
        };
        let declared_algorithm = declared.as_ref().map(DeclaredChecksum::algorithm);
        let stored_algorithm = stored_algorithm.or(declared_algorithm).unwrap_or(checksum::DEFAULT);
        let other = declared_algorithm
            .filter(|algorithm| *algorithm != stored_algorithm)
            .map(ChecksumHasher::new);
        Self {
            framing: frame,
            length,
            md5,
            declared,
            stored_hasher: ChecksumHasher::new(stored_algorithm),
            declared_hasher: other,
        }
    }

    /// If the whole body is signed, leaves the computation of its SHA-256 to the caller, and returns the check that the
    /// caller must then make.
    pub fn take_signed_hash(&mut self) -> Option<SignedHash> {
        let FramingState::Hashed { signed, .. } = self.framing else { return None };
        self.framing = FramingState::Plain;
        Some(signed)
    }

    /// The declared number of decoded bytes.
    pub fn length(&self) -> Option<u64> {
        self.length.declared
    }

    /// Splits the next decoded data off `input`, without copying. `None` once `input` is consumed.
    ///
    /// # Errors
    /// The framing or a chunk's signature is wrong, or the body is too long.
    pub fn decode(&mut self, input: &mut Bytes) -> Result<Option<Bytes>> {
        let data = match &mut self.framing {
            FramingState::Chunks(chunks) => chunks.decode(input)?,
            _ => Some(std::mem::take(input)).filter(|data| !data.is_empty()),
        };
        let Some(data) = data else { return Ok(None) };
        self.length.add(data.len())?;
        if let FramingState::Hashed { sha256, .. } = &mut self.framing {
            sha256.update(&data);
        }
        self.stored_hasher.update(&data);
        if let Some(other) = &mut self.declared_hasher {
            other.update(&data);
        }
        Ok(Some(data))
    }

    /// Finishes the body.
    ///
    /// # Errors
    /// Its length, signed hash, trailer or checksum is not as declared.
    pub fn end(self) -> Result<FinishedBody> {
        self.length.end()?;
        let declared = match (self.declared, self.framing.end()?) {
            (None, None) => None,
            (Some(DeclaredChecksum::Header(checksum)), None) => Some(checksum),
            (Some(DeclaredChecksum::Trailer(algorithm)), Some((name, value)))
                if name == checksum::header(algorithm) =>
            {
                Some(checksum::decode(algorithm, &value)?)
            }
            _ => return Err(bad_trailer("it must be the one declared in x-amz-trailer")),
        };
        let stored = self.stored_hasher.finish();
        let computed = self.declared_hasher.map_or_else(|| stored.clone(), ChecksumHasher::finish);
        if let Some(declared) = &declared {
            checksum::compare(declared, &computed)?;
        }
        Ok(FinishedBody {
            md5: self.md5,
            sums: BodyChecksums { stored, declared: declared.and(Some(computed)) },
        })
    }
}

impl FramingState {
    fn end(self) -> Result<Option<Trailer>> {
        match self {
            Self::Plain => Ok(None),
            Self::Chunks(chunks) => chunks.end(),
            Self::Hashed { signed, sha256 } => {
                signed.check(sha256.finish().as_ref()).map(|()| None)
            }
        }
    }
}

impl FinishedBody {
    /// The last check. `md5` returns the MD5 of the decoded body, and is called only if needed.
    ///
    /// # Errors
    /// `BadDigest`: `Content-MD5` does not match.
    pub fn finish(self, md5: impl FnOnce() -> [u8; 16]) -> Result<BodyChecksums> {
        if self.md5.is_some_and(|declared| declared != md5()) {
            return Err(Code::BadDigest.because("The Content-MD5 is not the MD5 of the body."));
        }
        Ok(self.sums)
    }
}
