//! Deletes objects, one or many per call. The `remove_*` RPCs add conditions, version ids and object lock to the
//! `delete_*` RPCs.
//!
//! A bucket may have a Swift *archive*: another bucket into which gateways copy a version before they delete it. A
//! deletion that names no version would bypass that archive, so `Writer::check_discard` rejects it, unless the caller
//! is a gateway.

use super::archive::Writer;
use crate::{
    consensus::partition::{Partition, RequestError},
    service::{
        Services, auth::caller::DeniedItems, bulk_commands::run_commands, parse_container,
        unexpected_result,
    },
};
use model::{
    ContainerId, Error, ErrorKind, ObjectName, PolicyName, Precondition, RequestId, Subject,
    Version, Which,
};
use proto::{
    convert::{conditions_from, rules_from, which_from},
    v1::{self, delete_objects_response as many},
};
use state::{Command, CommandResponse, DeleteObject, RemoveObject};

/// Maximum objects deleted per call.
pub(crate) const MAX_OBJECTS: usize = 1000;

impl Services {
    pub(crate) async fn delete_object(
        &self,
        message: v1::DeleteObjectRequest,
        writer: Writer,
    ) -> Result<v1::DeleteObjectResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let marker_policy = self.marker_policy(message.mark_missing)?;
        let command = DeleteObject {
            container,
            object: message.object.parse()?,
            version: message.version.map(Version),
            is_expiry: message.silent,
            marker_policy_if_missing: marker_policy,
            precondition: message.precondition.unwrap_or_default().into(),
            delete_grace: self.delete_grace_micros(),
        };
        if command.version.is_none() {
            writer.check_discard(partition, &container)?;
        }
        self.delete(partition, &message.request_id, command).await
    }

    pub(crate) async fn delete_objects(
        &self,
        message: v1::DeleteObjectsRequest,
        denied: DeniedItems,
        writer: Writer,
    ) -> Result<v1::DeleteObjectsResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        writer.check_discard(partition, &container)?;
        let deletions = message.objects.into_iter().enumerate().map(|(index, object)| {
            let request_id = derived_id(&message.request_id, index);
            self.delete_named(partition, container, request_id, object)
        });
        let outcomes =
            run_deletions(deletions, denied).await?.into_iter().map(|reply| many::Outcome {
                outcome: Some(match reply {
                    Ok(deleted) => many::outcome::Outcome::Deleted(deleted),
                    Err(error) => many::outcome::Outcome::Failed(error.into()),
                }),
            });
        Ok(v1::DeleteObjectsResponse { outcomes: outcomes.collect() })
    }

    pub(crate) async fn remove_object(
        &self,
        message: v1::RemoveObjectRequest,
        writer: Writer,
    ) -> Result<v1::Removal, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let removal = RemoveObject {
            container,
            object: message.object.parse().map_err(object_error)?,
            conditions: conditions_from(message.conditions).map_err(object_error)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            which: which_from(message.which).map_err(object_error)?,
            marker_policy_if_missing: self.marker_policy(message.mark_missing)?,
            bypass: message.bypass,
            delete_grace: self.delete_grace_micros(),
            cause: message.cause.map(TryInto::try_into).transpose()?,
        };
        if removal.which == Which::Current {
            writer.check_discard(partition, &container)?;
        }
        match self.propose(partition, &message.request_id, Command::RemoveObject(removal)).await? {
            CommandResponse::Removed(removal) => Ok(removal.into()),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn remove_objects(
        &self,
        message: v1::RemoveObjectsRequest,
        denied: DeniedItems,
        writer: Writer,
    ) -> Result<v1::RemoveObjectsResponse, RequestError> {
        use v1::remove_objects_response::{Outcome, outcome};
        parse_container(&message.account, &message.container)?;
        let removals = message.items.into_iter().enumerate().map(|(index, item)| {
            let request = v1::RemoveObjectRequest {
                request_id: derived_id(&message.request_id, index),
                account: message.account.clone(),
                container: message.container.clone(),
                object: item.object,
                which: item.which,
                conditions: item.conditions,
                rules: message.rules,
                cause: message.cause.clone(),
                mark_missing: message.mark_missing,
                bypass: message.bypass,
            };
            self.remove_object(request, writer)
        });
        let outcomes = run_deletions(removals, denied).await?.into_iter().map(|reply| Outcome {
            outcome: Some(match reply {
                Ok(removal) => outcome::Outcome::Removed(removal),
                Err(error) => outcome::Outcome::Failed(error.into()),
            }),
        });
        Ok(v1::RemoveObjectsResponse { outcomes: outcomes.collect() })
    }

    /// The policy for a delete marker on a missing object, if the caller requests such a marker.
    fn marker_policy(&self, mark_missing: bool) -> Result<Option<PolicyName>, Error> {
        if !mark_missing {
            return Ok(None);
        }
        Ok(Some(self.node.registry.logged_map()?.choose_policy(None, None, Some(0))?.name.clone()))
    }

    async fn delete_named(
        &self,
        partition: &Partition,
        container: ContainerId,
        request_id: Vec<u8>,
        object: String,
    ) -> Result<v1::DeleteObjectResponse, RequestError> {
        let object: ObjectName = object.parse().map_err(object_error)?;
        let command = DeleteObject {
            container,
            object,
            version: None,
            is_expiry: false,
            marker_policy_if_missing: None,
            precondition: Precondition::None,
            delete_grace: self.delete_grace_micros(),
        };
        self.delete(partition, &request_id, command).await
    }

    async fn delete(
        &self,
        partition: &Partition,
        request_id: &[u8],
        command: DeleteObject,
    ) -> Result<v1::DeleteObjectResponse, RequestError> {
        match self.propose(partition, request_id, Command::DeleteObject(command)).await? {
            CommandResponse::ObjectDeleted { version, marker } => {
                Ok(v1::DeleteObjectResponse { version: version.0, marker })
            }
            other => Err(unexpected_result(other)),
        }
    }
}

/// Runs the deletions of one request. Each is a separate command in a shared batch, so an error for one object does not
/// affect the others. Returns an outcome for each deletion, in order; the `denied` ones are not run.
async fn run_deletions<T: Send>(
    deletions: impl ExactSizeIterator<Item = impl Future<Output = Result<T, RequestError>> + Send>
    + Send,
    denied: DeniedItems,
) -> Result<Vec<Result<T, Error>>, RequestError> {
    let count = deletions.len();
    if count > MAX_OBJECTS {
        let message = format!("a request can delete at most {MAX_OBJECTS} objects, not {count}");
        return Err(Error::invalid(message).into());
    }
    let allowed = deletions.enumerate().filter(|(index, _)| !denied.contains_key(index));
    let replies = run_commands(allowed.map(|(_, deletion)| deletion)).await;
    let may_be_applied = replies.iter().any(|reply| match reply {
        Ok(_) => true,
        Err(RequestError::Failed(error)) => error.kind == ErrorKind::Indeterminate,
        Err(RequestError::NotLeader { proposed, .. }) => *proposed,
    });
    let mut outcomes = Vec::with_capacity(count);
    for reply in replies {
        match reply {
            Ok(deleted) => outcomes.push(Ok(deleted)),
            Err(RequestError::Failed(error)) if concerns_one_object(&error) => {
                outcomes.push(Err(error))
            }
            // Any other error fails the whole request. On a retry, the successful deletions return the same results. If
            // the caller does not retry, some of the objects may already be deleted.
            Err(cause) if may_be_applied => return Err(failed_partway(cause.into()).into()),
            Err(other) => return Err(other),
        }
    }
    // `denied` is sorted by index, so each error lands at the position of its object.
    for (index, error) in denied {
        outcomes.insert(index, Err(error));
    }
    Ok(outcomes)
}

/// An overload stays one, so that the caller slows down and repeats the request.
fn failed_partway(cause: Error) -> Error {
    let why = "the request failed partway, and some of the objects may have been deleted: ";
    cause.restated(ErrorKind::Indeterminate).prefixed(why)
}

pub(super) fn object_error(error: Error) -> Error {
    Error { subject: Subject::Object, ..error }
}

/// The id of one of a request's commands. A retry of the request derives the same id.
pub(super) fn derived_id(request: &[u8], index: usize) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    hasher.update(request).update(&(index as u64).to_le_bytes());
    hasher.finalize().as_bytes()[..RequestId::LEN].to_vec()
}

/// Whether an error is final and concerns a single object.
pub(super) fn concerns_one_object(error: &Error) -> bool {
    error.subject == Subject::Object
        && !matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::ready;

    #[tokio::test]
    async fn a_request_that_fails_partway_names_its_cause_and_stays_an_overload() {
        let overload =
            model::rejection::overloaded(ErrorKind::Unavailable, "the replicas are busy");
        for cause in [overload, Error::unavailable("a disk hangs")] {
            let deletions = [Ok(()), Err(cause.clone().into())].map(ready);
            let failure = run_deletions(deletions.into_iter(), DeniedItems::default()).await;
            let error = Error::from(failure.unwrap_err());
            assert_eq!(error.kind, ErrorKind::Indeterminate);
            assert_eq!(error.cause(), cause.cause());
            assert!(error.message.ends_with(&cause.message), "{error}");
        }
    }
}
