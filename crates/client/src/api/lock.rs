//! Object lock: retention and legal holds, which keep versions from being removed or changed.

use crate::{
    Changed, Client, Error,
    builder::{awaitable, names_revision, takes_conditions},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use boxed::boxed;
use model::{AccountName, Condition, ContainerLock, ContainerName, ObjectName, Retention, Which};
use proto::{
    convert::{conditions_to, retention_change_to, rules_to, which_to},
    v1::{self, lock_container_request::Create, metadata_client::MetadataClient},
};

impl Client {
    /// Enables object lock on a versioned container, or replaces its default retention. Object lock and versioning
    /// then stay on permanently. The default applies only to new versions. Requires the role `admin`.
    #[boxed]
    pub async fn lock_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        lock: ContainerLock,
    ) -> Result<(), Error> {
        self.handle(account, container).lock(lock, None).await.map(drop)
    }

    /// Changes the retention or the legal hold of a version, in a container with object lock.
    pub fn lock_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LockObject {
        LockObject {
            handle: self.handle(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            which: Which::Current,
            retention: None,
            hold: None,
            bypass: false,
        }
    }
}

impl ContainerHandle {
    /// Sets the container's object lock. Returns whether the call created the container.
    pub(crate) async fn lock(
        &self,
        lock: ContainerLock,
        create: Option<Create>,
    ) -> Result<bool, Error> {
        let (metadata, route) = (&self.metadata, self.route());
        let request = v1::LockContainerRequest {
            request_id: metadata.request_id(),
            account: self.account.to_string(),
            container: self.container.to_string(),
            lock: Some(lock.into()),
            create,
        };
        let response =
            call!(metadata, route, Write, MetadataClient::lock_container, request).await?;
        Ok(response.created)
    }
}

/// Changes the lock of a version when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct LockObject {
    handle: ContainerHandle,
    object: ObjectName,
    conditions: Vec<Condition>,
    which: Which,
    retention: Option<Option<Retention>>,
    hold: Option<bool>,
    bypass: bool,
}

awaitable!(LockObject => Changed);
names_revision!(LockObject);
takes_conditions!(LockObject: conditions);

impl LockObject {
    /// Sets the retention; `None` removes it. An active retention can only be extended, except with
    /// [`Self::bypass_governance`].
    pub fn retention(mut self, retention: Option<Retention>) -> Self {
        self.retention = Some(retention);
        self
    }

    /// Sets or releases the legal hold. Releasing it requires the role `admin`.
    pub fn hold(mut self, hold: bool) -> Self {
        self.hold = Some(hold);
        self
    }

    /// Allows any change to a retention in governance mode. Requires the role `admin`.
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let handle = &self.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        let request = v1::LockObjectRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(handle.rules),
            which: which_to(self.which),
            retention: retention_change_to(self.retention),
            hold: self.hold,
            bypass: self.bypass,
        };
        let response = call!(metadata, route, Write, MetadataClient::lock_object, request).await?;
        Changed::from_response(response)
    }
}
