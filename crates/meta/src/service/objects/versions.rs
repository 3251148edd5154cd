//! Changes of one version: making it current, describing it, locking it.

use super::{Services, commit::committed, container_of};
use crate::partition::Refusal;
use model::Version;
use proto::{
    convert::{conditions_from, grants_from, retention_change_from, rules_from, which_from},
    v1,
};
use state::{Command, DescribeObject, LockObject, MakeCurrent};

impl Services {
    pub(super) async fn make_current(
        &self,
        message: v1::MakeCurrentRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let command = Command::MakeCurrent(MakeCurrent {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            version: Version(message.version),
            until: message.until,
        });
        committed(self.propose(partition, &message.request_id, command).await?)
    }

    pub(super) async fn describe_object(
        &self,
        message: v1::DescribeObjectRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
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
        committed(self.propose(partition, &message.request_id, command).await?)
    }

    pub(super) async fn lock_object(
        &self,
        message: v1::LockObjectRequest,
    ) -> Result<v1::CommitResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let command = Command::LockObject(LockObject {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            which: which_from(message.which)?,
            retention: retention_change_from(message.retention)?,
            hold: message.hold,
            bypass: message.bypass,
        });
        committed(self.propose(partition, &message.request_id, command).await?)
    }
}
