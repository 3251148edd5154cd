//! The background jobs that gateways share: lifecycle passes and event deliveries.

use crate::{
    Client, Error,
    management::replication::Replications,
    rpc::metadata::{CallRoute, MetadataRpc},
};
use boxed::boxed;
use model::{
    AccountName, ContainerName, Event, EventId, EventPage, Job, JobId, JobKind, JobStep,
    ReplicationStatus,
};
use proto::v1::{self, list_replications_request::Kind};
use std::sync::Arc;

/// The job API, from [`Client::jobs`]. All calls except [`Jobs::of`] are for gateways and operators.
#[derive(Clone)]
pub struct Jobs {
    #[doc(hidden)]
    pub metadata: Arc<MetadataRpc>,
}

impl Client {
    /// Returns the API for lifecycle passes and event deliveries.
    pub fn jobs(&self) -> Jobs {
        Jobs { metadata: self.inner.metadata.clone() }
    }
}

impl Jobs {
    /// Returns up to 1,000 jobs, the longest overdue first. The call is cheap, but its result may be slightly
    /// stale.
    #[boxed]
    pub async fn due(&self, limit: u32) -> Result<Vec<Job>, Error> {
        self.list_due(v1::DocumentKind::Unspecified, limit).await
    }

    /// For gateways: like [`Self::due`], but jobs of other kinds do not crowd out these. That can cost a scan of all jobs.
    #[doc(hidden)]
    #[boxed]
    pub async fn due_of_kind(&self, kind: JobKind, limit: u32) -> Result<Vec<Job>, Error> {
        let only = match kind {
            JobKind::Lifecycle => v1::DocumentKind::Lifecycle,
            JobKind::Notifications => v1::DocumentKind::Notifications,
        };
        self.list_due(only, limit).await
    }

    async fn list_due(&self, only: v1::DocumentKind, limit: u32) -> Result<Vec<Job>, Error> {
        let request = v1::DueJobsRequest { limit, only: only.into() };
        let jobs = self.metadata.due_jobs(request);
        Ok(jobs.await?.try_into()?)
    }

    /// For gateways: returns the sources whose replication jobs are due, the longest overdue first. The result may be
    /// slightly stale.
    #[doc(hidden)]
    #[boxed]
    pub async fn due_replications(&self) -> Result<Vec<ReplicationStatus>, Error> {
        let mut due = Replications::list(&self.metadata, &[Kind::Due]).await?.sources;
        due.sort_by_key(|status| status.due);
        Ok(due)
    }

    /// Returns the page of jobs that follows `after`, the last job of the previous page. An empty page marks the end.
    #[boxed]
    pub async fn page(&self, after: Option<&Job>) -> Result<Vec<Job>, Error> {
        let request = v1::ListJobsRequest { after: after.cloned().map(Into::into) };
        let jobs = self.metadata.list_jobs(request);
        Ok(jobs.await?.try_into()?)
    }

    /// Returns the jobs of a container.
    #[boxed]
    pub async fn of(
        &self,
        account: &AccountName,
        container: &ContainerName,
    ) -> Result<Vec<Job>, Error> {
        let route = CallRoute::container(account, container);
        let request =
            v1::ShowJobsRequest { account: account.to_string(), container: container.to_string() };
        let jobs = self.metadata.show_jobs(route, request);
        Ok(jobs.await?.try_into()?)
    }

    /// Records a step of a job on behalf of `holder`, the worker that leases the job. `job` is the state that the
    /// caller last saw, and must still be current. Returns the new state, for the next step.
    ///
    /// # Errors
    /// [`Error::Conflict`] if the job is not due, another step was recorded first, or its bucket configuration changed.
    #[doc(hidden)]
    #[boxed]
    pub async fn record(&self, job: &Job, holder: JobId, step: JobStep) -> Result<Job, Error> {
        let request = v1::RecordJobRequest {
            request_id: self.metadata.request_id(),
            job: Some(job.clone().into()),
            holder: holder.0.to_vec(),
            step: Some(step.into()),
        };
        let route = CallRoute::container(&job.account, &job.container);
        let job = self.metadata.record_job(route, request);
        Ok(job.await?.try_into()?)
    }

    /// Returns a container's oldest undelivered events, at most 1,000.
    #[doc(hidden)]
    #[boxed]
    pub async fn events(
        &self,
        account: &AccountName,
        container: &ContainerName,
        limit: u32,
    ) -> Result<Vec<Event>, Error> {
        let page = self.event_page(account, container, None, limit).await?;
        Ok(page.events.into_iter().map(|(event, _)| event).collect())
    }

    /// For gateways: like [`Self::events`], for those that are later than `after`, and with the state of the queue.
    #[doc(hidden)]
    #[boxed]
    pub async fn event_page(
        &self,
        account: &AccountName,
        container: &ContainerName,
        after: Option<EventId>,
        limit: u32,
    ) -> Result<EventPage, Error> {
        let request = v1::ListEventsRequest {
            account: account.to_string(),
            container: container.to_string(),
            limit,
            after: after.map(v1::EventId::from),
        };
        let route = CallRoute::container(account, container);
        let page = self.metadata.list_events(route, request);
        let page = page.await?;
        let mut events = Vec::new();
        for mut event in page.events {
            let alias = event.alias.take();
            events.push((Event::try_from(event)?, alias));
        }
        let mut former_rules = Vec::new();
        for rules in page.former_rules {
            former_rules.push((EventId::try_from(rules.last.unwrap_or_default())?, rules.document));
        }
        Ok(EventPage {
            events,
            former_rules,
            is_dead: page.is_dead,
            must_cut: page.must_cut,
            is_selective: page.is_selective,
        })
    }

    /// Removes the events up to and including `through`, an ID from [`Jobs::events`]. Idempotent.
    #[doc(hidden)]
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
            events: Vec::new(),
        };
        let route = CallRoute::container(account, container);
        self.metadata.events_done(route, request).await
    }

    /// Removes up to 1,000 events from any place in the queue. Idempotent. Needs [`EventPage::is_selective`].
    #[doc(hidden)]
    #[boxed]
    pub async fn remove_events(
        &self,
        account: &AccountName,
        container: &ContainerName,
        events: Vec<EventId>,
    ) -> Result<(), Error> {
        let request = v1::EventsDoneRequest {
            request_id: self.metadata.request_id(),
            account: account.to_string(),
            container: container.to_string(),
            through: None,
            events: events.into_iter().map(v1::EventId::from).collect(),
        };
        let route = CallRoute::container(account, container);
        self.metadata.events_done(route, request).await
    }
}
