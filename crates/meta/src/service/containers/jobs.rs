//! Jobs that gateways share, and the events that they deliver.

use super::{Services, container_of, mismatched, read_failed};
use crate::partition::Refusal;
use model::{Error, Job, JobId};
use proto::v1;
use state::{Answer, Command, RecordJob, SeenJob, read};

/// Most jobs of one answer.
const MAX_PAGE: usize = 1000;

impl Services {
    pub(super) async fn show_jobs(
        &self,
        message: v1::ShowJobsRequest,
    ) -> Result<v1::Jobs, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let view = self.0.of_container(&id)?.read().await?;
        Ok(read::jobs_of(&*view, &id).map_err(read_failed)?.into())
    }

    /// Idle gateways ask all the time, so it costs one seek in each replica here, and no write.
    pub(super) async fn due_jobs(&self, message: v1::DueJobsRequest) -> Result<v1::Jobs, Refusal> {
        // A node that is cut off would hide new jobs for good.
        drop(self.0.directory().read().await?);
        let (limit, mut jobs) = (MAX_PAGE.min(message.limit as usize), Vec::new());
        for (id, partition) in &self.0.0.partitions {
            let from = self.0.0.first_due.lock().get(id).copied().unwrap_or(0);
            let now = partition.time(self.0.now());
            let (due, from) =
                read::due_jobs(&*partition.local(), from, now, limit).map_err(read_failed)?;
            self.0.0.first_due.lock().insert(*id, from);
            // After a restore, lifecycle rules would go by old knowledge.
            let waits =
                |job: &Job| job.kind == model::JobKind::Lifecycle && partition.recovery().is_some();
            jobs.extend(due.into_iter().filter(|job| !waits(job)));
            jobs.sort_by_key(|job| job.due);
            jobs.truncate(limit);
        }
        Ok(jobs.into())
    }

    pub(super) async fn list_jobs(
        &self,
        message: v1::ListJobsRequest,
    ) -> Result<v1::Jobs, Refusal> {
        let after = message.after.map(Job::try_from).transpose()?.map(|job| job.place());
        drop(self.0.directory().read().await?);
        let mut jobs = Vec::new();
        for partition in self.0.0.partitions.values() {
            jobs.extend(read::jobs(&*partition.local(), after, MAX_PAGE).map_err(read_failed)?);
            jobs.sort_by_cached_key(Job::place);
            jobs.truncate(MAX_PAGE);
        }
        Ok(jobs.into())
    }

    pub(super) async fn record_job(
        &self,
        message: v1::RecordJobRequest,
    ) -> Result<v1::Job, Refusal> {
        let (Some(job), Some(step)) = (message.job, message.step) else {
            return Err(Error::invalid("the job or its step is missing").into());
        };
        let (job, holder) = (Job::try_from(job)?, JobId::try_from(&message.holder[..])?);
        let (container, kind) = job.place();
        let record =
            RecordJob { container, kind, seen: SeenJob::from(&job), holder, step: step.into() };
        let command = Command::RecordJob(Box::new(record));
        match self.propose(self.0.of_container(&container)?, &message.request_id, command).await? {
            Answer::Job(job) => Ok((*job).into()),
            other => Err(mismatched(other)),
        }
    }

    pub(super) async fn list_events(
        &self,
        message: v1::ListEventsRequest,
    ) -> Result<v1::ListEventsResponse, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let view = self.0.of_container(&id)?.read().await?;
        let events = read::events(&*view, &id, message.limit as usize).map_err(read_failed)?;
        Ok(v1::ListEventsResponse { events: events.into_iter().map(Into::into).collect() })
    }

    pub(super) async fn events_done(
        &self,
        message: v1::EventsDoneRequest,
    ) -> Result<v1::Empty, Refusal> {
        let (_, _, id) = container_of(&message.account, &message.container)?;
        let through = message.through.ok_or_else(|| Error::invalid("the last event is missing"))?;
        let command = Command::EventsDone { container: id, through: through.try_into()? };
        self.propose(self.0.of_container(&id)?, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }
}
