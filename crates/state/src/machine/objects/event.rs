//! Events about changes of objects, in containers that have a notification configuration.

use super::revisions::ObjectRevisions;
use crate::{
    Fatal,
    kv::{containers::event::EventRecord, objects::version::StoredRevision},
    machine::{ApplyContext, containers::job},
};
use model::{Cause, DocumentKind, EventKind, Revision, Version, Via};

/// The cause of automatic removals, which no request asked for.
pub(crate) const AUTOMATIC: Option<&Cause> =
    Some(&Cause { user: None, address: None, via: Via::Lifecycle });

/// What a deletion did to the revisions of an object.
#[derive(Clone, Copy, Default)]
pub(crate) struct Deletion {
    /// The revision that was permanently removed.
    pub(crate) removed: Option<Revision>,
    /// The delete marker that was added.
    pub(crate) marker: Option<Revision>,
}

/// Records that a version was written, resized, or made current again.
pub(crate) fn record_write(
    cx: &mut ApplyContext,
    revisions: &ObjectRevisions,
    kind: EventKind,
    version: Version,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    let Some(mut event) = new_event(cx, revisions, kind, cause) else { return Ok(()) };
    if let Some(revision) = revisions.find(cx, version)? {
        event.version = revisions.revision(&revision).id;
        let description = revisions.description(cx, &revision)?;
        let (_, record) = revision;
        event.size = record.clear_size();
        event.etag = description.notes.etag.or(record.content_etag());
        event.alias = record.foreign.id;
    }
    job::enqueue(cx, revisions.object.container, &event)
}

/// Records that a revision was permanently removed.
pub(crate) fn record_removal(
    cx: &mut ApplyContext,
    revisions: &ObjectRevisions,
    revision: &StoredRevision,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    let Some(mut event) = new_event(cx, revisions, EventKind::Removed, cause) else {
        return Ok(());
    };
    let (_, record) = revision;
    event.version = revisions.revision(revision).id;
    event.alias.clone_from(&record.foreign.id);
    job::enqueue(cx, revisions.object.container, &event)
}

/// Records a deletion. A marker that replaces the null revision is one event, as on AWS.
pub(crate) fn record_deletion(
    cx: &mut ApplyContext,
    revisions: &ObjectRevisions,
    deletion: Deletion,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    // By Swift's rules, an object can lose its current version without a removal or a marker. That is reported as a
    // marker without an id.
    let Some(mut event) = new_event(cx, revisions, EventKind::Marked, cause) else { return Ok(()) };
    if let Some(marker) = deletion.marker {
        event.version = marker.id;
    } else if let Some(removed) = deletion.removed {
        event.kind = EventKind::Removed;
        event.version = removed.id;
        event.alias.clone_from(&revisions.removed_alias);
    }
    job::enqueue(cx, revisions.object.container, &event)
}

/// An event that names no version yet; `None` if the container has no notification configuration.
fn new_event(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    kind: EventKind,
    cause: Option<&Cause>,
) -> Option<EventRecord> {
    if !revisions.container.configurations.contains_key(&DocumentKind::Notifications) {
        return None;
    }
    Some(EventRecord {
        kind,
        time: cx.date(),
        object: revisions.object.name.clone(),
        version: None,
        size: 0,
        etag: None,
        cause: cause.cloned().unwrap_or_default(),
        alias: None,
    })
}
