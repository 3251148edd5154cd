//! The forms of a body that `x-amz-content-sha256` chooses from.

use super::chain::SignatureChain;
use crate::{Code, Error, Result};
use http::HeaderMap;

pub const CONTENT_SHA256: &str = "x-amz-content-sha256";
pub const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

/// How a body is framed, and how the signature covers it.
#[derive(Clone, Default)]
pub enum BodyFraming {
    /// Plain bytes that the signature does not cover.
    #[default]
    Unsigned,
    /// Plain bytes with this SHA-256.
    Hashed([u8; 32]),
    /// The encoding `aws-chunked`.
    Chunks {
        /// Verifies the chunks, if they are signed.
        chain: Option<Box<SignatureChain>>,
        /// Whether trailers may follow the last chunk.
        trailers: bool,
    },
}

impl BodyFraming {
    /// The framing of a request. `chain` comes from its verified signature.
    ///
    /// # Errors
    /// The framing is unknown, or has signed chunks without a SigV4 signature.
    pub fn of(headers: &HeaderMap, chain: Option<SignatureChain>) -> Result<Self> {
        let Some(value) = headers.get(CONTENT_SHA256) else { return Ok(Self::Unsigned) };
        let signed = |trailers| match chain {
            Some(chain) => Ok(Self::Chunks { chain: Some(Box::new(chain)), trailers }),
            None => Err(Code::InvalidRequest.because("Signed chunks require Signature Version 4.")),
        };
        let mut sha256 = [0; 32];
        match value.to_str().unwrap_or_default() {
            UNSIGNED => Ok(Self::Unsigned),
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => {
                Ok(Self::Chunks { chain: None, trailers: true })
            }
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => signed(false),
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => signed(true),
            text if text.starts_with("STREAMING-AWS4-ECDSA-") => {
                Err(Error::not_implemented("Signature Version 4A"))
            }
            text => match hex::decode_to_slice(text, &mut sha256) {
                Ok(()) => Ok(Self::Hashed(sha256)),
                Err(_) => Err(Code::InvalidArgument.because(
                    "x-amz-content-sha256 must be a SHA-256 in hexadecimal, UNSIGNED-PAYLOAD, or \
                     one of the STREAMING- values.",
                )),
            },
        }
    }

    pub(crate) fn has_trailers(&self) -> bool {
        matches!(self, Self::Chunks { trailers: true, .. })
    }
}
