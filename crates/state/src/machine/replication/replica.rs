//! Accepting and promoting a replica, and its sessions.

use crate::{
    CommandResponse, SetReplica,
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
    Checkpoints, ContainerId, Frozen, JobId, PauseReason, Peer, ReplicaAction, ReplicationMode,
    UserName, level,
    sites::{Contents, Promotion},
};

pub(crate) fn set(
    cx: &mut ApplyContext,
    command: &SetReplica,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = super::addressed(cx, id, command.incarnation)?;
    let progress = |complete| CommandResponse::Progress { complete };
    let response = match command.action {
        ReplicaAction::Accept { ref user, discard } => {
            let contents = if discard { Contents::Discarded } else { Contents::Sent };
            progress(accept(cx, (id, &mut container), user, contents)?)
        }
        ReplicaAction::Open { source, discard, versioning, lock } => {
            let session = open(cx, (id, &container), source, discard)?;
            container::check_versioning(versioning)?;
            lock.map_or(Ok(()), lock::check_default)?;
            (container.versioning, container.lock) = (versioning, lock.or(container.lock));
            lock::check_versioning(&container)?;
            session
        }
        ReplicaAction::Progress { session, complete_up_to, checkpoint } => {
            let mut record = replica::existing(&cx.txn, (id, &container), Some(session))?;
            (record.contact, record.complete_up_to) = (Some(cx.date()), complete_up_to);
            record.checkpoints = Checkpoints { received: checkpoint, required: 0 };
            kv::put(&mut cx.txn, replica::key(id), &record)?;
            progress(true)
        }
        ReplicaAction::AbortUpload { session, ref object, upload } => {
            replica::existing(&cx.txn, (id, &container), Some(session))?;
            assembly::open(cx, ObjectAddress { container: id, name: object }, &upload)?;
            orphan_parts::abort(cx, &mut container, &upload)?;
            progress(true)
        }
        ReplicaAction::Promote => progress(promote(cx, (id, &mut container), false)?),
    };
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    Ok(response)
}

/// Returns false if the container's queue is not removed yet.
pub(crate) fn accept(
    cx: &mut ApplyContext,
    (id, container): (&ContainerId, &mut ContainerRecord),
    user: &UserName,
    contents: Contents,
) -> Result<bool, ApplyError> {
    let discard = contents == Contents::Discarded;
    let record = match replica::read(&cx.txn, id)?.filter(|_| !discard) {
        Some(before) if before.user == *user => before,
        Some(before) => ReplicaRecord { user: user.clone(), session: None, ..before },
        None => {
            let source = if discard { None } else { safe_source(cx, id, container, contents)? };
            let history = source.map(|peer| peers::read(&cx.txn, id, peer)).transpose()?;
            let required = history.map_or(0, |history| history.settled);
            ReplicaRecord {
                user: user.clone(),
                accepted: cx.index,
                source,
                session: None,
                contact: None,
                complete_up_to: None,
                checkpoints: Checkpoints { received: 0, required },
                reserved: None,
            }
        }
    };
    let is_removed = source::remove(&mut cx.txn, (id, container))?;
    // A saved queue that is half removed no longer shows a safe source, so the first step makes the replica.
    if !is_removed && contents != Contents::Saved {
        return Ok(false);
    }
    // An operator may have frozen a replica to protect it from its source.
    if !container.role.replica && container.frozen == Frozen::Forever {
        container.frozen = Frozen::No;
    }
    container.role.replica = true;
    container.role.fenced = false;
    sites::update_bucket(&mut cx.txn, id, |site| {
        site.promotion = None;
        site.warnings.clear();
    })?;
    job::reschedule_lifecycle(cx, id, container)?;
    kv::put(&mut cx.txn, replica::key(id), &record)?;
    Ok(is_removed)
}

/// The only source that can mirror into a container without a loss: its own complete mirror. `None` if the container is
/// empty, so that any source can.
fn safe_source(
    cx: &ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
    contents: Contents,
) -> Result<Option<Peer>, ApplyError> {
    if kv::scan(&cx.txn, &version::all(id)).next().transpose()?.is_none() {
        return Ok(None);
    }
    let Queue { pending, failed } = Queue::read(&cx.txn, id)?;
    let (name, names) = (container.name.clone(), pending.length + failed.length);
    if names > 0 && contents != Contents::Saved {
        return Err(Reason::UnsentChanges { container: name, names }.into());
    }
    if let Some(record) = source::read(&cx.txn, id)?
        && let Some((ReplicationMode::Mirror, peer)) = record.target
        && matches!(record.pause(generation(&cx.txn)?), None | Some(PauseReason::Promoted))
        && record.initial().is_none()
    {
        return Ok(Some(peer));
    }
    Err(Reason::ReplicaNotEmpty { container: name }.into())
}

fn open(
    cx: &mut ApplyContext,
    (id, container): (&ContainerId, &ContainerRecord),
    source: Peer,
    discard: bool,
) -> Result<CommandResponse, ApplyError> {
    let mut record = replica::existing(&cx.txn, (id, container), None)?;
    let known = record.source.replace(source).unwrap_or(source);
    // A lower generation is a cluster that still runs although a restored one has replaced it.
    if source.container != known.container || source.generation < known.generation {
        return Err(Reason::OtherSource { container: container.name.clone() }.into());
    }
    if source.generation > known.generation && !discard {
        return Err(Reason::SourceRestored { container: container.name.clone() }.into());
    }
    let identity = identity(&cx.txn, (id, container), record.accepted)?;
    // A disk image that is rolled back repeats log indexes, but not their times.
    let session = JobId(((u128::from(cx.now()) << 64) | u128::from(cx.index)).to_be_bytes());
    (record.session, record.contact) = (Some((session, identity.generation)), Some(cx.date()));
    record.complete_up_to.take_if(|_| discard);
    kv::put(&mut cx.txn, replica::key(id), &record)?;
    Ok(CommandResponse::Session { session, identity })
}

/// Returns false if open uploads remain.
pub(crate) fn promote(
    cx: &mut ApplyContext,
    (id, container): (&ContainerId, &mut ContainerRecord),
    is_drill: bool,
) -> Result<bool, ApplyError> {
    let record = replica::existing(&cx.txn, (id, container), None)?;
    if orphan_parts::abort_some(cx, (id, container))?.1.is_some() {
        kv::put(&mut cx.txn, replica::key(id), &ReplicaRecord { session: None, ..record })?;
        return Ok(false);
    }
    if let (Some(peer), received @ 1..) = (record.source, record.checkpoints.received) {
        peers::update(&mut cx.txn, id, peer, |history| {
            (history.received, history.paused) = (received, None);
        })?;
    }
    cx.txn.delete(replica::key(id).into_bytes());
    if cx.partition.feature_level >= level::SITES {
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
