//! The encryption of bodies in MinIO's admin API, under the caller's secret key.
//!
//! A sealed body is 32 bytes of salt, the number of a cipher, 8 bytes of nonce, and the encrypted [`fragments`].

use argon2::{Algorithm, Argon2, Params, Version};
use client::SecretKey;
use minio::fragments::{self, BaseNonce};
use ring::aead::{AES_256_GCM, CHACHA20_POLY1305, LessSafeKey, UnboundKey};
use tokio::sync::Semaphore;

/// The memory that the derivation of a key takes.
pub const KEY_MEMORY_BYTES: u64 = 64 << 20;

const SALT_BYTES: usize = 32;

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
        let key = Self::derive(secret, *salt, *cipher).await?;
        Some((fragments::open(&key.key, nonce, sealed)?, key))
    }

    /// Seals a body that is not empty. The nonce must be random.
    pub fn seal(&self, nonce: BaseNonce, clear: &[u8]) -> Option<Vec<u8>> {
        let sealed = fragments::seal(&self.key, &nonce, clear)?;
        Some([&self.salt[..], &[self.cipher], &nonce, &sealed].concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fragments::{FRAGMENT_BYTES, TAG_BYTES};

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
