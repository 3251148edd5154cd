//! The replication of containers: rules, queues and jobs at a source, and accepting and promoting a replica.

use crate::{
    Client, Error,
    rpc::{container_handle::ContainerHandle, context::ClientContext, metadata::MetadataRpc},
};
use boxed::boxed;
use futures::TryStreamExt;
use model::{
    AccountName, Change, ChangesQuery, ContainerEntry, ContainerName, ErrorKind, JobId, ObjectName,
    ReplicaRefusal, ReplicaStatus, ReplicationRule, ReplicationState, ReplicationStatus,
    ReplicationStep, Subject, UserName,
};
use proto::{
    convert::replication_state_from,
    v1::{
        self,
        list_replications_request::Kind,
        set_replication_request::{Action, Resume},
    },
};
use std::sync::Arc;

/// Maximum number of an account's containers whose status is read concurrently.
const MAX_CONCURRENT_READS: usize = 16;

/// Sends a request about a handle's container, with these further fields.
macro_rules! replication_call {
    ($handle:expr, $method:ident, $request:ident { $($fields:tt)* }) => {{
        let (metadata, route) = (&$handle.metadata, $handle.route());
        let (account, container) = ($handle.account.to_string(), $handle.container.to_string());
        let request = proto::v1::$request { account, container, $($fields)* };
        metadata.$method(route, request).await
    }};
}
pub(crate) use replication_call;

/// The replication API of one container, from [`Client::replication`]. Changes need the role `admin`.
#[derive(Clone)]
pub struct Replication {
    pub(crate) client: Arc<ClientContext>,
    pub(crate) handle: ContainerHandle,
}

/// The containers that take part in replication.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Replications {
    /// The containers with a rule.
    pub sources: Vec<ReplicationStatus>,
    /// The replicas.
    pub replicas: Vec<ReplicaStatus>,
}

impl Replications {
    /// Adds the containers of a response, and returns where the listing resumes.
    fn add(&mut self, page: v1::Replications) -> Result<Option<Vec<u8>>, Error> {
        for source in page.sources {
            self.sources.push(source.try_into()?);
        }
        for replica in page.replicas {
            self.replicas.push(replica.try_into()?);
        }
        Ok(page.next)
    }

    /// Lists the cluster's containers of these kinds, by account and name.
    #[doc(hidden)]
    #[boxed]
    pub async fn list(metadata: &Arc<MetadataRpc>, kinds: &[Kind]) -> Result<Self, Error> {
        let mut all = Self::default();
        for &kind in kinds {
            let mut after = None;
            loop {
                let request = v1::ListReplicationsRequest { kind: kind.into(), after };
                let page = metadata.list_replications(request);
                after = all.add(page.await?)?;
                if after.is_none() {
                    break;
                }
            }
        }
        all.sources.sort_by(|a, b| (&a.account, &a.container).cmp(&(&b.account, &b.container)));
        all.replicas.sort_by(|a, b| (&a.account, &a.container).cmp(&(&b.account, &b.container)));
        Ok(all)
    }
}

impl Client {
    /// Returns the replication API of a container. Sends no request.
    pub fn replication(&self, account: &AccountName, container: &ContainerName) -> Replication {
        Replication { client: self.inner.clone(), handle: self.handle(account, container) }
    }

    /// Lists the sources and replicas of an account, or for an operator those of the cluster, by account and name.
    ///
    /// An account costs one request for each container, and those that a policy denies are left out. The cluster's list
    /// has no rule documents, and no names that differed.
    #[boxed]
    pub async fn list_replications(
        &self,
        account: Option<&AccountName>,
    ) -> Result<Replications, Error> {
        let Some(account) = account else {
            return Replications::list(&self.inner.metadata, &[Kind::Sources, Kind::Replicas])
                .await;
        };
        let show = |entry: ContainerEntry| async move {
            match self.replication(account, &entry.name).show().await {
                Err(error) if matches!(error.kind(), ErrorKind::Denied | ErrorKind::NotFound) => {
                    Ok(Replications::default())
                }
                shown => shown,
            }
        };
        let containers = self.list_containers(account).entries();
        let mut shown = containers.map_ok(show).try_buffered(MAX_CONCURRENT_READS);
        let mut all = Replications::default();
        while let Some(Replications { sources, replicas }) = shown.try_next().await? {
            all.sources.extend(sources);
            all.replicas.extend(replicas);
        }
        Ok(all)
    }
}

impl Replication {
    /// Returns the state of the container's replication, if it has a rule.
    #[boxed]
    pub async fn status(&self) -> Result<Option<ReplicationStatus>, Error> {
        Ok(self.show().await?.sources.pop())
    }

    /// Returns the container's state as a replica, if it is one.
    #[boxed]
    pub async fn replica(&self) -> Result<Option<ReplicaStatus>, Error> {
        Ok(self.show().await?.replicas.pop())
    }

    /// Sets the rule. A gateway then connects to the target; a later [status](Self::status) has the outcome.
    #[boxed]
    pub async fn start(&self, rule: ReplicationRule) -> Result<ReplicationStatus, Error> {
        self.set_and_show(Action::Start(rule.into())).await
    }

    /// Removes the rule and the queue, if there are any. The target keeps its objects.
    #[boxed]
    pub async fn stop(&self) -> Result<(), Error> {
        self.set(Action::Stop(v1::Empty {})).await
    }

    /// Requests a comparison with the target. Its result will be in [`ReplicationStatus::compared`].
    #[boxed]
    pub async fn verify(&self) -> Result<ReplicationStatus, Error> {
        self.set_and_show(Action::Verify(v1::Empty {})).await
    }

    /// Like [`Self::verify`], and reads the data of every compared version on both sides.
    #[boxed]
    pub async fn verify_data(&self) -> Result<ReplicationStatus, Error> {
        self.set_and_show(Action::VerifyData(v1::Empty {})).await
    }

    /// Ends a pause, and has a gateway try again now. `discard` permits removing data that only the target has.
    #[boxed]
    pub async fn resume(&self, discard: bool) -> Result<ReplicationStatus, Error> {
        self.set_and_show(Action::Resume(Resume { discard })).await
    }

    /// Returns a page of the queued or the failed names, the oldest change first.
    #[boxed]
    pub async fn changes(&self, query: &ChangesQuery) -> Result<Vec<Change>, Error> {
        let page = replication_call!(
            self.handle,
            list_changes,
            ListChangesRequest {
                holder: query.holder.map(|holder| holder.0.to_vec()),
                failed: query.failed,
                after_name: query.after.as_ref().map(|(_, name)| name.to_string()),
                after_since: query.after.as_ref().map_or(0, |(since, _)| *since),
                limit: query.limit,
            }
        )?;
        page.changes.into_iter().map(|change| Ok(change.try_into()?)).collect()
    }

    /// Makes the container a replica, which only a mirror or an import with a key of `user` writes. Removes its rule, and
    /// thaws it, which only operators may do.
    ///
    /// # Errors
    /// [`Error::Conflict`] unless the container is empty, a replica, or the source of a mirror with nothing unsent. With
    /// `discard` any container is accepted, and loses the objects that its source does not have.
    #[boxed]
    pub async fn accept(&self, user: &UserName, discard: bool) -> Result<ReplicaStatus, Error> {
        loop {
            let (request_id, user) = (self.handle.metadata.request_id(), user.to_string());
            let step = replication_call!(
                self.handle,
                accept_replica,
                AcceptReplicaRequest { request_id, user, discard, saved: false }
            )?;
            if step.complete {
                return self.existing_replica().await;
            }
        }
    }

    /// Makes a replica writable, and returns its last state. Needs no contact with the source.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the container is not a replica.
    #[boxed]
    pub async fn promote(&self) -> Result<ReplicaStatus, Error> {
        self.promote_as(false).await
    }

    pub(crate) async fn promote_as(&self, drill: bool) -> Result<ReplicaStatus, Error> {
        let status = self.existing_replica().await?;
        loop {
            let request_id = self.handle.metadata.request_id();
            let step = replication_call!(
                self.handle,
                promote_replica,
                PromoteReplicaRequest { request_id, drill }
            )?;
            if step.complete {
                return Ok(status);
            }
        }
    }

    /// For gateways: records a step of the job, and returns the state afterwards.
    ///
    /// # Errors
    /// [`Error::Conflict`] if `holder` does not have the lease, or cannot get it.
    #[doc(hidden)]
    #[boxed]
    pub async fn record(
        &self,
        holder: JobId,
        step: ReplicationStep,
    ) -> Result<ReplicationStatus, Error> {
        let (request_id, holder) = (self.handle.metadata.request_id(), holder.0.to_vec());
        replication_call!(
            self.handle,
            record_replication,
            RecordReplicationRequest { request_id, holder, step: Some(step.into()) }
        )
    }

    /// For gateways: returns the state of an object in a source or a replica.
    #[doc(hidden)]
    #[boxed]
    pub async fn state_of(&self, object: &ObjectName) -> Result<Option<ReplicationState>, Error> {
        let response = replication_call!(
            self.handle,
            show_replication_state,
            ShowReplicationStateRequest { object: object.to_string() }
        )?;
        Ok(response.state.map(replication_state_from).transpose()?)
    }

    async fn show(&self) -> Result<Replications, Error> {
        let mut shown = Replications::default();
        shown.add(replication_call!(self.handle, show_replication, ShowReplicationRequest {})?)?;
        Ok(shown)
    }

    async fn existing_replica(&self) -> Result<ReplicaStatus, Error> {
        let not_replica = || ReplicaRefusal::NotReplica.error(&self.handle.container).into();
        self.replica().await?.ok_or_else(not_replica)
    }

    async fn set(&self, action: Action) -> Result<(), Error> {
        loop {
            let (request_id, action) = (self.handle.metadata.request_id(), Some(action.clone()));
            let step = replication_call!(
                self.handle,
                set_replication,
                SetReplicationRequest { request_id, action }
            )?;
            if step.complete {
                return Ok(());
            }
        }
    }

    async fn set_and_show(&self, action: Action) -> Result<ReplicationStatus, Error> {
        self.set(action).await?;
        self.status().await?.ok_or_else(|| {
            let message =
                format!("the replication of bucket {} was stopped", self.handle.container);
            model::Error::new(ErrorKind::Conflict, Subject::Container, message).into()
        })
    }
}
