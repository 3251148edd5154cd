//! Replaces lost data with equal bytes from another site.
//!
//! A gateway has written those bytes as a new blob. The command checks that they are the version's, usually by their
//! hash, and puts the new blob in place of the old one. New data *weakens* a version if its code has less redundancy.

use crate::{
    CommandResponse, Date, HealData, PartId, VersionKey,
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
            extents::{self, CheckedExtents, VersionRef},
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

/// Replaces the data of a version without parts, or of one part of a version.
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

/// Gives a version without a hash the one that its mirror has computed, so that healing can recognize the data later.
/// Does nothing if the data has changed since the time `modified`.
pub(crate) fn record_mirror_hash(
    cx: &mut ApplyContext,
    at: &VersionKey,
    hash: Hash,
    modified: u64,
) -> Result<CommandResponse, ApplyError> {
    let Some(mut record) = version::exact(&cx.txn, &at.container, &at.object, at.version)? else {
        return Ok(CommandResponse::Done);
    };
    let needs_hash =
        matches!(record.body, VersionBody::Extents(_)) && known_hash(&record).is_none();
    if !needs_hash || !is_data_unchanged_since(&record, modified) {
        return Ok(CommandResponse::Done);
    }
    let is_format1 = record.links.is_none();
    if is_format1 {
        upgrade_with_mirror_hash(cx, at, hash)?;
    } else {
        record.mirror_hash = Some(hash);
        extents::write_version(cx, VersionRef::from(at), &record)?;
    }
    Ok(CommandResponse::Done)
}

/// A record of format 1 has no place for the hash, and only a change of the object upgrades it. So the hash is dropped
/// if the container is not writable.
fn upgrade_with_mirror_hash(
    cx: &mut ApplyContext,
    at: &VersionKey,
    hash: Hash,
) -> Result<(), ApplyError> {
    match container::writable(cx, &at.container) {
        Ok(_) => {}
        Err(ApplyError::Fatal(fatal)) => return Err(fatal.into()),
        Err(_) => return Ok(()),
    }
    let object = ObjectAddress { container: &at.container, name: &at.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        if let Some((version, mut record)) = revisions.find(cx, at.version)? {
            record.mirror_hash = Some(hash);
            revisions.change(cx, (version, record), None)?;
        }
        Ok(())
    })?;
    Ok(())
}

fn known_hash(record: &VersionRecord) -> Option<Hash> {
    record.hash.or(record.mirror_hash)
}

/// Whether `modified` is the time of the version's last change, or of the last change of its data.
fn is_data_unchanged_since(record: &VersionRecord, modified: u64) -> bool {
    record.modified == Date::from_micros(modified)
        || record.data_modified == Some(Date::from_micros(modified))
}

fn heal_whole(
    cx: &mut ApplyContext,
    command: &HealData,
    mut record: VersionRecord,
) -> Result<(), ApplyError> {
    check_same_data(cx, command, &record)?;
    let weakens = pack::weakens(cx, &record, command.extent.method, lock::Rating::ByParity)?
        || has_less_parity(command, record.method());
    permit_new_code(cx, command, &record, weakens)?;
    let added = check_new_extent(cx, command, record.size)?;

    inline::release(cx, &record, command.delete_grace)?;
    for old in record.extents() {
        remove::extent(cx, old, command.delete_grace)?;
    }
    for old in record.blobs() {
        remove::disown(cx, &old)?;
    }

    let target = VersionRef::from(&command.at);
    record.blob = command.extent.blob;
    record.body = VersionBody::Extents(extents::write(cx, target, &[], &added)?);
    Ok(extents::write_version(cx, target, &record)?)
}

/// Checks that the new bytes are those of the version: by their hash, or else by the time of modification.
fn check_same_data(
    cx: &ApplyContext,
    command: &HealData,
    record: &VersionRecord,
) -> Result<(), Reason> {
    if record.is_drained() || record.is_marker() {
        return Err(other_data(command));
    }
    match known_hash(record) {
        Some(hash) if hash == command.hash => Ok(()),
        // A time does not prove that the bytes stay the same, so the version must not be locked.
        None if is_data_unchanged_since(record, command.modified) => {
            lock::permit(cx, &command.at.object, command.at.version, record, false)
        }
        _ => Err(other_data(command)),
    }
}

fn heal_part(
    cx: &mut ApplyContext,
    command: &HealData,
    mut record: VersionRecord,
    id: PartId,
) -> Result<(), ApplyError> {
    let layout = layout::referenced(&cx.txn, &id.upload)?;
    let has_part = layout.sizes().any(|(number, _)| number == id.number);
    if !has_part {
        return Err(other_data(command).into());
    }
    replace_part_data(cx, command, &record, id)?;

    // The version record shows the code of its first part with data.
    let first_with_data = layout.sizes().find(|(_, size)| *size > 0);
    let is_first = first_with_data.is_some_and(|(number, _)| number == id.number);
    if is_first && let VersionBody::Parts { method, .. } = &mut record.body {
        *method = Some(command.extent.method);
        extents::write_version(cx, VersionRef::from(&command.at), &record)?;
    }
    Ok(())
}

fn replace_part_data(
    cx: &mut ApplyContext,
    command: &HealData,
    record: &VersionRecord,
    id: PartId,
) -> Result<(), ApplyError> {
    let mut part: PartRecord = kv::required(&cx.txn, &part::key(id))?;
    if part.hash != command.hash {
        return Err(other_data(command).into());
    }
    let old = part.extent.take().ok_or_else(|| other_data(command))?;
    let weakens = has_less_parity(command, Some(old.method));
    permit_new_code(cx, command, record, weakens)?;
    let added = check_new_extent(cx, command, old.bytes)?;

    let owner: BlobOwner = kv::required(&cx.txn, &owner::key(&old.blob))?;
    remove::extent(cx, &old, command.delete_grace)?;
    remove::disown(cx, &old.blob)?;

    part.extent = extents::write(cx, VersionRef::from(&command.at), &[], &added)?.pop();
    // `extents::write` has made the version the owner of the new blob, but the owner must be the part.
    kv::put(&mut cx.txn, owner::key(&command.extent.blob), &owner)?;
    Ok(kv::put(&mut cx.txn, part::key(id), &part)?)
}

fn check_new_extent<'a>(
    cx: &ApplyContext,
    command: &'a HealData,
    size: u64,
) -> Result<CheckedExtents<'a>, ApplyError> {
    let extent = &command.extent;
    extents::check_data(cx, &command.at.container, &extent.blob, slice::from_ref(extent), size)
}

fn has_less_parity(command: &HealData, old: Option<Method>) -> bool {
    old.is_some_and(|old| command.extent.method.parity() < old.parity())
}

/// Checks that the version's lock allows the new code. From feature level 14 on, even a weaker code is
/// allowed, because the gateway has found the old data unreadable. Earlier gateways did not check that.
fn permit_new_code(
    cx: &ApplyContext,
    command: &HealData,
    record: &VersionRecord,
    weakens: bool,
) -> Result<(), Reason> {
    let at = &command.at;
    let weakens = weakens && !cx.features().has_one_writer();
    lock::permit_conversion(cx, &at.object, at.version, record, &command.extent.policy, weakens)
}

fn other_data(command: &HealData) -> Reason {
    Reason::OtherData { object: command.at.object.clone(), version: command.at.version }
}
