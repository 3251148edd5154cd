//! Jobs and the events that wait for them.

use crate::{
    Failure, MAX_EVENTS_AT_ONCE,
    kv::{
        self, event,
        job::{self, JobRecord},
        partition::Partition,
    },
};
use model::{ContainerId, Event, Job, JobKind};
use std::ops::Bound;
use store::Read;

/// The jobs of a container.
pub fn jobs_of(view: &dyn Read, id: &ContainerId) -> Result<Vec<Job>, Failure> {
    let mut jobs = Vec::new();
    for kind in [JobKind::Lifecycle, JobKind::Notifications] {
        jobs.extend(job::read(view, id, kind)?.map(|record| record.job));
    }
    Ok(jobs)
}

/// The jobs behind `after`, at most `limit`, in the order of [`Job::place`].
pub fn jobs(
    view: &dyn Read,
    after: Option<(ContainerId, JobKind)>,
    limit: usize,
) -> Result<Vec<Job>, Failure> {
    let from = after.map_or_else(job::all, |(id, kind)| job::key(&id, kind).u8(0));
    let pairs = kv::between(view, &from, &job::all()).take(limit);
    pairs
        .map(|pair| {
            let (key, value) = pair?;
            Ok(kv::decode::<JobRecord>(&key, &value)?.job)
        })
        .collect()
}

/// The first jobs that are due between `from` and `now`, in microseconds of log time; and the `from`
/// for this view and all later ones, which spares the store stepping over removed entries.
pub fn due_jobs(
    view: &dyn Read,
    from: u64,
    now: u64,
    limit: usize,
) -> Result<(Vec<Job>, u64), Failure> {
    if limit == 0 || now < from {
        return Ok((Vec::new(), from));
    }
    let (from, end) = (job::due_at(from), job::due_at(now).successor());
    let pairs = view.range(Bound::Included(from.as_bytes()), Bound::Excluded(&end), false);
    let mut jobs: Vec<Job> = Vec::new();
    for pair in pairs.take(limit) {
        let found: Option<JobRecord> = kv::get(view, job::indexed(&pair?.0)?.as_bytes())?;
        jobs.extend(found.map(|record| record.job));
    }
    let first = jobs.first().and_then(|job| job.due).unwrap_or(now);
    Ok((jobs, first.min(Partition::read(view)?.log_time)))
}

/// The oldest events of a container: at most `limit`, and at most [`MAX_EVENTS_AT_ONCE`].
pub fn events(view: &dyn Read, id: &ContainerId, limit: usize) -> Result<Vec<Event>, Failure> {
    let Some(job) = job::read(view, id, JobKind::Notifications)? else { return Ok(Vec::new()) };
    let pairs = event::waiting(view, id, &job).take(limit.min(MAX_EVENTS_AT_ONCE));
    pairs
        .map(|pair| {
            let (key, value) = pair?;
            let event::Event { kind, time, object, version, size, etag, cause } =
                kv::decode(&key, &value)?;
            Ok(Event { id: event::id(&key)?, kind, time, object, version, size, etag, cause })
        })
        .collect()
}
