//! RestoreObject. Every storage class is read directly, so every object counts as restored already.

use crate::{
    http::headers,
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::S3Result, response},
};
use http::{HeaderMap, StatusCode};
use s3::{time, xml::XmlElement};

/// How far ahead the reported expiry of the restored copy lies.
const RESTORED_SECONDS: u64 = 365 * 24 * 3600;

/// Responds as AWS does for a restored object.
pub async fn restore(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    call.find_version(bucket, call.action(), call.key()?, call.which()?).await?;
    let body = call.body.collect(&call.headers, call.route.operation).await?;
    if !body.is_empty() {
        let request = XmlElement::parse(&body)?;
        if request.named("RestoreRequest")?.child("Type")?.is_some() {
            return Err(s3::Error::not_implemented("S3 Select").into());
        }
        request
            .only(&["Days", "Description", "GlacierJobParameters", "Tier"])?
            .value_of::<u32>("Days")?;
    }
    Ok(response::empty(StatusCode::OK))
}

/// Sets the header that clients wait for before they read an object of an archive class. `now` is in seconds.
pub fn set_restored(headers: &mut HeaderMap, now: u64) {
    let expiry = time::http(now + RESTORED_SECONDS);
    let status = format!("ongoing-request=\"false\", expiry-date=\"{expiry}\"");
    headers::set(headers, "x-amz-restore", &status);
}
