//! A new version, as the headers of PutObject, CopyObject and CreateMultipartUpload describe it.

use crate::{
    objects::{encryption::DataKey, write::Draft},
    s3::{
        buckets::Bucket,
        call::Call,
        object::{keys, metadata, request},
        refusal::Result,
        reply::STANDARD,
    },
};
use client::{ChecksumAlgorithm, PolicyName, Protection};
use s3::{
    Code,
    object::{condition, lock},
};

/// The version that a request describes.
pub async fn of(call: &Call, bucket: &Bucket) -> Result<Draft> {
    let key = DataKey::random(&call.gateway.seams);
    let encryption = keys::seal(call, bucket, &key).await?;
    Ok(Draft {
        description: metadata::read(&call.headers)?,
        delete_at: None,
        lock: lock::from_headers(&call.headers, &bucket.container, call.now())?,
        key: encryption.is_some().then_some(key),
        protection: Protection { encryption, ..call.protection(bucket).await? },
        policy: policy(call).await?,
        request: request::of(call, bucket, condition::of_write(&call.headers)?),
    })
}

/// The algorithm that a copy or an upload is to have a checksum of.
pub fn checksum_algorithm(call: &Call) -> Result<Option<ChecksumAlgorithm>> {
    Ok(call.header("x-amz-checksum-algorithm")?.map(s3::checksum::algorithm).transpose()?)
}

/// Every storage class but the standard one is the name of a policy.
async fn policy(call: &Call) -> Result<Option<PolicyName>> {
    let class = call.header("x-amz-storage-class")?;
    let Some(class) = class.filter(|class| ![STANDARD, ""].contains(class)) else {
        return Ok(None);
    };
    let map = call.gateway.map().await?;
    let names = || map.policies.iter().map(|policy| &policy.name);
    let name = names().find(|name| name.as_str() == class).ok_or_else(|| {
        let names = names().map(PolicyName::as_str).collect::<Vec<_>>().join(", ");
        Code::InvalidStorageClass.because(format!("The storage classes are {STANDARD}, {names}."))
    })?;
    Ok(Some(name.clone()))
}
