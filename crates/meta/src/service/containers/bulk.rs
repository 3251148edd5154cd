//! Calls that process a whole container or account, one bounded step per call. To *flush* a container is to delete all
//! its objects.
//!
//! An account keeps a list of its containers with their counters. To *refresh* a container is to send its counters to
//! that list again, after a *recount* of its objects if the caller asks for one. Flushing an account clears the list.

use super::purge::{cursor_from_proto, cursor_to_proto};
use crate::{
    consensus::partition::{Partition, RequestError},
    node::worker_state::recounts::OpenRecount,
    service::{Services, parse_container, unexpected_result},
};
use model::{ContainerId, Frozen, JobId, RequestId};
use proto::v1::{self, set_frozen_request as frozen};
use state::{
    Command, CommandResponse, Flush, FlushUnlocked, MAX_REMOVED, SetFrozen, read::ContainerRecount,
};
use std::time::Duration;
use tokio::time::Instant;

/// How long a recount works before it responds. This is well below a second, after which a client would also ask the
/// other nodes. In tests, each call takes one step.
const RECOUNT_CALL_TIME: Duration = Duration::from_millis(if cfg!(test) { 0 } else { 500 });

impl Services {
    pub(crate) async fn flush_container(
        &self,
        message: v1::FlushContainerRequest,
    ) -> Result<v1::FlushResponse, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let flush = Flush {
            container,
            incarnation: message.incarnation,
            limit: MAX_REMOVED,
            delete_grace: self.delete_grace_micros(),
        };
        let after = message.after.map(cursor_from_proto).transpose()?;
        let after = after.and_then(|cursor| Some((cursor.object, cursor.version?)));
        let record =
            state::read::find_container(&*partition.linearizable_view().await?, &container);
        // Locked versions stay, so such a container is flushed with a cursor that continues after them.
        let has_object_lock = record?.is_some_and(|record| record.lock.is_some());
        let command = if has_object_lock {
            Command::FlushUnlocked(FlushUnlocked { flush, after })
        } else {
            Command::Flush(flush)
        };
        flush_response(self.propose(partition, &message.request_id, command).await?)
    }

    pub(crate) async fn refresh_container(
        &self,
        message: v1::RefreshContainerRequest,
    ) -> Result<v1::RefreshContainerResponse, RequestError> {
        let (account, container, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        if message.recount {
            let Some(recount) = self.recount(partition, &message, &id).await? else {
                return Ok(v1::RefreshContainerResponse { exists: true, is_counting: true });
            };
            self.correct_counters(partition, &message.request_id, &id, recount).await?;
        }
        let command = Command::RefreshContainer { account, container };
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::ContainerRefreshed { exists } => {
                // Update the account before responding.
                self.node.deliver_outbox(partition.id()).await;
                Ok(v1::RefreshContainerResponse { exists, is_counting: false })
            }
            other => Err(unexpected_result(other)),
        }
    }

    /// Begins or continues to count a container's objects and bytes. Returns the recount if it is complete.
    async fn recount(
        &self,
        partition: &Partition,
        message: &v1::RefreshContainerRequest,
        id: &ContainerId,
    ) -> Result<Option<OpenRecount>, RequestError> {
        let view = partition.linearizable_view().await?;
        let paused = &self.node.workers.recounts;
        let key = (*id, RequestId::try_from(&message.request_id[..])?);
        let mut recount = paused
            .resume(&key)
            .unwrap_or(OpenRecount { view, counted: ContainerRecount::default() });
        let began = Instant::now();
        while !recount.counted.step(&*recount.view, id)? {
            if message.in_steps && began.elapsed() >= RECOUNT_CALL_TIME {
                paused.pause(key, recount);
                return Ok(None);
            }
            tokio::task::yield_now().await;
        }
        Ok(Some(recount))
    }

    /// Corrects a container's counters if they differ from a complete recount.
    async fn correct_counters(
        &self,
        partition: &Partition,
        request_id: &[u8],
        id: &ContainerId,
        OpenRecount { view, counted }: OpenRecount,
    ) -> Result<(), RequestError> {
        let Some(correction) = counted.correction(&*view, id)? else {
            return Ok(());
        };
        tracing::warn!(container = %id, objects = %correction.objects, bytes = %correction.bytes, "correcting the counters of a bucket");
        // The caller's own request id is needed for the refresh that follows, so this command gets a derived id.
        let request_id = blake3::hash(request_id);
        let request_id = &request_id.as_bytes()[..RequestId::LEN];
        self.propose(partition, request_id, Command::CorrectCounters(correction)).await?;
        Ok(())
    }

    pub(crate) async fn set_frozen(
        &self,
        message: v1::SetFrozenRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, container) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&container)?;
        let frozen = match message.frozen {
            None | Some(frozen::Frozen::Forever(false)) => Frozen::No,
            Some(frozen::Frozen::Forever(true)) => Frozen::Forever,
            Some(frozen::Frozen::Lease(lease)) => Frozen::Lease {
                job: JobId::try_from(&lease.job[..])?,
                until: partition.time(self.node.now()).as_micros().saturating_add(lease.lasts),
            },
        };
        let job = message.job.map(|job| JobId::try_from(&job[..])).transpose()?;
        let command = Command::SetFrozen(SetFrozen { container, frozen, job });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(crate) async fn refresh_account(
        &self,
        message: v1::AccountStepRequest,
    ) -> Result<v1::StepResponse, RequestError> {
        let account = message.account.parse()?;
        let partition = self.node.partition_for_account(&account)?;
        self.write_missing_record(partition, &account).await?;
        let command = Command::RefreshAccount { account };
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::AccountRefreshed { complete } => Ok(v1::StepResponse { complete }),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn flush_account(
        &self,
        message: v1::AccountStepRequest,
    ) -> Result<v1::StepResponse, RequestError> {
        let account = message.account.parse()?;
        let partition = self.node.partition_for_account(&account)?;
        self.check_may_flush(&account).await?;
        self.write_missing_record(partition, &account).await?;
        let command = Command::FlushAccount { account };
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::AccountFlushed { complete } => Ok(v1::StepResponse { complete }),
            other => Err(unexpected_result(other)),
        }
    }
}

/// The response to one step of emptying a container.
pub(crate) fn flush_response(reply: CommandResponse) -> Result<v1::FlushResponse, RequestError> {
    match reply {
        CommandResponse::Flushed { versions, markers, complete } => {
            Ok(v1::FlushResponse { versions, markers, complete, next: None })
        }
        CommandResponse::Purged { versions, markers, next } => {
            let complete = next.is_none();
            Ok(v1::FlushResponse { versions, markers, complete, next: next.map(cursor_to_proto) })
        }
        other => Err(unexpected_result(other)),
    }
}
