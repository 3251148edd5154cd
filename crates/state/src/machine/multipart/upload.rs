//! Creating, completing and aborting multipart uploads, and storing their parts.
//!
//! An open upload has an `UploadRecord` with the metadata of the future version, a `PartRecord` for each part, and an
//! `UploadLayout` with its stage and the totals of its parts. The upload's id is also the blob id of its version.

use super::{
    assembly::{self, PartAssembly},
    orphan_parts, writers,
};
use crate::{
    AbortUpload, CommandResponse, CompleteUpload, CreateUpload, PartId, StoreExtras, StoreObject,
    StorePart, StoredVersion, VersionPayload,
    error::ApplyError,
    kv::{
        self,
        chunks::owner::{self, BlobOwner, NO_VERSION},
        containers::container::{self as containers, ContainerRecord},
        format1,
        multipart::{
            layout::{self, UploadLayout, UploadStage},
            part::{self, PartRecord},
            upload::{self, UploadRecord},
        },
        objects::version,
    },
    machine::{
        ApplyContext,
        chunks::{blob, extents},
        containers::{container, snapshot},
        objects::{
            commit::{self, VersionData},
            lock, rename,
            revisions::{self, ObjectAddress},
        },
        validate,
    },
    reason::Reason,
};
use model::{Authorship, BlobId, ContainerId, Description, JobId, MAX_PARTS, UploadId};

/// The length of the longest ETag that S3 gives a multipart object.
const ETAG_BYTES: usize = 32 + "-10000".len();

/// Opens an upload, which keeps the metadata of the future version.
pub(crate) fn create(
    cx: &mut ApplyContext,
    command: &CreateUpload,
) -> Result<CommandResponse, ApplyError> {
    let CreateUpload {
        container, object, initiator, policy, description, protection, lock, ..
    } = command.clone();
    let container_record = upload_container(cx, &container, command.job)?;
    // The lock is only checked here. The version gets it at the completion.
    lock::for_new_version(cx, &container_record, lock)?;
    validate::protection(&protection)?;
    check_metadata(description.clone())?;
    let id = new_upload_id(cx, command)?;

    let created = cx.date();
    let authenticated = cx.is_authenticated(&protection);
    let record = UploadRecord {
        created,
        initiator,
        policy,
        description,
        protection,
        lock,
        writers: cx.writer.clone().map(Authorship::new),
    };
    kv::put(&mut cx.txn, upload::key(&container, object.as_str(), &id), &record)?;
    // The id becomes the blob of the version, so no other commit may use it.
    let owner = BlobOwner { container, object: object.clone(), version: NO_VERSION, part: None };
    kv::put(&mut cx.txn, owner::key(&BlobId(id.0)), &owner)?;
    let layout = UploadLayout {
        container,
        object,
        stage: UploadStage::Open,
        parts: 0,
        bytes: 0,
        runs: Vec::new(),
        authenticated,
    };
    kv::put(&mut cx.txn, layout::key(&id), &layout)?;
    Ok(CommandResponse::UploadCreated { upload: id })
}

/// Checks the metadata as it will be at the completion, so that no part is uploaded in vain.
fn check_metadata(mut description: Description) -> Result<(), Reason> {
    // Until the completion, a checksum may name only its algorithm.
    if description.checksum.as_ref().is_some_and(|checksum| checksum.value.is_empty()) {
        description.checksum = None;
    }
    // The ETag will count against the length of the media type.
    if description.notes.etag.is_none() {
        description.notes.etag = Some("0".repeat(ETAG_BYTES));
    }
    validate::description(&description)
}

/// Builds an id from the slot, log time and random bytes, so that the uploads of an object are listed by time.
fn new_upload_id(cx: &ApplyContext, command: &CreateUpload) -> Result<UploadId, ApplyError> {
    // The low seven bytes of log time are enough for two thousand years.
    let mut rest = [0; 14];
    rest[..7].copy_from_slice(&cx.log_time().as_micros().to_be_bytes()[1..]);
    rest[7..].copy_from_slice(&command.random);
    let blob = BlobId::new(command.container.slot(), rest);
    blob::check_committable(cx, &blob)?;
    Ok(UploadId(blob.0))
}

/// The container of an upload. A client has no `job`, and needs a writable container. Otherwise `job` is the session
/// that writes a replica, or the job that fills the hidden target of a snapshot.
fn upload_container(
    cx: &ApplyContext,
    id: &ContainerId,
    job: Option<JobId>,
) -> Result<ContainerRecord, ApplyError> {
    let Some(job) = job else { return container::writable(cx, id) };
    if is_written_by_session(cx, id)? {
        return container::in_session(cx, id, job);
    }
    let mut target = snapshot::target(cx, id, Some(job))?;
    format1::upgrade_container(&cx.txn, id, &mut target)?;
    Ok(target)
}

/// Whether a job that writes to this container is a replication session, and not a snapshot.
fn is_written_by_session(cx: &ApplyContext, id: &ContainerId) -> Result<bool, ApplyError> {
    if !cx.features().has_replicas() {
        return Ok(false);
    }
    let Some(container) = containers::read(&cx.txn, id)? else { return Ok(false) };
    // A container that is neither a replica nor a snapshot may be a replica that was promoted while its session ran.
    // The job then counts as a session too, so that it is rejected as one, and learns of the promotion.
    Ok(container.role.replica || container.snapshot.is_none())
}

/// Stores a part of an open upload, in place of any earlier part with that number.
pub(crate) fn store_part(
    cx: &mut ApplyContext,
    command: &StorePart,
) -> Result<CommandResponse, ApplyError> {
    let StorePart { upload, number, blob, size, hash, md5, salt, .. } = *command;
    let object = ObjectAddress { container: &command.container, name: &command.object };
    // Checked first, so that a delayed retry learns that its chunks are in use, not that the upload is gone.
    blob::check_committable(cx, &blob)?;
    let mut container = upload_container(cx, object.container, command.job)?;
    let mut layout = assembly::open(cx, object, &upload)?;
    check_part(command, &layout)?;
    // Only clients count as writers of an upload, not replication or snapshots.
    if command.job.is_none() {
        writers::record_sender(cx, object.container, object.name, &upload)?;
    }
    let added = extents::check_data(cx, object.container, &blob, command.extent.as_slice(), size)?;
    let id = PartId { upload, number };
    make_room_for_part(cx, &mut container, &mut layout, id, size)?;

    let target = object.at(NO_VERSION);
    // A part has one extent, or none if it is empty.
    let extent = extents::write(cx, target, &[], &added)?.pop();
    let time = cx.date();
    let checksum = command.checksum.clone();
    let record = PartRecord { blob, time, hash, md5, checksum, salt, extent, reserved: None };
    kv::put(&mut cx.txn, part::key(id), &record)?;
    kv::put(&mut cx.txn, owner::key(&blob), &BlobOwner { part: Some(id), ..target.owner() })?;
    kv::put(&mut cx.txn, layout::key(&upload), &layout)?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(CommandResponse::PartStored {
        blob,
        time: time.as_micros(),
        tolerance: added.tolerance(),
        dropped: added.dropped(),
    })
}

/// Checks the number and the checksum of a part, and that it is encrypted as its upload requires.
fn check_part(command: &StorePart, layout: &UploadLayout) -> Result<(), Reason> {
    let StorePart { number, size, .. } = *command;
    if !(1..=MAX_PARTS).contains(&number) {
        return Err(Reason::InvalidPartNumber { number });
    }
    validate::checksum(command.checksum.as_ref())?;
    validate::overhead(layout.authenticated, size)?;
    // A client that does not know the format sends plaintext, and no salt.
    if layout.authenticated && size > 0 && command.salt.is_none() {
        return Err(Reason::InvalidCiphertext { size });
    }
    Ok(())
}

/// Removes the part that a new one of `size` bytes replaces, and counts the new one if the quota allows. The caller
/// writes the container and the layout.
fn make_room_for_part(
    cx: &mut ApplyContext,
    container: &mut ContainerRecord,
    layout: &mut UploadLayout,
    id: PartId,
    size: u64,
) -> Result<(), ApplyError> {
    let used_before = commit::quota_bytes(container);
    if let Some(replaced) = part::read(&cx.txn, id)? {
        cx.txn.decrease("upload.bytes", &mut layout.bytes, replaced.size());
        cx.txn.decrease("container.uploading", &mut container.uploading, replaced.size());
        orphan_parts::remove_part(cx, id, &replaced)?;
    } else {
        layout.parts += 1;
    }
    // A hidden container is an unfinished snapshot, which copies all of its source even if that is over its quota.
    if !container.is_hidden() {
        commit::check_quota(container, size, used_before)?;
    }
    layout.bytes = layout.bytes.saturating_add(size);
    container.uploading = container.uploading.saturating_add(size);
    Ok(())
}

/// Creates a version from the selected parts. A repeated completion returns the same version.
pub(crate) fn complete(
    cx: &mut ApplyContext,
    command: &CompleteUpload,
) -> Result<CommandResponse, ApplyError> {
    if let Some(stored) = completed_before(cx, command)? {
        return Ok(CommandResponse::Stored(stored));
    }
    commit::reject_append(command.mode)?;
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let (store, stored) = revisions::edit(cx, object, command.rules, |cx, revisions| {
        let assembly = PartAssembly::check(cx, object, command.upload, &command.parts)?;
        let store = as_store(cx, command, revisions.container, assembly.bytes())?;
        validate::description(&store.description)?;
        let is_overwrite = commit::admit(cx, &store, revisions)?.is_some();
        let data = VersionData::Parts(Box::new(assembly));
        let shared = writers::record_sender(cx, object.container, object.name, &command.upload)?;
        let stored = commit::create(cx, &store, revisions, is_overwrite, data)?;
        if let Some(upload_writers) = shared {
            revisions.record_upload_writers(cx, stored.version, upload_writers)?;
        }
        Ok((store, stored))
    })?;
    rename::remove_source(cx, &store, &stored)?;
    Ok(CommandResponse::Stored(stored))
}

/// If the upload was already completed with the same parts, the resulting version, as long as it exists.
fn completed_before(
    cx: &ApplyContext,
    command: &CompleteUpload,
) -> Result<Option<StoredVersion>, ApplyError> {
    let CompleteUpload { container: id, object, upload, parts, .. } = command;
    match layout::of_object(&cx.txn, id, object, upload)?.map(|layout| layout.stage) {
        Some(UploadStage::Completed { version, digest }) if digest == parts.digest => {
            let container = containers::existing(&cx.txn, id)?;
            let record = version::exact(&cx.txn, id, object, version)?;
            Ok(record.map(|record| revisions::stored(&container, version, &record)))
        }
        _ => Ok(None),
    }
}

/// The `StoreObject` that would create the same version, without its chunks.
fn as_store(
    cx: &ApplyContext,
    command: &CompleteUpload,
    container: &ContainerRecord,
    size: u64,
) -> Result<StoreObject, ApplyError> {
    let CompleteUpload { object, upload: id, .. } = command;
    let key = upload::key(&command.container, object.as_str(), id);
    let UploadRecord { policy, mut description, protection, mut lock, .. } =
        kv::get(&cx.txn, key.as_bytes())?.ok_or_else(|| upload::missing(object, id))?;
    description.notes.etag = Some(command.etag.clone());
    description.checksum.clone_from(&command.checksum);
    // A retention that ended during the upload must not make the completion fail.
    let now_seconds = cx.clock().second().as_secs();
    if lock.retention.is_some_and(|retention| retention.until <= now_seconds) {
        lock.retention = None;
    }
    let incarnation = container.incarnation;
    Ok(StoreObject {
        container: command.container,
        object: object.clone(),
        conditions: command.conditions.clone(),
        rules: command.rules,
        mode: command.mode,
        content: VersionPayload::Chunks { incarnation, blob: BlobId(id.0), extents: Vec::new() },
        content_id: command.content_id,
        size,
        hash: None,
        md5: None,
        policy,
        description,
        delete_at: command.delete_at,
        lock,
        delete_grace: command.delete_grace,
        extras: StoreExtras {
            protection,
            cause: command.cause.clone(),
            moved_from: command.moved_from.clone(),
        },
    })
}

pub(crate) fn abort(
    cx: &mut ApplyContext,
    command: &AbortUpload,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let mut container = container::writable(cx, object.container)?;
    // Rejects an upload that is not open, or belongs to another object.
    assembly::open(cx, object, &command.upload)?;
    writers::record_sender(cx, object.container, object.name, &command.upload)?;
    orphan_parts::abort(cx, &mut container, &command.upload)?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(CommandResponse::Done)
}
