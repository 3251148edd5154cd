//! Hidden targets of snapshots.

use super::{
    Context,
    assembly::Assembly,
    commit::check_content_id,
    container, extents, flush, leftover, outbox,
    revisions::{Next, Object, Revisions},
    small,
};
use crate::{
    Answer, CreateSnapshot, DiscardSnapshot, DropImported, Failure, ImportBody, ImportObject,
    ImportVersion, MAX_REMOVED, PublishSnapshot,
    kv::{
        self,
        container::{self as containers, Container, OldHeads, Snapshot},
        first_release::pointed_version,
        head::{self, Body, Current, Head},
        properties,
    },
};
use model::{
    BlobId, ContainerId, Description, Error, ErrorKind, Frozen, JobId, Subject, Version, VersionId,
    check_properties,
};

/// How far the versions of other partitions may be ahead of log time, in microseconds.
const AHEAD: u64 = 24 * 3600 * 1_000_000;

/// Makes a hidden target, or takes over one that a job left behind.
pub(super) fn create(cx: &mut Context, command: &CreateSnapshot) -> Result<Answer, Failure> {
    check_properties(&command.properties)?;
    container::check_versioning(command.versioning)?;
    let id = ContainerId::of(&command.account, &command.container);
    if id == command.source {
        let message = "a container cannot be the snapshot of itself";
        return Err(Error::new(ErrorKind::Invalid, Subject::Container, message).into());
    }
    let snapshot = Snapshot {
        source: command.source,
        incarnation: command.source_incarnation,
        job: command.job,
        hidden: true,
    };
    let before = containers::any(&cx.txn, &id)?;
    if let Some(there) = before.as_ref().filter(|there| !there.is_hidden()) {
        let published = Some(Snapshot { hidden: false, ..snapshot });
        if there.snapshot == published {
            let incarnation = there.incarnation;
            return Ok(Answer::SnapshotTarget { incarnation, published: true });
        }
        let message = format!("container {} exists", there.name);
        return Err(Error::new(ErrorKind::AlreadyExists, Subject::Container, message).into());
    }
    let new = || Container {
        account: command.account.clone(),
        name: command.container.clone(),
        incarnation: cx.index,
        created: cx.now(),
        modified: cx.now(),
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
        old_heads: cx.has_links().then_some(OldHeads::Numbered),
        uploading: 0,
        documents: Default::default(),
        lock: None,
    };
    let container = Container {
        policy: command.policy.clone(),
        versioning: command.versioning,
        quota: command.quota,
        snapshot: Some(snapshot),
        ..before.unwrap_or_else(new)
    };
    let incarnation = container.incarnation;
    let properties = command.properties.clone();
    properties::write(&mut cx.txn, properties::of_container(&id), properties)?;
    kv::put(&mut cx.txn, containers::key(&id), &container)?;
    Ok(Answer::SnapshotTarget { incarnation, published: false })
}

/// Writes a revision as it is in the source.
pub(super) fn import_object(cx: &mut Context, command: &ImportObject) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    let mut container = target(cx, object.container, Some(command.job))?;
    command.description.check()?;
    let version = command.version;
    let marker = Head::marker(command.policy.clone(), command.created, command.modified);
    let head = Head { delete_at: command.delete_at, ..marker };
    let mut head = with_body(cx, (object, &mut container), (version, head), &command.body)?;
    head.copied_pointer = pointed_version(head.size, &command.description.media_type).is_some();
    let is_null = match command.id {
        Some(id) => id == VersionId::Null,
        None => command.latest && !container.versioning.has_ids(),
    };
    let current = command.latest.then_some(Current {
        version: Some(version),
        until: command.current_until,
        since: command.current_since.unwrap_or(command.created),
    });
    let mut revisions = Revisions::open(cx, &mut container, object)?;
    revisions.import(cx, (version, head), command.description.clone(), (is_null, current))?;
    if !command.protection.is_empty() {
        revisions.protect(cx, version, command.protection.clone())?;
    }
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(Answer::Done)
}

/// Writes a head of format 1 at every level, so that a pointer of the first release stays one. The
/// newest revision is current.
pub(super) fn import_version(cx: &mut Context, command: &ImportVersion) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    let mut container = target(cx, object.container, Some(command.job))?;
    let description = Description::from_flat(&command.mime_type, command.properties.clone());
    description.check()?;
    let marker = Head::marker(command.policy.clone(), command.created, command.modified);
    let head = Head { delete_at: command.delete_at, ..marker };
    let head = with_body(cx, (object, &mut container), (command.version, head), &command.body)?;
    let mut revisions = Revisions::open(cx, &mut container, object)?;
    revisions.import_flat(cx, (command.version, head), description)?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(Answer::Done)
}

/// Checks an imported revision, writes its extents, and puts its content into its head.
fn with_body(
    cx: &mut Context,
    (object, container): (Object, &mut Container),
    (version, head): (Version, Head),
    body: &ImportBody,
) -> Result<Head, Failure> {
    let Object { container: id, name } = object;
    if head::exact(&cx.txn, id, name, version)?.is_some() {
        let message = format!("version {version} of object {name} is imported already");
        return Err(Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into());
    }
    // A version from afar would leave none for what is committed after it.
    if version.0 > cx.now().max(cx.partition.last_version).saturating_add(AHEAD) {
        let message = format!("version {version} is of a time to come");
        return Err(Error::new(ErrorKind::Invalid, Subject::Object, message).into());
    }
    cx.partition.last_version = cx.partition.last_version.max(version.0);
    if let &ImportBody::Parts { content, upload, ref parts } = body {
        let assembly = Assembly::check(cx, object, upload, parts)?;
        check_content_id(cx, id, &content)?;
        let (size, body) = (assembly.bytes(), assembly.write(cx, container, version)?);
        return Ok(Head { blob: BlobId(upload.0), content, size, body, ..head });
    }
    if let &ImportBody::Bytes { content, hash, md5, ref bytes } = body {
        check_content_id(cx, id, &content)?;
        let (size, body) = (bytes.len() as u64, small::write(cx, object.at(version), bytes)?);
        return Ok(Head { content, size, hash: Some(hash), md5, body, ..head });
    }
    let &ImportBody::Content { content, blob, size, hash, md5, ref extents } = body else {
        return Ok(head);
    };
    let (chunks, bytes) = extents.as_deref().map_or((&[][..], 0), |extents| (extents, size));
    let added = extents::check_content(cx, id, &blob, chunks, bytes)?;
    check_content_id(cx, id, &content)?;
    let written = extents::write(cx, object.at(version), &[], &added)?;
    let body = if extents.is_some() { Body::Extents(written) } else { Body::Drained };
    Ok(Head { blob, content, size, hash, md5, body, ..head })
}

/// Removes versions again.
pub(super) fn drop_imported(cx: &mut Context, command: &DropImported) -> Result<Answer, Failure> {
    let id = &command.container;
    let mut container = target(cx, id, Some(command.job))?;
    if command.versions.len() > MAX_REMOVED as usize {
        let count = command.versions.len();
        let message = format!("at most {MAX_REMOVED} versions are dropped at once, not {count}");
        return Err(Error::invalid(message).into());
    }
    for (name, version) in &command.versions {
        let object = Object { container: id, name };
        let mut revisions = Revisions::open(cx, &mut container, object)?;
        if let Some(found) = revisions.find(cx, *version)? {
            revisions.take(cx, found, Next::None, command.delete_grace)?;
        }
    }
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    Ok(Answer::Done)
}

/// Shows a target that is whole.
pub(super) fn publish(cx: &mut Context, command: &PublishSnapshot) -> Result<Answer, Failure> {
    let id = &command.container;
    if let Some(container) = containers::read(&cx.txn, id)?
        && container.snapshot.as_ref().is_some_and(|snapshot| snapshot.job == command.job)
    {
        return Ok(Answer::Done);
    }
    let mut container = target(cx, id, Some(command.job))?;
    if (container.objects, container.bytes) != (command.objects, command.bytes) {
        let (name, objects, bytes) = (&container.name, container.objects, container.bytes);
        let message = format!(
            "the snapshot {name} has {objects} versions of {bytes} bytes; {} of {} are wanted",
            command.objects, command.bytes
        );
        return Err(Error::new(ErrorKind::Conflict, Subject::Container, message).into());
    }
    if let Some(snapshot) = &mut container.snapshot {
        snapshot.hidden = false;
    }
    // Jobs that broke off have left a few each.
    leftover::abort_some(cx, (id, &mut container))?;
    container.frozen = Frozen::Forever;
    container.modified = cx.now();
    kv::put(&mut cx.txn, containers::key(id), &container)?;
    outbox::announce(cx, &container)?;
    Ok(Answer::Done)
}

/// Removes a target with all that is in it.
pub(super) fn discard(cx: &mut Context, command: &DiscardSnapshot) -> Result<Answer, Failure> {
    let id = &command.container;
    let mut container = target(cx, id, command.job)?;
    let answer =
        flush::empty(cx, (id, &mut container), None, MAX_REMOVED, command.delete_grace)?.into();
    match answer {
        Answer::Flushed { complete: true, .. } => container::remove(cx, id),
        _ => kv::put(&mut cx.txn, containers::key(id), &container)?,
    }
    Ok(answer)
}

/// The hidden container, if it is this job's.
pub(super) fn target(
    cx: &Context,
    id: &ContainerId,
    job: Option<JobId>,
) -> Result<Container, Failure> {
    let found = containers::any(&cx.txn, id)?.filter(Container::is_hidden);
    let container = found.ok_or_else(|| containers::missing(id))?;
    let holder = container.snapshot.as_ref().map(|snapshot| snapshot.job);
    if job.is_some() && holder != job {
        let message = format!("another job makes the snapshot {} now", container.name);
        return Err(Error::new(ErrorKind::Conflict, Subject::Container, message).into());
    }
    Ok(container)
}
