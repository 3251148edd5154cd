//! Changes to one version: making it current, updating its metadata (`describe_object`), and locking it.

use super::commit::commit_response;
use crate::{
    consensus::partition::RequestError,
    service::{Services, parse_container},
};
use model::{AccountName, Version};
use proto::{
    convert::{conditions_from, grants_from, retention_change_from, rules_from, which_from},
    v1,
};
use state::{Command, DescribeObject, LockObject, MakeCurrent};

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
        let command = Command::LockObject(LockObject {
            container,
            object: message.object.parse()?,
            conditions: conditions_from(message.conditions)?,
            which: which_from(message.which)?,
            retention: retention_change_from(message.retention)?,
            hold: message.hold,
            bypass: message.bypass,
        });
        commit_response(self.propose(partition, &message.request_id, command).await?)
    }
}
