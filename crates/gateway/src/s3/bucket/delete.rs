//! DeleteBucket.

use crate::s3::{buckets::Bucket, call::Call, refusal::Outcome, reply};
use client::Error;
use http::StatusCode;
use s3::Code;

/// DeleteBucket. The claim is read first: a CreateBucket in between renews it, and so keeps it.
pub async fn delete(call: &mut Call, bucket: &Bucket) -> Outcome {
    let authority = call.permit(bucket, call.action(), None, None)?;
    let (client, account, name) = (authority.client(), bucket.account(), bucket.name());
    let claim = client.buckets().show(name).await?.filter(|claim| claim.account == *account);
    let deleted = client.delete_container(account, name).await;
    call.gateway.forget_bucket(account, name);
    match deleted {
        Err(error @ Error::Conflict(_)) if !error.is_frozen() => {
            let message =
                "The bucket is not empty. Delete its objects, versions and delete markers.";
            return Err(Code::BucketNotEmpty.because(message).detail("BucketName", name).into());
        }
        deleted => deleted?,
    }
    // A claim that stays behind can be replaced after a minute.
    if let Some(claim) = claim
        && let Err(error) = client.buckets().release(name, &claim).await
    {
        tracing::info!(bucket = %name, %error, "the name of a deleted bucket was not released");
    }
    Ok(reply::empty(StatusCode::NO_CONTENT))
}
