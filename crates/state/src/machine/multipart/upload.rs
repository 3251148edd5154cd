//! Uploads made of parts.

use super::{
    Context,
    assembly::{self, Assembly},
    blob,
    commit::{self, Source},
    container, extents, leftover, lock,
    revisions::{self, Object},
    snapshot,
};
use crate::{
    AbortUpload, Answer, CompleteUpload, Content, CreateUpload, Extras, Failure, PartId,
    StoreObject, StorePart, Stored,
    kv::{
        self,
        container::{self as containers, Container},
        first_release, head,
        layout::{self, Layout, Stage},
        owner::{self, NO_VERSION, Owner},
        part::{self, Part},
        upload::{self, Upload},
    },
};
use model::{
    BlobId, ContainerId, Description, Error, ErrorKind, JobId, MAX_PARTS, Subject, UploadId,
};

/// Bytes of the longest entity tag that S3 gives an object of parts.
const ETAG_BYTES: usize = 32 + "-10000".len();

pub(super) fn create(cx: &mut Context, command: &CreateUpload) -> Result<Answer, Failure> {
    let CreateUpload {
        container, object, initiator, policy, description, protection, lock, ..
    } = command.clone();
    lock::of_new(cx, &receiving(cx, &container, command.job)?, lock)?;
    protection.check()?;
    check_description(description.clone())?;
    let id = mint(cx, command)?;
    let created = cx.now();
    let record =
        Upload { created, initiator, policy, description, protection, lock, reserved: None };
    kv::put(&mut cx.txn, upload::key(&container, object.as_str(), &id), &record)?;
    // The id becomes the blob of the version, so no commit may take it.
    let owner = Owner { container, object: object.clone(), version: NO_VERSION, part: None };
    kv::put(&mut cx.txn, owner::key(&BlobId(id.0)), &owner)?;
    let (stage, runs) = (Stage::Open, Vec::new());
    let layout = Layout { container, object, stage, parts: 0, bytes: 0, runs, reserved: None };
    kv::put(&mut cx.txn, layout::key(&id), &layout)?;
    Ok(Answer::UploadCreated { upload: id })
}

/// Checks a description as it will be at the completion, so that no part is sent in vain.
fn check_description(mut description: Description) -> Result<(), Error> {
    description.checksum.take_if(|checksum| checksum.value.is_empty());
    description.notes.etag.get_or_insert_with(|| "0".repeat(ETAG_BYTES));
    description.check()
}

/// An id of slot, log time and random bytes: uploads of a name are listed in order of time.
fn mint(cx: &Context, command: &CreateUpload) -> Result<UploadId, Failure> {
    let mut rest = [0; 14];
    rest[..7].copy_from_slice(&cx.now().to_be_bytes()[1..]);
    rest[7..].copy_from_slice(&command.random);
    let blob = BlobId::new(command.container.slot(), rest);
    blob::check_open(cx, &blob)?;
    Ok(UploadId(blob.0))
}

/// The container of an upload: one that takes writes, or the hidden target of this job.
fn receiving(cx: &Context, id: &ContainerId, job: Option<JobId>) -> Result<Container, Failure> {
    if job.is_none() {
        return container::writable(cx, id);
    }
    let mut target = snapshot::target(cx, id, job)?;
    first_release::settle(&cx.txn, id, &mut target)?;
    Ok(target)
}

pub(super) fn store_part(cx: &mut Context, command: &StorePart) -> Result<Answer, Failure> {
    let StorePart { upload, number, blob, size, hash, md5, salt, .. } = *command;
    let object = Object { container: &command.container, name: &command.object };
    // First, so that a late repetition is told that its chunks are in use, not that the upload is gone.
    blob::check_open(cx, &blob)?;
    let mut container = receiving(cx, object.container, command.job)?;
    let mut layout = assembly::open(cx, object, &upload)?;
    check_part(command)?;
    let added =
        extents::check_content(cx, object.container, &blob, command.extent.as_slice(), size)?;
    let (id, before) = (PartId { upload, number }, commit::charged(&container));
    if let Some(replaced) = part::read(&cx.txn, id)? {
        layout.bytes = layout.bytes.saturating_sub(replaced.size());
        container.uploading = container.uploading.saturating_sub(replaced.size());
        leftover::remove_part(cx, id, &replaced)?;
    } else {
        layout.parts += 1;
    }
    // A snapshot takes all of its source, even if that is over its quota.
    if command.job.is_none() {
        commit::check_quota(&container, size, before)?;
    }
    layout.bytes = layout.bytes.saturating_add(size);
    container.uploading = container.uploading.saturating_add(size);
    let place = object.at(NO_VERSION);
    let extent = extents::write(cx, place, &[], &added)?.pop();
    let (time, checksum) = (cx.now(), command.checksum.clone());
    let record = Part { blob, time, hash, md5, checksum, salt, extent, reserved: None };
    kv::put(&mut cx.txn, part::key(id), &record)?;
    kv::put(&mut cx.txn, owner::key(&blob), &Owner { part: Some(id), ..place.owner() })?;
    kv::put(&mut cx.txn, layout::key(&upload), &layout)?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(Answer::PartStored { blob, time, tolerance: added.tolerance(), dropped: added.dropped() })
}

fn check_part(StorePart { number, checksum, .. }: &StorePart) -> Result<(), Error> {
    if !(1..=MAX_PARTS).contains(number) {
        let message = format!("parts have the numbers 1 to {MAX_PARTS}, not {number}");
        return Err(Error::new(ErrorKind::Invalid, Subject::Object, message));
    }
    Description { checksum: checksum.clone(), ..Description::default() }.check()
}

pub(super) fn complete(cx: &mut Context, command: &CompleteUpload) -> Result<Answer, Failure> {
    if let Some(stored) = completed_before(cx, command)? {
        return Ok(Answer::Stored(stored));
    }
    commit::refuse_append(command.mode)?;
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        let assembly = Assembly::check(cx, object, command.upload, &command.parts)?;
        let store = as_store(cx, command, revisions.container, assembly.bytes())?;
        store.description.check()?;
        let live = commit::admit(cx, &store, revisions)?.is_some();
        let content = (BlobId(command.upload.0), Source::Parts(Box::new(assembly)));
        commit::create(cx, &store, revisions, live, content).map(Answer::Stored)
    })
}

/// The version that the upload became with the same parts, as long as that exists.
fn completed_before(cx: &Context, command: &CompleteUpload) -> Result<Option<Stored>, Failure> {
    let CompleteUpload { container: id, object, upload, parts, .. } = command;
    match layout::of_object(&cx.txn, id, object, upload)?.map(|layout| layout.stage) {
        Some(Stage::Completed { version, digest }) if digest == parts.digest => {
            let container = containers::existing(&cx.txn, id)?;
            let head = head::exact(&cx.txn, id, object, version)?;
            Ok(head.map(|head| revisions::stored(&container, version, &head)))
        }
        _ => Ok(None),
    }
}

/// The command that would store the same version at once, without its chunks.
fn as_store(
    cx: &Context,
    command: &CompleteUpload,
    container: &Container,
    size: u64,
) -> Result<StoreObject, Failure> {
    let CompleteUpload { object, upload: id, .. } = command;
    let key = upload::key(&command.container, object.as_str(), id);
    let Upload { policy, mut description, protection, mut lock, .. } =
        kv::get(&cx.txn, key.as_bytes())?.ok_or_else(|| upload::missing(object, id))?;
    description.notes.etag = Some(command.etag.clone());
    description.checksum.clone_from(&command.checksum);
    // A retention that ended during the upload must not make the completion fail.
    lock.retention.take_if(|retention| retention.until <= cx.passed() / 1_000_000);
    let incarnation = container.incarnation;
    Ok(StoreObject {
        container: command.container,
        object: object.clone(),
        conditions: command.conditions.clone(),
        rules: command.rules,
        mode: command.mode,
        content: Content::Chunks { incarnation, blob: BlobId(id.0), extents: Vec::new() },
        content_id: command.content_id,
        size,
        hash: None,
        md5: None,
        policy,
        description,
        delete_at: command.delete_at,
        lock,
        delete_grace: command.delete_grace,
        extras: Extras { protection, cause: command.cause.clone() },
    })
}

pub(super) fn abort(cx: &mut Context, command: &AbortUpload) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    let mut container = container::writable(cx, object.container)?;
    assembly::open(cx, object, &command.upload)?;
    leftover::abort(cx, &mut container, &command.upload)?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(Answer::Done)
}
