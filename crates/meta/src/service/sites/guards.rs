//! The checks that keep an account's own users from undoing a mirror.
//!
//! A mirror copies an account from its *source* site to a *replica* site. A site or a bucket is *fenced* when it takes
//! no writes because the other site does.
//!
//! A *remote* is a record that says how to reach another site. The *site user* is the user as whom the other site
//! writes.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::{Services, auth::properties::require},
};
use model::{
    AccountName, AccountNumber, ContainerId, ContainerLock, ContainerName, DocumentKind, Error,
    ErrorKind, LockMode, PolicyName, Quota, Right, Subject, rejection,
    sites::{
        ContainerSettings, MirrorRole, SourceSettings, account_remote, is_site_user, site_user,
    },
};
use proto::v1::set_replication_request::Action;
use s3::settings::mirror;
use state::read;

fn conflict(message: String) -> RequestError {
    Error::new(ErrorKind::Conflict, Subject::Container, message).into()
}

impl Services {
    /// Only operators change the role of a bucket in an account mirror, or give a bucket such a role.
    pub(crate) async fn check_may_change_role(
        &self,
        id: &ContainerId,
        joins_account_mirror: bool,
        highest_right: Right,
    ) -> Result<(), RequestError> {
        let view = self.node.partition_for_container(id)?.linearizable_view().await?;
        if joins_account_mirror || read::is_in_account_mirror(&*view, id)? {
            require(Right::Cluster, highest_right, "changing the mirror of a whole account")?;
        }
        Ok(())
    }

    /// Rejects a change of one bucket's role if the bucket takes its role from its account's mirror. A fenced replica
    /// may be changed: the mirror fences a replica when its source bucket is deleted, so it is only left over.
    pub(crate) async fn check_has_own_role(
        &self,
        account: &AccountName,
        name: &ContainerName,
    ) -> Result<(), RequestError> {
        let id = ContainerId::of(account, name);
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let role = read::container_role(&*view, &id)?;
        let is_left_over = role.replica && role.fenced;
        if is_left_over || !read::is_in_account_mirror(&*view, &id)? {
            return Ok(());
        }
        drop(view);
        self.catch_up(self.node.directory()).await?;
        if !self.is_mirrored(account)? {
            return Ok(());
        }
        Err(conflict(format!(
            "bucket {name} is mirrored with its account, and has the account's role: `cairn \
             replication failover -a {account}` makes all replicas writable, and `cairn replication \
             stop --all -a {account}` ends the mirror"
        )))
    }

    /// Rejects a client's write as soon as the account is fenced, before the fence has reached the bucket itself.
    pub(crate) fn check_not_being_fenced(
        &self,
        partition: &Partition,
        command: &state::Command,
    ) -> Result<(), RequestError> {
        let Some(id) = command.changed_container() else { return Ok(()) };
        let mirrors = self.node.registry.unsettled_fences();
        if mirrors.is_empty() {
            return Ok(());
        }
        Ok(read::check_not_being_fenced(&*partition.local_view(), id, &mirrors)?)
    }

    /// Rejects a client's read of objects in a source that another site has replaced. That site may have deleted them, or
    /// made them private. The fence of a switch stops no reads, because the source has every change then.
    pub(crate) fn check_not_replaced(
        &self,
        view: &dyn kvstore::Read,
        id: &ContainerId,
    ) -> Result<(), RequestError> {
        if !self.sender.is_client() {
            return Ok(());
        }
        let Some((account, name)) = read::fenced_source(view, id)? else { return Ok(()) };
        let mirror = read::account_mirror(&*self.node.directory().local_view(), &account)?;
        let is_temporary = mirror.is_some_and(|mirror| mirror.role != MirrorRole::Fenced)
            && read::is_in_account_mirror(view, id)?;
        if is_temporary {
            return Ok(());
        }
        let message = format!(
            "bucket {name} is fenced and outdated, because another site takes its writes: use that \
             site; here it {}",
            rejection::FROZEN_UNTIL_THAWED
        );
        let error = Error::new(ErrorKind::Conflict, Subject::Container, message);
        Err(error.with_cause(model::ErrorCause::Frozen).into())
    }

    /// Rejects a user's change of an account's properties if this site only has a copy of the account. Quotas are
    /// exempt, because each site has its own.
    pub(crate) fn check_copy_properties(
        &self,
        account: &AccountName,
        changes: &state::PropertyChanges,
    ) -> Result<(), RequestError> {
        let view = self.node.directory().local_view();
        let mirror = read::account_mirror(&*view, account)?;
        // A site *follows* if it is the replica, or a fenced former source.
        if !mirror.is_some_and(|mirror| mirror.role.follows()) {
            return Ok(());
        }
        let is_quota =
            |key: &String| Quota::ACCOUNT_PROPERTIES.iter().any(|it| it.eq_ignore_ascii_case(key));
        let has_only_quotas =
            !changes.clear && changes.set.keys().chain(&changes.remove).all(is_quota);
        let mirror_user = site_user(account)?.to_string();
        // The mirror itself may change the copy, and so may a caller that is no user.
        if has_only_quotas || self.sender.writer().user().is_none_or(|user| user == mirror_user) {
            return Ok(());
        }
        Err(conflict(format!(
            "this site has only a copy of account {account}: change its properties at the source"
        )))
    }

    /// As [`Self::check_may_change_role`], for a bucket's replication rule. An account's admin may still verify the
    /// replica, or resume the rule without discarding anything.
    pub(crate) async fn check_may_change_rule(
        &self,
        id: &ContainerId,
        action: &Action,
        highest_right: Right,
    ) -> Result<(), RequestError> {
        // The actions that do not return early need an operator if the bucket is in an account mirror. Starting a rule
        // with the mirror's remote needs one in any case.
        let joins_account_mirror = match action {
            Action::Start(rule) => account_remote(&rule.remote).is_some(),
            Action::Stop(_) => false,
            Action::Resume(resume) if resume.discard => false,
            Action::Resume(_) | Action::Verify(_) | Action::VerifyData(_) => return Ok(()),
        };
        self.check_may_change_role(id, joins_account_mirror, highest_right).await
    }

    /// Rejects a remote that neither the directory nor the settings of a gateway give to the account.
    pub(crate) async fn check_may_use_remote(
        &self,
        account: &AccountName,
        name: &str,
    ) -> Result<(), RequestError> {
        let directory = self.node.directory();
        self.catch_up(directory).await?;
        let sites = read::sites(&*directory.local_view(), Some(AccountNumber::of(account)));
        let is_stored = sites?.remotes.iter().any(|it| it.name == name);
        if !is_stored && self.node.reports.remotes.rule_out(name, account)? {
            return Err(Error::invalid(format!(
                "there is no remote {name} for account {account}: an operator adds it with \
                 `cairn remote add {name} URL --key-file FILE -a {account}`"
            ))
            .into());
        }
        Ok(())
    }

    /// Whether the account has a mirror, in any role.
    pub(crate) fn is_mirrored(&self, account: &AccountName) -> Result<bool, RequestError> {
        let view = self.node.directory().local_view();
        Ok(read::account_mirror(&*view, account)?.is_some())
    }

    /// Rejects clearing the listing of a mirrored account. The mirror would conclude that all buckets were deleted.
    pub(crate) async fn check_may_flush(&self, account: &AccountName) -> Result<(), RequestError> {
        let directory = self.node.directory();
        self.catch_up(directory).await?;
        if self.is_mirrored(account)? {
            return Err(conflict(format!(
                "account {account} has a mirror, which needs the list of its buckets: first run \
                 `cairn replication stop --all -a {account}`"
            )));
        }
        Ok(())
    }

    /// Rejects a new bucket in an account whose writes are stopped. Reads this node's copy of the directory, which may
    /// lag.
    pub(crate) fn check_takes_buckets(&self, account: &AccountName) -> Result<(), RequestError> {
        let view = self.node.directory().local_view();
        let mirror = read::account_mirror(&*view, account)?;
        if mirror.is_some_and(|mirror| mirror.role.stops_writes()) {
            return Err(rejection::account_fenced(account).into());
        }
        Ok(())
    }

    /// Rejects a client's new bucket at the replica's site: its objects would never reach the source.
    pub(crate) fn check_not_replica(&self, account: &AccountName) -> Result<(), RequestError> {
        let view = self.node.directory().local_view();
        let mirror = read::account_mirror(&*view, account)?;
        if mirror.is_some_and(|mirror| mirror.role == MirrorRole::Replica) {
            return Err(conflict(format!(
                "account {account} is a read-only replica at this site: create the bucket at its source"
            )));
        }
        Ok(())
    }

    /// The settings that a replica has received from its source, if any.
    async fn source_settings(
        &self,
        id: &ContainerId,
    ) -> Result<Option<SourceSettings>, RequestError> {
        let view = self.node.partition_for_container(id)?.linearizable_view().await?;
        let received = read::bucket_site(&*view, id)?.source;
        let replica = read::replica(&*view, id)?;
        if received.is_some() {
            return Ok(received);
        }
        let Some(replica) = replica.filter(|replica| is_site_user(&replica.user)) else {
            return Ok(None);
        };
        // A replica in an account mirror that has received nothing yet, such as a former source. Its present
        // configurations stand in for those of its source.
        let record = ContainerSettings {
            properties: Default::default(),
            policy: None,
            quota: None,
            is_frozen: false,
        };
        Ok(Some(SourceSettings {
            bucket: replica.container,
            documents: restricting_documents(&*view, id)?,
            is_public: false,
            container: Some(record),
        }))
    }

    /// Rejects a configuration that would make a replica more open than its source, or that its mirror would undo.
    pub(crate) async fn check_replica_document(
        &self,
        id: &ContainerId,
        name: &ContainerName,
        kind: DocumentKind,
        stored: Option<&[u8]>,
    ) -> Result<(), RequestError> {
        match self.source_settings(id).await? {
            Some(source) if !mirror::permits(name, &source, kind, stored) => {
                Err(follows_source(name))
            }
            _ => Ok(()),
        }
    }

    /// Rejects a storage policy that gives a replica less redundancy than it has now, and than its source has.
    pub(crate) async fn check_replica_policy(
        &self,
        id: &ContainerId,
        new: Option<&PolicyName>,
    ) -> Result<(), RequestError> {
        let view = self.node.partition_for_container(id)?.linearizable_view().await?;
        if !read::container_role(&*view, id)?.replica {
            return Ok(());
        }
        let container = read::show_container(&*view, id)?;
        let source = read::bucket_site(&*view, id)?.source.and_then(|source| source.container);
        let (map, goals) = self.node.registry.map_and_goals()?;
        let weakens = |old: Option<&PolicyName>| {
            let resolve = |name: Option<&PolicyName>| name.map(|name| goals.resolve(name).clone());
            map.is_needlessly_weaker(resolve(new).as_ref(), resolve(old).as_ref())
        };
        // A site may return from a stronger policy of its own to that of its source.
        let is_that_of_source = source.is_some_and(|source| source.policy.as_ref() == new);
        if weakens(container.policy.as_ref()) && !is_that_of_source {
            return Err(protects_less(&container.name, "storage policy"));
        }
        Ok(())
    }

    /// Rejects a default retention that protects a replica less than its present one.
    pub(crate) async fn check_replica_lock(
        &self,
        id: &ContainerId,
        new: ContainerLock,
    ) -> Result<(), RequestError> {
        let view = self.node.partition_for_container(id)?.linearizable_view().await?;
        if !read::container_role(&*view, id)?.replica {
            return Ok(());
        }
        let container = read::show_container(&*view, id)?;
        let Some(old) = container.lock.and_then(|lock| lock.default) else { return Ok(()) };
        let is_as_strong = new.default.is_some_and(|new| {
            new.period.seconds() >= old.period.seconds()
                && (new.mode == old.mode || new.mode == LockMode::Compliance)
        });
        if is_as_strong { Ok(()) } else { Err(protects_less(&container.name, "default retention")) }
    }

    /// As [`Self::check_replica_document`], for a change of the bucket's properties.
    pub(crate) async fn check_replica_properties(
        &self,
        id: &ContainerId,
        name: &ContainerName,
        changes: &state::PropertyChanges,
    ) -> Result<(), RequestError> {
        if changes.is_empty() {
            return Ok(());
        }
        let Some(source) = self.source_settings(id).await? else { return Ok(()) };
        let publishes = mirror::is_public_in_swift(&changes.set) && !source.is_public;
        // Only an account mirror sends the settings of the container's record, and it would overwrite the change.
        let is_in_account_mirror = source.container.is_some();
        if publishes || is_in_account_mirror { Err(follows_source(name)) } else { Ok(()) }
    }
}

/// Those configurations of a container that can restrict requests, such as its bucket policy.
pub(super) fn restricting_documents(
    view: &dyn kvstore::Read,
    id: &ContainerId,
) -> Result<mirror::StoredConfigs, state::Failure> {
    let mut stored = mirror::StoredConfigs::new();
    for kind in mirror::RESTRICTING {
        if let Some((_, bytes)) = read::bucket_configuration(view, id, kind)? {
            stored.insert(kind, bytes);
        }
    }
    Ok(stored)
}

fn follows_source(name: &ContainerName) -> RequestError {
    conflict(format!(
        "bucket {name} is a replica, and follows its source in this setting: change the source, \
         or only add restrictions here"
    ))
}

fn protects_less(name: &ContainerName, setting: &str) -> RequestError {
    conflict(format!(
        "bucket {name} is a replica, and this {setting} would protect its objects less: change the \
         source, or choose a stronger one"
    ))
}
