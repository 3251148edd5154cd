//! The protection of records (RFC 8446, 5.2). A record is copied once to be encrypted, and is decrypted in place.

use ring::aead::{self, Aad, LessSafeKey, UnboundKey};
use tokio_rustls::rustls::{
    ConnectionTrafficSecrets, ContentType, Error, ProtocolVersion,
    crypto::cipher::{
        AeadKey, InboundOpaqueMessage, InboundPlainMessage, Iv, MessageDecrypter, MessageEncrypter,
        Nonce, OutboundOpaqueMessage, OutboundPlainMessage, PrefixedPayload, Tls13AeadAlgorithm,
        UnsupportedOperationError, make_tls13_aad,
    },
};

/// The cipher of a suite.
pub(super) struct Aead(pub(super) &'static aead::Algorithm);

impl Aead {
    fn traffic_key(&self, key: &AeadKey, iv: Iv) -> Box<TrafficKey> {
        let key = UnboundKey::new(self.0, key.as_ref()).expect("rustls derives `key_len` bytes");
        Box::new(TrafficKey { key: LessSafeKey::new(key), iv })
    }
}

impl Tls13AeadAlgorithm for Aead {
    fn encrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageEncrypter> {
        self.traffic_key(&key, iv)
    }

    fn decrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageDecrypter> {
        self.traffic_key(&key, iv)
    }

    fn key_len(&self) -> usize {
        self.0.key_len()
    }

    fn extract_keys(
        &self,
        _: AeadKey,
        _: Iv,
    ) -> Result<ConnectionTrafficSecrets, UnsupportedOperationError> {
        Err(UnsupportedOperationError)
    }
}

/// The key of one direction of a connection.
struct TrafficKey {
    key: LessSafeKey,
    iv: Iv,
}

impl TrafficKey {
    /// Rustls uses each sequence number once for a key.
    fn nonce(&self, sequence: u64) -> aead::Nonce {
        aead::Nonce::assume_unique_for_key(Nonce::new(&self.iv, sequence).0)
    }
}

impl MessageEncrypter for TrafficKey {
    fn encrypt(
        &mut self,
        plain: OutboundPlainMessage<'_>,
        sequence: u64,
    ) -> Result<OutboundOpaqueMessage, Error> {
        let length = self.encrypted_payload_len(plain.payload.len());
        let mut record = PrefixedPayload::with_capacity(length);
        record.extend_from_chunks(&plain.payload);
        record.extend_from_slice(&[plain.typ.into()]);
        let header = Aad::from(make_tls13_aad(length));
        let tag = self
            .key
            .seal_in_place_separate_tag(self.nonce(sequence), header, record.as_mut())
            .map_err(|_| Error::EncryptError)?;
        record.extend_from_slice(tag.as_ref());
        // On the outside, every record of TLS 1.3 has this type and version.
        let (outer_type, version) = (ContentType::ApplicationData, ProtocolVersion::TLSv1_2);
        Ok(OutboundOpaqueMessage::new(outer_type, version, record))
    }

    fn encrypted_payload_len(&self, content_length: usize) -> usize {
        // The content's type takes one byte.
        content_length + 1 + self.key.algorithm().tag_len()
    }
}

impl MessageDecrypter for TrafficKey {
    fn decrypt<'a>(
        &mut self,
        mut record: InboundOpaqueMessage<'a>,
        sequence: u64,
    ) -> Result<InboundPlainMessage<'a>, Error> {
        let header = Aad::from(make_tls13_aad(record.payload.len()));
        // This also rejects a record that is shorter than a tag.
        let plain_length = self
            .key
            .open_in_place(self.nonce(sequence), header, &mut record.payload)
            .map_err(|_| Error::DecryptError)?
            .len();
        record.payload.truncate(plain_length);
        // This rejects more than 16 KiB of content, and a record without a type.
        record.into_tls13_unpadded_message()
    }
}
