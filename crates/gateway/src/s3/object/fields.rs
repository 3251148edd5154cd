//! The values of an object that several answers show.

use crate::{
    http::headers,
    objects::reader::{Found, Kind},
    s3::{buckets::Bucket, reply},
};
use client::{Checksum, ObjectName, Tags, VersionId};
use http::HeaderMap;
use s3::{checksum, xml::Writer};

/// The header with the id of a revision.
pub const VERSION: &str = "x-amz-version-id";

/// The entity tag of an object that was found, without quotes. That of a dynamic large object follows
/// its segments.
pub fn etag(found: &Found) -> String {
    let content = &found.content;
    match (found.kind, &content.etag) {
        (Kind::Dynamic, Some(of_segments)) => format!("{of_segments}-0"),
        (Kind::Dynamic, None) => format!("{:016x}{:016x}-0", content.modified, content.size),
        _ => reply::etag(&found.object.entry),
    }
}

/// An entity tag as headers and most documents have it.
pub fn quoted(etag: &str) -> String {
    format!("\"{etag}\"")
}

/// The id of the version that was found. That of a link's target is no version of the key.
pub fn id(found: &Found) -> Option<VersionId> {
    found.object.entry.id.filter(|_| !found.linked)
}

/// The checksum of an object that was found. That of a manifest is not of the content.
pub fn checksum_of(found: &Found) -> Option<&Checksum> {
    found.object.entry.checksum.as_ref().filter(|_| found.is_plain())
}

/// Tells the id of a revision that was read or removed, also if it is `null`.
pub fn set_id(headers: &mut HeaderMap, id: Option<VersionId>) {
    if let Some(id) = id {
        headers::set(headers, VERSION, &s3::version::text(id));
    }
}

/// Tells the value of a checksum. A composite one ends in the number of `parts`.
pub fn set_checksum(headers: &mut HeaderMap, sum: &Checksum, parts: Option<u32>) {
    headers::set(headers, checksum::header(sum.algorithm), &checksum::shown(sum, parts));
}

/// Tells whether a checksum is composite.
pub fn set_checksum_type(headers: &mut HeaderMap, sum: &Checksum) {
    headers::set(headers, "x-amz-checksum-type", checksum::kind(sum));
}

/// Writes the value of a checksum, as [`set_checksum`].
pub fn write_checksum(xml: &mut Writer, sum: Option<&Checksum>, parts: Option<u32>) {
    if let Some(sum) = sum {
        xml.text(checksum::element(sum.algorithm), checksum::shown(sum, parts));
    }
}

/// A current version, as lifecycle rules see it.
pub struct Current<'a> {
    /// Its key.
    pub key: &'a ObjectName,
    /// Its bytes.
    pub size: u64,
    /// Its tags.
    pub tags: &'a Tags,
    /// Its last change, in microseconds since 1970.
    pub modified: u64,
}

impl Current<'_> {
    /// Tells when the bucket's rules let it expire, if they do.
    pub fn set_expiration(&self, headers: &mut HeaderMap, bucket: &Bucket) {
        let Self { key, size, tags, modified } = *self;
        if let Some(rules) = &bucket.settings.lifecycle
            && let Some(text) = rules.expiration(key.as_str(), size, tags, modified)
        {
            headers::set(headers, "x-amz-expiration", &text);
        }
    }
}
