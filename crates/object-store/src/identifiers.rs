//! Names, ETags and version IDs, spelt as the S3 gateway spells them. `tests/adapter/s3.rs` compares the two.

use crate::error::invalid;
use cairn_client::{ObjectEntry, ObjectName, Part, Version, Which, types::VersionId};
use chrono::DateTime;
use md5::{Digest, Md5};
use object_store::{ObjectMeta, PutResult, Result, path::Path};

const MICROS_PER_SECOND: u64 = 1_000_000;

/// The name of the object at a path: the same key as with `object_store`'s S3 client.
pub(crate) fn object_name(path: &Path) -> Result<ObjectName> {
    path.as_ref().parse().map_err(invalid)
}

pub(crate) fn object_meta(location: Path, entry: &ObjectEntry) -> ObjectMeta {
    // S3 has whole seconds. With more precision, a date from there would fail `if_unmodified_since`.
    let seconds = (entry.modified / MICROS_PER_SECOND).cast_signed();
    ObjectMeta {
        location,
        last_modified: DateTime::from_timestamp(seconds, 0).unwrap_or_default(),
        size: entry.notes.bytes.unwrap_or(entry.size),
        e_tag: Some(quoted(&etag(entry))),
        version: entry.id.map(version_text),
    }
}

/// Like S3, a write does not report the null version's ID.
pub(crate) fn put_result(etag: &str, id: Option<VersionId>) -> PutResult {
    PutResult {
        e_tag: Some(quoted(etag)),
        version: id.filter(|id| *id != VersionId::Null).map(version_text),
        extensions: Default::default(),
    }
}

/// An ETag that is not the data's MD5 has a dash, so that no client mistakes it for one.
fn etag(entry: &ObjectEntry) -> String {
    match (&entry.notes.etag, entry.md5, entry.hash) {
        (Some(stored), ..) if stored.contains('-') => stored.clone(),
        (Some(stored), ..) => format!("{stored}-0"),
        (None, Some(md5), _) => hex::encode(md5),
        _ if entry.size == 0 => hex::encode(Md5::digest(b"")),
        (None, None, Some(hash)) => format!("{hash}-0"),
        (None, None, None) => format!("{}{:x}-0", entry.content, entry.modified),
    }
}

pub(crate) fn multipart_etag(parts: &[Part]) -> String {
    let mut md5 = Md5::new();
    for part in parts {
        md5.update(part.md5);
    }
    format!("{}-{}", hex::encode(md5.finalize()), parts.len())
}

pub(crate) fn quoted(etag: &str) -> String {
    format!("\"{etag}\"")
}

pub(crate) fn unquoted(etag: &str) -> &str {
    let etag = etag.trim();
    etag.strip_prefix("W/").unwrap_or(etag).trim_matches('"')
}

/// An ETag as the metadata nodes compare it.
pub(crate) fn stored_etag(etag: &str) -> &str {
    let bare = unquoted(etag);
    bare.strip_suffix("-0").unwrap_or(bare)
}

fn version_text(id: VersionId) -> String {
    let VersionId::Number(Version(micros)) = id else { return "null".to_owned() };
    let text = format!("{:010}.{:06}", micros / MICROS_PER_SECOND, micros % MICROS_PER_SECOND);
    text.strip_suffix('0').unwrap_or(&text).to_owned()
}

/// The version that an ID selects, or the current one without an ID.
pub(crate) fn parse_version(id: Option<&str>) -> Result<Which> {
    match id {
        None => Ok(Which::Current),
        Some("null") => Ok(Which::Null),
        Some(id) => version_number(id).map(Which::Number).ok_or_else(|| {
            invalid(format!("{id:?} is not a version ID: use one that a put or a head returned"))
        }),
    }
}

fn version_number(id: &str) -> Option<Version> {
    let (seconds, fraction) = id.split_once('.')?;
    let version = Version(format!("{seconds}{fraction:0<6}").parse().ok()?);
    (version_text(VersionId::Number(version)) == id).then_some(version)
}
