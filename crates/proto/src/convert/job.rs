//! Jobs and events.

use super::{document_kind_from, id_from, id_to, missing, narrow, unknown};
use crate::v1;
use model::{
    Error, Event, EventId, EventKind, Job, JobCounts, JobId, JobKind, JobStep, Pass, Version,
    VersionId,
};

fn counts_from(message: Option<v1::JobCounts>) -> JobCounts {
    let v1::JobCounts { seen, done, failed } = message.unwrap_or_default();
    JobCounts { seen, done, failed }
}

fn counts_to(JobCounts { seen, done, failed }: JobCounts) -> v1::JobCounts {
    v1::JobCounts { seen, done, failed }
}

impl TryFrom<v1::Job> for Job {
    type Error = Error;
    fn try_from(m: v1::Job) -> Result<Self, Error> {
        Ok(Self {
            kind: document_kind_from(m.kind)?.job().ok_or_else(|| unknown("job", m.kind))?,
            account: m.account.parse()?,
            container: m.container.parse()?,
            document: m.document,
            holder: m.holder.as_deref().map(JobId::try_from).transpose()?,
            due: m.due,
            cursor: m.cursor,
            counts: counts_from(m.counts),
            last: m.last_ended.map(|ended| Pass { ended, counts: counts_from(m.last_counts) }),
            waiting: m.waiting,
            dropped: m.dropped,
        })
    }
}

impl From<Job> for v1::Job {
    fn from(job: Job) -> Self {
        Self {
            kind: i32::from(match job.kind {
                JobKind::Lifecycle => v1::DocumentKind::Lifecycle,
                JobKind::Notifications => v1::DocumentKind::Notifications,
            }),
            account: job.account.to_string(),
            container: job.container.to_string(),
            document: job.document,
            holder: job.holder.map(|holder| holder.0.to_vec()),
            due: job.due,
            cursor: job.cursor,
            counts: Some(counts_to(job.counts)),
            last_ended: job.last.map(|pass| pass.ended),
            last_counts: job.last.map(|pass| counts_to(pass.counts)),
            waiting: job.waiting,
            dropped: job.dropped,
        }
    }
}

impl TryFrom<v1::Jobs> for Vec<Job> {
    type Error = Error;
    fn try_from(m: v1::Jobs) -> Result<Self, Error> {
        m.jobs.into_iter().map(TryInto::try_into).collect()
    }
}

impl From<Vec<Job>> for v1::Jobs {
    fn from(jobs: Vec<Job>) -> Self {
        Self { jobs: jobs.into_iter().map(Into::into).collect() }
    }
}

impl From<v1::JobStep> for JobStep {
    fn from(m: v1::JobStep) -> Self {
        let counts = counts_from(m.counts);
        match m.cursor {
            Some(cursor) => Self::Hold { lease: m.wait, cursor, counts },
            None => Self::End { counts, pause: m.wait },
        }
    }
}

impl From<JobStep> for v1::JobStep {
    fn from(step: JobStep) -> Self {
        let (counts, cursor, wait) = match step {
            JobStep::Hold { lease, cursor, counts } => (counts, Some(cursor), lease),
            JobStep::End { counts, pause } => (counts, None, pause),
        };
        Self { counts: Some(counts_to(counts)), cursor, wait }
    }
}

impl TryFrom<v1::EventId> for EventId {
    type Error = Error;
    fn try_from(m: v1::EventId) -> Result<Self, Error> {
        Ok(Self { sequence: m.sequence, number: narrow(m.number, "event number")? })
    }
}

impl From<EventId> for v1::EventId {
    fn from(id: EventId) -> Self {
        Self { sequence: id.sequence, number: id.number.into() }
    }
}

impl TryFrom<v1::Event> for Event {
    type Error = Error;
    fn try_from(m: v1::Event) -> Result<Self, Error> {
        Ok(Self {
            kind: match m.kind() {
                v1::EventKind::Stored => EventKind::Stored,
                v1::EventKind::Completed => EventKind::Completed,
                v1::EventKind::Removed => EventKind::Removed,
                v1::EventKind::Marked => EventKind::Marked,
                v1::EventKind::Unspecified => return Err(unknown("event kind", m.kind)),
            },
            id: m.id.ok_or_else(|| missing("id"))?.try_into()?,
            time: m.time,
            object: m.object.parse()?,
            version: id_from(m.version_kind, Version(m.version))?,
            size: m.size,
            etag: m.etag,
            cause: m.cause.ok_or_else(|| missing("cause"))?.try_into()?,
        })
    }
}

impl From<Event> for v1::Event {
    fn from(event: Event) -> Self {
        Self {
            id: Some(event.id.into()),
            kind: i32::from(match event.kind {
                EventKind::Stored => v1::EventKind::Stored,
                EventKind::Completed => v1::EventKind::Completed,
                EventKind::Removed => v1::EventKind::Removed,
                EventKind::Marked => v1::EventKind::Marked,
            }),
            time: event.time,
            object: event.object.to_string(),
            version_kind: id_to(event.version),
            version: match event.version {
                Some(VersionId::Number(version)) => version.0,
                Some(VersionId::Null) | None => 0,
            },
            size: event.size,
            etag: event.etag,
            cause: Some(event.cause.into()),
            alias: None,
        }
    }
}
