//! Swift's listings and headers. Manifests and symlinks are read as stored, and get the gateway's internal properties.

use super::attributes::{Attributes, text};
use http::{HeaderMap, Method};
use provider::api::{ApiError, ApiRequest, ApiResult, ListEntry, ListMarker, ListPage, ListQuery};
use serde::Deserialize;

/// The prefix of the gateway's internal properties.
pub const INTERNAL: &str = "swift:";

/// The media type of a delete marker.
pub const MARKER_TYPE: &str = "application/x-deleted;swift_versions_deleted=1";

/// The MD5 of no data.
pub const EMPTY_MD5: &str = "d41d8cd98f00b204e9800998ecf8427e";

/// Stands in [`ListEntry::storage_class`] for a static large object whose contents are copied, and not its manifest.
pub const ASSEMBLED: &str = "assembled";

/// The headers of dynamic large objects and symlinks, which the gateway stores under their names.
const REFERENCES: [&str; 5] = [
    "x-object-manifest",
    "x-symlink-target",
    "x-symlink-target-account",
    "x-symlink-target-etag",
    "x-symlink-target-bytes",
];

/// An object or a container in a listing.
#[derive(Deserialize)]
struct Row {
    name: String,
    bytes: u64,
    hash: Option<String>,
    content_type: Option<String>,
    last_modified: Option<String>,
    version_id: Option<String>,
    is_latest: Option<bool>,
}

pub fn page(path: &str, marker: &str, limit: Option<u32>) -> ApiRequest {
    ApiRequest::new(Method::GET, path)
        .query("format", "json")
        .query("limit", &limit.unwrap_or(1000).to_string())
        .query("marker", marker)
}

pub fn list(container: &str, query: &ListQuery) -> ApiRequest {
    let after = query.marker.as_ref().map_or("", |marker| &marker.key);
    let request = page(&format!("/{container}"), after, query.limit);
    match (query.versions, &query.marker) {
        (false, _) => request,
        (true, None) => request.query("versions", ""),
        (true, Some(marker)) => {
            request.query("versions", "").query("version_marker", &marker.version)
        }
    }
}

fn rows(json: &[u8]) -> ApiResult<Vec<Row>> {
    // Some servers answer 204 in place of an empty list.
    if json.is_empty() {
        Ok(Vec::new())
    } else {
        serde_json::from_slice(json).map_err(ApiError::malformed)
    }
}

pub fn parse_containers(json: &[u8]) -> ApiResult<Vec<String>> {
    Ok(rows(json)?.into_iter().map(|row| row.name).collect())
}

/// Parses a page of a Swift container's listing. Only an empty page is the last.
pub fn parse_listing(json: &[u8]) -> ApiResult<ListPage> {
    let entry = |row: Row| {
        let time: jiff::Timestamp =
            format!("{}Z", row.last_modified?.trim_end_matches('Z')).parse().ok()?;
        Some(ListEntry {
            key: row.name,
            is_marker: row.version_id.is_some() && row.content_type.as_deref() == Some(MARKER_TYPE),
            is_latest: row.is_latest.unwrap_or(true),
            version_id: row.version_id,
            modified_micros: time.as_microsecond().try_into().ok()?,
            size: row.bytes,
            etag: row.hash?.split(';').next()?.trim_matches('"').to_owned(),
            ..ListEntry::default()
        })
    };
    let entries: Option<Vec<_>> = rows(json)?.into_iter().map(entry).collect();
    let entries =
        entries.ok_or_else(|| ApiError::malformed("a listed object lacks its hash or time"))?;
    let marker = |last: &ListEntry| ListMarker {
        key: last.key.clone(),
        version: last.version_id.clone().unwrap_or_default(),
    };
    Ok(ListPage { next: entries.last().map(marker), entries })
}

pub fn is_assembled(version: &ListEntry) -> bool {
    version.storage_class == ASSEMBLED
}

pub fn is_static_manifest(headers: &HeaderMap) -> bool {
    text(headers, "x-static-large-object").is_some_and(|flag| flag.eq_ignore_ascii_case("true"))
}

/// Reads an object's headers. For a static large object they must describe the whole, and not its manifest.
pub fn attributes(headers: &HeaderMap) -> ApiResult<Attributes> {
    let mut attributes = Attributes::with_metadata(headers, "x-object-meta-");
    let number = |name| {
        text(headers, name).map(|text| text.parse::<u64>().map_err(ApiError::malformed)).transpose()
    };
    attributes.delete_at = number("x-delete-at")?;
    let description = &mut attributes.description;
    for name in REFERENCES {
        description
            .properties
            .extend(text(headers, name).map(|value| (format!("{INTERNAL}{name}"), value)));
    }
    description.notes.link = headers.contains_key("x-symlink-target");
    if is_static_manifest(headers) {
        let summary = text(headers, "etag").zip(number("content-length")?);
        let (etag, size) =
            summary.ok_or_else(|| ApiError::malformed("a large object lacks its ETag or size"))?;
        let etag = etag.trim_matches('"');
        description.properties.insert(format!("{INTERNAL}slo"), format!("{etag} {size}"));
        (description.notes.etag, description.notes.bytes) = (Some(etag.to_owned()), Some(size));
    }
    Ok(attributes)
}
