//! Applies the write rate limits to S3 requests.

use crate::{
    objects::shared::rate_limiter::{RateExceeded, RateScope},
    s3::{bucket_lookup::S3Bucket, call::S3Call, error::Result},
};
use s3::{Code, operation::Operation};
use std::num::NonZeroU32;

/// Throttles a request that creates or deletes a bucket.
pub async fn throttle_in_account(call: &S3Call) -> Result<()> {
    match (call.caller.account(), call.gateway.config.rates.containers) {
        (Some(account), Some(rate)) => throttle_scope(call, (account.clone(), None), rate).await,
        _ => Ok(()),
    }
}

/// Throttles a request to a bucket. Unauthorized callers do not consume the bucket's rate.
pub async fn throttle(call: &S3Call, bucket: &S3Bucket) -> Result<()> {
    let (operation, key) = (call.route.operation, call.route.key.as_ref());
    if operation == Operation::DeleteBucket {
        return throttle_in_account(call).await;
    }
    let is_limited = call.gateway.config.rates.objects.is_some() && !call.method.is_safe();
    if is_limited && key.is_some() && call.is_allowed(bucket, call.action(), key, None) {
        throttle_in_bucket(call, bucket).await?;
    }
    Ok(())
}

/// Throttles a request that may write or delete objects.
pub async fn throttle_in_bucket(call: &S3Call, bucket: &S3Bucket) -> Result<()> {
    let Some(rate) = call.gateway.config.rates.objects else { return Ok(()) };
    throttle_scope(call, (bucket.account().clone(), Some(bucket.name().clone())), rate).await
}

async fn throttle_scope(call: &S3Call, key: RateScope, rate: NonZeroU32) -> Result<()> {
    let too_fast = |RateExceeded| Code::SlowDown.because("Please reduce your request rate.");
    Ok(call
        .gateway
        .rate_limiter
        .wait(key, rate, call.gateway.progress())
        .await
        .map_err(too_fast)?)
}
