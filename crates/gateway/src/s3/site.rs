//! The other site as a caller: its signature, its buckets, and the API that serves it.

use crate::{
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::{
        bucket_lookup::S3Bucket,
        call::S3Call,
        error::{Result, S3Error, S3Result},
    },
};
use client::{AccountName, ContainerName, types::ContainerId};
use futures::future::BoxFuture;
use replication::account::SITE_HEADER;
use s3::operation::Operation;

/// The account, if the caller is the other site of its mirror. Only its key verifies such a request.
pub fn account_of(call: &S3Call) -> Option<&AccountName> {
    let is_site =
        call.route.operation == Operation::Replica && call.headers.contains_key(SITE_HEADER);
    if is_site { call.caller.account() } else { None }
}

/// A bucket of the mirrored account, by its name or its id. The other site reaches no other account.
pub(super) async fn find_bucket(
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

/// The handlers of the replica API. They are in the crate `sites`, which builds on this one.
#[derive(Clone, Copy)]
pub struct ReplicaApi {
    /// Serves a call for a bucket.
    pub bucket: for<'a> fn(&'a mut S3Call, &'a S3Bucket) -> BoxFuture<'a, S3Result>,
    /// Serves a call that the other site of this account's mirror has signed.
    pub account: for<'a> fn(&'a mut S3Call, &'a AccountName) -> BoxFuture<'a, S3Result>,
}
