//! The upload that a request names, and the caller's right to it.

use crate::{
    objects::authority::Authority,
    s3::{
        buckets::Bucket,
        call::Call,
        object::keys,
        refusal::{Refusal, Result},
    },
};
use client::{PartsPage, Upload};
use s3::object::encryption::BY_CLUSTER;

/// The upload, open or completed, with up to `limit` parts behind the number `after`. Its initiator
/// and its owner have rights of their own, so it is read before the decision.
pub async fn any(
    call: &Call,
    bucket: &Bucket,
    after: u32,
    limit: u32,
) -> Result<(Authority, PartsPage)> {
    let key = call.key()?;
    let page = match call.query.get("uploadId").and_then(|id| id.parse().ok()) {
        Some(id) => {
            let own = Authority::of_gateway(&call.gateway);
            let (account, name) = (bucket.account(), bucket.name());
            match own.client().list_parts(account, name, key, id, after, limit).await {
                Err(client::Error::NoSuchUpload(_)) => None,
                page => Some(page?),
            }
        }
        None => None,
    };
    let Some(page) = page else {
        call.allow(bucket, call.action(), Some(key), None)?;
        return Err(Refusal::no_upload());
    };
    Ok((permit(call, bucket, &page.upload)?, page))
}

/// Policies see the encryption, the tags and the lock that the upload was begun with: clients do not
/// send them again.
fn permit(call: &Call, bucket: &Bucket, upload: &Upload) -> Result<Authority> {
    let mut headers = call.headers.clone();
    headers.remove(BY_CLUSTER);
    headers.extend(keys::shown(call, upload.protection.encryption.as_ref()));
    let mut request = call.asking(bucket, call.action(), Some(&upload.object), Some(upload.into()));
    request.context.headers = &headers;
    (request.tags, request.lock) = (Some(&upload.description.tags), Some(upload.lock));
    call.permit_request(bucket, &request)
}

/// The same, of an upload that is still open.
pub async fn open(
    call: &Call,
    bucket: &Bucket,
    after: u32,
    limit: u32,
) -> Result<(Authority, PartsPage)> {
    let (authority, page) = any(call, bucket, after, limit).await?;
    if page.upload.completed { Err(Refusal::no_upload()) } else { Ok((authority, page)) }
}
