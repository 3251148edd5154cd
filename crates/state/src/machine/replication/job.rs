//! The steps of a replication job.

use crate::{
    CommandResponse, Fatal, RecordReplication,
    error::ApplyError,
    kv::{
        self,
        replication::{
            peers,
            queue::{self, Queue},
            source::{self, SourceRecord},
        },
    },
    machine::{ApplyContext, containers::job::MAX_JOB_LEASE},
    reason::Reason,
};
use model::{
    ChangeOutcome, ComparedRange, Comparison, ContainerId, MAX_STEP_NAMES, PauseReason, Peer,
    ReplicationFailure, ReplicationMode, ReplicationStep,
};

/// Maximum number of differing names that a comparison keeps.
const MAX_LISTED_NAMES: usize = 20;

pub(crate) fn record(
    cx: &mut ApplyContext,
    RecordReplication { container: id, holder, step }: &RecordReplication,
) -> Result<CommandResponse, ApplyError> {
    let (now, takes) = (cx.now(), matches!(step, ReplicationStep::Take { .. }));
    let mut record = source::running(&cx.txn, id, (!takes).then_some(*holder))?;
    if takes && record.due(&Queue::read(&cx.txn, id)?) > now {
        return Err(Reason::JobNotAvailable.into());
    }
    match step {
        ReplicationStep::Take { lease } | ReplicationStep::Renew { lease } => {
            check(*lease <= MAX_JOB_LEASE)?;
            record.lease(Some(*holder), now.saturating_add(*lease));
        }
        ReplicationStep::Opened { peer, checkpoints } => {
            let history = peers::read(&cx.txn, id, *peer)?;
            // `discard` gives up the checkpoints from before the next connection. A disk image may keep the flag.
            let is_outdated = checkpoints.received > history.issued
                && (!record.discard || record.target.is_some());
            if is_outdated || (checkpoints.required > history.received && !record.discard) {
                record.set_paused(PauseReason::Diverged);
            } else if checkpoints.received < history.settled {
                compare(cx, &mut record, true);
            }
        }
        ReplicationStep::Connected { mode, peer } => connect(cx, id, &mut record, (*mode, *peer))?,
        ReplicationStep::Settle(outcomes) => {
            check(outcomes.len() <= MAX_STEP_NAMES && record.target.is_some())?;
            settle(cx, id, &record, outcomes)?;
            if outcomes.iter().any(|outcome| outcome.failure.is_none()) {
                record.failed_turns = 0;
                require_checkpoint(cx, id, &record)?;
            }
            record.confirmed = now;
        }
        ReplicationStep::Compare if record.comparison.is_some() => {}
        ReplicationStep::Compare => compare(cx, &mut record, false),
        ReplicationStep::Compared(range) => {
            check(range.differing.len() <= MAX_STEP_NAMES && record.target.is_some())?;
            if record.initial().is_some() {
                require_checkpoint(cx, id, &record)?;
            }
            compared(cx, id, &mut record, range)?;
            record.confirmed = now;
        }
        ReplicationStep::Pause(reason) => {
            check(*reason != PauseReason::Stopping)?;
            record.set_paused(*reason);
        }
        ReplicationStep::Release { pause, idle, error } => {
            record.lease(None, cx.after_pause(*pause));
            record.idle_due = cx.after_pause(*idle);
            record.error = error.as_ref().map(|error| counted(cx, error, record.failed_turns));
            record.failed_turns = record.error.as_ref().map_or(0, |error| error.attempts);
        }
    }
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(CommandResponse::Done)
}

fn connect(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut SourceRecord,
    (mode, peer): (ReplicationMode, Peer),
) -> Result<(), Fatal> {
    if let Some(reason) = peers::read(&cx.txn, id, peer)?.paused.filter(|_| !record.discard) {
        record.set_paused(reason);
        return Ok(());
    }
    // Without a recorded target, an initial comparison is about to begin in any case.
    if record.target.replace((mode, peer)).is_some_and(|before| before != (mode, peer)) {
        compare(cx, record, true);
    }
    let now = cx.now();
    (record.connected, record.confirmed, record.error) = (Some(now), now, None);
    peers::update(&mut cx.txn, id, peer, |history| (history.issued, history.paused) = (now, None))
}

/// Records that a replica without the last checkpoint lacks data. A job that cannot deliver a checkpoint ends its turn.
fn require_checkpoint(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &SourceRecord,
) -> Result<(), Fatal> {
    let Some((ReplicationMode::Mirror, peer)) = record.target else { return Ok(()) };
    peers::update(&mut cx.txn, id, peer, |history| history.settled = history.issued)
}

fn check(is_valid: bool) -> Result<(), Reason> {
    is_valid.then_some(()).ok_or(Reason::InvalidReplicationStep)
}

/// A failure with its time and its number of attempts.
fn counted(cx: &ApplyContext, failure: &ReplicationFailure, earlier: u32) -> ReplicationFailure {
    let mut failure = ReplicationFailure::new(failure.reason, &failure.message);
    failure.time = cx.now();
    failure.attempts = earlier.saturating_add(1);
    failure
}

/// Starts a comparison. With `reset`, nothing is known about the target's contents until it ends.
pub(super) fn compare(cx: &ApplyContext, record: &mut SourceRecord, reset: bool) {
    if reset {
        (record.reset, record.compared) = (cx.now(), None);
    }
    let mut comparison = Comparison::default();
    (comparison.number, comparison.started) = (cx.index, cx.now());
    comparison.initial = reset || record.initial().is_some();
    record.comparison = Some(comparison);
}

fn settle(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &SourceRecord,
    outcomes: &[ChangeOutcome],
) -> Result<(), Fatal> {
    let mut queue = Queue::read(&cx.txn, id)?;
    for outcome in outcomes.iter().filter(|outcome| outcome.read >= record.reset) {
        let Some(mut pointer) = queue.take(&mut cx.txn, (id, &outcome.name))? else { continue };
        match (&outcome.failure, pointer.stamp == outcome.stamp) {
            (None, true) => continue,
            // Otherwise a name that changes faster than it is sent would keep its first time for ever.
            (None, false) => pointer.since = pointer.since.max(outcome.read.min(cx.now())),
            (Some(failure), true) => {
                let earlier = pointer.failure.as_ref().map_or(0, |failure| failure.attempts);
                pointer.failure = Some(counted(cx, failure, earlier));
            }
            (Some(_), false) => {}
        }
        pointer.sent = outcome.sent;
        queue.insert(&mut cx.txn, (id, &outcome.name), &pointer)?;
    }
    queue.save(&mut cx.txn, id)
}

fn compared(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut SourceRecord,
    range: &ComparedRange,
) -> Result<(), Fatal> {
    let now = cx.now();
    for name in &range.differing {
        queue::push(&mut cx.txn, (id, name), now, cx.index, cx.partition.feature_level)?;
        record.unproven = now;
    }
    let Some(comparison) = &mut record.comparison else { return Ok(()) };
    comparison.differing += range.differing.len() as u64;
    comparison.names.extend_from_slice(&range.differing);
    comparison.names.truncate(MAX_LISTED_NAMES);
    if comparison.number != range.number {
        return Ok(());
    }
    comparison.versions = comparison.versions.saturating_add(range.versions);
    comparison.skipped = comparison.skipped.saturating_add(range.skipped);
    comparison.extra = comparison.extra.saturating_add(range.extra);
    comparison.cursor = range.cursor.clone().or(comparison.cursor.take());
    if range.ended {
        if comparison.initial {
            // The target may lack older versions of the queued names, which the comparison left out.
            record.unproven = now;
        }
        (comparison.ended, comparison.cursor) = (Some(now), None);
        (record.compared, record.discard) = (record.comparison.take(), false);
    }
    Ok(())
}
