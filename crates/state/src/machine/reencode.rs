//! Replaces an extent, or its tail, with a blob that holds the same bytes in another code.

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
    CommandResponse, METACHUNKS_PER_PAGE, PartId, ReplaceExtent,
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
            version::{ExtentRecord, VersionBody, VersionRecord},
        },
    },
    read::OwnedExtent,
    reason::Reason,
};

pub(super) fn replace(
    cx: &mut ApplyContext,
    command: &ReplaceExtent,
    rating: Rating,
) -> Result<CommandResponse, ApplyError> {
    let OwnedExtent { owner, extent: old, version } = unchanged(cx, command)?;
    check_segment(cx, &owner, &old, command)?;
    // An adoption records a conversion that happened before a restore. The old chunks are gone.
    if let Some((at, record)) = &version
        && !command.adopt
    {
        let weakens = rating.weakens(&old.blob, old.method, command.extent.method);
        let policy = &command.extent.policy;
        lock::permit_conversion(cx, (&at.object, at.version), record, policy, weakens)?;
    }
    let new = [command.extent.clone().into()];
    let added = if command.adopt {
        recovery::count_adopted(cx, command.extent.chunks().count() as u64)?;
        extents::check_adopted(cx, &new[0], &command.extent.metachunks)?
    } else {
        let added = extents::check_within(cx, &owner.container, &new, METACHUNKS_PER_PAGE)?;
        let mut metachunks = command.extent.metachunks.iter();
        if added.dropped() > 0 || metachunks.any(|row| repair::on_lost_volumes(cx, row) != 0) {
            return Err(Reason::IncompleteSegment.into());
        }
        added
    };
    // Without a tombstone the old chunks would count as orphans, and could trip the garbage circuit breaker.
    blob::renew_tombstone(cx, &old.blob)?;
    if let Some(id) = owner.part {
        replace_part(cx, (&owner, id), &old, &added, command)?;
    }
    let Some((at, before)) = version else { return Ok(CommandResponse::Done) };
    let (target, mut record) = (VersionRef::from(&at), before.clone());
    if let (Some(id), VersionBody::Parts { method, .. }) = (owner.part, &mut record.body) {
        let first = layout::referenced(&cx.txn, &id.upload)?.sizes().find(|(_, size)| *size > 0);
        if first.is_some_and(|(number, _)| number == id.number) {
            *method = Some(command.extent.method);
        }
    } else {
        replace_in_version(cx, target, &mut record, &added, command)?;
    }
    if command.adopt {
        transitions::unify(cx, target, &command.extent.policy, [&record.policy])?;
    } else if command.request.is_none() && record.policy == old.policy {
        record.policy = command.extent.policy.clone();
    }
    if record != before {
        extents::write_version(cx, target, &record)?;
    }
    Ok(CommandResponse::Done)
}

/// The old extent, if it and its request are as the worker read them. A backup may hold an open upload that was
/// completed and re-encoded later, so an adoption needs no version.
fn unchanged(cx: &ApplyContext, command: &ReplaceExtent) -> Result<OwnedExtent, ApplyError> {
    let changed = || Reason::ExtentChanged { blob: command.old };
    let old = OwnedExtent::read(&cx.txn, &command.old)?.ok_or_else(changed)?;
    let is_wanted = match &old.version {
        _ if command.adopt => true,
        Some((at, _)) => transition::requested(&cx.txn, at)? == command.request,
        None => false,
    };
    let is_same = old.extent.metachunk_count == command.old_metachunks
        && old.extent.policy == command.old_policy;
    if is_wanted && is_same { Ok(old) } else { Err(changed().into()) }
}

/// Checks that the new blob has exactly the addresses of the metachunks that it replaces.
fn check_segment(
    cx: &ApplyContext,
    owner: &BlobOwner,
    old: &ExtentRecord,
    ReplaceExtent { keep, extent: new, .. }: &ReplaceExtent,
) -> Result<(), ApplyError> {
    if new.metachunks.len() > METACHUNKS_PER_PAGE {
        return Err(Reason::SegmentTooLong { metachunks: new.metachunks.len() }.into());
    }
    let offset = chunk_map::bytes(&cx.txn, old, *keep)?;
    let end = new.metachunks.iter().try_fold(offset, |end, row| end.checked_add(row.length));
    let is_valid = *keep < old.metachunk_count
        && (*keep == 0 || owner.part.is_none())
        && end == Some(old.bytes)
        && (new.blob.slot(), new.blob.address(0)) == (old.blob.slot(), old.blob.address(offset))
        && new.origin == new.blob
        && !new.blob.is_pack();
    if is_valid { Ok(()) } else { Err(Reason::InvalidSegment { blob: old.blob }.into()) }
}

/// The part keeps its own `blob`, because a repeated completion compares it.
fn replace_part(
    cx: &mut ApplyContext,
    (owner, id): (&BlobOwner, PartId),
    old: &ExtentRecord,
    added: &CheckedExtents,
    command: &ReplaceExtent,
) -> Result<(), ApplyError> {
    remove::extent(cx, old, command.delete_grace)?;
    // With an owner, the old chunks would be judged against the part's new chunk map.
    cx.txn.delete(owner::key(&old.blob).into_bytes());
    let BlobOwner { ref container, ref object, version, .. } = *owner;
    let extent = extents::write(cx, VersionRef { container, object, version }, &[], added)?.pop();
    kv::put(&mut cx.txn, owner::key(&command.extent.blob), owner)?;
    let part = PartRecord { extent, ..kv::required(&cx.txn, &part::key(id))? };
    Ok(kv::put(&mut cx.txn, part::key(id), &part)?)
}

/// The caller writes the version record.
fn replace_in_version(
    cx: &mut ApplyContext,
    target: VersionRef,
    record: &mut VersionRecord,
    added: &CheckedExtents,
    &ReplaceExtent { old, keep, delete_grace, .. }: &ReplaceExtent,
) -> Result<(), ApplyError> {
    let index = record.extents().iter().position(|extent| extent.blob == old);
    let (Some(mut index), VersionBody::Extents(all)) = (index, &mut record.body) else {
        return Err(Reason::ExtentChanged { blob: old }.into());
    };
    if keep > 0 {
        all[index].bytes = chunk_map::bytes(&cx.txn, &all[index], keep)?;
        remove::extent_tail(cx, &mut all[index], keep, delete_grace)?;
        index += 1;
    } else {
        remove::extent(cx, &all.remove(index), delete_grace)?;
        // The blob that the version was created with keeps its owner until the version is removed.
        if old != record.blob {
            cx.txn.delete(owner::key(&old).into_bytes());
        }
    }
    let written = extents::write(cx, target, all, added)?;
    all.splice(index..index, written);
    Ok(())
}
