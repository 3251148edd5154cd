//! The attributes of a new version, from the headers of PutObject, CopyObject and CreateMultipartUpload.

use crate::{
    objects::write::VersionDraft,
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::Result,
        object::{class, data_keys, metadata, write_context},
    },
};
use client::ChecksumAlgorithm;
use s3::{
    describe,
    object::{condition, lock},
};

/// Parses a request's headers into a new version's attributes.
pub async fn from_request(call: &S3Call, bucket: &S3Bucket) -> Result<VersionDraft> {
    let key = data_keys::choose(call, bucket).await?;
    let mut description = metadata::read(&call.headers)?;
    let draft = VersionDraft {
        delete_at: None,
        lock: lock::from_headers(&call.headers, &bucket.container, call.now())?,
        key,
        protection: call.owner_and_acl(bucket).await?,
        policy: class::choose(call, &mut description).await?,
        description,
        context: write_context::from_request(call, bucket, condition::for_write(&call.headers)?),
    };
    let grants = draft.protection.grants.as_deref();
    for change in describe::new_version(draft.lock, grants, &draft.description.tags) {
        call.gateway.note_change(&change);
    }
    if let Some(policy) = &draft.policy {
        call.gateway.note_change(&format!("storage policy {policy}"));
    }
    Ok(draft)
}

/// The checksum algorithm requested for a copy or a multipart upload.
pub fn checksum_algorithm(call: &S3Call) -> Result<Option<ChecksumAlgorithm>> {
    Ok(call.header("x-amz-checksum-algorithm")?.map(s3::checksum::algorithm).transpose()?)
}
