//! Jobs and their pending events.

use crate::{
    Failure, MAX_EVENT_BATCH,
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
use model::{ContainerId, Event, Job, JobKind};
use std::ops::Bound;

/// The jobs of a container.
pub fn jobs_of(view: &dyn Read, id: &ContainerId) -> Result<Vec<Job>, Failure> {
    let mut jobs = Vec::new();
    for kind in [JobKind::Lifecycle, JobKind::Notifications] {
        jobs.extend(job::read(view, id, kind)?.map(|record| record.job));
    }
    Ok(jobs)
}

/// Up to `limit` jobs after `after`, ordered by container and kind.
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

/// The first jobs that are due between `from` and `now`, in microseconds of log time. Also returns the `from` to use
/// with this view and all later ones, which lets the key-value store skip the tombstones of removed entries.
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
        let stored: Option<JobRecord> = kv::get(view, job::indexed(&pair?.0)?.as_bytes())?;
        jobs.extend(stored.map(|record| record.job));
    }
    let first = jobs.first().and_then(|job| job.due).unwrap_or(now);
    Ok((jobs, first.min(PartitionRecord::read(view)?.log_time)))
}

/// The oldest events of a container: at most `limit`, and at most [`MAX_EVENT_BATCH`].
pub fn events(view: &dyn Read, id: &ContainerId, limit: usize) -> Result<Vec<Event>, Failure> {
    let Some(job) = job::read(view, id, JobKind::Notifications)? else { return Ok(Vec::new()) };
    let pairs = event::pending(view, id, &job).take(limit.min(MAX_EVENT_BATCH));
    pairs
        .map(|pair| {
            let (key, value) = pair?;
            let event::EventRecord { kind, time, object, version, size, etag, cause, .. } =
                kv::decode(&key, &value)?;
            Ok(Event { id: event::id(&key)?, kind, time, object, version, size, etag, cause })
        })
        .collect()
}
