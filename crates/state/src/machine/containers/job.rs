//! Jobs that gateways share, and the event queue of a notification job.
//!
//! The lifecycle rules and the notifications of a container each have a *job*. When a job is due, one gateway takes
//! its lease, becomes its *holder*, and runs a *pass*. While the job is held, `due` is the end of the lease.
//!
//! A *touch* is an update of a container that changes no setting, and asks for its state to be sent to its webhooks.
//! The cursor of the notification job tracks it: `TOUCHED`, then `SENDING`, then empty.

use crate::{
    CommandResponse, ExpectedJob, Fatal, LogTime, MAX_EVENT_BATCH, RecordJob,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        containers::{
            configuration::{self, ConfigurationRecord},
            container::ContainerRecord,
            event::{self, EventRecord, FormerRules},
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
use std::time::Duration;

/// The maximum duration of a lease.
pub(crate) const MAX_JOB_LEASE: Duration = Duration::from_mins(5);

const MAX_CURSOR_BYTES: usize = 4096;

/// Maximum number of pending events in one container below [`level::EVENT_BACKLOG`]. It is lower in tests, so that they
/// can reach it.
pub(crate) const MAX_PENDING_EVENTS: u64 = if cfg!(test) { 1100 } else { 100_000 };

/// The cursor of a notification job whose container was touched, so that the container's state must be sent to its
/// webhooks. A touch cannot be queued as an event, because gateways read every event as one about an object.
const TOUCHED: &[u8] = b"touched";

/// Replaces [`TOUCHED`] once a gateway holds the job, so that another touch in the meantime is noticed.
const SENDING: &[u8] = b"sending";

/// Decides which kinds of replication carry a bucket's setting. A *mirror* replicates one bucket or a whole account,
/// and a plain *copy* carries no settings.
#[derive(Clone, Copy)]
pub(crate) enum SettingKind {
    /// The setting can restrict access. Every mirror carries it.
    Restricting,
    /// Only an account mirror carries it.
    Other,
}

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
    let mut record = JobRecord { job, added: None, removed: None, failing_since: None };
    if let Some(before) = job::read(&cx.txn, id, kind)? {
        if is_touched(cx, &before.job) {
            record.job.cursor = TOUCHED.to_vec();
        }
        // `save` finds the old index entry by this time.
        record.job.due = before.job.due;
        record.job.last = before.job.last;
        record.job.waiting = before.job.waiting;
        record.job.dropped = before.job.dropped;
        record.added = before.added;
        record.removed = before.removed;
        record.failing_since = before.failing_since;
    }
    save(cx, id, &mut record, cx.log_time())?;
    // A replica runs no lifecycle rules, so their job must not stay due.
    if container.role.replica {
        reschedule_lifecycle(cx, id, container)?;
    }
    Ok(())
}

/// Ends the running lifecycle pass. The next one is due now, unless the container is a replica or fenced.
pub(crate) fn reschedule_lifecycle(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<(), Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Lifecycle)? else { return Ok(()) };
    record.job.holder = None;
    record.job.cursor.clear();
    record.job.counts = JobCounts::default();
    let is_read_only = container.role.replica || container.role.fenced;
    let due = if is_read_only { None } else { Some(cx.log_time()) };
    schedule(cx, id, &mut record.job, due)?;
    kv::put(&mut cx.txn, job::key(id, JobKind::Lifecycle), &record)
}

/// Records a gateway's step of a job: it acquires or renews the lease, or ends the pass.
pub(crate) fn record(
    cx: &mut ApplyContext,
    command: &RecordJob,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut record = available_job(cx, command)?;
    let job = &mut record.job;
    let due = match command.step.clone() {
        JobStep::Hold { lease, cursor, counts } => {
            let lease = Duration::from_micros(lease);
            if lease > MAX_JOB_LEASE || cursor.len() > MAX_CURSOR_BYTES {
                return Err(Reason::InvalidJobStep.into());
            }
            job.cursor = if is_touched(cx, job) { SENDING.to_vec() } else { cursor };
            job.holder = Some(command.holder);
            job.counts = counts;
            cx.log_time() + lease
        }
        JobStep::End { counts, pause } => {
            // A notification job pauses only after a failure.
            let has_failed = pause > 0;
            let was_touched_again = job.cursor == TOUCHED;
            let has_unsent_touch = is_touched(cx, job) && (was_touched_again || has_failed);
            job.cursor = if has_unsent_touch { TOUCHED.to_vec() } else { Vec::new() };
            job.holder = None;
            job.counts = JobCounts::default();
            job.last = Some(Pass { ended: cx.date().as_micros(), counts });
            if job.kind == JobKind::Notifications {
                record_delivery(cx, &mut record, counts, has_failed);
            }
            cx.after_pause(pause)
        }
    };
    save(cx, id, &mut record, due)?;
    Ok(CommandResponse::Job(Box::new(record.job)))
}

/// Records the result of a pass over the events. An event that has failed and stays queued makes the job pause. So a pass
/// that does not pause has dropped its failed events.
fn record_delivery(cx: &ApplyContext, record: &mut JobRecord, counts: JobCounts, pauses: bool) {
    if cx.partition.feature_level < level::EVENT_BACKLOG {
        return;
    }
    let dropped = if pauses { 0 } else { counts.failed };
    record.job.dropped = record.job.dropped.saturating_add(dropped);
    if (dropped > 0 && record.job.waiting > 0) || record.job.is_failing() {
        record.failing_since.get_or_insert(cx.log_time());
    } else {
        record.failing_since = None;
    }
}

/// The job, if it is as the gateway last saw it, and is either held by that gateway or due.
fn available_job(cx: &ApplyContext, command: &RecordJob) -> Result<JobRecord, ApplyError> {
    let record =
        job::read(&cx.txn, &command.container, command.kind)?.ok_or(Reason::JobNotAvailable)?;
    let is_as_expected = ExpectedJob::from(&record.job) == command.expected;
    let is_holder = record.job.holder == Some(command.holder);
    let is_due = record.job.due.is_some_and(|due| due <= cx.log_time().as_micros());
    if is_as_expected && (is_holder || is_due) {
        Ok(record)
    } else {
        Err(Reason::JobNotAvailable.into())
    }
}

/// Keeps the notification configuration for the events that were queued under it, before `new` replaces it. Returns whether
/// there are events that outlast the configuration.
pub(crate) fn keep_rules(
    cx: &mut ApplyContext,
    id: &ContainerId,
    new: Option<&[u8]>,
) -> Result<bool, Fatal> {
    if cx.partition.feature_level < level::EVENT_BACKLOG {
        return Ok(false);
    }
    let queue = job::read(&cx.txn, id, JobKind::Notifications)?;
    let Some(last) = queue.filter(|it| it.job.waiting > 0).and_then(|it| it.added) else {
        return Ok(false);
    };
    let key = configuration::key(id, DocumentKind::Notifications);
    let rules: Option<ConfigurationRecord> = kv::get(&cx.txn, key.as_bytes())?;
    let FormerRules(mut former) = event::former_rules(&cx.txn, id)?;
    let has_new_events = former.last().is_none_or(|(covered, _)| *covered < last);
    if let Some(ConfigurationRecord(rules)) = rules
        && has_new_events
        && new != Some(rules.as_slice())
    {
        former.pop_if(|(_, earlier)| *earlier == rules);
        former.push((last, rules));
        kv::put(&mut cx.txn, event::former_rules_key(id), &FormerRules(former))?;
    }
    Ok(true)
}

/// Removes bucket configurations with their jobs and events. If there are more events than one command can remove, it
/// removes only events and returns false.
pub(crate) fn remove_configurations(
    cx: &mut ApplyContext,
    id: &ContainerId,
    kinds: &[DocumentKind],
) -> Result<bool, Fatal> {
    if kinds.contains(&DocumentKind::Notifications) {
        let highest_id = EventId { sequence: u64::MAX, number: u16::MAX };
        let is_queue_empty = dequeue(cx, id, highest_id)?;
        if !is_queue_empty {
            return Ok(false);
        }
    }
    for kind in kinds {
        cx.txn.delete(configuration::key(id, *kind).into_bytes());
        let Some(kind) = kind.job() else { continue };
        if let Some(mut record) = job::read(&cx.txn, id, kind)? {
            remove_job(cx, id, &mut record.job)?;
        }
    }
    Ok(true)
}

fn remove_job(cx: &mut ApplyContext, id: &ContainerId, job: &mut Job) -> Result<(), Fatal> {
    schedule(cx, id, job, None)?;
    cx.txn.delete(job::key(id, job.kind).into_bytes());
    Ok(())
}

/// Schedules sending the container's state to its webhooks, once for all pending touches.
pub(crate) fn touch(cx: &mut ApplyContext, id: &ContainerId) -> Result<(), Fatal> {
    if !cx.features().has_touch_events() {
        return Ok(());
    }
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(()) };
    record.job.cursor = TOUCHED.to_vec();
    let due = record.job.due.map_or(cx.log_time(), LogTime::from_micros);
    save(cx, id, &mut record, due)
}

/// Whether a touch of the container waits to be sent, or is being sent.
fn is_touched(cx: &ApplyContext, job: &Job) -> bool {
    cx.features().has_touch_events()
        && job.kind == JobKind::Notifications
        && (job.cursor == TOUCHED || job.cursor == SENDING)
}

/// Queues an event. The proposer bounds the queue, because the bound is that of the whole account.
pub(crate) fn enqueue(
    cx: &mut ApplyContext,
    id: &ContainerId,
    event: &EventRecord,
) -> Result<(), Fatal> {
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else { return Ok(()) };
    let is_capped = cx.partition.feature_level < level::EVENT_BACKLOG;
    if is_capped && record.job.waiting >= MAX_PENDING_EVENTS {
        let oldest = oldest(cx, id, &record, 1)?;
        remove_events(cx, id, &mut record, &oldest);
        record.job.dropped += 1;
    }
    // The events of one log entry are numbered from 0. A command changes a few thousand revisions at most, so the
    // number cannot overflow.
    let number = match record.added {
        Some(previous) if previous.sequence == cx.index => previous.number + 1,
        _ => 0,
    };
    let added = EventId { sequence: cx.index, number };
    kv::put(&mut cx.txn, event::key(id, added), event)?;
    record.added = Some(added);
    record.job.waiting += 1;
    let due = record.job.due.map_or(cx.log_time(), LogTime::from_micros);
    save(cx, id, &mut record, due)
}

/// Removes the events that a gateway has handled. Rejected if they are more than one batch.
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
    save_shortened(cx, id, &mut record)?;
    Ok(complete)
}

/// Removes events from any place in the queue.
pub(crate) fn remove_listed(
    cx: &mut ApplyContext,
    id: &ContainerId,
    events: &[EventId],
) -> Result<CommandResponse, ApplyError> {
    if events.len() > MAX_EVENT_BATCH {
        return Err(Reason::TooManyEvents.into());
    }
    let Some(mut record) = job::read(&cx.txn, id, JobKind::Notifications)? else {
        return Ok(CommandResponse::Done);
    };
    // Without a queued event before them, later scans can skip the tombstones.
    let mut first = oldest(cx, id, &record, 1)?.pop();
    for listed in events {
        let key = event::key(id, *listed);
        if first == Some(*listed) {
            remove_events(cx, id, &mut record, &[*listed]);
            first = oldest(cx, id, &record, 1)?.pop();
        } else if kv::get::<EventRecord>(&cx.txn, key.as_bytes())?.is_some() {
            cx.txn.delete(key.into_bytes());
            cx.txn.decrease("job.waiting", &mut record.job.waiting, 1);
        }
    }
    save_shortened(cx, id, &mut record)?;
    Ok(CommandResponse::Done)
}

/// Writes a job after the removal of events. Former rules go with their last event, and so does a job without rules.
fn save_shortened(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut JobRecord,
) -> Result<(), Fatal> {
    let FormerRules(mut former) = event::former_rules(&cx.txn, id)?;
    if !former.is_empty() {
        let first = oldest(cx, id, record, 1)?.pop();
        let count = former.len();
        former.retain(|(last, _)| first.is_some_and(|first| first <= *last));
        if former.is_empty() {
            cx.txn.delete(event::former_rules_key(id).into_bytes());
            let rules = configuration::key(id, DocumentKind::Notifications);
            if kv::get::<ConfigurationRecord>(&cx.txn, rules.as_bytes())?.is_none() {
                return remove_job(cx, id, &mut record.job);
            }
        } else if former.len() < count {
            kv::put(&mut cx.txn, event::former_rules_key(id), &FormerRules(former))?;
        }
    }
    let due = record.job.due.map_or(cx.log_time(), LogTime::from_micros);
    save(cx, id, record, due)
}

/// The ids of the oldest pending events.
fn oldest(
    cx: &ApplyContext,
    id: &ContainerId,
    record: &JobRecord,
    limit: usize,
) -> Result<Vec<EventId>, Fatal> {
    let mut ids = Vec::new();
    for pair in event::pending(&cx.txn, id, record.removed).take(limit) {
        let (key, _) = pair?;
        ids.push(event::id(&key)?);
    }
    Ok(ids)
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
        cx.txn.decrease("job.waiting", &mut record.job.waiting, 1);
    }
}

/// Writes a job. A notification job without a holder, events or a touch is never due.
fn save(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut JobRecord,
    due: LogTime,
) -> Result<(), Fatal> {
    let job = &mut record.job;
    let is_empty = job.waiting == 0 && job.cursor.is_empty();
    let is_idle = job.kind == JobKind::Notifications && job.holder.is_none() && is_empty;
    let due = if is_idle { None } else { Some(due) };
    schedule(cx, id, job, due)?;
    kv::put(&mut cx.txn, job::key(id, record.job.kind), record)
}

/// Moves a job's entry in the index of due times. A changed `due` must not be earlier than log time: `read::due_jobs`
/// resumes its scan as late as the log time that it last saw, and would miss the job.
fn schedule(
    cx: &mut ApplyContext,
    id: &ContainerId,
    job: &mut Job,
    due: Option<LogTime>,
) -> Result<(), Fatal> {
    if let Some(before) = job.due.map(LogTime::from_micros) {
        cx.txn.delete(job::due_key(before, id, job.kind).into_bytes());
    }
    job.due = due.map(LogTime::as_micros);
    if let Some(due) = due {
        kv::put(&mut cx.txn, job::due_key(due, id, job.kind), &IndexEntry)?;
    }
    Ok(())
}

/// Interrupts the bucket's replication if that carries the changed setting, so that a new session sends the setting
/// before any later object.
pub(crate) fn settings_changed(
    cx: &mut ApplyContext,
    id: &ContainerId,
    kind: SettingKind,
) -> Result<(), Fatal> {
    if !cx.features().has_sites() {
        return Ok(());
    }
    let Some(record) = source::read(&cx.txn, id)? else { return Ok(()) };
    let is_copy = matches!(record.target, Some((ReplicationMode::Copy, _)));
    let is_account_mirror = account_remote(&record.remote).is_some();
    let carries_setting = match kind {
        SettingKind::Restricting => is_account_mirror || !is_copy,
        SettingKind::Other => is_account_mirror,
    };
    if carries_setting {
        source::interrupt(&mut cx.txn, id, cx.partition.log_time)?;
    }
    Ok(())
}
