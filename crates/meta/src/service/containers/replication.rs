//! The `Replication` service: the rules, queues and jobs of sources.

use crate::{
    consensus::partition::RequestError,
    node::foreign::{Freshness, PartitionRead, PartitionView},
    service::{Services, parse_container},
};
use model::{
    ChangesQuery, ContainerId, Error, ErrorKind, JobId, ReplicationStatus, ReplicationStep,
    Subject, WorkerId,
};
use proto::v1::{self, list_replications_request::Kind};
use state::{Command, RecordReplication, SetReplication, read};
use std::collections::BTreeMap;

/// Maximum containers per response.
const MAX_PAGE: usize = 1000;

/// With sets, the records of this many buckets must fit in one excerpt.
const BUCKETS_PER_READ: usize = 64;

impl Services {
    fn source_message(&self, mut status: ReplicationStatus) -> v1::ReplicationStatus {
        status.worker_paused = self.is_paused(WorkerId::Replication);
        status.into()
    }

    pub(crate) async fn show_replication(
        &self,
        message: v1::ShowReplicationRequest,
    ) -> Result<v1::Replications, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        let view = partition.linearizable_view().await?;
        read::show_container(&*view, &id)?;
        let source = read::replication(&*view, &id, partition.time(self.node.now()))?;
        let replica = read::replica(&*view, &id)?;
        Ok(v1::Replications {
            sources: Vec::from_iter(source.map(|status| self.source_message(status))),
            replicas: Vec::from_iter(replica.map(Into::into)),
            next: None,
        })
    }

    pub(crate) async fn list_replications(
        &self,
        message: v1::ListReplicationsRequest,
    ) -> Result<v1::Replications, RequestError> {
        let after = message.after.as_deref().map(ContainerId::try_from).transpose()?;
        let kind = message.kind();
        let due_only = kind == Kind::Due;
        // Confirm leadership: a node that is cut off would never show new jobs.
        drop(self.node.directory().linearizable_view().await?);
        if due_only && self.is_paused(WorkerId::Replication) {
            return Ok(v1::Replications::default());
        }
        let limit = if self.node.has_sets() { BUCKETS_PER_READ } else { MAX_PAGE };
        let read_after = |after| match kind {
            Kind::Replicas => PartitionRead::Replicas { after, limit },
            _ => PartitionRead::Replications { after, due_only, limit },
        };
        let reads = [read_after(after)];
        let freshness = if due_only { Freshness::Local } else { Freshness::Confirmed };
        let partitions: Vec<PartitionView> = if due_only {
            // A silent set could grant no lease, and must not stop the jobs of the others.
            self.node.read_each(&reads, freshness).await.into_iter().flatten().collect()
        } else {
            self.node.read_all(&reads, freshness).await?
        };
        let (mut sources, mut replicas) = (BTreeMap::new(), BTreeMap::new());
        for mut partition in partitions {
            let mut after = after;
            let mut ids = Vec::new();
            loop {
                let count_if_full = ids.len() + limit;
                if kind == Kind::Replicas {
                    for status in read::replicas(&*partition.view, after, limit)? {
                        let id = ContainerId::of(&status.account, &status.container);
                        ids.push(id);
                        replicas.insert(id, status);
                    }
                } else {
                    let page = read::replications(
                        &*partition.view,
                        after,
                        partition.time,
                        due_only,
                        limit,
                    );
                    for status in page? {
                        let id = ContainerId::of(&status.account, &status.container);
                        ids.push(id);
                        sources.insert(id, status);
                    }
                }
                if ids.len() < count_if_full || ids.len() >= MAX_PAGE {
                    break;
                }
                after = ids.last().copied();
                let reads = [read_after(after)];
                partition = self.node.read_partition(partition.id, &reads, freshness).await?;
            }
        }
        Ok(v1::Replications {
            next: sources.keys().chain(replicas.keys()).nth(MAX_PAGE - 1).map(|id| id.0.to_vec()),
            sources: sources
                .into_values()
                .take(MAX_PAGE)
                .map(|it| self.source_message(it))
                .collect(),
            replicas: replicas.into_values().take(MAX_PAGE).map(Into::into).collect(),
        })
    }

    pub(crate) async fn set_replication(
        &self,
        message: v1::SetReplicationRequest,
        highest_right: model::Right,
    ) -> Result<v1::StepResponse, RequestError> {
        let action = message.action.ok_or_else(|| Error::invalid("the action is missing"))?;
        let (account, _, id) = parse_container(&message.account, &message.container)?;
        self.check_may_change_rule(&id, &action, highest_right).await?;
        // A gateway has checked the remote itself, and an operator can still add it.
        if let v1::set_replication_request::Action::Start(rule) = &action
            && highest_right < model::Right::Cluster
        {
            self.check_may_use_remote(&account, &rule.remote).await?;
        }
        let (partition, container) = self.existing_container(&id).await?;
        let incarnation = container.incarnation;
        let command = match action {
            v1::set_replication_request::Action::VerifyData(_) => {
                Command::VerifyData { container: id, incarnation }
            }
            action => {
                let action = action.into();
                Command::SetReplication(SetReplication { container: id, incarnation, action })
            }
        };
        self.propose_steps(partition, message.request_id, command, None).await
    }

    pub(crate) async fn list_changes(
        &self,
        message: v1::ListChangesRequest,
    ) -> Result<v1::ListChangesResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let after = message.after_name.map(|name| name.parse()).transpose()?;
        let query = ChangesQuery {
            holder: message.holder.as_deref().map(JobId::try_from).transpose()?,
            failed: message.failed,
            after: after.map(|name| (message.after_since, name)),
            limit: message.limit,
        };
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        if query.holder.is_some() {
            // No change that follows a pause is sent.
            self.check_not_paused(WorkerId::Replication)?;
        }
        let changes = read::changes(&*view, &id, &query)?;
        Ok(v1::ListChangesResponse { changes: changes.into_iter().map(Into::into).collect() })
    }

    pub(crate) async fn record_replication(
        &self,
        message: v1::RecordReplicationRequest,
    ) -> Result<v1::ReplicationStatus, RequestError> {
        let (_, name, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        let step: ReplicationStep =
            message.step.ok_or_else(|| Error::invalid("the step is missing"))?.try_into()?;
        // A running job records `Connected` every second, and ends when that is refused.
        let continues_job = matches!(
            step,
            ReplicationStep::Take { .. }
                | ReplicationStep::Renew { .. }
                | ReplicationStep::Connected { .. }
        );
        if continues_job {
            self.check_not_paused(WorkerId::Replication)?;
        }
        let command = Command::RecordReplication(RecordReplication {
            container: id,
            holder: JobId::try_from(&message.holder[..])?,
            step,
        });
        self.propose(partition, &message.request_id, command).await?;
        let view = partition.linearizable_view().await?;
        let status = read::replication(&*view, &id, partition.time(self.node.now()))?;
        status.map(Into::into).ok_or_else(|| {
            let message = format!("the replication of bucket {name} was stopped");
            Error::new(ErrorKind::Conflict, Subject::Container, message).into()
        })
    }

    pub(crate) async fn show_replication_state(
        &self,
        message: v1::ShowReplicationStateRequest,
    ) -> Result<v1::ShowReplicationStateResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        let state = read::replication_state(&*view, &id, &message.object.parse()?)?;
        Ok(v1::ShowReplicationStateResponse { state: state.map(|state| state as u32) })
    }
}
