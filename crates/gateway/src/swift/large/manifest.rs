//! Manifests, as clients send them and as they are stored.

use crate::{
    http::{range::RangeSpec, time},
    objects::{
        address::FullObjectName,
        large::slo::{SloEntry, SloObjectEntry},
    },
    swift::{
        error::SwiftError,
        large::json_list::{self, JsonListError},
        limits,
        path::{container_name, object_name},
    },
};
use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use http::StatusCode;
use md5::{Digest, Md5};
use serde_json::Value;

/// The maximum number of segments in a manifest, including inline data. Each needs more memory than its text.
const MAX_ITEMS: usize = 10 * limits::MANIFEST_SEGMENTS;

/// Parsing stops after this many invalid segments.
const MAX_ERRORS: usize = 20;

/// Longer than the path of any object.
const MAX_PATH_BYTES: usize = 2 * (limits::CONTAINER_NAME_BYTES + limits::OBJECT_NAME_BYTES);

/// A segment as a client describes it.
#[derive(Debug, Clone, PartialEq)]
pub enum SegmentSpec {
    /// Inline data.
    Data(Bytes),
    /// An object, or a range of one.
    Object {
        /// Its path, as the client writes it.
        path: String,
        /// The expected ETag.
        etag: Option<String>,
        /// The expected size.
        size: Option<u64>,
        /// The part of the object that belongs to the large object.
        range: Option<RangeSpec>,
    },
}

/// Parses the manifest that a client sends for the object at `path`, which is `container/object`.
///
/// # Errors
/// 400 with a line for each of the first invalid segments; 413 for too many segments.
pub fn parse(body: &[u8], path: &str) -> Result<Vec<SegmentSpec>, SwiftError> {
    let (mut segments, mut objects, mut errors) = (Vec::new(), 0, Vec::new());
    let read = json_list::read(body, |item, is_last| {
        match parse_segment(item, path, is_last) {
            Ok(segment) => {
                objects += usize::from(matches!(segment, SegmentSpec::Object { .. }));
                segments.push(segment);
            }
            Err(error) => {
                errors.push(format!("Index {}: {error}\n", segments.len() + errors.len()))
            }
        }
        objects <= limits::MANIFEST_SEGMENTS
            && segments.len() <= MAX_ITEMS
            && errors.len() < MAX_ERRORS
    });
    read.map_err(|error| match error {
        JsonListError::NotJson => SwiftError::bad_request("Manifest must be valid JSON.\n"),
        JsonListError::NotList => SwiftError::bad_request("Manifest must be a list.\n"),
    })?;
    if !errors.is_empty() {
        return Err(SwiftError::bad_request(errors.concat()));
    }
    if objects > limits::MANIFEST_SEGMENTS || segments.len() > MAX_ITEMS {
        let text = format!(
            "A manifest can have at most {} object segments, and {MAX_ITEMS} segments \
             including inline data",
            limits::MANIFEST_SEGMENTS
        );
        return Err(SwiftError::with_message(StatusCode::PAYLOAD_TOO_LARGE, text));
    }
    if !segments.is_empty() && objects == 0 {
        let text = "A manifest with inline data needs at least one object segment.\n";
        return Err(SwiftError::bad_request(text));
    }
    Ok(segments)
}

fn parse_segment(item: Value, own_path: &str, is_last: bool) -> Result<SegmentSpec, String> {
    let Value::Object(mut item) = item else { return Err("not a JSON object".to_owned()) };
    if let Some(data) = item.remove("data").filter(|_| !item.contains_key("path")) {
        reject_extra_keys(&item, &[])?;
        let data = data.as_str().and_then(|text| STANDARD.decode(text).ok());
        let data = data.ok_or("data must be valid base64")?;
        if data.is_empty() {
            return Err("too small; each segment must be at least 1 byte.".to_owned());
        }
        return Ok(SegmentSpec::Data(data.into()));
    }
    let path = match item.remove("path") {
        Some(Value::String(path)) => path,
        Some(_) => return Err("\"path\" must be a string".to_owned()),
        None => return Err("expected keys to include one of 'path' or 'data'".to_owned()),
    };
    reject_extra_keys(&item, &["etag", "size_bytes", "range"])?;
    if path.len() > MAX_PATH_BYTES || !path.trim_matches('/').contains('/') {
        let text = "path does not refer to an object. Path must be of the form /container/object.";
        return Err(text.to_owned());
    }
    if path.trim_start_matches('/') == own_path {
        return Err("manifest must not include itself as a segment".to_owned());
    }
    let etag = match item.remove("etag") {
        None | Some(Value::Null) => None,
        Some(Value::String(etag)) => Some(etag.trim_matches('"').to_owned()),
        Some(_) => return Err("\"etag\" must be a string or null (if provided)".to_owned()),
    };
    let size = match item.remove("size_bytes") {
        None | Some(Value::Null) => None,
        Some(Value::String(digits)) => Some(digits.trim().parse().ok()),
        Some(number) => Some(number.as_u64()),
    };
    let size = size.map(|size| size.ok_or("invalid size_bytes")).transpose()?;
    if size == Some(0) && !is_last {
        return Err("too small; each segment must be at least 1 byte.".to_owned());
    }
    let range = match item.remove("range") {
        None | Some(Value::Null) => None,
        Some(Value::String(text)) if text.is_empty() => None,
        Some(Value::String(text)) if text.contains(',') => {
            return Err("multiple ranges (only one allowed)".to_owned());
        }
        Some(Value::String(text)) => Some(RangeSpec::parse(&text).ok_or("invalid range")?),
        Some(_) => return Err("invalid range".to_owned()),
    };
    if let (Some(size), Some(range)) = (size, range)
        && range.resolve(size).is_none()
    {
        return Err("unsatisfiable range".to_owned());
    }
    Ok(SegmentSpec::Object { path, etag, size, range })
}

fn reject_extra_keys(item: &serde_json::Map<String, Value>, known: &[&str]) -> Result<(), String> {
    let mut others: Vec<_> = item.keys().filter(|key| !known.contains(&key.as_str())).collect();
    others.sort();
    if others.is_empty() {
        return Ok(());
    }
    let quoted = |key: &&String| Value::from(format!("{key:.80}")).to_string();
    let names: Vec<_> = others.iter().map(quoted).collect();
    Err(format!("extraneous keys {}", names.join(", ")))
}

/// Resolves a segment's path in the manifest's account.
///
/// # Errors
/// 404 or 412 for an invalid path.
pub fn segment_path(path: &str, manifest: &FullObjectName) -> Result<FullObjectName, SwiftError> {
    let (container, object) =
        path.trim_start_matches('/').split_once('/').ok_or_else(SwiftError::not_found)?;
    Ok(FullObjectName {
        account: manifest.account.clone(),
        container: container_name(container)?,
        object: object_name(object)?,
    })
}

/// A large object's ETag: the MD5 of its segments' ETags.
pub fn etag(entries: &[SloEntry]) -> String {
    let mut hash = Md5::new();
    for entry in entries {
        match entry {
            SloEntry::Data { data } => {
                hash.update(hex::encode(Md5::digest(STANDARD.decode(data).unwrap_or_default())));
            }
            SloEntry::Object(SloObjectEntry { hash: segment_etag, range: Some(range), .. }) => {
                hash.update(format!("{segment_etag}:{range};"));
            }
            SloEntry::Object(object) => hash.update(&object.hash),
        }
    }
    hex::encode(hash.finalize())
}

/// The metadata of a segment's object.
pub struct SegmentInfo {
    pub etag: String,
    pub size: u64,
    /// Its media type.
    pub mime_type: String,
    /// Its modification time, in microseconds since 1970.
    pub modified: u64,
    /// Whether it is a manifest itself.
    pub is_manifest: bool,
    /// Its retention. A symlink has none, because it can be pointed at other data.
    pub retention: Option<model::Retention>,
    /// Its creation time, in seconds since 1970.
    pub created: u64,
}

/// Validates a segment against its object. Returns the manifest entry and its length, or all errors.
pub fn object_entry(
    spec: &SegmentSpec,
    info: &SegmentInfo,
    is_last: bool,
) -> Result<(SloObjectEntry, u64), Vec<String>> {
    let SegmentSpec::Object { path, etag, size, range } = spec else { return Err(Vec::new()) };
    let mut errors = Vec::new();
    let part = match range {
        Some(range) => range.resolve(info.size),
        None => Some(0..info.size),
    };
    let part = part.unwrap_or_else(|| {
        errors.push("Unsatisfiable Range".to_owned());
        0..info.size
    });
    if part.is_empty() && !is_last {
        errors.push("Too small; each segment must be at least 1 byte.".to_owned());
    }
    if size.is_some_and(|size| size != info.size) {
        errors.push("Size Mismatch".to_owned());
    }
    if etag.as_ref().is_some_and(|etag| *etag != info.etag) {
        errors.push("Etag Mismatch".to_owned());
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    let range = (part != (0..info.size)).then(|| format!("{}-{}", part.start, part.end - 1));
    let entry = SloObjectEntry {
        name: format!("/{}", path.trim_start_matches('/')),
        bytes: info.size,
        hash: info.etag.clone(),
        content_type: info.mime_type.clone(),
        last_modified: time::format_iso(info.modified),
        range,
        sub_slo: info.is_manifest,
    };
    Ok((entry, part.end - part.start))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn error_text(manifest: &str) -> String {
        parse(manifest.as_bytes(), "c/o").unwrap_err().text().into_owned()
    }

    #[test]
    fn manifests_are_read_as_in_swift() {
        let segments = parse(
            br#"[{"path": "/c/a", "etag": "\"x\"", "size_bytes": "12", "range": "1-3"},
                 {"data": "YWI="}, {"path": "c/b", "etag": null, "size_bytes": null},
                 {"path": "c/e", "size_bytes": 0}]"#,
            "c/o",
        );
        let object = |path: &str, etag: Option<&str>, size, range| SegmentSpec::Object {
            path: path.into(),
            etag: etag.map(Into::into),
            size,
            range,
        };
        let expected = vec![
            object("/c/a", Some("x"), Some(12), RangeSpec::parse("1-3")),
            SegmentSpec::Data(Bytes::from_static(b"ab")),
            object("c/b", None, None, None),
            object("c/e", None, Some(0), None),
        ];
        assert_eq!(segments.unwrap(), expected);
    }

    #[test]
    fn errors_are_reported_per_segment() {
        let cases = [
            ("{", "Manifest must be valid JSON.\n"),
            ("{}", "Manifest must be a list.\n"),
            ("[1]", "Index 0: not a JSON object\n"),
            (
                r#"[{"path": "c"}]"#,
                "Index 0: path does not refer to an object. Path must be of the form /container/object.\n",
            ),
            (r#"[{"path": "/c/o"}]"#, "Index 0: manifest must not include itself as a segment\n"),
            (
                r#"[{"path": "c/a", "teag": 1, "a": 2}]"#,
                "Index 0: extraneous keys \"a\", \"teag\"\n",
            ),
            (
                r#"[{"path": "c/a", "size_bytes": "x"}, {"path": 1}]"#,
                "Index 0: invalid size_bytes\nIndex 1: \"path\" must be a string\n",
            ),
            (
                r#"[{"path": "c/a", "size_bytes": 0}, {"path": "c/b"}]"#,
                "Index 0: too small; each segment must be at least 1 byte.\n",
            ),
            (
                r#"[{"path": "c/a", "range": "0-1,2-3"}]"#,
                "Index 0: multiple ranges (only one allowed)\n",
            ),
            (r#"[{"path": "c/a", "range": "x"}]"#, "Index 0: invalid range\n"),
            (
                r#"[{"path": "c/a", "size_bytes": 3, "range": "3-"}]"#,
                "Index 0: unsatisfiable range\n",
            ),
            (r#"[{"data": "?"}]"#, "Index 0: data must be valid base64\n"),
            (
                r#"[{"data": "YWI="}]"#,
                "A manifest with inline data needs at least one object segment.\n",
            ),
        ];
        for (manifest, expected) in cases {
            assert_eq!(error_text(manifest), expected, "{manifest}");
        }
        let many = vec![r#"{"path": "c/a"}"#; limits::MANIFEST_SEGMENTS + 1].join(",");
        let many = parse(format!("[{many}]").as_bytes(), "c/o");
        assert_eq!(many.unwrap_err().status, StatusCode::PAYLOAD_TOO_LARGE);
        assert_eq!(parse(b"[]", "c/o").unwrap(), vec![]);
    }

    #[test]
    fn parsing_stops_after_the_first_errors() {
        let list = |item: &str, count| format!("[{}]", vec![item; count].join(","));
        assert_eq!(error_text(&list("0", 100_000)).lines().count(), MAX_ERRORS);
        let data = parse(list(r#"{"data": "YQ=="}"#, MAX_ITEMS + 1).as_bytes(), "c/o");
        assert_eq!(data.unwrap_err().status, StatusCode::PAYLOAD_TOO_LARGE);
        let keys: Vec<_> = (0..1000).map(|n| format!(r#""{n:01000}": [[0]]"#)).collect();
        let wide = format!(r#"[{{"path": "c/a", {}}}]"#, keys.join(","));
        assert!(
            error_text(&wide).starts_with("Index 0: extraneous") && error_text(&wide).len() < 1000
        );
    }

    #[test]
    fn entry_is_validated_against_its_object() {
        let info = SegmentInfo {
            etag: "e".into(),
            size: 10,
            mime_type: "text/plain".into(),
            modified: 0,
            is_manifest: false,
            retention: None,
            created: 0,
        };
        let spec = |size, etag: Option<&str>, range| SegmentSpec::Object {
            path: "c/a".into(),
            etag: etag.map(Into::into),
            size,
            range: RangeSpec::parse(range),
        };
        let (entry, length) = object_entry(&spec(None, None, "-3"), &info, false).unwrap();
        assert_eq!((entry.range.as_deref(), length), (Some("7-9"), 3));
        assert_eq!(entry.byte_range(), Some(7..10));
        assert_eq!(etag(&[SloEntry::Object(entry)]), hex::encode(Md5::digest("e:7-9;")));
        let (entry, length) = object_entry(&spec(None, None, "-30"), &info, false).unwrap();
        assert_eq!((entry.range, length), (None, 10));
        let invalid = object_entry(&spec(Some(9), Some("f"), "20-"), &info, false);
        assert_eq!(invalid.unwrap_err(), ["Unsatisfiable Range", "Size Mismatch", "Etag Mismatch"]);
    }

    proptest! {
        #[test]
        fn arbitrary_manifests_do_not_panic(text in "\\PC{0,80}", path in "\\PC{0,20}", range in "[0-9-]{0,6}") {
            let _ = parse(text.as_bytes(), "c/o");
            let json = serde_json::json!([{ "path": path, "range": range, "size_bytes": 5 }]);
            if let Ok(segments) = parse(json.to_string().as_bytes(), "c/o") {
                prop_assert_eq!(segments.len(), 1);
            }
        }
    }
}
