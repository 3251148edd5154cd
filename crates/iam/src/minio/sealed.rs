//! The encryption of bodies in MinIO's admin API, under the caller's secret key.
//!
//! A sealed body is 32 bytes of salt, the number of a cipher, 8 bytes of nonce, and fragments of 16 KiB with a tag each.

use argon2::{Algorithm, Argon2, Params, Version};
use client::SecretKey;
use ring::aead::{AES_256_GCM, Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use tokio::sync::Semaphore;

/// The memory that the derivation of a key takes.
pub const KEY_MEMORY_BYTES: u64 = 64 << 20;

const SALT_BYTES: usize = 32;
const NONCE_BYTES: usize = 8;
const FRAGMENT_BYTES: usize = 16 << 10;
const TAG_BYTES: usize = 16;

const AES_GCM: u8 = 0;
const CHACHA20: u8 = 1;

/// The process derives one key at a time.
static DERIVATION: Semaphore = Semaphore::const_new(1);

/// A derived key, with what a body says about it.
pub struct BodyKey {
    salt: [u8; SALT_BYTES],
    cipher: u8,
    key: LessSafeKey,
}

impl BodyKey {
    pub async fn new(secret: &SecretKey, salt: [u8; SALT_BYTES]) -> Option<Self> {
        Self::derive(secret, salt, AES_GCM).await
    }

    async fn derive(secret: &SecretKey, salt: [u8; SALT_BYTES], cipher: u8) -> Option<Self> {
        let algorithm = match cipher {
            AES_GCM => &AES_256_GCM,
            CHACHA20 => &CHACHA20_POLY1305,
            _ => return None,
        };
        let secret = secret.clone();
        let turn = DERIVATION.acquire().await.ok()?;
        let derived = tokio::task::spawn_blocking(move || {
            // A caller that disconnects must not end its turn early.
            let _turn = turn;
            let params = Params::new((KEY_MEMORY_BYTES >> 10) as u32, 1, 4, None).ok()?;
            let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
            let mut key = [0; 32];
            argon2.hash_password_into(secret.reveal().as_bytes(), &salt, &mut key).ok()?;
            Some(key)
        });
        let key = UnboundKey::new(algorithm, &derived.await.ok()??).ok()?;
        Some(Self { salt, cipher, key: LessSafeKey::new(key) })
    }

    /// Returns the plaintext, and the key for the response. `None` if the body is not sealed under this secret.
    pub async fn open(secret: &SecretKey, body: &[u8]) -> Option<(Vec<u8>, Self)> {
        let (salt, rest) = body.split_first_chunk()?;
        let (cipher, rest) = rest.split_first()?;
        let (nonce, sealed) = rest.split_first_chunk()?;
        if sealed.is_empty() {
            return None;
        }
        let key = Self::derive(secret, *salt, *cipher).await?;
        let count = sealed.len().div_ceil(FRAGMENT_BYTES + TAG_BYTES);
        let mut clear = Vec::new();
        for (number, fragment) in (1..).zip(sealed.chunks(FRAGMENT_BYTES + TAG_BYTES)) {
            let (nonce, data) = key.parameters(nonce, number, count)?;
            clear.extend_from_slice(
                key.key.open_in_place(nonce, data, &mut fragment.to_vec()).ok()?,
            );
        }
        Some((clear, key))
    }

    /// Seals a body that is not empty. The nonce must be random.
    pub fn seal(&self, nonce: [u8; NONCE_BYTES], clear: &[u8]) -> Option<Vec<u8>> {
        let mut body = [&self.salt[..], &[self.cipher], &nonce].concat();
        let count = clear.len().div_ceil(FRAGMENT_BYTES);
        for (number, fragment) in (1..).zip(clear.chunks(FRAGMENT_BYTES)) {
            let (nonce, data) = self.parameters(&nonce, number, count)?;
            let mut fragment = fragment.to_vec();
            self.key.seal_in_place_append_tag(nonce, data, &mut fragment).ok()?;
            body.extend(fragment);
        }
        Some(body)
    }

    /// The nonce and the associated data of a fragment. Fragments are numbered from 1.
    fn parameters(
        &self,
        nonce: &[u8; NONCE_BYTES],
        number: u32,
        count: usize,
    ) -> Option<(Nonce, Aad<Vec<u8>>)> {
        let numbered = |number: u32| {
            Nonce::try_assume_unique_for_key(&[&nonce[..], &number.to_le_bytes()].concat()).ok()
        };
        let tag = self.key.seal_in_place_separate_tag(numbered(0)?, Aad::empty(), &mut []).ok()?;
        let flag = if number as usize == count { 0x80 } else { 0 };
        Some((numbered(number)?, Aad::from([&[flag], tag.as_ref()].concat())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_body_opens_only_whole_and_under_its_secret() {
        let secret = "the secret".parse().unwrap();
        let clear = vec![7; 2 * FRAGMENT_BYTES];
        let body = BodyKey::new(&secret, [1; 32]).await.unwrap().seal([2; 8], &clear).unwrap();
        assert_eq!(BodyKey::open(&secret, &body).await.unwrap().0, clear);
        let first_fragment = &body[..body.len() - FRAGMENT_BYTES - TAG_BYTES];
        assert!(BodyKey::open(&secret, first_fragment).await.is_none());
        assert!(BodyKey::open(&"another secret".parse().unwrap(), &body).await.is_none());
    }
}
