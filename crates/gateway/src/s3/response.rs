//! Answers, and the values that S3 shows of an object in listings and headers alike.

use crate::{http::headers, objects::entry, s3::refusal::Refusal};
use client::{ClusterMap, Container, ObjectEntry, PolicyName, VersionId};
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use transport::{Body, full_body};

/// The storage class that stands for a bucket's own policy.
pub const STANDARD: &str = "STANDARD";

/// An answer without a body.
pub fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(full_body(""));
    *response.status_mut() = status;
    response
}

/// An answer of 200 with a document.
pub fn xml(document: String) -> Response<Body> {
    let mut response = Response::new(full_body(document));
    let kind = HeaderValue::from_static("application/xml");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

/// An answer with more headers.
pub fn with(mut response: Response<Body>, mut headers: HeaderMap) -> Response<Body> {
    std::mem::swap(response.headers_mut(), &mut headers);
    response.headers_mut().extend(headers);
    response
}

/// The answer to a request that is refused.
pub fn refused(refusal: &Refusal, request_id: &str) -> Response<Body> {
    let mut response = xml(refusal.document(request_id));
    *response.status_mut() = refusal.0.code.status();
    for (name, text) in &refusal.0.headers {
        headers::set(response.headers_mut(), name, text);
    }
    response
}

/// Tells the id of a version, unless it is the null version.
pub fn set_version(headers: &mut HeaderMap, name: &str, id: Option<VersionId>) {
    if let Some(id @ VersionId::Number(_)) = id {
        headers::set(headers, name, &s3::version::text(id));
    }
}

/// The entity tag of a version, without quotes. One that is no MD5 of the content has a dash, so that
/// no client takes it for one: `-0`, unless the object was made of parts.
pub fn etag(entry: &ObjectEntry) -> String {
    match (&entry.notes.etag, entry::md5(entry), entry.hash) {
        (Some(noted), ..) if noted.contains('-') => noted.clone(),
        (Some(noted), ..) => format!("{noted}-0"),
        (None, Some(md5), _) => md5,
        (None, None, Some(hash)) => format!("{hash}-0"),
        // After an append nobody knows a hash. The tag must still change with the content.
        (None, None, None) => format!("{}{:x}-0", entry.content, entry.modified),
    }
}

/// The storage class of a version or an upload that is written with `policy`.
pub fn storage_class<'a>(policy: &'a PolicyName, bucket: &Container, map: &ClusterMap) -> &'a str {
    let standard = bucket.policy.as_ref().unwrap_or(&map.default_policy);
    let for_small = || map.choose_policy(Some(standard), None, Some(0));
    let is_standard = policy == standard || for_small().is_ok_and(|small| small.name == *policy);
    if is_standard { STANDARD } else { policy.as_str() }
}
