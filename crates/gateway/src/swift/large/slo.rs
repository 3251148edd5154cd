//! Static large objects: storing, reading and copying manifests.

use crate::{
    http::{headers, path::escape, range::RangeSpec},
    objects::{
        address::FullObjectName,
        attributes::properties,
        cluster_access::ClusterAccess,
        large::slo::{PROPERTY, SloEntry, SloObjectEntry, SloSummary, read_entries},
        readable_data::ReadableData,
        reader::{ResolveOptions, ResolvedObject, ResolvingReader},
        shared::reservation::PARSE_FACTOR,
        write::ObjectUpload,
    },
    swift::{
        audit_lines,
        bulk::report::{self, BulkReport},
        call::SwiftCall,
        error::{SwiftError, SwiftResult, status_line},
        expiry,
        large::{
            manifest::{SegmentInfo, SegmentSpec, etag, object_entry, parse, segment_path},
            retention,
        },
        limits,
        listing::ListingFormat,
        object_headers::{IS_MANIFEST, declared_length, metadata_of_upload, precondition},
        upload,
    },
};
use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use client::{Description, Lock, types::Notes};
use futures::{FutureExt, StreamExt};
use http::{HeaderMap, StatusCode};
use md5::{Digest, Md5};
use serde_json::Value;
use std::collections::BTreeMap;

/// The number of concurrent segment look-ups.
const MAX_CONCURRENT_LOOKUPS: usize = 8;

/// The shortest description of an object segment.
const MIN_SEGMENT_BYTES: u64 = r#"{"path":"c/o"},"#.len() as u64;

/// The memory of a segment besides its text: the result of its look-up, and its entry in the stored manifest.
const SEGMENT_BYTES: u64 = 4096;

/// The memory of the look-ups, and of the upload of a short manifest.
const BASE_BYTES: u64 = 512 * 1024;

/// The memory of the upload of a manifest of `length` bytes.
fn upload_bytes(length: u64) -> u64 {
    let segments = (length / MIN_SEGMENT_BYTES).min(limits::MANIFEST_SEGMENTS as u64);
    BASE_BYTES + length * PARSE_FACTOR + segments * SEGMENT_BYTES
}

/// Rejects a plain upload with `X-Static-Large-Object`, which clients send when they copy all headers.
///
/// # Errors
/// 400.
pub fn check_upload(headers: &HeaderMap) -> Result<(), SwiftError> {
    match headers.contains_key(IS_MANIFEST) {
        true => Err(SwiftError::bad_request(
            "X-Static-Large-Object cannot be set directly: create a static large object by a \
             PUT of its manifest with ?multipart-manifest=put",
        )),
        false => Ok(()),
    }
}

/// The response for a stored manifest.
type ManifestResponse = http::Response<transport::Body>;

/// Why a manifest was not stored.
enum ManifestError {
    /// Segments failed validation.
    Segments(Vec<(String, String)>),
    /// Any other error.
    Other(SwiftError),
}

impl<E: Into<SwiftError>> From<E> for ManifestError {
    fn from(error: E) -> Self {
        Self::Other(error.into())
    }
}

impl ManifestError {
    fn into_response(self, format: ListingFormat) -> SwiftResult {
        match self {
            Self::Other(error) => Err(error),
            Self::Segments(errors) => {
                let report = BulkReport { errors, ..BulkReport::default() };
                let text = report.render(format, "upload");
                Ok(report::response(StatusCode::BAD_REQUEST, format, text))
            }
        }
    }
}

/// Handles `PUT ?multipart-manifest=put`.
pub async fn put(mut call: SwiftCall, access: ClusterAccess) -> SwiftResult {
    if call.headers.contains_key("x-copy-from") {
        let text = "Multipart Manifest PUTs cannot be COPY requests";
        return Err(SwiftError::with_message(StatusCode::METHOD_NOT_ALLOWED, text));
    }
    let length = declared_length(&call)?.unwrap_or(limits::MANIFEST_BYTES as u64);
    if length > limits::MANIFEST_BYTES as u64 {
        let text = format!("Manifest File > {} bytes", limits::MANIFEST_BYTES);
        return Err(SwiftError::with_message(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    call.reserve(upload_bytes(length)).await?;
    let body = call.body.collect(limits::MANIFEST_BYTES).await?;
    let path = format!("{}/{}", call.container()?, call.object()?);
    let segments = parse(&body, &path)?;
    drop(body);
    let format = report::accepted_format(&call.headers).unwrap_or(ListingFormat::Text);
    if !call.query.is_true("heartbeat") {
        return put_segments(&call, &access, segments)
            .await
            .or_else(|failure| failure.into_response(format));
    }
    let work = async move {
        let mut report = BulkReport::default();
        let result =
            put_segments(&call, &access, segments).await.map_err(|failure| match failure {
                ManifestError::Other(error) => error,
                ManifestError::Segments(errors) => {
                    report.errors = errors;
                    SwiftError::new(StatusCode::BAD_REQUEST)
                }
            });
        audit_lines::close(&call.gateway, &result);
        match result {
            Ok(stored) => report.record_stored(stored.headers()),
            Err(error) => report.record_failure(&error),
        }
        call.gateway.audit_written().await;
        report.render(format, "upload")
    };
    Ok(report::keep_alive_response(StatusCode::ACCEPTED, format, true, work).await)
}

async fn put_segments(
    call: &SwiftCall,
    access: &ClusterAccess,
    segments: Vec<SegmentSpec>,
) -> Result<ManifestResponse, ManifestError> {
    let delete_at = expiry::from_headers(&call.headers, call.now())?;
    let description = metadata_of_upload(&call.headers, call.object()?)?;
    store(call, access, segments, description, delete_at).await
}

/// Copies a manifest itself to the call's target, validating its segments again in the target's account.
pub async fn copy(
    call: &SwiftCall,
    access: &ClusterAccess,
    manifest: &ReadableData,
    description: Description,
    delete_at: Option<u64>,
) -> SwiftResult {
    let copied = async {
        let entries = read_entries(manifest).await?;
        let segments = entries.into_iter().map(|entry| match entry {
            SloEntry::Data { data } => {
                SegmentSpec::Data(STANDARD.decode(data).unwrap_or_default().into())
            }
            SloEntry::Object(SloObjectEntry { name, bytes, hash, range, .. }) => {
                SegmentSpec::Object {
                    path: name,
                    etag: Some(hash),
                    size: Some(bytes),
                    range: range.as_deref().and_then(RangeSpec::parse),
                }
            }
        });
        store(call, access, segments.collect(), description, delete_at).await
    };
    let format = report::accepted_format(&call.headers).unwrap_or(ListingFormat::Text);
    copied.await.or_else(|failure: ManifestError| failure.into_response(format))
}

/// Validates the segments, and stores their manifest at the call's target.
async fn store(
    call: &SwiftCall,
    access: &ClusterAccess,
    segments: Vec<SegmentSpec>,
    mut description: Description,
    delete_at: Option<u64>,
) -> Result<ManifestResponse, ManifestError> {
    let container = call.container_for_write().await?;
    let condition = precondition(call, access).await?;
    let (entries, size, lock) = validate_segments(call, &access.reader, segments).await?;
    let etag = etag(&entries);
    if call.header("etag").is_some_and(|expected| expected.trim_matches('"') != etag) {
        return Err(SwiftError::new(StatusCode::UNPROCESSABLE_ENTITY).into());
    }
    let manifest = serde_json::to_vec(&entries)
        .map_err(|_| SwiftError::new(StatusCode::INTERNAL_SERVER_ERROR))?;
    drop(entries);
    description.properties.insert(properties::internal_key(PROPERTY), format!("{etag} {size}"));
    description.notes = Notes { bytes: Some(size), etag: Some(etag.clone()), link: false };
    let upload = ObjectUpload {
        length: Some(manifest.len() as u64),
        source: manifest.into(),
        etag: None,
        description,
        delete_at,
        lock,
        condition,
    };
    let mut stored = upload::store(call, access, &container, upload).await?;
    headers::set(stored.headers_mut(), "etag", &format!("\"{etag}\""));
    Ok(stored)
}

async fn look_up_segment(
    reader: &ResolvingReader,
    path: &str,
    manifest: &FullObjectName,
) -> Result<SegmentInfo, SwiftError> {
    let full_name = segment_path(path, manifest)?;
    let options = ResolveOptions { read_data: false, ..ResolveOptions::default() };
    let resolved = reader.resolve(full_name.address(), options).await?;
    if resolved.data.is_open_ended {
        return Err(SwiftError::new(StatusCode::CONFLICT));
    }
    Ok(SegmentInfo {
        etag: resolved.data.etag.unwrap_or_default(),
        size: resolved.data.size,
        mime_type: resolved.object.description.media_type.clone(),
        modified: resolved.data.modified,
        is_manifest: SloSummary::of(&resolved.object).is_some(),
        retention: resolved.object.entry.lock.retention.filter(|_| !resolved.via_symlink),
        created: resolved.object.entry.created / 1_000_000,
    })
}

/// Validates all segments, and returns the manifest's entries, their total size, and the manifest's lock.
async fn validate_segments(
    call: &SwiftCall,
    reader: &ResolvingReader,
    segments: Vec<SegmentSpec>,
) -> Result<(Vec<SloEntry>, u64, Lock), ManifestError> {
    let manifest = call.address()?.full_name();
    let mut paths: Vec<String> = segments
        .iter()
        .filter_map(|segment| match segment {
            SegmentSpec::Object { path, .. } => Some(path.clone()),
            SegmentSpec::Data(_) => None,
        })
        .collect();
    paths.sort();
    paths.dedup();
    let reader = reader.clone();
    let lookups = paths.into_iter().map(move |path: String| {
        let (reader, manifest) = (reader.clone(), manifest.clone());
        async move {
            let head = look_up_segment(&reader, &path, &manifest).await;
            (path, head)
        }
        .boxed()
    });
    let lookups = futures::stream::iter(lookups).buffer_unordered(MAX_CONCURRENT_LOOKUPS);
    let infos: BTreeMap<String, Result<SegmentInfo, SwiftError>> = lookups.collect().await;
    let last = segments.len().saturating_sub(1);
    let (mut entries, mut errors, mut size) = (Vec::new(), Vec::new(), 0_u64);
    for (index, segment) in segments.iter().enumerate() {
        let (path, head) = match segment {
            SegmentSpec::Data(data) => {
                size = size.saturating_add(data.len() as u64);
                entries.push(SloEntry::Data { data: STANDARD.encode(data) });
                continue;
            }
            SegmentSpec::Object { path, .. } => (path, &infos[path]),
        };
        let outcome = match head {
            Ok(head) => object_entry(segment, head, index == last),
            Err(error) => Err(vec![status_line(error.status)]),
        };
        match outcome {
            Ok((entry, length)) => {
                size = size.saturating_add(length);
                entries.push(SloEntry::Object(entry));
            }
            Err(reasons) => errors.extend(reasons.into_iter().map(|reason| (escape(path), reason))),
        }
    }
    if !errors.is_empty() {
        return Err(ManifestError::Segments(errors));
    }
    let Some(default) = retention::default_of(call).await? else {
        return Ok((entries, size, Lock::default()));
    };
    let retentions = infos.iter().filter_map(|(path, info)| {
        let info = info.as_ref().ok()?;
        Some((path.as_str(), info.retention, info.created))
    });
    Ok((entries, size, retention::manifest_lock(default, retentions, call.now())?))
}

/// The body for `?multipart-manifest=get`: the stored manifest or, with `format=raw`, its upload form.
/// `headers` are those of the object that was found.
pub async fn manifest_body(
    call: &SwiftCall,
    resolved: ResolvedObject,
    headers: &mut HeaderMap,
) -> Result<ReadableData, SwiftError> {
    let ResolvedObject { object, data: mut manifest_data, .. } = resolved;
    if SloSummary::of(&object).is_none() {
        return Ok(manifest_data);
    }
    if call.query.get("format") != Some("raw") {
        let kind = "application/json; charset=utf-8";
        headers::set(headers, "content-type", kind);
        return Ok(manifest_data);
    }
    let entries = read_entries(&manifest_data).await?;
    let raw = |entry: SloEntry| match entry {
        SloEntry::Data { data } => serde_json::json!({ "data": data }),
        SloEntry::Object(SloObjectEntry { name, bytes, hash, range, .. }) => {
            let mut raw = serde_json::json!({ "path": name, "etag": hash, "size_bytes": bytes });
            if let Some(range) = range {
                raw["range"] = range.into();
            }
            raw
        }
    };
    let bytes = Bytes::from(entries.into_iter().map(raw).collect::<Value>().to_string());
    manifest_data.etag = Some(hex::encode(Md5::digest(&bytes)));
    manifest_data.size = bytes.len() as u64;
    manifest_data.source = Some(Box::new(bytes));
    Ok(manifest_data)
}
