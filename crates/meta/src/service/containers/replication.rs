//! The `Replication` service, for buckets that are the source of a replication: their rules, their queues of changes,
//! and the jobs that send those changes.

use crate::{
    consensus::partition::RequestError,
    node::foreign::{Freshness, PartitionRead, PartitionView},
    service::{Services, parse_container},
};
use model::{
    ChangesQuery, ContainerId, Error, ErrorKind, JobId, ReplicationStatus, ReplicationStep,
    Subject, Worker,
};
use proto::v1::{self, list_replications_request::Kind};
use state::{Command, RecordReplication, SetReplication, read};
use std::collections::BTreeMap;

/// Maximum containers per response.
const MAX_PAGE: usize = 1000;

/// Buckets per read in a cluster with replica sets. Their records must fit in one response from another set.
const BUCKETS_PER_READ: usize = 64;

impl Services {
    fn source_message(&self, mut status: ReplicationStatus) -> v1::ReplicationStatus {
        status.worker_paused = self.is_paused(Worker::Replication);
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
        // Confirm leadership: a node that is cut off would never show new jobs.
        drop(self.node.directory().linearizable_view().await?);
        match message.kind() {
            Kind::Replicas => self.list_replicas(after).await,
            Kind::Due if self.is_paused(Worker::Replication) => Ok(v1::Replications::default()),
            kind => self.list_sources(after, kind == Kind::Due).await,
        }
    }

    async fn list_replicas(
        &self,
        after: Option<ContainerId>,
    ) -> Result<v1::Replications, RequestError> {
        let request = |after, limit| PartitionRead::Replicas { after, limit };
        let read_page = |partition: &PartitionView, after, limit| {
            let page = read::replicas(&*partition.view, after, limit)?;
            Ok(page
                .into_iter()
                .map(|it| (ContainerId::of(&it.account, &it.container), it))
                .collect())
        };
        let (replicas, next) =
            self.merge_partitions(after, Freshness::Confirmed, request, read_page).await?;
        let replicas = replicas.into_iter().map(Into::into).collect();
        Ok(v1::Replications { replicas, next, sources: Vec::new() })
    }

    async fn list_sources(
        &self,
        after: Option<ContainerId>,
        due_only: bool,
    ) -> Result<v1::Replications, RequestError> {
        let freshness = if due_only { Freshness::Local } else { Freshness::Confirmed };
        let request = |after, limit| PartitionRead::Replications { after, due_only, limit };
        let read_page = |partition: &PartitionView, after, limit| {
            let page =
                read::replications(&*partition.view, after, partition.time, due_only, limit)?;
            Ok(page
                .into_iter()
                .map(|it| (ContainerId::of(&it.account, &it.container), it))
                .collect())
        };
        let (sources, next) = self.merge_partitions(after, freshness, request, read_page).await?;
        let sources = sources.into_iter().map(|it| self.source_message(it)).collect();
        Ok(v1::Replications { sources, next, replicas: Vec::new() })
    }

    /// Lists one record per container across all partitions, in the order of container ids. Returns a page, and the id
    /// after which the next page begins.
    ///
    /// `request` names the records to fetch if a partition is on another replica set, and `read_page` reads them from
    /// the partition's view. Both take the id to start after, and a limit.
    async fn merge_partitions<T>(
        &self,
        after: Option<ContainerId>,
        freshness: Freshness,
        request: impl Fn(Option<ContainerId>, usize) -> PartitionRead,
        read_page: impl Fn(
            &PartitionView,
            Option<ContainerId>,
            usize,
        ) -> Result<Vec<(ContainerId, T)>, state::Failure>,
    ) -> Result<(Vec<T>, Option<Vec<u8>>), RequestError> {
        let limit = if self.node.has_sets() { BUCKETS_PER_READ } else { MAX_PAGE };
        let reads = [request(after, limit)];
        let partitions = match freshness {
            // This is the poll for due jobs. Skip the partitions that do not respond: they could grant no lease, and
            // must not stop the jobs of the others.
            Freshness::Local => {
                self.node.read_each(&reads, freshness).await.into_iter().flatten().collect()
            }
            _ => self.node.read_all(&reads, freshness).await?,
        };
        let mut merged = BTreeMap::new();
        // The whole page may come from one partition, so read up to a page from each.
        for mut partition in partitions {
            let mut position = after;
            let mut count = 0;
            loop {
                let page = read_page(&partition, position, limit)?;
                count += page.len();
                let is_exhausted = page.len() < limit;
                position = page.last().map(|(id, _)| *id);
                merged.extend(page);
                if is_exhausted || count >= MAX_PAGE {
                    break;
                }
                let reads = [request(position, limit)];
                partition = self.node.read_partition(partition.id, &reads, freshness).await?;
            }
        }
        let next = merged.keys().nth(MAX_PAGE - 1).map(|id| id.0.to_vec());
        Ok((merged.into_values().take(MAX_PAGE).collect(), next))
    }

    pub(crate) async fn set_replication(
        &self,
        message: v1::SetReplicationRequest,
        highest_right: model::Right,
    ) -> Result<v1::StepResponse, RequestError> {
        let action = message.action.ok_or_else(|| Error::invalid("the action is missing"))?;
        let (account, _, id) = parse_container(&message.account, &message.container)?;
        self.check_may_change_rule(&id, &action, highest_right).await?;
        // Callers with `Right::Cluster` skip this check: a gateway has checked the remote itself, and an operator can
        // add the remote later.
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
            // The caller is a job that would send these changes, and nothing is sent while replication is paused.
            self.check_not_paused(Worker::Replication)?;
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
            self.check_not_paused(Worker::Replication)?;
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
