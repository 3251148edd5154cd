//! MinIO's keys: the master key opens a data key, which opens the key of an object.

use crate::{drive::SYSTEM_BUCKET, fragments, invalid, meta::Metadata, packets};
use base64::prelude::{BASE64_STANDARD, Engine};
use ring::{
    aead::{AES_256_GCM, Aad, Algorithm, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hmac,
};
use serde::Deserialize;
use std::{collections::BTreeMap, io};

pub const SEALED_KEY_OF_S3: &str = "server-side-encryption-s3-sealed-key";
pub const SEALED_KEY_OF_KMS: &str = "server-side-encryption-kms-sealed-key";

const VARIABLE: &str = "MINIO_KMS_SECRET_KEY";

type Key = [u8; 32];

/// How a version is encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encryption {
    S3,
    Kms,
}

/// The key in `MINIO_KMS_SECRET_KEY`.
#[derive(Clone)]
pub struct MasterKey(Key);

/// A sealed data key, in the JSON of releases before 2024.
#[derive(Deserialize)]
struct OldDataKey {
    aead: String,
    iv: String,
    nonce: String,
    bytes: String,
}

/// The beginning of an encrypted file of settings.
#[derive(Deserialize)]
struct FileHeader {
    kmskey: String,
    algorithm: String,
    nonce: String,
}

fn mac(key: &Key, message: &[u8]) -> Key {
    let mut result = [0; 32];
    result.copy_from_slice(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message).as_ref());
    result
}

pub fn aead_key(algorithm: &'static Algorithm, key: &Key) -> io::Result<LessSafeKey> {
    UnboundKey::new(algorithm, key).map(LessSafeKey::new).map_err(malformed)
}

fn malformed<E>(_: E) -> io::Error {
    invalid("its sealed key is not valid")
}

fn base64(text: impl AsRef<[u8]>) -> io::Result<Vec<u8>> {
    BASE64_STANDARD.decode(text).map_err(malformed)
}

/// The JSON that binds a data key to its object. It has the escapes of Go's library.
fn associated_data(context: &BTreeMap<String, String>) -> String {
    let escape = |c: char| match c {
        '"' | '\\' | '\n' | '\r' | '\t' => c.escape_default().to_string(),
        ..' ' | '<' | '>' | '&' | '\u{2028}' | '\u{2029}' => format!("\\u{:04x}", u32::from(c)),
        _ => c.to_string(),
    };
    let quote = |text: &str| format!("\"{}\"", String::from_iter(text.chars().map(escape)));
    let pairs = context.iter().map(|(name, value)| format!("{}:{}", quote(name), quote(value)));
    format!("{{{}}}", Vec::from_iter(pairs).join(","))
}

impl MasterKey {
    /// Parses `NAME:BASE64`.
    ///
    /// # Errors
    /// The text has another form. The message does not quote it.
    pub fn parse(text: &str) -> io::Result<Self> {
        let key =
            text.trim().split_once(':').and_then(|(_, key)| base64(key).ok()?.try_into().ok());
        key.map(Self).ok_or_else(|| {
            invalid(format!("{VARIABLE} must be a name, a colon, and 32 bytes in Base64"))
        })
    }

    fn required(key: Option<&Self>) -> io::Result<&Self> {
        key.ok_or_else(|| invalid(format!("it is encrypted: set {VARIABLE} as it was for MinIO")))
    }

    fn open_data_key(&self, sealed: &[u8], context: &BTreeMap<String, String>) -> io::Result<Key> {
        let (is_chacha, iv, nonce, mut bytes) = match serde_json::from_slice(sealed) {
            Ok(OldDataKey { aead, iv, nonce, bytes }) => {
                (aead.starts_with("ChaCha20"), base64(iv)?, base64(nonce)?, base64(bytes)?)
            }
            Err(_) => {
                let (bytes, end) = sealed.split_last_chunk::<28>().ok_or(()).map_err(malformed)?;
                (false, end[..16].to_vec(), end[16..].to_vec(), bytes.to_vec())
            }
        };
        let key = if is_chacha {
            let iv = <[u8; 16]>::try_from(iv).map_err(malformed)?;
            let derived = chacha20::hchacha::<chacha20::R20>(&self.0.into(), &iv.into());
            aead_key(&CHACHA20_POLY1305, &derived.into())?
        } else {
            aead_key(&AES_256_GCM, &mac(&self.0, &iv))?
        };
        let nonce = Nonce::try_assume_unique_for_key(&nonce).map_err(malformed)?;
        let opened = key.open_in_place(nonce, Aad::from(associated_data(context)), &mut bytes);
        let opened = opened.map_err(|_| {
            invalid(format!("it is encrypted with another key than that in {VARIABLE}"))
        })?;
        Key::try_from(&*opened).map_err(malformed)
    }

    /// Decrypts a file of MinIO's settings or users. One in plain text is returned as it is.
    pub(crate) fn open_file(key: Option<&Self>, name: &str, file: Vec<u8>) -> io::Result<Vec<u8>> {
        if str::from_utf8(&file).is_ok() {
            return Ok(file);
        }
        let split = || {
            let (length, rest) = file.strip_prefix(&[1])?.split_first_chunk()?;
            let (header, sealed) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            Some((serde_json::from_slice::<FileHeader>(header).ok()?, sealed))
        };
        let (header, sealed) = split().ok_or_else(|| invalid("it has an unknown encryption"))?;
        let context = [(SYSTEM_BUCKET.into(), format!("{}/{name}", SYSTEM_BUCKET))];
        let key = Self::required(key)?.open_data_key(&base64(header.kmskey)?, &context.into())?;
        let is_aes = header.algorithm.starts_with("AES");
        let key = aead_key(if is_aes { &AES_256_GCM } else { &CHACHA20_POLY1305 }, &key)?;
        let nonce = base64(header.nonce)?.try_into().map_err(malformed)?;
        fragments::open(&key, &nonce, sealed).ok_or_else(|| invalid("it cannot be decrypted"))
    }
}

/// The key of one version.
pub struct ObjectKey {
    key: Key,
    has_part_keys: bool,
}

impl ObjectKey {
    pub fn unseal(
        internal: &Metadata,
        encryption: Encryption,
        (bucket, key): (&str, &str),
        master_key: Option<&MasterKey>,
    ) -> io::Result<Self> {
        let field = |name: &str| internal.get(name).ok_or(()).map_err(malformed);
        let path = format!("{bucket}/{}", key.trim_end_matches('/'));
        let mut context = BTreeMap::new();
        if let Some(own) = internal.get("server-side-encryption-context") {
            let parsed: Option<_> = serde_json::from_slice(&base64(own)?).map_err(malformed)?;
            context = parsed.unwrap_or_default();
        }
        context.entry(bucket.to_owned()).or_insert_with(|| path.clone());
        let sealed_data_key = base64(field("server-side-encryption-s3-kms-sealed-key")?)?;
        let data_key =
            MasterKey::required(master_key)?.open_data_key(&sealed_data_key, &context)?;

        let (domain, sealed): (&[u8], _) = match encryption {
            Encryption::S3 => (b"SSE-S3", SEALED_KEY_OF_S3),
            Encryption::Kms => (b"SSE-KMS", SEALED_KEY_OF_KMS),
        };
        let iv = base64(field("server-side-encryption-iv")?)?;
        let algorithm = field("server-side-encryption-seal-algorithm")?;
        let sealing_key = mac(&data_key, &[&iv, domain, algorithm, path.as_bytes()].concat());
        let key = packets::open(&sealing_key, base64(field(sealed)?)?)?;
        Ok(Self {
            key: key.try_into().map_err(malformed)?,
            has_part_keys: internal.contains_key("encrypted-multipart"),
        })
    }

    pub fn of_part(&self, number: u32) -> Key {
        if self.has_part_keys { mac(&self.key, &number.to_le_bytes()) } else { self.key }
    }

    /// Decrypts a value of the metadata.
    pub fn open(&self, purpose: &[u8], sealed: &[u8]) -> io::Result<Vec<u8>> {
        packets::open(&mac(&self.key, purpose), sealed.to_vec())
    }
}
