//! Looks up a request's multipart upload and authorizes access to it.

use crate::{
    objects::cluster_access::ClusterAccess,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error},
        object::data_keys,
    },
};
use client::{Upload, types::PartsPage};
use http::HeaderMap;
use s3::{
    Code,
    object::{
        encryption::{KMS_KEY_HEADER, SSE_S3_HEADER, check_same_kms_key},
        lock,
    },
};

/// The upload, open or completed, with up to `limit` parts after the number `after`. Its initiator and owner
/// have permissions of their own, so it is read before authorization.
pub async fn open_or_completed(
    call: &S3Call,
    bucket: &S3Bucket,
    after: u32,
    limit: u32,
) -> Result<(ClusterAccess, PartsPage)> {
    let key = call.key()?;
    let page = match call.query.get("uploadId").and_then(|id| id.parse().ok()) {
        Some(id) => {
            let gateway_access = ClusterAccess::of_gateway(&call.gateway);
            let (account, name) = (bucket.account(), bucket.name());
            match gateway_access.client().list_parts(account, name, key, id, after, limit).await {
                Err(client::Error::NoSuchUpload(_)) => None,
                page => Some(page?),
            }
        }
        None => None,
    };
    let Some(page) = page else {
        call.require(bucket, call.action(), Some(key), None)?;
        return Err(S3Error::no_upload());
    };
    let sealed = page.upload.protection.encryption.as_ref();
    let encryption = data_keys::response_headers(call, sealed).await?;
    let access = authorize_upload(call, bucket, &page.upload, &encryption)?;
    check_same_kms_key(&call.headers, &encryption, bucket.account())?;
    check_lock(call, bucket, &page.upload)?;
    Ok((access, page))
}

/// Later requests may repeat the lock that the upload was created with, but cannot set one.
fn check_lock(call: &S3Call, bucket: &S3Bucket, upload: &Upload) -> Result<()> {
    let (requested, stored) =
        (lock::from_headers(&call.headers, &bucket.container, call.now())?, upload.lock);
    if (requested.hold && !stored.hold)
        || (requested.retention.is_some() && requested.retention != stored.retention)
    {
        let text = "The upload was created without this lock. Send the lock with \
         CreateMultipartUpload.";
        return Err(Code::InvalidRequest.because(text).into());
    }
    Ok(())
}

/// Policies see the encryption, the tags and the lock that the upload was created with, because clients do not send
/// them again.
fn authorize_upload(
    call: &S3Call,
    bucket: &S3Bucket,
    upload: &Upload,
    encryption: &HeaderMap,
) -> Result<ClusterAccess> {
    let mut headers = call.headers.clone();
    headers.remove(SSE_S3_HEADER);
    headers.remove(KMS_KEY_HEADER);
    headers.extend(encryption.clone());
    let mut request =
        call.access_request(bucket, call.action(), Some(&upload.object), Some(upload.into()));
    request.context.headers = &headers;
    (request.tags, request.lock) = (Some(&upload.description.tags), Some(upload.lock));
    call.authorize_request(bucket, &request)
}

/// Like `open_or_completed`, but rejects a completed upload.
pub async fn open_upload(
    call: &S3Call,
    bucket: &S3Bucket,
    after: u32,
    limit: u32,
) -> Result<(ClusterAccess, PartsPage)> {
    let (access, page) = open_or_completed(call, bucket, after, limit).await?;
    if page.upload.completed { Err(S3Error::no_upload()) } else { Ok((access, page)) }
}
