//! Changes to one version: making it current, updating its metadata (`describe_object`), and locking it.

use super::commit::commit_response;
use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container},
};
use kvstore::Read;
use model::{AccountName, Error, Lookup, Version, redirects_of};
use proto::{
    convert::{conditions_from, grants_from, retention_change_from, rules_from, which_from},
    v1,
};
use state::{Command, DescribeObject, LockObject, MakeCurrent, read};

impl Services {
    pub(crate) async fn make_current(
        &self,
        message: v1::MakeCurrentRequest,
        quota_account: Option<AccountName>,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let command = Command::MakeCurrent(MakeCurrent {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            version: Version(message.version),
            until: message.until,
        });
        commit_response(
            self.propose_write(partition, &message.request_id, command, quota_account).await?,
        )
    }

    pub(crate) async fn describe_object(
        &self,
        message: v1::DescribeObjectRequest,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let command = Command::DescribeObject(Box::new(DescribeObject {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            rules: rules_from(message.rules)?.unwrap_or_default(),
            which: which_from(message.which)?,
            changes: message.changes.unwrap_or_default().try_into()?,
            delete_at: message.delete_at.map(|at| (at != 0).then_some(at)),
            grants: message.grants.map(|change| grants_from(change.to)).transpose()?,
        }));
        commit_response(self.propose(partition, &message.request_id, command).await?)
    }

    pub(crate) async fn lock_object(
        &self,
        message: v1::LockObjectRequest,
    ) -> Result<v1::CommitResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let command = LockObject {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            which: which_from(message.which)?,
            retention: retention_change_from(message.retention)?,
            hold: message.hold,
            bypass: message.bypass,
        };
        if command.hold == Some(true) || command.retention.flatten().is_some() {
            check_has_own_data(&*partition.linearizable_view().await?, &command)?;
        }
        let command = Command::LockObject(command);
        commit_response(self.propose(partition, &message.request_id, command).await?)
    }
}

/// Rejects locking a Swift manifest or symlink. The command itself reports a missing version.
fn check_has_own_data(view: &dyn Read, command: &LockObject) -> Result<(), Error> {
    let lookup = Lookup { which: command.which, ..Lookup::from(None::<Version>) };
    let found = read::show_object(view, &command.container, &command.object, lookup);
    if found.is_ok_and(|object| !redirects_of(&object.properties).is_empty()) {
        return Err(Error::invalid(format!(
            "{} is a Swift large object or symlink, and a lock would not protect the objects that hold \
             its data: copy it through Swift or S3, which stores the data itself, and lock the copy",
            command.object
        )));
    }
    Ok(())
}
