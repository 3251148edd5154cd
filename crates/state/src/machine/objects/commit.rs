//! Commits: new versions, and extents that are appended to existing ones.

use super::{
    condition, event, lock,
    revisions::{self, NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Commit, CommitMode, StoreObject, StoredVersion, VersionPayload,
    error::ApplyError,
    kv::{
        self,
        containers::container::ContainerRecord,
        objects::{
            content,
            version::{self, StoredRevision, VersionBody, VersionRecord},
        },
    },
    machine::{
        ApplyContext,
        chunks::{
            blob,
            extents::{self, CheckedExtents},
            remove, transitions,
        },
        multipart::assembly::PartAssembly,
        packs::inline,
        validate,
    },
    pointed_version,
    reason::Reason,
};
use model::{BlobId, ContainerId, ContentId, EventKind, ObjectName, SmallBytes, Versioning, Which};

/// The data of a new version.
pub(crate) enum VersionData<'a> {
    Extents(&'a CheckedExtents<'a>),
    Parts(Box<PartAssembly>),
    Bytes(&'a SmallBytes),
}

pub(crate) fn store(
    cx: &mut ApplyContext,
    command: &StoreObject,
) -> Result<CommandResponse, ApplyError> {
    reject_append(command.mode)?;
    write(cx, command).map(CommandResponse::Stored)
}

pub(crate) fn reject_append(mode: CommitMode) -> Result<(), Reason> {
    if mode == CommitMode::Append {
        return Err(Reason::AppendNotAllowed);
    }
    Ok(())
}

pub(crate) fn commit(
    cx: &mut ApplyContext,
    command: &Commit,
) -> Result<CommandResponse, ApplyError> {
    // A gateway of release 0.1 may have sent this just before the upgrade. If it were stored now, its pointer would
    // become an empty version that hides the version it references.
    let is_pointer = pointed_version(command.size, &command.mime_type).is_some();
    if cx.has_links() && command.mode == CommitMode::Version && is_pointer {
        return Err(Reason::GatewayTooOld.into());
    }
    let StoredVersion { version, content, size, tolerance, dropped, .. } =
        write(cx, &command.clone().into())?;
    Ok(CommandResponse::Committed { version, content, size, tolerance, dropped })
}

/// Creates a version, or appends to the current one.
fn write(cx: &mut ApplyContext, command: &StoreObject) -> Result<StoredVersion, ApplyError> {
    let (VersionPayload::Chunks { incarnation, .. } | VersionPayload::Bytes { incarnation, .. }) =
        &command.content;
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        revisions.container.check_incarnation(*incarnation)?;
        validate::description(&command.description)?;
        let (blob, extents) = match &command.content {
            VersionPayload::Chunks { blob, extents, .. } => (blob, extents),
            VersionPayload::Bytes { bytes, .. } => {
                return write_small(cx, command, revisions, bytes);
            }
        };
        let added = extents::check_data(cx, object.container, blob, extents, command.size)?;
        let stored = match (command.mode, admit(cx, command, revisions)?) {
            (CommitMode::Append, Some(live)) => {
                append(cx, command, revisions, live, (*blob, &added))?
            }
            (_, live) => create(
                cx,
                command,
                revisions,
                live.is_some(),
                (*blob, VersionData::Extents(&added)),
            )?,
        };
        Ok(StoredVersion { tolerance: added.tolerance(), dropped: added.dropped(), ..stored })
    })
}

/// Creates a version from inline data. Such a version has no blob.
fn write_small(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    bytes: &SmallBytes,
) -> Result<StoredVersion, ApplyError> {
    if command.size != bytes.len() as u64 || command.hash.is_none() || command.content_id.is_none()
    {
        return Err(Reason::IncompleteInlineData.into());
    }
    let live = admit(cx, command, revisions)?.is_some();
    create(cx, command, revisions, live, (BlobId::NONE, VersionData::Bytes(bytes)))
}

/// Checks the mode and the conditions of a write. Returns the version that was readable before the write.
pub(crate) fn admit(
    cx: &ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
) -> Result<Option<StoredRevision>, ApplyError> {
    let container = &revisions.container;
    if command.mode == CommitMode::Version && !container.versioning.keeps_versions() {
        return Err(Reason::VersioningOff { container: container.name.clone() }.into());
    }
    condition::check(cx, revisions, Which::Current, &command.conditions)?;
    revisions.modifies = true;
    Ok(revisions.live(cx)?)
}

pub(crate) fn create(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    live: bool,
    (blob, source): (BlobId, VersionData),
) -> Result<StoredVersion, ApplyError> {
    let (id, name) = (&command.container, &command.object);
    let versioning = revisions.container.versioning;
    if versioning == Versioning::Disabled && live {
        let container = &revisions.container.name;
        return Err(Reason::OverwriteForbidden {
            object: name.clone(),
            container: container.clone(),
        }
        .into());
    }
    let content = command.content_id.unwrap_or(blob.into());
    check_content_id(cx, id, &content)?;
    let before = quota_bytes(revisions.container);
    let version = revisions.next_version(cx);
    remove_replaced(cx, command, revisions)?;
    let kind =
        if let VersionData::Parts(_) = source { EventKind::Completed } else { EventKind::Stored };
    let overhead = match &source {
        VersionData::Parts(parts) => parts.overhead()?,
        _ => validate::overhead(cx.is_authenticated(&command.extras.protection), command.size)?,
    };
    let body = match source {
        VersionData::Extents(added) => {
            check_quota(revisions.container, command.size - overhead, before)?;
            transitions::unify(
                cx,
                revisions.object.at(version),
                &command.policy,
                added.policies(),
            )?;
            VersionBody::Extents(extents::write(cx, revisions.object.at(version), &[], added)?)
        }
        VersionData::Bytes(bytes) => {
            check_quota(revisions.container, command.size - overhead, before)?;
            inline::write(cx, revisions.object.at(version), bytes)?
        }
        // The parts already count against the quota.
        VersionData::Parts(parts) => {
            transitions::unify(cx, revisions.object.at(version), &command.policy, &parts.policies)?;
            parts.write(cx, revisions.container, version)?
        }
    };
    let numbered = versioning.keeps_versions();
    let until = command.delete_at.filter(|_| revisions.is_kept_after_expiry(numbered));
    let (lock, later_retention) = lock::for_new_version(cx, revisions.container, command.lock)?;
    let record = VersionRecord {
        blob,
        content,
        size: command.size,
        overhead,
        hash: command.hash,
        md5: command.md5,
        delete_at: command.delete_at.filter(|_| until.is_none()),
        body,
        notes: command.description.notes.clone(),
        lock,
        later_retention,
        ..VersionRecord::marker(command.policy.clone(), cx.date(), cx.date())
    };
    let id = revisions.container.id_of(version, !numbered);
    let stored = StoredVersion { id, ..revisions.stored(version, &record) };
    revisions.add(cx, numbered, version, record, command.description.clone())?;
    if !command.extras.protection.is_empty() {
        revisions.protect(cx, version, command.extras.protection.clone())?;
    }
    if until.is_some() {
        revisions.set_current_until(cx, version, until)?;
    }
    event::record_write(cx, revisions, kind, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// Removes the revisions that a new version replaces by the container's versioning.
fn remove_replaced(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
) -> Result<(), ApplyError> {
    let grace = command.delete_grace;
    let replaced = match revisions.container.versioning {
        _ if command.mode == CommitMode::Keep => None,
        Versioning::Suspended | Versioning::Paused => revisions.replaced(cx)?,
        Versioning::Disabled if cx.has_links() => revisions.replaced(cx)?,
        Versioning::Newest(kept) => {
            return remove_surplus(cx, revisions, kept.saturating_sub(1), grace);
        }
        Versioning::Disabled | Versioning::Unlimited | Versioning::Keep(_) => None,
    };
    replaced.map_or(Ok(()), |replaced| revisions.remove(cx, replaced, NextCurrent::Newest, grace))
}

/// Removes the revisions older than the newest `kept` versions, oldest first, within the work limit of one command. The
/// next write removes more.
fn remove_surplus(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    kept: u32,
    grace: u64,
) -> Result<(), ApplyError> {
    let ObjectAddress { container, name } = revisions.object;
    let mut cost = 0;
    let is_locked = |record: &VersionRecord| cx.is_locked(record);
    let surplus = version::surplus(&cx.txn, container, name, kept, cx.expiry_clock(), is_locked)?;
    for (version, _) in surplus.iter().rev() {
        if cost > remove::MAX_REMOVED_METACHUNKS {
            break;
        }
        let Some(revision) = revisions.find(cx, *version)? else { continue };
        cost += remove::removal_cost(&revision.1);
        event::record_removal(cx, revisions, &revision, event::AUTOMATIC)?;
        revisions.remove(cx, revision, NextCurrent::None, grace)?;
    }
    Ok(())
}

/// Appends to the current version, which keeps its number, content id, media type and policy.
fn append(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    live: StoredRevision,
    (blob, added): (BlobId, &CheckedExtents),
) -> Result<StoredVersion, ApplyError> {
    let name = &command.object;
    revisions.check_resizable(cx, &live)?;
    let mut description = revisions.description(cx, &live)?;
    let (version, mut record) = live;
    lock::permit(cx, (name, version), &record, false)?;
    let VersionBody::Extents(extents) = &mut record.body else {
        return Err(without_extents(name, &record).into());
    };
    if command.content_id.is_some_and(|content| content != record.content) {
        let existing = record.content;
        return Err(
            Reason::AppendChangesContentId { object: name.clone(), content: existing }.into()
        );
    }
    check_quota(revisions.container, command.size, quota_bytes(revisions.container))?;
    let written = extents::write(cx, revisions.object.at(version), extents, added)?;
    if written.is_empty() {
        // No extent records that the blob was committed, so a tombstone must.
        blob::write_tombstone(cx, &blob, true)?;
    } else if record.size == 0 {
        (record.hash, record.md5) = (command.hash, command.md5);
    } else {
        (record.hash, record.md5) = (None, None);
    }
    extents.extend(written);
    transitions::unify(cx, revisions.object.at(version), &record.policy, added.policies())?;
    record.size = record.size.saturating_add(command.size);
    revisions::data_changed(cx, &mut record);
    let until = revisions.current_until().and(command.delete_at);
    record.delete_at = command.delete_at.filter(|_| until.is_none()).or(record.delete_at);
    description.checksum.take_if(|_| command.size > 0);
    description.properties.extend(command.description.properties.clone());
    description.headers.extend(command.description.headers.clone());
    validate::description(&description)?;
    let stored = revisions.stored(version, &record);
    revisions.change(cx, (version, record), Some(description))?;
    if until.is_some() {
        revisions.set_current_until(cx, version, until)?;
    }
    event::record_write(cx, revisions, EventKind::Stored, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// The reason why a small object, or a version whose data was discarded, cannot be appended to or truncated. The writer
/// saw extents or no version, so a small object must have been written since.
pub(crate) fn without_extents(name: &ObjectName, record: &VersionRecord) -> Reason {
    if record.small_location().is_none() {
        return Reason::ObjectDrained { object: name.clone() };
    }
    Reason::ReplacedBySmallObject { object: name.clone() }
}

/// Rejects a content id that another version in the container has.
pub(crate) fn check_content_id(
    cx: &ApplyContext,
    container: &ContainerId,
    id: &ContentId,
) -> Result<(), ApplyError> {
    let existing: Option<content::ContentIndexEntry> =
        kv::get(&cx.txn, content::key(container, id).as_bytes())?;
    let Some(content::ContentIndexEntry { object, version }) = existing else { return Ok(()) };
    Err(Reason::DuplicateContentId { object, version, content: *id }.into())
}

/// The bytes that count against the quota.
pub(crate) fn quota_bytes(container: &ContainerRecord) -> u64 {
    container.usage().bytes
}

/// Rejects a write of `more` bytes that exceeds the quota. A container that is already over its quota still accepts an
/// overwrite that leaves it with at most the `before` bytes that it had.
pub(crate) fn check_quota(
    container: &ContainerRecord,
    more: u64,
    before: u64,
) -> Result<(), Reason> {
    let bytes = quota_bytes(container).saturating_add(more);
    match container.quota {
        Some(quota) if bytes > quota && bytes > before => {
            let (used, container) = (quota_bytes(container), container.name.clone());
            Err(Reason::ByteLimitExceeded { container, quota, used, size: more })
        }
        _ => Ok(()),
    }
}
