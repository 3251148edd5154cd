//! The operator's limits on how fast buckets and objects are written.

use crate::{
    objects::pace::{Key, TooFast},
    s3::{buckets::Bucket, call::Call, refusal::Result},
};
use s3::{Code, operation::Operation};
use std::num::NonZeroU32;

/// Waits for the turn of a request that makes or removes a bucket.
pub async fn wait_in_account(call: &Call) -> Result<()> {
    match (call.caller.account(), call.gateway.config.rates.containers) {
        (Some(account), Some(rate)) => turn(call, (account.clone(), None), rate).await,
        _ => Ok(()),
    }
}

/// Waits for the turn of a request to a bucket. Callers without the right take nobody's turn.
pub async fn wait(call: &Call, bucket: &Bucket) -> Result<()> {
    let (operation, key) = (call.route.operation, call.route.key.as_ref());
    if operation == Operation::DeleteBucket {
        return wait_in_account(call).await;
    }
    let is_limited = call.gateway.config.rates.objects.is_some() && !call.method.is_safe();
    if is_limited && key.is_some() && call.may(bucket, call.action(), key, None) {
        wait_in_bucket(call, bucket).await?;
    }
    Ok(())
}

/// Waits for the turn of a request that may write or delete objects.
pub async fn wait_in_bucket(call: &Call, bucket: &Bucket) -> Result<()> {
    let Some(rate) = call.gateway.config.rates.objects else { return Ok(()) };
    turn(call, (bucket.account().clone(), Some(bucket.name().clone())), rate).await
}

async fn turn(call: &Call, key: Key, rate: NonZeroU32) -> Result<()> {
    let too_fast = |TooFast| Code::SlowDown.because("Please reduce your request rate.");
    Ok(call.gateway.pace.wait(key, rate).await.map_err(too_fast)?)
}
