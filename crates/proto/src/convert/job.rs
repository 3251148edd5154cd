//! Jobs and events.

use super::{document_kind_from, id_from, id_to, missing, unknown, wire::Narrow};
use crate::v1;
use model::{
    Error, Event, EventId, EventKind, Job, JobCounts, JobId, JobKind, JobStep, Pass, Version,
    VersionId,
};

convert_infallible!(JobCounts <=> v1::JobCounts { seen, done, failed });

impl TryFrom<v1::Job> for Job {
    type Error = Error;
    fn try_from(m: v1::Job) -> Result<Self, Error> {
        let v1::Job {
            kind,
            account,
            container,
            document,
            holder,
            due,
            cursor,
            counts,
            last_ended,
            last_counts,
            waiting,
            dropped,
        } = m;
        Ok(Self {
            kind: document_kind_from(kind)?.job().ok_or_else(|| unknown("job", kind))?,
            account: account.parse()?,
            container: container.parse()?,
            document,
            holder: holder.as_deref().map(JobId::try_from).transpose()?,
            due,
            cursor,
            counts: counts.unwrap_or_default().into(),
            last: last_ended
                .map(|ended| Pass { ended, counts: last_counts.unwrap_or_default().into() }),
            waiting,
            dropped,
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
            counts: Some(job.counts.into()),
            last_ended: job.last.map(|pass| pass.ended),
            last_counts: job.last.map(|pass| pass.counts.into()),
            waiting: job.waiting,
            dropped: job.dropped,
        }
    }
}

impl TryFrom<v1::Jobs> for Vec<Job> {
    type Error = Error;
    fn try_from(m: v1::Jobs) -> Result<Self, Error> {
        let v1::Jobs { jobs } = m;
        jobs.into_iter().map(TryInto::try_into).collect()
    }
}

impl From<Vec<Job>> for v1::Jobs {
    fn from(jobs: Vec<Job>) -> Self {
        Self { jobs: jobs.into_iter().map(Into::into).collect() }
    }
}

impl From<v1::JobStep> for JobStep {
    fn from(m: v1::JobStep) -> Self {
        let v1::JobStep { counts, cursor, wait } = m;
        let counts = counts.unwrap_or_default().into();
        match cursor {
            Some(cursor) => Self::Hold { lease: wait, cursor, counts },
            None => Self::End { counts, pause: wait },
        }
    }
}

impl From<JobStep> for v1::JobStep {
    fn from(step: JobStep) -> Self {
        let (counts, cursor, wait) = match step {
            JobStep::Hold { lease, cursor, counts } => (counts, Some(cursor), lease),
            JobStep::End { counts, pause } => (counts, None, pause),
        };
        Self { counts: Some(counts.into()), cursor, wait }
    }
}

convert!(EventId <=> v1::EventId { sequence, number: Narrow("event number") });

impl TryFrom<v1::Event> for Event {
    type Error = Error;
    fn try_from(m: v1::Event) -> Result<Self, Error> {
        let v1::Event {
            id,
            kind,
            time,
            object,
            version_kind,
            version,
            size,
            etag,
            cause,
            alias: _,
        } = m;
        Ok(Self {
            kind: match v1::EventKind::try_from(kind).unwrap_or_default() {
                v1::EventKind::Stored => EventKind::Stored,
                v1::EventKind::Completed => EventKind::Completed,
                v1::EventKind::Removed => EventKind::Removed,
                v1::EventKind::Marked => EventKind::Marked,
                v1::EventKind::Unspecified => return Err(unknown("event kind", kind)),
            },
            id: id.ok_or_else(|| missing("id"))?.try_into()?,
            time,
            object: object.parse()?,
            version: id_from(version_kind, Version(version))?,
            size,
            etag,
            cause: cause.ok_or_else(|| missing("cause"))?.try_into()?,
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
