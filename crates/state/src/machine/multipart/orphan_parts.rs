//! Ending uploads, and removing their parts some with each command.

use super::{Context, remove};
use crate::{
    Answer, Failure, Fatal, PartId, RemoveParts,
    kv::{
        self, Present,
        container::Container,
        layout::{self, Layout, Stage},
        leftover,
        part::{self, Part},
        upload,
    },
};
use model::{BlobId, ContainerId, ObjectName, UploadId};

/// Uploads that one command aborts or clears at most.
pub(crate) const UPLOADS_AT_ONCE: usize = 250;

/// The work of removing a part beside its rows, counted in rows: it changes five records.
const PART_AS_ROWS: u64 = 16;

/// Takes an open upload out of the listing and the counter of its container, which the caller writes.
pub(super) fn close(cx: &mut Context, container: &mut Container, id: &UploadId, open: &Layout) {
    cx.txn.delete(upload::key(&open.container, open.object.as_str(), id).into_bytes());
    container.uploading = container.uploading.saturating_sub(open.bytes);
}

/// Aborts an open upload. Its parts need no grace, since they were never read. The caller writes the
/// container.
pub(super) fn abort(
    cx: &mut Context,
    container: &mut Container,
    id: &UploadId,
) -> Result<(), Failure> {
    let open = layout::named(&cx.txn, id)?;
    close(cx, container, id, &open);
    remove::disown(cx, &BlobId(id.0))?;
    Ok(drop_parts(cx, id, 0)?)
}

/// Aborts the first open uploads of a container, which the caller writes. Tells how many, and the name
/// of the next if some are left.
pub(super) fn abort_some(
    cx: &mut Context,
    (id, container): (&ContainerId, &mut Container),
) -> Result<(usize, Option<ObjectName>), Failure> {
    let open = kv::scan(&cx.txn, &upload::all(id)).take(UPLOADS_AT_ONCE + 1);
    let mut open: Vec<_> = open.map(|pair| upload::parse(&pair?.0)).collect::<Result<_, _>>()?;
    let next = if open.len() > UPLOADS_AT_ONCE { open.pop() } else { None };
    for (_, upload) in &open {
        abort(cx, container, upload)?;
    }
    Ok((open.len(), next.map(|(name, _)| name)))
}

/// Queues all parts of an upload, to go when `grace` is over.
pub(super) fn drop_parts(cx: &mut Context, id: &UploadId, grace: u64) -> Result<(), Fatal> {
    let due = cx.now().saturating_add(grace);
    let dropped = Layout { stage: Stage::Dropped { due }, ..layout::named(&cx.txn, id)? };
    kv::put(&mut cx.txn, layout::key(id), &dropped)?;
    kv::put(&mut cx.txn, leftover::key(due, id), &Present)
}

pub(super) fn remove_due(cx: &mut Context, command: &RemoveParts) -> Result<Answer, Failure> {
    let queued = leftover::from(&cx.txn, command.from).take(UPLOADS_AT_ONCE);
    let queued: Vec<_> = queued.collect::<Result<_, _>>()?;
    let mut budget = remove::ROWS_AT_ONCE;
    for (due, upload) in queued.into_iter().take_while(|(due, _)| *due <= command.upto) {
        if budget == 0 || !clear(cx, upload, due, &mut budget)? {
            break;
        }
        cx.txn.delete(leftover::key(due, &upload).into_bytes());
    }
    Ok(Answer::Done)
}

/// Removes parts for an entry of the queue; false if some are left. The entry for the parts that a
/// completion left out spares the others, even if the version is gone by now: readers may be at them.
fn clear(cx: &mut Context, upload: UploadId, due: u64, budget: &mut u64) -> Result<bool, Failure> {
    let Some(layout) = layout::read(&cx.txn, &upload)? else { return Ok(true) };
    let takes_all = layout.stage == Stage::Dropped { due };
    let (mut doomed, mut complete) = (Vec::new(), true);
    for found in part::from(&cx.txn, upload, 0) {
        let (number, part) = found?;
        if !takes_all && layout.has(number) {
            *budget = budget.saturating_sub(1);
        } else if *budget == 0 {
            complete = false;
            break;
        } else {
            *budget = budget.saturating_sub(PART_AS_ROWS + u64::from(part.rows()));
            doomed.push((number, part));
        }
    }
    for (number, part) in doomed {
        remove_part(cx, PartId { upload, number }, &part)?;
    }
    if complete && takes_all {
        cx.txn.delete(layout::key(&upload).into_bytes());
    }
    Ok(complete)
}

/// Removes a part that has no readers, and queues its chunks for deletion.
pub(super) fn remove_part(cx: &mut Context, id: PartId, part: &Part) -> Result<(), Failure> {
    cx.txn.delete(part::key(id).into_bytes());
    if let Some(extent) = &part.extent {
        remove::extent(cx, extent, 0)?;
    }
    remove::disown(cx, &part.blob)
}
