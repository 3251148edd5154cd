//! Calls that go through all of a container or an account, a bounded step with each call.

use super::{
    Services, container_of, mismatched,
    purge::{cursor_from, cursor_to},
    read_failed,
};
use crate::partition::{Partition, Refusal};
use model::{ContainerId, Frozen, JobId, RequestId};
use proto::v1::{self, set_frozen_request as frozen};
use state::{Answer, Command, Flush, FlushUnlocked, MAX_REMOVED, SetFrozen, read::Recount};

impl Services {
    pub(super) async fn flush_container(
        &self,
        message: v1::FlushContainerRequest,
    ) -> Result<v1::FlushResponse, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let flush = Flush {
            container,
            incarnation: message.incarnation,
            limit: MAX_REMOVED,
            delete_grace: self.grace(),
        };
        let after = message.after.map(cursor_from).transpose()?;
        let after = after.and_then(|cursor| Some((cursor.object, cursor.version?)));
        let found = state::read::find_container(&*partition.read().await?, &container);
        let command = match found.map_err(read_failed)?.is_some_and(|found| found.lock.is_some()) {
            true => Command::FlushUnlocked(FlushUnlocked { flush, after }),
            false => Command::Flush(flush),
        };
        flushed(self.propose(partition, &message.request_id, command).await?)
    }

    pub(super) async fn refresh_container(
        &self,
        message: v1::RefreshContainerRequest,
    ) -> Result<v1::RefreshContainerResponse, Refusal> {
        let (account, container, id) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&id)?;
        if message.recount {
            self.recount(partition, &message.request_id, &id).await?;
        }
        let command = Command::RefreshContainer { account, container };
        match self.propose(partition, &message.request_id, command).await? {
            Answer::ContainerRefreshed { exists } => {
                // The account is right when the answer goes out.
                self.0.deliver_outbox(partition.id()).await;
                Ok(v1::RefreshContainerResponse { exists })
            }
            other => Err(mismatched(other)),
        }
    }

    /// Counts what a container holds, and puts its counters right if they are not.
    async fn recount(
        &self,
        partition: &Partition,
        request_id: &[u8],
        id: &ContainerId,
    ) -> Result<(), Refusal> {
        let view = partition.read().await?;
        let mut recount = Recount::default();
        while !recount.step(&*view, id).map_err(read_failed)? {
            tokio::task::yield_now().await;
        }
        let Some(correction) = recount.correction(&*view, id).map_err(read_failed)? else {
            return Ok(());
        };
        tracing::warn!(container = %id, ?correction, "the counters of a container are put right");
        let request_id = blake3::hash(request_id);
        let request_id = &request_id.as_bytes()[..RequestId::LEN];
        self.propose(partition, request_id, Command::CorrectCounters(correction)).await?;
        Ok(())
    }

    pub(crate) async fn set_frozen(
        &self,
        message: v1::SetFrozenRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, container) = container_of(&message.account, &message.container)?;
        let partition = self.0.of_container(&container)?;
        let frozen = match message.frozen {
            None | Some(frozen::Frozen::Forever(false)) => Frozen::No,
            Some(frozen::Frozen::Forever(true)) => Frozen::Forever,
            Some(frozen::Frozen::Lease(lease)) => Frozen::Lease {
                job: JobId::try_from(&lease.job[..])?,
                until: partition.time(self.0.now()).saturating_add(lease.lasts),
            },
        };
        let job = message.job.map(|job| JobId::try_from(&job[..])).transpose()?;
        let command = Command::SetFrozen(SetFrozen { container, frozen, job });
        self.propose(partition, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }

    pub(super) async fn refresh_account(
        &self,
        message: v1::AccountStepRequest,
    ) -> Result<v1::StepResponse, Refusal> {
        let account = message.account.parse()?;
        let partition = self.0.of_account(&account)?;
        let command = Command::RefreshAccount { account };
        match self.propose(partition, &message.request_id, command).await? {
            Answer::AccountRefreshed { complete } => Ok(v1::StepResponse { complete }),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn flush_account(
        &self,
        message: v1::AccountStepRequest,
    ) -> Result<v1::StepResponse, Refusal> {
        let account = message.account.parse()?;
        let partition = self.0.of_account(&account)?;
        let command = Command::FlushAccount { account };
        match self.propose(partition, &message.request_id, command).await? {
            Answer::AccountFlushed { complete } => Ok(v1::StepResponse { complete }),
            other => Err(mismatched(other)),
        }
    }
}

/// The answer of one step of emptying a container.
pub(super) fn flushed(answer: Answer) -> Result<v1::FlushResponse, Refusal> {
    match answer {
        Answer::Flushed { versions, markers, complete } => {
            Ok(v1::FlushResponse { versions, markers, complete, next: None })
        }
        Answer::Purged { versions, markers, next } => {
            let complete = next.is_none();
            Ok(v1::FlushResponse { versions, markers, complete, next: next.map(cursor_to) })
        }
        other => Err(mismatched(other)),
    }
}
