//! Changes the metadata and the expiry time of a version.

use super::{
    condition, event, lock,
    revisions::{self, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, DescribeObject, UnixSeconds, UpdateObject,
    error::ApplyError,
    kv::objects::version::StoredRevision,
    machine::{ApplyContext, validate},
    reason::Reason,
};
use model::{Description, EventKind, Notes, Protection, Rules, Version, Which, redirects_of};

/// What a command's `delete_at` changes. Times are in seconds since 1970, and `None` means never.
#[derive(Clone, Copy)]
enum ExpiryChange {
    Unchanged,
    /// The time at which the version is deleted.
    DeleteAt(Option<u64>),
    /// The time at which the version stops being current. The version itself is kept.
    CurrentUntil(Option<u64>),
}

impl ExpiryChange {
    /// Interprets a command's `delete_at` for the revision that `which` addresses. The result is `DeleteAt`, except in
    /// two cases that give `CurrentUntil`. Under Swift's rules, a container with version ids keeps every expired
    /// version but the null one. And if `which` is `Current`, a `current_until` that is already set is replaced.
    fn of(
        delete_at: Option<Option<u64>>,
        revisions: &ObjectRevisions,
        which: Which,
        revision: &StoredRevision,
    ) -> Self {
        let Some(time) = delete_at else { return Self::Unchanged };
        let (version, record) = revision;
        let numbered = !record.is_null(*version);
        let replaces_current_until = which == Which::Current && revisions.current_until().is_some();
        if revisions.is_kept_after_expiry(numbered) || replaces_current_until {
            Self::CurrentUntil(time)
        } else {
            Self::DeleteAt(time)
        }
    }
}

/// Changes the metadata, the expiry time and the ACL of a version.
pub(crate) fn set_metadata(
    cx: &mut ApplyContext,
    command: &DescribeObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        condition::check(cx, revisions, command.which, &command.conditions)?;
        let revision = revisions.unexpired(cx, command.which)?;
        let former = revisions.attributes(cx, revision.0)?;
        let before = revisions.description(cx, &revision)?;
        let after = command.changes.clone().apply_to(before.clone());
        let expiry = ExpiryChange::of(command.delete_at, revisions, command.which, &revision);
        let changed = apply(cx, revisions, revision, before, after, expiry)?;
        let (version, record) = &changed;
        if let Some(grants) = command.grants.clone() {
            let old = revisions.protection(cx, &changed)?;
            let kept = grants.as_deref().unwrap_or_default();
            if old.grants.iter().flatten().any(|grant| !grant.is_in(kept)) {
                mark_revocation(cx, revisions, changed.clone())?;
            }
            let protection = Protection { grants, ..old };
            revisions.protect(cx, *version, protection)?;
        }
        revisions.record_attributes(cx, *version, former)?;
        revisions.record_edit(cx, *version)?;
        Ok(CommandResponse::Stored(revisions.stored(*version, record)))
    })
}

/// Makes a version at a source one microsecond newer than its copy, because its ACL loses a grant. If the change is never
/// sent, the other site then knows that this ACL is the later one. Without a hash, the time identifies the data, and must stay.
fn mark_revocation(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    (version, mut record): StoredRevision,
) -> Result<(), ApplyError> {
    let is_source = revisions.container.role.rule.is_some();
    let is_identified = record.is_multipart() || record.hash.is_some();
    if cx.partition.feature_level >= model::level::REVOKED_GRANTS && is_source && is_identified {
        record.data_modified.get_or_insert(record.modified);
        record.modified = record.modified + std::time::Duration::from_micros(1);
        revisions.change(cx, (version, record), None)?;
    }
    Ok(())
}

/// Changes metadata given in the flat form of release 0.1. A command without changes touches the version.
pub(crate) fn update(
    cx: &mut ApplyContext,
    command: &UpdateObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let which = Which::from(command.version);
        let revision = revisions.version(cx, which)?;
        let (version, _) = revision;
        let former = revisions.attributes(cx, version)?;
        if command.is_empty() {
            touch(cx, revisions, revision)?;
        } else {
            let before = revisions.description(cx, &revision)?;
            let after = with_flat_changes(before.clone(), command);
            let expiry = ExpiryChange::of(command.delete_at, revisions, which, &revision);
            apply(cx, revisions, revision, before, after, expiry)?;
        }
        revisions.record_attributes(cx, version, former)?;
        revisions.record_edit(cx, version)?;
        Ok(CommandResponse::Done)
    })
}

/// Marks a version as modified now, and emits its creation event again.
fn touch(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    revision: StoredRevision,
) -> Result<(), ApplyError> {
    let (version, mut record) = revision;
    lock::permit(cx, revisions.object.name, version, &record, false)?;
    revisions::metadata_changed(cx, &mut record);
    let kind = if record.is_multipart() { EventKind::Completed } else { EventKind::Stored };
    revisions.change(cx, (version, record), None)?;
    if cx.features().has_touch_events() {
        event::record_write(cx, revisions, kind, version, None)?;
    }
    Ok(())
}

/// Applies changes in the flat form, where the properties include the headers, and the media type includes the listing
/// attributes.
fn with_flat_changes(mut description: Description, command: &UpdateObject) -> Description {
    let properties = command.properties.apply_to(description.flat_properties());
    description.set_flat_properties(properties);
    if let Some(flat_media_type) = &command.mime_type {
        let (media_type, notes) = Notes::split(flat_media_type);
        description.media_type = media_type.to_owned();
        description.notes = notes;
    }
    description
}

/// Changes a version's metadata from `before` to `after`, and its expiry time. Returns the revision with its new times.
fn apply(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    revision: StoredRevision,
    before: Description,
    mut after: Description,
    expiry: ExpiryChange,
) -> Result<StoredRevision, ApplyError> {
    let (version, mut record) = revision;
    if record.is_multipart() {
        // The notes hold the only copy of a multipart object's ETag, which must survive a caller that replaces them.
        after.notes.etag.clone_from(&before.notes.etag);
    }
    validate::description(&after)?;
    let delete_at = match expiry {
        ExpiryChange::Unchanged => record.delete_at,
        ExpiryChange::DeleteAt(time) => time.map(UnixSeconds::from_secs),
        ExpiryChange::CurrentUntil(_) => None,
    };
    let changes_delete_at = delete_at != record.delete_at;
    let changes_tags = after.tags != before.tags;
    let changes_redirects = redirects_of(&after.properties) != redirects_of(&before.properties);
    let only_retagged = Description { tags: after.tags.clone(), ..before };
    let changes_other_metadata = after != only_retagged;

    // Redirects make a version a Swift manifest or symlink, for which gateways serve other objects' data.
    if changes_redirects {
        revisions::served_data_changed(cx, &mut record);
    }
    // In a locked version, only the tags and the expiry time can change.
    if changes_other_metadata {
        lock::permit(cx, revisions.object.name, version, &record, false)?;
    }
    // Changing tags does not count as a modification.
    let is_modified = changes_other_metadata || changes_delete_at;
    if is_modified {
        record.delete_at = delete_at;
        revisions::metadata_changed(cx, &mut record);
    }
    if is_modified || changes_tags {
        revisions.change(cx, (version, record.clone()), Some(after))?;
    }
    if let ExpiryChange::CurrentUntil(until) = expiry {
        set_current_until(cx, revisions, version, until.map(UnixSeconds::from_secs))?;
    }
    Ok((version, record))
}

/// Sets when a version stops being current. A version that is not current accepts only `None`, which changes nothing.
fn set_current_until(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    version: Version,
    until: Option<UnixSeconds>,
) -> Result<(), ApplyError> {
    let is_current = revisions.current(cx)?.is_some_and(|(current, _)| current == version);
    if !is_current && until.is_some() {
        return Err(Reason::VersionNotCurrent { version }.into());
    }
    if is_current && until != revisions.current_until() {
        revisions.set_current_until(cx, version, until)?;
    }
    Ok(())
}
