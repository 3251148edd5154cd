//! Commands that have more general successors: `DeleteObject` (`RemoveObject`), `Flush` (`FlushUnlocked`) and
//! `ImportVersion` (`ImportObject`). Only old logs contain `ImportVersion`.

use crate::{
    CommandResponse, DeleteObject, Flush, ImportVersion,
    error::ApplyError,
    kv::{self, containers::container as containers},
    machine::{
        ApplyContext,
        containers::{
            empty::{self, EmptyStep},
            snapshot,
        },
        objects::{
            condition,
            event::{self, Deletion},
            object::{self, MarkerOptions},
            recent_deletion,
            revisions::{self, NextCurrent, ObjectAddress},
        },
        validate,
    },
    reason::Reason,
};
use model::{Description, Rules, Which};

/// With a version, removes that version. Without one, covers the object with a delete marker if the container
/// keeps versions, and removes the object otherwise.
pub(crate) fn delete_object(
    cx: &mut ApplyContext,
    command: &DeleteObject,
) -> Result<CommandResponse, ApplyError> {
    let missing = || Reason::missing_object(&command.object, command.version.into());
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let grace = command.delete_grace;
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let which = command.version.into();
        recent_deletion::record_object(cx, &command.container, &command.object, which)?;
        revisions.modifies = true;
        if let Some(version) = command.version {
            if revisions.pointer == Some(version) {
                // Opening the revisions has already removed the pointer.
                if let Some(&(newest, _)) = revisions.newest() {
                    revisions.make_current(cx, newest, None)?;
                }
            } else {
                let found = revisions.find(cx, version)?.ok_or_else(missing)?;
                event::record_removal(cx, revisions, &found, None)?;
                revisions.remove(cx, found, NextCurrent::Newest, grace)?;
            }
            return Ok(CommandResponse::ObjectDeleted { version, marker: false });
        }
        let expired_at = command.is_expiry.then(|| cx.log_time().assumed_date().second());
        let policy_if_missing = command.marker_policy_if_missing.as_ref();
        let options = MarkerOptions { policy_if_missing, expired_at };
        let deletion = object::cover(cx, revisions, Which::Current, options, grace)?;
        event::record_deletion(cx, revisions, deletion, None)?;
        let Deletion { removed, marker } = deletion;
        let version = marker.or(removed).map(|revision| revision.version).or(revisions.pointer);
        Ok(CommandResponse::ObjectDeleted {
            version: version.ok_or_else(missing)?,
            marker: marker.is_some(),
        })
    })
}

/// `Flush` has no cursor, so it cannot get past more locked versions than one command visits.
pub(crate) fn flush(cx: &mut ApplyContext, command: &Flush) -> Result<CommandResponse, ApplyError> {
    match empty::step(cx, command, None)? {
        EmptyStep { versions: 0, markers: 0, uploads: 0, next: Some(_) } => {
            Err(Reason::TooManyLockedVersions.into())
        }
        step => Ok(step.into()),
    }
}

/// Writes a version record of format 1 at every feature level, so that a release 0.1 pointer remains a pointer. The
/// newest revision is current.
pub(crate) fn import_version(
    cx: &mut ApplyContext,
    command: &ImportVersion,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let mut container = snapshot::target(cx, object.container, Some(command.job))?;
    let description = Description::from_flat(&command.mime_type, command.properties.clone());
    validate::description(&description)?;
    let record = snapshot::without_body(
        &command.policy,
        command.created,
        command.modified,
        command.delete_at,
    );
    let record = snapshot::with_body(
        cx,
        object,
        &mut container,
        command.version,
        record,
        &command.body,
        false,
    )?;
    revisions::with(cx, &mut container, object, |cx, revisions| {
        Ok(revisions.import_flat(cx, command.version, record, description)?)
    })?;
    kv::put(&mut cx.txn, containers::key(object.container), &container)?;
    Ok(CommandResponse::Done)
}
