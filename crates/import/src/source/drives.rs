//! Answers the import's requests from the drives of a stopped MinIO, as the running one would.

use crate::error;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures::{StreamExt, stream};
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use minio::{Content, Drives, Encryption, Object, Pieces, Version, Walk};
use model::{Error, ErrorKind};
use provider::api::{
    ApiError, ApiErrorKind, ApiRequest, ApiResponse, ApiResult, ByteStream, ListEntry,
};
use s3::xml::XmlWriter;
use std::{
    io,
    ops::Range,
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

/// A page ends with the object that brings it to this many versions.
const PAGE_VERSIONS: usize = 1000;

pub const QUOTA_PATH: &str = "/minio/admin/v3/get-bucket-quota";

/// Runs a call of the crate `minio`, all of which block.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    Ok(tokio::task::spawn_blocking(work).await?)
}

pub fn unreadable(cause: impl ToString) -> ApiError {
    ApiError::new(ApiErrorKind::Malformed, cause.to_string())
}

pub fn at_drives(cause: io::Error) -> Error {
    error::new(ErrorKind::Corrupt, cause.to_string())
}

fn missing(code: &str) -> ApiError {
    let error = ApiError::new(ApiErrorKind::Rejected, "it is not on MinIO's drives");
    ApiError { status: 404, code: code.to_owned(), ..error }
}

/// The versions of the next objects; none at the end of the walk.
pub fn next_page(walk: &mut Walk) -> Vec<ListEntry> {
    let mut entries = Vec::new();
    while entries.len() < PAGE_VERSIONS
        && let Some(object) = walk.next()
    {
        let versions = object.versions.iter().enumerate();
        entries.extend(versions.map(|(place, version)| listed(&object.key, version, place == 0)));
    }
    entries
}

/// A version that cannot be read is listed too, so that its transfer fails with the reason.
fn listed(key: &str, version: &Version, is_latest: bool) -> ListEntry {
    let entry = ListEntry {
        key: key.to_owned(),
        version_id: version.id.clone(),
        is_latest,
        is_marker: matches!(version.content, Ok(None)),
        modified_micros: version.micros,
        ..ListEntry::default()
    };
    let Ok(Some(content)) = &version.content else { return entry };
    let pair = |(name, value): (&String, &Vec<u8>)| {
        Some((name.clone(), String::from_utf8(value.clone()).ok()?))
    };
    ListEntry {
        size: content.size,
        etag: content.etag.clone(),
        metadata: content.headers.iter().map(pair).collect(),
        tags: Some(content.tags.clone()),
        ..entry
    }
}

/// Answers a request for a bucket's settings, or for a version.
pub async fn answer(drives: Arc<Drives>, request: ApiRequest) -> ApiResult<ApiResponse> {
    let path = request.path()?;
    let call = Call {
        has_body: request.method() != Some(&Method::HEAD),
        range: request.header_value("range").and_then(parse_range),
        query: request.parameters().to_vec(),
    };
    let answer = blocking(move || {
        let path = match call.parameter("bucket") {
            Some(bucket) if path == QUOTA_PATH => return document(&drives, bucket, "quota"),
            _ => path.trim_start_matches('/'),
        };
        match path.split_once('/') {
            Some((bucket, key)) => call.on_object(&drives, bucket, key),
            None => document(&drives, path, call.query.first().map_or("", |(name, _)| name)),
        }
    });
    let (headers, body) = answer.await.map_err(unreadable)??;
    Ok(ApiResponse::local(headers, body))
}

type Answer = ApiResult<(HeaderMap, ByteStream)>;

struct Call {
    has_body: bool,
    range: Option<Range<u64>>,
    query: Vec<(String, String)>,
}

fn parse_range(text: &str) -> Option<Range<u64>> {
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    Some(first.parse().ok()?..last.parse::<u64>().ok()?.checked_add(1)?)
}

fn in_memory(body: impl Into<Bytes>) -> Answer {
    Ok((HeaderMap::new(), stream::iter([Ok(body.into())]).boxed()))
}

/// Without a name, only checks that the bucket exists.
fn document(drives: &Drives, bucket: &str, name: &str) -> Answer {
    if !drives.has_bucket(bucket) {
        return Err(missing("NoSuchBucket"));
    }
    match drives.bucket_settings(bucket).map_err(unreadable)?.document(name) {
        Some(bytes) => in_memory(bytes.to_vec()),
        None if name.is_empty() => in_memory(""),
        None => Err(missing("NoSuchConfiguration")),
    }
}

impl Call {
    fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    fn on_object(&self, drives: &Arc<Drives>, bucket: &str, key: &str) -> Answer {
        let object = drives.object(bucket, key).ok_or_else(|| missing("NoSuchKey"))?;
        let place = self.place_in(&object).ok_or_else(|| missing("NoSuchVersion"))?;
        let version = &object.versions[place];
        let mut headers = HeaderMap::new();
        let time = UNIX_EPOCH + Duration::from_micros(version.micros);
        set(&mut headers, "last-modified", httpdate::fmt_http_date(time))?;
        set(&mut headers, "x-amz-version-id", version.id.as_deref().unwrap_or("null"))?;
        let Some(content) = version.content.as_ref().map_err(unreadable)? else {
            set(&mut headers, "x-amz-delete-marker", "true")?;
            let status = if self.parameter("versionId").is_some() { 405 } else { 404 };
            return Err(ApiError { status, headers: headers.into(), ..missing("NoSuchKey") });
        };
        if self.parameter("attributes").is_some() {
            return in_memory(parts_document(content));
        }
        if self.query.iter().any(|(name, _)| name != "versionId") {
            return Err(ApiError { status: 501, ..missing("NotImplemented") });
        }
        describe(content, &mut headers)?;
        let range = self.range.clone().unwrap_or(0..content.size);
        let length = range.end.saturating_sub(range.start);
        set(&mut headers, "content-length", length.to_string())?;
        if self.range.is_some() {
            let text = format!("bytes {}-{}/{}", range.start, range.end - 1, content.size);
            set(&mut headers, "content-range", text)?;
        }
        if !self.has_body {
            return Ok((headers, stream::empty().boxed()));
        }
        Ok((headers, body(drives.read(object, place, range), length)?))
    }

    fn place_in(&self, object: &Object) -> Option<usize> {
        let Some(id) = self.parameter("versionId") else { return Some(0) };
        object.versions.iter().position(|version| version.id.as_deref().unwrap_or("null") == id)
    }
}

fn set(headers: &mut HeaderMap, name: &str, value: impl AsRef<[u8]>) -> ApiResult<()> {
    let invalid = || unreadable(format!("its metadata {} is not valid", name.escape_debug()));
    let value = HeaderValue::from_bytes(value.as_ref()).map_err(|_| invalid())?;
    let name = HeaderName::try_from(name).map_err(|_| invalid())?;
    headers.try_insert(name, value).map(drop).map_err(|_| invalid())
}

fn describe(content: &Content, headers: &mut HeaderMap) -> ApiResult<()> {
    for (name, value) in &content.headers {
        set(headers, name, value)?;
    }
    if let Some((name, value)) = &content.checksum {
        set(headers, name, BASE64_STANDARD.encode(value))?;
    }
    if let Some(encryption) = content.encryption {
        let name = if encryption == Encryption::Kms { "aws:kms" } else { "AES256" };
        set(headers, "x-amz-server-side-encryption", name)?;
    }
    set(headers, "etag", &content.etag)
}

fn parts_document(content: &Content) -> Bytes {
    let mut xml = XmlWriter::new("GetObjectAttributesResponse");
    xml.element("ObjectParts", |xml| {
        for size in &content.part_sizes {
            xml.element("Part", |xml| {
                xml.text("Size", size.to_string());
            });
        }
    });
    xml.finish().into()
}

/// Reads the first piece at once, so that a small object needs no further turn on a thread.
fn body(mut pieces: Pieces, length: u64) -> ApiResult<ByteStream> {
    let first = pieces.next().transpose().map_err(unreadable)?.unwrap_or_default();
    let left = length - first.len() as u64;
    let rest = stream::try_unfold((pieces, left), |(mut pieces, left)| async move {
        if left == 0 {
            return Ok(None);
        }
        let (piece, pieces) = blocking(move || (pieces.next(), pieces)).await?;
        let piece = piece.ok_or(io::ErrorKind::UnexpectedEof)??;
        let left = left - piece.len() as u64;
        Ok(Some((Bytes::from(piece), (pieces, left))))
    });
    Ok(stream::iter([Ok(first.into())]).chain(rest).boxed())
}
