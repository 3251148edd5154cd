//! Removing the versions of one object, making them current again, and discarding their data.
//!
//! A *revision* is a version or a delete marker. The *null revision* has the version id `null`, as in S3, and all
//! others are *numbered*. A newer revision *covers* the older ones.

use super::{
    condition,
    event::{self, Deletion},
    recent_deletion,
    revisions::{self, CutPoint, NextCurrent, ObjectAddress, ObjectRevisions},
};
use crate::{
    CommandResponse, Drain, MakeCurrent, RemoveObject, UnixSeconds, error::ApplyError,
    kv::objects::version::VersionBody, machine::ApplyContext,
};
use model::{EventKind, PolicyName, Removal, Rules, Versioning, Which};

/// Removes a revision, or leaves the object without a current version.
pub(crate) fn remove(
    cx: &mut ApplyContext,
    command: &RemoveObject,
) -> Result<CommandResponse, ApplyError> {
    let object = ObjectAddress { container: &command.container, name: &command.object };
    revisions::edit(cx, object, command.rules, |cx, revisions| {
        revisions.bypass = command.bypass;
        let target = removal_target(cx, revisions, command)?;
        condition::check_removal(cx, revisions, target, &command.conditions)?;
        recent_deletion::record_object(cx, &command.container, &command.object, target)?;
        let mut removal = match target {
            Which::Current => delete_object(cx, revisions, command)?,
            Which::Null | Which::Number(_) => remove_revision(cx, revisions, command)?,
        };
        let has_changed = removal.found || removal.removed.is_some() || removal.marker.is_some();
        if has_changed {
            revisions.modifies = true;
            let deletion = Deletion { removed: removal.removed, marker: removal.marker };
            event::record_deletion(cx, revisions, deletion, command.cause.as_ref())?;
        }
        removal.current = revisions.live(cx)?.map(|live| revisions.revision(&live));
        Ok(CommandResponse::Removed(removal))
    })
}

/// The revision that a removal addresses. In Swift, `null` means the object itself, and so `Current`, unless another
/// protocol has left a null revision that is not current.
fn removal_target(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    command: &RemoveObject,
) -> Result<Which, ApplyError> {
    let is_swift_null = command.rules == Rules::Swift && command.which == Which::Null;
    if is_swift_null && revisions.null_is_absent_or_current(cx)? {
        return Ok(Which::Current);
    }
    Ok(command.which)
}

/// Deletes the object as the container's versioning prescribes. `command.which` is still `Null` if Swift asked for a
/// deletion without a marker.
fn delete_object(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &RemoveObject,
) -> Result<Removal, ApplyError> {
    let found = revisions.live(cx)?.is_some();
    let options = MarkerOptions {
        policy_if_missing: command.marker_policy_if_missing.as_ref(),
        expired_at: None,
    };
    let Deletion { removed, marker } =
        cover(cx, revisions, command.which, options, command.delete_grace)?;
    Ok(Removal { found, removed, marker, current: None })
}

/// Permanently removes the revision that the command names, if it exists.
fn remove_revision(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    command: &RemoveObject,
) -> Result<Removal, ApplyError> {
    let Some(revision) = revisions.visible(cx, command.which)? else {
        return Ok(Removal::default());
    };
    let removed = Some(revisions.revision(&revision));
    let next = match command.rules {
        Rules::S3 => NextCurrent::Newest,
        Rules::Swift => NextCurrent::None,
    };
    revisions.remove(cx, revision, next, command.delete_grace)?;
    Ok(Removal { found: true, removed, marker: None, current: None })
}

/// What a command says about the delete marker that it may add.
#[derive(Clone, Copy)]
pub(crate) struct MarkerOptions<'a> {
    /// If set, even an object without revisions gets a marker, with the container's policy or else this one.
    pub(crate) policy_if_missing: Option<&'a PolicyName>,
    /// When the object expired, in seconds since 1970; `None` if it was deleted.
    pub(crate) expired_at: Option<UnixSeconds>,
}

/// Leaves an object without a current version. `which` is `Current`, or `Null` for Swift's deletion without a marker.
pub(crate) fn cover(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    which: Which,
    options: MarkerOptions,
    grace: u64,
) -> Result<Deletion, ApplyError> {
    let keeps_all = revisions.container.versioning.keeps_versions() && which == Which::Current;
    if keeps_all {
        add_numbered_marker(cx, revisions, options)
    } else {
        remove_and_hide_older(cx, revisions, options, grace)
    }
}

/// Covers all revisions with a delete marker that has its number as id.
fn add_numbered_marker(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    options: MarkerOptions,
) -> Result<Deletion, ApplyError> {
    let policy = match revisions.newest() {
        Some((_, covered)) => Some(covered.policy.clone()),
        None => policy_for_missing_object(revisions, options),
    };
    let Some(policy) = policy else { return Ok(Deletion::default()) };
    let numbered = true;
    let marker = revisions.add_marker(cx, numbered, policy, options.expired_at)?;
    Ok(Deletion { removed: None, marker: Some(marker) })
}

/// Removes the revision that a new null revision would replace, and keeps older versions from becoming current. S3
/// hides them behind a delete marker that is the null revision. Swift adds no marker, and records that no version is
/// current.
fn remove_and_hide_older(
    cx: &mut ApplyContext,
    revisions: &mut ObjectRevisions,
    options: MarkerOptions,
    grace: u64,
) -> Result<Deletion, ApplyError> {
    let mut removed = None;
    let mut removed_policy = None;
    if let Some(replaced) = revisions.replaced(cx)? {
        let (_, record) = &replaced;
        removed = Some(revisions.revision(&replaced));
        removed_policy = Some(record.policy.clone());
        revisions.remove(cx, replaced, NextCurrent::Newest, grace)?;
    }
    if revisions.rules == Rules::Swift {
        revisions.clear_current(cx)?;
        return Ok(Deletion { removed, marker: None });
    }
    let policy = match revisions.newest() {
        Some((_, covered)) => Some(covered.policy.clone()),
        // With paused versioning, S3 writes a marker even if there is nothing to cover.
        None if revisions.container.versioning == Versioning::Paused => {
            removed_policy.or(policy_for_missing_object(revisions, options))
        }
        None => None,
    };
    let Some(policy) = policy else { return Ok(Deletion { removed, marker: None }) };
    let numbered = false;
    let marker = revisions.add_marker(cx, numbered, policy, options.expired_at)?;
    Ok(Deletion { removed, marker: Some(marker) })
}

/// The policy of the delete marker for an object without revisions; `None` if the command asks for no such marker.
fn policy_for_missing_object(
    revisions: &ObjectRevisions,
    options: MarkerOptions,
) -> Option<PolicyName> {
    let fallback = options.policy_if_missing?;
    Some(revisions.container.policy.as_ref().unwrap_or(fallback).clone())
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
        revisions.make_current(cx, version, command.until.map(UnixSeconds::from_secs))?;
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
        let (version, mut record) = revisions.version(cx, command.version.into())?;
        if !record.is_drained() {
            revisions.cut(cx, version, &mut record, CutPoint::START, command.delete_grace)?;
            record.body = VersionBody::Drained;
            revisions::data_changed(cx, &mut record);
            revisions.change(cx, (version, record), None)?;
            revisions.record_edit(cx, version)?;
            revisions.modifies = true;
        }
        Ok(CommandResponse::Done)
    })
}
