//! DeleteBucket.

use crate::s3::{bucket_lookup::S3Bucket, call::S3Call, error::S3Result, response};
use client::Error;
use http::StatusCode;
use s3::Code;

/// DeleteBucket. The name reservation is read first: a concurrent CreateBucket renews it, and so keeps it.
pub async fn delete(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let access = call.authorize(bucket, call.action(), None, None)?;
    let (client, account, name) = (access.client(), bucket.account(), bucket.name());
    let reservation =
        client.buckets().show(name).await?.filter(|reservation| reservation.account == *account);
    let result = client.delete_container(account, name).await;
    call.gateway.invalidate_bucket(account, name);
    match result {
        Err(error @ Error::Conflict(_))
            if !error.is_frozen() && error.replica_refusal().is_none() =>
        {
            let force = call.header("x-minio-force-delete")?;
            if force.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
                let feature =
                    "MinIO's forced deletion: empty the bucket first (mc rb --force does)";
                return Err(s3::Error::not_implemented(feature).into());
            }
            let message =
                "The bucket is not empty. Delete its objects, versions and delete markers.";
            return Err(Code::BucketNotEmpty.because(message).detail("BucketName", name).into());
        }
        result => result?,
    }
    // A leftover reservation can be replaced after a minute.
    if let Some(reservation) = reservation
        && let Err(error) = client.buckets().release(name, &reservation).await
    {
        tracing::info!(bucket = %name, %error, "cannot release the name of a deleted bucket");
    }
    Ok(response::empty(StatusCode::NO_CONTENT))
}
