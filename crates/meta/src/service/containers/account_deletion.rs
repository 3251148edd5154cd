//! The conditions of an account's deletion that its own partition cannot check.
//!
//! - A user could bring a deleted account back, without its quota, by creating a container. So an account with a quota
//!   can be deleted only when it has no identities left.
//! - An account without a quota may still have users. They are suspended, so that they cannot reach the buckets of a
//!   later tenant with the same account name.
//! - That later tenant must not get what other accounts have granted to the name, so these grants are suspended too.
//!
//! An *identity* is a user, IAM role, group, policy or OIDC provider. Identities and suspensions are in the directory.

use crate::{
    consensus::partition::{Partition, RequestError},
    node::foreign::{Freshness, PartitionRead},
    service::Services,
};
use model::{AccountName, Error, ErrorKind, IdentityKind, IdentityName, Subject, UserName};
use proto::v1;
use state::{Command, SetSuspended, SuspensionTarget, read};

/// The kinds of identities that can keep an account from being deleted, in the order in which they are reported. Users
/// and roles come before the groups and policies that are attached to them.
const BLOCKING_KINDS: [IdentityKind; 4] =
    [IdentityKind::User, IdentityKind::Role, IdentityKind::Group, IdentityKind::Policy];

impl Services {
    /// Checks that an account may be deleted, and suspends its users and the grants to its name. An account without
    /// other identities also loses its OIDC providers, which were added implicitly with roles.
    pub(super) async fn prepare_account_deletion(
        &self,
        partition: &Partition,
        account: &AccountName,
    ) -> Result<(), RequestError> {
        self.catch_up(self.node.directory()).await?;
        let quota = read::account_quota(&*partition.local_view(), account);
        let has_quota = quota?.is_some();
        let has_identities = self.check_identities(account, has_quota)?;
        if self.is_suspended(account)? {
            let obstacle =
                "is suspended: first lift that with `cairn account set ACCOUNT --enable`";
            return Err(conflict(account, obstacle));
        }
        if self.is_mirrored(account)? {
            let obstacle = "has a mirror: first run `cairn replication stop --all -a ACCOUNT`";
            return Err(conflict(account, obstacle));
        }
        if has_quota && self.has_containers(account).await? {
            let obstacle = "has a quota, and buckets that it does not list: run \
                `cairn account refresh --all`, and delete them";
            return Err(conflict(account, obstacle));
        }
        if has_identities {
            for user in self.active_users(account)? {
                self.suspend(SuspensionTarget::User(user)).await?;
            }
        } else {
            self.delete_providers(account).await?;
        }
        // This comes last: an account without a record counts as deleted once its grants are suspended.
        self.suspend(SuspensionTarget::Grants(account.clone())).await?;
        Ok(())
    }

    /// Rejects the deletion if one of the account's identities prevents it, and otherwise returns whether any remain.
    /// With a quota, every identity prevents it. Without one, an IAM role does.
    fn check_identities(
        &self,
        account: &AccountName,
        has_quota: bool,
    ) -> Result<bool, RequestError> {
        let mut has_identities = false;
        for kind in BLOCKING_KINDS {
            let Some(name) = self.first_identity(account, kind)? else { continue };
            if has_quota {
                return Err(conflict(account, &format!("has a quota, and {}", remedy(&name))));
            }
            if kind == IdentityKind::Role {
                return Err(conflict(account, &format!("has {}", remedy(&name))));
            }
            has_identities = true;
        }
        Ok(has_identities)
    }

    /// Searches all partitions, so it also finds containers that the account does not list.
    async fn has_containers(&self, account: &AccountName) -> Result<bool, RequestError> {
        let freshness = Freshness::Confirmed;
        let first_page = [PartitionRead::Containers(account.clone(), None)];
        for mut partition in self.node.read_all(&first_page, freshness).await? {
            let mut after = None;
            loop {
                let page = read::find_containers(&*partition.view, Some(account), after.as_ref());
                let (found, next) = page?;
                if !found.is_empty() {
                    return Ok(true);
                }
                if next.is_none() {
                    break;
                }
                after = next;
                tokio::task::yield_now().await;
                let next_page = [PartitionRead::Containers(account.clone(), after)];
                partition = self.node.read_partition(partition.id, &next_page, freshness).await?;
            }
        }
        Ok(false)
    }

    async fn delete_providers(&self, account: &AccountName) -> Result<(), RequestError> {
        while let Some(provider) = self.first_identity(account, IdentityKind::Provider)? {
            // The account still exists, so the caller can try again.
            let deleted = self.delete_provider(provider).await;
            deleted.map_err(|error| error.restated(ErrorKind::Unavailable))?;
            self.catch_up(self.node.directory()).await?;
        }
        Ok(())
    }

    pub(super) fn first_identity(
        &self,
        account: &AccountName,
        kind: IdentityKind,
    ) -> Result<Option<IdentityName>, RequestError> {
        let start = IdentityName::new(Some(account.clone()), kind, "");
        let page = read::list_identities(&*self.node.directory().local_view(), &start);
        let (identities, _) = page?;
        Ok(identities.into_iter().next().map(|identity| identity.name))
    }

    /// The users who are not suspended yet. A retry after a timeout thus continues where the last call ended.
    pub(super) fn active_users(
        &self,
        account: &AccountName,
    ) -> Result<Vec<UserName>, RequestError> {
        let view = self.node.directory().local_view();
        let mut active = Vec::new();
        let mut after = IdentityName::new(Some(account.clone()), IdentityKind::User, "");
        loop {
            let (users, has_more) = read::list_identities(&*view, &after)?;
            for identity in users {
                after = identity.name;
                let Some(user) = after.user_name() else { continue };
                if read::user_suspension(&*view, &user)?.is_none() {
                    active.push(user);
                }
            }
            if !has_more {
                return Ok(active);
            }
        }
    }

    /// Reports every failure as *unavailable*: the account still exists, so the caller can try again.
    async fn suspend(&self, target: SuspensionTarget) -> Result<(), Error> {
        self.suspend_at_leader(target).await.map_err(|error| error.restated(ErrorKind::Unavailable))
    }

    async fn suspend_at_leader(&self, target: SuspensionTarget) -> Result<(), Error> {
        let directory = self.node.directory();
        let request_id = self.new_request_id();
        if directory.is_leader() {
            let command = SetSuspended { target, suspended: true };
            self.propose(directory, &request_id, Command::SetSuspended(command)).await?;
            return Ok(());
        }
        let is_account = !matches!(target, SuspensionTarget::User(_));
        let grants_only = matches!(target, SuspensionTarget::Grants(_));
        let name = match target {
            SuspensionTarget::User(user) => user.to_string(),
            SuspensionTarget::Account(account) | SuspensionTarget::Grants(account) => {
                account.to_string()
            }
        };
        let request =
            v1::SetSuspendedRequest { request_id, name, is_account, suspended: true, grants_only };
        let mut leader = self.node.peers.users(&leader_of(directory)?)?;
        leader
            .set_suspended(self.forwarded(request)?)
            .await
            .map_err(|status| proto::from_status(&status))?;
        Ok(())
    }

    async fn delete_provider(&self, name: IdentityName) -> Result<(), Error> {
        let directory = self.node.directory();
        let request_id = self.new_request_id();
        if directory.is_leader() {
            let command = Command::DeleteIdentity { name, revision: None };
            self.propose(directory, &request_id, command).await?;
        } else {
            let request =
                v1::DeleteIdentityRequest { request_id, name: Some(name.into()), revision: None };
            let mut leader = self.node.peers.iam(&leader_of(directory)?)?;
            leader
                .delete_identity(self.forwarded(request)?)
                .await
                .map_err(|status| proto::from_status(&status))?;
        }
        Ok(())
    }
}

fn leader_of(partition: &Partition) -> Result<String, Error> {
    let no_leader = || Error::unavailable(format!("partition {} has no leader", partition.id()));
    partition.leader_address().ok_or_else(no_leader)
}

fn remedy(name: &IdentityName) -> String {
    let command = match name.kind {
        IdentityKind::User => "cairn user delete".to_owned(),
        kind => format!("cairn iam {kind} delete"),
    };
    format!("the {} {name}: first delete that with `{command} {name}`", name.kind)
}

pub(super) fn conflict(account: &AccountName, obstacle: &str) -> RequestError {
    Error::new(ErrorKind::Conflict, Subject::Account, format!("account {account} {obstacle}"))
        .into()
}
