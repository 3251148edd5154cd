//! Object attributes that several responses include.

use crate::{
    http::headers,
    objects::reader::{DataKind, ResolvedObject},
    s3::{bucket_lookup::S3Bucket, response},
};
use client::{Checksum, ObjectName, Part, Tags, types::VersionId};
use http::HeaderMap;
use s3::{checksum, xml::XmlWriter};

/// The version ID header.
pub const VERSION: &str = "x-amz-version-id";

/// An object's ETag, without quotes. That of a dynamic large object depends on its segments.
pub fn etag(resolved: &ResolvedObject) -> String {
    let data = &resolved.data;
    match (resolved.kind, &data.etag) {
        (DataKind::DynamicLarge, Some(segments_etag)) => format!("{segments_etag}-0"),
        (DataKind::DynamicLarge, None) => format!("{:016x}{:016x}-0", data.modified, data.size),
        _ => response::etag(&resolved.object.entry),
    }
}

/// Quotes an ETag, as headers and most XML responses require.
pub fn quoted(etag: &str) -> String {
    format!("\"{etag}\"")
}

/// The version ID. `None` for a symlink's target, which is not a version of the requested key.
pub fn version_id(resolved: &ResolvedObject) -> Option<VersionId> {
    resolved.object.entry.id.filter(|_| !resolved.via_symlink)
}

/// The object's checksum. `None` for a manifest, whose checksum does not cover the data.
pub fn checksum_of(resolved: &ResolvedObject) -> Option<&Checksum> {
    resolved.object.entry.checksum.as_ref().filter(|_| resolved.is_plain())
}

/// The checksum of one of the object's parts. `None` if a copy has given the object another algorithm.
pub fn checksum_of_part<'a>(resolved: &ResolvedObject, part: &'a Part) -> Option<&'a Checksum> {
    let whole = checksum_of(resolved);
    part.checksum.as_ref().filter(|sum| whole.is_none_or(|whole| whole.algorithm == sum.algorithm))
}

/// Sets the version ID header after a read or delete, even if the ID is `null`.
pub fn set_version_id(headers: &mut HeaderMap, id: Option<VersionId>) {
    if let Some(id) = id {
        headers::set(headers, VERSION, &s3::version::text(id));
    }
}

/// Sets the checksum header. A composite checksum ends in the number of `parts`.
pub fn set_checksum(headers: &mut HeaderMap, sum: &Checksum, parts: Option<u32>) {
    headers::set(
        headers,
        checksum::header(sum.algorithm),
        &checksum::encode_with_parts(sum, parts),
    );
}

/// Sets `x-amz-checksum-type`.
pub fn set_checksum_type(headers: &mut HeaderMap, sum: &Checksum) {
    headers::set(headers, "x-amz-checksum-type", checksum::kind(sum));
}

/// Writes the value of a checksum, as [`set_checksum`].
pub fn write_checksum(xml: &mut XmlWriter, sum: Option<&Checksum>, parts: Option<u32>) {
    if let Some(sum) = sum {
        xml.text(checksum::element(sum.algorithm), checksum::encode_with_parts(sum, parts));
    }
}

/// A current version, as lifecycle rules see it.
pub struct LifecycleSubject<'a> {
    pub key: &'a ObjectName,
    /// The size in bytes.
    pub size: u64,
    pub tags: &'a Tags,
    /// The modification time, in microseconds since 1970.
    pub modified: u64,
}

impl LifecycleSubject<'_> {
    /// Sets `x-amz-expiration` if a lifecycle rule expires the version.
    pub fn set_expiration(&self, headers: &mut HeaderMap, bucket: &S3Bucket) {
        let Self { key, size, tags, modified } = *self;
        if let Some(rules) = &bucket.settings.lifecycle
            && let Some(text) = rules.expiration(key.as_str(), size, tags, modified)
        {
            headers::set(headers, "x-amz-expiration", &text);
        }
    }
}
