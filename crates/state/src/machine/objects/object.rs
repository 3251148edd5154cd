//! Removing the versions of one object, making them current again, and discarding their data.

use super::{
    condition, event,
    revisions::{self, NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Drain, MakeCurrent, RemoveObject, error::ApplyError,
    kv::objects::version::VersionBody, machine::ApplyContext,
};
use model::{EventKind, PolicyName, Removal, Revision, Rules, Versioning, Which};

/// Removes a revision, or leaves the object without a current version.
pub(crate) fn remove(
    cx: &mut ApplyContext,
    command: &RemoveObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    let RemoveObject { which, rules, delete_grace: grace, .. } = *command;
    revisions::edit(cx, object, rules, |cx, revisions| {
        revisions.bypass = command.bypass;
        // In Swift, `null` means the object itself, deleted without a marker. The exception is a null revision that
        // another protocol left among the older revisions.
        let is_object = (which, rules) == (Which::Null, Rules::Swift)
            && [None, revisions.marked_current(cx)?].contains(&revisions.null(cx)?);
        let target = if is_object { Which::Current } else { which };
        condition::check_removal(cx, revisions, target, &command.conditions)?;
        let mut removal = Removal::default();
        if target == Which::Current {
            removal.found = revisions.live(cx)?.is_some();
            (removal.removed, removal.marker) = cover(
                cx,
                revisions,
                which,
                (command.marker_policy_if_missing.as_ref(), None),
                grace,
            )?;
        } else if let Some(revision) = revisions.visible(cx, target)? {
            (removal.found, removal.removed) = (true, Some(revisions.revision(&revision)));
            let next = match rules {
                Rules::S3 => NextCurrent::Newest,
                Rules::Swift => NextCurrent::None,
            };
            revisions.remove(cx, revision, next, grace)?;
        }
        revisions.modifies = removal != Removal::default();
        if revisions.modifies {
            event::record_deletion(
                cx,
                revisions,
                (removal.removed, removal.marker),
                command.cause.as_ref(),
            )?;
        }
        removal.current = revisions.live(cx)?.map(|live| revisions.revision(&live));
        Ok(CommandResponse::Removed(removal))
    })
}

/// Leaves an object without a current version: removes the revision that the next version would replace, and covers the
/// others with a delete marker. Returns the removed revision and the marker.
///
/// The marker gets the policy of the revision below it, else that of the removed one, else the one in `missing`.
/// `expired_at` is the time at which the object expired; `None` if it was deleted.
pub(crate) fn cover(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    which: Which,
    (missing, expired_at): (Option<&PolicyName>, Option<u64>),
    grace: u64,
) -> Result<(Option<Revision>, Option<Revision>), ApplyError> {
    let versioning = revisions.container.versioning;
    let numbered = versioning.keeps_versions() && which == Which::Current;
    let replaced = if numbered { None } else { revisions.replaced(cx)? };
    let removed = replaced.as_ref().map(|replaced| revisions.revision(replaced));
    let removed_policy = replaced.as_ref().map(|(_, record)| record.policy.clone());
    if let Some(replaced) = replaced {
        revisions.remove(cx, replaced, NextCurrent::Newest, grace)?;
    }
    if !numbered && revisions.rules == Rules::Swift {
        revisions.make_current(cx, None, None)?;
        return Ok((removed, None));
    }
    let policy = match revisions.newest() {
        Some((_, covered)) => Some(covered.policy.clone()),
        None if numbered || versioning == Versioning::Paused => {
            let container_policy = revisions.container.policy.as_ref();
            removed_policy.or(missing.map(|policy| container_policy.unwrap_or(policy).clone()))
        }
        None => None,
    };
    let marker =
        policy.map(|policy| revisions.add_marker(cx, numbered, policy, expired_at)).transpose()?;
    Ok((removed, marker))
}

/// Makes a version current; it need not be the newest.
pub(crate) fn make_current(
    cx: &mut ApplyContext,
    command: &MakeCurrent,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check(cx, revisions, Which::Current, &command.conditions)?;
        let (version, record) = revisions.unexpired(cx, Which::Number(command.version))?;
        revisions.make_current(cx, Some(version), command.until)?;
        event::record_write(cx, revisions, EventKind::Stored, version, None)?;
        revisions.modifies = true;
        Ok(CommandResponse::Stored(revisions.stored(version, &record)))
    })
}

/// Deletes the data of a version and keeps its metadata. The container's counters do not change.
pub(crate) fn drain(cx: &mut ApplyContext, command: &Drain) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let mut revision = revisions.version(cx, command.version.into())?;
        if !revision.1.is_drained() {
            revisions.cut(cx, &mut revision, (0, 0), command.delete_grace)?;
            revision.1.body = VersionBody::Drained;
            revisions::data_changed(cx, &mut revision.1);
            revisions.change(cx, revision, None)?;
            revisions.modifies = true;
        }
        Ok(CommandResponse::Done)
    })
}
