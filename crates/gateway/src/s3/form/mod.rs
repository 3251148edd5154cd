//! PostObject: an upload from a form in a browser. Its fields take the place of the request's
//! signature and headers; then its file is stored like the body of a PUT.

mod reader;

use crate::{
    http::headers,
    s3::{
        authenticate,
        body::IncomingData,
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::{Result, S3Error, S3Result},
        object::put,
        rate_limit, response,
    },
};
use client::ContainerName;
use http::{HeaderMap, HeaderName, Response, header};
use reader::PostFormReader;
use s3::{
    body::BodyDecoder,
    form::{PostFields, PostSuccess, check_policy},
    signature::{BodyFraming, FORM_ALGORITHM, UnverifiedSignature},
};
use transport::Body;

/// The request headers that still apply, for CORS and bucket policies. Any other header could set attributes of the
/// object that the form's policy does not allow.
const KEPT_HEADERS: [HeaderName; 4] =
    [header::HOST, header::ORIGIN, header::REFERER, header::USER_AGENT];

/// Stores the file of a form.
pub async fn post(call: &mut S3Call, resolved_bucket: &mut Option<S3Bucket>) -> S3Result {
    let name = call.route.bucket.clone().ok_or_else(S3Error::no_bucket)?;
    let raw = call.body.raw();
    let reader = PostFormReader::new(call.header("content-type")?.unwrap_or_default(), raw)?;
    let (fields, file) = reader.open().await?;
    call.route.key = Some(fields.key()?);
    let signature = fields.signature()?;
    let is_version_4 = signature.as_ref().is_some_and(UnverifiedSignature::is_version_4);
    (call.caller, _) = authenticate::verify(&call.gateway, signature, None).await?;
    call.gateway.admit()?;
    let allowed_lengths = check_policy(&fields, name.as_str(), call.now())?;
    call.headers = headers_of(&fields, &call.headers)?;
    s3::route::check_headers(call.route.operation, &call.headers)?;
    if is_version_4 {
        headers::set(&mut call.headers, FORM_ALGORITHM, "AWS4-HMAC-SHA256");
    }
    let bucket = bucket_lookup::require(&call.gateway, &call.caller, &name).await?;
    let bucket = &*resolved_bucket.insert(bucket);
    call.expect_owner(bucket, "x-amz-expected-bucket-owner")?;
    if call.gateway.config.s3.strip_leading_slashes {
        call.strip_leading_slashes(bucket).await?;
    }
    rate_limit::throttle(call, bucket).await?;
    let decoder =
        BodyDecoder::for_object(BodyFraming::Unsigned, &call.headers, allowed_lengths, None)?;
    let incoming = IncomingData::new(file, decoder);
    let stored = put::store(call, bucket, incoming).await?;
    Ok(success_response(call, &fields, &name, stored.into_parts().0.headers))
}

fn headers_of(fields: &PostFields, request_headers: &HeaderMap) -> Result<HeaderMap> {
    let mut headers = fields.headers()?;
    let kept_headers = KEPT_HEADERS
        .into_iter()
        .filter_map(|name| request_headers.get(&name).map(|value| (name, value.clone())));
    headers.extend(kept_headers);
    Ok(headers)
}

/// Builds the response that the form asks for, with the headers that a PUT would get.
fn success_response(
    call: &S3Call,
    fields: &PostFields,
    bucket: &ContainerName,
    stored: HeaderMap,
) -> Response<Body> {
    let url = call.bucket_url(bucket);
    let etag = stored.get(header::ETAG).and_then(|etag| etag.to_str().ok()).unwrap_or_default();
    let PostSuccess { status, location, body: document } =
        PostSuccess::of(fields, &url, bucket.as_str(), etag);
    let mut response = document.map_or_else(|| response::empty(status), response::xml);
    *response.status_mut() = status;
    response.headers_mut().extend(stored);
    headers::set(response.headers_mut(), "location", &location);
    response
}
