//! HeadBucket.

use crate::{
    http::headers,
    s3::{
        bucket_lookup::{self, S3Bucket},
        call::S3Call,
        error::S3Result,
        response,
    },
};
use http::StatusCode;

const REGION: &str = "x-amz-bucket-region";

/// HeadBucket. A denial includes the region too: SDKs discover it with an anonymous request.
pub async fn head(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let bucket = bucket_lookup::uncached(&call.gateway, bucket.account(), bucket.name()).await?;
    let region = &call.gateway.config.s3.region;
    call.require(&bucket, call.action(), None, None)
        .map_err(|error| error.0.header(REGION, region))?;
    let mut response = response::empty(StatusCode::OK);
    headers::set(response.headers_mut(), REGION, region);
    Ok(response)
}
