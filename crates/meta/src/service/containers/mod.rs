//! Handlers for containers. The submodules handle accounts, bucket names and configuration, jobs, replication, and
//! bulk operations.
//!
//! A container's *setter* is the user who has named a Swift archive for it: another container that receives its old
//! versions. A *mirror* copies an account to another cluster, or *site*, and a container is *fenced* if it takes no
//! writes because the other site does. A partition's *outbox* has the changes of containers that their accounts have
//! yet to learn.

mod account_deletion;
mod account_existence;
pub(crate) mod accounts;
mod bucket_names;
pub(crate) mod buckets;
pub(crate) mod bulk;
mod byte_quota;
mod events;
pub(crate) mod jobs;
mod key_creation;
mod listing;
mod private_defaults;
pub(crate) mod purge;
pub(crate) mod replicas;
pub(crate) mod replication;
pub(crate) mod snapshot;

use super::{
    Services,
    auth::{
        properties::{self, PropertyOwner},
        rights::Creator,
    },
    objects::archive::{Writer, changes_only_setter, check_setter_stays},
    parse_container, property_changes_from, unexpected_result,
};
use crate::consensus::partition::{Partition, RequestError};
use model::{
    AccountName, Container, ContainerId, ContainerName, PolicyName, RequestId, Right, UserName,
    Versioning,
};
use proto::{
    convert::{properties_from, rules_from, versioning_from},
    v1,
};
use s3::{archive, settings::mirror::NEW_REPLICA};
use state::{Command, CommandResponse, CreateContainer, Date, LockContainer, UpdateContainer};

/// Maximum commands that [`Services::propose_steps`] proposes per call. A `SyncObject` always completes within that
/// many, because each of its steps but the last removes at least one version.
const MAX_STEPS: u32 = state::MAX_REMOVED + 1;

/// The request id of the next step. It is derived, so that a retry gets the recorded results.
fn next_step_id(id: &[u8]) -> Vec<u8> {
    blake3::hash(id).as_bytes()[..RequestId::LEN].to_vec()
}

/// What a new container is for.
#[derive(Clone, Copy, PartialEq)]
enum Purpose {
    Ordinary,
    /// A mirror gives it the settings of its source.
    Replica,
    /// An import or a declaration decides on its public access.
    ConfiguredByCaller,
}

impl Services {
    /// Reads a container from the partition that this node must lead.
    pub(crate) async fn existing_container(
        &self,
        id: &ContainerId,
    ) -> Result<(&Partition, Container), RequestError> {
        let partition = self.node.partition_for_container(id)?;
        let view = partition.linearizable_view().await?;
        Ok((partition, state::read::show_container(&*view, id)?))
    }

    /// Repeats a command that responds with its progress, until it is complete, but at most [`MAX_STEPS`] times.
    pub(crate) async fn propose_steps(
        &self,
        partition: &Partition,
        mut request_id: Vec<u8>,
        command: Command,
        quota_account: Option<AccountName>,
    ) -> Result<v1::StepResponse, RequestError> {
        for _ in 0..MAX_STEPS {
            let command = command.clone();
            let account = quota_account.clone();
            match self.propose_write(partition, &request_id, command, account).await? {
                CommandResponse::Progress { complete: false } => {
                    request_id = next_step_id(&request_id)
                }
                CommandResponse::Progress { complete } => return Ok(v1::StepResponse { complete }),
                other => return Err(unexpected_result(other)),
            }
        }
        Ok(v1::StepResponse { complete: false })
    }

    /// The name of a policy, if the cluster has it.
    fn parse_known_policy(&self, name: &str) -> Result<PolicyName, RequestError> {
        let name: PolicyName = name.parse()?;
        let (map, goals) = self.node.registry.map_and_goals()?;
        goals.check_policy(&map, &name)?;
        Ok(name)
    }

    pub(crate) async fn create_container(
        &self,
        message: v1::CreateContainerRequest,
        creator: Option<Creator>,
    ) -> Result<v1::CreatedResponse, RequestError> {
        self.catch_up_with_policy(message.policy.as_deref()).await?;
        let request_id = message.request_id.clone();
        let without_private_defaults = message.without_private_defaults;
        let mut new = self.new_container(message)?;
        // A mirror asks for a replica with this property, which is not stored.
        let is_replica = new.properties.remove(NEW_REPLICA).is_some();
        if is_replica && creator.is_some() {
            let message = format!("the property {NEW_REPLICA} is reserved: choose another name");
            return Err(model::Error::invalid(message).into());
        }
        archive::record_setter(&mut new.properties, creator.as_ref().map(|it| &it.user));
        let account = new.account.clone();
        let name = new.container.clone();
        let purpose = if is_replica {
            Purpose::Replica
        } else if without_private_defaults {
            Purpose::ConfiguredByCaller
        } else {
            Purpose::Ordinary
        };
        let command = Command::CreateContainer(new);
        self.create(&account, &name, &request_id, command, purpose, creator).await
    }

    pub(crate) async fn lock_container(
        &self,
        message: v1::LockContainerRequest,
        creator: Option<Creator>,
    ) -> Result<v1::CreatedResponse, RequestError> {
        let v1::LockContainerRequest { request_id, account, container, lock, create } = message;
        let lock = lock.unwrap_or_default().try_into()?;
        let (owner, name, id) = parse_container(&account, &container)?;
        let command = match create {
            Some(v1::lock_container_request::Create { policy, versioning, quota, properties }) => {
                let versioning = versioning.or(Some(Versioning::Unlimited.number()));
                let message = v1::CreateContainerRequest {
                    request_id: Vec::new(),
                    account,
                    container,
                    policy,
                    versioning,
                    quota,
                    properties,
                    without_private_defaults: false,
                };
                let mut new = self.new_container(message)?;
                archive::record_setter(&mut new.properties, creator.as_ref().map(|it| &it.user));
                LockContainer::New(new, lock)
            }
            None => {
                self.check_replica_lock(&id, lock).await?;
                LockContainer::Existing(id, lock)
            }
        };
        let command = Command::LockContainer(command);
        self.create(&owner, &name, &request_id, command, Purpose::Ordinary, creator).await
    }

    fn new_container(
        &self,
        message: v1::CreateContainerRequest,
    ) -> Result<CreateContainer, RequestError> {
        let (account, container, _) = parse_container(&message.account, &message.container)?;
        let new = CreateContainer {
            account,
            container,
            policy: message.policy.map(|p| self.parse_known_policy(&p)).transpose()?,
            versioning: versioning_from(message.versioning.unwrap_or(1))?,
            quota: message.quota,
            properties: properties_from(message.properties)?,
        };
        Ok(new)
    }

    /// Proposes a command that may create a container, then reserves the container's S3 name and updates its account.
    async fn create(
        &self,
        account: &AccountName,
        name: &ContainerName,
        request_id: &[u8],
        command: Command,
        purpose: Purpose,
        creator: Option<Creator>,
    ) -> Result<v1::CreatedResponse, RequestError> {
        let is_replica = purpose == Purpose::Replica;
        let is_private = purpose == Purpose::Ordinary && self.has_private_buckets(account);
        let has_access_key = creator.as_ref().is_some_and(|creator| creator.has_access_key);
        if let Command::CreateContainer(new) | Command::LockContainer(LockContainer::New(new, _)) =
            &command
        {
            self.check_may_create(account, is_replica)?;
            if let Some(creator) = &creator {
                Box::pin(self.check_s3_name(account, name, creator)).await?;
            }
            if is_private {
                Box::pin(self.check_not_public(account, name, &new.properties)).await?;
            }
        }
        let partition = self.node.partition_for_container(&ContainerId::of(account, name))?;
        let reply = self.propose(partition, request_id, command).await?;
        let CommandResponse::Created { created } = reply else {
            return Err(unexpected_result(reply));
        };
        if created {
            let configure =
                self.configure_new_bucket(account, name, request_id, is_private, has_access_key);
            Box::pin(configure).await?;
            self.reserve_name(account, name).await;
        }
        // Read-your-writes: update the account's listing before responding.
        self.node.deliver_outbox(partition.id()).await;
        // The account's mirror may have stopped the writes at this site meanwhile, without seeing the new container. So
        // check again, and undo the creation if necessary.
        if created && self.is_mirrored(account)? {
            self.catch_up(self.node.directory()).await?;
            if let Err(refusal) = self.check_may_create(account, is_replica) {
                let delete = Command::DeleteContainer { container: ContainerId::of(account, name) };
                let request_id = self.new_request_id();
                // If the deletion fails, the container is fenced already, or a gateway will find and fence it.
                if let Err(error) = self.delete_in_steps(account, name, request_id, delete).await {
                    let error = model::Error::from(error);
                    tracing::warn!(%error, %account, %name, "a refused bucket stays; a gateway will fence it");
                }
                return Err(refusal);
            }
        }
        Ok(v1::CreatedResponse { created })
    }

    /// Rejects a new container at a site that takes no writes, except for the replica that a mirror creates.
    fn check_may_create(
        &self,
        account: &AccountName,
        is_replica: bool,
    ) -> Result<(), RequestError> {
        if !is_replica {
            self.check_not_replica(account)?;
        }
        self.check_takes_buckets(account)
    }

    pub(crate) async fn show_container(
        &self,
        message: v1::ContainerRequest,
        highest_right: Right,
    ) -> Result<v1::Container, RequestError> {
        let id = match &message.id[..] {
            [] => parse_container(&message.account, &message.container)?.2,
            id => ContainerId::try_from(id)?,
        };
        let view = self.lookup_view(self.node.partition_for_container(&id)?).await?;
        let record = state::read::show_container(&*view, &id);
        // An id does not reveal the account. A caller restricted to one account must not see the containers of
        // another, or learn whether they exist.
        let is_restricted = !message.id.is_empty() && !message.account.is_empty();
        let is_callers = |c: &Container| c.account.as_str() == message.account;
        if is_restricted && !record.as_ref().is_ok_and(is_callers) {
            return Err(transport::denied().into());
        }
        let mut record = record?;
        properties::hide_private(&mut record.properties, highest_right);
        let role = state::read::container_role(&*view, &id)?;
        let lost = state::read::lost_history(&*view, &id)?;
        let lost_history =
            lost.iter().map(|it| v1::Period { start: it.start, end: it.end }).collect();
        let history_since = state::read::status(&*view)?.dates_since;
        Ok(v1::Container {
            role: Some(role.into()),
            lost_history,
            history_since: history_since.map(Date::as_micros),
            ..record.into()
        })
    }

    pub(crate) async fn update_container(
        &self,
        message: v1::UpdateContainerRequest,
        highest_right: Right,
        setter: Option<UserName>,
        writer: Writer,
    ) -> Result<v1::Empty, RequestError> {
        let (_, name, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        self.catch_up_with_policy(message.policy.as_deref()).await?;
        let policy = match message.policy {
            None => None,
            // An empty name removes the container's own policy.
            Some(name) if name.is_empty() => Some(None),
            Some(name) => Some(Some(self.parse_known_policy(&name)?)),
        };
        let mut properties = property_changes_from(message.properties)?;
        if setter.is_some() && changes_only_setter(&properties) {
            let record = state::read::show_container(&*partition.linearizable_view().await?, &id);
            check_setter_stays(&properties, &record?.properties)?;
        }
        // A request to clear all properties removes only those that the caller may change.
        if PropertyOwner::Container.needs_narrowing(&properties, highest_right) {
            let record = state::read::show_container(&*partition.linearizable_view().await?, &id);
            // If the container is missing, the command below reports that.
            let present = record.map(|record| record.properties).unwrap_or_default();
            PropertyOwner::Container.narrow(&mut properties, present, highest_right);
        }
        archive::record_setter(&mut properties.set, setter.as_ref());
        // A user who sets an archive was just recorded as its setter. Ignore a removal of that record in this request.
        if properties.set.contains_key(archive::SETTER_KEY) && setter.is_some() {
            properties.remove.retain(|key| key != archive::SETTER_KEY);
        }
        self.check_replica_properties(&id, &name, &properties).await?;
        if let Some(policy) = &policy {
            self.check_replica_policy(&id, policy.as_ref()).await?;
        }
        let mut update = UpdateContainer {
            container: id,
            properties,
            policy,
            versioning: message.versioning.map(versioning_from).transpose()?,
            quota: message.quota.map(|bytes| (bytes != 0).then_some(bytes)),
        };
        byte_quota::change_both(partition, &mut update, writer).await?;
        self.propose(partition, &message.request_id, Command::UpdateContainer(update)).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn delete_container(
        &self,
        message: v1::DeleteContainerRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (account, name, id) = parse_container(&message.account, &message.container)?;
        self.delete_in_steps(
            &account,
            &name,
            message.request_id,
            Command::DeleteContainer { container: id },
        )
        .await
    }

    pub(crate) async fn delete_empty_container(
        &self,
        message: v1::DeleteEmptyContainerRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (account, name, id) = parse_container(&message.account, &message.container)?;
        let rules = rules_from(message.rules)?.unwrap_or_default();
        let command = Command::DeleteEmptyContainer { container: id, rules };
        self.delete_in_steps(&account, &name, message.request_id, command).await
    }

    async fn delete_in_steps(
        &self,
        account: &AccountName,
        name: &ContainerName,
        request_id: Vec<u8>,
        command: Command,
    ) -> Result<v1::Empty, RequestError> {
        let partition = self.node.partition_for_container(&ContainerId::of(account, name))?;
        partition.check_is_leader()?;
        self.check_events_delivered(partition, &command).await?;
        let reservation = self.own_reservation(account, name).await;
        let mut reply = self.propose(partition, &request_id, command.clone()).await?;
        // Each step removes a bounded number of delete markers. Its id is derived from the request's, so a retry gets
        // the recorded results, and does not delete a container that was created meanwhile.
        let mut step_id = request_id;
        while let CommandResponse::ContainerDeleted { complete: false } = reply {
            step_id = next_step_id(&step_id);
            reply = self.propose(partition, &step_id, command.clone()).await?;
        }
        if let Some(reservation) = reservation {
            self.release_name(name, reservation).await;
        }
        self.node.deliver_outbox(partition.id()).await;
        Ok(v1::Empty {})
    }
}
