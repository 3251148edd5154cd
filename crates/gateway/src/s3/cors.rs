//! CORS response headers.

use crate::s3::{
    bucket_lookup::{self, S3Bucket},
    call::S3Call,
    error::{Result, S3Result},
    response,
};
use http::{HeaderMap, Method, StatusCode};

/// Handles OPTIONS, which needs no signature.
pub fn preflight(call: &S3Call, bucket: &S3Bucket) -> S3Result {
    let mut response = response::empty(StatusCode::OK);
    *response.headers_mut() = s3::cors::preflight(bucket.settings.cors.as_ref(), &call.headers)?;
    Ok(response)
}

/// The headers with which the gateway's default origins answer a preflight; `None` if there are no such origins, or if
/// the bucket has rules. The bucket need not exist.
pub async fn default_preflight(call: &S3Call) -> Result<Option<HeaderMap>> {
    let Some(default) = &call.gateway.config.s3.default_cors else { return Ok(None) };
    if let Some(name) = &call.route.bucket {
        let bucket = bucket_lookup::find(&call.gateway, &call.caller, name).await?;
        if bucket.is_some_and(|bucket| bucket.settings.cors.is_some()) {
            return Ok(None);
        }
    }
    Ok(Some(default.preflight(&call.headers)?))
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
