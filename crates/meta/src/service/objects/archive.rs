//! Keeps native calls from discarding the versions that belong in a Swift archive.
//!
//! A bucket can name another bucket as its *archive*, which receives the versions that are overwritten or deleted. Only
//! gateways fill an archive. So the command line and the libraries may add objects to a bucket with an archive, and
//! delete versions that they name, but may not overwrite or truncate an object, or delete it by its name alone.
//!
//! The bucket's property [`SETTER_KEY`] records the *setter*: the user who has set the archive.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::{Services, auth::rights::is_daemon},
};
use model::{
    AccountName, Condition, Container, ContainerId, Error, ErrorKind, Precondition, Properties,
    Subject, Versioning,
};
use s3::archive::{LOCATION_KEYS, SETTER_KEY};
use state::{Command, CommandResponse, CommitMode, Failure, PropertyChanges};
use tonic::Request;

/// Who changes an object, as far as archives are concerned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writer {
    /// A gateway, which fills archives.
    Gateway,
    /// The command line, or an application.
    Native,
}

pub(crate) fn writer<T>(request: &Request<T>) -> Writer {
    if is_daemon(request) && request.metadata().contains_key(proto::GATEWAY_HEADER) {
        Writer::Gateway
    } else {
        Writer::Native
    }
}

impl Writer {
    /// Rejects a call that discards data without archiving it.
    pub(super) fn check_discard(
        self,
        partition: &Partition,
        container: &ContainerId,
    ) -> Result<(), RequestError> {
        if self.would_bypass_archive(partition, container)? {
            return Err(bypass_error().into());
        }
        Ok(())
    }

    /// Rejects a truncation or a drain that would bypass an archive. Both change a version in place, so the bucket's
    /// own versioning does not keep the data either.
    pub(super) fn check_cut(
        self,
        partition: &Partition,
        container: &ContainerId,
    ) -> Result<(), RequestError> {
        if self.container_with_archive(partition, container)?.is_some() {
            return Err(bypass_error().into());
        }
        Ok(())
    }

    /// Whether an overwrite or a deletion by this writer would lose a version that belongs in the archive. Nothing is
    /// lost if the bucket's own versioning keeps old versions.
    fn would_bypass_archive(
        self,
        partition: &Partition,
        container: &ContainerId,
    ) -> Result<bool, RequestError> {
        let container = self.container_with_archive(partition, container)?;
        let keeps_old_versions =
            |versioning| matches!(versioning, Versioning::Unlimited | Versioning::Keep(_));
        Ok(container.is_some_and(|container| !keeps_old_versions(container.versioning)))
    }

    /// The container, if it has an archive that this writer does not fill.
    fn container_with_archive(
        self,
        partition: &Partition,
        id: &ContainerId,
    ) -> Result<Option<Container>, RequestError> {
        if self == Self::Gateway {
            return Ok(None);
        }
        partition.check_is_leader()?;
        let container = match state::read::show_container(&*partition.local_view(), id) {
            Err(Failure::Rejected(_)) => return Ok(None),
            found => found?,
        };
        let mut archives = LOCATION_KEYS.iter().filter_map(|key| container.properties.get(*key));
        Ok(archives.any(|name| !name.is_empty()).then_some(container))
    }
}

/// The error for a native call that would discard a version of a bucket with an archive.
fn bypass_error() -> Error {
    let message = "the bucket keeps old versions in a Swift archive, which only gateways can fill: \
                   overwrite or delete the object with S3, Swift or the console. To discard data \
                   without archiving it, run `cairn object delete BUCKET OBJECT --version VERSION` \
                   or `cairn bucket empty BUCKET --all-versions`";
    Error::new(ErrorKind::Conflict, Subject::Object, message)
}

/// Whether a change sets or removes the setter without setting an archive.
pub(crate) fn changes_only_setter(changes: &PropertyChanges) -> bool {
    let names_setter =
        changes.set.contains_key(SETTER_KEY) || changes.remove.iter().any(|key| key == SETTER_KEY);
    names_setter && !LOCATION_KEYS.iter().any(|key| changes.set.contains_key(*key))
}

/// Rejects a change of the setter that sets no archive (see [`changes_only_setter`]). Two such changes are allowed:
/// repeating the present setter, and removing the setter together with the archive.
pub(crate) fn check_setter_stays(
    changes: &PropertyChanges,
    present: &Properties,
) -> Result<(), Error> {
    let stays = |key: &str| present.contains_key(key) && !changes.remove.iter().any(|it| it == key);
    let is_allowed = match changes.set.get(SETTER_KEY) {
        Some(user) => present.get(SETTER_KEY) == Some(user) && stays(SETTER_KEY),
        // The change removes the setter, so it must remove every archive too.
        None => changes.clear || !LOCATION_KEYS.into_iter().any(stays),
    };
    if is_allowed {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "{SETTER_KEY} records who has set the Swift archive: to change it, set the archive again as that user"
    )))
}

impl Services {
    /// Proposes a new version. If an overwrite would bypass an archive, the command gets the condition that the object
    /// is absent, so that the state machine rejects the overwrite.
    pub(super) async fn propose_version(
        &self,
        partition: &Partition,
        request_id: &[u8],
        mut command: Command,
        quota_account: Option<AccountName>,
        writer: Writer,
    ) -> Result<CommandResponse, RequestError> {
        if let Some(container) = renamed_in(&command) {
            // Not even a gateway can archive the source within the same commit.
            Writer::Native.check_discard(partition, container)?;
        }
        let must_not_replace = match replaced_in(&command, writer) {
            Some(container) => writer.would_bypass_archive(partition, container)?,
            None => false,
        };
        let has_added_condition = must_not_replace && require_absent(&mut command)?;
        match self.propose_write(partition, request_id, command, quota_account).await {
            Err(RequestError::Failed(error))
                if has_added_condition && error.kind == ErrorKind::Precondition =>
            {
                Err(bypass_error().into())
            }
            result => result,
        }
    }
}

/// The container in which a command renames an object.
fn renamed_in(command: &Command) -> Option<&ContainerId> {
    match command {
        Command::StoreObject(it) if it.extras.moved_from.is_some() => Some(&it.container),
        Command::CompleteUpload(it) if it.moved_from.is_some() => Some(&it.container),
        _ => None,
    }
}

/// The container in which a command could replace an object.
fn replaced_in(command: &Command, writer: Writer) -> Option<&ContainerId> {
    let (container, mode) = match command {
        Command::StoreObject(it) => (&it.container, it.mode),
        Command::CompleteUpload(it) => (&it.container, it.mode),
        Command::Commit(it) => (&it.container, it.mode),
        _ => return None,
    };
    let replaces = match mode {
        CommitMode::Create | CommitMode::Version => true,
        // `Keep` leaves the old version in the bucket, and a gateway then moves it into the archive. A native writer
        // does not, so its `Keep` counts as a replacement.
        CommitMode::Keep => writer == Writer::Native,
        CommitMode::Append => false,
    };
    replaces.then_some(container)
}

/// Makes a command require that its object does not exist. Returns whether the command has changed.
fn require_absent(command: &mut Command) -> Result<bool, Error> {
    let conditions = match command {
        Command::StoreObject(store) => &mut store.conditions,
        Command::CompleteUpload(upload) => &mut upload.conditions,
        Command::Commit(commit) => {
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
