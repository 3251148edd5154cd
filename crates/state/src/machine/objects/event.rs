//! Events about changes of objects, in containers that have a notification configuration.

use super::revisions::ObjectRevisions;
use crate::{
    Fatal,
    kv::{containers::event::EventRecord, objects::version::StoredRevision},
    machine::{ApplyContext, containers::job},
};
use model::{Cause, DocumentKind, EventKind, Revision, Version, VersionId, Via};

/// The cause of automatic removals, which no request asked for.
pub(crate) const AUTOMATIC: Option<&Cause> =
    Some(&Cause { user: None, address: None, via: Via::Lifecycle });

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
        event.size = revision.1.clear_size();
        event.etag = revisions.description(cx, &revision)?.notes.etag.or(revision.1.content_etag());
        event.alias = revision.1.foreign.id;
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
    let ids = (revisions.revision(revision).id, revision.1.foreign.id.clone());
    enqueue_removal(cx, revisions, EventKind::Removed, ids, cause)
}

/// Records a deletion. A marker that replaces the null revision is one event, as on AWS.
pub(crate) fn record_deletion(
    cx: &mut ApplyContext,
    revisions: &ObjectRevisions,
    (removed, marker): (Option<Revision>, Option<Revision>),
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    match (removed, marker) {
        (_, Some(marker)) => {
            enqueue_removal(cx, revisions, EventKind::Marked, (marker.id, None), cause)
        }
        (Some(removed), None) => {
            let ids = (removed.id, revisions.removed_alias.clone());
            enqueue_removal(cx, revisions, EventKind::Removed, ids, cause)
        }
        // By Swift's rules, an object can lose its current version without a removal or a marker.
        (None, None) => enqueue_removal(cx, revisions, EventKind::Marked, (None, None), cause),
    }
}

fn enqueue_removal(
    cx: &mut ApplyContext,
    revisions: &ObjectRevisions,
    kind: EventKind,
    (version, alias): (Option<VersionId>, Option<String>),
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    let Some(event) = new_event(cx, revisions, kind, cause) else { return Ok(()) };
    job::enqueue(cx, revisions.object.container, &EventRecord { version, alias, ..event })
}

fn new_event(
    cx: &ApplyContext,
    revisions: &ObjectRevisions,
    kind: EventKind,
    cause: Option<&Cause>,
) -> Option<EventRecord> {
    revisions.container.configurations.contains_key(&DocumentKind::Notifications).then(|| {
        EventRecord {
            kind,
            time: cx.date(),
            object: revisions.object.name.clone(),
            version: None,
            size: 0,
            etag: None,
            cause: cause.cloned().unwrap_or_default(),
            alias: None,
        }
    })
}
