//! `delete_object` and `delete_objects`: deletes with OpenIO's options and results.

use crate::{
    Client, Error,
    builder::{OBJECTS_PER_CALL, awaitable, check_count},
    rpc::{container_handle::ContainerHandle, metadata::call},
};
use model::{AccountName, ContainerName, ObjectName, Precondition, Rules, Version};
use proto::v1::{self, delete_objects_response::outcome::Outcome, metadata_client::MetadataClient};
use serde::Serialize;

impl Client {
    /// Prefer [`Client::remove_object`], which has more options.
    ///
    /// Deletes an object's latest version, or writes a delete marker if the container is versioned. An explicitly
    /// selected version is deleted permanently.
    pub fn delete_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> DeleteObject {
        DeleteObject {
            handle: self.handle(account, container),
            object: object.clone(),
            version: None,
            silent: false,
            mark_missing: false,
            precondition: Precondition::None,
        }
    }

    /// Prefer [`Client::remove_objects`], which has more options.
    ///
    /// Deletes several objects like [`Client::delete_object`], and returns the results in input order. Requests
    /// carry 1,000 objects each. The operation is not atomic: if a request fails, earlier ones remain applied.
    ///
    /// # Errors
    /// Failures that affect all objects, such as [`Error::NoSuchContainer`] or unavailable servers. Failures of
    /// one object, such as [`Error::NoSuchObject`], are in that object's result.
    pub async fn delete_objects(
        &self,
        account: &AccountName,
        container: &ContainerName,
        objects: impl IntoIterator<Item = ObjectName>,
    ) -> Result<Vec<(ObjectName, Result<Deleted, Error>)>, Error> {
        let handle = self.handle(account, container);
        let objects: Vec<ObjectName> = objects.into_iter().collect();
        check_rules(&handle)?;
        let mut results = Vec::with_capacity(objects.len());
        for objects in objects.chunks(OBJECTS_PER_CALL) {
            let outcomes = delete_batch(&handle, objects).await?;
            results.extend(objects.iter().cloned().zip(outcomes));
        }
        Ok(results)
    }
}

/// Rejects Swift's rules. Under them a delete might neither remove a version nor add a delete marker, which [`Deleted`]
/// cannot express.
fn check_rules(handle: &ContainerHandle) -> Result<(), Error> {
    if handle.rules == Some(Rules::Swift) {
        return Err(Error::invalid(
            "this call does not support Swift's rules: use `remove_object` or `remove_objects`",
        ));
    }
    Ok(())
}

async fn delete_batch(
    handle: &ContainerHandle,
    objects: &[ObjectName],
) -> Result<Vec<Result<Deleted, Error>>, Error> {
    let request = v1::DeleteObjectsRequest {
        request_id: handle.metadata.request_id(),
        account: handle.account.to_string(),
        container: handle.container.to_string(),
        objects: objects.iter().map(ToString::to_string).collect(),
    };
    let (metadata, route) = (&handle.metadata, handle.route());
    let response = call!(metadata, route, Write, MetadataClient::delete_objects, request).await?;
    check_count(objects.len(), response.outcomes.len())?;
    let outcome = |o: v1::delete_objects_response::Outcome| match o.outcome {
        Some(Outcome::Deleted(deleted)) => Ok(deleted.into()),
        Some(Outcome::Failed(failure)) => Err(metadata.embedded_error(route, failure)),
        None => Err(Error::internal("the response lacks the result for an object")),
    };
    Ok(response.outcomes.into_iter().map(outcome).collect())
}

/// The result of a delete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Deleted {
    /// The version removed, or that of the delete marker written.
    pub version: Version,
    /// Whether a delete marker was written. With versioning on, all versions remain. If versioning was on only
    /// earlier, the latest version is deleted permanently and the marker hides the older ones.
    pub marker: bool,
}

impl From<v1::DeleteObjectResponse> for Deleted {
    fn from(response: v1::DeleteObjectResponse) -> Self {
        Self { version: Version(response.version), marker: response.marker }
    }
}

/// Deletes an object when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct DeleteObject {
    handle: ContainerHandle,
    object: ObjectName,
    version: Option<Version>,
    silent: bool,
    mark_missing: bool,
    precondition: Precondition,
}

awaitable!(DeleteObject => Deleted);

impl DeleteObject {
    /// The version to delete permanently.
    pub fn version(mut self, version: Version) -> Self {
        self.version = Some(version);
        self
    }

    /// Makes the delete marker record an expiry (`delete_at`) rather than a deletion, as for an expired object.
    pub fn silent(mut self) -> Self {
        self.silent = true;
        self
    }

    /// In a versioned container, writes a delete marker even if the object does not exist.
    pub fn mark_missing(mut self) -> Self {
        self.mark_missing = true;
        self
    }

    /// Sets a precondition on the object.
    pub fn precondition(mut self, precondition: Precondition) -> Self {
        self.precondition = precondition;
        self
    }

    async fn run(self) -> Result<Deleted, Error> {
        check_rules(&self.handle)?;
        let metadata = &self.handle.metadata;
        let request = v1::DeleteObjectRequest {
            request_id: metadata.request_id(),
            account: self.handle.account.to_string(),
            container: self.handle.container.to_string(),
            object: self.object.to_string(),
            version: self.version.map(|v| v.0),
            precondition: Some(self.precondition.clone().into()),
            silent: self.silent,
            mark_missing: self.mark_missing,
        };
        let route = self.handle.route();
        let response =
            call!(metadata, route, Write, MetadataClient::delete_object, request).await?;
        Ok(response.into())
    }
}
