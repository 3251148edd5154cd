//! Encrypts (seals) secrets that Cairn must be able to read again, with ChaCha20-Poly1305 (RFC 8439).
//!
//! A key derived from the cluster secret seals the random *master key*. The master key seals secret access
//! keys and the data keys of objects, so rotating the cluster secret changes one record.

use model::{AccessKey, AccessKeyId, Error, ErrorKind, Sealed, SecretKey, Subject, UserName};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use std::fmt;

const MASTER_CONTEXT: &[u8] = b"cairn master key v1";

/// Seals and opens short secrets. Never printed, and compared in constant time.
#[derive(Clone, PartialEq, Eq)]
pub struct SealingKey(blake3::Hash);

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealingKey(..)")
    }
}

impl SealingKey {
    /// Creates a key from 32 random bytes.
    pub fn new(key: [u8; 32]) -> Self {
        Self(key.into())
    }

    /// The key's bytes, from which other keys are derived. Never log or store them.
    pub fn reveal(&self) -> &[u8; 32] {
        self.0.as_bytes()
    }

    /// Seals bytes under a random nonce. The seal opens only with the same context.
    pub fn seal(&self, nonce: [u8; 12], context: &[u8], plaintext: &[u8]) -> Sealed {
        let mut bytes = plaintext.to_vec();
        let unique = Nonce::assume_unique_for_key(nonce);
        let sealed = self.cipher().and_then(|cipher| {
            cipher.seal_in_place_append_tag(unique, Aad::from(context), &mut bytes).ok()
        });
        assert!(
            sealed.is_some(),
            "the cipher accepts every 32-byte key, and up to 256 GiB of input"
        );
        Sealed([&nonce[..], &bytes].concat())
    }

    /// Decrypts a seal; `None` if the key or context is wrong, or the seal was modified.
    pub fn open(&self, context: &[u8], sealed: &Sealed) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.0.split_first_chunk()?;
        let (nonce, mut bytes) = (Nonce::assume_unique_for_key(*nonce), rest.to_vec());
        Some(self.cipher()?.open_in_place(nonce, Aad::from(context), &mut bytes).ok()?.to_vec())
    }

    /// Seals the master key under this key, which is derived from a cluster secret.
    pub fn seal_master(&self, nonce: [u8; 12], master: &Self) -> Sealed {
        self.seal(nonce, MASTER_CONTEXT, master.0.as_bytes())
    }

    /// Opens the master key with this key, which is derived from a cluster secret.
    ///
    /// # Errors
    /// *Conflict*: all seals were made with other secrets.
    pub fn open_master(&self, seals: &[Sealed]) -> Result<Self, Error> {
        let key = seals.iter().find_map(|seal| self.open(MASTER_CONTEXT, seal)?.try_into().ok());
        key.map(Self::new).ok_or_else(|| {
            let message = "this cluster secret does not open the master key, which S3 needs: run `cairn \
             secret change OLD NEW` with the previous secret file as OLD, or `cairn secret \
             reset FILE --lose-keys` if that file is lost";
            Error::new(ErrorKind::Conflict, Subject::Request, message)
        })
    }

    /// Seals the secret of an access key under this master key.
    pub fn seal_secret(
        &self,
        nonce: [u8; 12],
        id: &AccessKeyId,
        user: &UserName,
        secret: &SecretKey,
    ) -> Sealed {
        self.seal(nonce, &context_of(id, user), secret.reveal().as_bytes())
    }

    /// Opens the secret of an access key with this master key.
    pub fn open_secret(
        &self,
        id: &AccessKeyId,
        user: &UserName,
        sealed: &Sealed,
    ) -> Option<SecretKey> {
        String::from_utf8(self.open(&context_of(id, user), sealed)?).ok()?.parse().ok()
    }

    /// A text that changes when an access key gets another secret, or is created again. Without this master key, it is
    /// no help in guessing the secret.
    pub fn fingerprint(&self, key: &AccessKey, secret: &SecretKey) -> String {
        let mut hasher = blake3::Hasher::new_derive_key("cairn fingerprint of a secret key v1");
        hasher.update(self.reveal()).update(blake3::hash(secret.reveal().as_bytes()).as_bytes());
        hasher.update(&key.created.to_be_bytes());
        hex::encode(&hasher.finalize().as_bytes()[..12])
    }

    fn cipher(&self) -> Option<LessSafeKey> {
        UnboundKey::new(&CHACHA20_POLY1305, self.0.as_bytes()).ok().map(LessSafeKey::new)
    }
}

/// The context that binds a sealed secret to its access key and user. No access key ID contains a slash, so no two
/// pairs have the same context.
fn context_of(id: &AccessKeyId, user: &UserName) -> Vec<u8> {
    format!("cairn secret key v1/{id}/{user}").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_opens_only_unmodified_and_with_its_key_and_context() {
        let key = SealingKey::new([1; 32]);
        let sealed = key.seal([2; 12], b"here", b"clear");
        assert_eq!(key.open(b"here", &sealed).unwrap(), b"clear");
        assert_eq!(key.open(b"there", &sealed), None);
        assert_eq!(SealingKey::new([3; 32]).open(b"here", &sealed), None);
        for at in 0..sealed.0.len() {
            let mut changed = sealed.clone();
            changed.0[at] ^= 1;
            assert_eq!(key.open(b"here", &changed), None);
            assert_eq!(key.open(b"here", &Sealed(sealed.0[..at].to_vec())), None);
        }
    }
}
