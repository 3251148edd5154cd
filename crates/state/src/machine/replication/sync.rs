//! The writes that a source makes to its replica, within a replication session.
//!
//! A *revision* is a version or a delete marker, and has the same number as at the source. A container's *lost history*
//! lists the periods in which a removed revision was current, and to which the container can no longer be rewound.

use crate::{
    CommandResponse, Date, ImportBody, LogTime, MAX_REMOVED, SyncObject, SyncedVersion,
    UnixSeconds,
    error::ApplyError,
    kv::{
        containers::{container::ContainerRecord, irreversible::ChangeKind},
        objects::version::{StoredRevision, VersionRecord},
        replication::alias,
    },
    machine::{
        ApplyContext,
        chunks::remove::{MAX_REMOVED_METACHUNKS, removal_cost},
        containers::{container, snapshot},
        objects::{
            commit, lock,
            revisions::{self, NextCurrent, ObjectAddress, ObjectRevisions},
        },
        validate,
    },
    reason::Reason,
};
use model::{
    CurrentVersion, Description, Foreign, PolicyName, Protection, Timeline, Version,
    VersionAttributes,
};

/// The longest version id or ETag that an imported version keeps from its former store.
const MAX_FOREIGN_BYTES: usize = 1024;

/// Changes one object of a replica: removes revisions, writes one, and sets the current version. If the removals are
/// too much work, the command does only some of them, and must be repeated.
pub(crate) fn sync(
    cx: &mut ApplyContext,
    command: &SyncObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let mut container = container::in_session(cx, object.container, command.session)?;
    if command.remove.len() > MAX_REMOVED as usize {
        return Err(Reason::TooManySyncedRemovals.into());
    }
    cx.record_irreversible(object.container, ChangeKind::ReplicaWrite, Some(object.name))?;
    let used_before = commit::quota_bytes(&container);
    let complete = revisions::with(cx, &mut container, object, |cx, revisions| {
        // Governance retentions yield to the source.
        revisions.bypass = true;
        if !remove_listed(cx, revisions, command)? {
            return Ok(false);
        }
        if let Some(synced) = &command.write {
            write(cx, revisions, synced, used_before, command.delete_grace)?;
        }
        revisions.set_current(cx, command.current)?;
        if let Some((version, timeline)) = &command.timeline {
            set_timeline(cx, revisions, *version, timeline)?;
        }
        Ok(true)
    })?;
    // The source's clock may be ahead, and a rewind skips what is later than the container's last change.
    container.modified = last_change(cx, &container).max(latest_time(cx.date(), command));
    container::save(cx, object.container, &container)?;
    Ok(CommandResponse::Progress { complete })
}

/// Writes a revision in place of any with its number. Without a body, only updates the attributes of the existing one.
fn write(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    synced: &SyncedVersion,
    used_before: u64,
    grace: u64,
) -> Result<(), ApplyError> {
    let attributes = &synced.attributes;
    check(cx, revisions, attributes)?;
    let Some((policy, body)) = &synced.body else {
        let former = revisions.attributes(cx, attributes.version)?;
        update(cx, revisions, attributes)?;
        return Ok(revisions.record_attributes(cx, attributes.version, former)?);
    };
    // The version is written again at once, so its removal must neither change the current version nor count as lost
    // history.
    let current = revisions.keeping_current(attributes.version);
    let lost_history = revisions.container.lost_history.clone();
    remove(cx, revisions, attributes.version, grace)?;
    revisions.container.lost_history = lost_history;
    insert(cx, revisions, attributes, policy, body, used_before)?;
    revisions.set_current(cx, current)?;
    Ok(())
}

/// Replaces the times at which the replica has seen the changes of a revision with the times of the source.
fn set_timeline(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    version: Version,
    timeline: &Timeline,
) -> Result<(), ApplyError> {
    let Some((_, mut record)) = revisions.find(cx, version)? else { return Ok(()) };
    let edited = timeline.edited.or(record.timeline.edited);
    record.timeline = Timeline { edited, ..timeline.clone() };
    Ok(revisions.change(cx, (version, record), None)?)
}

/// The new `modified` of a replica that changes now. A later date stays, because the source's clock may be ahead. A
/// date that is more than a day ahead comes from a wrong clock, and is replaced from feature level 13 on.
pub(super) fn last_change(cx: &ApplyContext, container: &ContainerRecord) -> Date {
    let now = cx.latest_date(container);
    let is_too_far_ahead = container.modified > now + snapshot::MAX_VERSION_LEAD;
    if is_too_far_ahead && cx.features().has_dates() { now } else { container.modified.max(now) }
}

/// The latest time that the command carries, but at least `now` and at most a day later.
fn latest_time(now: Date, command: &SyncObject) -> Date {
    let mut time = now;
    if let Some(SyncedVersion { attributes, .. }) = &command.write {
        time = time.max(Date::from_micros(attributes.created.max(attributes.modified)));
    }
    if let CurrentVersion::Version { since: Some(since), .. } = command.current {
        time = time.max(Date::from_micros(since));
    }
    time.min(now + snapshot::MAX_VERSION_LEAD)
}

/// Removes the revisions that the command lists, the oldest first. Returns false if that is too much work for one
/// command.
fn remove_listed(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &SyncObject,
) -> Result<bool, ApplyError> {
    let current = revisions.marked_current(cx)?.map(|(version, _)| version);
    let mut noncurrent = command.remove.clone();
    noncurrent.retain(|version| Some(*version) != current);
    noncurrent.sort_unstable();
    let mut cost = 0;
    for version in noncurrent {
        if cost > MAX_REMOVED_METACHUNKS {
            return Ok(false);
        }
        cost += remove(cx, revisions, version, command.delete_grace)?;
    }
    // The current version goes last, whatever it costs, in the same command that writes its successor.
    if let Some(current) = current
        && command.remove.contains(&current)
    {
        remove(cx, revisions, current, command.delete_grace)?;
    }
    Ok(true)
}

/// Removes a revision if it exists, in spite of a legal hold. Returns the cost.
fn remove(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    version: Version,
    grace: u64,
) -> Result<u64, ApplyError> {
    let Some((version, mut record)) = revisions.find(cx, version)? else { return Ok(0) };
    if record.lock.hold {
        record.lock.hold = false;
        revisions.change(cx, (version, record.clone()), None)?;
    }
    let cost = removal_cost(&record);
    revisions.remove(cx, (version, record), NextCurrent::None, grace)?;
    Ok(cost)
}

fn check(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    attributes: &VersionAttributes,
) -> Result<(), ApplyError> {
    if attributes.version == Version(0) {
        return Err(Reason::VersionZero.into());
    }
    check_not_in_future(cx, attributes)?;
    validate::description(&attributes.description)?;
    lock::check_copied(revisions.container, attributes.lock)?;
    check_foreign(cx, revisions.object, attributes)
}

fn check_not_in_future(cx: &ApplyContext, attributes: &VersionAttributes) -> Result<(), Reason> {
    let VersionAttributes { version, created, modified, .. } = *attributes;
    let mut latest = created.max(modified);
    // A version's number is a log time of the source. Below feature level 13, dates are log times too, so the number is
    // checked like a date. From that level on, log time may be ahead of the dates.
    if !cx.features().has_dates() {
        latest = latest.max(version.0);
    }
    // The limit follows log time. If it followed the highest version number, each write could add another day.
    if LogTime::from_micros(latest) > cx.log_time() + snapshot::MAX_VERSION_LEAD {
        return Err(Reason::VersionInFuture { version });
    }
    Ok(())
}

/// Checks the id and the ETag that a version had in another store. The id must name no other version of the object.
fn check_foreign(
    cx: &ApplyContext,
    object: ObjectAddress,
    attributes: &VersionAttributes,
) -> Result<(), ApplyError> {
    let Foreign { id, etag } = &attributes.foreign;
    let fits = |text: &str| (1..=MAX_FOREIGN_BYTES).contains(&text.len());
    let is_id_valid = id.as_deref().is_none_or(|id| fits(id) && id != "null");
    let is_etag_valid = etag.as_deref().is_none_or(fits);
    if !is_id_valid || !is_etag_valid {
        return Err(Reason::InvalidForeignId { max: MAX_FOREIGN_BYTES }.into());
    }
    if let Some(id) = id
        && let Some(other) = alias::read(&cx.txn, object.container, object.name, id)?
        && other != attributes.version
    {
        return Err(Reason::DuplicateAlias { object: object.name.clone(), version: other }.into());
    }
    Ok(())
}

fn with_attributes(record: VersionRecord, attributes: &VersionAttributes) -> StoredRevision {
    let VersionAttributes { version, created, modified, delete_at, .. } = *attributes;
    // A delete marker takes no lock.
    let lock = if record.is_marker() { record.lock } else { attributes.lock };
    let foreign = attributes.foreign.clone();
    (
        version,
        VersionRecord {
            created: Date::from_micros(created),
            modified: Date::from_micros(modified),
            delete_at: delete_at.map(UnixSeconds::from_secs),
            lock,
            foreign,
            ..record
        },
    )
}

/// Writes a new revision. `used_before` is the container's usage before the command.
fn insert(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    attributes: &VersionAttributes,
    policy: &PolicyName,
    body: &ImportBody,
    used_before: u64,
) -> Result<(), ApplyError> {
    let VersionAttributes { version, null, description, protection, .. } = attributes.clone();
    // The record begins as a delete marker without dates, and then gets its body and its attributes.
    let empty = VersionRecord::marker(policy.clone(), Date::MIN, Date::MIN);
    let authenticated = cx.is_authenticated(&protection);
    let record = snapshot::with_body(
        cx,
        revisions.object,
        revisions.container,
        version,
        empty,
        body,
        authenticated,
    )?;
    commit::check_quota(revisions.container, record.clear_size(), used_before)?;
    revisions.import(cx, with_attributes(record, attributes), description, null, None)?;
    if !protection.is_empty() {
        revisions.protect(cx, version, protection)?;
    }
    Ok(())
}

/// Changes the attributes of a revision. Under a compliance retention, only those that a client could change.
fn update(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    attributes: &VersionAttributes,
) -> Result<(), ApplyError> {
    let VersionAttributes { version, null, description, protection, .. } = attributes.clone();
    let name = revisions.object.name;
    let missing = || Reason::NoSuchVersion { object: name.clone(), version };
    let revision = revisions.find(cx, version)?.ok_or_else(missing)?;
    let old_description = revisions.description(cx, &revision)?;
    let encryption = revisions.protection(cx, &revision)?.encryption;
    let (_, record) = revision;
    if !is_allowed_under_retention(&record, old_description, attributes) {
        lock::permit_retention(cx, name, version, &record, true)?;
    }
    let description = if record.is_marker() { None } else { Some(description) };
    revisions.change(cx, with_attributes(record, attributes), description)?;
    // The data stays, so its encryption must stay too.
    revisions.protect(cx, version, Protection { encryption, ..protection })?;
    Ok(revisions.set_null(cx, version, null)?)
}

/// Whether a client could make this change to a version under a retention, such as other tags or a longer retention.
fn is_allowed_under_retention(
    old: &VersionRecord,
    old_description: Description,
    new: &VersionAttributes,
) -> bool {
    let with_new_tags = Description { tags: new.description.tags.clone(), ..old_description };
    new.description == with_new_tags
        && new.created == old.created.as_micros()
        && new.foreign.id == old.foreign.id
        && lock::extends(old.lock.retention, new.lock.retention)
}
