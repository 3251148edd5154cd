//! Starting, stopping, verifying and resuming the replication of a container.

use super::job;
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
    let record = match &command.action {
        ReplicationAction::Start(rule) => {
            return Ok(CommandResponse::Progress { complete: start(cx, (id, container), rule)? });
        }
        ReplicationAction::Stop => {
            let complete = source::remove(&mut cx.txn, (id, &mut container))?;
            return Ok(CommandResponse::Progress { complete });
        }
        ReplicationAction::Verify => {
            let mut record = existing(cx, id, &container)?;
            job::compare(cx, &mut record, false);
            if record.error.take().is_some() {
                record.connected = None;
            }
            if record.holder.is_none() {
                record.lease(None, cx.now());
            }
            record
        }
        ReplicationAction::Resume { discard } => {
            let (mut record, generation) = (existing(cx, id, &container)?, generation(&cx.txn)?);
            if record.pause(generation).is_some_and(PauseReason::needs_discard) {
                if !discard {
                    return Err(Reason::ResumeNeedsDiscard { container: container.name }.into());
                }
                (record.generation, record.discard, record.target) = (generation, true, None);
                job::compare(cx, &mut record, true);
            }
            record.paused = None;
            reconnect(cx, &mut record);
            record
        }
    };
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(CommandResponse::Progress { complete: true })
}

fn existing(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<SourceRecord, ApplyError> {
    let record = source::read(&cx.txn, id)?.filter(|_| container.role.rule.is_some());
    Ok(record.ok_or_else(|| Reason::NoReplicationRule { container: container.name.clone() })?)
}

/// Forgets the outcome of the last turn, and makes a new one due.
fn reconnect(cx: &ApplyContext, record: &mut SourceRecord) {
    (record.connected, record.error, record.failed_turns) = (None, None, 0);
    record.lease(None, cx.now());
}

/// Returns false if the queue for another target is not removed yet.
fn start(
    cx: &mut ApplyContext,
    (id, mut container): (&ContainerId, ContainerRecord),
    ReplicationRule { remote, bucket, document, .. }: &ReplicationRule,
) -> Result<bool, ApplyError> {
    if container.role.replica {
        return Err(Reason::ReplicaReadOnly { container: container.name }.into());
    }
    if ![remote, bucket].iter().all(|name| (1..=ContainerName::MAX_BYTES).contains(&name.len())) {
        return Err(Reason::InvalidReplicationTarget.into());
    }
    if document.len() > MAX_DOCUMENT_BYTES {
        return Err(Reason::ConfigurationTooLarge.into());
    }
    let kept = source::read(&cx.txn, id)?.filter(|before| {
        container.role.rule.is_some() && (&before.remote, &before.bucket) == (remote, bucket)
    });
    if kept.is_none() && !source::remove(&mut cx.txn, (id, &mut container))? {
        return Ok(false);
    }
    let is_changed = kept.is_none() || source::document(&cx.txn, id)? != *document;
    let mut record = kept.unwrap_or(SourceRecord {
        remote: remote.clone(),
        bucket: bucket.clone(),
        generation: generation(&cx.txn)?,
        ..SourceRecord::default()
    });
    if is_changed {
        (record.revision, record.started) = (cx.index, cx.now());
        job::compare(cx, &mut record, true);
        container.role.rule = Some(cx.index);
        kv::put(&mut cx.txn, container::key(id), &container)?;
        kv::put(&mut cx.txn, source::document_key(id), &RuleDocument(document.clone()))?;
    }
    // Scripts set the same rule again and again, so that must neither disturb the job nor discard data.
    let is_resumed = record.paused.take_if(|reason| !reason.needs_discard()).is_some();
    if is_changed || is_resumed || record.error.is_some() {
        reconnect(cx, &mut record);
    }
    kv::put(&mut cx.txn, source::key(id), &record)?;
    Ok(true)
}
