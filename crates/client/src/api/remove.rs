//! Deletes objects, single versions and delete markers, with conditions and a detailed result.

use crate::{
    Client, Error,
    builder::{
        OBJECTS_PER_CALL, awaitable, check_count, names_revision, of_a_request, takes_conditions,
    },
    rpc::{
        container_handle::ContainerHandle,
        metadata::call,
        request_ids::{CallerAttempt, RequestIds},
    },
};
use model::{AccountName, Cause, Condition, ContainerName, ObjectName, Removal, Which};
use proto::{
    convert::{conditions_to, rules_to, which_to},
    v1::{
        self, metadata_client::MetadataClient, remove_objects_request::Item,
        remove_objects_response::outcome::Outcome,
    },
};

impl Client {
    /// Deletes an object according to the container's versioning, or permanently removes a selected revision (a version
    /// or a delete marker). A missing object or revision is not an error: see [`Removal::found`].
    pub fn remove_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> RemoveObject {
        RemoveObject::new(self.handle(account, container), object.clone())
    }

    /// Like [`Client::remove_object`] for many objects in a container. Returns the results in input order. The failure
    /// of one object, for example because of a lock, does not affect the others. Requests carry 1,000 objects each; if
    /// a request fails, earlier ones remain applied.
    pub fn remove_objects(
        &self,
        account: &AccountName,
        container: &ContainerName,
        objects: impl IntoIterator<Item = (ObjectName, Which)>,
    ) -> RemoveObjects {
        RemoveObjects {
            handle: self.handle(account, container),
            objects: objects.into_iter().collect(),
            conditions: None,
            cause: None,
            mark_missing: false,
            bypass: false,
        }
    }
}

/// Removes an object or a revision when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RemoveObject {
    handle: ContainerHandle,
    object: ObjectName,
    conditions: Vec<Condition>,
    which: Which,
    cause: Option<Cause>,
    caller_attempt: Option<CallerAttempt>,
    mark_missing: bool,
    bypass: bool,
}

awaitable!(RemoveObject => Removal);
names_revision!(RemoveObject);
takes_conditions!(RemoveObject: conditions);
of_a_request!(RemoveObject);

impl RemoveObject {
    pub(crate) fn new(handle: ContainerHandle, object: ObjectName) -> Self {
        Self {
            handle,
            object,
            conditions: Vec::new(),
            which: Which::Current,
            cause: None,
            caller_attempt: None,
            mark_missing: false,
            bypass: false,
        }
    }

    /// In a versioned container, adds a delete marker even if the object does not exist.
    pub fn mark_missing(mut self) -> Self {
        self.mark_missing = true;
        self
    }

    /// Removes a version despite a retention in governance mode. Requires the role `admin`.
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    async fn run(self) -> Result<Removal, Error> {
        let handle = &self.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        let request = v1::RemoveObjectRequest {
            request_id: Vec::new(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(handle.rules),
            which: which_to(self.which),
            cause: self.cause.map(Into::into),
            mark_missing: self.mark_missing,
            bypass: self.bypass,
        };
        let which = request.which.unwrap_or_default();
        let id_inputs: [&[u8]; 3] =
            [b"remove", &[which.null.into()], &which.version().to_le_bytes()];
        let ids = RequestIds::new(handle, &self.object, self.caller_attempt, &id_inputs);
        let send = |request_id| {
            let request = v1::RemoveObjectRequest { request_id, ..request.clone() };
            call!(metadata, route, Write, MetadataClient::remove_object, request)
        };
        Ok(ids.send(send).await?.try_into()?)
    }
}

/// Removes many objects or revisions when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RemoveObjects {
    handle: ContainerHandle,
    objects: Vec<(ObjectName, Which)>,
    conditions: Option<Vec<Vec<Condition>>>,
    cause: Option<Cause>,
    mark_missing: bool,
    bypass: bool,
}

awaitable!(RemoveObjects => Vec<Result<Removal, Error>>);

impl RemoveObjects {
    /// Adds delete markers even for missing objects, like [`RemoveObject::mark_missing`].
    pub fn mark_missing(mut self) -> Self {
        self.mark_missing = true;
        self
    }

    /// Overrides retention in governance mode, like [`RemoveObject::bypass_governance`].
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    /// Sets the conditions: one list for each object, in the same order.
    pub fn conditions(mut self, conditions: Vec<Vec<Condition>>) -> Self {
        self.conditions = Some(conditions);
        self
    }

    /// Sets the request that event notifications name as the cause, like [`RemoveObject::cause`].
    #[doc(hidden)]
    pub fn cause(mut self, cause: Cause) -> Self {
        self.cause = Some(cause);
        self
    }

    async fn run(mut self) -> Result<Vec<Result<Removal, Error>>, Error> {
        let count = self.objects.len();
        let conditions = self.conditions.take().unwrap_or_else(|| vec![Vec::new(); count]);
        if conditions.len() != count {
            return Err(Error::invalid(format!(
                "the number of condition lists must equal the number of objects, {count}"
            )));
        }
        let item = |((object, which), conditions): (&(ObjectName, Which), _)| Item {
            object: object.to_string(),
            which: which_to(*which),
            conditions: conditions_to(conditions),
        };
        let items: Vec<_> = self.objects.iter().zip(conditions).map(item).collect();
        let mut outcomes = Vec::with_capacity(count);
        for items in items.chunks(OBJECTS_PER_CALL) {
            outcomes.extend(self.remove_batch(items).await?);
        }
        Ok(outcomes)
    }

    async fn remove_batch(&self, items: &[Item]) -> Result<Vec<Result<Removal, Error>>, Error> {
        let handle = &self.handle;
        let (metadata, route) = (&handle.metadata, handle.route());
        let request = v1::RemoveObjectsRequest {
            request_id: metadata.request_id(),
            account: handle.account.to_string(),
            container: handle.container.to_string(),
            items: items.to_vec(),
            cause: self.cause.clone().map(Into::into),
            rules: rules_to(handle.rules),
            mark_missing: self.mark_missing,
            bypass: self.bypass,
        };
        let response =
            call!(metadata, route, Write, MetadataClient::remove_objects, request).await?;
        check_count(items.len(), response.outcomes.len())?;
        let outcome = |o: v1::remove_objects_response::Outcome| match o.outcome {
            Some(Outcome::Removed(removal)) => Ok(removal.try_into()?),
            Some(Outcome::Failed(failure)) => Err(metadata.embedded_error(route, failure)),
            None => Err(Error::internal("the response lacks the result for an object")),
        };
        Ok(response.outcomes.into_iter().map(outcome).collect())
    }
}
