//! PostObject: an upload from a form in a browser. Its fields take the place of the request's
//! signature and headers; then its file is stored like the body of a PUT.

mod reader;

use crate::{
    http::headers,
    s3::{
        authenticate,
        body::Incoming,
        buckets,
        call::Call,
        object::put,
        rate_limit,
        refusal::{Outcome, Refusal, Result},
        reply,
    },
};
use client::ContainerName;
use http::{HeaderMap, HeaderName, Response, header};
use reader::Reader;
use s3::{
    body::Decoder,
    form::{Fields, Success, check_policy},
    signature::Framing,
};
use transport::Body;

/// The headers of the request that still count, for CORS and bucket policies. Any other could
/// describe the object without the consent of the form's policy.
const KEPT: [HeaderName; 4] = [header::HOST, header::ORIGIN, header::REFERER, header::USER_AGENT];

/// Stores the file of a form.
pub async fn post(call: &mut Call) -> Outcome {
    let name = call.route.bucket.clone().ok_or_else(Refusal::no_bucket)?;
    let raw = call.body.raw();
    let reader = Reader::new(call.header("content-type")?.unwrap_or_default(), raw)?;
    let (fields, file) = reader.open().await?;
    call.route.key = Some(fields.key()?);
    (call.caller, _) = authenticate::verify(&call.gateway, fields.proof()?).await?;
    let allowed = check_policy(&fields, name.as_str(), call.now())?;
    call.headers = headers_of(&fields, &call.headers)?;
    let bucket = buckets::existing(&call.gateway, &call.caller, &name).await?;
    call.expect_owner(&bucket, "x-amz-expected-bucket-owner")?;
    rate_limit::wait(call, &bucket).await?;
    let decoder = Decoder::of_content(Framing::Unsigned, &call.headers, allowed, None)?;
    let incoming = Incoming::new(file, decoder);
    let stored = put::store(call, &bucket, incoming).await?;
    Ok(answer(call, &fields, &name, stored.into_parts().0.headers))
}

fn headers_of(fields: &Fields, sent: &HeaderMap) -> Result<HeaderMap> {
    let mut headers = fields.headers()?;
    let kept =
        KEPT.into_iter().filter_map(|name| sent.get(&name).map(|value| (name, value.clone())));
    headers.extend(kept);
    Ok(headers)
}

/// The answer that the form asks for, with the headers that a PUT would get.
fn answer(
    call: &Call,
    fields: &Fields,
    bucket: &ContainerName,
    stored: HeaderMap,
) -> Response<Body> {
    let url = call.bucket_url(bucket);
    let etag = stored.get(header::ETAG).and_then(|etag| etag.to_str().ok()).unwrap_or_default();
    let Success { status, location, document } = Success::of(fields, &url, bucket.as_str(), etag);
    let mut response = document.map_or_else(|| reply::empty(status), reply::xml);
    *response.status_mut() = status;
    response.headers_mut().extend(stored);
    headers::set(response.headers_mut(), "location", &location);
    response
}
