//! The writes of a replica's session.

use crate::{
    CommandResponse, ImportBody, MAX_REMOVED, SyncObject, SyncedVersion,
    error::ApplyError,
    kv::{
        containers::container::ContainerRecord,
        objects::version::{StoredRevision, VersionRecord},
        replication::alias,
    },
    machine::{
        ApplyContext,
        chunks::remove::{MAX_REMOVED_METACHUNKS, removal_cost},
        containers::{container, snapshot},
        objects::{
            commit, lock,
            revisions::{NextCurrent, ObjectAddress, ObjectRevisions},
        },
        validate,
    },
    reason::Reason,
};
use model::{
    CurrentVersion, Description, Foreign, PolicyName, Protection, Version, VersionAttributes,
};

const MAX_FOREIGN_BYTES: usize = 1024;

pub(crate) fn sync(
    cx: &mut ApplyContext,
    command: &SyncObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let mut container = container::in_session(cx, object.container, command.session)?;
    if command.remove.len() > MAX_REMOVED as usize {
        return Err(Reason::TooManySyncedRemovals.into());
    }
    let used = commit::quota_bytes(&container);
    let mut revisions = ObjectRevisions::open(cx, &mut container, object)?;
    revisions.bypass = true;
    let complete = remove_listed(cx, &mut revisions, command)?;
    if complete {
        if let Some(SyncedVersion { attributes, body }) = &command.write {
            check(cx, &revisions, attributes)?;
            match body {
                Some(body) => {
                    let current = revisions.keeping_current(attributes.version);
                    // The version returns at once, so no history is lost.
                    let lost_history = revisions.container.lost_history.clone();
                    remove(cx, &mut revisions, attributes.version, command.delete_grace)?;
                    revisions.container.lost_history = lost_history;
                    insert(cx, &mut revisions, attributes, body, used)?;
                    revisions.set_current(cx, current)?;
                }
                None => update(cx, &mut revisions, attributes)?,
            }
        }
        revisions.set_current(cx, command.current)?;
    }
    container.modified = last_change(cx, &container).max(latest_time(cx.date(), command));
    container::save(cx, object.container, &container)?;
    Ok(CommandResponse::Progress { complete })
}

/// The date of a replica's last change, which is now or, by the source's clock, up to a day later.
pub(super) fn last_change(cx: &ApplyContext, container: &ContainerRecord) -> u64 {
    let now = cx.latest_date(container);
    let is_wrong = container.modified > now.saturating_add(snapshot::MAX_VERSION_LEAD);
    if is_wrong && cx.has_dates() { now } else { container.modified.max(now) }
}

/// The source's clock may be ahead, and a rewind skips what is later than the container's last change.
fn latest_time(now: u64, command: &SyncObject) -> u64 {
    let attributes = command.write.as_ref().map(|write| &write.attributes);
    let mut time = attributes.map_or(0, |new| new.created.max(new.modified));
    if let CurrentVersion::Version { since: Some(since), .. } = command.current {
        time = time.max(since);
    }
    time.clamp(now, now.saturating_add(snapshot::MAX_VERSION_LEAD))
}

/// Returns whether all were removed. The current version goes last, in the same command that writes its successor.
fn remove_listed(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &SyncObject,
) -> Result<bool, ApplyError> {
    let current = revisions.marked_current(cx)?.map(|(version, _)| version);
    let (mut versions, mut cost) = (command.remove.clone(), 0);
    versions.sort_by_key(|version| (Some(*version) == current, *version));
    for version in versions {
        if cost > MAX_REMOVED_METACHUNKS && Some(version) != current {
            return Ok(false);
        }
        cost += remove(cx, revisions, version, command.delete_grace)?;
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
    let Some(mut revision) = revisions.find(cx, version)? else { return Ok(0) };
    if std::mem::take(&mut revision.1.lock.hold) {
        revisions.change(cx, revision.clone(), None)?;
    }
    let cost = removal_cost(&revision.1);
    revisions.remove(cx, revision, NextCurrent::None, grace)?;
    Ok(cost)
}

fn check(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    attributes: &VersionAttributes,
) -> Result<(), ApplyError> {
    let VersionAttributes { version, created, modified, .. } = *attributes;
    if version == Version(0) {
        return Err(Reason::VersionZero.into());
    }
    // The limit does not move with the highest number, or each write could add another day.
    let latest =
        if cx.has_dates() { created.max(modified) } else { version.0.max(created).max(modified) };
    if latest > cx.now().saturating_add(snapshot::MAX_VERSION_LEAD) {
        return Err(Reason::VersionInFuture { version }.into());
    }
    validate::description(&attributes.description)?;
    lock::check_copied(revisions.container, attributes.lock)?;
    let Foreign { id, etag } = &attributes.foreign;
    let fits = |text: &String| (1..=MAX_FOREIGN_BYTES).contains(&text.len());
    if !id.iter().chain(etag).all(fits) || id.as_deref() == Some("null") {
        return Err(Reason::InvalidForeignId { max: MAX_FOREIGN_BYTES }.into());
    }
    let ObjectAddress { container, name } = revisions.object;
    if let Some(id) = id
        && let Some(other) = alias::read(&cx.txn, container, name, id)?
        && other != version
    {
        return Err(Reason::DuplicateAlias { object: name.clone(), version: other }.into());
    }
    Ok(())
}

fn with_attributes(record: VersionRecord, attributes: &VersionAttributes) -> StoredRevision {
    let VersionAttributes { version, created, modified, delete_at, .. } = *attributes;
    let lock = if record.is_marker() { record.lock } else { attributes.lock };
    let foreign = attributes.foreign.clone();
    (version, VersionRecord { created, modified, delete_at, lock, foreign, ..record })
}

/// Writes a new revision. `used` is the container's usage before the command.
fn insert(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    attributes: &VersionAttributes,
    (policy, body): &(PolicyName, ImportBody),
    used: u64,
) -> Result<(), ApplyError> {
    let VersionAttributes { version, null, description, protection, .. } = attributes.clone();
    let empty = (version, VersionRecord::marker(policy.clone(), 0, 0));
    let authenticated = cx.is_authenticated(&protection);
    let record = snapshot::with_body(
        cx,
        (revisions.object, &mut *revisions.container),
        empty,
        body,
        authenticated,
    )?;
    commit::check_quota(revisions.container, record.clear_size(), used)?;
    revisions.import(cx, with_attributes(record, attributes), description, (null, None))?;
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
    let tags = description.tags.clone();
    let retagged = Description { tags, ..revisions.description(cx, &revision)? };
    let encryption = revisions.protection(cx, &revision)?.encryption;
    let (_, record) = revision;
    if description != retagged
        || (attributes.created, &attributes.foreign.id) != (record.created, &record.foreign.id)
        || !lock::extends(record.lock.retention, attributes.lock.retention)
    {
        lock::permit_retention(cx, (name, version), &record, true)?;
    }
    let description = (!record.is_marker()).then_some(description);
    revisions.change(cx, with_attributes(record, attributes), description)?;
    revisions.protect(cx, version, Protection { encryption, ..protection })?;
    Ok(revisions.set_null(cx, version, null)?)
}
