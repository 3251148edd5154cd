//! Writes the plaintext of one version. Each request has a signed `Content-MD5`, so the target verifies the bytes.

use super::{bucket::TargetBucket, head::TAGS};
use crate::bucket::target::{SendError, Source};
use base64::prelude::{BASE64_STANDARD, Engine};
use client::{ByteRange, Download, OpenObject};
use futures::{StreamExt, TryStreamExt};
use http::{HeaderMap, Method};
use md5::{Digest, Md5};
use model::{FailureReason, ObjectName};
use provider::api::{ApiError, ApiRequest};
use s3::{object::encryption::SSE_S3_HEADER, xml::XmlWriter};
use std::{io, ops::Range, sync::atomic::Ordering, time::Duration};

/// S3's limits.
const MIN_PART_BYTES: u64 = 5 << 20;
const MAX_PUT_BYTES: u64 = 5 << 30;
const MAX_PARTS: u64 = 10_000;

/// The part size for a version that is too large for one request, and has no usable parts.
const PART_BYTES: u64 = 256 << 20;

/// A larger version needs a stream's permit.
const SMALL_BYTES: u64 = 256 * 1024;

/// A failed upload starts over, so a part is repeated first.
const PART_ATTEMPTS: u64 = 4;

/// The bytes of one request.
struct Piece {
    range: Range<u64>,
    md5: Option<[u8; 16]>,
}

/// Stores a version at the target, with `headers`. Returns those that the target has taken.
pub async fn upload(
    source: &Source,
    bucket: &TargetBucket,
    opened: OpenObject,
    mut headers: HeaderMap,
) -> Result<HeaderMap, SendError> {
    let must_encrypt = headers.contains_key(SSE_S3_HEADER);
    if must_encrypt && bucket.ignores_encryption.load(Ordering::Relaxed) {
        return Err(not_encrypted());
    }
    let opened = decrypted(source, opened).await?;
    let entry = &opened.object().entry;
    let _slot = if entry.size > SMALL_BYTES { Some(source.stream_slot().await) } else { None };
    let stored = opened.parts(0..entry.size);
    let stored =
        stored.map_ok(|(at, part)| Piece { range: at..at + part.size, md5: Some(part.md5) });
    let mut parts = choose_parts(entry.size, stored.try_collect().await?);
    let response = loop {
        let error = match send(bucket, &opened, &parts, headers.clone()).await {
            Ok(response) => break response,
            Err(UploadError::Unreadable(error)) => return Err(error.into()),
            Err(UploadError::Target(error)) => error,
        };
        // R2 and B2 have no tags, and R2 needs parts of one size.
        if error.status == 501 && headers.contains_key(TAGS) {
            headers.remove(TAGS);
        } else if error.code == "InvalidPart" && parts.iter().any(|part| part.md5.is_some()) {
            parts = choose_parts(entry.size, Vec::new());
        } else if error.status == 501 && must_encrypt {
            return Err(not_encrypted());
        } else {
            return Err(error.into());
        }
    };
    if must_encrypt && !response.contains_key(SSE_S3_HEADER) {
        remove_if_unencrypted(bucket, &entry.name, &response).await?;
    }
    Ok(headers)
}

/// Lets a version that is encrypted under one of the cluster's keys be read as plaintext.
pub async fn decrypted(source: &Source, opened: OpenObject) -> Result<OpenObject, SendError> {
    let Source { gateway, account, container, .. } = source;
    let object = opened.object();
    let Some(sealed) = &object.encryption else { return Ok(opened) };
    match Box::pin(gateway.open_key_for_job(account, container, &object.entry.name, sealed)).await {
        Ok(key) => Ok(opened.with_key(key)),
        Err(error) => {
            let text = format!("cannot decrypt the object: {error}");
            Err(SendError::failed(FailureReason::Unreadable, &text))
        }
    }
}

/// Some stores accept the request to encrypt, and ignore it. `response` has the headers that answered the write.
async fn remove_if_unencrypted(
    bucket: &TargetBucket,
    name: &ObjectName,
    response: &HeaderMap,
) -> Result<(), SendError> {
    if bucket.send(bucket.request(Method::HEAD, name)).await?.headers.contains_key(SSE_S3_HEADER) {
        return Ok(());
    }
    bucket.ignores_encryption.store(true, Ordering::Relaxed);
    let mut delete = bucket.request(Method::DELETE, name);
    if let Some(id) = response.get("x-amz-version-id").and_then(|id| id.to_str().ok()) {
        delete = delete.query("versionId", id);
    }
    if let Err(error) = bucket.send(delete).await {
        tracing::warn!(object = %name, %error, "cannot remove an unencrypted object from a copy's target");
    }
    Err(not_encrypted())
}

fn not_encrypted() -> SendError {
    let text = "the object is encrypted, and the target does not support SSE-S3: turn that on there, \
                or set encrypt = false in the remote's settings to copy the object unencrypted";
    SendError::failed(FailureReason::Unsupported, text)
}

#[derive(Debug, thiserror::Error)]
enum UploadError {
    #[error(transparent)]
    Unreadable(#[from] client::Error),
    #[error(transparent)]
    Target(#[from] ApiError),
}

/// Sends a version in `parts`, or without any in one request. Returns the headers of the last response.
async fn send(
    bucket: &TargetBucket,
    opened: &OpenObject,
    parts: &[Piece],
    headers: HeaderMap,
) -> Result<HeaderMap, UploadError> {
    let entry = &opened.object().entry;
    let request = |method| bucket.request(method, &entry.name);
    if parts.is_empty() {
        let whole = Piece { range: 0..entry.size, md5: entry.md5 };
        let put = whole.attach(opened, request(Method::PUT).headers(headers)).await?;
        return Ok(bucket.send(put).await?.headers);
    }
    let create = request(Method::POST).query("uploads", "").headers(headers);
    let created = bucket.send(create).await?.xml().await?;
    let id = created.required_text("UploadId").map_err(ApiError::from)?;
    let outcome = send_parts(bucket, opened, id, parts).await;
    if outcome.is_err()
        && let Err(error) = bucket.send(request(Method::DELETE).query("uploadId", id)).await
    {
        tracing::warn!(object = %entry.name, %error, "cannot abort a multipart upload at a copy's target");
    }
    outcome
}

/// The stored parts if S3 permits their sizes, which keeps the ETag. Empty if the version needs no parts.
fn choose_parts(size: u64, stored: Vec<Piece>) -> Vec<Piece> {
    let is_valid = |Piece { range, .. }: &Piece| {
        let length = range.end - range.start;
        (1..=MAX_PUT_BYTES).contains(&length) && (length >= MIN_PART_BYTES || range.end == size)
    };
    if stored.last().is_some_and(|last| last.range.end == size) && stored.iter().all(is_valid) {
        return stored;
    }
    if size <= MAX_PUT_BYTES {
        return Vec::new();
    }
    let step = PART_BYTES.max(size.div_ceil(MAX_PARTS));
    let piece = |index| Piece { range: index * step..size.min((index + 1) * step), md5: None };
    (0..size.div_ceil(step)).map(piece).collect()
}

async fn send_parts(
    bucket: &TargetBucket,
    opened: &OpenObject,
    id: &str,
    parts: &[Piece],
) -> Result<HeaderMap, UploadError> {
    let request =
        |method| bucket.request(method, &opened.object().entry.name).query("uploadId", id);
    let mut completion = XmlWriter::new("CompleteMultipartUpload");
    for (number, part) in (1_u32..).zip(parts) {
        let mut attempts = 0;
        let response = loop {
            attempts += 1;
            let put = request(Method::PUT).query("partNumber", &number.to_string());
            match bucket.send(part.attach(opened, put).await?).await {
                Err(error) if error.is_transient() && attempts < PART_ATTEMPTS => {}
                outcome => break outcome?,
            }
            tokio::time::sleep(Duration::from_secs(attempts)).await;
        };
        completion.element("Part", |xml| {
            xml.text("PartNumber", number).optional("ETag", response.header("etag"));
        });
    }
    let completed = bucket.send(request(Method::POST).document(completion.finish())).await?;
    let headers = completed.headers.clone();
    completed.xml().await?.named("CompleteMultipartUploadResult").map_err(ApiError::from)?;
    Ok(headers)
}

impl Piece {
    /// Makes the bytes the body of a request. Bytes without a stored MD5 are read twice.
    async fn attach(
        &self,
        opened: &OpenObject,
        put: ApiRequest,
    ) -> Result<ApiRequest, client::Error> {
        let md5 = match self.md5 {
            Some(md5) => md5,
            None => {
                let (mut download, mut md5) = (self.read(opened)?.boxed(), Md5::new());
                while let Some(bytes) = download.try_next().await? {
                    md5.update(&bytes);
                }
                md5.finalize().into()
            }
        };
        let body = self.read(opened)?.map_err(io::Error::other).boxed();
        let put = put.header("content-md5", &BASE64_STANDARD.encode(md5));
        Ok(put.stream(self.range.end - self.range.start, body))
    }

    fn read(&self, opened: &OpenObject) -> Result<Download, client::Error> {
        let Range { start, end } = self.range;
        let is_part = end - start < opened.object().entry.size;
        opened.read(is_part.then(|| ByteRange::Span { first: start, last: end - 1 }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_parts_are_kept_if_s3_permits_their_sizes() {
        let ends = |size, stored: &[u64]| {
            let ranges = [0].iter().chain(stored).zip(stored).map(|(start, end)| *start..*end);
            let parts =
                choose_parts(size, ranges.map(|range| Piece { range, md5: None }).collect());
            Vec::from_iter(parts.iter().map(|part| part.range.end))
        };
        assert_eq!(ends(1, &[1]), [1]);
        assert_eq!(ends(6 << 20, &[5 << 20, 6 << 20]), [5 << 20, 6 << 20]);
        assert!(ends(2, &[1, 2]).is_empty() && ends(6 << 20, &[5 << 20]).is_empty());
        assert!(ends(0, &[]).is_empty() && ends(MAX_PUT_BYTES, &[]).is_empty());
        for (size, count) in [(MAX_PUT_BYTES + 1, 21), (5 << 40, 10_000)] {
            let ends = ends(size, &[]);
            assert_eq!((ends.len(), ends.last()), (count, Some(&size)));
        }
    }
}
