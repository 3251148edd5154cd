//! Server-side encryption of object data.
//!
//! Each object has a random data key, stored with it and sealed under the customer's key or the master key. The
//! cipher is ChaCha20, which preserves length, so sizes, ranges and links are unaffected. A part can be uploaded
//! again with different bytes, so each part has its own salt and key stream.

use crate::{
    env::GatewayEnv,
    objects::{
        error::Error,
        gateway::Gateway,
        readable_data::{DataSource, DataStream},
    },
};
use bytes::{Bytes, BytesMut};
use chacha20::{
    ChaCha20,
    cipher::{KeyIvInit, StreamCipher, StreamCipherSeek},
};
use client::{Encryption, KeyHolder, OpenObject, Part};
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use sha2::{Digest, Sha256};
use std::{ops::Range, sync::Arc};
use transport::SealingKey;

/// Domain separation for data keys sealed under the master key.
const CONTEXT: &[u8] = b"cairn data key";

/// Domain separation for ETags derived from a customer's key.
const ETAG_CONTEXT: &[u8] = b"cairn etag";

/// The number of bytes encrypted under one nonce: half the range of ChaCha20's counter.
const SECTION_BYTES: u64 = 128 << 30;

/// The data key of one object.
#[derive(Clone)]
pub struct DataKey {
    bytes: [u8; 32],
    /// The customer's key, if a new object is stored with SSE-C.
    customer_key: Option<[u8; 32]>,
}

impl DataKey {
    /// A new key.
    pub fn random(env: &GatewayEnv) -> Self {
        Self::new(env.random_bytes())
    }

    fn new(bytes: [u8; 32]) -> Self {
        Self { bytes, customer_key: None }
    }

    /// Attaches the SSE-C key, so that only its holder can compare the stored MD5 with a guess.
    pub fn for_customer(self, customer_key: Option<[u8; 32]>) -> Self {
        Self { customer_key, ..self }
    }

    /// The value stored in place of the plaintext's MD5, which becomes the ETag. It cannot depend on the data key:
    /// each attempt of a retried request has a different key, but must store the same value.
    pub fn stored_md5(&self, md5: [u8; 16]) -> [u8; 16] {
        let Some(customer_key) = self.customer_key else { return md5 };
        // The input has a fixed length and the output is truncated, so no HMAC is needed.
        let hash = Sha256::digest([ETAG_CONTEXT, &customer_key, &md5].concat());
        std::array::from_fn(|index| hash[index])
    }

    /// Seals the key for storage with an object.
    pub fn seal(
        &self,
        key_holder: KeyHolder,
        sealing_key: &SealingKey,
        env: &GatewayEnv,
    ) -> Encryption {
        Encryption {
            by: key_holder,
            key: sealing_key.seal(env.random_bytes(), CONTEXT, &self.bytes),
        }
    }

    /// Unseals an object's key; `None` if it is sealed under another key.
    pub fn open(encryption: &Encryption, sealing_key: &SealingKey) -> Option<Self> {
        sealing_key.open(CONTEXT, &encryption.key)?.try_into().ok().map(Self::new)
    }

    /// Seals the key under the cluster's master key (SSE-S3).
    pub async fn seal_with_master_key(&self, gateway: &Gateway) -> Result<Encryption, Error> {
        let master_key = gateway.master_key().await?;
        Ok(self.seal(KeyHolder::Cluster, master_key, &gateway.env))
    }

    /// Unseals an object's key with the cluster's master key.
    pub async fn open_with_master_key(
        gateway: &Gateway,
        encryption: &Encryption,
    ) -> Result<Self, Error> {
        if encryption.by == KeyHolder::Customer {
            return Err(Error::NeedsKey);
        }
        let master_key = gateway.master_key().await?;
        Self::open(encryption, master_key).ok_or(Error::WrongMasterKey)
    }

    /// The key stream of an object, or of the part with `salt`, starting at `offset`.
    pub fn cipher(&self, salt: Option<[u8; 12]>, offset: u64) -> KeyStream {
        KeyStream { key: self.clone(), salt: salt.unwrap_or_default(), offset }
    }
}

/// A position in a key stream.
pub struct KeyStream {
    key: DataKey,
    salt: [u8; 12],
    offset: u64,
}

impl KeyStream {
    /// Encrypts or decrypts the next bytes.
    pub fn apply(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let (section, section_offset) =
                (self.offset / SECTION_BYTES, self.offset % SECTION_BYTES);
            let count = (SECTION_BYTES - section_offset).min(bytes.len() as u64);
            let (current, remaining) = bytes.split_at_mut(count as usize);
            let mut nonce = self.salt;
            nonce
                .iter_mut()
                .zip(section.to_le_bytes())
                .for_each(|(byte, section_byte)| *byte ^= section_byte);
            let mut stream = ChaCha20::new(&self.key.bytes.into(), &nonce.into());
            stream.seek(section_offset);
            stream.apply_keystream(current);
            self.offset += count;
            bytes = remaining;
        }
    }
}

/// An object's data key, unsealed or still sealed.
#[derive(Clone)]
pub enum DecryptionKey {
    /// An unsealed key.
    Open(DataKey),
    /// A key that the gateway unseals on the first read.
    Sealed(Gateway, Encryption),
}

/// The plaintext of an encrypted object.
pub struct PlaintextSource(pub Arc<OpenObject>, pub DecryptionKey);

impl DataSource for PlaintextSource {
    fn read(&self, range: Range<u64>) -> Result<DataStream, Error> {
        let (opened, key) = (self.0.clone(), self.1.clone());
        let stream = async move {
            let key = match key {
                DecryptionKey::Open(key) => key,
                DecryptionKey::Sealed(gateway, sealed) => {
                    DataKey::open_with_master_key(&gateway, &sealed).await?
                }
            };
            let (parts, end) = match opened.object().entry.parts {
                Some(_) => (opened.parts(range.clone()), range.start),
                None => (stream::empty().boxed(), range.end),
            };
            let (at, cipher) = (range.start, key.cipher(None, range.start));
            let stream = DataSource::read(&opened, range)?;
            let decryption =
                DecryptingReader { ciphertext: stream, parts, key, cipher, offset: at, end };
            Ok::<_, Error>(stream::try_unfold(decryption, DecryptingReader::next))
        };
        Ok(stream::once(stream).try_flatten().boxed())
    }
}

/// A range of an object that is being decrypted.
struct DecryptingReader {
    ciphertext: DataStream,
    /// The remaining parts, each with its offset in the object.
    parts: BoxStream<'static, Result<(u64, Part), client::Error>>,
    key: DataKey,
    cipher: KeyStream,
    /// The offset of the next byte in the object.
    offset: u64,
    /// The offset at which `cipher` ceases to apply.
    end: u64,
}

impl DecryptingReader {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, Error> {
        let Some(bytes) = self.ciphertext.try_next().await? else { return Ok(None) };
        let mut bytes = BytesMut::from(bytes);
        let mut rest = &mut bytes[..];
        while !rest.is_empty() {
            while self.end <= self.offset {
                let next = self.parts.try_next().await?.filter(|(start, _)| *start <= self.offset);
                let (start, part) = next.ok_or(Error::Changed)?;
                self.cipher = self.key.cipher(part.salt, self.offset - start);
                self.end = start + part.size;
            }
            let count = (self.end - self.offset).min(rest.len() as u64);
            let (current, remaining) = rest.split_at_mut(count as usize);
            self.cipher.apply(current);
            self.offset += count;
            rest = remaining;
        }
        Ok(Some((bytes.freeze(), self)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key_stream(salt: Option<[u8; 12]>, offset: u64, step: usize) -> [u8; 200] {
        let (mut bytes, mut cipher) = ([0; 200], DataKey::new([0; 32]).cipher(salt, offset));
        bytes.chunks_mut(step).for_each(|piece| cipher.apply(piece));
        bytes
    }

    #[test]
    fn key_stream_matches_rfc_8439() {
        assert_eq!(hex::encode(&key_stream(None, 0, 200)[..8]), "76b8e0ada0f13d90");
    }

    #[test]
    fn the_key_stream_depends_on_the_offset_and_not_on_the_pieces() {
        for offset in [0, 63, SECTION_BYTES - 70, 2 * SECTION_BYTES - 70] {
            let whole = key_stream(None, offset, 200);
            assert_eq!(whole, key_stream(None, offset, 9));
            assert_eq!(whole[100..], key_stream(None, offset + 100, 200)[..100]);
        }
    }

    #[test]
    fn parts_and_sections_have_key_streams_of_their_own() {
        assert_ne!(key_stream(None, 0, 200), key_stream(Some([1; 12]), 0, 200));
        assert_ne!(key_stream(None, 0, 200), key_stream(None, SECTION_BYTES, 200));
    }
}
