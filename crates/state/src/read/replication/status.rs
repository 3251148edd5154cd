//! The status of a source: its job, its queue, and how far its target is behind.
//!
//! Records hold log times. Users see dates, which differ from log times after a clock was set back.

use crate::{
    Date, Failure, LogTime,
    kv::{
        self,
        clock::{ClockHistory, TOLERANCE},
        containers::container,
        partition::PartitionRecord,
        replication::{identity, queue::Queue, source::SourceRecord, superseded},
    },
};
use kvstore::Read;
use model::{ContainerId, ReplicationRule, ReplicationStatus};

/// The status at the log time `now`, without the rule's document.
pub(super) fn source_status(
    view: &dyn Read,
    id: &ContainerId,
    record: SourceRecord,
    now: LogTime,
) -> Result<ReplicationStatus, Failure> {
    let container = container::existing(view, id)?;
    let queue = Queue::read(view, id)?;
    let identity = identity(view, (id, &container), 0)?;
    let PartitionRecord { log_time, clock, feature_level, .. } = PartitionRecord::read(view)?;

    let rule = ReplicationRule::new(record.remote.clone(), record.bucket.clone(), String::new());
    let mut status = ReplicationStatus::new(container.account, container.name, rule);
    status.paused = record.pause(identity.generation);
    status.identity = identity;
    status.fenced = container.role.fenced;
    status.versioning = container.versioning;
    status.lock = container.lock;
    status.warnings = kv::sites::bucket(view, id)?.warnings;
    // The excerpt from a node of 0.5 does not cover this record.
    if feature_level >= model::level::RENAMES {
        let lost = superseded::read(view, id)?;
        status.superseded_count = lost.count;
        status.superseded_latest = lost.latest;
    }
    status.queued = queue.pending.length;
    status.failed = queue.failed.length;
    if status.paused.is_none() {
        status.holder = record.holder;
        status.due = Some(record.due(&queue).as_micros());
        if let Some(time) = complete_up_to(&record, &queue, log_time) {
            status.complete_up_to = date_passed_at(&clock, time).map(Date::as_micros);
        }
    }

    let now = now.max(log_time);
    let date = clock.date_at(now).unwrap_or(now.assumed_date());
    status.time = now.as_micros();
    status.date = date.as_micros();
    if let Some(since) = behind_since(&record, &queue) {
        // The lag is measured by the clock, because log time may have jumped or run at half speed.
        let since = clock.date_at(since).map_or(since, |since_date| now - date.since(since_date));
        status.behind_since = Some(since.as_micros());
    }
    if let Some(connected) = record.connected {
        status.connected_date = date_passed_at(&clock, connected).map(Date::as_micros);
    }
    if let Some(comparison) = &record.compared
        && let Some(ended) = comparison.ended
    {
        status.compared_date = clock.date_at(LogTime::from_micros(ended)).map(Date::as_micros);
    }
    copy_stored_fields(record, &mut status);
    Ok(status)
}

fn copy_stored_fields(record: SourceRecord, status: &mut ReplicationStatus) {
    status.revision = record.revision;
    status.started = record.started.as_micros();
    if let Some((mode, peer)) = record.target {
        status.mode = Some(mode);
        status.peer = Some(peer);
    }
    status.connected = record.connected.map(LogTime::as_micros);
    status.confirmed = record.confirmed.as_micros();
    status.discard = record.discard;
    status.error = record.error;
    status.comparison = record.comparison;
    status.compared = record.compared;
    status.data_check = record.data_check.map(|(check, _)| check);
}

/// The latest date that had certainly passed at a log time.
fn date_passed_at(clock: &ClockHistory, log_time: LogTime) -> Option<Date> {
    let date = clock.date_at(log_time)?;
    let is_estimate = date != log_time.assumed_date();
    Some(if is_estimate { date - TOLERANCE } else { date })
}

/// The log time since which the target lacks something.
fn behind_since(record: &SourceRecord, queue: &Queue) -> Option<LogTime> {
    let is_target_known = record.initial().is_none();
    if is_target_known {
        return queue.oldest();
    }
    // Until the initial comparison ends, the target is behind even if nothing is queued.
    match queue.oldest() {
        Some(oldest) => Some(oldest.min(record.reset)),
        None => Some(record.reset),
    }
}

/// The log time up to which the target has every change. Uses log time and not the clock, because a write that is not
/// applied yet may be older than the clock.
fn complete_up_to(record: &SourceRecord, queue: &Queue, log_time: LogTime) -> Option<LogTime> {
    let is_target_known = record.initial().is_none();
    let may_lack_older_changes = queue.oldest().is_some_and(|since| since <= record.unproven);
    if !is_target_known || may_lack_older_changes {
        return None;
    }
    let is_in_contact = record.connected.is_some() && record.error.is_none();
    let mut complete_before = if is_in_contact { log_time } else { record.confirmed };
    if let Some(oldest) = queue.oldest() {
        complete_before = complete_before.min(oldest);
    }
    // Log time can stand still, so the next write may have the very same time.
    complete_before.as_micros().checked_sub(1).map(LogTime::from_micros)
}
