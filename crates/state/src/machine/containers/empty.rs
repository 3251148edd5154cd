//! Empties a container in bounded steps. An object's revisions are removed oldest first, so no overwritten or deleted
//! version becomes visible between steps. That takes a backward scan of the keys, which also visits the names in
//! reverse order. Open uploads are aborted last.
//!
//! A *revision* is a version or a delete marker. *Flush* is the command that empties a container.

use super::{
    container,
    purge::{MAX_VISITED, RemovalBatch, RemovalCounts, oldest_first},
};
use crate::{
    CommandResponse, Flush, FlushUnlocked, MAX_REMOVED, PurgeCursor,
    error::ApplyError,
    kv::{containers::container::ContainerRecord, objects::version},
    machine::{ApplyContext, multipart::orphan_parts, objects::recent_deletion},
    reason::Reason,
};
use model::{ContainerId, ObjectName, Rules, Version};

/// A revision of some object.
type RevisionCursor = (ObjectName, Version);

/// The outcome of one command.
pub(crate) struct EmptyStep {
    pub(crate) versions: u32,
    pub(crate) markers: u32,
    pub(crate) uploads: usize,
    /// The last revision that was visited; `None` if the container is done.
    pub(crate) next: Option<RevisionCursor>,
}

impl From<EmptyStep> for CommandResponse {
    fn from(step: EmptyStep) -> Self {
        let EmptyStep { versions, markers, next, .. } = step;
        Self::Flushed { versions, markers, complete: next.is_none() }
    }
}

/// Takes one step, and responds as a purge does, with the cursor for the next step.
pub(crate) fn flush_unlocked(
    cx: &mut ApplyContext,
    command: &FlushUnlocked,
) -> Result<CommandResponse, ApplyError> {
    let EmptyStep { versions, markers, next, .. } =
        step(cx, &command.flush, command.after.as_ref())?;
    let next =
        next.map(|(object, version)| PurgeCursor { object, version: Some(version), kept: 0 });
    Ok(CommandResponse::Purged { versions, markers, next })
}

/// One step of emptying a container for a client. Saves the container if anything was removed.
pub(crate) fn step(
    cx: &mut ApplyContext,
    command: &Flush,
    after: Option<&RevisionCursor>,
) -> Result<EmptyStep, ApplyError> {
    let id = &command.container;
    let mut container = container::writable(cx, id)?;
    container.check_incarnation(command.incarnation)?;
    recent_deletion::record_container(cx, id)?;
    let step = empty(cx, id, &mut container, after, command.limit, command.delete_grace)?;
    if step.versions + step.markers > 0 || step.uploads > 0 {
        container.modified = cx.latest_date(&container);
        container::save(cx, id, &container)?;
    }
    Ok(step)
}

/// Removes unlocked revisions, then aborts uploads. The caller writes the changed container.
pub(crate) fn empty(
    cx: &mut ApplyContext,
    id: &ContainerId,
    container: &mut ContainerRecord,
    after: Option<&RevisionCursor>,
    limit: u32,
    grace: u64,
) -> Result<EmptyStep, ApplyError> {
    let mut batch = RemovalBatch::new(limit);
    let next = select_unlocked(cx, id, after, &mut batch)?;
    let RemovalCounts { versions, markers } = batch.remove(cx, id, container, grace)?;
    if next.is_some() {
        return Ok(EmptyStep { versions, markers, uploads: 0, next });
    }
    let (uploads, next_object) = orphan_parts::abort_some(cx, id, container)?;
    // Remaining uploads need another step. All revisions were visited, so any cursor will do.
    let next = next_object.map(|name| (name, Version(0)));
    Ok(EmptyStep { versions, markers, uploads, next })
}

/// Adds unlocked revisions to the batch. Returns the last visited revision, if more remain.
fn select_unlocked(
    cx: &ApplyContext,
    id: &ContainerId,
    after: Option<&RevisionCursor>,
    batch: &mut RemovalBatch,
) -> Result<Option<RevisionCursor>, ApplyError> {
    let after = after.map(|(name, version)| version::key(id, name.as_str(), *version));
    let mut last = None;
    for (visited, revision) in oldest_first(cx, &version::all(id), after).enumerate() {
        let (object, version, record) = revision?;
        if visited >= MAX_VISITED || batch.is_full() {
            return Ok(last);
        }
        if !cx.is_locked(&record) {
            batch.push(&object, version, &record);
        }
        last = Some((object, version));
    }
    Ok(None)
}

/// Deletes a container that looks empty to the caller's protocol (`rules`), after removing the revisions that this
/// protocol does not show. Delete markers do not count in a container without version ids.
pub(crate) fn delete_empty(
    cx: &mut ApplyContext,
    id: &ContainerId,
    rules: Rules,
) -> Result<CommandResponse, ApplyError> {
    let mut container = container::writable(cx, id)?;
    for revision in oldest_first(cx, &version::all(id), None).take(MAX_REMOVED as usize) {
        let (_, _, record) = revision?;
        let is_ignored_marker = record.is_marker() && !container.versioning.has_ids();
        if record.is_visible(Some(rules)) && !is_ignored_marker {
            return Err(Reason::ContainerNotEmpty { container: container.name }.into());
        }
    }
    // This removes only the revisions that were just checked, and none of them has chunks or a lock.
    let step = empty(cx, id, &mut container, None, MAX_REMOVED, 0)?;
    container::save(cx, id, &container)?;
    match step.next {
        Some(_) => Ok(CommandResponse::ContainerDeleted { complete: false }),
        None => container::delete(cx, id),
    }
}
