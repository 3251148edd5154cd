//! Truncates versions.

use super::{
    commit::without_extents,
    event,
    revisions::{self, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Truncate,
    error::ApplyError,
    kv::{
        chunks::chunk_map,
        objects::version::{self, VersionBody, VersionRecord},
    },
    machine::{
        ApplyContext,
        chunks::{
            extents::{self, CheckedExtents},
            transitions,
        },
    },
    reason::Reason,
};
use model::{EventKind, Rules, Version};

/// Drops the data after the new size. The command carries the kept part of the last metachunk, rewritten.
pub(crate) fn truncate(
    cx: &mut ApplyContext,
    command: &Truncate,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| cut(cx, revisions, command))
}

fn cut(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &Truncate,
) -> Result<CommandResponse, ApplyError> {
    let (id, name) = (&command.container, &command.object);
    revisions.container.check_incarnation(command.incarnation)?;
    let mut revision = revisions.version(cx, command.version.into())?;
    revisions.check_resizable(cx, &revision)?;
    let (version, record) = &revision;
    let VersionBody::Extents(before) = &record.body else {
        return Err(without_extents(name, record).into());
    };
    if command.size > record.size {
        let (size, requested) = (record.size, command.size);
        return Err(Reason::TruncateBeyondEnd { object: name.clone(), size, requested }.into());
    }
    let same = record.size == command.expected_size
        && before.iter().map(|extent| extent.blob).eq(command.expected_blobs.iter().copied());
    if !same {
        return Err(Reason::ObjectChanged { object: name.clone() }.into());
    }
    let tail = extents::check(cx, id, command.tail.as_slice())?;
    let kept = kept_bytes(cx, before, command)?;
    if kept.checked_add(tail.bytes()) != Some(command.size) {
        let (tail, size) = (tail.bytes(), command.size);
        return Err(Reason::TruncateSizeMismatch { kept, tail, size }.into());
    }
    if command.size == record.size && command.tail.is_none() {
        return Ok(committed(*version, record, &tail));
    }
    let kept = (command.keep_extents as usize, command.keep_metachunks);
    revisions.cut(cx, &mut revision, kept, command.delete_grace)?;
    let (version, record) = &mut revision;
    if let VersionBody::Extents(extents) = &mut record.body {
        extents.extend(extents::write(cx, revisions.object.at(*version), extents, &tail)?);
    }
    transitions::unify(cx, revisions.object.at(*version), &record.policy, tail.policies())?;
    record.size = command.size;
    (record.hash, record.md5, record.checksum) = (None, None, None);
    revisions::data_changed(cx, record);
    let response = committed(*version, record, &tail);
    let version = *version;
    revisions.change(cx, revision, None)?;
    event::record_write(cx, revisions, EventKind::Stored, version, None)?;
    revisions.modifies = true;
    Ok(response)
}

fn committed(version: Version, record: &VersionRecord, tail: &CheckedExtents) -> CommandResponse {
    let (tolerance, dropped) = (tail.tolerance(), tail.dropped());
    CommandResponse::Committed {
        version,
        content: record.content,
        size: record.size,
        tolerance,
        dropped,
    }
}

/// The bytes of data in the kept extents and metachunks.
fn kept_bytes(
    cx: &ApplyContext,
    extents: &[version::ExtentRecord],
    command: &Truncate,
) -> Result<u64, ApplyError> {
    let keep = extents.get(..command.keep_extents as usize);
    let is_valid = match keep {
        Some([.., last]) => (1..=last.metachunk_count).contains(&command.keep_metachunks),
        Some([]) => command.keep_metachunks == 0,
        None => false,
    };
    let Some(keep) = keep.filter(|_| is_valid) else {
        let (extents, metachunks) = (command.keep_extents, command.keep_metachunks);
        return Err(Reason::InvalidTruncatePoint { extent: extents, metachunks }.into());
    };
    let Some((last, full_extents)) = keep.split_last() else { return Ok(0) };
    let full_extents =
        full_extents.iter().fold(0u64, |sum, extent| sum.saturating_add(extent.bytes));
    Ok(full_extents.saturating_add(chunk_map::bytes(&cx.txn, last, command.keep_metachunks)?))
}
