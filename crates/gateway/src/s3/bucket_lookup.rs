//! Finding the bucket that a name stands for.

use crate::{
    objects::{gateway::Gateway, place::Place},
    s3::refusal::{Refusal, Result},
};
use client::{AccountName, Container, ContainerName, ObjectName, Which};
use s3::{access::Caller, settings::Settings};
use std::sync::Arc;

/// A container with its documents, as they were seconds ago.
#[derive(Clone)]
pub struct Bucket {
    /// The container.
    pub container: Arc<Container>,
    /// Its documents.
    pub settings: Arc<Settings>,
}

impl Bucket {
    /// The account that owns it.
    pub fn account(&self) -> &AccountName {
        &self.container.account
    }

    /// Its name.
    pub fn name(&self) -> &ContainerName {
        &self.container.name
    }

    /// The place of one of its objects.
    pub fn place<'a>(&'a self, object: &'a ObjectName, which: Which) -> Place<'a> {
        Place { account: self.account(), container: self.name(), object, which }
    }
}

/// The bucket of a name. The caller's own container comes before the claim: otherwise a stranger
/// could claim a name that is in use through Swift, and get the next upload.
pub async fn find(
    gateway: &Gateway,
    caller: &Caller,
    name: &ContainerName,
) -> Result<Option<Bucket>> {
    let mut found = None;
    if let Some(account) = caller.account() {
        found = gateway.container(account, name).await?;
    }
    if found.is_none() {
        found = gateway.claimed(name).await?;
    }
    let Some(container) = found else { return Ok(None) };
    of(gateway, container).await.map(Some)
}

/// The same, of a bucket that must exist.
pub async fn existing(gateway: &Gateway, caller: &Caller, name: &ContainerName) -> Result<Bucket> {
    find(gateway, caller, name).await?.ok_or_else(|| missing(name))
}

/// A bucket as it is now, with the changes through other gateways.
pub async fn now(gateway: &Gateway, account: &AccountName, name: &ContainerName) -> Result<Bucket> {
    of(gateway, gateway.container_now(account, name).await?.ok_or_else(|| missing(name))?).await
}

/// A container as a bucket.
pub async fn of(gateway: &Gateway, container: Arc<Container>) -> Result<Bucket> {
    Ok(Bucket { settings: gateway.settings(&container).await?, container })
}

fn missing(name: &ContainerName) -> Refusal {
    Refusal::no_bucket().0.detail("BucketName", name).into()
}
