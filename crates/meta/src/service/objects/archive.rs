//! Keeps native calls from discarding the versions that belong into a Swift archive.
//!
//! Only gateways fill an archive. So the command line and the libraries may add objects to such a bucket, and delete
//! versions that they name, but may not overwrite or truncate an object, or delete it by its name alone.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::Services,
};
use model::{
    AccountName, Condition, Container, Error, ErrorKind, Precondition, Properties, Subject,
    Versioning,
};
use s3::archive::{LOCATION_KEYS, SETTER_KEY};
use state::{Command, CommandResponse, CommitMode, PropertyChanges};

/// Whether only the container's archive would keep a version that is overwritten or deleted.
pub(crate) fn depends_on_archive(container: &Container) -> bool {
    let mut archives = LOCATION_KEYS.iter().filter_map(|key| container.properties.get(*key));
    let keeps_all = matches!(container.versioning, Versioning::Unlimited | Versioning::Keep(_));
    !keeps_all && archives.any(|name| !name.is_empty())
}

/// The error for a native call that would discard a version of such a container.
pub(crate) fn bypass_error() -> Error {
    let message = "the bucket keeps old versions in a Swift archive, which the command line and the \
                   libraries cannot fill: overwrite or delete the object with S3, Swift or the \
                   console. To discard data without archiving it, run `cairn object delete BUCKET \
                   OBJECT --version VERSION` or `cairn bucket empty BUCKET --all-versions`";
    Error::new(ErrorKind::Conflict, Subject::Object, message)
}

/// Whether a change names the archive's user, and sets no archive.
pub(crate) fn changes_only_setter(changes: &PropertyChanges) -> bool {
    let names_setter =
        changes.set.contains_key(SETTER_KEY) || changes.remove.iter().any(|key| key == SETTER_KEY);
    names_setter && !LOCATION_KEYS.iter().any(|key| changes.set.contains_key(*key))
}

/// Rejects such a change, unless it repeats the present user or removes the archive too.
pub(crate) fn check_setter_stays(
    changes: &PropertyChanges,
    present: &Properties,
) -> Result<(), Error> {
    let stays =
        |key: &&str| present.contains_key(*key) && !changes.remove.iter().any(|it| it == key);
    let is_allowed = match changes.set.get(SETTER_KEY) {
        Some(user) => present.get(SETTER_KEY) == Some(user) && stays(&SETTER_KEY),
        None => changes.clear || !LOCATION_KEYS.iter().any(stays),
    };
    if is_allowed {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "{SETTER_KEY} records who has set the Swift archive: to change it, set the archive again as that user"
    )))
}

impl Services {
    /// Proposes a new version. With `must_not_replace`, the state machine rejects it if the object exists.
    pub(super) async fn propose_version(
        &self,
        partition: &Partition,
        request_id: &[u8],
        mut command: Command,
        quota_account: Option<AccountName>,
        must_not_replace: bool,
    ) -> Result<CommandResponse, RequestError> {
        let is_guarded = must_not_replace && require_absent(&mut command)?;
        match self.propose_write(partition, request_id, command, quota_account).await {
            Err(RequestError::Failed(error))
                if is_guarded && error.kind == ErrorKind::Precondition =>
            {
                Err(bypass_error().into())
            }
            result => result,
        }
    }
}

/// Makes a command that could replace an object require that there is none. Returns whether the command has changed.
fn require_absent(command: &mut Command) -> Result<bool, Error> {
    let replaces = |mode| matches!(mode, CommitMode::Create | CommitMode::Version);
    let conditions = match command {
        Command::StoreObject(store) if replaces(store.mode) => &mut store.conditions,
        Command::CompleteUpload(upload) if replaces(upload.mode) => &mut upload.conditions,
        Command::Commit(commit) if replaces(commit.mode) => {
            return match std::mem::replace(&mut commit.precondition, Precondition::Absent) {
                Precondition::None => Ok(true),
                Precondition::Absent => Ok(false),
                Precondition::Version(_) | Precondition::Etag(_) => Err(bypass_error()),
            };
        }
        _ => return Ok(false),
    };
    let absent = [Condition::Absent, Condition::Latest(Precondition::Absent)];
    if conditions.iter().any(|condition| absent.contains(condition)) {
        return Ok(false);
    }
    conditions.push(Condition::Absent);
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeating_the_user_of_an_archive_does_not_permit_its_removal() {
        let setter = (SETTER_KEY.to_owned(), "acme:alice".to_owned());
        let location = (LOCATION_KEYS[0].to_owned(), "past".to_owned());
        let present = Properties::from([setter.clone(), location]);
        let mut changes =
            PropertyChanges { clear: false, remove: Vec::new(), set: Properties::from([setter]) };
        assert!(check_setter_stays(&changes, &present).is_ok());
        changes.remove.push(SETTER_KEY.to_owned());
        assert!(check_setter_stays(&changes, &present).is_err());
    }
}
