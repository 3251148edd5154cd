//! Emptying a container, some revisions with each command: the last names and the oldest revisions
//! first, so that no overwritten or deleted version becomes visible in between. Open uploads go last.

use super::{
    Context, container, leftover,
    purge::{Batch, STEPS_AT_ONCE, limit_of, oldest_first},
};
use crate::{
    Answer, Failure, Flush, FlushUnlocked, MAX_REMOVED, PurgeCursor,
    kv::{container::Container, head},
};
use model::{ContainerId, Error, ErrorKind, ObjectName, Rules, Subject, Version};

/// A revision of some object.
type Place = (ObjectName, Version);

/// The outcome of one command.
pub(super) struct Step {
    versions: u32,
    markers: u32,
    uploads: usize,
    /// The last revision that it looked at, unless no other follows.
    next: Option<Place>,
}

impl From<Step> for Answer {
    fn from(Step { versions, markers, next, .. }: Step) -> Self {
        Self::Flushed { versions, markers, complete: next.is_none() }
    }
}

/// Each command begins anew, so it cannot get past more locked versions than it may look at.
pub(super) fn flush(cx: &mut Context, command: &Flush) -> Result<Answer, Failure> {
    match step(cx, command, None)? {
        Step { versions: 0, markers: 0, uploads: 0, next: Some(_) } => {
            let message = "too many versions are locked: flush the container with a newer client";
            Err(Error::new(ErrorKind::Denied, Subject::Object, message).into())
        }
        step => Ok(step.into()),
    }
}

pub(super) fn flush_unlocked(cx: &mut Context, command: &FlushUnlocked) -> Result<Answer, Failure> {
    let Step { versions, markers, next, .. } = step(cx, &command.flush, command.after.as_ref())?;
    let next =
        next.map(|(object, version)| PurgeCursor { object, version: Some(version), kept: 0 });
    Ok(Answer::Purged { versions, markers, next })
}

fn step(cx: &mut Context, command: &Flush, after: Option<&Place>) -> Result<Step, Failure> {
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    container.check_incarnation(command.incarnation)?;
    let step = empty(cx, (id, &mut container), after, command.limit, command.delete_grace)?;
    if step.versions + step.markers > 0 || step.uploads > 0 {
        container.modified = cx.now();
        container::save(cx, id, &container)?;
    }
    Ok(step)
}

/// Removes revisions that are not locked, then aborts uploads. The container is changed, not written.
pub(super) fn empty(
    cx: &mut Context,
    (id, container): (&ContainerId, &mut Container),
    after: Option<&Place>,
    limit: u32,
    grace: u64,
) -> Result<Step, Failure> {
    let after = after.map(|(name, version)| head::key(id, name.as_str(), *version));
    let (mut batch, mut last, mut next) = (Batch::default(), None, None);
    for (steps, revision) in oldest_first(cx, &head::all(id), after).enumerate() {
        let (object, (version, head)) = revision?;
        if steps >= STEPS_AT_ONCE || batch.is_full(limit_of(limit)) {
            next = last;
            break;
        }
        if !head.is_locked(cx.passed()) {
            batch.push(&object, (version, head));
        }
        last = Some((object, version));
    }
    let (versions, markers) = batch.remove(cx, (id, container), grace)?;
    if next.is_some() {
        return Ok(Step { versions, markers, uploads: 0, next });
    }
    // Any place will do to go on from, since all revisions were looked at.
    let (uploads, left) = leftover::abort_some(cx, (id, container))?;
    Ok(Step { versions, markers, uploads, next: left.map(|name| (name, Version(0))) })
}

/// Removes a container in which a protocol shows no revision, and first those that it does not show.
/// Delete markers do not count in a container without ids.
pub(super) fn delete_empty(
    cx: &mut Context,
    id: &ContainerId,
    rules: Rules,
) -> Result<Answer, Failure> {
    let mut container = container::writable(cx, id)?;
    for revision in oldest_first(cx, &head::all(id), None).take(MAX_REMOVED as usize) {
        let (_, (_, head)) = revision?;
        if head.is_shown(Some(rules)) && (container.versioning.has_ids() || !head.is_marker()) {
            let name = &container.name;
            let message =
                format!("container {name} is not empty: versions or delete markers are in it");
            return Err(Error::new(ErrorKind::Conflict, Subject::Container, message).into());
        }
    }
    // Only the revisions that were just looked at go; none has chunks or a lock.
    let step = empty(cx, (id, &mut container), None, MAX_REMOVED, 0)?;
    container::save(cx, id, &container)?;
    match step.next {
        Some(_) => Ok(Answer::ContainerDeleted { complete: false }),
        None => container::delete(cx, id),
    }
}
