//! Contents that gateways encrypt.
//!
//! Each has a random data key, which is kept with it, sealed under the customer's key or the master
//! key. The cipher is ChaCha20 at the content's own length, so sizes, ranges and links stay as they
//! are. A part may be sent again with other bytes, so each has a salt and a key stream of its own.

use crate::{
    objects::{
        content::{Flow, Origin},
        error::Error,
        gateway::Gateway,
    },
    seams::Seams,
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
use std::{ops::Range, sync::Arc};
use transport::SealingKey;

/// Sets the seals of data keys apart from all others under the master key.
const CONTEXT: &[u8] = b"cairn data key";

/// Bytes that are encrypted under one nonce: half of the reach of ChaCha20's counter.
const SECTION_BYTES: u64 = 128 << 30;

/// The key of one content.
#[derive(Clone)]
pub struct DataKey([u8; 32]);

impl DataKey {
    /// A new key.
    pub fn random(seams: &Seams) -> Self {
        Self(seams.bytes())
    }

    /// The key as it is kept with an object.
    pub fn seal(&self, by: KeyHolder, under: &SealingKey, seams: &Seams) -> Encryption {
        Encryption { by, key: under.seal(seams.bytes(), CONTEXT, &self.0) }
    }

    /// The key of an object; none if it is sealed under another key.
    pub fn open(encryption: &Encryption, under: &SealingKey) -> Option<Self> {
        under.open(CONTEXT, &encryption.key)?.try_into().ok().map(Self)
    }

    /// The key as it is kept with an object that the cluster can decrypt by itself.
    pub async fn seal_for_cluster(&self, gateway: &Gateway) -> Result<Encryption, Error> {
        let master = gateway.master_key().await?;
        Ok(self.seal(KeyHolder::Cluster, master, &gateway.seams))
    }

    /// The key of an object that the cluster can decrypt by itself.
    pub async fn of_cluster(gateway: &Gateway, encryption: &Encryption) -> Result<Self, Error> {
        if encryption.by == KeyHolder::Customer {
            return Err(Error::NeedsKey);
        }
        let master = gateway.master_key().await?;
        Self::open(encryption, master).ok_or(Error::WrongSeal)
    }

    /// The key stream of a content, or of the part with a salt, from a byte of it on.
    pub fn cipher(&self, salt: Option<[u8; 12]>, offset: u64) -> Cipher {
        Cipher { key: self.clone(), salt: salt.unwrap_or_default(), offset }
    }
}

/// A place in a key stream.
pub struct Cipher {
    key: DataKey,
    salt: [u8; 12],
    offset: u64,
}

impl Cipher {
    /// Encrypts or decrypts the next bytes.
    pub fn apply(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let (section, within) = (self.offset / SECTION_BYTES, self.offset % SECTION_BYTES);
            let count = (SECTION_BYTES - within).min(bytes.len() as u64);
            let (now, later) = bytes.split_at_mut(count as usize);
            let mut nonce = self.salt;
            nonce.iter_mut().zip(section.to_le_bytes()).for_each(|(byte, with)| *byte ^= with);
            let mut stream = ChaCha20::new(&self.key.0.into(), &nonce.into());
            stream.seek(within);
            stream.apply_keystream(now);
            self.offset += count;
            bytes = later;
        }
    }
}

/// The way to the data key of an object.
#[derive(Clone)]
pub enum Key {
    /// It is open.
    Open(DataKey),
    /// This gateway opens it when the first bytes are read.
    Sealed(Gateway, Encryption),
}

/// The clear text of an encrypted object.
pub struct ClearText(pub Arc<OpenObject>, pub Key);

impl Origin for ClearText {
    fn read(&self, range: Range<u64>) -> Result<Flow, Error> {
        let (opened, key) = (self.0.clone(), self.1.clone());
        let flow = async move {
            let key = match key {
                Key::Open(key) => key,
                Key::Sealed(gateway, sealed) => DataKey::of_cluster(&gateway, &sealed).await?,
            };
            let (parts, end) = match opened.object().entry.parts {
                Some(_) => (opened.parts(range.clone()), range.start),
                None => (stream::empty().boxed(), range.end),
            };
            let (at, cipher) = (range.start, key.cipher(None, range.start));
            let flow = Origin::read(&opened, range)?;
            let decryption = Decryption { flow, parts, key, cipher, at, end };
            Ok::<_, Error>(stream::try_unfold(decryption, Decryption::next))
        };
        Ok(stream::once(flow).try_flatten().boxed())
    }
}

/// A range of an object that is being decrypted.
struct Decryption {
    flow: Flow,
    /// The parts that are still to come, each with its offset in the object.
    parts: BoxStream<'static, Result<(u64, Part), client::Error>>,
    key: DataKey,
    cipher: Cipher,
    /// The offset of the next byte in the object.
    at: u64,
    /// The offset at which `cipher` ceases to apply.
    end: u64,
}

impl Decryption {
    async fn next(mut self) -> Result<Option<(Bytes, Self)>, Error> {
        let Some(bytes) = self.flow.try_next().await? else { return Ok(None) };
        let mut bytes = BytesMut::from(bytes);
        let mut rest = &mut bytes[..];
        while !rest.is_empty() {
            while self.end <= self.at {
                let next = self.parts.try_next().await?.filter(|(start, _)| *start <= self.at);
                let (start, part) = next.ok_or(Error::Changed)?;
                self.cipher = self.key.cipher(part.salt, self.at - start);
                self.end = start + part.size;
            }
            let count = (self.end - self.at).min(rest.len() as u64);
            let (now, later) = rest.split_at_mut(count as usize);
            self.cipher.apply(now);
            self.at += count;
            rest = later;
        }
        Ok(Some((bytes.freeze(), self)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key_stream(salt: Option<[u8; 12]>, offset: u64, step: usize) -> [u8; 200] {
        let (mut bytes, mut cipher) = ([0; 200], DataKey([0; 32]).cipher(salt, offset));
        bytes.chunks_mut(step).for_each(|piece| cipher.apply(piece));
        bytes
    }

    #[test]
    fn the_key_stream_is_that_of_rfc_8439() {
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
