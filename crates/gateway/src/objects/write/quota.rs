//! Account and container quotas. From feature level 12 the metadata nodes enforce them; below that, gateways check them
//! before each upload.

use crate::objects::{cluster_access::ClusterAccess, error::Error};
use client::{AccountName, Container};
use model::{Quota, level};

/// The property with the byte limit of a container or an account.
pub const BYTE_LIMIT_PROPERTY: &str = Quota::CONTAINER_PROPERTIES[0];
/// The property with the object limit of a container.
pub const CONTAINER_OBJECT_LIMIT_PROPERTY: &str = Quota::CONTAINER_PROPERTIES[1];
/// The property with the object limit of an account.
pub const ACCOUNT_OBJECT_LIMIT_PROPERTY: &str = Quota::ACCOUNT_PROPERTIES[1];

/// The remaining quota for one more object, in bytes.
fn remaining(Quota(limits): Quota, bytes: u64, objects: u64) -> Result<u64, Error> {
    limits.bytes.checked_sub(bytes).filter(|_| objects < limits.objects).ok_or(Error::QuotaExceeded)
}

/// Below feature level 12, rejects an upload that exceeds the container's or the account's quota, and returns the bytes
/// remaining. Parts of the container's incomplete multipart uploads count.
pub async fn check(
    access: &ClusterAccess,
    account: &AccountName,
    container: &Container,
    bytes: Option<u64>,
) -> Result<u64, Error> {
    let gateway = &access.gateway;
    if gateway.client.known_level() >= level::QUOTAS {
        return Ok(u64::MAX);
    }
    let cached_account =
        gateway.account(account).await?.filter(|_| !access.privileges.is_quota_exempt);
    let account_quota = cached_account.and_then(|cached_account| {
        Quota::of(&cached_account.properties, Quota::ACCOUNT_PROPERTIES)
    });
    let container_quota = Quota::of(&container.properties, Quota::CONTAINER_PROPERTIES);
    let mut available = u64::MAX;
    if container_quota.or(account_quota).is_none()
        || Box::pin(gateway.cluster_enforces_quotas()).await
    {
        return Ok(available);
    }
    // Cached totals may be too low, and would admit uploads that exceed the quota.
    let fresh_container = Box::pin(gateway.container_uncached(account, &container.name))
        .await?
        .ok_or(Error::NotFound)?;
    if let Some(quota) = container_quota {
        available = remaining(
            quota,
            fresh_container.bytes.saturating_add(fresh_container.uploading),
            fresh_container.live_objects,
        )?;
    }
    if let Some(quota) = account_quota
        && let Some(fresh_account) = Box::pin(gateway.account_uncached(account)).await?
    {
        available = available.min(remaining(
            quota,
            fresh_account.bytes.saturating_add(fresh_container.uploading),
            fresh_account.live_objects,
        )?);
    }
    if bytes.unwrap_or(0) > available { Err(Error::QuotaExceeded) } else { Ok(available) }
}
