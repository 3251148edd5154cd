//! Containers.

use crate::{
    Client, Error,
    builder::{PropertyEdits, awaitable, changes_properties, takes_properties},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use futures::{StreamExt, TryStreamExt, stream};
use model::{
    AccountName, Container, ContainerLock, ContainerName, PolicyName, Properties, Versioning,
};
use proto::{
    convert::{properties_to, rules_to, versioning_to},
    v1::{self, metadata_client::MetadataClient},
};
use std::ops::Range;

impl Client {
    /// Creates a container, and its account if necessary. Returns whether the container is new.
    pub fn create_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> CreateContainer {
        CreateContainer {
            handle: self.handle(account, container),
            policy: None,
            versioning: None,
            quota: None,
            lock: None,
            properties: Properties::new(),
            without_private_defaults: false,
        }
    }

    /// Whether the metadata nodes have `--private-buckets`, by the cached cluster map.
    #[doc(hidden)]
    #[boxed]
    pub async fn has_private_buckets(&self) -> Result<bool, Error> {
        self.inner.metadata.map().await?;
        Ok(self.inner.metadata.known_private_buckets())
    }

    /// Creates several containers with the same settings. Returns whether each is new, in input order. After an
    /// error, some may have been created.
    pub fn create_containers(
        &self,
        account: &AccountName,
        containers: impl IntoIterator<Item = ContainerName>,
    ) -> CreateContainers {
        let create = |container: ContainerName| self.create_container(account, &container);
        CreateContainers { creations: containers.into_iter().map(create).collect() }
    }

    /// Returns a container with its settings, usage totals and properties.
    #[boxed]
    pub async fn show_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Container, Error> {
        self.handle(account, container).show().await
    }

    /// Changes the properties and settings of a container.
    pub fn update_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> UpdateContainer {
        UpdateContainer {
            handle: self.handle(account, container),
            changes: PropertyEdits::default(),
            policy: None,
            versioning: None,
            quota: None,
        }
    }

    /// Deletes an empty container, or fails with [`Error::Conflict`]. Delete markers are deleted with the container,
    /// and open multipart uploads are aborted.
    ///
    /// Under [`Client::with_rules`], a delete marker that is visible in that protocol prevents the deletion.
    #[boxed]
    pub async fn delete_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<(), Error> {
        let metadata = &self.inner.metadata;
        let handle = self.handle(account, container);
        let (route, request_id) = (handle.route(), metadata.request_id());
        let (account, container) = (account.to_string(), container.to_string());
        if self.rules.is_some() {
            let rules = rules_to(self.rules);
            let request = v1::DeleteEmptyContainerRequest { request_id, account, container, rules };
            call!(metadata, route, Write, MetadataClient::delete_empty_container, request).await?;
        } else {
            let request = v1::DeleteContainerRequest { request_id, account, container };
            call!(metadata, route, Write, MetadataClient::delete_container, request).await?;
        }
        Ok(())
    }

    /// The periods to which a container cannot be rewound completely, because a version or a delete marker that was
    /// current then has been deleted permanently. They are in microseconds since 1970, and in order. There are at most
    /// eight, so some may include times at which nothing is missing.
    #[boxed]
    pub async fn lost_history(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Vec<Range<u64>>, Error> {
        let response = self.handle(account, container).fetch().await?;
        Ok(response.lost_history.iter().map(|period| period.start..period.end).collect())
    }
}

/// Creates a container when awaited, and returns whether it is new.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateContainer {
    handle: ContainerHandle,
    policy: Option<PolicyName>,
    versioning: Option<Versioning>,
    quota: Option<u64>,
    lock: Option<ContainerLock>,
    properties: Properties,
    without_private_defaults: bool,
}

takes_properties!(CreateContainer: properties);
awaitable!(CreateContainer => bool);

impl CreateContainer {
    /// Sets the default storage policy for the container's objects. Defaults to the cluster's.
    pub fn policy(mut self, policy: PolicyName) -> Self {
        self.policy = Some(policy);
        self
    }

    /// Sets how many versions the container keeps. Defaults to the cluster's setting.
    pub fn versioning(mut self, versioning: Versioning) -> Self {
        self.versioning = Some(versioning);
        self
    }

    /// Sets the quota in bytes.
    pub fn quota(mut self, bytes: u64) -> Self {
        self.quota = Some(bytes);
        self
    }

    /// Enables object lock atomically with the creation: see [`Client::lock_container`]. The container keeps every
    /// version unless [`Self::versioning`] is set.
    pub fn lock(mut self, lock: ContainerLock) -> Self {
        self.lock = Some(lock);
        self
    }

    /// Leaves out the defaults of `--private-buckets`, for an operator who configures the container's public access
    /// next. Has no effect together with [`Self::lock`].
    #[doc(hidden)]
    pub fn without_private_defaults(mut self) -> Self {
        self.without_private_defaults = true;
        self
    }

    async fn run(self) -> Result<bool, Error> {
        model::check_properties(&self.properties)?;
        let policy = self.policy.map(|p| p.to_string());
        let (quota, properties) = (self.quota, properties_to(self.properties));
        if let Some(lock) = self.lock {
            let versioning = Some(versioning_to(self.versioning.unwrap_or(Versioning::Unlimited)));
            let create =
                v1::lock_container_request::Create { policy, versioning, quota, properties };
            return self.handle.lock(lock, Some(create)).await;
        }
        let route = self.handle.route();
        let metadata = &self.handle.metadata;
        let request = v1::CreateContainerRequest {
            request_id: metadata.request_id(),
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            policy,
            versioning: self.versioning.map(versioning_to),
            quota,
            properties,
            without_private_defaults: self.without_private_defaults,
        };
        let response =
            call!(metadata, route, Write, MetadataClient::create_container, request).await?;
        Ok(response.created)
    }
}

/// Maximum number of concurrent container creations.
const MAX_CONCURRENT_CREATES: usize = 16;

/// Creates several containers when awaited, and returns each name with whether it is new.
#[must_use = "nothing happens until it is awaited"]
pub struct CreateContainers {
    creations: Vec<CreateContainer>,
}

awaitable!(CreateContainers => Vec<(ContainerName, bool)>);

impl CreateContainers {
    fn map_each(mut self, change: impl Fn(CreateContainer) -> CreateContainer) -> Self {
        self.creations = self.creations.into_iter().map(change).collect();
        self
    }

    /// Sets the default storage policy for the containers' objects. Defaults to the cluster's.
    pub fn policy(self, policy: PolicyName) -> Self {
        self.map_each(|c| c.policy(policy.clone()))
    }

    /// Sets how many versions the containers keep. Defaults to the cluster's setting.
    pub fn versioning(self, versioning: Versioning) -> Self {
        self.map_each(|c| c.versioning(versioning))
    }

    /// Sets each container's quota in bytes.
    pub fn quota(self, bytes: u64) -> Self {
        self.map_each(|c| c.quota(bytes))
    }

    /// Enables object lock on each container, like [`CreateContainer::lock`].
    pub fn lock(self, lock: ContainerLock) -> Self {
        self.map_each(|c| c.lock(lock))
    }

    /// Adds a property to each container.
    pub fn property(self, key: impl Into<String>, value: impl Into<String>) -> Self {
        let (key, value) = (key.into(), value.into());
        self.map_each(|c| c.property(key.clone(), value.clone()))
    }

    /// Adds properties to each container.
    pub fn properties(self, properties: Properties) -> Self {
        self.map_each(|c| c.properties(properties.clone()))
    }

    async fn run(self) -> Result<Vec<(ContainerName, bool)>, Error> {
        let create = |creation: CreateContainer| async move {
            let name = creation.handle.container.clone();
            Ok((name, creation.run().await?))
        };
        stream::iter(self.creations)
            .map(create)
            .buffered(MAX_CONCURRENT_CREATES)
            .try_collect()
            .await
    }
}

/// Changes the properties and settings of a container when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct UpdateContainer {
    handle: ContainerHandle,
    changes: PropertyEdits,
    policy: Option<String>,
    versioning: Option<Versioning>,
    quota: Option<u64>,
}

changes_properties!(UpdateContainer);
awaitable!(UpdateContainer => ());

impl UpdateContainer {
    /// The default policy for new objects; `None` selects the cluster's default.
    pub fn policy(mut self, policy: Option<PolicyName>) -> Self {
        self.policy = Some(policy.map_or_else(String::new, |p| p.to_string()));
        self
    }

    /// Sets how many versions the container keeps from now on.
    pub fn versioning(mut self, versioning: Versioning) -> Self {
        self.versioning = Some(versioning);
        self
    }

    /// Sets the quota in bytes; `None` removes it.
    pub fn quota(mut self, bytes: Option<u64>) -> Self {
        self.quota = Some(bytes.unwrap_or(0));
        self
    }

    async fn run(self) -> Result<(), Error> {
        let route = self.handle.route();
        let metadata = &self.handle.metadata;
        let request = v1::UpdateContainerRequest {
            request_id: metadata.request_id(),
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            properties: Some(self.changes.into_message()),
            policy: self.policy,
            versioning: self.versioning.map(versioning_to),
            quota: self.quota,
        };
        call!(metadata, route, Write, MetadataClient::update_container, request).await?;
        Ok(())
    }
}
