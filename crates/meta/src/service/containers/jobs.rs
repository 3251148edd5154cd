//! Handlers for the background jobs of buckets, such as lifecycle passes and the delivery of event notifications.
//! Gateways poll for due jobs, take a lease on one, and record its progress here.

use crate::{
    consensus::partition::RequestError,
    node::{
        foreign::{Freshness, PartitionRead, PartitionView},
        worker_state::event_backlogs,
    },
    service::{Services, parse_container, unexpected_result},
};
use model::{Error, ErrorKind, EventId, Job, JobId, JobKind, JobStep, PartitionId, Subject};
use proto::v1;
use state::{Command, CommandResponse, ExpectedJob, LogTime, RecordJob, read};
use std::collections::BTreeMap;

/// Maximum jobs per response. A job has two names and a cursor of at most 4 KiB, so a page fits in one read of a
/// partition on another replica set.
const MAX_PAGE: usize = 1000;

/// Whether a due job is offered to a caller that wants jobs of the kind `only`, or of any kind. `partition` must have
/// been read with [`PartitionRead::Recovery`].
fn is_listed(job: &Job, only: Option<JobKind>, partition: &PartitionView) -> bool {
    only.is_none_or(|kind| job.kind == kind) && !is_deferred(job, partition)
}

/// Lifecycle rules delete data, so they wait while the metadata may be outdated by a restore, or the clock may be
/// wrong.
fn is_deferred(job: &Job, partition: &PartitionView) -> bool {
    job.kind == JobKind::Lifecycle
        && (is_recovering(partition) || is_due_by_jump(job, partition.clock_jump()))
}

/// An unreadable record counts as a recovery, so that nothing is deleted.
fn is_recovering(partition: &PartitionView) -> bool {
    let Ok(last) = read::recovery(&*partition.view) else { return true };
    last.is_some_and(|recovery| recovery.finished.is_none())
}

/// Whether a job's due time is before `jump`, the possibly wrong time to which the clock has jumped ahead. That
/// includes a job that was running, because its due time is the end of its lease.
fn is_due_by_jump(job: &Job, jump: Option<u64>) -> bool {
    job.due.zip(jump).is_some_and(|(due, jump)| due < jump)
}

/// Keeps a page of jobs: the oldest of each account, then the second oldest of each, and so on.
fn truncate_fairly(jobs: &mut Vec<Job>) {
    jobs.sort_by_key(|job| job.due);
    let mut counts = BTreeMap::<_, usize>::new();
    let mut ranked = Vec::new();
    for job in jobs.drain(..) {
        let count = counts.entry(job.account.clone()).or_default();
        *count += 1;
        ranked.push((*count, job));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    jobs.extend(ranked.into_iter().take(MAX_PAGE).map(|(_, job)| job));
}

impl Services {
    pub(crate) async fn show_jobs(
        &self,
        message: v1::ShowJobsRequest,
    ) -> Result<v1::Jobs, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let view = self.node.partition_for_container(&id)?.linearizable_view().await?;
        Ok(read::jobs_of(&*view, &id)?.into())
    }

    /// Idle gateways poll this constantly, so it costs only one seek in each partition, and no write.
    pub(crate) async fn due_jobs(
        &self,
        message: v1::DueJobsRequest,
    ) -> Result<v1::Jobs, RequestError> {
        // Confirm leadership: a node that is cut off would never show new jobs.
        drop(self.node.directory().linearizable_view().await?);
        let limit = MAX_PAGE.min(message.limit as usize);
        let only = match message.only() {
            v1::DocumentKind::Lifecycle => Some(JobKind::Lifecycle),
            v1::DocumentKind::Notifications => Some(JobKind::Notifications),
            _ => None,
        };
        // For each partition, a log time before which no job is due.
        let first_due = self.node.first_due.lock().clone();
        let reads =
            [PartitionRead::DueJobs { from: first_due.clone(), limit }, PartitionRead::Recovery];
        let mut jobs = Vec::new();
        let mut may_hide_jobs = false;
        let mut responding = Vec::new();
        // Skip the partitions that do not respond. They could grant no lease, and must not stop the jobs of the others.
        for partition in self.node.read_each(&reads, Freshness::Local).await.into_iter().flatten() {
            responding.push(partition.id);
            let from = LogTime::from_micros(first_due.get(&partition.id).copied().unwrap_or(0));
            let (due, next_from) = read::due_jobs(&*partition.view, from, partition.time, limit)?;
            self.node.first_due.lock().insert(partition.id, next_from.as_micros());
            let is_listed = |job: &Job| is_listed(job, only, &partition);
            // In a full page, jobs that are not listed may have displaced jobs that would be.
            may_hide_jobs |= due.len() == limit && !due.iter().all(is_listed);
            jobs.extend(due.into_iter().filter(is_listed));
            jobs.sort_by_key(|job| job.due);
            jobs.truncate(limit);
        }
        // The caller cannot ask for more than `MAX_PAGE` jobs, so a full page is shared fairly among the accounts. The
        // scan that does this also finds displaced jobs.
        if jobs.len() == MAX_PAGE || may_hide_jobs {
            jobs = self.due_jobs_of_all_accounts(responding, only).await?;
            jobs.truncate(limit);
        }
        Ok(jobs.into())
    }

    /// A page of due jobs with a share for each account, the oldest first. Reads all jobs: they have no index by account.
    async fn due_jobs_of_all_accounts(
        &self,
        partitions: Vec<PartitionId>,
        only: Option<JobKind>,
    ) -> Result<Vec<Job>, RequestError> {
        let mut jobs = Vec::new();
        for id in partitions {
            let mut after = None;
            loop {
                let reads =
                    [PartitionRead::Jobs { after, limit: MAX_PAGE }, PartitionRead::Recovery];
                let partition = self.node.read_partition(id, &reads, Freshness::Local).await?;
                let mut page = read::jobs(&*partition.view, after, MAX_PAGE)?;
                let Some(last) = page.last() else { break };
                after = Some(last.place());
                page.retain(|job| {
                    job.due.is_some_and(|due| due <= partition.time.as_micros())
                        && is_listed(job, only, &partition)
                });
                jobs.extend(page);
                truncate_fairly(&mut jobs);
                tokio::task::yield_now().await;
            }
        }
        jobs.sort_by_key(|job| job.due);
        Ok(jobs)
    }

    pub(crate) async fn list_jobs(
        &self,
        message: v1::ListJobsRequest,
    ) -> Result<v1::Jobs, RequestError> {
        let after = message.after.map(Job::try_from).transpose()?.map(|job| job.place());
        drop(self.node.directory().linearizable_view().await?);
        let reads = [PartitionRead::Jobs { after, limit: MAX_PAGE }];
        let mut jobs = Vec::new();
        for partition in self.node.read_all(&reads, Freshness::Confirmed).await? {
            jobs.extend(read::jobs(&*partition.view, after, MAX_PAGE)?);
            jobs.sort_by_cached_key(Job::place);
            jobs.truncate(MAX_PAGE);
        }
        Ok(jobs.into())
    }

    pub(crate) async fn record_job(
        &self,
        message: v1::RecordJobRequest,
    ) -> Result<v1::Job, RequestError> {
        let (Some(job), Some(step)) = (message.job, message.step) else {
            return Err(Error::invalid("the job or its step is missing").into());
        };
        let job = Job::try_from(job)?;
        let holder = JobId::try_from(&message.holder[..])?;
        let (container, kind) = job.place();
        let partition = self.node.partition_for_container(&container)?;
        if kind == JobKind::Lifecycle && is_due_by_jump(&job, partition.clock_jump(self.node.now()))
        {
            let why = "the clock has jumped ahead, so lifecycle rules wait for 15 minutes";
            return Err(Error::new(ErrorKind::Conflict, Subject::Request, why).into());
        }
        let step = JobStep::from(step);
        let asks_for_lease = matches!(step, JobStep::Hold { lease: 1.., .. });
        if asks_for_lease {
            self.check_not_paused(kind.into())?;
        }
        let record = RecordJob { container, kind, expected: ExpectedJob::from(&job), holder, step };
        let command = Command::RecordJob(Box::new(record));
        match self.propose(partition, &message.request_id, command).await? {
            CommandResponse::Job(job) => Ok((*job).into()),
            other => Err(unexpected_result(other)),
        }
    }

    pub(crate) async fn list_events(
        &self,
        message: v1::ListEventsRequest,
    ) -> Result<v1::ListEventsResponse, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let partition = self.node.partition_for_container(&id)?;
        let view = partition.linearizable_view().await?;
        let now = partition.time(self.node.now());
        let mut page = v1::ListEventsResponse {
            is_selective: partition.feature_level() >= model::level::EVENT_BACKLOG,
            ..Default::default()
        };
        if let Some(queue) = read::event_queue(&*view, &id)? {
            let limit = self.node.workers.event_backlogs.limit(&id);
            page.must_cut = limit.is_some_and(|limit| limit.must_cut(&queue, now));
            page.is_dead = event_backlogs::is_dead(&queue, now);
        }
        let after = message.after.map(EventId::try_from).transpose()?;
        for event in read::events_after(&*view, &id, after, message.limit as usize)? {
            let alias = read::event_alias(&*view, &id, event.id)?;
            page.events.push(v1::Event { alias, ..event.into() });
        }
        if after.is_none() {
            for (last, document) in read::former_rules(&*view, &id)? {
                page.former_rules.push(v1::FormerRules { last: Some(last.into()), document });
            }
        }
        Ok(page)
    }

    pub(crate) async fn events_done(
        &self,
        message: v1::EventsDoneRequest,
    ) -> Result<v1::Empty, RequestError> {
        let (_, _, id) = parse_container(&message.account, &message.container)?;
        let command = match message.through {
            Some(through) => Command::EventsDone { container: id, through: through.try_into()? },
            None => {
                let events = message.events.into_iter().map(EventId::try_from);
                Command::RemoveEvents { container: id, events: events.collect::<Result<_, _>>()? }
            }
        };
        self.propose(self.node.partition_for_container(&id)?, &message.request_id, command).await?;
        Ok(v1::Empty {})
    }
}
