//! Truncates versions.

use super::{
    commit::without_extents,
    event,
    revisions::{self, CutPoint, ObjectAddress, ObjectRevisions},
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
    revisions::edit(cx, object, Rules::S3, |cx, revisions| truncate_version(cx, revisions, command))
}

fn truncate_version(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &Truncate,
) -> Result<CommandResponse, ApplyError> {
    revisions.container.check_incarnation(command.incarnation)?;
    let revision = revisions.version(cx, command.version.into())?;
    revisions.check_resizable(cx, &revision)?;
    let (version, mut record) = revision;
    check_version(&record, command)?;
    let tail = check_tail(cx, &record, command)?;
    let changes_nothing = command.size == record.size && command.tail.is_none();
    if changes_nothing {
        return Ok(committed(version, &record, &tail));
    }

    let point =
        CutPoint { extents: command.keep_extents as usize, metachunks: command.keep_metachunks };
    revisions.cut(cx, version, &mut record, point, command.delete_grace)?;
    let target = revisions.object.at(version);
    if let VersionBody::Extents(kept) = &mut record.body {
        let written = extents::write(cx, target, kept, &tail)?;
        kept.extend(written);
    }
    transitions::unify(cx, target, &record.policy, tail.policies())?;
    record.size = command.size;
    record.hash = None;
    record.md5 = None;
    record.checksum = None;
    revisions::data_changed(cx, &mut record);

    let response = committed(version, &record, &tail);
    revisions.change(cx, (version, record), None)?;
    revisions.record_edit(cx, version)?;
    event::record_write(cx, revisions, EventKind::Stored, version, None)?;
    revisions.modifies = true;
    Ok(response)
}

/// Rejects a truncation unless the version consists of extents, is long enough, and is as the client read it.
fn check_version(record: &VersionRecord, command: &Truncate) -> Result<(), Reason> {
    let name = &command.object;
    let VersionBody::Extents(extents) = &record.body else {
        return Err(without_extents(name, record));
    };
    if command.size > record.size {
        return Err(Reason::TruncateBeyondEnd {
            object: name.clone(),
            size: record.size,
            requested: command.size,
        });
    }
    let blobs: Vec<_> = extents.iter().map(|extent| extent.blob).collect();
    if record.size != command.expected_size || blobs != command.expected_blobs {
        return Err(Reason::ObjectChanged { object: name.clone() });
    }
    Ok(())
}

/// Checks the rewritten tail, which together with the kept data must have the new size.
fn check_tail<'a>(
    cx: &ApplyContext,
    record: &VersionRecord,
    command: &'a Truncate,
) -> Result<CheckedExtents<'a>, ApplyError> {
    let tail = extents::check(cx, &command.container, command.tail.as_slice())?;
    let kept = kept_bytes(cx, record.extents(), command)?;
    let size = command.size;
    if kept.checked_add(tail.bytes()) != Some(size) {
        return Err(Reason::TruncateSizeMismatch { kept, tail: tail.bytes(), size }.into());
    }
    Ok(tail)
}

fn committed(version: Version, record: &VersionRecord, tail: &CheckedExtents) -> CommandResponse {
    CommandResponse::Committed {
        version,
        content: record.content,
        size: record.size,
        tolerance: tail.tolerance(),
        dropped: tail.dropped(),
    }
}

/// The bytes of data in the kept extents and metachunks. Rejects a command that keeps more of either than exist.
fn kept_bytes(
    cx: &ApplyContext,
    extents: &[version::ExtentRecord],
    command: &Truncate,
) -> Result<u64, ApplyError> {
    let metachunks = command.keep_metachunks;
    let invalid = Reason::InvalidTruncatePoint { extent: command.keep_extents, metachunks };
    let Some(kept) = extents.get(..command.keep_extents as usize) else {
        return Err(invalid.into());
    };
    let Some((last, whole_extents)) = kept.split_last() else {
        // No extent is kept, so no metachunk can be.
        return if metachunks == 0 { Ok(0) } else { Err(invalid.into()) };
    };
    if !(1..=last.metachunk_count).contains(&metachunks) {
        return Err(invalid.into());
    }
    let mut bytes = chunk_map::bytes(&cx.txn, last, metachunks)?;
    for extent in whole_extents {
        bytes = bytes.saturating_add(extent.bytes);
    }
    Ok(bytes)
}
