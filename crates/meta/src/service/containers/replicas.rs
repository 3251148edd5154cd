//! The `Replicas` service: makes a bucket a replica or promotes it, manages the *session* in which a source writes to
//! its replica, and looks up version details and aliases. `objects::sync` has a session's writes of objects.
//!
//! A *replica* here is a read-only bucket that receives the objects of a source bucket, and *promoting* it makes it
//! writable. A *drill* is a promotion for a test, during which the source goes on. An *alias* is the id that a version
//! had in the store from which it was imported.

use crate::{
    consensus::partition::{Partition, RequestError},
    service::{Services, auth::properties::require, parse_container, unexpected_result},
};
use model::{
    Container, ContainerId, DetailsQuery, Error, Frozen, JobId, MAX_DETAILS, ReplicaAction, Right,
    UploadId, Version,
    sites::{BucketChange, Contents, is_site_user},
};
use proto::{
    convert::{peer_from, versioning_from},
    v1::{self, update_session_request::Update},
};
use state::{Command, CommandResponse, SetReplica, read};

/// Validates a reference to a session.
pub(crate) fn parse_session(message: &v1::SessionRef) -> Result<(ContainerId, JobId), Error> {
    let (_, _, id) = parse_container(&message.account, &message.container)?;
    Ok((id, JobId::try_from(&message.id[..])?))
}

fn replica_command(container: &Container, action: ReplicaAction) -> Command {
    let incarnation = container.incarnation;
    Command::SetReplica(SetReplica { container: container.id, incarnation, action })
}

impl Services {
    pub(crate) async fn accept_replica(
        &self,
        message: v1::AcceptReplicaRequest,
        highest_right: Right,
    ) -> Result<v1::StepResponse, RequestError> {
        let (account, name, id) = parse_container(&message.account, &message.container)?;
        let (partition, container) = self.existing_container(&id).await?;
        if container.frozen == Frozen::Forever {
            require(Right::Cluster, highest_right, "thawing a frozen bucket")?;
        }
        let user = message.user.parse()?;
        // A site user is the user as whom another cluster mirrors a whole account.
        self.check_may_change_role(&id, is_site_user(&user), highest_right).await?;
        self.check_has_own_role(&account, &name).await?;
        // The bucket's unsent changes were saved elsewhere, so it may become a replica although it loses them.
        if message.saved && !message.discard {
            let accept = BucketChange::Accept { user, contents: Contents::Saved };
            return self.change_bucket_site(id, message.request_id, None, accept).await;
        }
        let accept = ReplicaAction::Accept { user, discard: message.discard };
        self.propose_steps(partition, message.request_id, replica_command(&container, accept), None)
            .await
    }

    pub(crate) async fn promote_replica(
        &self,
        message: v1::PromoteReplicaRequest,
        highest_right: Right,
    ) -> Result<v1::StepResponse, RequestError> {
        let (account, name, id) = parse_container(&message.account, &message.container)?;
        self.check_may_change_role(&id, false, highest_right).await?;
        self.check_has_own_role(&account, &name).await?;
        if message.drill {
            let promote = BucketChange::Promote { is_drill: true };
            return self.change_bucket_site(id, message.request_id, None, promote).await;
        }
        let (partition, container) = self.existing_container(&id).await?;
        let promote = replica_command(&container, ReplicaAction::Promote);
        self.propose_steps(partition, message.request_id, promote, None).await
    }

    pub(crate) async fn open_session(
        &self,
        message: v1::OpenSessionRequest,
    ) -> Result<v1::OpenSessionResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let open = ReplicaAction::Open {
            source: peer_from(message.source)?,
            discard: message.discard,
            versioning: versioning_from(message.versioning)?,
            lock: message.lock.map(TryInto::try_into).transpose()?,
        };
        let (partition, container) = self.existing_container(&id).await?;
        match self
            .propose(partition, &message.request_id, replica_command(&container, open))
            .await?
        {
            CommandResponse::Session { session, identity } => Ok(v1::OpenSessionResponse {
                session: session.0.to_vec(),
                identity: Some(identity.into()),
            }),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn show_session(
        &self,
        message: v1::SessionRef,
    ) -> Result<v1::ReplicaStatus, RequestError> {
        let (id, session) = parse_session(&message)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let mut status = read::replica_session(&*view, &id, session)?;
        status.leader = self.node.process_id;
        Ok(status.into())
    }

    pub(crate) async fn record_data_check(
        &self,
        message: v1::RecordDataCheckRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let holder = JobId::try_from(&message.holder[..])?;
        let check = message.check.unwrap_or_default().into();
        let partition = self.node.partition_for_container(&container)?;
        let command = Command::RecordDataCheck { container, holder, check };
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn update_session(
        &self,
        message: v1::UpdateSessionRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (id, session) = parse_session(&message.session.unwrap_or_default())?;
        let action = match message.update.ok_or_else(|| Error::invalid("the update is missing"))? {
            Update::Progress(m) => ReplicaAction::Progress {
                session,
                complete_up_to: m.complete_up_to,
                checkpoint: m.checkpoint,
            },
            Update::AbortUpload(m) => ReplicaAction::AbortUpload {
                session,
                object: m.object.parse()?,
                upload: UploadId::try_from(&m.upload[..])?,
            },
        };
        let (partition, container) = self.existing_container(&id).await?;
        self.propose(partition, &message.request_id, replica_command(&container, action)).await?;
        Ok(v1::Empty {})
    }

    /// Parses the `job` of a multipart upload, which is the id of a snapshot job or of a replication session. Session
    /// ids can be guessed, so a caller that is no daemon must name the container's snapshot job.
    pub(crate) async fn upload_job(
        partition: &Partition,
        id: &ContainerId,
        job: Option<&[u8]>,
        is_daemon: bool,
    ) -> Result<Option<JobId>, RequestError> {
        let job = job.map(JobId::try_from).transpose()?;
        if !is_daemon && let Some(job) = job {
            let view = partition.linearizable_view().await?;
            read::show_snapshot_target(&*view, id, &job)?;
        }
        Ok(job)
    }

    pub(crate) async fn list_version_details(
        &self,
        message: v1::ListVersionDetailsRequest,
    ) -> Result<v1::DetailsPage, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let query = DetailsQuery::try_from(message.query.unwrap_or_default())?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        self.check_not_replaced(&*view, &id)?;
        Ok(read::version_details(&*view, &id, &query)?.into())
    }

    pub(crate) async fn look_up_aliases(
        &self,
        message: v1::LookUpAliasesRequest,
    ) -> Result<v1::LookUpAliasesResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let mut items = message.items;
        if items.len() > MAX_DETAILS {
            let why = format!("a request can look up at most {MAX_DETAILS} aliases");
            return Err(Error::invalid(why).into());
        }
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        for item in &mut items {
            let name = item.object.parse()?;
            if let Some(version) = item.version.map(Version) {
                item.alias = read::alias(&*view, &id, &name, version)?;
            } else if let Some(alias) = &item.alias {
                let found = read::resolve_alias(&*view, &id, &name, alias)?;
                item.version = found.map(|version| version.0);
            }
        }
        Ok(v1::LookUpAliasesResponse { items })
    }
}
