//! Changing the description of a version, and when it expires.

use super::{
    Context, condition, lock,
    revisions::{self, Object, Revisions},
};
use crate::{Answer, DescribeObject, Failure, UpdateObject, kv::head::Versioned};
use model::{Description, Error, Notes, Protection, Rules, Which};

pub(super) fn describe(cx: &mut Context, command: &DescribeObject) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        condition::check(cx, revisions, command.which, &command.conditions)?;
        let mut found = revisions.unexpired(cx, command.which)?;
        let change = |before| command.changes.clone().apply_to(before);
        apply(cx, revisions, (command.which, &mut found), change, command.delete_at)?;
        if let Some(grants) = command.grants.clone() {
            let protection = Protection { grants, ..revisions.protection(cx, &found)? };
            revisions.protect(cx, found.0, protection)?;
        }
        Ok(Answer::Stored(revisions.stored(found.0, &found.1)))
    })
}

/// Changes the flat form of a description. A command without changes touches the version.
pub(super) fn update(cx: &mut Context, command: &UpdateObject) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let mut found = revisions.version(cx, command.version.into())?;
        if command.is_empty() {
            lock::permit(cx, (object.name, found.0), &found.1, false)?;
            found.1.modified = cx.now();
            revisions.change(cx, found, None)?;
            return Ok(Answer::Done);
        }
        let change = |mut new: Description| {
            new.set_flat_properties(command.properties.apply_to(new.flat_properties()));
            if let Some((media_type, notes)) = command.mime_type.as_deref().map(Notes::split) {
                (new.media_type, new.notes) = (media_type.to_owned(), notes);
            }
            new
        };
        apply(cx, revisions, (command.version.into(), &mut found), change, command.delete_at)?;
        Ok(Answer::Done)
    })
}

/// `delete_at` is the end of being current where Swift's rules keep the version, and where the request
/// is about the object and that has such an end. Otherwise the version itself expires then.
fn apply(
    cx: &mut Context,
    revisions: &mut Revisions,
    (which, found): (Which, &mut Versioned),
    change: impl FnOnce(Description) -> Description,
    delete_at: Option<Option<u64>>,
) -> Result<(), Failure> {
    let version = found.0;
    let stays = revisions.outlives(!found.1.is_null(version))
        || which == Which::Current && revisions.current_until().is_some();
    let Some(until) = delete_at.filter(|_| stays) else {
        return write(cx, revisions, found, change, delete_at);
    };
    write(cx, revisions, found, change, Some(None))?;
    let is_current = revisions.current(cx)?.is_some_and(|(current, _)| current == version);
    if is_current && until != revisions.current_until() {
        revisions.set_current_until(cx, version, until)?;
    } else if !is_current && until.is_some() {
        let message = format!("version {version} is not current, so it cannot cease to be");
        return Err(Error::invalid(message).into());
    }
    Ok(())
}

/// Tags do not modify a version. Under a lock only they and the time of expiry can change.
fn write(
    cx: &mut Context,
    revisions: &mut Revisions,
    found: &mut Versioned,
    change: impl FnOnce(Description) -> Description,
    delete_at: Option<Option<u64>>,
) -> Result<(), Failure> {
    let before = revisions.description(cx, found)?;
    let mut after = change(before.clone());
    if found.1.is_parts() {
        // It has no other entity tag, and callers replace the notes with the media type.
        after.notes.etag.clone_from(&before.notes.etag);
    }
    after.check()?;
    let (version, head) = found;
    let delete_at = delete_at.unwrap_or(head.delete_at);
    if after == before && delete_at == head.delete_at {
        return Ok(());
    }
    let modifies = after != Description { tags: after.tags.clone(), ..before };
    if modifies {
        lock::permit(cx, (revisions.object.name, *version), head, false)?;
    }
    if modifies || delete_at != head.delete_at {
        (head.delete_at, head.modified) = (delete_at, cx.now());
    }
    Ok(revisions.change(cx, found.clone(), Some(after))?)
}
