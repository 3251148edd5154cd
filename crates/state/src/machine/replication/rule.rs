//! Starting, stopping, verifying and resuming the replication of a container.
//!
//! The *rule* names the target. Gateways run its *job* in *turns*, each under a lease, and send the names in its queue.
//! `lease(None, now)` frees the job and makes it due. A *comparison* checks the whole container against the target, and
//! is *initial* if the target's contents are unknown. A cluster's *generation* rises with each restore, which pauses
//! the job.

use super::comparison;
use crate::{
    CommandResponse, SetReplication,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self, ContainerRecord},
        replication::{
            generation,
            source::{self, RuleDocument, SourceRecord},
        },
    },
    machine::ApplyContext,
    reason::Reason,
};
use model::{
    ContainerId, ContainerName, MAX_DOCUMENT_BYTES, PauseReason, ReplicationAction, ReplicationRule,
};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetReplication,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = super::addressed(cx, id, command.incarnation)?;
    let mut complete = true;
    match &command.action {
        ReplicationAction::Start(rule) => complete = start(cx, id, &mut container, rule)?,
        ReplicationAction::Stop => complete = source::remove(&mut cx.txn, id, &mut container)?,
        ReplicationAction::Verify => verify(cx, id, &container)?,
        ReplicationAction::Resume { discard } => resume(cx, id, &container, *discard)?,
    }
    Ok(CommandResponse::Progress { complete })
}

/// Starts a comparison, clears the job's error, and makes the job due unless a gateway holds it.
fn verify(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<(), ApplyError> {
    let mut record = existing(cx, id, container)?;
    comparison::start(cx, &mut record);
    if record.error.is_some() {
        record.error = None;
        record.connected = None;
    }
    if record.holder.is_none() {
        record.lease(None, cx.log_time());
    }
    Ok(kv::put(&mut cx.txn, source::key(id), &record)?)
}

/// Ends a pause. If the target may have data that the source lacks, the operator must allow discarding that data, and
/// the job starts over with an initial comparison.
fn resume(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
    may_discard: bool,
) -> Result<(), ApplyError> {
    let mut record = existing(cx, id, container)?;
    let generation = generation(&cx.txn)?;
    if record.pause(generation).is_some_and(PauseReason::needs_discard) {
        if !may_discard {
            return Err(Reason::ResumeNeedsDiscard { container: container.name.clone() }.into());
        }
        record.generation = generation;
        record.discard = true;
        record.target = None;
        comparison::start_initial(cx, &mut record);
    }
    record.paused = None;
    reconnect(cx, &mut record);
    Ok(kv::put(&mut cx.txn, source::key(id), &record)?)
}

/// The record of the container's rule. The record of a stopped rule stays until its queue is removed, but does not
/// count.
fn find(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<Option<SourceRecord>, ApplyError> {
    let record = source::read(&cx.txn, id)?;
    if container.role.rule.is_some() { Ok(record) } else { Ok(None) }
}

fn existing(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<SourceRecord, ApplyError> {
    let record = find(cx, id, container)?;
    Ok(record.ok_or_else(|| Reason::NoReplicationRule { container: container.name.clone() })?)
}

/// Forgets the outcome of the last turn, and makes a new one due.
fn reconnect(cx: &ApplyContext, record: &mut SourceRecord) {
    record.connected = None;
    record.error = None;
    record.failed_turns = 0;
    record.lease(None, cx.log_time());
}

/// Sets the rule. Returns false if the queue for another target is not removed yet, so that the command must be
/// repeated.
fn start(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    rule: &ReplicationRule,
) -> Result<bool, ApplyError> {
    check_rule(container, rule)?;
    let has_same_target =
        |record: &SourceRecord| record.remote == rule.remote && record.bucket == rule.bucket;
    if let Some(mut record) = find(cx, id, container)?.filter(has_same_target) {
        // Scripts set the same rule again and again, so that must neither disturb the job nor discard data.
        if source::document(&cx.txn, id)? != rule.document {
            begin_revision(cx, id, container, &mut record, rule)?;
        }
        retry_if_stalled(cx, &mut record);
        kv::put(&mut cx.txn, source::key(id), &record)?;
        return Ok(true);
    }

    let is_old_rule_removed = source::remove(&mut cx.txn, id, container)?;
    if !is_old_rule_removed {
        return Ok(false);
    }
    let mut record = SourceRecord {
        remote: rule.remote.clone(),
        bucket: rule.bucket.clone(),
        generation: generation(&cx.txn)?,
        ..SourceRecord::default()
    };
    begin_revision(cx, id, container, &mut record, rule)?;
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(true)
}

fn check_rule(container: &ContainerRecord, rule: &ReplicationRule) -> Result<(), Reason> {
    if container.role.replica {
        return Err(Reason::ReplicaReadOnly { container: container.name.clone() });
    }
    let valid_lengths = 1..=ContainerName::MAX_BYTES;
    if !valid_lengths.contains(&rule.remote.len()) || !valid_lengths.contains(&rule.bucket.len()) {
        return Err(Reason::InvalidReplicationTarget);
    }
    if rule.document.len() > MAX_DOCUMENT_BYTES {
        return Err(Reason::ConfigurationTooLarge);
    }
    Ok(())
}

/// Stores a new or changed rule, and restarts the job with an initial comparison. The caller writes `record`.
fn begin_revision(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    record: &mut SourceRecord,
    rule: &ReplicationRule,
) -> Result<(), ApplyError> {
    record.revision = cx.index;
    record.started = cx.log_time();
    comparison::start_initial(cx, record);
    reconnect(cx, record);
    container.role.rule = Some(cx.index);
    kv::put(&mut cx.txn, container::key(id), container)?;
    kv::put(&mut cx.txn, source::document_key(id), &RuleDocument(rule.document.clone()))?;
    Ok(())
}

/// Makes a job due again if it has failed, or is paused and can resume without discarding data.
fn retry_if_stalled(cx: &ApplyContext, record: &mut SourceRecord) {
    let can_resume = record.paused.is_some_and(|reason| !reason.needs_discard());
    if can_resume {
        record.paused = None;
    }
    if can_resume || record.error.is_some() {
        reconnect(cx, record);
    }
}
