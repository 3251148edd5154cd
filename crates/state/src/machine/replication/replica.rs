//! Accepting and promoting a replica, and its sessions.
//!
//! A *replica* is a container that clients only read, and that one *session* of its source writes. A cluster's
//! *generation* rises with each restore. *Accepting* makes a container a replica, and *promoting* makes it writable
//! again; a *drill* is a promotion for a test.
//!
//! A *checkpoint* is a log time that the source sends after its writes. The replica keeps the last one as `received`.
//! When site A hands its role of source to site B, A keeps as `required` the checkpoint that B must have received.

use crate::{
    CommandResponse, LogTime, SetReplica,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self as containers, ContainerRecord},
        objects::version,
        replication::{
            generation, identity, peers,
            queue::Queue,
            replica::{self, ReplicaRecord},
            source,
        },
        sites,
    },
    machine::{
        ApplyContext,
        containers::{container, job},
        multipart::{assembly, orphan_parts},
        objects::{lock, revisions::ObjectAddress},
    },
    reason::Reason,
};
use model::{
    Checkpoints, ContainerId, ContainerLock, Frozen, JobId, PauseReason, Peer, ReplicaAction,
    ReplicationMode, UserName, Versioning,
    sites::{Contents, Promotion, is_site_user},
};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetReplica,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = super::addressed(cx, id, command.incarnation)?;
    let response = match command.action {
        ReplicaAction::Accept { ref user, discard } => {
            let contents = if discard { Contents::Discarded } else { Contents::Sent };
            let complete = accept(cx, id, &mut container, user, contents)?;
            CommandResponse::Progress { complete }
        }
        ReplicaAction::Open { source, discard, versioning, lock } => {
            let session = open_session(cx, id, &container, source, discard)?;
            if lock.is_none() && container.lock.is_some() && follows_account(cx, id)? {
                keep_only_object_lock(cx, id, &mut container, versioning)?;
            } else {
                set_versioning_and_lock(&mut container, versioning, lock)?;
                // Once the source has object lock too, the warning of `keep_only_object_lock` is obsolete.
                if lock.is_some()
                    && !sites::bucket(&cx.txn, id)?.warnings.is_empty()
                    && follows_account(cx, id)?
                {
                    sites::update_bucket(&mut cx.txn, id, |site| site.warnings.clear())?;
                }
            }
            session
        }
        ReplicaAction::Progress { session, complete_up_to, checkpoint } => {
            let mut record = replica::existing(&cx.txn, id, &container, Some(session))?;
            record.contact = Some(cx.date());
            record.complete_up_to = complete_up_to;
            record.checkpoints = Checkpoints { received: checkpoint, required: 0 };
            kv::put(&mut cx.txn, replica::key(id), &record)?;
            CommandResponse::Progress { complete: true }
        }
        ReplicaAction::AbortUpload { session, ref object, upload } => {
            // Both the session and the upload must still be open.
            replica::existing(&cx.txn, id, &container, Some(session))?;
            assembly::open(cx, ObjectAddress { container: id, name: object }, &upload)?;
            orphan_parts::abort(cx, &mut container, &upload)?;
            CommandResponse::Progress { complete: true }
        }
        ReplicaAction::Promote => {
            let is_drill = false;
            let complete = promote(cx, id, &mut container, is_drill)?;
            CommandResponse::Progress { complete }
        }
    };
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    Ok(response)
}

/// Whether the replica belongs to the mirror of a whole account. False below feature level 14.
fn follows_account(cx: &ApplyContext, id: &ContainerId) -> Result<bool, ApplyError> {
    let is_of_account =
        replica::read(&cx.txn, id)?.is_some_and(|record| is_site_user(&record.user));
    Ok(is_of_account && cx.features().has_one_writer())
}

/// Handles a replica that has object lock although its source has none, for example after a drill. Object lock stays
/// on, because it may guard versions, but loses its default retention. A warning on the replica reports the difference.
fn keep_only_object_lock(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    versioning: Versioning,
) -> Result<(), ApplyError> {
    container::check_versioning(versioning)?;
    container.lock = Some(ContainerLock { default: None });
    if versioning.keeps_versions() {
        container.versioning = versioning;
    }
    let warning = "has object lock, and so keeps versions".to_owned();
    Ok(sites::update_bucket(&mut cx.txn, id, |site| site.warnings = vec![warning])?)
}

/// Gives a replica the versioning and the object lock of its source. Once object lock is on, it stays on.
fn set_versioning_and_lock(
    container: &mut ContainerRecord,
    versioning: Versioning,
    lock: Option<ContainerLock>,
) -> Result<(), Reason> {
    container::check_versioning(versioning)?;
    container.versioning = versioning;
    if let Some(lock) = lock {
        lock::check_default(lock)?;
        container.lock = Some(lock);
    }
    lock::check_versioning(container)
}

/// Makes a container a replica in which `user` can open sessions, and removes the container's own rule and queue.
/// Returns false if the queue is not removed yet, so that the command must be repeated.
pub(crate) fn accept(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    user: &UserName,
    contents: Contents,
) -> Result<bool, ApplyError> {
    let record = accepted_record(cx, id, container, user, contents)?;
    let is_queue_removed = source::remove(&mut cx.txn, id, container)?;
    // Normally the container becomes a replica only once its queue is removed. With `Saved` (the queue's unsent changes
    // were saved elsewhere), it becomes one at once, and a repeated command reuses its record. Otherwise that command
    // would call `safe_source` again, which rejects a half-removed rule.
    if is_queue_removed || contents == Contents::Saved {
        become_replica(cx, id, container)?;
        kv::put(&mut cx.txn, replica::key(id), &record)?;
    }
    Ok(is_queue_removed)
}

/// The record that a container gets when it is accepted. A replica keeps its record, unless its contents are discarded.
fn accepted_record(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
    user: &UserName,
    contents: Contents,
) -> Result<ReplicaRecord, ApplyError> {
    let stored = replica::read(&cx.txn, id)?;
    if contents == Contents::Discarded {
        return Ok(new_record(cx, user));
    }
    if let Some(mut record) = stored {
        if record.user != *user {
            record.user = user.clone();
            record.session = None;
        }
        return Ok(record);
    }
    let mut record = new_record(cx, user);
    if has_revisions(cx, id)? {
        let source = safe_source(cx, id, container, contents)?;
        record.source = Some(source);
        // The new source must prove that it still has all that this container sent to it.
        record.checkpoints.required = peers::read(&cx.txn, id, source)?.settled.as_micros();
    }
    Ok(record)
}

/// The record of a replica that accepts any source.
fn new_record(cx: &ApplyContext, user: &UserName) -> ReplicaRecord {
    ReplicaRecord {
        user: user.clone(),
        accepted: cx.index,
        source: None,
        session: None,
        contact: None,
        complete_up_to: None,
        checkpoints: Checkpoints::default(),
        reserved: None,
    }
}

fn has_revisions(cx: &ApplyContext, id: &ContainerId) -> Result<bool, ApplyError> {
    let first = kv::scan(&cx.txn, &version::all(id)).next().transpose()?;
    Ok(first.is_some())
}

/// The only source that can overwrite a container's objects without a loss: the target to which the container has so
/// far been mirrored completely. Rejected if there is none.
fn safe_source(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
    contents: Contents,
) -> Result<Peer, ApplyError> {
    let name = container.name.clone();
    let queue = Queue::read(&cx.txn, id)?;
    let unsent = queue.pending.length + queue.failed.length;
    if unsent > 0 && contents != Contents::Saved {
        return Err(Reason::UnsentChanges { container: name, names: unsent }.into());
    }
    if let Some(record) = source::read(&cx.txn, id)?
        && let Some((ReplicationMode::Mirror, peer)) = record.target
    {
        let pause = record.pause(generation(&cx.txn)?);
        let is_running_or_promoted = matches!(pause, None | Some(PauseReason::Promoted));
        let has_ended_initial_comparison = record.initial().is_none();
        if is_running_or_promoted && has_ended_initial_comparison {
            return Ok(peer);
        }
    }
    Err(Reason::ReplicaNotEmpty { container: name }.into())
}

/// Gives a container the role of a replica. The caller writes the container's record.
fn become_replica(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<(), ApplyError> {
    // Only a new replica is thawed: an operator may have frozen an existing one to protect it from its source.
    if !container.role.replica && container.frozen == Frozen::Forever {
        container.frozen = Frozen::No;
    }
    container.role.replica = true;
    container.role.fenced = false;
    sites::update_bucket(&mut cx.txn, id, |site| {
        site.promotion = None;
        site.warnings.clear();
    })?;
    Ok(job::reschedule_lifecycle(cx, id, container)?)
}

/// Opens a session, which ends the previous one. A replica stays with its first source. If that source has been
/// restored, it may lack data that the replica has, and needs `may_discard`.
fn open_session(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
    source: Peer,
    may_discard: bool,
) -> Result<CommandResponse, ApplyError> {
    let mut record = replica::existing(&cx.txn, id, container, None)?;
    if let Some(known) = record.source {
        // A lower generation is a cluster that still runs although a restored one has replaced it.
        if source.container != known.container || source.generation < known.generation {
            return Err(Reason::OtherSource { container: container.name.clone() }.into());
        }
        if source.generation > known.generation && !may_discard {
            return Err(Reason::SourceRestored { container: container.name.clone() }.into());
        }
    }
    let identity = identity(&cx.txn, (id, container), record.accepted)?;
    let session = new_session_id(cx);
    record.source = Some(source);
    record.session = Some((session, identity.generation));
    record.contact = Some(cx.date());
    if may_discard {
        record.complete_up_to = None;
    }
    kv::put(&mut cx.txn, replica::key(id), &record)?;
    Ok(CommandResponse::Session { session, identity })
}

/// The log time, followed by the log index. A disk image that is rolled back repeats log indexes, but not their times.
fn new_session_id(cx: &ApplyContext) -> JobId {
    let id = (u128::from(cx.log_time().as_micros()) << 64) | u128::from(cx.index);
    JobId(id.to_be_bytes())
}

/// Ends a replica's session, aborts its open uploads, and makes it writable. Returns false if open uploads remain, so
/// that the command must be repeated.
pub(crate) fn promote(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    is_drill: bool,
) -> Result<bool, ApplyError> {
    let record = replica::existing(&cx.txn, id, container, None)?;
    let (_, next_upload) = orphan_parts::abort_some(cx, id, container)?;
    if next_upload.is_some() {
        kv::put(&mut cx.txn, replica::key(id), &ReplicaRecord { session: None, ..record })?;
        return Ok(false);
    }
    // The last checkpoint outlasts the promotion, because the former source asks for it when it becomes the replica.
    if let Some(peer) = record.source
        && record.checkpoints.received > 0
    {
        peers::update(&mut cx.txn, id, peer, |history| {
            history.received = LogTime::from_micros(record.checkpoints.received);
            history.paused = None;
        })?;
    }
    cx.txn.delete(replica::key(id).into_bytes());
    if cx.features().has_sites() {
        let source = record.source.map(|peer| peer.container);
        sites::update_bucket(&mut cx.txn, id, |site| {
            site.promotion = Some(Promotion { source, accepted: record.accepted, is_drill });
            site.source = None;
        })?;
    }
    container.role.replica = false;
    container.role.fenced = false;
    container.modified = super::sync::last_change(cx, container);
    container::save(cx, id, container)?;
    job::reschedule_lifecycle(cx, id, container)?;
    Ok(true)
}
