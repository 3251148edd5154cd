//! The steps of a replication job. In each *turn*, a gateway takes the job's lease, connects to the target, sends or
//! compares objects, and releases the lease.
//!
//! A *checkpoint* is a log time that the source records and then sends to its replica. If the two disagree about their
//! checkpoints, one of them was rolled back. `discard` is an operator's permission to remove data that only the target
//! has.
//!
//! | Checkpoint | Kept by | Is | A rollback shows as |
//! |---|---|---|---|
//! | `issued` | the source | the last one that it sent | `received` above it: the source was rolled back |
//! | `received` | the replica, also after its promotion | the last one that it got | |
//! | `settled` | the source | the last one issued when a write reached the replica | `received` below it: the replica was rolled back |
//! | `required` | a replica that was the source | its `settled` of that time | the new source's `received` below it: that source lacks data |

use super::comparison;
use crate::{
    CommandResponse, Fatal, LogTime, RecordReplication,
    error::ApplyError,
    kv::{
        self,
        replication::{
            peers,
            queue::Queue,
            renames,
            source::{self, SourceRecord},
        },
    },
    machine::{ApplyContext, containers::job::MAX_JOB_LEASE},
    reason::Reason,
};
use model::{
    ChangeOutcome, Checkpoints, ContainerId, MAX_STEP_NAMES, PauseReason, Peer, ReplicationFailure,
    ReplicationMode, ReplicationStep,
};
use std::time::Duration;

pub(crate) fn record(
    cx: &mut ApplyContext,
    command: &RecordReplication,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut record = available_job(cx, command)?;
    if !is_valid(&command.step, &record) {
        return Err(Reason::InvalidReplicationStep.into());
    }
    match &command.step {
        ReplicationStep::Take { lease } | ReplicationStep::Renew { lease } => {
            record.lease(Some(command.holder), cx.log_time() + Duration::from_micros(*lease));
        }
        ReplicationStep::Opened { peer, checkpoints } => {
            detect_rollback(cx, id, &mut record, *peer, *checkpoints)?;
        }
        ReplicationStep::Connected { mode, peer } => connect(cx, id, &mut record, *mode, *peer)?,
        ReplicationStep::Settle(outcomes) => {
            settle(cx, id, &record, outcomes)?;
            let is_any_sent = outcomes.iter().any(|outcome| outcome.failure.is_none());
            if is_any_sent {
                record.failed_turns = 0;
                require_checkpoint(cx, id, &record)?;
            }
            record.confirmed = cx.log_time();
        }
        ReplicationStep::Compare if record.comparison.is_some() => {}
        ReplicationStep::Compare => comparison::start(cx, &mut record),
        ReplicationStep::Compared(range) => {
            // An initial comparison runs while the target's contents are unknown. Like a transfer, it establishes that
            // the replica has data.
            if record.initial().is_some() {
                require_checkpoint(cx, id, &record)?;
            }
            comparison::record_range(cx, id, &mut record, range)?;
            record.confirmed = cx.log_time();
        }
        ReplicationStep::Pause(reason) => record.set_paused(*reason),
        ReplicationStep::Release { pause, idle, error } => {
            record.lease(None, cx.after_pause(*pause));
            record.idle_due = cx.after_pause(*idle);
            record_turn_result(cx, &mut record, error.as_ref());
        }
    }
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(CommandResponse::Done)
}

/// The record of the job. Any gateway can take a job that is due, and only the holder can record the other steps.
fn available_job(
    cx: &ApplyContext,
    command: &RecordReplication,
) -> Result<SourceRecord, ApplyError> {
    let id = &command.container;
    if !matches!(command.step, ReplicationStep::Take { .. }) {
        return source::running(&cx.txn, id, Some(command.holder));
    }
    let record = source::running(&cx.txn, id, None)?;
    let queue = Queue::read(&cx.txn, id)?;
    if record.due(&queue) > cx.log_time() {
        return Err(Reason::JobNotAvailable.into());
    }
    Ok(record)
}

fn is_valid(step: &ReplicationStep, record: &SourceRecord) -> bool {
    let has_target = record.target.is_some();
    match step {
        ReplicationStep::Take { lease } | ReplicationStep::Renew { lease } => {
            Duration::from_micros(*lease) <= MAX_JOB_LEASE
        }
        ReplicationStep::Settle(outcomes) => has_target && outcomes.len() <= MAX_STEP_NAMES,
        ReplicationStep::Compared(range) => has_target && range.differing.len() <= MAX_STEP_NAMES,
        // Only the removal of the rule pauses a job for this reason.
        ReplicationStep::Pause(reason) => *reason != PauseReason::Stopping,
        ReplicationStep::Opened { .. }
        | ReplicationStep::Connected { .. }
        | ReplicationStep::Compare
        | ReplicationStep::Release { .. } => true,
    }
}

/// Pauses the job if the source lacks data that the replica has. Starts an initial comparison if the replica has lost
/// data.
fn detect_rollback(
    cx: &ApplyContext,
    id: &ContainerId,
    record: &mut SourceRecord,
    peer: Peer,
    at_replica: Checkpoints,
) -> Result<(), Fatal> {
    let at_source = peers::read(&cx.txn, id, peer)?;

    let received = LogTime::from_micros(at_replica.received);
    let required = LogTime::from_micros(at_replica.required);

    // `discard` excuses a rollback only until the next connection records a target. The flag itself stays set until a
    // comparison ends, so an old disk image of the source may still have it, and would excuse its own rollback.
    let is_source_rolled_back = received > at_source.issued;
    let is_rollback_excused = record.discard && record.target.is_none();
    if is_source_rolled_back && !is_rollback_excused {
        record.set_paused(PauseReason::Diverged);
        return Ok(());
    }

    // If the two have swapped roles, this source must have received all that the former source had sent.
    let lacks_data_of_former_source = required > at_source.received;
    if lacks_data_of_former_source && !record.discard {
        record.set_paused(PauseReason::Diverged);
        return Ok(());
    }

    let is_replica_rolled_back = received < at_source.settled;
    if is_replica_rolled_back {
        comparison::start_initial(cx, record);
    }
    Ok(())
}

/// Records that the target has accepted the gateway, and issues a checkpoint.
fn connect(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &mut SourceRecord,
    mode: ReplicationMode,
    peer: Peer,
) -> Result<(), Fatal> {
    // A pause that needs `discard` outlasts its rule, or setting the rule again would bypass the pause.
    let earlier_pause = peers::read(&cx.txn, id, peer)?.paused;
    if let Some(reason) = earlier_pause
        && !record.discard
    {
        record.set_paused(reason);
        return Ok(());
    }
    // Without a recorded target, an initial comparison is about to begin in any case.
    let target = (mode, peer);
    let is_other_target = record.target.is_some_and(|before| before != target);
    if is_other_target {
        comparison::start_initial(cx, record);
    }
    let now = cx.log_time();
    record.target = Some(target);
    record.connected = Some(now);
    record.confirmed = now;
    record.error = None;
    peers::update(&mut cx.txn, id, peer, |history| {
        history.issued = now;
        history.paused = None;
    })
}

/// Marks the last issued checkpoint as `settled`, now that the replica has data. A replica that later reports an
/// earlier checkpoint was rolled back. It must have received this one, because a job that cannot deliver a checkpoint
/// ends its turn before this step.
fn require_checkpoint(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &SourceRecord,
) -> Result<(), Fatal> {
    let Some((ReplicationMode::Mirror, peer)) = record.target else { return Ok(()) };
    peers::update(&mut cx.txn, id, peer, |history| history.settled = history.issued)
}

/// Counts a failed turn, or clears the job's error.
fn record_turn_result(
    cx: &ApplyContext,
    record: &mut SourceRecord,
    error: Option<&ReplicationFailure>,
) {
    if let Some(error) = error {
        let failure = count_failure(cx, error, record.failed_turns);
        record.failed_turns = failure.attempts;
        record.error = Some(failure);
    } else {
        record.failed_turns = 0;
        record.error = None;
    }
}

/// The reported failure, with the present time and one more attempt.
fn count_failure(
    cx: &ApplyContext,
    reported: &ReplicationFailure,
    earlier_attempts: u32,
) -> ReplicationFailure {
    let mut failure = ReplicationFailure::new(reported.reason, &reported.message);
    failure.time = cx.log_time().as_micros();
    failure.attempts = earlier_attempts.saturating_add(1);
    failure
}

/// Takes the sent names from the queue. Names that have failed, or have changed again, are put back.
fn settle(
    cx: &mut ApplyContext,
    id: &ContainerId,
    record: &SourceRecord,
    outcomes: &[ChangeOutcome],
) -> Result<(), Fatal> {
    let mut queue = Queue::read(&cx.txn, id)?;
    for outcome in outcomes {
        // A transfer proves nothing if the target's contents have become unknown since.
        let read_at = LogTime::from_micros(outcome.read);
        if read_at < record.reset {
            continue;
        }
        let at = (id, &outcome.name);
        if outcome.failure.is_none() {
            renames::note_sent(&mut cx.txn, &mut queue, at, outcome.stamp)?;
        }
        let Some(mut change) = queue.take(&mut cx.txn, at)? else { continue };
        let has_changed_again = change.stamp != outcome.stamp;
        match &outcome.failure {
            None if has_changed_again => {
                // Otherwise a name that changes faster than it is sent would keep its first time for ever.
                let sent_up_to = read_at.min(cx.log_time());
                change.since = change.since.max(sent_up_to);
            }
            // The target is up to date, so the name stays out of the queue.
            None => continue,
            // The failure does not count against the newer change.
            Some(_) if has_changed_again => {}
            Some(failure) => {
                let attempts = change.failure.as_ref().map_or(0, |earlier| earlier.attempts);
                change.failure = Some(count_failure(cx, failure, attempts));
            }
        }
        change.sent = outcome.sent;
        queue.insert(&mut cx.txn, at, &change)?;
        if let Some(failure) = &change.failure {
            renames::note_failure(&mut cx.txn, &mut queue, at, failure)?;
        }
    }
    queue.save(&mut cx.txn, id)
}
