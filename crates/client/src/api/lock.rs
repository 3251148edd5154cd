//! Object lock: retention and legal holds, which keep versions from being removed or changed.

use crate::{
    Changed, Client, Error,
    changes::{awaitable, names_revision, takes_conditions},
    container::Place,
    level::LOCKS,
    metadata::ask,
};
use boxed::boxed;
use model::{AccountName, Condition, ContainerLock, ContainerName, ObjectName, Retention, Which};
use proto::{
    convert::{conditions_to, retention_change_to, rules_to, which_to},
    v1::{self, lock_container_request::Create, metadata_client::MetadataClient},
};

impl Client {
    /// Turns object lock on for a container that keeps versions, or replaces its default retention.
    /// The lock stays on for good, and the container goes on keeping versions. The default applies to
    /// new versions only. It needs the role `admin`.
    #[boxed]
    pub async fn lock_container(
        &self,
        account: &AccountName,
        container: &ContainerName,
        lock: ContainerLock,
    ) -> Result<(), Error> {
        self.place(account, container).lock(lock, None).await.map(drop)
    }

    /// Changes the retention or the legal hold of a version, in a container with object lock.
    pub fn lock_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> LockObject {
        LockObject {
            place: self.place(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            which: Which::Current,
            retention: None,
            hold: None,
            bypass: false,
        }
    }
}

impl Place {
    /// Sets the lock of the container; answers whether the container was created with it.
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
        let answer =
            ask!(metadata, route, Write, MetadataClient::lock_container, request, LOCKS).await?;
        Ok(answer.created)
    }
}

/// Changes the lock of a version when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct LockObject {
    place: Place,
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
    /// Sets the retention; `None` removes it. A retention that has not ended can only be prolonged,
    /// but see [`Self::bypass_governance`].
    pub fn retention(mut self, retention: Option<Retention>) -> Self {
        self.retention = Some(retention);
        self
    }

    /// Sets or releases the legal hold. Releasing it needs the role `admin`.
    pub fn hold(mut self, hold: bool) -> Self {
        self.hold = Some(hold);
        self
    }

    /// Allows every change of a retention in governance mode. It needs the role `admin`.
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let place = &self.place;
        let (metadata, route) = (&place.metadata, place.route());
        let request = v1::LockObjectRequest {
            request_id: metadata.request_id(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(place.rules),
            which: which_to(self.which),
            retention: retention_change_to(self.retention),
            hold: self.hold,
            bypass: self.bypass,
        };
        let answer =
            ask!(metadata, route, Write, MetadataClient::lock_object, request, LOCKS).await?;
        Changed::of(answer)
    }
}
