//! Jobs that gateways share, and the queue of events that belongs to a delivery.

use super::Context;
use crate::{
    Answer, Failure, Fatal, MAX_EVENTS_AT_ONCE, RecordJob, SeenJob,
    kv::{
        self, Present,
        container::Container,
        document,
        event::{self, Event},
        job::{self, JobRecord},
    },
};
use model::{
    ContainerId, DocumentKind, Error, ErrorKind, EventId, Job, JobCounts, JobKind, JobStep, Pass,
    Subject,
};

/// The longest lease, in microseconds.
const LONGEST_LEASE: u64 = 5 * 60 * 1_000_000;

const MAX_CURSOR_BYTES: usize = 4096;

/// Most events that wait in one container. Tests reach the bound with fewer.
pub(crate) const MAX_WAITING: u64 = if cfg!(test) { 1100 } else { 100_000 };

/// Makes the job of a new document due. A pass under way loses its lease; waiting events stay.
pub(super) fn start(
    cx: &mut Context,
    id: &ContainerId,
    container: &Container,
    kind: JobKind,
) -> Result<(), Fatal> {
    let job = Job {
        kind,
        account: container.account.clone(),
        container: container.name.clone(),
        document: cx.index,
        holder: None,
        due: None,
        cursor: Vec::new(),
        counts: JobCounts::default(),
        last: None,
        waiting: 0,
        dropped: 0,
    };
    let mut record = match job::read(&cx.txn, id, kind)? {
        None => JobRecord { job, added: None, removed: None },
        Some(before) => {
            let Job { due, last, waiting, dropped, .. } = before.job;
            JobRecord { job: Job { due, last, waiting, dropped, ..job }, ..before }
        }
    };
    save(cx, id, &mut record, cx.now())
}

pub(super) fn record(cx: &mut Context, command: &RecordJob) -> Result<Answer, Failure> {
    let (id, now) = (&command.container, cx.now());
    let may_go_on = |JobRecord { job, .. }: &JobRecord| {
        SeenJob::from(job) == command.seen
            && (job.holder == Some(command.holder) || job.due.is_some_and(|due| due <= now))
    };
    let mut record = job::read(&cx.txn, id, command.kind)?.filter(may_go_on).ok_or_else(|| {
        let message = "the job is not due, another gateway has taken it, or its document changed";
        Error::new(ErrorKind::Conflict, Subject::Request, message)
    })?;
    let job = &mut record.job;
    let wait = match command.step.clone() {
        JobStep::Hold { lease, cursor, counts } => {
            if lease > LONGEST_LEASE || cursor.len() > MAX_CURSOR_BYTES {
                let message = "a job has a lease of five minutes and a cursor of 4 KiB at most";
                return Err(Error::invalid(message).into());
            }
            (job.holder, job.cursor, job.counts) = (Some(command.holder), cursor, counts);
            lease
        }
        JobStep::End { counts, pause } => {
            (job.holder, job.cursor, job.counts) = Default::default();
            job.last = Some(Pass { ended: now, counts });
            pause
        }
    };
    save(cx, id, &mut record, now.saturating_add(wait))?;
    Ok(Answer::Job(Box::new(record.job)))
}

/// Removes documents with their jobs and events. If there are more events than one command removes,
/// everything else stays, and the result is false.
pub(super) fn remove_documents(
    cx: &mut Context,
    id: &ContainerId,
    kinds: &[DocumentKind],
) -> Result<bool, Fatal> {
    let last = EventId { sequence: u64::MAX, number: u16::MAX };
    if kinds.contains(&DocumentKind::Notifications) && !dequeue(cx, id, last)? {
        return Ok(false);
    }
    for kind in kinds {
        cx.txn.delete(document::key(id, *kind).into_bytes());
        let Some(kind) = kind.job() else { continue };
        if let Some(mut record) = job::read(&cx.txn, id, kind)? {
            schedule(cx, id, &mut record.job, None)?;
            cx.txn.delete(job::key(id, kind).into_bytes());
        }
    }
    Ok(true)
}

/// Queues an event. A full queue drops its oldest: no write is refused for a dead webhook.
pub(super) fn enqueue(cx: &mut Context, id: &ContainerId, event: &Event) -> Result<(), Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(()) };
    if record.job.waiting >= MAX_WAITING {
        let oldest = oldest(cx, id, &record, 1)?;
        remove_events(cx, id, &mut record, &oldest);
        record.job.dropped += 1;
    }
    // A command changes a few thousand revisions at most.
    let earlier = record.added.filter(|added| added.sequence == cx.index);
    let added = EventId { sequence: cx.index, number: earlier.map_or(0, |it| it.number + 1) };
    kv::put(&mut cx.txn, event::key(id, added), event)?;
    record.added = Some(added);
    record.job.waiting += 1;
    let due = record.job.due.unwrap_or(cx.now());
    save(cx, id, &mut record, due)
}

pub(super) fn events_done(
    cx: &mut Context,
    id: &ContainerId,
    through: EventId,
) -> Result<Answer, Failure> {
    if dequeue(cx, id, through)? {
        return Ok(Answer::Done);
    }
    Err(Error::invalid(format!("at most {MAX_EVENTS_AT_ONCE} events are done at once")).into())
}

/// Removes the events up to and including one, as far as one command may. Whether all are gone.
fn dequeue(cx: &mut Context, id: &ContainerId, through: EventId) -> Result<bool, Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(true) };
    let mut events = oldest(cx, id, &record, MAX_EVENTS_AT_ONCE + 1)?;
    events.retain(|event| *event <= through);
    let complete = events.len() <= MAX_EVENTS_AT_ONCE;
    events.truncate(MAX_EVENTS_AT_ONCE);
    remove_events(cx, id, &mut record, &events);
    let due = record.job.due.unwrap_or(cx.now());
    save(cx, id, &mut record, due)?;
    Ok(complete)
}

fn oldest(
    cx: &Context,
    id: &ContainerId,
    record: &JobRecord,
    limit: usize,
) -> Result<Vec<EventId>, Fatal> {
    event::waiting(&cx.txn, id, record).take(limit).map(|pair| event::id(&pair?.0)).collect()
}

fn remove_events(cx: &mut Context, id: &ContainerId, record: &mut JobRecord, oldest: &[EventId]) {
    for removed in oldest {
        cx.txn.delete(event::key(id, *removed).into_bytes());
        record.removed = Some(*removed);
        record.job.waiting = record.job.waiting.saturating_sub(1);
    }
}

/// Writes a job. A delivery without holder and events is never due.
fn save(cx: &mut Context, id: &ContainerId, record: &mut JobRecord, due: u64) -> Result<(), Fatal> {
    let job = &mut record.job;
    let rests = job.kind == JobKind::Notifications && job.holder.is_none() && job.waiting == 0;
    schedule(cx, id, job, (!rests).then_some(due))?;
    kv::put(&mut cx.txn, job::key(id, record.job.kind), record)
}

/// Moves the entry of a job in the index. Readers rely on no new entry being before log time.
fn schedule(
    cx: &mut Context,
    id: &ContainerId,
    job: &mut Job,
    due: Option<u64>,
) -> Result<(), Fatal> {
    if let Some(before) = std::mem::replace(&mut job.due, due) {
        cx.txn.delete(job::due_key(before, id, job.kind).into_bytes());
    }
    due.map_or(Ok(()), |due| kv::put(&mut cx.txn, job::due_key(due, id, job.kind), &Present))
}
