//! Builds a snapshot in a hidden target container, then publishes or discards it.
//!
//! A client's *job* creates the target, imports the revisions (versions and delete markers) of the source one by one,
//! and publishes the target, which makes it visible and frozen. An imported revision keeps its number, which is a log
//! time of the source's partition.

use super::{container, empty};
use crate::{
    CommandResponse, CreateSnapshot, Date, DiscardSnapshot, DropImported, ImportBody, ImportExtras,
    ImportObject, LogTime, MAX_REMOVED, PublishSnapshot, UnixSeconds,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self as containers, ContainerRecord, SnapshotOrigin},
        format1::pointed_version,
        objects::version::{self, CurrentLink, VersionBody, VersionRecord},
        properties,
    },
    machine::{
        ApplyContext,
        accounts::outbox,
        chunks::{extents, transitions},
        multipart::{assembly::PartAssembly, orphan_parts},
        objects::{
            commit::check_content_id,
            revisions::{self, NextCurrent, ObjectAddress},
        },
        packs::inline,
        validate,
    },
    reason::Reason,
};
use model::{ContainerId, Frozen, JobId, PolicyName, Version, VersionId};
use std::time::Duration;

/// How far the versions of other partitions may be ahead of log time.
pub(crate) const MAX_VERSION_LEAD: Duration = Duration::from_hours(24);

/// How far the log time of another partition may be ahead: a hundred years.
const MAX_LOG_TIME_LEAD: Duration = Duration::from_hours(36_500 * 24);

/// Creates a hidden target, or takes over one that another job abandoned.
pub(crate) fn create(
    cx: &mut ApplyContext,
    command: &CreateSnapshot,
) -> Result<CommandResponse, ApplyError> {
    validate::properties(&command.properties)?;
    container::check_versioning(command.versioning)?;
    let id = ContainerId::of(&command.account, &command.container);
    if id == command.source {
        return Err(Reason::SnapshotOfItself.into());
    }
    let snapshot = SnapshotOrigin {
        source: command.source,
        incarnation: command.source_incarnation,
        job: command.job,
        hidden: true,
    };
    let mut container = match containers::read_including_hidden(&cx.txn, &id)? {
        None => container::new_record(cx, &command.account, &command.container, command.versioning),
        Some(abandoned) if abandoned.is_hidden() => abandoned,
        Some(existing) => {
            let is_published_by_this_job =
                existing.snapshot == Some(SnapshotOrigin { hidden: false, ..snapshot });
            if is_published_by_this_job {
                let incarnation = existing.incarnation;
                return Ok(CommandResponse::SnapshotTarget { incarnation, published: true });
            }
            return Err(Reason::SnapshotTargetExists { container: existing.name }.into());
        }
    };
    container.policy.clone_from(&command.policy);
    container.versioning = command.versioning;
    container.quota = command.quota;
    container.snapshot = Some(snapshot);
    let incarnation = container.incarnation;
    let properties = command.properties.clone();
    properties::write(&mut cx.txn, properties::container_key(&id), properties)?;
    kv::put(&mut cx.txn, containers::key(&id), &container)?;
    Ok(CommandResponse::SnapshotTarget { incarnation, published: false })
}

/// Writes a revision as it is in the source.
pub(crate) fn import_object(
    cx: &mut ApplyContext,
    command: &ImportObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let mut container = target(cx, object.container, Some(command.job))?;
    validate::description(&command.description)?;
    let version = command.version;
    let record =
        without_body(&command.policy, command.created, command.modified, command.delete_at);
    let ImportExtras { protection, timeline } = &command.extras;
    let authenticated = cx.is_authenticated(protection);
    let mut record =
        with_body(cx, object, &mut container, version, record, &command.body, authenticated)?;
    record.timeline.clone_from(timeline);
    // A later version must rank above every turn.
    if let Some(log_time) = timeline.turns.iter().map(|turn| turn.log_time).max() {
        reserve_number(cx, Version(log_time))?;
    }
    // Release 0.1 named the current version with a *pointer*, a version that is recognized by its size and media type.
    record.copied_pointer = pointed_version(record.size, &command.description.media_type).is_some();
    let is_null = match command.id {
        Some(id) => id == VersionId::Null,
        // In a container without version ids, the current version is the null revision.
        None => command.latest && !container.versioning.has_ids(),
    };
    let current = if command.latest {
        let since = command.current_since.unwrap_or(command.created);
        Some(CurrentLink {
            version: Some(version),
            until: command.current_until.map(UnixSeconds::from_secs),
            since: Date::from_micros(since),
        })
    } else {
        None
    };
    revisions::with(cx, &mut container, object, |cx, revisions| {
        revisions.import(cx, (version, record), command.description.clone(), is_null, current)?;
        if !protection.is_empty() {
            revisions.protect(cx, version, protection.clone())?;
        }
        Ok(())
    })?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(CommandResponse::Done)
}

/// Keeps later commits from using the number of an imported revision. Rejects a number so far in the future that it
/// could leave none for them.
fn reserve_number(cx: &mut ApplyContext, version: Version) -> Result<(), Reason> {
    // A version's number is a log time.
    let numbered_at = LogTime::from_micros(version.0);
    // With `has_dates` (feature level 13), log time is separate from the date, and the source's may be years ahead.
    let limit = if cx.features().has_dates() {
        cx.log_time() + MAX_LOG_TIME_LEAD
    } else {
        cx.log_time().max(LogTime::from_micros(cx.partition.last_version)) + MAX_VERSION_LEAD
    };
    if numbered_at > limit {
        return Err(Reason::VersionInFuture { version });
    }
    // A number that is far ahead raises only the later numbers of its own object (see `next_version`), not those of the
    // partition.
    let is_far_ahead = cx.features().has_dates() && numbered_at > cx.log_time() + MAX_VERSION_LEAD;
    if !is_far_ahead {
        cx.partition.last_version = cx.partition.last_version.max(version.0);
    }
    Ok(())
}

/// The record of an imported revision before [`with_body`] adds the data. Until then it is a delete marker.
pub(crate) fn without_body(
    policy: &PolicyName,
    created_micros: u64,
    modified_micros: u64,
    delete_at_seconds: Option<u64>,
) -> VersionRecord {
    let created = Date::from_micros(created_micros);
    let modified = Date::from_micros(modified_micros);
    let marker = VersionRecord::marker(policy.clone(), created, modified);
    VersionRecord { delete_at: delete_at_seconds.map(UnixSeconds::from_secs), ..marker }
}

/// Checks an imported revision and writes its data. Returns `record`, which has no data yet, with the body filled in.
/// `authenticated` says whether the data has authenticated encryption.
pub(crate) fn with_body(
    cx: &mut ApplyContext,
    object: ObjectAddress,
    container: &mut ContainerRecord,
    version: Version,
    record: VersionRecord,
    body: &ImportBody,
    authenticated: bool,
) -> Result<VersionRecord, ApplyError> {
    let ObjectAddress { container: id, name } = object;
    if version::exact(&cx.txn, id, name, version)?.is_some() {
        return Err(Reason::AlreadyImported { object: name.clone(), version }.into());
    }
    reserve_number(cx, version)?;
    let target = object.at(version);
    match *body {
        ImportBody::Marker => Ok(record),
        ImportBody::Parts { content, upload, ref parts } => {
            let assembly =
                PartAssembly::check(cx, object, upload, parts)?.with_format(authenticated);
            let overhead = assembly.overhead()?;
            check_content_id(cx, id, &content)?;
            transitions::unify(cx, target, &record.policy, &assembly.policies)?;
            let blob = assembly.blob();
            let size = assembly.bytes();
            let body = assembly.write(cx, container, version)?;
            Ok(VersionRecord { blob, content, size, overhead, body, ..record })
        }
        ImportBody::Bytes { content, hash, md5, ref bytes } => {
            check_content_id(cx, id, &content)?;
            let body = inline::write(cx, target, bytes)?;
            let size = bytes.len() as u64;
            let overhead = validate::overhead(authenticated, size)?;
            Ok(VersionRecord { content, size, overhead, hash: Some(hash), md5, body, ..record })
        }
        ImportBody::Content { content, blob, size, hash, md5, extents: Some(ref imported) } => {
            let added = extents::check_data(cx, id, &blob, imported, size)?;
            check_content_id(cx, id, &content)?;
            transitions::unify(cx, target, &record.policy, added.policies())?;
            let body = VersionBody::Extents(extents::write(cx, target, &[], &added)?);
            let overhead = validate::overhead(authenticated, size)?;
            Ok(VersionRecord { blob, content, size, overhead, hash, md5, body, ..record })
        }
        // Discarded data has no stored bytes, and its size is that of the plaintext.
        ImportBody::Content { content, blob, size, hash, md5, extents: None } => {
            extents::check_data(cx, id, &blob, &[], 0)?;
            check_content_id(cx, id, &content)?;
            let body = VersionBody::Drained;
            let overhead = validate::overhead(authenticated, 0)?;
            Ok(VersionRecord { blob, content, size, overhead, hash, md5, body, ..record })
        }
    }
}

/// Removes imported versions.
pub(crate) fn drop_imported(
    cx: &mut ApplyContext,
    command: &DropImported,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = target(cx, id, Some(command.job))?;
    if command.versions.len() > MAX_REMOVED as usize {
        let count = command.versions.len();
        return Err(Reason::TooManyDropped { versions: count }.into());
    }
    for (name, version) in &command.versions {
        let object = ObjectAddress { container: id, name };
        revisions::with(cx, &mut container, object, |cx, revisions| {
            let Some(revision) = revisions.find(cx, *version)? else { return Ok(()) };
            revisions.remove(cx, revision, NextCurrent::None, command.delete_grace)
        })?;
    }
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    Ok(CommandResponse::Done)
}

/// Makes a complete target visible.
pub(crate) fn publish(
    cx: &mut ApplyContext,
    command: &PublishSnapshot,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    // A repeated command finds the target visible already.
    if let Some(container) = containers::read(&cx.txn, id)?
        && container.snapshot.as_ref().is_some_and(|snapshot| snapshot.job == command.job)
    {
        return Ok(CommandResponse::Done);
    }
    let mut container = target(cx, id, Some(command.job))?;
    if container.objects != command.objects || container.bytes != command.bytes {
        return Err(Reason::SnapshotIncomplete {
            container: container.name,
            versions: container.objects,
            bytes: container.bytes,
            expected_versions: command.objects,
            expected_bytes: command.bytes,
        }
        .into());
    }
    if let Some(snapshot) = &mut container.snapshot {
        snapshot.hidden = false;
    }
    // Each interrupted job may have left a few open uploads.
    orphan_parts::abort_some(cx, id, &mut container)?;
    container::block_public_acls(cx, id, &mut container)?;
    container.frozen = Frozen::Forever;
    container.modified = cx.latest_date(&container);
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    outbox::announce(cx, &container)?;
    Ok(CommandResponse::Done)
}

/// Removes a target and everything in it, in bounded steps.
pub(crate) fn discard(
    cx: &mut ApplyContext,
    command: &DiscardSnapshot,
) -> Result<CommandResponse, ApplyError> {
    let id = &command.container;
    let mut container = target(cx, id, command.job)?;
    let step = empty::empty(cx, id, &mut container, None, MAX_REMOVED, command.delete_grace)?;
    let is_empty = step.next.is_none();
    if is_empty {
        container::remove(cx, id);
    } else {
        kv::put(&mut cx.txn, containers::key(id), &container)?;
    }
    Ok(step.into())
}

/// The hidden container. Fails if it belongs to another job. An operator, who has no `job`, gets any.
pub(crate) fn target(
    cx: &ApplyContext,
    id: &ContainerId,
    job: Option<JobId>,
) -> Result<ContainerRecord, ApplyError> {
    let hidden = containers::read_including_hidden(&cx.txn, id)?.filter(ContainerRecord::is_hidden);
    let container = hidden.ok_or_else(|| containers::missing(id))?;
    let holder = container.snapshot.as_ref().map(|snapshot| snapshot.job);
    if job.is_some() && holder != job {
        return Err(Reason::SnapshotTakenOver { container: container.name.clone() }.into());
    }
    Ok(container)
}
