//! The S3 headers of a stored version, as responses and copies to another store have them.

use super::{entry, properties::INTERNAL_PREFIX};
use crate::http::headers;
use client::{Description, ObjectEntry};
use http::HeaderMap;

/// The start of the headers with user metadata.
pub const PREFIX: &str = "x-amz-meta-";

/// A version's ETag, without quotes. An ETag that is not the data's MD5 has a dash, so that no client
/// mistakes it for one: `-0`, unless the object came from a multipart upload.
pub fn etag(entry: &ObjectEntry) -> String {
    match (&entry.notes.etag, entry::md5(entry), entry.hash) {
        (Some(stored_etag), ..) if stored_etag.contains('-') => stored_etag.clone(),
        (Some(stored_etag), ..) => format!("{stored_etag}-0"),
        (None, Some(md5), _) => md5,
        (None, None, Some(hash)) => format!("{hash}-0"),
        // No hash is known after an append. The ETag must still change with the data.
        (None, None, None) => format!("{}{:x}-0", entry.content, entry.modified),
    }
}

/// Writes an object's metadata as headers. Other clients may set keys that are not valid in headers; these
/// are omitted.
pub fn write_headers(headers: &mut HeaderMap, description: &Description) {
    headers::set(headers, "content-type", &description.media_type);
    for (header, text) in &description.headers {
        headers::set(headers, header.name(), text);
    }
    for (key, text) in
        description.properties.iter().filter(|(key, _)| !key.starts_with(INTERNAL_PREFIX))
    {
        headers::set(headers, &format!("{PREFIX}{key}"), text);
    }
}
