//! The other site as a caller: its signature, its buckets, and the part of a policy that binds a source.

use crate::{
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error},
    },
};
use client::{AccountName, ContainerName, types::ContainerId};
use replication::account::SITE_HEADER;
use s3::{
    operation::Operation,
    settings::{BucketSettings, mirror},
};
use std::sync::Arc;

/// The account, if the caller is the other site of its mirror. Only its key verifies such a request.
pub fn account_of(call: &S3Call) -> Option<&AccountName> {
    let is_site =
        call.route.operation == Operation::Replica && call.headers.contains_key(SITE_HEADER);
    if is_site { call.caller.account() } else { None }
}

/// A bucket of the mirrored account, by its name or its id. The other site reaches no other account.
pub async fn find_bucket(
    gateway: &Gateway,
    account: &AccountName,
    name_or_id: &ContainerName,
) -> Result<S3Bucket> {
    let mut name = name_or_id.clone();
    if let Ok(id) = name_or_id.as_str().parse::<ContainerId>() {
        let access = ClusterAccess::of_gateway(gateway);
        let (owner, found) = access.client().resolve_container(&id).await?;
        if owner != *account {
            return Err(S3Error::no_bucket());
        }
        name = found;
    }
    let found = gateway.container_and_role(account, &name).await?;
    let (container, role) = found.ok_or_else(S3Error::no_bucket)?;
    Ok(S3Bucket { role, ..gateway.with_settings(container).await? })
}

/// The bucket without the Denies that it has from its source, if it can have any.
pub async fn as_seen_by_source(call: &S3Call, bucket: &S3Bucket) -> Result<Option<S3Bucket>> {
    let Some(policy) = &bucket.settings.policy else { return Ok(None) };
    if call.caller.user().is_none() || mirror::deny_ids(&bucket.settings).is_empty() {
        return Ok(None);
    }
    let access = ClusterAccess::of_gateway(&call.gateway);
    let site = access.client().replication(bucket.account(), bucket.name()).site().await?;
    let policy = mirror::policy_for_source(policy, &site, account_of(call).is_some());
    let settings = Arc::new(BucketSettings { policy, ..(*bucket.settings).clone() });
    Ok(Some(S3Bucket { settings, ..bucket.clone() }))
}
