//! HeadBucket.

use crate::{
    http::headers,
    s3::{
        buckets::{self, Bucket},
        call::Call,
        refusal::Outcome,
        reply,
    },
};
use http::StatusCode;

const REGION: &str = "x-amz-bucket-region";

/// HeadBucket. A refusal tells the region too: SDKs find it by an anonymous call.
pub async fn head(call: &mut Call, bucket: &Bucket) -> Outcome {
    let bucket = buckets::now(&call.gateway, bucket.account(), bucket.name()).await?;
    let region = &call.gateway.config.s3.region;
    call.allow(&bucket, call.action(), None, None).map_err(|it| it.0.header(REGION, region))?;
    let mut response = reply::empty(StatusCode::OK);
    headers::set(response.headers_mut(), REGION, region);
    Ok(response)
}
