//! Object headers in requests and responses.

use crate::{
    http::{headers, media_type, query::is_true, time},
    objects::{
        attributes::entry,
        cluster_access::ClusterAccess,
        large::{slo::SloSummary, symlink::SwiftSymlink},
        reader::{DataKind, ResolvedObject},
    },
    swift::{call::SwiftCall, error::SwiftError, limits, metadata, path::SwiftTarget},
};
use client::{Condition, Description, Object, ObjectName};
use http::{HeaderMap, StatusCode, header};

/// The header that marks a static large object.
pub const IS_MANIFEST: &str = "x-static-large-object";

/// An object's headers, without its length and ETag.
pub fn of_object(object: &Object) -> HeaderMap {
    let entry = &object.entry;
    let mut headers = headers::for_object();
    headers::set(&mut headers, "content-type", &object.description.media_type);
    headers::set(&mut headers, "x-timestamp", &time::format_swift(entry.modified));
    if let Some(at) = entry::expires_at(entry) {
        headers::set(&mut headers, "x-delete-at", &at.to_string());
    }
    metadata::write_object_headers(&mut headers, &object.description);
    if SloSummary::of(object).is_some() {
        headers::set(&mut headers, IS_MANIFEST, "True");
    }
    if let Some(link) = SwiftSymlink::of(&object.properties) {
        link.write_headers(&mut headers);
    }
    headers
}

/// The headers of an object that was found. For large objects they include the quoted ETag.
pub fn of_resolved(resolved: &ResolvedObject) -> HeaderMap {
    let mut headers = of_object(&resolved.object);
    if let Some(etag) = resolved.data.etag.as_ref().filter(|_| !resolved.is_plain()) {
        headers::set(&mut headers, "etag", &format!("\"{etag}\""));
    }
    if resolved.kind == DataKind::StaticLarge {
        let manifest_etag = resolved.object.entry.md5.map(hex::encode).unwrap_or_default();
        headers::set(&mut headers, "x-manifest-etag", &manifest_etag);
    }
    if resolved.via_symlink {
        headers::set(
            &mut headers,
            "content-location",
            &SwiftTarget::of(&resolved.full_name).url_path(),
        );
    }
    headers
}

/// The metadata of a new object. Its media type is the client's, or else guessed from the object's name.
pub fn metadata_of_upload(
    headers: &HeaderMap,
    object: &ObjectName,
) -> Result<Description, SwiftError> {
    let mut description = metadata::apply_headers(headers, Description::default())?;
    let detect = headers::text(headers, "x-detect-content-type")?.is_some_and(is_true);
    if detect || description.media_type.is_empty() {
        media_type::guess(object.as_str()).clone_into(&mut description.media_type);
    }
    Ok(description)
}

/// The declared body length; `None` for a chunked body.
///
/// # Errors
/// 411 if there is neither, 413 if the length exceeds the limit.
pub fn declared_length(call: &SwiftCall) -> Result<Option<u64>, SwiftError> {
    match call.headers.get(header::CONTENT_LENGTH) {
        Some(length) => {
            let length = length.to_str().ok().and_then(|text| text.parse::<u64>().ok());
            let length = length
                .ok_or_else(|| SwiftError::bad_request("Invalid Content-Length header value"))?;
            if length > limits::FILE_BYTES {
                let text = "Your request is too large.";
                return Err(SwiftError::with_message(StatusCode::PAYLOAD_TOO_LARGE, text));
            }
            Ok(Some(length))
        }
        None if call
            .header("transfer-encoding")
            .is_some_and(|t| !t.eq_ignore_ascii_case("chunked")) =>
        {
            Err(SwiftError::new(StatusCode::NOT_IMPLEMENTED))
        }
        None if call.headers.contains_key(header::TRANSFER_ENCODING) => Ok(None),
        None => Err(SwiftError::with_message(
            StatusCode::LENGTH_REQUIRED,
            "Missing Content-Length header.",
        )),
    }
}

/// The precondition of an upload, from `If-None-Match`.
pub async fn precondition(
    call: &SwiftCall,
    access: &ClusterAccess,
) -> Result<Option<Condition>, SwiftError> {
    match call.headers.get(header::IF_NONE_MATCH).map(|value| value.as_bytes().trim_ascii()) {
        None | Some(b"") => Ok(None),
        Some(b"*") => {
            // Fail before the client sends a large body. The commit checks again.
            match access.reader.head_if_exists(call.address()?).await? {
                Some(_) => Err(SwiftError::new(StatusCode::PRECONDITION_FAILED)),
                None => Ok(Some(Condition::Absent)),
            }
        }
        Some(_) => Err(SwiftError::bad_request("If-None-Match only supports *")),
    }
}

/// The MD5 that the client declares.
pub fn expected_etag(call: &SwiftCall) -> Result<Option<String>, SwiftError> {
    let Some(etag) = call.headers.get(header::ETAG) else { return Ok(None) };
    // An ETag that is not UTF-8 matches nothing.
    let etag = String::from_utf8_lossy(etag.as_bytes());
    let etag = etag.trim().trim_matches('"').to_ascii_lowercase();
    if etag.is_empty() {
        return Ok(None);
    }
    match etag.len() == 32 && etag.bytes().all(|b| b.is_ascii_hexdigit()) {
        true => Ok(Some(etag)),
        false => Err(SwiftError::new(StatusCode::UNPROCESSABLE_ENTITY)),
    }
}
