//! Resolves bucket names.

pub use crate::objects::bucket_lookup::S3Bucket;

use crate::{
    objects::gateway::Gateway,
    s3::error::{Result, S3Error},
};
use client::{AccountName, ContainerName};
use s3::access::S3Caller;

/// Resolves a bucket name. The caller's own container wins over the name reservation: otherwise another
/// account could reserve a name that is in use through Swift, and receive the next upload.
pub async fn find(
    gateway: &Gateway,
    caller: &S3Caller,
    name: &ContainerName,
) -> Result<Option<S3Bucket>> {
    let mut resolved = None;
    if let Some(account) = caller.account() {
        resolved = gateway.container_and_role(account, name).await?;
    }
    if resolved.is_none()
        && let Some(reserved) = gateway.bucket_by_name(name).await?
    {
        resolved = gateway.container_and_role(&reserved.account, name).await?;
    }
    let Some((container, role)) = resolved else { return Ok(None) };
    Ok(Some(S3Bucket { role, ..gateway.with_settings(container).await? }))
}

/// Like `find`, but fails if the bucket does not exist.
pub async fn require(
    gateway: &Gateway,
    caller: &S3Caller,
    name: &ContainerName,
) -> Result<S3Bucket> {
    find(gateway, caller, name).await?.ok_or_else(|| no_such_bucket(name))
}

/// Reads a bucket bypassing the cache, to see changes made through other gateways.
pub async fn uncached(
    gateway: &Gateway,
    account: &AccountName,
    name: &ContainerName,
) -> Result<S3Bucket> {
    let found = gateway.container_and_role_uncached(account, name).await?;
    let (container, role) = found.ok_or_else(|| no_such_bucket(name))?;
    Ok(S3Bucket { role, ..gateway.with_settings(container).await? })
}

fn no_such_bucket(name: &ContainerName) -> S3Error {
    S3Error::no_bucket().0.detail("BucketName", name).into()
}
