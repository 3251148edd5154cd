//! Writes the data of a found upload as a new object.

use super::{
    ObjectPath,
    encrypted::{EncryptedSalvage, StoredStream},
    found::{Data, Found},
};
use crate::{
    orphan_blob::{self, Addresses},
    segments::Segment,
};
use bytes::Bytes;
use client::{Client, Error, PutObject, Source};
use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use model::{Condition, ContentId, EncryptionMark, Properties, Version};

/// The property of copies that may be ciphertext.
const MAYBE_ENCRYPTED_PROPERTY: (&str, &str) = ("recovery", "may-be-encrypted");

/// Where a copy is written, and under which conditions.
pub struct Target {
    pub path: ObjectPath,
    pub content: Option<ContentId>,
    pub conditions: Vec<Condition>,
    /// Whether plaintext is encrypted under the container's default key.
    pub encrypts: bool,
}

impl Target {
    pub fn put(&self, client: &Client, source: Source) -> PutObject {
        let ObjectPath { account, container, object } = &self.path;
        let mut put = client.put_object(account, container, object, source).autocreate(false);
        if let Some(content) = self.content {
            put = put.content(content);
        }
        self.conditions.iter().cloned().fold(put, PutObject::condition)
    }
}

/// What became of an upload.
pub enum Copied {
    /// This much plaintext was stored. An encrypted upload was verified, and is under its KMS key, or else SSE-S3.
    Readable { version: Version, bytes: u64 },
    /// The ciphertext was stored with its sealed key, which a customer or Vault can open.
    Sealed { version: Version },
    /// The encrypted data is cut short or modified.
    Damaged,
    /// The key is lost.
    KeyLost,
}

/// Copies uploads.
pub struct Copier<'a> {
    pub client: &'a Client,
    pub addresses: &'a Addresses,
    pub encrypted: EncryptedSalvage<'a>,
}

impl Copier<'_> {
    /// Whether the upload is under a KMS key, which only its own account can use.
    pub async fn has_kms_key(&self, found: &Found) -> Result<bool, Error> {
        if found.mark != EncryptionMark::Encrypted {
            return Ok(false);
        }
        Ok(self.header(&found.data).await?.is_some_and(|(sealed, _)| {
            matches!(cipher::KeyId::of(&sealed), cipher::KeyId::Kms { .. })
        }))
    }

    /// An upload without an encryption mark is copied even if it seems encrypted, because its chunks may hold the only
    /// plaintext.
    pub async fn copy(&self, found: &Found, target: &Target) -> Result<Copied, Error> {
        if found.mark == EncryptionMark::Encrypted {
            let streams = self.streams(found).await?;
            return Box::pin(self.encrypted.copy(target, streams)).await;
        }
        let bytes = read_stored(self.client, &found.data, self.addresses, None);
        // The MD5 gives the copy the ETag that S3 and Swift clients know.
        let mut put = target.put(self.client, Source::stream(bytes).sized(found.size())).md5(true);
        if let Data::Packed { media_type, .. } = &found.data {
            put = put.mime_type(media_type);
        }
        if found.mark == EncryptionMark::Unknown {
            let (key, value) = MAYBE_ENCRYPTED_PROPERTY;
            put = put.properties(Properties::from([(key.into(), value.into())]));
        }
        if target.encrypts {
            put = put.encrypt();
        }
        let stored = put.await?;
        Ok(Copied::Readable { version: stored.version, bytes: stored.size })
    }

    async fn streams(&self, found: &Found) -> Result<Vec<StoredStream>, Error> {
        let Data::Segments(segments) = &found.data else {
            return Ok(vec![self.stream(&found.data, 0, found.size()).await?]);
        };
        let parts: Vec<_> = segments.chunk_by(Segment::is_of_same_part).collect();
        let mut streams = Vec::new();
        for part in parts {
            let number = part[0].blob.label.part_number().unwrap_or(0);
            let length = part.iter().map(Segment::length).sum();
            streams.push(self.stream(&Data::Segments(part.to_vec()), number, length).await?);
        }
        Ok(streams)
    }

    async fn stream(&self, data: &Data, part: u32, length: u64) -> Result<StoredStream, Error> {
        let header = self.header(data).await?;
        let bytes = read_stored(self.client, data, self.addresses, None);
        Ok(StoredStream { part, length, header, bytes })
    }

    async fn header(&self, data: &Data) -> Result<Option<(model::Encryption, [u8; 12])>, Error> {
        let limit = Some(cipher::HEADER_BYTES as u64);
        let start = read_stored(self.client, data, self.addresses, limit).try_next().await?;
        Ok(cipher::parse_header(&start.unwrap_or_default()))
    }
}

/// Streams the stored bytes. With a `limit`, only up to that many of the first blob.
pub fn read_stored(
    client: &Client,
    data: &Data,
    addresses: &Addresses,
    limit: Option<u64>,
) -> BoxStream<'static, Result<Bytes, model::Error>> {
    let (extent, mut range) = match data {
        Data::Segments(segments) if limit.is_none() => {
            return orphan_blob::read(client, segments, addresses).boxed();
        }
        Data::Segments(segments) => {
            let Segment { blob, start } = &segments[0];
            (&blob.extent, *start..blob.extent.length())
        }
        Data::Packed { pack, range, .. } => (&**pack, range.clone()),
    };
    if let Some(limit) = limit {
        range.end = range.end.min(range.start + limit);
    }
    orphan_blob::read_range(client, extent, range, addresses).boxed()
}
