//! Commits: new versions, and extents that are appended to existing ones.
//!
//! An *extent* is the data of one upload or append, with its chunk map. A *revision* is a version or a delete marker.
//! While a container keeps versions, a new one is *numbered*; otherwise it is the *null revision*, with the id `null`.

use super::{
    condition, event, lock, recent_deletion, rename,
    revisions::{self, NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Commit, CommitExtent, CommitMode, StoreObject, StoredVersion, UnixSeconds,
    VersionPayload,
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
            extents::{self, CheckedExtents, VersionRef},
            remove, transitions,
        },
        multipart::assembly::PartAssembly,
        packs::inline,
        validate,
    },
    pointed_version,
    reason::Reason,
};
use model::{
    BlobId, ContainerId, ContentId, Description, EventKind, ObjectName, SmallBytes, Version,
    Versioning, Which,
};

/// The data of a new version.
pub(crate) enum VersionData<'a> {
    Extents { blob: BlobId, extents: &'a CheckedExtents<'a> },
    Parts(Box<PartAssembly>),
    Bytes(&'a SmallBytes),
}

impl VersionData<'_> {
    fn blob(&self) -> BlobId {
        match self {
            Self::Extents { blob, .. } => *blob,
            Self::Parts(parts) => parts.blob(),
            Self::Bytes(_) => BlobId::NONE,
        }
    }

    fn event_kind(&self) -> EventKind {
        match self {
            Self::Parts(_) => EventKind::Completed,
            Self::Extents { .. } | Self::Bytes(_) => EventKind::Stored,
        }
    }

    /// The bytes that encryption added.
    fn overhead(&self, cx: &ApplyContext, command: &StoreObject) -> Result<u64, Reason> {
        if let Self::Parts(parts) = self {
            return parts.overhead();
        }
        let authenticated = cx.is_authenticated(&command.extras.protection);
        validate::overhead(authenticated, command.size)
    }
}

/// What happens to a version at the `delete_at` of a write, in seconds since 1970.
#[derive(Clone, Copy)]
enum Expiry {
    /// The write names no time.
    Unspecified,
    /// The version is kept, but the object has no current version any more.
    StopsBeingCurrent(u64),
    Deleted(u64),
}

/// Creates a version from uploaded chunks or inline data.
pub(crate) fn store(
    cx: &mut ApplyContext,
    command: &StoreObject,
) -> Result<CommandResponse, ApplyError> {
    reject_append(command.mode)?;
    let stored = write(cx, command)?;
    rename::remove_source(cx, command, &stored)?;
    Ok(CommandResponse::Stored(stored))
}

pub(crate) fn reject_append(mode: CommitMode) -> Result<(), Reason> {
    if mode == CommitMode::Append {
        return Err(Reason::AppendNotAllowed);
    }
    Ok(())
}

/// Applies the write command of release 0.1, which is also the only one that can append.
pub(crate) fn commit(
    cx: &mut ApplyContext,
    command: &Commit,
) -> Result<CommandResponse, ApplyError> {
    // Release 0.1 made an older version current by writing a pointer, an empty version that references it. A gateway
    // may have sent one just before the upgrade. Stored now, it would hide the version that it references.
    let is_pointer = pointed_version(command.size, &command.mime_type).is_some();
    if cx.features().has_revision_links() && command.mode == CommitMode::Version && is_pointer {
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
        match &command.content {
            VersionPayload::Chunks { blob, extents, .. } => {
                write_extents(cx, command, revisions, *blob, extents)
            }
            VersionPayload::Bytes { bytes, .. } => write_small(cx, command, revisions, bytes),
        }
    })
}

/// Creates a version from uploaded chunks, or appends them. An append to a missing object creates the object.
fn write_extents(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    blob: BlobId,
    extents: &[CommitExtent],
) -> Result<StoredVersion, ApplyError> {
    let added = extents::check_data(cx, &command.container, &blob, extents, command.size)?;
    let live = admit(cx, command, revisions)?;
    let is_overwrite = live.is_some();
    let stored = match live {
        Some(live) if command.mode == CommitMode::Append => {
            append(cx, command, revisions, live, blob, &added)?
        }
        _ => {
            let data = VersionData::Extents { blob, extents: &added };
            create(cx, command, revisions, is_overwrite, data)?
        }
    };
    Ok(StoredVersion { tolerance: added.tolerance(), dropped: added.dropped(), ..stored })
}

/// Creates a version from inline data. Such a version has no blob.
fn write_small(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    bytes: &SmallBytes,
) -> Result<StoredVersion, ApplyError> {
    let is_complete = command.size == bytes.len() as u64
        && command.hash.is_some()
        && command.content_id.is_some();
    if !is_complete {
        return Err(Reason::IncompleteInlineData.into());
    }
    let is_overwrite = admit(cx, command, revisions)?.is_some();
    create(cx, command, revisions, is_overwrite, VersionData::Bytes(bytes))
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

/// Creates the newest version of an object, for a write that [`admit`] has accepted.
pub(crate) fn create(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    is_overwrite: bool,
    data: VersionData,
) -> Result<StoredVersion, ApplyError> {
    if is_overwrite && revisions.container.versioning == Versioning::Disabled {
        let object = command.object.clone();
        let container = revisions.container.name.clone();
        return Err(Reason::OverwriteForbidden { object, container }.into());
    }
    let blob = data.blob();
    let content = command.content_id.unwrap_or(blob.into());
    check_content_id(cx, &command.container, &content)?;
    recent_deletion::check(cx, &command.container, &command.object, &content)?;

    // The replaced revisions go first, so that their bytes no longer count against the quota.
    let used_before = quota_bytes(revisions.container);
    let version = revisions.next_version(cx);
    remove_replaced(cx, command, revisions)?;
    let overhead = data.overhead(cx, command)?;
    // Parts have counted against the quota since they were uploaded. A rename is checked once its source is deleted.
    if !matches!(data, VersionData::Parts(_)) && command.extras.moved_from.is_none() {
        check_quota(revisions.container, command.size - overhead, used_before)?;
    }

    let event_kind = data.event_kind();
    let body = write_data(cx, command, revisions, version, data)?;
    let (lock, later_retention) = lock::for_new_version(cx, revisions.container, command.lock)?;
    // A delete marker's record supplies the defaults of the other fields.
    let blank = VersionRecord::marker(command.policy.clone(), cx.date(), cx.date());
    let record = VersionRecord {
        blob,
        content,
        size: command.size,
        overhead,
        hash: command.hash,
        md5: command.md5,
        body,
        notes: command.description.notes.clone(),
        lock,
        later_retention,
        ..blank
    };
    let stored = add_version(cx, command, revisions, version, record)?;
    event::record_write(cx, revisions, event_kind, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// Writes the records for the data of a new version, and returns the body for its version record.
fn write_data(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    version: Version,
    data: VersionData,
) -> Result<VersionBody, ApplyError> {
    let target = revisions.object.at(version);
    match data {
        VersionData::Extents { extents: added, .. } => {
            transitions::unify(cx, target, &command.policy, added.policies())?;
            Ok(VersionBody::Extents(extents::write(cx, target, &[], added)?))
        }
        VersionData::Parts(parts) => {
            transitions::unify(cx, target, &command.policy, &parts.policies)?;
            Ok(parts.write(cx, revisions.container, version)?)
        }
        VersionData::Bytes(bytes) => inline::write(cx, target, bytes),
    }
}

/// Adds a version record as the newest revision, with the command's metadata, protection and expiry time.
fn add_version(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
    version: Version,
    mut record: VersionRecord,
) -> Result<StoredVersion, ApplyError> {
    let numbered = revisions.container.versioning.keeps_versions();
    let expiry = match command.delete_at {
        None => Expiry::Unspecified,
        Some(at) if revisions.is_kept_after_expiry(numbered) => Expiry::StopsBeingCurrent(at),
        Some(at) => Expiry::Deleted(at),
    };
    if let Expiry::Deleted(at) = expiry {
        record.delete_at = Some(UnixSeconds::from_secs(at));
    }
    // `revisions.stored` takes the id from the record's links, which only `revisions.add` sets below. It would miss
    // that this is the null revision, so the id is computed here.
    let is_null = !numbered;
    let id = revisions.container.id_of(version, is_null);
    let stored = StoredVersion { id, ..revisions.stored(version, &record) };

    revisions.add(cx, numbered, version, record, command.description.clone())?;
    if !command.extras.protection.is_empty() {
        revisions.protect(cx, version, command.extras.protection.clone())?;
    }
    if let Expiry::StopsBeingCurrent(at) = expiry {
        revisions.set_current_until(cx, version, Some(UnixSeconds::from_secs(at)))?;
    }
    Ok(stored)
}

/// Removes the revisions that a new version replaces by the container's versioning.
fn remove_replaced(
    cx: &mut ApplyContext,
    command: &StoreObject,
    revisions: &mut ObjectRevisions,
) -> Result<(), ApplyError> {
    if command.mode == CommitMode::Keep {
        return Ok(());
    }
    let grace = command.delete_grace;
    let replaced = match revisions.container.versioning {
        Versioning::Newest(kept) => {
            // The new version will be one of those that are kept.
            return remove_surplus(cx, revisions, kept.saturating_sub(1), grace);
        }
        Versioning::Suspended | Versioning::Paused => revisions.replaced(cx)?,
        // Overwrites are forbidden, so this finds only what no read returns, such as an expired version.
        Versioning::Disabled if cx.features().hides_expired_versions() => revisions.replaced(cx)?,
        Versioning::Disabled | Versioning::Unlimited | Versioning::Keep(_) => None,
    };
    if let Some(replaced) = replaced {
        revisions.remove(cx, replaced, NextCurrent::Newest, grace)?;
    }
    Ok(())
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
    let surplus = version::surplus(&cx.txn, container, name, kept, cx.clock(), is_locked)?;
    for (version, _) in surplus.iter().rev() {
        if cost > remove::MAX_REMOVED_METACHUNKS {
            break;
        }
        // An earlier removal may have changed this record, so it is read again.
        let Some(revision) = revisions.find(cx, *version)? else { continue };
        let (_, record) = &revision;
        cost += remove::removal_cost(record);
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
    blob: BlobId,
    added: &CheckedExtents,
) -> Result<StoredVersion, ApplyError> {
    revisions.check_resizable(cx, &live)?;
    let mut description = revisions.description(cx, &live)?;
    let (version, mut record) = live;
    lock::permit(cx, &command.object, version, &record, false)?;
    check_appendable(command, &record)?;
    check_quota(revisions.container, command.size, quota_bytes(revisions.container))?;

    append_data(cx, command, revisions.object.at(version), &mut record, blob, added)?;
    append_metadata(command, &mut description)?;
    let expiry = match command.delete_at {
        None => Expiry::Unspecified,
        Some(at) if revisions.current_until().is_some() => Expiry::StopsBeingCurrent(at),
        Some(at) => Expiry::Deleted(at),
    };
    if let Expiry::Deleted(at) = expiry {
        record.delete_at = Some(UnixSeconds::from_secs(at));
    }

    let stored = revisions.stored(version, &record);
    revisions.change(cx, (version, record), Some(description))?;
    if let Expiry::StopsBeingCurrent(at) = expiry {
        revisions.set_current_until(cx, version, Some(UnixSeconds::from_secs(at)))?;
    }
    revisions.record_edit(cx, version)?;
    event::record_write(cx, revisions, EventKind::Stored, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// Rejects an append unless the version consists of extents, and keeps its content id.
fn check_appendable(command: &StoreObject, record: &VersionRecord) -> Result<(), Reason> {
    if !matches!(record.body, VersionBody::Extents(_)) {
        return Err(without_extents(&command.object, record));
    }
    if command.content_id.is_some_and(|content| content != record.content) {
        let object = command.object.clone();
        return Err(Reason::AppendChangesContentId { object, content: record.content });
    }
    Ok(())
}

/// Writes the appended extents, and adds them to the version record, which the caller writes.
fn append_data(
    cx: &mut ApplyContext,
    command: &StoreObject,
    target: VersionRef,
    record: &mut VersionRecord,
    blob: BlobId,
    added: &CheckedExtents,
) -> Result<(), ApplyError> {
    let written = extents::write(cx, target, record.extents(), added)?;
    if written.is_empty() {
        // No extent records that the blob was committed, so a tombstone must.
        blob::write_tombstone(cx, &blob, true)?;
    } else if record.size == 0 {
        // The appended data is all the data.
        record.hash = command.hash;
        record.md5 = command.md5;
    } else {
        // The hashes of two pieces do not give the hash of the whole.
        record.hash = None;
        record.md5 = None;
    }
    if let VersionBody::Extents(extents) = &mut record.body {
        extents.extend(written);
    }
    transitions::unify(cx, target, &record.policy, added.policies())?;
    record.size = record.size.saturating_add(command.size);
    revisions::data_changed(cx, record);
    Ok(())
}

/// Adds the properties and headers of an append to a version's metadata. New data invalidates the checksum.
fn append_metadata(command: &StoreObject, description: &mut Description) -> Result<(), Reason> {
    if command.size > 0 {
        description.checksum = None;
    }
    description.properties.extend(command.description.properties.clone());
    description.headers.extend(command.description.headers.clone());
    validate::description(description)
}

/// The reason why a small object, or a version whose data was discarded, cannot be appended to or truncated.
///
/// A small object is reported as a concurrent overwrite: the leader gives a small object extents before it proposes an
/// append (`unpack_for_append`), and the sender of a truncation has seen extents too.
pub(crate) fn without_extents(name: &ObjectName, record: &VersionRecord) -> Reason {
    let object = name.clone();
    match record.small_location() {
        Some(_) => Reason::ReplacedBySmallObject { object },
        None => Reason::ObjectDrained { object },
    }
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

/// Rejects a write of `size` bytes that exceeds the quota. A container that is already over its quota still accepts an
/// overwrite that leaves it with at most `used_before`, its bytes before the command.
pub(crate) fn check_quota(
    container: &ContainerRecord,
    size: u64,
    used_before: u64,
) -> Result<(), Reason> {
    let Some(quota) = container.quota else { return Ok(()) };
    let used = quota_bytes(container);
    let used_after = used.saturating_add(size);
    if used_after > quota && used_after > used_before {
        let container = container.name.clone();
        return Err(Reason::ByteLimitExceeded { container, quota, used, size });
    }
    Ok(())
}
