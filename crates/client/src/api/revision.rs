//! Changes to a version that leave its data alone: making it current, and replacing its metadata.

use crate::{
    Changed, Client, Error,
    builder::{awaitable, expiry_to, names_revision, takes_conditions},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{
    AccountName, Condition, ContainerName, DescriptionChanges, Grant, ObjectName, Version, Which,
};
use proto::{
    convert::{conditions_to, rules_to, which_to},
    v1::{self, metadata_client::MetadataClient},
};

impl Client {
    /// Makes a version the current one, even if it is not the newest. No version or delete marker is added or removed.
    /// Conditions refer to the previously current version.
    pub fn make_current(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        version: Version,
    ) -> MakeCurrent {
        MakeCurrent {
            handle: self.handle(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            version,
            until: None,
        }
    }

    /// Updates a version's metadata, its [`Description`](model::Description). To read metadata, use
    /// [`Client::show_object`]. A change of only the tags does not count as a modification, and is allowed under object
    /// lock.
    pub fn set_object_metadata(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
        changes: DescriptionChanges,
    ) -> DescribeObject {
        DescribeObject {
            handle: self.handle(account, container),
            object: object.clone(),
            conditions: Vec::new(),
            which: Which::Current,
            changes,
            delete_at: None,
            grants: None,
        }
    }
}

/// Makes a version current when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct MakeCurrent {
    handle: ContainerHandle,
    object: ObjectName,
    conditions: Vec<Condition>,
    version: Version,
    until: Option<u64>,
}

awaitable!(MakeCurrent => Changed);
takes_conditions!(MakeCurrent: conditions);

impl MakeCurrent {
    /// Sets when the version stops being current, in seconds since 1970. After that it still exists, but no version is
    /// current.
    pub fn until(mut self, seconds: u64) -> Self {
        self.until = Some(seconds);
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let handle = &self.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        let request = v1::MakeCurrentRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(handle.rules),
            version: self.version.0,
            until: self.until,
        };
        let response = call!(metadata, route, Write, MetadataClient::make_current, request).await?;
        Changed::from_response(response)
    }
}

/// Updates a version's metadata when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct DescribeObject {
    handle: ContainerHandle,
    object: ObjectName,
    conditions: Vec<Condition>,
    which: Which,
    changes: DescriptionChanges,
    delete_at: Option<Option<u64>>,
    grants: Option<Option<Vec<Grant>>>,
}

awaitable!(DescribeObject => Changed);
names_revision!(DescribeObject);
takes_conditions!(DescribeObject: conditions);

impl DescribeObject {
    /// Replaces the ACL; `None` removes it. Like a change of tags, this does not count as a modification. For gateways
    /// and operators.
    pub fn grants(mut self, grants: Option<Vec<Grant>>) -> Self {
        self.grants = Some(grants);
        self
    }

    /// Sets the version's expiry in seconds since 1970; `None` removes it. Under Swift's rules, a current version with
    /// a numeric ID is not deleted at that time, but only stops being current.
    pub fn delete_at(mut self, seconds: Option<u64>) -> Self {
        self.delete_at = Some(seconds);
        self
    }

    async fn run(self) -> Result<Changed, Error> {
        let handle = &self.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        let request = v1::DescribeObjectRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(handle.rules),
            which: which_to(self.which),
            changes: Some(self.changes.into()),
            delete_at: expiry_to(self.delete_at),
            grants: self.grants.map(|to| v1::GrantsChange { to: to.map(Into::into) }),
        };
        let response =
            call!(metadata, route, Write, MetadataClient::describe_object, request).await?;
        Changed::from_response(response)
    }
}
