//! AbortMultipartUpload.

use crate::s3::{
    bucket_lookup::S3Bucket,
    call::S3Call,
    error::{S3Error, S3Result},
    multipart::find,
    response,
};
use client::types::PartsPage;
use http::StatusCode;
use s3::{object::condition, time};

/// Aborts a multipart upload and discards its parts.
pub async fn abort(call: &mut S3Call, bucket: &S3Bucket) -> S3Result {
    let (access, PartsPage { upload, .. }) = find::open_upload(call, bucket, 0, 0).await?;
    if condition::initiated(&call.headers)?.is_some_and(|at| at != time::seconds(upload.created)) {
        return Err(S3Error::precondition());
    }
    let client = access.client();
    client.abort_upload(bucket.account(), bucket.name(), &upload.object, upload.id).await?;
    Ok(response::empty(StatusCode::NO_CONTENT))
}
