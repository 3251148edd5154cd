//! Records what clients delete during a recovery, so that `cairn recovery put-back` does not bring it back.
//!
//! A *recovery* follows the restore of a metadata backup, and `put-back` stores versions again that were written after
//! that backup. Without versioning a deletion leaves no trace, so it is recorded as the tombstone of a blob id that is
//! derived from the names (`BlobId::of_deletion`). The tombstone expires after the recovery.

use crate::{
    error::ApplyError,
    machine::{ApplyContext, chunks::blob},
    read,
    reason::Reason,
};
use model::{BlobId, ContainerId, ContentId, ObjectName, Which};

/// Records the deletion of an object, unless the client only removes one version from before the restore. That says
/// nothing about the later versions, which may still be put back.
pub(crate) fn record_object(
    cx: &mut ApplyContext,
    container: &ContainerId,
    object: &ObjectName,
    which: Which,
) -> Result<(), ApplyError> {
    let Some(recovery) = blob::recording_recovery(cx)? else { return Ok(()) };
    // Version numbers are taken from log time, so they can be compared with the time of the restore.
    let is_restored_version = which.number().is_some_and(|version| version.0 < recovery.began);
    if !is_restored_version {
        blob::renew_tombstone(cx, &BlobId::of_deletion(container, Some(object)))?;
    }
    Ok(())
}

/// Records that a container is emptied or deleted.
pub(crate) fn record_container(
    cx: &mut ApplyContext,
    container: &ContainerId,
) -> Result<(), ApplyError> {
    if blob::recording_recovery(cx)?.is_some() {
        blob::renew_tombstone(cx, &BlobId::of_deletion(container, None))?;
    }
    Ok(())
}

/// Rejects a write of `put-back`, which its content id reveals, if a client has deleted the object, or emptied or
/// deleted its container, since the restore.
pub(crate) fn check(
    cx: &ApplyContext,
    container: &ContainerId,
    object: &ObjectName,
    content: &ContentId,
) -> Result<(), ApplyError> {
    if !content.is_of_put_back() {
        return Ok(());
    }
    let Some(recovery) = blob::recording_recovery(cx)? else { return Ok(()) };
    for id in [BlobId::of_deletion(container, Some(object)), BlobId::of_deletion(container, None)] {
        if read::is_deleted_since_restore(&cx.txn, &id, &recovery)? {
            return Err(Reason::ConditionOnMissingObject { object: object.clone() }.into());
        }
    }
    Ok(())
}
