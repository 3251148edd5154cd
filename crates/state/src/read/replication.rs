//! Sources, their queues, replicas and aliases.

mod audit;
mod details;
pub(super) mod sites;

pub use audit::audit_replication;
pub use details::version_details;

use crate::{
    Failure,
    kv::{
        self, RecordKind,
        clock::TOLERANCE,
        containers::{container, event},
        key::RecordKey,
        objects::version,
        partition::PartitionRecord,
        replication::{
            alias as aliases, generation, identity,
            queue::{self, ChangePointer, Queue},
            replica::{self as replica_records, ReplicaRecord},
            source::{self, SourceRecord},
        },
    },
};
use kvstore::{Pairs, Read};
use model::{
    Change, ChangesQuery, ContainerId, ContainerRole, EventId, JobId, ObjectName, ReplicaStatus,
    ReplicationRule, ReplicationState, ReplicationStatus, Version, VersionPosition,
};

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
    now: u64,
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
    now: u64,
    due_only: bool,
    limit: usize,
) -> Result<Vec<ReplicationStatus>, Failure> {
    let (mut all, now) = (Vec::new(), now.max(PartitionRecord::read(view)?.log_time));
    let generation = generation(view)?;
    for pair in records_after(view, RecordKind::Replication, after) {
        if all.len() >= limit {
            break;
        }
        let (key, value) = pair?;
        let (id, mut record) =
            (version::container(&key)?, kv::decode::<SourceRecord>(&key, &value)?);
        if due_only
            && (record.pause(generation).is_some() || record.due(&Queue::read(view, &id)?) > now)
        {
            continue;
        }
        for comparison in record.comparison.iter_mut().chain(&mut record.compared) {
            comparison.names.clear();
        }
        all.push(source_status(view, &id, record, now)?);
    }
    Ok(all)
}

fn records_after(view: &dyn Read, kind: RecordKind, after: Option<ContainerId>) -> Pairs<'_> {
    let all = RecordKey::new(kind);
    kv::between(view, &after.map_or(all.clone(), |id| all.clone().bytes(&id.0).u8(0)), &all)
}

fn source_status(
    view: &dyn Read,
    id: &ContainerId,
    record: SourceRecord,
    now: u64,
) -> Result<ReplicationStatus, Failure> {
    let (container, queue) = (container::existing(view, id)?, Queue::read(view, id)?);
    let identity = identity(view, (id, &container), 0)?;
    let PartitionRecord { log_time, clock, .. } = PartitionRecord::read(view)?;
    let time = now.max(log_time);
    let date = clock.date_at(time).unwrap_or(time);
    // The latest date that had certainly passed at a log time.
    let passed_at = |at: u64| {
        let date = clock.date_at(at)?;
        Some(if date == at { date } else { date.saturating_sub(TOLERANCE) })
    };
    let rule = ReplicationRule::new(record.remote.clone(), record.bucket.clone(), String::new());
    let mut status = ReplicationStatus::new(container.account, container.name, rule);
    status.paused = record.pause(identity.generation);
    if status.paused.is_none() {
        (status.holder, status.due) = (record.holder, Some(record.due(&queue)));
        status.complete_up_to = complete_up_to(&record, &queue, log_time).and_then(passed_at);
    }
    let behind_since =
        record.initial().map(|_| record.reset).into_iter().chain(queue.oldest()).min();
    // The lag is measured by the clock, because log time may have jumped or run at half speed.
    status.behind_since = behind_since.map(|since| match clock.date_at(since) {
        Some(then) => time.saturating_sub(date.saturating_sub(then)),
        None => since,
    });
    status.date = date;
    status.fenced = container.role.fenced;
    status.warnings = kv::sites::bucket(view, id)?.warnings;
    status.data_check = record.data_check.as_ref().map(|(check, _)| *check);
    status.connected_date = record.connected.and_then(passed_at);
    status.compared_date = record.compared.as_ref().and_then(|last| clock.date_at(last.ended?));
    (status.queued, status.failed) = (queue.pending.length, queue.failed.length);
    (status.time, status.identity) = (time, identity);
    (status.versioning, status.lock) = (container.versioning, container.lock);
    (status.revision, status.started) = (record.revision, record.started);
    (status.mode, status.peer) = record.target.unzip();
    (status.connected, status.confirmed) = (record.connected, record.confirmed);
    (status.discard, status.error) = (record.discard, record.error);
    (status.comparison, status.compared) = (record.comparison, record.compared);
    Ok(status)
}

/// Uses log time and not the clock, because a write that is not applied yet may be older than the clock.
fn complete_up_to(record: &SourceRecord, queue: &Queue, log_time: u64) -> Option<u64> {
    if record.initial().is_some() || queue.oldest().is_some_and(|since| since <= record.unproven) {
        return None;
    }
    let is_in_contact = record.connected.is_some() && record.error.is_none();
    let known = if is_in_contact { log_time } else { record.confirmed };
    // Log time can stand still, so the next write may have the very same time.
    queue.oldest().map_or(known, |since| since.min(known)).checked_sub(1)
}

/// A page of a source's pending or failed names, the oldest first.
pub fn changes(
    view: &dyn Read,
    id: &ContainerId,
    query: &ChangesQuery,
) -> Result<Vec<Change>, Failure> {
    if query.holder.is_some() {
        source::running(view, id, query.holder)?;
    }
    let (queue, read) = (Queue::read(view, id)?, PartitionRecord::read(view)?.log_time);
    let (mut changes, limit) = (Vec::new(), MAX_CHANGES.min(query.limit as usize));
    for (since, name) in queue.entries(view, (id, query.failed), query.after.as_ref(), limit)? {
        let pointer: ChangePointer = kv::required(view, &queue::pointer_key(id, &name))?;
        let mut change = Change::new(name, since, pointer.stamp, read);
        (change.sent, change.failure) = (pointer.sent, pointer.failure);
        change.changed = pointer.changed;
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
        return Ok(role.replica.then_some(ReplicationState::Replica));
    }
    let record: SourceRecord = kv::required(view, &source::key(id))?;
    let end = Some(VersionPosition::end_of(name.clone()));
    let is_known = record.pause(generation(view)?).is_none()
        && record.initial().is_none_or(|initial| initial.cursor >= end);
    Ok(Some(match queue::pointer(view, id, name)? {
        Some(pointer) if pointer.failure.is_some() => ReplicationState::Failed,
        None if is_known => ReplicationState::Completed,
        _ => ReplicationState::Pending,
    }))
}

/// The state of a container, if it is a replica.
pub fn replica(view: &dyn Read, id: &ContainerId) -> Result<Option<ReplicaStatus>, Failure> {
    replica_records::read(view, id)?.map(|record| replica_status(view, id, record)).transpose()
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
        all.push(replica_status(view, &version::container(&key)?, kv::decode(&key, &value)?)?);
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
    replica_status(view, id, replica_records::existing(view, (id, &container), Some(session))?)
}

fn replica_status(
    view: &dyn Read,
    id: &ContainerId,
    record: ReplicaRecord,
) -> Result<ReplicaStatus, Failure> {
    let container = container::existing(view, id)?;
    let identity = identity(view, (id, &container), record.accepted)?;
    let mut status = ReplicaStatus::new(container.account, container.name, record.user, identity);
    (status.source, status.contact) = (record.source, record.contact);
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
