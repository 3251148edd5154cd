//! Builds a snapshot in a hidden target container, then publishes or discards it.

use super::{container, empty};
use crate::{
    CommandResponse, CreateSnapshot, DiscardSnapshot, DropImported, ImportBody, ImportObject,
    MAX_REMOVED, PublishSnapshot,
    compat::format1::pointed_version,
    error::ApplyError,
    kv::{
        self,
        containers::container::{self as containers, ContainerRecord, Format1Ids, SnapshotOrigin},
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
            revisions::{NextCurrent, ObjectAddress, ObjectRevisions},
        },
        packs::inline,
        validate,
    },
    reason::Reason,
};
use model::{BlobId, ContainerId, Frozen, JobId, Version, VersionId};

/// How far the versions of other partitions may be ahead of log time, in microseconds.
pub(crate) const MAX_VERSION_LEAD: u64 = 24 * 3600 * 1_000_000;

/// How far the log time of another partition may be ahead: a hundred years.
const MAX_LOG_TIME_LEAD: u64 = 36_500 * MAX_VERSION_LEAD;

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
    let before = containers::read_including_hidden(&cx.txn, &id)?;
    if let Some(existing) = before.as_ref().filter(|existing| !existing.is_hidden()) {
        let published = Some(SnapshotOrigin { hidden: false, ..snapshot });
        if existing.snapshot == published {
            let incarnation = existing.incarnation;
            return Ok(CommandResponse::SnapshotTarget { incarnation, published: true });
        }
        return Err(Reason::SnapshotTargetExists { container: existing.name.clone() }.into());
    }
    let new = || ContainerRecord {
        account: command.account.clone(),
        name: command.container.clone(),
        incarnation: cx.index,
        created: cx.date(),
        modified: cx.date(),
        policy: None,
        versioning: command.versioning,
        quota: None,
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
    let container = ContainerRecord {
        policy: command.policy.clone(),
        versioning: command.versioning,
        quota: command.quota,
        snapshot: Some(snapshot),
        ..before.unwrap_or_else(new)
    };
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
    let marker = VersionRecord::marker(command.policy.clone(), command.created, command.modified);
    let record = VersionRecord { delete_at: command.delete_at, ..marker };
    let authenticated = cx.is_authenticated(&command.protection);
    let mut record =
        with_body(cx, (object, &mut container), (version, record), &command.body, authenticated)?;
    record.copied_pointer = pointed_version(record.size, &command.description.media_type).is_some();
    let is_null = match command.id {
        Some(id) => id == VersionId::Null,
        None => command.latest && !container.versioning.has_ids(),
    };
    let current = command.latest.then_some(CurrentLink {
        version: Some(version),
        until: command.current_until,
        since: command.current_since.unwrap_or(command.created),
    });
    let mut revisions = ObjectRevisions::open(cx, &mut container, object)?;
    revisions.import(cx, (version, record), command.description.clone(), (is_null, current))?;
    if !command.protection.is_empty() {
        revisions.protect(cx, version, command.protection.clone())?;
    }
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(CommandResponse::Done)
}

/// Keeps later commits from using the number of an imported revision. A number far in the future would leave none for
/// them. From feature level 13 on, such a number binds only the later revisions of its object, because the source's log
/// time may be years ahead.
fn reserve_number(cx: &mut ApplyContext, version: Version) -> Result<(), Reason> {
    let limit = match cx.has_dates() {
        true => cx.now().saturating_add(MAX_LOG_TIME_LEAD),
        false => cx.now().max(cx.partition.last_version).saturating_add(MAX_VERSION_LEAD),
    };
    if version.0 > limit {
        return Err(Reason::VersionInFuture { version });
    }
    if !cx.has_dates() || version.0 <= cx.now().saturating_add(MAX_VERSION_LEAD) {
        cx.partition.last_version = cx.partition.last_version.max(version.0);
    }
    Ok(())
}

/// Checks an imported revision, writes its data, and returns its version record with the body filled in.
pub(crate) fn with_body(
    cx: &mut ApplyContext,
    (object, container): (ObjectAddress, &mut ContainerRecord),
    (version, record): (Version, VersionRecord),
    body: &ImportBody,
    authenticated: bool,
) -> Result<VersionRecord, ApplyError> {
    let ObjectAddress { container: id, name } = object;
    if version::exact(&cx.txn, id, name, version)?.is_some() {
        return Err(Reason::AlreadyImported { object: name.clone(), version }.into());
    }
    reserve_number(cx, version)?;
    if let &ImportBody::Parts { content, upload, ref parts } = body {
        let assembly = PartAssembly::check(cx, object, upload, parts)?.with_format(authenticated);
        let record = VersionRecord { overhead: assembly.overhead()?, ..record };
        check_content_id(cx, id, &content)?;
        transitions::unify(cx, object.at(version), &record.policy, &assembly.policies)?;
        let (size, body) = (assembly.bytes(), assembly.write(cx, container, version)?);
        return Ok(VersionRecord { blob: BlobId(upload.0), content, size, body, ..record });
    }
    if let &ImportBody::Bytes { content, hash, md5, ref bytes } = body {
        check_content_id(cx, id, &content)?;
        let (size, body) = (bytes.len() as u64, inline::write(cx, object.at(version), bytes)?);
        let (hash, overhead) = (Some(hash), validate::overhead(authenticated, size)?);
        return Ok(VersionRecord { content, size, overhead, hash, md5, body, ..record });
    }
    let &ImportBody::Content { content, blob, size, hash, md5, ref extents } = body else {
        return Ok(record);
    };
    let (chunks, bytes) = extents.as_deref().map_or((&[][..], 0), |extents| (extents, size));
    let added = extents::check_data(cx, id, &blob, chunks, bytes)?;
    check_content_id(cx, id, &content)?;
    transitions::unify(cx, object.at(version), &record.policy, added.policies())?;
    let written = extents::write(cx, object.at(version), &[], &added)?;
    let body = if extents.is_some() { VersionBody::Extents(written) } else { VersionBody::Drained };
    // Discarded data has no stored bytes, and its size is that of the plaintext.
    let overhead = validate::overhead(authenticated, bytes)?;
    Ok(VersionRecord { blob, content, size, overhead, hash, md5, body, ..record })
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
        let mut revisions = ObjectRevisions::open(cx, &mut container, object)?;
        if let Some(revision) = revisions.find(cx, *version)? {
            revisions.remove(cx, revision, NextCurrent::None, command.delete_grace)?;
        }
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
    if let Some(container) = containers::read(&cx.txn, id)?
        && container.snapshot.as_ref().is_some_and(|snapshot| snapshot.job == command.job)
    {
        return Ok(CommandResponse::Done);
    }
    let mut container = target(cx, id, Some(command.job))?;
    if (container.objects, container.bytes) != (command.objects, command.bytes) {
        let (name, objects, bytes) = (&container.name, container.objects, container.bytes);
        return Err(Reason::SnapshotIncomplete {
            container: name.clone(),
            versions: objects,
            bytes,
            expected_versions: command.objects,
            expected_bytes: command.bytes,
        }
        .into());
    }
    if let Some(snapshot) = &mut container.snapshot {
        snapshot.hidden = false;
    }
    // Each interrupted job may have left a few open uploads.
    orphan_parts::abort_some(cx, (id, &mut container))?;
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
    let response =
        empty::empty(cx, (id, &mut container), None, MAX_REMOVED, command.delete_grace)?.into();
    match response {
        CommandResponse::Flushed { complete: true, .. } => container::remove(cx, id),
        _ => kv::put(&mut cx.txn, containers::key(id), &container)?,
    }
    Ok(response)
}

/// The hidden container. Fails if it belongs to another job.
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
