//! Closes and aborts multipart uploads, and removes their orphan parts in bounded steps.
//!
//! An *orphan part* belongs to no version: the completion did not select it, or its upload was *dropped*, by an abort
//! or with the data of its version. The upload is then queued with a due time, and `RemoveParts` removes the parts
//! later.

use crate::{
    CommandResponse, Fatal, LogTime, PartId, RemoveParts,
    error::ApplyError,
    kv::{
        self, IndexEntry,
        containers::container::ContainerRecord,
        multipart::{
            layout::{self, UploadLayout, UploadStage},
            orphan_parts,
            part::{self, PartRecord},
            upload,
        },
    },
    machine::{ApplyContext, chunks::remove},
};
use model::{BlobId, ContainerId, ObjectName, UploadId};
use std::time::Duration;

/// Maximum number of uploads that one command aborts or cleans up.
pub(crate) const MAX_UPLOADS_PER_COMMAND: usize = 250;

/// The fixed cost of removing a part, which changes five records, expressed in metachunks.
const PART_REMOVAL_COST: u64 = 16;

/// Removes an open upload from its container's listing and counter. The caller writes the container.
pub(crate) fn close(
    cx: &mut ApplyContext,
    container: &mut ContainerRecord,
    id: &UploadId,
    open: &UploadLayout,
) {
    cx.txn.delete(upload::key(&open.container, open.object.as_str(), id).into_bytes());
    cx.txn.decrease("container.uploading", &mut container.uploading, open.bytes);
}

/// Aborts an open upload. Its parts need no grace period, because they were never readable. The caller writes the
/// container.
pub(crate) fn abort(
    cx: &mut ApplyContext,
    container: &mut ContainerRecord,
    id: &UploadId,
) -> Result<(), ApplyError> {
    let open = layout::referenced(&cx.txn, id)?;
    close(cx, container, id, &open);
    remove::disown(cx, &BlobId(id.0))?;
    Ok(drop_parts(cx, id, 0)?)
}

/// Aborts the first open uploads of a container, which the caller writes. Returns their number, and the object name of
/// the next upload if any remain.
pub(crate) fn abort_some(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
) -> Result<(usize, Option<ObjectName>), ApplyError> {
    // One more upload than the limit is read, to learn whether any remain.
    let mut open = Vec::new();
    for pair in kv::scan(&cx.txn, &upload::all(id)).take(MAX_UPLOADS_PER_COMMAND + 1) {
        let (key, _) = pair?;
        open.push(upload::parse(&key)?);
    }
    let next = if open.len() > MAX_UPLOADS_PER_COMMAND { open.pop() } else { None };
    for (_, upload) in &open {
        abort(cx, container, upload)?;
    }
    Ok((open.len(), next.map(|(name, _)| name)))
}

/// Queues all parts of an upload for removal after `grace`.
pub(crate) fn drop_parts(cx: &mut ApplyContext, id: &UploadId, grace: u64) -> Result<(), Fatal> {
    let due = cx.log_time() + Duration::from_micros(grace);
    let mut dropped = layout::referenced(&cx.txn, id)?;
    dropped.stage = UploadStage::Dropped { due };
    kv::put(&mut cx.txn, layout::key(id), &dropped)?;
    kv::put(&mut cx.txn, orphan_parts::key(due, id), &IndexEntry)
}

/// Removes the queued parts that are due, within the work limit of one command.
pub(crate) fn remove_due(
    cx: &mut ApplyContext,
    command: &RemoveParts,
) -> Result<CommandResponse, ApplyError> {
    let queued = orphan_parts::from(&cx.txn, command.from).take(MAX_UPLOADS_PER_COMMAND);
    let queued: Vec<_> = queued.collect::<Result<_, _>>()?;
    let mut budget = remove::MAX_REMOVED_METACHUNKS;
    for (due, upload) in queued {
        if due > command.upto || budget == 0 {
            break;
        }
        let complete = remove_queued(cx, upload, due, &mut budget)?;
        if !complete {
            break;
        }
        cx.txn.delete(orphan_parts::key(due, &upload).into_bytes());
    }
    Ok(CommandResponse::Done)
}

/// Removes the parts of a queue entry, and subtracts the work from `budget`. Returns false if some parts remain.
///
/// An upload can have two entries: one for the parts that its completion did not select, and one for all parts once it
/// is dropped. The first spares the selected parts even if the version is gone, because they may still have readers.
fn remove_queued(
    cx: &mut ApplyContext,
    upload: UploadId,
    due: LogTime,
    budget: &mut u64,
) -> Result<bool, ApplyError> {
    let Some(layout) = layout::read(&cx.txn, &upload)? else { return Ok(true) };
    let removes_all = layout.stage == UploadStage::Dropped { due };
    let mut to_remove = Vec::new();
    let mut complete = true;
    for entry in part::from(&cx.txn, upload, 0) {
        let (number, part) = entry?;
        let is_spared = !removes_all && layout.has(number);
        if is_spared {
            // Reading a part is work too.
            *budget = budget.saturating_sub(1);
        } else if *budget == 0 {
            complete = false;
            break;
        } else {
            *budget = budget.saturating_sub(PART_REMOVAL_COST + u64::from(part.rows()));
            to_remove.push((number, part));
        }
    }
    for (number, part) in to_remove {
        remove_part(cx, PartId { upload, number }, &part)?;
    }
    if complete && removes_all {
        cx.txn.delete(layout::key(&upload).into_bytes());
    }
    Ok(complete)
}

/// Removes a part that has no readers, and queues its chunks for deletion.
pub(crate) fn remove_part(
    cx: &mut ApplyContext,
    id: PartId,
    part: &PartRecord,
) -> Result<(), ApplyError> {
    cx.txn.delete(part::key(id).into_bytes());
    let Some(extent) = &part.extent else { return remove::disown(cx, &part.blob) };
    remove::extent(cx, extent, 0)?;
    // After a re-encoding the extent has another blob than the part, and only that one has an owner.
    remove::disown(cx, &extent.blob)
}
