//! AbortMultipartUpload.

use crate::s3::{
    buckets::Bucket,
    call::Call,
    refusal::{Outcome, Refusal},
    reply,
    upload::find,
};
use client::PartsPage;
use http::StatusCode;
use s3::{object::condition, time};

/// Ends an upload and gives its parts up.
pub async fn abort(call: &mut Call, bucket: &Bucket) -> Outcome {
    let (authority, PartsPage { upload, .. }) = find::open(call, bucket, 0, 0).await?;
    if condition::initiated(&call.headers)?.is_some_and(|at| at != time::seconds(upload.created)) {
        return Err(Refusal::precondition());
    }
    let client = authority.client();
    client.abort_upload(bucket.account(), bucket.name(), &upload.object, upload.id).await?;
    Ok(reply::empty(StatusCode::NO_CONTENT))
}
