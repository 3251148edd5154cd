//! Resolves bucket names.

use crate::{
    objects::{address::VersionAddress, gateway::Gateway},
    s3::error::{Result, S3Error},
};
use client::{AccountName, Container, ContainerName, ObjectName, PolicyName, Which};
use model::ContainerRole;
use s3::{access::S3Caller, settings::BucketSettings};
use std::sync::Arc;

/// A container with its S3 configuration, possibly cached for a few seconds.
#[derive(Clone)]
pub struct S3Bucket {
    pub container: Arc<Container>,
    /// The parsed bucket configuration.
    pub settings: Arc<BucketSettings>,
    /// Its part in replication.
    pub role: ContainerRole,
}

impl S3Bucket {
    /// The bucket's own storage policy, if it has one.
    pub fn storage_policy(&self) -> Option<&PolicyName> {
        self.container.policy.as_ref()
    }

    /// The owning account.
    pub fn account(&self) -> &AccountName {
        &self.container.account
    }

    /// The bucket's name.
    pub fn name(&self) -> &ContainerName {
        &self.container.name
    }

    /// Whether versions may have aliases. A replica may have got its first one since it was cached.
    pub fn may_have_aliases(&self) -> bool {
        self.role.aliases || self.role.replica
    }

    /// The address of an object in the bucket.
    pub fn address<'a>(&'a self, object: &'a ObjectName, which: Which) -> VersionAddress<'a> {
        VersionAddress { account: self.account(), container: self.name(), object, which }
    }
}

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
    Ok(Some(S3Bucket { role, ..with_settings(gateway, container).await? }))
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
    Ok(S3Bucket { role, ..with_settings(gateway, container).await? })
}

/// Loads a container's bucket configuration. The role is left empty.
pub async fn with_settings(gateway: &Gateway, container: Arc<Container>) -> Result<S3Bucket> {
    Ok(S3Bucket {
        settings: gateway.settings(&container).await?,
        container,
        role: ContainerRole::default(),
    })
}

fn no_such_bucket(name: &ContainerName) -> S3Error {
    S3Error::no_bucket().0.detail("BucketName", name).into()
}
