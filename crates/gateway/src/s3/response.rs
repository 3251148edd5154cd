//! Response builders, and object attributes that listings and headers share.

pub use crate::objects::attributes::s3_headers::etag;

use crate::{http::headers, s3::error::S3Error};
use client::types::VersionId;
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use transport::{Body, full_body};

/// Maximum length of an error message in a header. Proxies limit response headers to a few KiB.
const MAX_ERROR_BYTES: usize = 512;

/// A response without a body.
pub fn empty(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(full_body(""));
    *response.status_mut() = status;
    response
}

/// A 200 response with an XML body.
pub fn xml(document: String) -> Response<Body> {
    let mut response = Response::new(full_body(document));
    let kind = HeaderValue::from_static("application/xml");
    response.headers_mut().insert(header::CONTENT_TYPE, kind);
    response
}

/// A response of an admin API. It may contain a secret, so nobody may cache it.
pub fn json(status: StatusCode, document: impl Into<bytes::Bytes>) -> Response<Body> {
    let mut response = Response::new(full_body(document.into()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

/// Adds headers to a response.
pub fn with_headers(mut response: Response<Body>, mut headers: HeaderMap) -> Response<Body> {
    std::mem::swap(response.headers_mut(), &mut headers);
    response.headers_mut().extend(headers);
    response
}

/// An error response.
pub fn from_error(error: &S3Error, request_id: &str) -> Response<Body> {
    let mut response = xml(error.to_xml(request_id));
    *response.status_mut() = error.0.code.status();
    for (name, text) in &error.0.headers {
        headers::set(response.headers_mut(), name, text);
    }
    response
}

/// Repeats an error in the headers that MinIO's clients read if a response has no body. Without them, `mc alias set`
/// takes the 403 that a wrong secret key causes to mean a valid key with few permissions.
pub fn set_error(headers: &mut HeaderMap, error: &S3Error) {
    let printable = |c: char| if c.is_ascii_graphic() { c } else { ' ' };
    let message: String = error.0.message.chars().take(MAX_ERROR_BYTES).map(printable).collect();
    headers::set(headers, "x-minio-error-code", error.0.code.name());
    headers::set(headers, "x-minio-error-desc", message.trim());
}

/// Sets a version ID header, except for the null version.
pub fn set_version(headers: &mut HeaderMap, name: &str, id: Option<VersionId>) {
    if let Some(id @ VersionId::Number(_)) = id {
        headers::set(headers, name, &s3::version::text(id));
    }
}

/// The version ID that a response reports.
pub fn version(headers: &HeaderMap) -> Option<&str> {
    headers.get("x-amz-version-id")?.to_str().ok()
}
