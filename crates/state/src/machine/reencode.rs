//! Replaces an extent, or its tail, with a blob that holds the same bytes in another code. The new blob is called a
//! *segment*. The extent belongs to a version, or to a part of a multipart upload.
//!
//! An *extent* is the data of one blob, with its chunk map, and the blob's *owner* record names its version or part.
//! The command keeps the first `keep` metachunks of the old extent. Its `request` is the version's queued request for
//! another policy, as the worker read it. A command without one serves a redundancy goal of the cluster.

use super::{
    ApplyContext,
    admin::recovery,
    chunks::{
        blob,
        extents::{self, CheckedExtents, VersionRef},
        remove, repair, transitions,
    },
    objects::lock::{self, Rating},
};
use crate::{
    CommandResponse, CommitExtent, METACHUNKS_PER_PAGE, PartId, ReplaceExtent,
    error::ApplyError,
    kv::{
        self,
        chunks::{
            chunk_map,
            owner::{self, BlobOwner},
        },
        multipart::{
            layout,
            part::{self, PartRecord},
        },
        objects::{
            transition,
            version::{VersionBody, VersionRecord},
        },
    },
    read::OwnedExtent,
    reason::Reason,
};
use model::Extent;

/// Re-encodes data, or with `adopt` records a re-encoding that a recovery has found on the volumes.
pub(super) fn replace(
    cx: &mut ApplyContext,
    command: &ReplaceExtent,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    if command.adopt {
        adopt(cx, command)?;
    } else {
        reencode(cx, command, rating)?;
    }
    Ok(CommandResponse::Done)
}

/// Replaces data with a segment that a worker has just written.
fn reencode(
    cx: &mut ApplyContext,
    command: &ReplaceExtent,
    rating: Rating,
) -> Result<(), ApplyError> {
    let old = read_old_extent(cx, command)?;
    let Some((key, old_record)) = &old.version else { return Err(extent_changed(command)) };
    if transition::requested(&cx.txn, key)? != command.request {
        return Err(extent_changed(command));
    }
    check_segment(cx, &old, command)?;
    let new = &command.extent;
    let weakens = rating.weakens(&old.extent.blob, old.extent.method, new.method);
    lock::permit_conversion(cx, &key.object, key.version, old_record, &new.policy, weakens)?;
    let segment = [CommitExtent::from(new.clone())];
    let added = extents::check_within(cx, &old.owner.container, &segment, METACHUNKS_PER_PAGE)?;
    // A segment replaces readable data only if it needs no repair.
    let has_lost_chunks = new.metachunks.iter().any(|row| repair::on_lost_volumes(cx, row) != 0);
    if added.dropped() > 0 || has_lost_chunks {
        return Err(Reason::IncompleteSegment.into());
    }

    // A tombstone explains why the old chunks are unreferenced. Without it they would count as orphans, and too many
    // orphans stop garbage collection.
    blob::renew_tombstone(cx, &old.extent.blob)?;
    let target = VersionRef::from(key);
    let mut record = old_record.clone();
    replace_in_version(cx, target, &mut record, &old, &added, command)?;
    // A step towards a redundancy goal has no request, so no `FinishTransition` will set the version's policy.
    let serves_goal = command.request.is_none();
    if serves_goal && record.policy == old.extent.policy {
        record.policy = new.policy.clone();
    }
    if record != *old_record {
        extents::write_version(cx, target, &record)?;
    }
    Ok(())
}

/// Records a conversion that happened after the restored metadata backup was taken. The old chunks are gone, so neither
/// a lock nor a missing chunk of the segment prevents this.
fn adopt(cx: &mut ApplyContext, command: &ReplaceExtent) -> Result<(), ApplyError> {
    let old = read_old_extent(cx, command)?;
    check_segment(cx, &old, command)?;
    let new = &command.extent;
    recovery::count_adopted(cx, new.chunks().count() as u64)?;
    let segment = CommitExtent::from(new.clone());
    let added = extents::check_adopted(cx, &segment, &new.metachunks)?;

    blob::renew_tombstone(cx, &old.extent.blob)?;
    // The backup may hold an open upload that was completed and re-encoded later. Its parts have no version.
    let Some((key, old_record)) = &old.version else {
        if let Some(id) = old.owner.part {
            replace_in_part(cx, id, &old, &added, command)?;
        }
        return Ok(());
    };
    let target = VersionRef::from(key);
    let mut record = old_record.clone();
    replace_in_version(cx, target, &mut record, &old, &added, command)?;
    // If the segment has another policy, a transition brings the rest of the version to that policy too.
    transitions::unify(cx, target, &new.policy, [&record.policy])?;
    if record != *old_record {
        extents::write_version(cx, target, &record)?;
    }
    Ok(())
}

fn read_old_extent(cx: &ApplyContext, command: &ReplaceExtent) -> Result<OwnedExtent, ApplyError> {
    OwnedExtent::read(&cx.txn, &command.old)?.ok_or_else(|| extent_changed(command))
}

fn extent_changed(command: &ReplaceExtent) -> ApplyError {
    Reason::ExtentChanged { blob: command.old }.into()
}

/// Checks that the old extent is as the proposer read it, and that the segment covers exactly the addresses that it
/// replaces.
fn check_segment(
    cx: &ApplyContext,
    old: &OwnedExtent,
    command: &ReplaceExtent,
) -> Result<(), ApplyError> {
    let is_part = old.owner.part.is_some();
    let old = &old.extent;
    let new = &command.extent;
    if old.metachunk_count != command.old_metachunks || old.policy != command.old_policy {
        return Err(extent_changed(command));
    }
    if new.metachunks.len() > METACHUNKS_PER_PAGE {
        return Err(Reason::SegmentTooLong { metachunks: new.metachunks.len() }.into());
    }
    let kept_bytes = chunk_map::bytes(&cx.txn, old, command.keep)?;
    let replaces_data = command.keep < old.metachunk_count;
    // A part has only one extent, so it is replaced as a whole.
    let splits_part = is_part && command.keep > 0;
    // A blob id is also an address, which advances with the bytes of the data. The segment's id must be the address of
    // the first byte that it replaces.
    let starts_after_kept =
        new.blob.slot() == old.blob.slot() && new.blob.address(0) == old.blob.address(kept_bytes);
    let ends_with_old = end_offset(new, kept_bytes) == Some(old.bytes);
    let is_link_or_pack = new.origin != new.blob || new.blob.is_pack();
    let is_valid =
        replaces_data && starts_after_kept && ends_with_old && !splits_part && !is_link_or_pack;
    if is_valid { Ok(()) } else { Err(Reason::InvalidSegment { blob: old.blob }.into()) }
}

/// Where a segment ends that begins at the offset `start`; `None` on overflow.
fn end_offset(segment: &Extent, start: u64) -> Option<u64> {
    segment.metachunks.iter().try_fold(start, |end, metachunk| end.checked_add(metachunk.length))
}

/// Makes the segment the extent of a part. The part keeps its own `blob`, because a repeated completion compares it.
fn replace_in_part(
    cx: &mut ApplyContext,
    id: PartId,
    old: &OwnedExtent,
    added: &CheckedExtents,
    command: &ReplaceExtent,
) -> Result<(), ApplyError> {
    remove::extent(cx, &old.extent, command.delete_grace)?;
    // If the old blob kept its owner, its chunks would be compared with the part's new chunk map.
    cx.txn.delete(owner::key(&old.extent.blob).into_bytes());
    let BlobOwner { container, object, version, .. } = &old.owner;
    let target = VersionRef { container, object, version: *version };
    let mut written = extents::write(cx, target, &[], added)?;
    // The owner that `extents::write` has stored does not name the part.
    kv::put(&mut cx.txn, owner::key(&command.extent.blob), &old.owner)?;
    let mut part: PartRecord = kv::required(&cx.txn, &part::key(id))?;
    part.extent = written.pop();
    Ok(kv::put(&mut cx.txn, part::key(id), &part)?)
}

/// Puts the segment into the part that has the old extent, or else into the version's own extents. The caller writes
/// the record.
fn replace_in_version(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &mut VersionRecord,
    old: &OwnedExtent,
    added: &CheckedExtents,
    command: &ReplaceExtent,
) -> Result<(), ApplyError> {
    if let Some(id) = old.owner.part {
        replace_in_part(cx, id, old, added, command)?;
        // The record of a multipart version holds no extents, only the code of its first nonempty part.
        if let VersionBody::Parts { method, .. } = &mut record.body {
            if is_first_nonempty_part(cx, id)? {
                *method = Some(command.extent.method);
            }
            return Ok(());
        }
        // Only a multipart version has parts. `replace_in_extents` rejects any other record that lacks the old extent.
    }
    replace_in_extents(cx, target, record, added, command)
}

fn is_first_nonempty_part(cx: &ApplyContext, id: PartId) -> Result<bool, ApplyError> {
    let layout = layout::referenced(&cx.txn, &id.upload)?;
    let first_nonempty = layout.sizes().find(|(_, size)| *size > 0);
    Ok(first_nonempty.is_some_and(|(number, _)| number == id.number))
}

/// Shortens or removes the old extent of a version, and inserts the segment in the gap.
fn replace_in_extents(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &mut VersionRecord,
    added: &CheckedExtents,
    command: &ReplaceExtent,
) -> Result<(), ApplyError> {
    let VersionBody::Extents(all) = &mut record.body else { return Err(extent_changed(command)) };
    let Some(old_index) = all.iter().position(|extent| extent.blob == command.old) else {
        return Err(extent_changed(command));
    };
    let new_index = if command.keep > 0 {
        let old = &mut all[old_index];
        old.bytes = chunk_map::bytes(&cx.txn, old, command.keep)?;
        remove::extent_tail(cx, old, command.keep, command.delete_grace)?;
        old_index + 1
    } else {
        let old = all.remove(old_index);
        remove::extent(cx, &old, command.delete_grace)?;
        // The blob that the version was created with keeps its owner until the version is removed.
        if old.blob != record.blob {
            cx.txn.delete(owner::key(&old.blob).into_bytes());
        }
        old_index
    };
    let written = extents::write(cx, target, all, added)?;
    all.splice(new_index..new_index, written);
    Ok(())
}
