//! Deleting objects, one or many.

use super::{Services, container_of, mismatched};
use crate::partition::{Partition, Refusal};
use futures::future::join_all;
use model::{
    ContainerId, Error, ErrorKind, ObjectName, PolicyName, Precondition, RequestId, Subject,
    Version,
};
use proto::{
    convert::{conditions_from, rules_from, which_from},
    v1::{self, delete_objects_response as many},
};
use state::{Answer, Command, DeleteObject, RemoveObject};

/// Most objects deleted by one call.
const MAX_OBJECTS: usize = 1000;

impl Services {
    pub(super) async fn delete_object(
        &self,
        message: v1::DeleteObjectRequest,
    ) -> Result<v1::DeleteObjectResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let missing = self.marker_policy(message.mark_missing)?;
        let command = DeleteObject {
            container,
            object: message.object.parse()?,
            version: message.version.map(Version),
            silent: message.silent,
            missing,
            precondition: message.precondition.unwrap_or_default().into(),
            delete_grace: self.grace(),
        };
        self.delete(partition, &message.request_id, command).await
    }

    pub(super) async fn delete_objects(
        &self,
        message: v1::DeleteObjectsRequest,
    ) -> Result<v1::DeleteObjectsResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let deleting = message.objects.into_iter().enumerate().map(|(at, object)| {
            let request_id = derived_id(&message.request_id, at);
            self.delete_named(partition, container, request_id, object)
        });
        let outcomes = each(deleting).await?.into_iter().map(|answer| many::Outcome {
            outcome: Some(match answer {
                Ok(deleted) => many::outcome::Outcome::Deleted(deleted),
                Err(error) => many::outcome::Outcome::Failed(error.into()),
            }),
        });
        Ok(v1::DeleteObjectsResponse { outcomes: outcomes.collect() })
    }

    pub(super) async fn remove_object(
        &self,
        message: v1::RemoveObjectRequest,
    ) -> Result<v1::Removal, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let command = Command::RemoveObject(RemoveObject {
            container,
            object: message.object.parse().map_err(of_the_object)?,
            conditions: conditions_from(message.conditions).map_err(of_the_object)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            which: which_from(message.which).map_err(of_the_object)?,
            missing: self.marker_policy(message.mark_missing)?,
            bypass: message.bypass,
            delete_grace: self.grace(),
            cause: message.cause.map(TryInto::try_into).transpose()?,
        });
        match self.propose(partition, &message.request_id, command).await? {
            Answer::Removed(removal) => Ok(removal.into()),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn remove_objects(
        &self,
        message: v1::RemoveObjectsRequest,
    ) -> Result<v1::RemoveObjectsResponse, Refusal> {
        use v1::remove_objects_response::{Outcome, outcome};
        container_of(&message.account, &message.container)?;
        let removing = message.items.into_iter().enumerate().map(|(at, item)| {
            self.remove_object(v1::RemoveObjectRequest {
                request_id: derived_id(&message.request_id, at),
                account: message.account.clone(),
                container: message.container.clone(),
                object: item.object,
                which: item.which,
                conditions: item.conditions,
                rules: message.rules,
                cause: message.cause.clone(),
                mark_missing: message.mark_missing,
                bypass: message.bypass,
            })
        });
        let outcomes = each(removing).await?.into_iter().map(|answer| Outcome {
            outcome: Some(match answer {
                Ok(removal) => outcome::Outcome::Removed(removal),
                Err(error) => outcome::Outcome::Failed(error.into()),
            }),
        });
        Ok(v1::RemoveObjectsResponse { outcomes: outcomes.collect() })
    }

    /// The policy of a delete marker that covers nothing, if one is asked for.
    fn marker_policy(&self, mark_missing: bool) -> Result<Option<PolicyName>, Error> {
        if !mark_missing {
            return Ok(None);
        }
        Ok(Some(self.0.0.registry.logged()?.choose_policy(None, None, Some(0))?.name.clone()))
    }

    async fn delete_named(
        &self,
        partition: &Partition,
        container: ContainerId,
        request_id: Vec<u8>,
        object: String,
    ) -> Result<v1::DeleteObjectResponse, Refusal> {
        let object: ObjectName = object.parse().map_err(of_the_object)?;
        let command = DeleteObject {
            container,
            object,
            version: None,
            silent: false,
            missing: None,
            precondition: Precondition::None,
            delete_grace: self.grace(),
        };
        self.delete(partition, &request_id, command).await
    }

    async fn delete(
        &self,
        partition: &Partition,
        request_id: &[u8],
        command: DeleteObject,
    ) -> Result<v1::DeleteObjectResponse, Refusal> {
        match self.propose(partition, request_id, Command::DeleteObject(command)).await? {
            Answer::ObjectDeleted { version, marker } => {
                Ok(v1::DeleteObjectResponse { version: version.0, marker })
            }
            other => Err(mismatched(other)),
        }
    }
}

/// Runs the deletions of one request. Each is a command of its own, and all of them share a batch:
/// the refusal of one object does not concern the others.
async fn each<T>(
    deletions: impl ExactSizeIterator<Item = impl Future<Output = Result<T, Refusal>>>,
) -> Result<Vec<Result<T, Error>>, Refusal> {
    let count = deletions.len();
    if count > MAX_OBJECTS {
        let message = format!("a request deletes at most {MAX_OBJECTS} objects, not {count}");
        return Err(Error::invalid(message).into());
    }
    let answers = join_all(deletions).await;
    let may_be_done = answers.iter().any(|answer| match answer {
        Ok(_) => true,
        Err(Refusal::Failed(error)) => error.kind == ErrorKind::Indeterminate,
        Err(Refusal::NotLeader { proposed, .. }) => *proposed,
    });
    let outcome = |answer| match answer {
        Ok(deleted) => Ok(Ok(deleted)),
        Err(Refusal::Failed(error)) if concerns_one_object(&error) => Ok(Err(error)),
        // Other refusals answer the whole request. Deletions that went through answer the same when
        // it is repeated; if it is not, some objects may be gone.
        Err(_) if may_be_done => {
            Err(Error::indeterminate("some of the objects may be deleted, others are not").into())
        }
        Err(refusal) => Err(refusal),
    };
    answers.into_iter().map(outcome).collect()
}

fn of_the_object(error: Error) -> Error {
    Error { subject: Subject::Object, ..error }
}

/// The id of one of the commands of a request: a repetition of the request repeats it.
fn derived_id(request: &[u8], at: usize) -> Vec<u8> {
    let mut hasher = blake3::Hasher::new();
    hasher.update(request).update(&(at as u64).to_le_bytes());
    hasher.finalize().as_bytes()[..RequestId::LEN].to_vec()
}

/// Whether a refusal is about an object, and a definite answer.
fn concerns_one_object(error: &Error) -> bool {
    error.subject == Subject::Object
        && !matches!(error.kind, ErrorKind::Unavailable | ErrorKind::Indeterminate)
}
