//! Replaces lost data with equal bytes from another site.

use crate::{
    CommandResponse, HealData, PartId, VersionKey,
    error::ApplyError,
    kv::{
        self,
        chunks::owner::{self, BlobOwner},
        multipart::{
            layout,
            part::{self, PartRecord},
        },
        objects::version::{self, VersionBody, VersionRecord},
    },
    machine::{
        ApplyContext,
        chunks::{
            extents::{self, VersionRef},
            remove, transitions,
        },
        containers::container,
        objects::{
            lock,
            revisions::{self, ObjectAddress},
        },
        packs::{inline, pack},
    },
    reason::Reason,
};
use model::{Hash, Method, Rules};
use std::slice;

pub(crate) fn heal(
    cx: &mut ApplyContext,
    command: &HealData,
) -> Result<CommandResponse, ApplyError> {
    let at = &command.at;
    let missing = || Reason::NoSuchVersion { object: at.object.clone(), version: at.version };
    let record =
        version::exact(&cx.txn, &at.container, &at.object, at.version)?.ok_or_else(missing)?;
    transitions::unify(cx, VersionRef::from(at), &record.policy, [&command.extent.policy])?;
    match (record.parts(), command.part) {
        (None, None) => heal_whole(cx, command, record)?,
        (Some(parts), Some(number)) => {
            heal_part(cx, command, record, PartId { upload: parts.upload, number })?;
        }
        _ => return Err(other_data(command).into()),
    }
    Ok(CommandResponse::Done)
}

pub(crate) fn record_mirror_hash(
    cx: &mut ApplyContext,
    at: &VersionKey,
    hash: Hash,
    modified: u64,
) -> Result<CommandResponse, ApplyError> {
    let found = version::exact(&cx.txn, &at.container, &at.object, at.version)?;
    let needs_hash = |record: &VersionRecord| {
        matches!(record.body, VersionBody::Extents(_))
            && record.hash.or(record.mirror_hash).is_none()
            && had_present_data_at(record, modified)
    };
    let Some(mut record) = found.filter(needs_hash) else { return Ok(CommandResponse::Done) };
    if record.links.is_some() {
        record.mirror_hash = Some(hash);
        extents::write_version(cx, VersionRef::from(at), &record)?;
    } else if container::writable(cx, &at.container).is_ok() {
        // Format 1 has no place for the hash, and only a change of the object converts it.
        let object = ObjectAddress { container: &at.container, name: &at.object };
        revisions::edit(cx, object, Rules::S3, |cx, revisions| {
            if let Some((version, mut record)) = revisions.find(cx, at.version)? {
                record.mirror_hash = Some(hash);
                revisions.change(cx, (version, record), None)?;
            }
            Ok(())
        })?;
    }
    Ok(CommandResponse::Done)
}

fn had_present_data_at(record: &VersionRecord, modified: u64) -> bool {
    record.modified == modified || record.data_modified == Some(modified)
}

fn heal_whole(
    cx: &mut ApplyContext,
    command: &HealData,
    mut record: VersionRecord,
) -> Result<(), ApplyError> {
    let recorded = record.hash.or(record.mirror_hash);
    let is_same = match recorded {
        Some(hash) => hash == command.hash,
        None => had_present_data_at(&record, command.modified),
    };
    if !is_same || record.is_drained() || record.is_marker() {
        return Err(other_data(command).into());
    }
    if recorded.is_none() {
        lock::permit(cx, (&command.at.object, command.at.version), &record, false)?;
    }
    let weakens = pack::weakens(cx, &record, command.extent.method, lock::Rating::ByParity)?;
    permit(cx, command, &record, weakens || has_less_parity(command, record.method()))?;
    let target = VersionRef::from(&command.at);
    let blob = command.extent.blob;
    let extent = slice::from_ref(&command.extent);
    let added = extents::check_data(cx, target.container, &blob, extent, record.size)?;
    inline::release(cx, &record, command.delete_grace)?;
    for old in record.extents() {
        remove::extent(cx, old, command.delete_grace)?;
    }
    for old in record.blobs() {
        remove::disown(cx, &old)?;
    }
    record.blob = blob;
    record.body = VersionBody::Extents(extents::write(cx, target, &[], &added)?);
    Ok(extents::write_version(cx, target, &record)?)
}

fn heal_part(
    cx: &mut ApplyContext,
    command: &HealData,
    mut record: VersionRecord,
    id: PartId,
) -> Result<(), ApplyError> {
    let sizes = Vec::from_iter(layout::referenced(&cx.txn, &id.upload)?.sizes());
    if !sizes.iter().any(|(number, _)| *number == id.number) {
        return Err(other_data(command).into());
    }
    let mut part: PartRecord = kv::required(&cx.txn, &part::key(id))?;
    let old = match part.extent.take() {
        Some(old) if part.hash == command.hash => old,
        _ => return Err(other_data(command).into()),
    };
    permit(cx, command, &record, has_less_parity(command, Some(old.method)))?;
    let target = VersionRef::from(&command.at);
    let blob = command.extent.blob;
    let extent = slice::from_ref(&command.extent);
    let added = extents::check_data(cx, target.container, &blob, extent, old.bytes)?;
    let owner: BlobOwner = kv::required(&cx.txn, &owner::key(&old.blob))?;
    remove::extent(cx, &old, command.delete_grace)?;
    remove::disown(cx, &old.blob)?;
    part.extent = extents::write(cx, target, &[], &added)?.pop();
    kv::put(&mut cx.txn, owner::key(&blob), &owner)?;
    kv::put(&mut cx.txn, part::key(id), &part)?;

    let first = sizes.iter().find(|(_, size)| *size > 0);
    if let VersionBody::Parts { method, .. } = &mut record.body
        && first.is_some_and(|(number, _)| *number == id.number)
    {
        *method = Some(command.extent.method);
        extents::write_version(cx, target, &record)?;
    }
    Ok(())
}

fn has_less_parity(command: &HealData, old: Option<Method>) -> bool {
    old.is_some_and(|old| command.extent.method.parity() < old.parity())
}

/// The state machine cannot know that the old data is lost, so healing must not weaken a locked version either.
fn permit(
    cx: &ApplyContext,
    command: &HealData,
    record: &VersionRecord,
    weakens: bool,
) -> Result<(), Reason> {
    let version = (&command.at.object, command.at.version);
    lock::permit_conversion(cx, version, record, &command.extent.policy, weakens)
}

fn other_data(command: &HealData) -> Reason {
    Reason::OtherData { object: command.at.object.clone(), version: command.at.version }
}
