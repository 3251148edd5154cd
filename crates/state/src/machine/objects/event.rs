//! Events about changes of objects, in containers that have a document for notifications.

use super::{Context, job, revisions::Revisions};
use crate::{
    Fatal,
    kv::{event::Event, head::Versioned},
};
use model::{Cause, DocumentKind, EventKind, Revision, Version, VersionId, Via};

/// The cause of removals that no request asked for.
pub(super) const BY_ITSELF: Option<&Cause> =
    Some(&Cause { user: None, address: None, via: Via::Lifecycle });

/// Records that a version was written, got another content, or became current again.
pub(super) fn stored(
    cx: &mut Context,
    revisions: &Revisions,
    kind: EventKind,
    version: Version,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    let Some(mut event) = wanted(cx, revisions, kind, cause) else { return Ok(()) };
    if let Some(found) = revisions.find(cx, version)? {
        event.version = revisions.revision(&found).id;
        event.size = found.1.size;
        event.etag = revisions.description(cx, &found)?.notes.etag.or(found.1.content_etag());
    }
    job::enqueue(cx, revisions.object.container, &event)
}

/// Records that a revision is removed for good.
pub(super) fn removed(
    cx: &mut Context,
    revisions: &Revisions,
    revision: &Versioned,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    gone(cx, revisions, EventKind::Removed, revisions.revision(revision).id, cause)
}

/// Records a deletion. A marker that replaces the null revision is one event, as on AWS.
pub(super) fn deleted(
    cx: &mut Context,
    revisions: &Revisions,
    (removed, marker): (Option<Revision>, Option<Revision>),
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    match (removed, marker) {
        (_, Some(marker)) => gone(cx, revisions, EventKind::Marked, marker.id, cause),
        (Some(removed), None) => gone(cx, revisions, EventKind::Removed, removed.id, cause),
        // By Swift's rules an object can lose its current version without either.
        (None, None) => gone(cx, revisions, EventKind::Marked, None, cause),
    }
}

fn gone(
    cx: &mut Context,
    revisions: &Revisions,
    kind: EventKind,
    version: Option<VersionId>,
    cause: Option<&Cause>,
) -> Result<(), Fatal> {
    let Some(event) = wanted(cx, revisions, kind, cause) else { return Ok(()) };
    job::enqueue(cx, revisions.object.container, &Event { version, ..event })
}

fn wanted(
    cx: &Context,
    revisions: &Revisions,
    kind: EventKind,
    cause: Option<&Cause>,
) -> Option<Event> {
    revisions.container.documents.contains_key(&DocumentKind::Notifications).then(|| Event {
        kind,
        time: cx.now(),
        object: revisions.object.name.clone(),
        version: None,
        size: 0,
        etag: None,
        cause: cause.cloned().unwrap_or_default(),
    })
}
