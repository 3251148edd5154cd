//! The signatures of chunks and trailers. Each signature covers the previous one, so that no chunk can be left out or
//! moved.

use super::scope::CredentialScope;
use crate::{Code, Result};
use hmac::{Hmac, Mac};
use sha2::{Digest, Sha256};

/// The SHA-256 of empty input.
pub(super) const EMPTY_SHA256: &str =
    "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// The signing key of a request, and its latest signature.
#[derive(Clone)]
pub struct SignatureChain {
    key: Hmac<Sha256>,
    scope: CredentialScope,
    /// In hexadecimal.
    last_signature: String,
}

impl SignatureChain {
    pub(super) fn new(key: Hmac<Sha256>, scope: CredentialScope) -> Self {
        Self { key, scope, last_signature: String::new() }
    }

    /// Signs `text`, and returns the signature.
    pub(super) fn sign(&mut self, text: &str) -> &str {
        self.last_signature =
            hex::encode(self.key.clone().chain_update(text).finalize().into_bytes());
        &self.last_signature
    }

    /// Compares `signature` with that of `text` in constant time. On a match, it becomes the latest signature.
    pub(super) fn accepts(&mut self, text: &str, signature: &str) -> bool {
        let mut given = [0; 32];
        let is_valid = hex::decode_to_slice(signature, &mut given).is_ok()
            && self.key.clone().chain_update(text).verify_slice(&given).is_ok();
        if is_valid {
            signature.clone_into(&mut self.last_signature);
        }
        is_valid
    }

    fn chunk_text(&self, sha256: &[u8]) -> String {
        self.scope.string_to_sign(
            "-PAYLOAD",
            &format!("{}\n{EMPTY_SHA256}\n{}", self.last_signature, hex::encode(sha256)),
        )
    }

    fn trailer_text(&self, lines: &str) -> String {
        let sha256 = hex::encode(Sha256::digest(lines));
        self.scope.string_to_sign("-TRAILER", &format!("{}\n{sha256}", self.last_signature))
    }

    fn verify(&mut self, part: &str, text: &str, signature: &str) -> Result<()> {
        self.accepts(text, signature).then_some(()).ok_or_else(|| {
            let message = format!("The signature of a {part} of the body does not match.");
            Code::SignatureDoesNotMatch.because(message).detail("StringToSign", text)
        })
    }

    pub(crate) fn verify_chunk(&mut self, sha256: &[u8], signature: &str) -> Result<()> {
        self.verify("chunk", &self.chunk_text(sha256), signature)
    }

    /// `lines` has `name:value` and a line feed for each trailer.
    pub(crate) fn verify_trailer(&mut self, lines: &str, signature: &str) -> Result<()> {
        self.verify("trailer", &self.trailer_text(lines), signature)
    }

    /// The body that a client sends for these chunks and this trailer, which is `name:value`.
    pub fn encode<'a>(
        mut self,
        chunks: impl IntoIterator<Item = &'a [u8]>,
        trailer: Option<&str>,
    ) -> Vec<u8> {
        let mut body = Vec::new();
        for data in chunks.into_iter().filter(|data| !data.is_empty()).chain([&[][..]]) {
            let signature = self.sign(&self.chunk_text(&Sha256::digest(data)));
            body.extend(format!("{:x};chunk-signature={signature}\r\n", data.len()).bytes());
            body.extend(data);
            if let Some(line) = trailer.filter(|_| data.is_empty()) {
                let signature = self.sign(&self.trailer_text(&format!("{line}\n")));
                body.extend(format!("{line}\r\nx-amz-trailer-signature:{signature}\r\n").bytes());
            }
            body.extend(b"\r\n");
        }
        body
    }
}
