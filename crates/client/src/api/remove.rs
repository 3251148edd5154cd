//! Removing revisions by their ids, with conditions, and with an answer that tells the whole outcome.

use crate::{
    Client, Error,
    changes::{awaitable, names_revision, of_a_request, takes_conditions},
    container::Place,
    level::{LOCKS, REVISIONS},
    metadata::ask,
    repeat::{RequestIds, Try},
};
use model::{AccountName, Cause, Condition, ContainerName, ObjectName, Removal, Which};
use proto::{
    convert::{conditions_to, rules_to, which_to},
    v1::{
        self, metadata_client::MetadataClient, remove_objects_request::Item,
        remove_objects_response::outcome::Outcome,
    },
};

/// Objects removed by one call.
pub(crate) const OBJECTS_PER_CALL: usize = 1000;

impl Client {
    /// Removes a revision for good, or without one deletes the object as the container's versioning
    /// says. A missing object or revision is no error: [`Removal::found`] tells it.
    pub fn remove_object(
        &self,
        account: &AccountName,
        container: &ContainerName,
        object: &ObjectName,
    ) -> RemoveObject {
        RemoveObject::new(self.place(account, container), object.clone())
    }

    /// Does [`Client::remove_object`] for many objects of a container, and gives their outcomes in
    /// the same order. The refusal of one object, by a lock for example, does not concern the others.
    /// A thousand are one call; when a call fails, those of earlier calls are removed.
    pub fn remove_objects(
        &self,
        account: &AccountName,
        container: &ContainerName,
        objects: impl IntoIterator<Item = (ObjectName, Which)>,
    ) -> RemoveObjects {
        RemoveObjects {
            place: self.place(account, container),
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
    place: Place,
    object: ObjectName,
    conditions: Vec<Condition>,
    which: Which,
    cause: Option<Cause>,
    this_try: Option<Try>,
    mark_missing: bool,
    bypass: bool,
}

awaitable!(RemoveObject => Removal);
names_revision!(RemoveObject);
takes_conditions!(RemoveObject: conditions);
of_a_request!(RemoveObject);

impl RemoveObject {
    pub(crate) fn new(place: Place, object: ObjectName) -> Self {
        Self {
            place,
            object,
            conditions: Vec::new(),
            which: Which::Current,
            cause: None,
            this_try: None,
            mark_missing: false,
            bypass: false,
        }
    }

    /// Where versions are kept, a delete marker is added even if the object has no revision.
    pub fn mark_missing(mut self) -> Self {
        self.mark_missing = true;
        self
    }

    /// Removes a version in spite of a retention in governance mode. It needs the role `admin`.
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    async fn run(self) -> Result<Removal, Error> {
        let place = &self.place;
        let (metadata, route) = (&place.metadata, place.route());
        let request = v1::RemoveObjectRequest {
            request_id: Vec::new(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            object: self.object.to_string(),
            conditions: conditions_to(self.conditions),
            rules: rules_to(place.rules),
            which: which_to(self.which),
            cause: self.cause.map(Into::into),
            mark_missing: self.mark_missing,
            bypass: self.bypass,
        };
        let level = if self.bypass { LOCKS } else { REVISIONS };
        let which = request.which.unwrap_or_default();
        let facts: [&[u8]; 3] = [b"remove", &[which.null.into()], &which.version().to_le_bytes()];
        let ids = RequestIds::new(place, &self.object, self.this_try, &facts);
        let send = |request_id| {
            let request = v1::RemoveObjectRequest { request_id, ..request.clone() };
            ask!(metadata, route, Write, MetadataClient::remove_object, request, level)
        };
        Ok(ids.send(send).await?.try_into()?)
    }
}

/// Removes many objects or revisions when awaited.
#[must_use = "nothing happens until it is awaited"]
pub struct RemoveObjects {
    place: Place,
    objects: Vec<(ObjectName, Which)>,
    conditions: Option<Vec<Vec<Condition>>>,
    cause: Option<Cause>,
    mark_missing: bool,
    bypass: bool,
}

awaitable!(RemoveObjects => Vec<Result<Removal, Error>>);

impl RemoveObjects {
    /// As [`RemoveObject::mark_missing`].
    pub fn mark_missing(mut self) -> Self {
        self.mark_missing = true;
        self
    }

    /// As [`RemoveObject::bypass_governance`].
    pub fn bypass_governance(mut self) -> Self {
        self.bypass = true;
        self
    }

    /// The conditions of each object, in the order of the objects: one list for each.
    pub fn conditions(mut self, conditions: Vec<Vec<Condition>>) -> Self {
        self.conditions = Some(conditions);
        self
    }

    /// As [`RemoveObject::cause`].
    pub fn cause(mut self, cause: Cause) -> Self {
        self.cause = Some(cause);
        self
    }

    async fn run(mut self) -> Result<Vec<Result<Removal, Error>>, Error> {
        let count = self.objects.len();
        let conditions = self.conditions.take().unwrap_or_else(|| vec![Vec::new(); count]);
        if conditions.len() != count {
            return Err(Error::invalid(format!(
                "{count} objects need {count} lists of conditions"
            )));
        }
        let item = |((object, which), conditions): (&(ObjectName, Which), _)| Item {
            object: object.to_string(),
            which: which_to(*which),
            conditions: conditions_to(conditions),
        };
        let items: Vec<_> = self.objects.iter().zip(conditions).map(item).collect();
        let mut all = Vec::with_capacity(count);
        for items in items.chunks(OBJECTS_PER_CALL) {
            all.extend(self.remove_some(items).await?);
        }
        Ok(all)
    }

    async fn remove_some(&self, items: &[Item]) -> Result<Vec<Result<Removal, Error>>, Error> {
        let place = &self.place;
        let (metadata, route) = (&place.metadata, place.route());
        let request = v1::RemoveObjectsRequest {
            request_id: metadata.request_id(),
            account: place.account.to_string(),
            container: place.container.to_string(),
            items: items.to_vec(),
            cause: self.cause.clone().map(Into::into),
            rules: rules_to(place.rules),
            mark_missing: self.mark_missing,
            bypass: self.bypass,
        };
        let level = if self.bypass { LOCKS } else { REVISIONS };
        let answer =
            ask!(metadata, route, Write, MetadataClient::remove_objects, request, level).await?;
        check_count(items.len(), answer.outcomes.len())?;
        let outcome = |o: v1::remove_objects_response::Outcome| match o.outcome {
            Some(Outcome::Removed(removal)) => Ok(removal.try_into()?),
            Some(Outcome::Failed(failure)) => Err(model::Error::from(failure).into()),
            None => Err(Error::internal("the answer lacks the outcome for an object")),
        };
        Ok(answer.outcomes.into_iter().map(outcome).collect())
    }
}

/// Refuses an answer that has not one outcome for each object.
pub(crate) fn check_count(objects: usize, outcomes: usize) -> Result<(), Error> {
    if objects == outcomes {
        return Ok(());
    }
    let message = format!("{objects} objects were to be deleted, and {outcomes} answers came");
    Err(Error::indeterminate(message))
}
