//! Claiming the global name of a bucket.

use crate::{
    objects::{authority::Authority, gateway::Gateway},
    s3::refusal::Result,
};
use client::{AccountName, ContainerName};

/// Claims a name or renews the claim; tells whether the account has it now. A claim without a
/// container is left over from a failure or from a deletion outside of S3. The store lets it be
/// replaced once it is a minute old.
pub async fn claim(
    gateway: &Gateway,
    authority: &Authority,
    account: &AccountName,
    name: &ContainerName,
) -> Result<bool> {
    let names = authority.client().buckets();
    let mut claim = names.claim(account, name, None).await?;
    if claim.account != *account && gateway.container_now(&claim.account, name).await?.is_none() {
        claim = names.claim(account, name, Some(&claim)).await?;
    }
    Ok(claim.account == *account)
}
