//! Commits: new versions, and extents that are appended to existing ones.

use super::{
    Context,
    assembly::Assembly,
    blob, condition, event,
    extents::{self, Checked},
    lock, remove,
    revisions::{self, Next, Object, Revisions},
    small,
};
use crate::{
    Answer, Commit, CommitMode, Content, Failure, StoreObject, Stored,
    kv::{
        self,
        container::Container,
        content,
        head::{self, Body, Head, Versioned},
    },
    pointed_version,
    read::drained_object,
};
use model::{
    BlobId, ContainerId, ContentId, Error, ErrorKind, EventKind, ObjectName, SmallBytes, Subject,
    Versioning, Which,
};

/// The bytes of a new version.
pub(super) enum Source<'a> {
    Extents(&'a Checked<'a>),
    Parts(Box<Assembly>),
    Bytes(&'a SmallBytes),
}

pub(super) fn store(cx: &mut Context, command: &StoreObject) -> Result<Answer, Failure> {
    refuse_append(command.mode)?;
    write(cx, command).map(Answer::Stored)
}

pub(super) fn refuse_append(mode: CommitMode) -> Result<(), Error> {
    if mode == CommitMode::Append {
        return Err(Error::invalid("only a commit can append to an object"));
    }
    Ok(())
}

pub(super) fn commit(cx: &mut Context, command: &Commit) -> Result<Answer, Failure> {
    // A gateway of the first release may have sent it just before the raise. Stored now, its pointer
    // would be an empty version in place of the one that it names.
    let is_pointer = pointed_version(command.size, &command.mime_type).is_some();
    if cx.has_links() && command.mode == CommitMode::Version && is_pointer {
        let message = "this gateway is too old to change versions: use the cluster's release";
        return Err(Error::new(ErrorKind::Unavailable, Subject::Container, message).into());
    }
    let Stored { version, content, size, tolerance, dropped, .. } =
        write(cx, &command.clone().into())?;
    Ok(Answer::Committed { version, content, size, tolerance, dropped })
}

/// Makes a version of a content, or adds the content to the current one.
fn write(cx: &mut Context, command: &StoreObject) -> Result<Stored, Failure> {
    let (Content::Chunks { incarnation, .. } | Content::Bytes { incarnation, .. }) =
        &command.content;
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        revisions.container.check_incarnation(*incarnation)?;
        command.description.check()?;
        let (blob, extents) = match &command.content {
            Content::Chunks { blob, extents, .. } => (blob, extents),
            Content::Bytes { bytes, .. } => return write_small(cx, command, revisions, bytes),
        };
        let added = extents::check_content(cx, object.container, blob, extents, command.size)?;
        let stored = match (command.mode, admit(cx, command, revisions)?) {
            (CommitMode::Append, Some(live)) => {
                append(cx, command, revisions, live, (*blob, &added))?
            }
            (_, live) => {
                create(cx, command, revisions, live.is_some(), (*blob, Source::Extents(&added)))?
            }
        };
        Ok(Stored { tolerance: added.tolerance(), dropped: added.dropped(), ..stored })
    })
}

/// Makes a version of a content that came in its command. It has no blob.
fn write_small(
    cx: &mut Context,
    command: &StoreObject,
    revisions: &mut Revisions,
    bytes: &SmallBytes,
) -> Result<Stored, Failure> {
    if command.size != bytes.len() as u64 || command.hash.is_none() || command.content_id.is_none()
    {
        let message = "a small content must come with its size, its hash and a content id";
        return Err(Error::invalid(message).into());
    }
    let live = admit(cx, command, revisions)?.is_some();
    create(cx, command, revisions, live, (BlobId::NONE, Source::Bytes(bytes)))
}

/// Checks the mode and the conditions of a write. Returns the version that a read gets before it.
pub(super) fn admit(
    cx: &Context,
    command: &StoreObject,
    revisions: &mut Revisions,
) -> Result<Option<Versioned>, Failure> {
    let container = &revisions.container;
    if command.mode == CommitMode::Version && !container.versioning.keeps_versions() {
        let message = format!("container {} does not keep versions", container.name);
        return Err(Error::new(ErrorKind::Conflict, Subject::Container, message).into());
    }
    condition::check(cx, revisions, Which::Current, &command.conditions)?;
    revisions.modifies = true;
    Ok(revisions.live(cx)?)
}

pub(super) fn create(
    cx: &mut Context,
    command: &StoreObject,
    revisions: &mut Revisions,
    live: bool,
    (blob, source): (BlobId, Source),
) -> Result<Stored, Failure> {
    let (id, name) = (&command.container, &command.object);
    let versioning = revisions.container.versioning;
    if versioning == Versioning::Disabled && live {
        let container = &revisions.container.name;
        let message =
            format!("object {name} exists, and container {container} does not allow overwrites");
        return Err(Error::new(ErrorKind::AlreadyExists, Subject::Object, message).into());
    }
    let content = command.content_id.unwrap_or(blob.into());
    check_content_id(cx, id, &content)?;
    let before = charged(revisions.container);
    let version = revisions.next_version(cx);
    remove_replaced(cx, command, revisions)?;
    let kind = if let Source::Parts(_) = source { EventKind::Completed } else { EventKind::Stored };
    let body = match source {
        Source::Extents(added) => {
            check_quota(revisions.container, command.size, before)?;
            Body::Extents(extents::write(cx, revisions.object.at(version), &[], added)?)
        }
        Source::Bytes(bytes) => {
            check_quota(revisions.container, command.size, before)?;
            small::write(cx, revisions.object.at(version), bytes)?
        }
        // The quota counts them already.
        Source::Parts(parts) => parts.write(cx, revisions.container, version)?,
    };
    let numbered = versioning.keeps_versions();
    let until = command.delete_at.filter(|_| revisions.outlives(numbered));
    let head = Head {
        blob,
        content,
        size: command.size,
        hash: command.hash,
        md5: command.md5,
        delete_at: command.delete_at.filter(|_| until.is_none()),
        body,
        notes: command.description.notes.clone(),
        lock: lock::of_new(cx, revisions.container, command.lock)?,
        ..Head::marker(command.policy.clone(), cx.now(), cx.now())
    };
    let id = revisions.container.id_of(version, !numbered);
    let stored = Stored { id, ..revisions.stored(version, &head) };
    revisions.add(cx, numbered, version, head, command.description.clone())?;
    if !command.extras.protection.is_empty() {
        revisions.protect(cx, version, command.extras.protection.clone())?;
    }
    if until.is_some() {
        revisions.set_current_until(cx, version, until)?;
    }
    event::stored(cx, revisions, kind, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// Removes the revisions that a new version replaces by the container's versioning.
fn remove_replaced(
    cx: &mut Context,
    command: &StoreObject,
    revisions: &mut Revisions,
) -> Result<(), Failure> {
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
    replaced.map_or(Ok(()), |replaced| revisions.take(cx, replaced, Next::Newest, grace))
}

/// Removes the revisions below the newest `kept` versions, the oldest first, as far as the bounds of
/// one command let it. The next version goes on.
fn remove_surplus(
    cx: &mut Context,
    revisions: &mut Revisions,
    kept: u32,
    grace: u64,
) -> Result<(), Failure> {
    let Object { container, name } = revisions.object;
    let mut rows = 0;
    for (version, _) in head::surplus(&cx.txn, container, name, kept, cx.passed())?.iter().rev() {
        if rows > remove::ROWS_AT_ONCE {
            break;
        }
        let Some(found) = revisions.find(cx, *version)? else { continue };
        rows += remove::rows_of(&found.1);
        event::removed(cx, revisions, &found, event::BY_ITSELF)?;
        revisions.take(cx, found, Next::None, grace)?;
    }
    Ok(())
}

/// Adds to the current version, which keeps its version, content id, media type and policy.
fn append(
    cx: &mut Context,
    command: &StoreObject,
    revisions: &mut Revisions,
    live: Versioned,
    (blob, added): (BlobId, &Checked),
) -> Result<Stored, Failure> {
    let name = &command.object;
    revisions.check_resizable(cx, &live)?;
    let mut description = revisions.description(cx, &live)?;
    let (version, mut head) = live;
    lock::permit(cx, (name, version), &head, false)?;
    let Body::Extents(extents) = &mut head.body else {
        return Err(without_extents(name, &head).into());
    };
    if command.content_id.is_some_and(|content| content != head.content) {
        let there = head.content;
        let message = format!("object {name} has the content id {there}, which an append keeps");
        return Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into());
    }
    check_quota(revisions.container, command.size, charged(revisions.container))?;
    let written = extents::write(cx, revisions.object.at(version), extents, added)?;
    if written.is_empty() {
        // There is no extent to tell by that it was committed.
        blob::bar(cx, &blob, true)?;
    } else if head.size == 0 {
        (head.hash, head.md5) = (command.hash, command.md5);
    } else {
        (head.hash, head.md5) = (None, None);
    }
    extents.extend(written);
    head.size = head.size.saturating_add(command.size);
    head.modified = cx.now();
    let until = revisions.current_until().and(command.delete_at);
    head.delete_at = command.delete_at.filter(|_| until.is_none()).or(head.delete_at);
    description.checksum.take_if(|_| command.size > 0);
    description.properties.extend(command.description.properties.clone());
    description.headers.extend(command.description.headers.clone());
    description.check()?;
    let stored = revisions.stored(version, &head);
    revisions.change(cx, (version, head), Some(description))?;
    if until.is_some() {
        revisions.set_current_until(cx, version, until)?;
    }
    event::stored(cx, revisions, EventKind::Stored, version, command.extras.cause.as_ref())?;
    Ok(stored)
}

/// The refusal to append to a version, or to truncate it, if it is small or drained. Its writer has seen
/// extents or no version, so a small content has come since.
pub(super) fn without_extents(name: &ObjectName, head: &Head) -> Error {
    if head.small_place().is_none() {
        return drained_object(name);
    }
    let message = format!("object {name} was replaced by a small content meanwhile: try again");
    Error::new(ErrorKind::Conflict, Subject::Object, message)
}

/// Refuses a content id that another version of the container has.
pub(super) fn check_content_id(
    cx: &Context,
    container: &ContainerId,
    id: &ContentId,
) -> Result<(), Failure> {
    let found: Option<content::Content> = kv::get(&cx.txn, content::key(container, id).as_bytes())?;
    let Some(content::Content { object, version }) = found else { return Ok(()) };
    let message = format!("version {version} of object {object} has the content id {id} already");
    Err(Error::new(ErrorKind::Conflict, Subject::Object, message).into())
}

/// The bytes that count against the quota.
pub(super) fn charged(container: &Container) -> u64 {
    container.bytes.saturating_add(container.uploading)
}

/// Refuses bytes beyond the quota. A container that is over it, and had as many bytes `before`, may
/// still be overwritten in with less.
pub(super) fn check_quota(container: &Container, more: u64, before: u64) -> Result<(), Error> {
    let bytes = charged(container).saturating_add(more);
    match container.quota {
        Some(quota) if bytes > quota && bytes > before => {
            let name = &container.name;
            let message =
                format!("container {name} would hold {bytes} bytes; its quota is {quota}");
            Err(Error::new(ErrorKind::Exhausted, Subject::Container, message))
        }
        _ => Ok(()),
    }
}
