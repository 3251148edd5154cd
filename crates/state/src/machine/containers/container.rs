//! Creating, changing, freezing and deleting containers.

use super::job;
use crate::{
    CommandResponse, CorrectCounters, CreateContainer, SetFrozen, UpdateContainer,
    compat::format1,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self, ContainerRecord, Format1Ids},
        properties,
        replication::{replica, source},
    },
    machine::{
        ApplyContext,
        accounts::outbox,
        multipart::orphan_parts,
        objects::{lock, revisions},
        validate,
    },
    reason::Reason,
};
use model::{AccountName, ContainerId, ContainerName, Frozen, JobId, Versioning};

/// Maximum number of delete markers that one command removes.
pub(crate) const MAX_REMOVED_MARKERS: usize = 1000;

/// The maximum duration of a lease between renewals, in microseconds. A job that crashed must not keep a container
/// frozen permanently.
pub(crate) const MAX_FREEZE_LEASE: u64 = 3600 * 1_000_000;

/// The upper limit of `Versioning::Newest`, with which each write removes the older versions.
const MAX_NEWEST: u32 = 100;

pub(crate) fn create(
    cx: &mut ApplyContext,
    command: &CreateContainer,
) -> Result<CommandResponse, ApplyError> {
    validate::properties(&command.properties)?;
    check_versioning(command.versioning)?;
    let id = ContainerId::of(&command.account, &command.container);
    match container::read_including_hidden(&cx.txn, &id)? {
        Some(existing) if existing.is_hidden() => {
            return Err(snapshot_in_progress(&existing).into());
        }
        Some(_) => return Ok(CommandResponse::Created { created: false }),
        None => {}
    }
    let container = ContainerRecord {
        account: command.account.clone(),
        name: command.container.clone(),
        incarnation: cx.index,
        created: cx.date(),
        modified: cx.date(),
        policy: command.policy.clone(),
        versioning: command.versioning,
        quota: command.quota,
        objects: 0,
        bytes: 0,
        live_objects: 0,
        live_bytes: 0,
        corrections: 0,
        frozen: Frozen::No,
        snapshot: None,
        format1_ids: cx.has_links().then_some(Format1Ids::Numbered),
        uploading: 0,
        configurations: Default::default(),
        lock: None,
        role: Default::default(),
        lost_history: Default::default(),
    };
    let properties = command.properties.clone();
    properties::write(&mut cx.txn, properties::container_key(&id), properties)?;
    save(cx, &id, &container)?;
    Ok(CommandResponse::Created { created: true })
}

/// The container whose objects a client changes. Fails if it is missing, frozen or a replica.
pub(crate) fn writable(cx: &ApplyContext, id: &ContainerId) -> Result<ContainerRecord, ApplyError> {
    let container = configurable(cx, id)?;
    if container.role.replica {
        return Err(Reason::ReplicaReadOnly { container: container.name }.into());
    }
    Ok(container)
}

/// The replica that a session writes. Fails if it is missing or frozen, or if the session has ended.
pub(crate) fn in_session(
    cx: &ApplyContext,
    id: &ContainerId,
    session: JobId,
) -> Result<ContainerRecord, ApplyError> {
    let container = configurable(cx, id)?;
    replica::existing(&cx.txn, (id, &container), Some(session))?;
    Ok(container)
}

/// The container whose settings a command changes. Fails if it is missing or frozen.
pub(crate) fn configurable(
    cx: &ApplyContext,
    id: &ContainerId,
) -> Result<ContainerRecord, ApplyError> {
    let mut container = container::unfrozen(&cx.txn, id, cx.now())?;
    if cx.has_links() {
        format1::upgrade_container(&cx.txn, id, &mut container)?;
    }
    Ok(container)
}

pub(crate) fn update(
    cx: &mut ApplyContext,
    command: &UpdateContainer,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let changes = !command.properties.is_empty()
        || command.policy.is_some()
        || command.versioning.is_some()
        || command.quota.is_some();
    let mut container = match changes {
        true => configurable(cx, id)?,
        false => container::existing(&cx.txn, id)?,
    };
    let before = container.clone();
    let mut is_unchanged = changes;
    if !command.properties.is_empty() {
        let key = properties::container_key(id);
        let before = properties::read(&cx.txn, &key)?;
        let properties = command.properties.apply_to(before.clone());
        validate::properties(&properties)?;
        is_unchanged = properties == before;
        properties::write(&mut cx.txn, key, properties)?;
    }
    if let Some(policy) = &command.policy {
        container.policy = policy.clone();
    }
    if let Some(versioning) = command.versioning {
        check_versioning(versioning)?;
        if versioning != container.versioning {
            // A replica has the versioning of its source.
            if container.role.replica {
                return Err(Reason::ReplicaReadOnly { container: container.name }.into());
            }
            source::interrupt(&mut cx.txn, id, cx.partition.log_time)?;
        }
        container.versioning = versioning;
        lock::check_versioning(&container)?;
    }
    if let Some(quota) = command.quota {
        container.quota = quota;
    }
    // A command that requests no change is a touch, and is not skipped here.
    if is_unchanged && container == before {
        return Ok(CommandResponse::Done);
    }
    container.modified = cx.latest_date(&container);
    save(cx, id, &container)?;
    if changes {
        super::job::settings_changed(cx, id, false)?;
    } else {
        job::touch(cx, id)?;
    }
    Ok(CommandResponse::Done)
}

/// Removes a container that holds only delete markers and open uploads. Those are removed first.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    id: &ContainerId,
) -> Result<CommandResponse, ApplyError> {
    let mut container = writable(cx, id)?;
    if container.objects > 0 {
        let (name, objects) = (&container.name, container.objects);
        return Err(
            Reason::ContainerHasVersions { container: name.clone(), versions: objects }.into()
        );
    }
    // The markers are removed without queueing their names, so the rule must go first.
    if !source::remove(&mut cx.txn, (id, &mut container))? {
        return Ok(CommandResponse::ContainerDeleted { complete: false });
    }
    kv::replication::peers::remove(&mut cx.txn, id)?;
    let (aborted, next) = orphan_parts::abort_some(cx, (id, &mut container))?;
    if aborted > 0 {
        kv::put(&mut cx.txn, container::key(id), &container)?;
    }
    let complete = next.is_none() && revisions::remove_markers(cx, id, MAX_REMOVED_MARKERS)?;
    let configurations: Vec<_> = container.configurations.keys().copied().collect();
    let complete = complete && job::remove_configurations(cx, id, &configurations)?;
    if complete {
        kv::sites::update_bucket(&mut cx.txn, id, |site| *site = Default::default())?;
        remove(cx, id);
        outbox::announce_deleted(cx, &container.account, &container.name)?;
    }
    Ok(CommandResponse::ContainerDeleted { complete })
}

/// Removes the records of an empty container.
pub(crate) fn remove(cx: &mut ApplyContext, id: &ContainerId) {
    cx.txn.delete(container::key(id).into_bytes());
    cx.txn.delete(properties::container_key(id).into_bytes());
}

/// Reports the state of a container, or its absence, to its account.
pub(crate) fn refresh(
    cx: &mut ApplyContext,
    account: &AccountName,
    name: &ContainerName,
) -> Result<CommandResponse, ApplyError> {
    let record = container::read(&cx.txn, &ContainerId::of(account, name))?;
    match &record {
        Some(container) => outbox::announce(cx, container)?,
        None => outbox::announce_deleted(cx, account, name)?,
    }
    Ok(CommandResponse::ContainerRefreshed { exists: record.is_some() })
}

/// Corrects the counters of a container, unless they were corrected or the container was re-created since the recount.
pub(crate) fn correct(
    cx: &mut ApplyContext,
    command: &CorrectCounters,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = container::existing(&cx.txn, id)?;
    let counted = (container.incarnation, container.corrections);
    if counted != (command.incarnation, command.corrections) {
        return Ok(CommandResponse::Done);
    }
    for (counter, delta) in [
        (&mut container.objects, command.objects),
        (&mut container.bytes, command.bytes),
        (&mut container.live_objects, command.live_objects),
        (&mut container.live_bytes, command.live_bytes),
    ] {
        let corrected = i128::from(*counter).saturating_add(delta).clamp(0, i128::from(u64::MAX));
        *counter = u64::try_from(corrected).unwrap_or(u64::MAX);
    }
    container.corrections += 1;
    save(cx, id, &container)?;
    Ok(CommandResponse::Done)
}

/// Freezes or thaws a container.
pub(crate) fn set_frozen(
    cx: &mut ApplyContext,
    command: &SetFrozen,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = container::existing(&cx.txn, id)?;
    let holder = match container.frozen {
        Frozen::Lease { job, .. } if container.frozen.at(cx.now()) => Some(job),
        _ => None,
    };
    let job = match command.frozen {
        Frozen::Lease { job, until } => {
            check_lease(until, cx.now())?;
            Some(job)
        }
        Frozen::No | Frozen::Forever => command.job,
    };
    if job.is_some() {
        if container.frozen == Frozen::Forever {
            return Err(Reason::LeaseOnFrozenContainer { container: container.name.clone() }.into());
        }
        if holder.is_some() && holder != job {
            return Err(Reason::FrozenByOtherJob { container: container.name.clone() }.into());
        }
    }
    if (container.frozen == Frozen::Forever) != (command.frozen == Frozen::Forever) {
        super::job::settings_changed(cx, id, false)?;
    }
    container.frozen = command.frozen;
    kv::put(&mut cx.txn, container::key(id), &container)?;
    Ok(CommandResponse::Done)
}

fn check_lease(until: u64, now: u64) -> Result<(), Reason> {
    match until > now && until - now <= MAX_FREEZE_LEASE {
        true => Ok(()),
        false => Err(Reason::InvalidFreezeLease { until, now }),
    }
}

/// The reason for rejecting a command that conflicts with an unfinished snapshot.
pub(crate) fn snapshot_in_progress(container: &ContainerRecord) -> Reason {
    let name = &container.name;
    Reason::SnapshotInProgress { container: name.clone() }
}

/// Writes a container and reports its state to its account.
pub(crate) fn save(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &ContainerRecord,
) -> Result<(), ApplyError> {
    kv::put(&mut cx.txn, container::key(id), container)?;
    Ok(outbox::announce(cx, container)?)
}

pub(crate) fn check_versioning(versioning: Versioning) -> Result<(), Reason> {
    match versioning {
        Versioning::Keep(0 | 1) => Err(Reason::TooFewVersionsKept),
        Versioning::Newest(kept) if !(1..=MAX_NEWEST).contains(&kept) => {
            Err(Reason::InvalidNewestCount { kept, max: MAX_NEWEST })
        }
        _ => Ok(()),
    }
}
