//! The headers by which browsers let pages of other origins use a bucket.

use crate::s3::{buckets::Bucket, call::Call, refusal::Outcome, reply};
use http::{HeaderMap, Method, StatusCode};

/// Answers OPTIONS, which needs no signature.
pub fn preflight(call: &Call, bucket: &Bucket) -> Outcome {
    let mut response = reply::empty(StatusCode::OK);
    *response.headers_mut() = s3::cors::preflight(bucket.settings.cors.as_ref(), &call.headers)?;
    Ok(response)
}

/// Adds the headers of the rule that allows a request to its answer, which may be a refusal.
pub fn decorate(bucket: &Bucket, method: &Method, request: &HeaderMap, answer: &mut HeaderMap) {
    if let Some(rules) = &bucket.settings.cors {
        rules.apply(method, request, answer);
    }
}
