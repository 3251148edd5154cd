//! Jobs that gateways share, and the event queue of a notification job.

use crate::{
    CommandResponse, ExpectedJob, Fatal, MAX_EVENT_BATCH, RecordJob,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        containers::{
            configuration,
            container::ContainerRecord,
            event::{self, EventRecord},
            job::{self, JobRecord},
        },
        replication::source,
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{
    ContainerId, DocumentKind, EventId, Job, JobCounts, JobKind, JobStep, Pass, ReplicationMode,
    level, sites::account_remote,
};

/// The maximum duration of a lease, in microseconds.
pub(crate) const MAX_JOB_LEASE: u64 = 5 * 60 * 1_000_000;

const MAX_CURSOR_BYTES: usize = 4096;

/// Maximum number of pending events in one container. It is lower in tests, so that they can reach it.
pub(crate) const MAX_PENDING_EVENTS: u64 = if cfg!(test) { 1100 } else { 100_000 };

/// The cursors of a notification job whose container was touched, before and after a gateway acquires the job. A touch
/// cannot be queued as an event, because gateways read every event as one about an object.
const TOUCHED: &[u8] = b"touched";
const SENDING: &[u8] = b"sending";

/// Makes the job of a new bucket configuration due. A running pass loses its lease; pending events stay.
pub(crate) fn start(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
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
            let cursor = if is_touched(cx, &before.job) { TOUCHED.to_vec() } else { Vec::new() };
            let Job { due, last, waiting, dropped, .. } = before.job;
            JobRecord { job: Job { due, cursor, last, waiting, dropped, ..job }, ..before }
        }
    };
    save(cx, id, &mut record, cx.now())?;
    if container.role.replica { reschedule_lifecycle(cx, id, container) } else { Ok(()) }
}

/// Ends the running lifecycle pass. The next one is due now, but never at a replica or behind a fence.
pub(crate) fn reschedule_lifecycle(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<(), Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Lifecycle)? else { return Ok(()) };
    (record.job.holder, record.job.cursor, record.job.counts) = Default::default();
    let rests = container.role.replica || container.role.fenced;
    schedule(cx, id, &mut record.job, (!rests).then_some(cx.now()))?;
    kv::put(&mut cx.txn, job::key(id, JobKind::Lifecycle), &record)
}

pub(crate) fn record(
    cx: &mut ApplyContext,
    command: &RecordJob,
) -> Result<CommandResponse, ApplyError> {
    let (id, now) = (&command.container, cx.now());
    let can_proceed = |JobRecord { job, .. }: &JobRecord| {
        ExpectedJob::from(job) == command.expected
            && (job.holder == Some(command.holder) || job.due.is_some_and(|due| due <= now))
    };
    let mut record =
        job::read(&cx.txn, id, command.kind)?.filter(can_proceed).ok_or(Reason::JobNotAvailable)?;
    let job = &mut record.job;
    let touched = is_touched(cx, job);
    let due = match command.step.clone() {
        JobStep::Hold { lease, cursor, counts } => {
            if lease > MAX_JOB_LEASE || cursor.len() > MAX_CURSOR_BYTES {
                return Err(Reason::InvalidJobStep.into());
            }
            let cursor = if touched { SENDING.to_vec() } else { cursor };
            (job.holder, job.cursor, job.counts) = (Some(command.holder), cursor, counts);
            now.saturating_add(lease)
        }
        JobStep::End { counts, pause } => {
            // A notification job pauses only after a failure.
            let unsent = touched && (job.cursor == TOUCHED || pause > 0);
            (job.holder, job.counts) = Default::default();
            job.cursor = if unsent { TOUCHED.to_vec() } else { Vec::new() };
            job.last = Some(Pass { ended: cx.date(), counts });
            cx.after_pause(pause)
        }
    };
    save(cx, id, &mut record, due)?;
    Ok(CommandResponse::Job(Box::new(record.job)))
}

/// Removes bucket configurations with their jobs and events. If there are more events than one command can remove, it
/// removes only events and returns false.
pub(crate) fn remove_configurations(
    cx: &mut ApplyContext,
    id: &ContainerId,
    kinds: &[DocumentKind],
) -> Result<bool, Fatal> {
    let last = EventId { sequence: u64::MAX, number: u16::MAX };
    if kinds.contains(&DocumentKind::Notifications) && !dequeue(cx, id, last)? {
        return Ok(false);
    }
    for kind in kinds {
        cx.txn.delete(configuration::key(id, *kind).into_bytes());
        let Some(kind) = kind.job() else { continue };
        if let Some(mut record) = job::read(&cx.txn, id, kind)? {
            schedule(cx, id, &mut record.job, None)?;
            cx.txn.delete(job::key(id, kind).into_bytes());
        }
    }
    Ok(true)
}

/// Schedules sending the container's state to its webhooks, once for all pending touches.
pub(crate) fn touch(cx: &mut ApplyContext, id: &ContainerId) -> Result<(), Fatal> {
    if !cx.has_touch_events() {
        return Ok(());
    }
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(()) };
    record.job.cursor = TOUCHED.to_vec();
    let due = record.job.due.unwrap_or(cx.now());
    save(cx, id, &mut record, due)
}

fn is_touched(cx: &ApplyContext, job: &Job) -> bool {
    cx.has_touch_events()
        && job.kind == JobKind::Notifications
        && (job.cursor == TOUCHED || job.cursor == SENDING)
}

/// Queues an event. A full queue drops its oldest event, so a dead webhook never blocks writes.
pub(crate) fn enqueue(
    cx: &mut ApplyContext,
    id: &ContainerId,
    event: &EventRecord,
) -> Result<(), Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(()) };
    if record.job.waiting >= MAX_PENDING_EVENTS {
        let oldest = oldest(cx, id, &record, 1)?;
        remove_events(cx, id, &mut record, &oldest);
        record.job.dropped += 1;
    }
    // A command changes a few thousand revisions at most.
    let previous = record.added.filter(|added| added.sequence == cx.index);
    let added =
        EventId { sequence: cx.index, number: previous.map_or(0, |event_id| event_id.number + 1) };
    kv::put(&mut cx.txn, event::key(id, added), event)?;
    record.added = Some(added);
    record.job.waiting += 1;
    let due = record.job.due.unwrap_or(cx.now());
    save(cx, id, &mut record, due)
}

pub(crate) fn events_done(
    cx: &mut ApplyContext,
    id: &ContainerId,
    through: EventId,
) -> Result<CommandResponse, ApplyError> {
    if dequeue(cx, id, through)? {
        return Ok(CommandResponse::Done);
    }
    Err(Reason::TooManyEvents.into())
}

/// Removes the events up to and including `through`, within the limit of one command. Returns whether all were removed.
fn dequeue(cx: &mut ApplyContext, id: &ContainerId, through: EventId) -> Result<bool, Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(true) };
    let mut events = oldest(cx, id, &record, MAX_EVENT_BATCH + 1)?;
    events.retain(|event| *event <= through);
    let complete = events.len() <= MAX_EVENT_BATCH;
    events.truncate(MAX_EVENT_BATCH);
    remove_events(cx, id, &mut record, &events);
    let due = record.job.due.unwrap_or(cx.now());
    save(cx, id, &mut record, due)?;
    Ok(complete)
}

fn oldest(
    cx: &ApplyContext,
    id: &ContainerId,
    record: &JobRecord,
    limit: usize,
) -> Result<Vec<EventId>, Fatal> {
    event::pending(&cx.txn, id, record).take(limit).map(|pair| event::id(&pair?.0)).collect()
}

fn remove_events(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut JobRecord,
    oldest: &[EventId],
) {
    for removed in oldest {
        cx.txn.delete(event::key(id, *removed).into_bytes());
        record.removed = Some(*removed);
        record.job.waiting = record.job.waiting.saturating_sub(1);
    }
}

/// Writes a job. A notification job without a holder, events or a touch is never due.
fn save(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut JobRecord,
    due: u64,
) -> Result<(), Fatal> {
    let job = &mut record.job;
    let is_empty = job.waiting == 0 && job.cursor.is_empty();
    let is_idle = job.kind == JobKind::Notifications && job.holder.is_none() && is_empty;
    schedule(cx, id, job, (!is_idle).then_some(due))?;
    kv::put(&mut cx.txn, job::key(id, record.job.kind), record)
}

/// Moves a job's entry in the index of due times. Readers rely on new entries never being earlier than log time.
fn schedule(
    cx: &mut ApplyContext,
    id: &ContainerId,
    job: &mut Job,
    due: Option<u64>,
) -> Result<(), Fatal> {
    if let Some(before) = std::mem::replace(&mut job.due, due) {
        cx.txn.delete(job::due_key(before, id, job.kind).into_bytes());
    }
    due.map_or(Ok(()), |due| kv::put(&mut cx.txn, job::due_key(due, id, job.kind), &IndexEntry))
}

/// Ends the turn of a mirror whose bucket's settings have changed, so that they travel before any later object. Only an
/// account mirror carries the settings that restrict nothing.
pub(crate) fn settings_changed(
    cx: &mut ApplyContext,
    id: &ContainerId,
    can_restrict: bool,
) -> Result<(), Fatal> {
    if cx.partition.feature_level < level::SITES {
        return Ok(());
    }
    let Some(record) = source::read(&cx.txn, id)? else { return Ok(()) };
    let is_copy = matches!(record.target, Some((ReplicationMode::Copy, _)));
    if account_remote(&record.remote).is_some() || (can_restrict && !is_copy) {
        source::interrupt(&mut cx.txn, id, cx.partition.log_time)?;
    }
    Ok(())
}
