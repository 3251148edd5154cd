//! Sources, their queues, replicas and aliases.

mod audit;
mod details;
mod due;
pub(super) mod sites;
mod status;

pub use audit::audit_replication;
pub use details::version_details;
pub use due::without_idle_sources;

use super::cursor::key_after;
use crate::{
    Date, Failure, LogTime,
    kv::{
        self, RecordKind,
        containers::{container, event},
        key::RecordKey,
        objects::version,
        partition::PartitionRecord,
        replication::{
            alias as aliases, generation, identity,
            queue::{self, ChangePointer, Queue},
            renames,
            replica::{self as replica_records, ReplicaRecord},
            source::{self, SourceRecord},
        },
    },
};
use kvstore::{Pairs, Read};
use model::{
    Change, ChangesQuery, ContainerId, ContainerRole, EventId, JobId, ObjectName, ReplicaStatus,
    ReplicationState, ReplicationStatus, Version, VersionPosition,
};
use status::source_status;
use std::collections::BTreeSet;

/// Maximum number of queued names that one read returns.
const MAX_CHANGES: usize = 1000;

/// A container's part in replication; the default if there is no such container.
pub fn container_role(view: &dyn Read, id: &ContainerId) -> Result<ContainerRole, Failure> {
    Ok(container::read(view, id)?.map(|container| container.role).unwrap_or_default())
}

/// The replication of a container, if it has a rule. `now` is the log time of a command proposed now.
pub fn replication(
    view: &dyn Read,
    id: &ContainerId,
    now: LogTime,
) -> Result<Option<ReplicationStatus>, Failure> {
    let Some(record) = source::read(view, id)? else { return Ok(None) };
    let mut status = source_status(view, id, record, now)?;
    status.rule.document = source::document(view, id)?;
    Ok(Some(status))
}

/// Up to `limit` sources in the order of their ids, without their rules' documents and their differing names.
pub fn replications(
    view: &dyn Read,
    after: Option<ContainerId>,
    now: LogTime,
    due_only: bool,
    limit: usize,
) -> Result<Vec<ReplicationStatus>, Failure> {
    let mut all = Vec::new();
    let now = now.max(PartitionRecord::read(view)?.log_time);
    let generation = generation(view)?;
    for pair in records_after(view, RecordKind::Replication, after) {
        if all.len() >= limit {
            break;
        }
        let (key, value) = pair?;
        let id = version::container(&key)?;
        let mut record: SourceRecord = kv::decode(&key, &value)?;
        if due_only {
            let is_running = record.pause(generation).is_none();
            let is_due = is_running && record.due(&Queue::read(view, &id)?) <= now;
            if !is_due {
                continue;
            }
        }
        if let Some(running) = &mut record.comparison {
            running.names.clear();
        }
        if let Some(ended) = &mut record.compared {
            ended.names.clear();
        }
        all.push(source_status(view, &id, record, now)?);
    }
    Ok(all)
}

fn records_after(view: &dyn Read, kind: RecordKind, after: Option<ContainerId>) -> Pairs<'_> {
    let all = RecordKey::new(kind);
    let from = match after {
        Some(id) => key_after(all.clone().bytes(&id.0)),
        None => all.clone(),
    };
    kv::between(view, &from, &all)
}

/// A page of a source's pending or failed names, the oldest first. In place of a pending name that waits for another, the
/// job gets that one, so its page may be shorter.
pub fn changes(
    view: &dyn Read,
    id: &ContainerId,
    query: &ChangesQuery,
) -> Result<Vec<Change>, Failure> {
    if query.holder.is_some() {
        // Fails if the job is paused, or the holder has lost it.
        source::running(view, id, query.holder)?;
    }
    let queue = Queue::read(view, id)?;
    let read_at = PartitionRecord::read(view)?.log_time;
    let limit = MAX_CHANGES.min(query.limit as usize);
    // A comparison leaves out the queued names, so the target may lack any of their versions.
    let record = source::read(view, id)?.filter(|record| record.initial().is_none());
    let is_rest_known = |since| record.as_ref().is_some_and(|record| since > record.unproven);
    let after = query.after.clone().map(|(since, name)| (LogTime::from_micros(since), name));
    let is_to_send = query.holder.is_some() && !query.failed;
    let mut listed = BTreeSet::new();
    let mut changes = Vec::new();
    for (_, mut name) in queue.entries(view, (id, query.failed), after.as_ref(), limit)? {
        if is_to_send && let Some(first) = renames::first_to_send(view, id, &name)? {
            name = first;
        }
        if !listed.insert(name.clone()) {
            continue;
        }
        let pointer: ChangePointer = kv::required(view, &queue::pointer_key(id, &name))?;
        let since = pointer.since;
        let mut change = Change::new(name, since.as_micros(), pointer.stamp, read_at.as_micros());
        change.sent = pointer.sent;
        change.failure = pointer.failure;
        change.changed = pointer.changed.map(LogTime::as_micros);
        change.lowest = pointer.lowest.filter(|_| is_rest_known(since));
        changes.push(change);
    }
    Ok(changes)
}

/// The replication state of an object name; `None` if its container is neither a source nor a replica.
pub fn replication_state(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
) -> Result<Option<ReplicationState>, Failure> {
    let role = container_role(view, id)?;
    if role.rule.is_none() {
        return Ok(if role.replica { Some(ReplicationState::Replica) } else { None });
    }
    let record: SourceRecord = kv::required(view, &source::key(id))?;
    let is_running = record.pause(generation(view)?).is_none();
    let state = match queue::pointer(view, id, name)? {
        Some(queued) if queued.failure.is_some() => ReplicationState::Failed,
        Some(_) => ReplicationState::Pending,
        None if is_running && was_compared(&record, name) => ReplicationState::Completed,
        None => ReplicationState::Pending,
    };
    Ok(Some(state))
}

/// Whether the initial comparison has passed a name. Until then, the target may lack a name that is not queued.
fn was_compared(record: &SourceRecord, name: &ObjectName) -> bool {
    let Some(comparison) = record.initial() else { return true };
    let Some(cursor) = &comparison.cursor else { return false };
    *cursor >= VersionPosition::end_of(name.clone())
}

/// The state of a container, if it is a replica.
pub fn replica(view: &dyn Read, id: &ContainerId) -> Result<Option<ReplicaStatus>, Failure> {
    let Some(record) = replica_records::read(view, id)? else { return Ok(None) };
    Ok(Some(replica_status(view, id, record)?))
}

/// Up to `limit` replicas in the order of their ids.
pub fn replicas(
    view: &dyn Read,
    after: Option<ContainerId>,
    limit: usize,
) -> Result<Vec<ReplicaStatus>, Failure> {
    let mut all = Vec::new();
    for pair in records_after(view, RecordKind::Replica, after).take(limit) {
        let (key, value) = pair?;
        let id = version::container(&key)?;
        let record = kv::decode(&key, &value)?;
        all.push(replica_status(view, &id, record)?);
    }
    Ok(all)
}

/// As [`replica`], but fails unless the container is a replica whose session this is.
pub fn replica_session(
    view: &dyn Read,
    id: &ContainerId,
    session: JobId,
) -> Result<ReplicaStatus, Failure> {
    let container = container::existing(view, id)?;
    let record = replica_records::existing(view, id, &container, Some(session))?;
    replica_status(view, id, record)
}

fn replica_status(
    view: &dyn Read,
    id: &ContainerId,
    record: ReplicaRecord,
) -> Result<ReplicaStatus, Failure> {
    let container = container::existing(view, id)?;
    let identity = identity(view, (id, &container), record.accepted)?;
    let mut status = ReplicaStatus::new(container.account, container.name, record.user, identity);
    status.source = record.source;
    status.contact = record.contact.map(Date::as_micros);
    status.complete_up_to = record.complete_up_to;
    status.checkpoints = record.checkpoints;
    Ok(status)
}

/// The id that a revision had in the store from which it was imported.
pub fn alias(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    version: Version,
) -> Result<Option<String>, Failure> {
    Ok(version::exact(view, id, name, version)?.and_then(|record| record.foreign.id))
}

/// The revision of an object that has an alias.
pub fn resolve_alias(
    view: &dyn Read,
    id: &ContainerId,
    name: &ObjectName,
    alias: &str,
) -> Result<Option<Version>, Failure> {
    Ok(aliases::read(view, id, name, alias)?)
}

/// The alias of the revision that a queued event is about, even if the revision is gone.
pub fn event_alias(
    view: &dyn Read,
    id: &ContainerId,
    event: EventId,
) -> Result<Option<String>, Failure> {
    let record: Option<event::EventRecord> = kv::get(view, event::key(id, event).as_bytes())?;
    Ok(record.and_then(|record| record.alias))
}
