//! Session tokens. A token is a sealed [`Session`], so every gateway can verify it and none stores it.
//!
//! | bytes | field |
//! |---|---|
//! | 1 | format, 1 |
//! | 18 | random salt, which also gives the access key ID |
//! | variable | the session in postcard's encoding, under ChaCha20-Poly1305 |
//!
//! Sent in base64url. The cipher's key and the secret key are derived from the master key and the first two fields.

use crate::{Code, Result};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD as BASE64};
use model::{AccessKeyId, SecretKey, Session};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hmac,
};
use std::array;

const FORMAT: u8 = 1;
const SALT_BYTES: usize = 18;

/// A presigned URL with a token of this length still fits into the 8 KiB that proxies allow.
const MAX_TOKEN_BYTES: usize = 6 * 1024;

/// Temporary credentials.
pub struct TemporaryKey {
    pub id: AccessKeyId,
    pub secret: SecretKey,
    /// The session token.
    pub token: String,
}

/// Seals and opens session tokens.
pub struct SessionKey(hmac::Key);

impl SessionKey {
    /// The key of the cluster with this master key.
    pub fn new(master: &[u8; 32]) -> Self {
        Self(hmac::Key::new(hmac::HMAC_SHA512, master))
    }

    /// Creates credentials for a session. `salt` must be random.
    ///
    /// # Errors
    /// `PackedPolicyTooLarge`.
    pub fn issue(&self, session: &Session, salt: [u8; SALT_BYTES]) -> Result<TemporaryKey> {
        let seal = || {
            let mut bytes = postcard::to_vec(session).ok()?;
            let (cipher, nonce) = self.cipher(&salt)?;
            cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes).ok()?;
            Some(BASE64.encode([&[FORMAT][..], &salt, &bytes].concat()))
        };
        let token = seal().filter(|token| token.len() <= MAX_TOKEN_BYTES).ok_or_else(|| {
            Code::PackedPolicyTooLarge.because(
                "The session policy and the claims that policies name do not fit into a session token.",
            )
        })?;
        Ok(TemporaryKey { id: AccessKeyId::generate(salt), secret: self.secret(&salt), token })
    }

    /// The session and the secret key of a token, even of an expired one. `None` if the token was altered, or belongs
    /// to another cluster or access key.
    pub fn open(&self, id: &AccessKeyId, token: &str) -> Option<(Session, SecretKey)> {
        if token.len() > MAX_TOKEN_BYTES {
            return None;
        }
        let bytes = BASE64.decode(token).ok()?;
        let (salt, sealed) = bytes.strip_prefix(&[FORMAT])?.split_first_chunk::<SALT_BYTES>()?;
        let ((cipher, nonce), mut sealed) = (self.cipher(salt)?, sealed.to_vec());
        let clear = cipher.open_in_place(nonce, Aad::empty(), &mut sealed).ok()?;
        let session = postcard::from_bytes(clear).ok()?;
        (*id == AccessKeyId::generate(*salt)).then(|| (session, self.secret(salt)))
    }

    /// Each key seals one token, so the nonce is constant.
    fn cipher(&self, salt: &[u8]) -> Option<(LessSafeKey, Nonce)> {
        let key: [u8; 32] = self.derive("cairn session token", salt);
        let key = UnboundKey::new(&CHACHA20_POLY1305, &key).ok()?;
        Some((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; 12])))
    }

    fn secret(&self, salt: &[u8]) -> SecretKey {
        SecretKey::generate(self.derive("cairn session secret", salt))
    }

    fn derive<const N: usize>(&self, purpose: &str, salt: &[u8]) -> [u8; N] {
        let tag = hmac::sign(&self.0, &[purpose.as_bytes(), &[FORMAT], salt].concat());
        array::from_fn(|index| tag.as_ref()[index])
    }
}
