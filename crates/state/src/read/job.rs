//! Jobs and their pending events.

use super::cursor::key_after;
use crate::{
    Failure, LogTime, MAX_EVENT_BATCH,
    kv::{
        self,
        containers::{
            event,
            job::{self, JobRecord},
        },
        partition::PartitionRecord,
    },
};
use kvstore::Read;
use model::{ContainerId, Event, EventId, Job, JobKind};

/// The state of a container's queue of events.
#[derive(Debug, Clone)]
pub struct EventQueue {
    /// The job that delivers the events.
    pub job: Job,
    /// The event that was added last.
    pub added: Option<EventId>,
    /// No event up to this one is queued.
    pub removed: Option<EventId>,
    /// Since when a webhook has accepted no event.
    pub failing_since: Option<LogTime>,
}

/// The queue of a container, if it has a notification configuration or queued events.
pub fn event_queue(view: &dyn Read, id: &ContainerId) -> Result<Option<EventQueue>, Failure> {
    let Some(record) = job::read(view, id, JobKind::Notifications)? else { return Ok(None) };
    let JobRecord { job, added, removed, failing_since } = record;
    Ok(Some(EventQueue { job, added, removed, failing_since }))
}

/// The earlier notification configurations of the queued events, the oldest first. Each has the last event that was queued
/// under it.
pub fn former_rules(view: &dyn Read, id: &ContainerId) -> Result<Vec<(EventId, Vec<u8>)>, Failure> {
    Ok(event::former_rules(view, id)?.0)
}

/// The jobs of a container.
pub fn jobs_of(view: &dyn Read, id: &ContainerId) -> Result<Vec<Job>, Failure> {
    let mut jobs = Vec::new();
    for kind in [JobKind::Lifecycle, JobKind::Notifications] {
        if let Some(record) = job::read(view, id, kind)? {
            jobs.push(record.job);
        }
    }
    Ok(jobs)
}

/// Up to `limit` jobs after `after`, ordered by container and kind.
pub fn jobs(
    view: &dyn Read,
    after: Option<(ContainerId, JobKind)>,
    limit: usize,
) -> Result<Vec<Job>, Failure> {
    let from = match after {
        Some((id, kind)) => key_after(job::key(&id, kind)),
        None => job::all(),
    };
    let mut jobs = Vec::new();
    for pair in kv::between(view, &from, &job::all()).take(limit) {
        let (key, value) = pair?;
        let record: JobRecord = kv::decode(&key, &value)?;
        jobs.push(record.job);
    }
    Ok(jobs)
}

/// The first jobs that are due between `from` and `now`. Also returns the `from` to use
/// with this view and all later ones, which lets the key-value store skip the tombstones of removed entries.
pub fn due_jobs(
    view: &dyn Read,
    from: LogTime,
    now: LogTime,
    limit: usize,
) -> Result<(Vec<Job>, LogTime), Failure> {
    if limit == 0 || now < from {
        return Ok((Vec::new(), from));
    }
    let mut jobs: Vec<Job> = Vec::new();
    for pair in kv::between(view, &job::due_at(from), &job::due_at(now)).take(limit) {
        let (index_key, _) = pair?;
        let key = job::indexed(&index_key)?;
        if let Some(record) = kv::get::<JobRecord>(view, key.as_bytes())? {
            jobs.push(record.job);
        }
    }
    let first_due = jobs.first().and_then(|job| job.due).map_or(now, LogTime::from_micros);
    // The next command can make a job due as early as the log time, which may be before `now`.
    let next_from = first_due.min(PartitionRecord::read(view)?.log_time);
    Ok((jobs, next_from))
}

/// The oldest events of a container: at most `limit`, and at most [`MAX_EVENT_BATCH`].
pub fn events(view: &dyn Read, id: &ContainerId, limit: usize) -> Result<Vec<Event>, Failure> {
    events_after(view, id, None, limit)
}

/// Like [`events`], for those that are later than `after`.
pub fn events_after(
    view: &dyn Read,
    id: &ContainerId,
    after: Option<EventId>,
    limit: usize,
) -> Result<Vec<Event>, Failure> {
    let Some(job) = job::read(view, id, JobKind::Notifications)? else { return Ok(Vec::new()) };
    let mut events = Vec::new();
    for pair in event::pending(view, id, job.removed.max(after)).take(limit.min(MAX_EVENT_BATCH)) {
        let (key, value) = pair?;
        let event::EventRecord { kind, time, object, version, size, etag, cause, .. } =
            kv::decode(&key, &value)?;
        events.push(Event {
            id: event::id(&key)?,
            kind,
            time: time.as_micros(),
            object,
            version,
            size,
            etag,
            cause,
        });
    }
    Ok(events)
}
