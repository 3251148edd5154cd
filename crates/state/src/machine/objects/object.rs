//! Removing, restoring and draining the versions of one object.

use super::{
    Context, condition, event,
    revisions::{self, Next, Object, Revisions},
};
use crate::{
    Answer, DeleteObject, Drain, Failure, MakeCurrent, RemoveObject, kv::head::Body,
    read::missing_object,
};
use model::{EventKind, PolicyName, Removal, Revision, Rules, Versioning, Which};

/// Removes a revision, or leaves the object without a current version.
pub(super) fn remove(cx: &mut Context, command: &RemoveObject) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    let RemoveObject { which, rules, delete_grace: grace, .. } = *command;
    revisions::edit(cx, object, rules, |cx, revisions| {
        revisions.bypass = command.bypass;
        // To Swift, `null` means the object itself, deleted without a marker; unless another protocol
        // has left a null revision among the older ones.
        let is_object = (which, rules) == (Which::Null, Rules::Swift)
            && [None, revisions.named(cx)?].contains(&revisions.null(cx)?);
        let named = if is_object { Which::Current } else { which };
        condition::check_removal(cx, revisions, named, &command.conditions)?;
        let mut removal = Removal::default();
        if named == Which::Current {
            removal.found = revisions.live(cx)?.is_some();
            (removal.removed, removal.marker) =
                cover(cx, revisions, which, (command.missing.as_ref(), None), grace)?;
        } else if let Some(found) = revisions.shown(cx, named)? {
            (removal.found, removal.removed) = (true, Some(revisions.revision(&found)));
            let next = match rules {
                Rules::S3 => Next::Newest,
                Rules::Swift => Next::None,
            };
            revisions.take(cx, found, next, grace)?;
        }
        revisions.modifies = removal != Removal::default();
        if revisions.modifies {
            event::deleted(
                cx,
                revisions,
                (removal.removed, removal.marker),
                command.cause.as_ref(),
            )?;
        }
        removal.current = revisions.live(cx)?.map(|live| revisions.revision(&live));
        Ok(Answer::Removed(removal))
    })
}

/// With a version: removes it. Without: covers the object with a delete marker where versions
/// are kept, and removes it otherwise.
pub(super) fn delete(cx: &mut Context, command: &DeleteObject) -> Result<Answer, Failure> {
    let missing = || missing_object(&command.object, command.version.into());
    let object = Object { container: &command.container, name: &command.object };
    let grace = command.delete_grace;
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        revisions.modifies = true;
        if let Some(version) = command.version {
            if revisions.pointer == Some(version) {
                let newest = revisions.newest().map(|(newest, _)| *newest);
                revisions.make_current(cx, newest, None)?;
            } else {
                let found = revisions.find(cx, version)?.ok_or_else(missing)?;
                event::removed(cx, revisions, &found, None)?;
                revisions.take(cx, found, Next::Newest, grace)?;
            }
            return Ok(Answer::ObjectDeleted { version, marker: false });
        }
        let over = command.silent.then(|| cx.now() / 1_000_000);
        let (removed, marker) =
            cover(cx, revisions, Which::Current, (command.missing.as_ref(), over), grace)?;
        event::deleted(cx, revisions, (removed, marker), None)?;
        let version = marker.or(removed).map(|revision| revision.version).or(revisions.pointer);
        Ok(Answer::ObjectDeleted {
            version: version.ok_or_else(missing)?,
            marker: marker.is_some(),
        })
    })
}

/// Leaves an object without a current version: removes the revision that the next version would
/// replace, and covers the others with a delete marker. Returns both.
///
/// The marker has the policy of the revision below it, else that of the removed one, else a given one.
/// `over` is the time at which the object expired, unless it was deleted.
fn cover(
    cx: &mut Context,
    revisions: &mut Revisions,
    which: Which,
    (missing, over): (Option<&PolicyName>, Option<u64>),
    grace: u64,
) -> Result<(Option<Revision>, Option<Revision>), Failure> {
    let versioning = revisions.container.versioning;
    let numbered = versioning.keeps_versions() && which == Which::Current;
    let replaced = if numbered { None } else { revisions.replaced(cx)? };
    let removed = replaced.as_ref().map(|replaced| revisions.revision(replaced));
    let of_removed = replaced.as_ref().map(|(_, head)| head.policy.clone());
    if let Some(replaced) = replaced {
        revisions.take(cx, replaced, Next::Newest, grace)?;
    }
    if !numbered && revisions.rules == Rules::Swift {
        revisions.make_current(cx, None, None)?;
        return Ok((removed, None));
    }
    let policy = match revisions.newest() {
        Some((_, covered)) => Some(covered.policy.clone()),
        None if numbered || versioning == Versioning::Paused => {
            let of_container = revisions.container.policy.as_ref();
            of_removed.or(missing.map(|policy| of_container.unwrap_or(policy).clone()))
        }
        None => None,
    };
    let marker = policy.map(|policy| revisions.mark(cx, numbered, policy, over)).transpose()?;
    Ok((removed, marker))
}

/// Makes a version current; it need not be the newest.
pub(super) fn make_current(cx: &mut Context, command: &MakeCurrent) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check(cx, revisions, Which::Current, &command.conditions)?;
        let (version, head) = revisions.unexpired(cx, Which::Number(command.version))?;
        revisions.make_current(cx, Some(version), command.until)?;
        event::stored(cx, revisions, EventKind::Stored, version, None)?;
        revisions.modifies = true;
        Ok(Answer::Stored(revisions.stored(version, &head)))
    })
}

/// Drops the content of a version. The container's counters stay as they are.
pub(super) fn drain(cx: &mut Context, command: &Drain) -> Result<Answer, Failure> {
    let object = Object { container: &command.container, name: &command.object };
    revisions::edit(cx, object, Rules::S3, |cx, revisions| {
        condition::check_latest(cx, revisions, &command.precondition)?;
        let mut found = revisions.version(cx, command.version.into())?;
        if !found.1.is_drained() {
            revisions.cut(cx, &mut found, (0, 0), command.delete_grace)?;
            (found.1.body, found.1.modified) = (Body::Drained, cx.now());
            revisions.change(cx, found, None)?;
            revisions.modifies = true;
        }
        Ok(Answer::Done)
    })
}
