//! Creating, changing, freezing and deleting containers.
//!
//! A *frozen* container rejects changes, either for ever or during a job's lease. A *hidden* container is an unfinished
//! snapshot. A *replica* is written only by a replication *session* of its source.

use super::job::{self, SettingKind};
use crate::{
    CommandResponse, CorrectCounters, CreateContainer, LogTime, PropertyChanges, SetFrozen,
    UpdateContainer,
    error::ApplyError,
    kv::{
        self,
        containers::{
            configuration::{self, ConfigurationRecord},
            container::{self, ContainerRecord, Format1Ids},
        },
        format1, properties,
        replication::{replica, source},
    },
    machine::{
        ApplyContext,
        accounts::outbox,
        multipart::orphan_parts,
        objects::{lock, recent_deletion, revisions},
        validate,
    },
    reason::Reason,
};
use model::{
    AccountName, ContainerId, ContainerName, DEFAULT_BLOCK, DocumentKind, Frozen, JobId, Versioning,
};
use std::time::Duration;

/// Maximum number of delete markers that one command removes.
pub(crate) const MAX_REMOVED_MARKERS: usize = 1000;

/// The maximum duration of a lease between renewals. A job that crashed must not keep a container
/// frozen permanently.
pub(crate) const MAX_FREEZE_LEASE: Duration = Duration::from_hours(1);

/// The upper limit of `Versioning::Newest`, with which each write removes the older versions.
const MAX_NEWEST: u32 = 100;

/// Creates a container. An existing one stays as it is.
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
    let mut container = new_record(cx, &command.account, &command.container, command.versioning);
    container.policy.clone_from(&command.policy);
    container.quota = command.quota;
    block_public_acls(cx, &id, &mut container)?;
    let properties = command.properties.clone();
    properties::write(&mut cx.txn, properties::container_key(&id), properties)?;
    save(cx, &id, &container)?;
    Ok(CommandResponse::Created { created: true })
}

/// Gives a new container the default public access block. Its revision is the container's incarnation, by which readers
/// know the block without fetching it. The caller writes the container.
pub(super) fn block_public_acls(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<(), ApplyError> {
    if cx.partition.feature_level < model::level::DEFAULT_BLOCKS {
        return Ok(());
    }
    let kind = DocumentKind::PublicAccess;
    let block = ConfigurationRecord(DEFAULT_BLOCK.to_vec());
    kv::put(&mut cx.txn, configuration::key(id, kind), &block)?;
    container.configurations.insert(kind, container.incarnation);
    Ok(())
}

/// The record of an empty container that this entry creates.
pub(super) fn new_record(
    cx: &ApplyContext,
    account: &AccountName,
    name: &ContainerName,
    versioning: Versioning,
) -> ContainerRecord {
    // Without this field the record is encoded in format 1, as feature level 1 requires.
    let format1_ids =
        if cx.features().has_revision_links() { Some(Format1Ids::Numbered) } else { None };
    ContainerRecord {
        account: account.clone(),
        name: name.clone(),
        incarnation: cx.index,
        created: cx.date(),
        modified: cx.date(),
        policy: None,
        versioning,
        quota: None,
        objects: 0,
        bytes: 0,
        live_objects: 0,
        live_bytes: 0,
        corrections: 0,
        frozen: Frozen::No,
        snapshot: None,
        format1_ids,
        uploading: 0,
        configurations: Default::default(),
        lock: None,
        role: Default::default(),
        lost_history: Default::default(),
    }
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
    replica::existing(&cx.txn, id, &container, Some(session))?;
    Ok(container)
}

/// The container whose settings a command changes. Fails if it is missing or frozen.
pub(crate) fn configurable(
    cx: &ApplyContext,
    id: &ContainerId,
) -> Result<ContainerRecord, ApplyError> {
    let mut container = container::unfrozen(&cx.txn, id, cx.log_time())?;
    if cx.features().has_revision_links() {
        format1::upgrade_container(&cx.txn, id, &mut container)?;
    }
    Ok(container)
}

/// Changes the settings of a container. A command that requests no change touches the container.
pub(crate) fn update(
    cx: &mut ApplyContext,
    command: &UpdateContainer,
) -> Result<CommandResponse, ApplyError> {
    let is_touch = command.properties.is_empty()
        && command.policy.is_none()
        && command.versioning.is_none()
        && command.quota.is_none();
    if is_touch {
        touch(cx, &command.container)?;
    } else {
        change_settings(cx, command)?;
    }
    Ok(CommandResponse::Done)
}

/// Marks a container as modified now, even a frozen one, and reports its state to its account and its webhooks.
fn touch(cx: &mut ApplyContext, id: &ContainerId) -> Result<(), ApplyError> {
    let mut container = container::existing(&cx.txn, id)?;
    container.modified = cx.latest_date(&container);
    save(cx, id, &container)?;
    Ok(job::touch(cx, id)?)
}

fn change_settings(cx: &mut ApplyContext, command: &UpdateContainer) -> Result<(), ApplyError> {
    let id = &command.container;
    let mut container = configurable(cx, id)?;
    let before = container.clone();
    let has_new_properties = change_properties(cx, id, &command.properties)?;
    if let Some(policy) = &command.policy {
        container.policy = policy.clone();
    }
    if let Some(versioning) = command.versioning {
        set_versioning(cx, id, &mut container, versioning)?;
    }
    if let Some(quota) = command.quota {
        container.quota = quota;
    }
    if has_new_properties || container != before {
        container.modified = cx.latest_date(&container);
        save(cx, id, &container)?;
        job::settings_changed(cx, id, SettingKind::Other)?;
    }
    Ok(())
}

/// Returns whether the properties differ afterwards.
fn change_properties(
    cx: &mut ApplyContext,
    id: &ContainerId,
    changes: &PropertyChanges,
) -> Result<bool, ApplyError> {
    if changes.is_empty() {
        return Ok(false);
    }
    let key = properties::container_key(id);
    let before = properties::read(&cx.txn, &key)?;
    let after = changes.apply_to(before.clone());
    validate::properties(&after)?;
    let has_changed = after != before;
    properties::write(&mut cx.txn, key, after)?;
    Ok(has_changed)
}

/// The caller writes the container.
fn set_versioning(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    versioning: Versioning,
) -> Result<(), ApplyError> {
    check_versioning(versioning)?;
    if versioning != container.versioning {
        // A replica has the versioning of its source, so only a source may change it, and must pass it on.
        if container.role.replica {
            return Err(Reason::ReplicaReadOnly { container: container.name.clone() }.into());
        }
        source::interrupt(&mut cx.txn, id, cx.partition.log_time)?;
        cx.record_end_of_versioning(id, container.versioning)?;
    }
    container.versioning = versioning;
    Ok(lock::check_versioning(container)?)
}

/// Removes a container that holds only delete markers and open uploads. Those are removed first.
pub(crate) fn delete(
    cx: &mut ApplyContext,
    id: &ContainerId,
) -> Result<CommandResponse, ApplyError> {
    let mut container = writable(cx, id)?;
    if container.objects > 0 {
        let versions = container.objects;
        return Err(Reason::ContainerHasVersions { container: container.name, versions }.into());
    }
    let complete = remove_dependents(cx, id, &mut container)?;
    if complete {
        kv::sites::update_bucket(&mut cx.txn, id, |site| *site = Default::default())?;
        remove(cx, id);
        cx.record_container_deletion(id)?;
        recent_deletion::record_container(cx, id)?;
        outbox::announce_deleted(cx, &container.account, &container.name)?;
    }
    Ok(CommandResponse::ContainerDeleted { complete })
}

/// One bounded step of removing a container's replication rule, uploads, delete markers and configurations, in this
/// order. Returns whether all are gone.
fn remove_dependents(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<bool, ApplyError> {
    // The replication rule must go first: the markers are removed below without entering its queue of changes, so a
    // rule that still ran would not pass their removal on to the replica.
    let is_rule_removed = source::remove(&mut cx.txn, id, container)?;
    if !is_rule_removed {
        return Ok(false);
    }
    kv::replication::peers::remove(&mut cx.txn, id)?;

    let (aborted, next_upload) = orphan_parts::abort_some(cx, id, container)?;
    if aborted > 0 {
        kv::put(&mut cx.txn, container::key(id), container)?;
    }
    if next_upload.is_some() {
        return Ok(false);
    }

    let are_markers_removed = revisions::remove_markers(cx, id, MAX_REMOVED_MARKERS)?;
    if !are_markers_removed {
        return Ok(false);
    }

    let mut configurations: Vec<_> = container.configurations.keys().copied().collect();
    if !kv::containers::event::former_rules(&cx.txn, id)?.0.is_empty() {
        configurations.push(model::DocumentKind::Notifications);
    }
    Ok(job::remove_configurations(cx, id, &configurations)?)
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
    let is_outdated = container.incarnation != command.incarnation
        || container.corrections != command.corrections;
    if is_outdated {
        return Ok(CommandResponse::Done);
    }
    container.objects = add_clamped(container.objects, command.objects);
    container.bytes = add_clamped(container.bytes, command.bytes);
    container.live_objects = add_clamped(container.live_objects, command.live_objects);
    container.live_bytes = add_clamped(container.live_bytes, command.live_bytes);
    container.corrections += 1;
    save(cx, id, &container)?;
    Ok(CommandResponse::Done)
}

fn add_clamped(counter: u64, delta: i128) -> u64 {
    let sum = i128::from(counter).saturating_add(delta);
    u64::try_from(sum.max(0)).unwrap_or(u64::MAX)
}

/// Freezes or thaws a container.
pub(crate) fn set_frozen(
    cx: &mut ApplyContext,
    command: &SetFrozen,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = container::existing(&cx.txn, id)?;
    let job = match command.frozen {
        Frozen::Lease { job, until } => {
            check_lease(until, cx.log_time())?;
            Some(job)
        }
        Frozen::No | Frozen::Forever => command.job,
    };
    // A command without a job comes from an operator, who may freeze or thaw any container.
    if let Some(job) = job {
        check_not_frozen_by_others(&container, job, cx.log_time())?;
    }
    // Only a permanent freeze counts as a setting.
    let was_permanent = container.frozen == Frozen::Forever;
    let is_permanent = command.frozen == Frozen::Forever;
    if was_permanent != is_permanent {
        job::settings_changed(cx, id, SettingKind::Other)?;
    }
    container.frozen = command.frozen;
    kv::put(&mut cx.txn, container::key(id), &container)?;
    Ok(CommandResponse::Done)
}

/// Rejects a job's command if the container is frozen permanently, or by the running lease of another job.
fn check_not_frozen_by_others(
    container: &ContainerRecord,
    job: JobId,
    now: LogTime,
) -> Result<(), Reason> {
    let name = &container.name;
    match container.frozen {
        Frozen::Forever => Err(Reason::LeaseOnFrozenContainer { container: name.clone() }),
        Frozen::Lease { job: holder, until } if holder != job && until > now.as_micros() => {
            Err(Reason::FrozenByOtherJob { container: name.clone() })
        }
        Frozen::Lease { .. } | Frozen::No => Ok(()),
    }
}

fn check_lease(until: u64, now: LogTime) -> Result<(), Reason> {
    let lease = LogTime::from_micros(until).since(now);
    if lease.is_zero() || lease > MAX_FREEZE_LEASE {
        return Err(Reason::InvalidFreezeLease { until, now: now.as_micros() });
    }
    Ok(())
}

/// The reason for rejecting a command that conflicts with an unfinished snapshot.
pub(crate) fn snapshot_in_progress(container: &ContainerRecord) -> Reason {
    Reason::SnapshotInProgress { container: container.name.clone() }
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
