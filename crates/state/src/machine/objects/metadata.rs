//! Changes the metadata and the expiry time of a version.

use super::{
    condition, event, lock,
    revisions::{self, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, DescribeObject, UpdateObject,
    error::ApplyError,
    kv::objects::version::StoredRevision,
    machine::{ApplyContext, validate},
    reason::Reason,
};
use model::{Description, EventKind, Notes, Protection, Rules, Which, redirects_of};

pub(crate) fn set_metadata(
    cx: &mut ApplyContext,
    command: &DescribeObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        condition::check(cx, revisions, command.which, &command.conditions)?;
        let mut revision = revisions.unexpired(cx, command.which)?;
        let change = |before| command.changes.clone().apply_to(before);
        apply(cx, revisions, (command.which, &mut revision), change, command.delete_at)?;
        if let Some(grants) = command.grants.clone() {
            let protection = Protection { grants, ..revisions.protection(cx, &revision)? };
            revisions.protect(cx, revision.0, protection)?;
        }
        Ok(CommandResponse::Stored(revisions.stored(revision.0, &revision.1)))
    })
}

/// Changes metadata given in the flat form of release 0.1. A command without changes touches the version, which emits
/// its creation event again.
pub(crate) fn update(
    cx: &mut ApplyContext,
    command: &UpdateObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let mut revision = revisions.version(cx, command.version.into())?;
        if command.is_empty() {
            lock::permit(cx, (object.name, revision.0), &revision.1, false)?;
            revisions::metadata_changed(cx, &mut revision.1);
            let version = revision.0;
            let kind =
                if revision.1.is_multipart() { EventKind::Completed } else { EventKind::Stored };
            revisions.change(cx, revision, None)?;
            if cx.has_touch_events() {
                event::record_write(cx, revisions, kind, version, None)?;
            }
            return Ok(CommandResponse::Done);
        }
        let change = |mut new: Description| {
            new.set_flat_properties(command.properties.apply_to(new.flat_properties()));
            if let Some((media_type, notes)) = command.mime_type.as_deref().map(Notes::split) {
                (new.media_type, new.notes) = (media_type.to_owned(), notes);
            }
            new
        };
        apply(cx, revisions, (command.version.into(), &mut revision), change, command.delete_at)?;
        Ok(CommandResponse::Done)
    })
}

/// `delete_at` sets when the version stops being current in two cases: Swift's rules keep the version, or the request
/// addresses the object and the object already has such a time. Otherwise the version itself expires then.
fn apply(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    (which, revision): (Which, &mut StoredRevision),
    change: impl FnOnce(Description) -> Description,
    delete_at: Option<Option<u64>>,
) -> Result<(), ApplyError> {
    let version = revision.0;
    let is_kept = revisions.is_kept_after_expiry(!revision.1.is_null(version))
        || which == Which::Current && revisions.current_until().is_some();
    let Some(until) = delete_at.filter(|_| is_kept) else {
        return write(cx, revisions, revision, change, delete_at);
    };
    write(cx, revisions, revision, change, Some(None))?;
    let is_current = revisions.current(cx)?.is_some_and(|(current, _)| current == version);
    if is_current && until != revisions.current_until() {
        revisions.set_current_until(cx, version, until)?;
    } else if !is_current && until.is_some() {
        return Err(Reason::VersionNotCurrent { version }.into());
    }
    Ok(())
}

/// Changing tags does not count as a modification. In a locked version, only the tags and the expiry time can change.
fn write(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    revision: &mut StoredRevision,
    change: impl FnOnce(Description) -> Description,
    delete_at: Option<Option<u64>>,
) -> Result<(), ApplyError> {
    let before = revisions.description(cx, revision)?;
    let mut after = change(before.clone());
    if revision.1.is_multipart() {
        // A multipart object has no other ETag, and callers replace the listing attributes together with the media
        // type.
        after.notes.etag.clone_from(&before.notes.etag);
    }
    validate::description(&after)?;
    let (version, record) = revision;
    let delete_at = delete_at.unwrap_or(record.delete_at);
    if after == before && delete_at == record.delete_at {
        return Ok(());
    }
    if redirects_of(&after.properties) != redirects_of(&before.properties) {
        revisions::served_data_changed(cx, record);
    }
    let modifies = after != Description { tags: after.tags.clone(), ..before };
    if modifies {
        lock::permit(cx, (revisions.object.name, *version), record, false)?;
    }
    if modifies || delete_at != record.delete_at {
        record.delete_at = delete_at;
        revisions::metadata_changed(cx, record);
    }
    Ok(revisions.change(cx, revision.clone(), Some(after))?)
}
