//! Headers about objects, in requests and answers.

use crate::{
    http::media_type,
    http::{headers, query::is_true, time},
    objects::{
        authority::Authority,
        entry,
        large::{link::Link, slo::Large},
        reader::{Found, Kind},
    },
    swift::{call::Call, limits, metadata, path::Target, refusal::Refusal},
};
use client::{Condition, Description, Object, ObjectName};
use http::{HeaderMap, StatusCode, header};

/// The header that tells readers of a manifest of segments that it is one.
pub const IS_MANIFEST: &str = "x-static-large-object";

/// The headers of an object, without its length and entity tag.
pub fn of_object(object: &Object) -> HeaderMap {
    let entry = &object.entry;
    let mut headers = headers::for_object();
    headers::set(&mut headers, "content-type", &object.description.media_type);
    headers::set(&mut headers, "x-timestamp", &time::swift(entry.modified));
    if let Some(at) = entry::ends_at(entry) {
        headers::set(&mut headers, "x-delete-at", &at.to_string());
    }
    metadata::show_object(&mut headers, &object.description);
    if Large::of(object).is_some() {
        headers::set(&mut headers, IS_MANIFEST, "True");
    }
    if let Some(link) = Link::of(&object.properties) {
        link.show(&mut headers);
    }
    headers
}

/// The headers of an object that was found. Those of large objects include the entity tag, which is
/// in quotes.
pub fn shown(found: &Found) -> HeaderMap {
    let mut headers = of_object(&found.object);
    if let Some(etag) = found.content.etag.as_ref().filter(|_| !found.is_plain()) {
        headers::set(&mut headers, "etag", &format!("\"{etag}\""));
    }
    if found.kind == Kind::Static {
        let own = found.object.entry.md5.map(hex::encode).unwrap_or_default();
        headers::set(&mut headers, "x-manifest-etag", &own);
    }
    if found.linked {
        headers::set(&mut headers, "content-location", &Target::of(&found.names).url_path());
    }
    headers
}

/// The description of an object that is stored. Its media type is the one that the client names, or a
/// guess by the object's name.
pub fn description(headers: &HeaderMap, object: &ObjectName) -> Result<Description, Refusal> {
    let mut description = metadata::describe(headers, Description::default())?;
    let detect = headers::text(headers, "x-detect-content-type")?.is_some_and(is_true);
    if detect || description.media_type.is_empty() {
        media_type::guess(object.as_str()).clone_into(&mut description.media_type);
    }
    Ok(description)
}

/// The bytes a client says it sends; none where it sends until it ends.
///
/// # Errors
/// 411 where it says nothing at all, 413 for more than one request may bring.
pub fn announced(call: &Call) -> Result<Option<u64>, Refusal> {
    match call.headers.get(header::CONTENT_LENGTH) {
        Some(length) => {
            let length = length.to_str().ok().and_then(|text| text.parse::<u64>().ok());
            let length =
                length.ok_or_else(|| Refusal::bad("Invalid Content-Length header value"))?;
            if length > limits::FILE_BYTES {
                let text = "Your request is too large.";
                return Err(Refusal::says(StatusCode::PAYLOAD_TOO_LARGE, text));
            }
            Ok(Some(length))
        }
        None if call
            .header("transfer-encoding")
            .is_some_and(|t| !t.eq_ignore_ascii_case("chunked")) =>
        {
            Err(Refusal::new(StatusCode::NOT_IMPLEMENTED))
        }
        None if call.headers.contains_key(header::TRANSFER_ENCODING) => Ok(None),
        None => Err(Refusal::says(StatusCode::LENGTH_REQUIRED, "Missing Content-Length header.")),
    }
}

/// The condition under which an object is stored.
pub async fn precondition(
    call: &Call,
    authority: &Authority,
) -> Result<Option<Condition>, Refusal> {
    match call.headers.get(header::IF_NONE_MATCH).map(|value| value.as_bytes().trim_ascii()) {
        None | Some(b"") => Ok(None),
        Some(b"*") => {
            // So that nobody sends a large body for nothing; the commit checks it again.
            match authority.reader.there(call.place()?).await? {
                Some(_) => Err(Refusal::new(StatusCode::PRECONDITION_FAILED)),
                None => Ok(Some(Condition::Absent)),
            }
        }
        Some(_) => Err(Refusal::bad("If-None-Match only supports *")),
    }
}

/// The MD5 a client says the content has.
pub fn expected_etag(call: &Call) -> Result<Option<String>, Refusal> {
    let Some(etag) = call.headers.get(header::ETAG) else { return Ok(None) };
    // An entity tag that is no text matches nothing.
    let etag = String::from_utf8_lossy(etag.as_bytes());
    let etag = etag.trim().trim_matches('"').to_ascii_lowercase();
    if etag.is_empty() {
        return Ok(None);
    }
    match etag.len() == 32 && etag.bytes().all(|b| b.is_ascii_hexdigit()) {
        true => Ok(Some(etag)),
        false => Err(Refusal::new(StatusCode::UNPROCESSABLE_ENTITY)),
    }
}
