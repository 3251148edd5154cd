//! Lifecycle passes and deliveries of events: the jobs that gateways share.

use crate::{
    Client, Error,
    level::EVENTS,
    metadata::{DIRECTORY, Metadata, Route, ask},
};
use boxed::boxed;
use model::{AccountName, ContainerId, ContainerName, Event, EventId, Job, JobId, JobStep};
use proto::v1::{self, buckets_client::BucketsClient};
use std::sync::Arc;

/// The calls about jobs. All but [`Jobs::of`] are for gateways and operators. From [`Client::jobs`].
#[derive(Clone)]
pub struct Jobs {
    metadata: Arc<Metadata>,
}

impl Client {
    /// Lifecycle passes and deliveries of events.
    pub fn jobs(&self) -> Jobs {
        Jobs { metadata: self.inner.metadata.clone() }
    }
}

fn route_of(account: &AccountName, container: &ContainerName) -> Route {
    Route::Slot(ContainerId::of(account, container).slot())
}

impl Jobs {
    /// The jobs that have been due longest, 1,000 at most. It is one cheap call whose answer may be a
    /// little behind; [`Jobs::record`] decides.
    #[boxed]
    pub async fn due(&self, limit: u32) -> Result<Vec<Job>, Error> {
        let request = v1::DueJobsRequest { limit };
        let jobs = ask!(self.metadata, DIRECTORY, Read, BucketsClient::due_jobs, request, EVENTS);
        Ok(jobs.await?.try_into()?)
    }

    /// A page of all jobs, behind the last one of the page before. An empty page is the end.
    #[boxed]
    pub async fn page(&self, after: Option<&Job>) -> Result<Vec<Job>, Error> {
        let request = v1::ListJobsRequest { after: after.cloned().map(Into::into) };
        let jobs = ask!(self.metadata, DIRECTORY, Read, BucketsClient::list_jobs, request, EVENTS);
        Ok(jobs.await?.try_into()?)
    }

    /// The jobs of a container.
    #[boxed]
    pub async fn of(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Vec<Job>, Error> {
        let route = route_of(account, container);
        let request =
            v1::ShowJobsRequest { account: account.to_string(), container: container.to_string() };
        let jobs = ask!(self.metadata, route, Read, BucketsClient::show_jobs, request, EVENTS);
        Ok(jobs.await?.try_into()?)
    }

    /// Records a step of a job as it was last seen, and returns the job for the next step.
    ///
    /// # Errors
    /// [`Error::Conflict`] if it is not due, another step came first, or its document changed.
    #[boxed]
    pub async fn record(&self, job: &Job, holder: JobId, step: JobStep) -> Result<Job, Error> {
        let request = v1::RecordJobRequest {
            request_id: self.metadata.request_id(),
            job: Some(job.clone().into()),
            holder: holder.0.to_vec(),
            step: Some(step.into()),
        };
        let route = route_of(&job.account, &job.container);
        let job = ask!(self.metadata, route, Write, BucketsClient::record_job, request, EVENTS);
        Ok(job.await?.try_into()?)
    }

    /// The oldest events of a container, 1,000 at most.
    #[boxed]
    pub async fn events(
        &self,
        account: &AccountName,
        container: &ContainerName,
        limit: u32,
    ) -> Result<Vec<Event>, Error> {
        let request = v1::ListEventsRequest {
            account: account.to_string(),
            container: container.to_string(),
            limit,
        };
        let route = route_of(account, container);
        let page = ask!(self.metadata, route, Read, BucketsClient::list_events, request, EVENTS);
        page.await?.events.into_iter().map(|event| Ok(event.try_into()?)).collect()
    }

    /// Removes the events up to and including one that [`Jobs::events`] gave. Safe to repeat.
    #[boxed]
    pub async fn events_done(
        &self,
        account: &AccountName,
        container: &ContainerName,
        through: EventId,
    ) -> Result<(), Error> {
        let request = v1::EventsDoneRequest {
            request_id: self.metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            through: Some(through.into()),
        };
        let route = route_of(account, container);
        ask!(self.metadata, route, Write, BucketsClient::events_done, request, EVENTS).await?;
        Ok(())
    }
}
