//! CORS response headers.

use crate::s3::{bucket_lookup::S3Bucket, call::S3Call, error::S3Result, response};
use http::{HeaderMap, Method, StatusCode};

/// Handles OPTIONS, which needs no signature.
pub fn preflight(call: &S3Call, bucket: &S3Bucket) -> S3Result {
    let mut response = response::empty(StatusCode::OK);
    *response.headers_mut() = s3::cors::preflight(bucket.settings.cors.as_ref(), &call.headers)?;
    Ok(response)
}

/// Adds the headers of the matching CORS rule to a response, which may be an error.
pub fn add_headers(
    bucket: &S3Bucket,
    method: &Method,
    request: &HeaderMap,
    response: &mut HeaderMap,
) {
    if let Some(rules) = &bucket.settings.cors {
        rules.apply(method, request, response);
    }
}
