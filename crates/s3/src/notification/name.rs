//! AWS's names of events.

use crate::{Code, Error, Result};
use model::{Event, EventKind, Via};

/// Events of AWS and MinIO, and families of them, that Cairn does not record.
const UNRECORDED: [&str; 19] = [
    "s3:BucketCreated",
    "s3:BucketRemoved",
    "s3:IntelligentTiering",
    "s3:LifecycleTransition",
    "s3:MultipartUpload",
    "s3:ObjectAccessed",
    "s3:ObjectAcl",
    "s3:ObjectAnnotation",
    "s3:ObjectCreated:DeleteTagging",
    "s3:ObjectCreated:PutLegalHold",
    "s3:ObjectCreated:PutRetention",
    "s3:ObjectCreated:PutTagging",
    "s3:ObjectRestore",
    "s3:ObjectRetention",
    "s3:ObjectTagging",
    "s3:ObjectTransition",
    "s3:ReducedRedundancyLostObject",
    "s3:Replication",
    "s3:Scanner",
];

/// The name of an event, without `s3:`.
pub(super) fn of(event: &Event) -> &'static str {
    name(event.kind, event.cause.via)
}

fn name(kind: EventKind, via: Via) -> &'static str {
    match (kind, via) {
        (EventKind::Stored, Via::Form) => "ObjectCreated:Post",
        (EventKind::Stored | EventKind::Completed, Via::Copy) => "ObjectCreated:Copy",
        (EventKind::Stored, _) => "ObjectCreated:Put",
        (EventKind::Completed, _) => "ObjectCreated:CompleteMultipartUpload",
        (EventKind::Removed, Via::Lifecycle) => "LifecycleExpiration:Delete",
        (EventKind::Removed, _) => "ObjectRemoved:Delete",
        (EventKind::Marked, Via::Lifecycle) => "LifecycleExpiration:DeleteMarkerCreated",
        (EventKind::Marked, _) => "ObjectRemoved:DeleteMarkerCreated",
    }
}

/// All possible event names, with duplicates.
pub(super) fn all() -> impl Iterator<Item = &'static str> {
    let kinds = [EventKind::Stored, EventKind::Completed, EventKind::Removed, EventKind::Marked];
    let ways = [Via::Request, Via::Form, Via::Copy, Via::Lifecycle];
    kinds.into_iter().flat_map(move |kind| ways.map(|via| name(kind, via)))
}

/// Whether a pattern such as `s3:ObjectCreated:*` includes a name.
pub(super) fn includes(pattern: &str, name: &str) -> bool {
    let Some(pattern) = pattern.strip_prefix("s3:") else { return false };
    pattern == name || pattern.strip_suffix(":*") == name.split(':').next()
}

/// Rejects a pattern that no event would ever match.
pub(super) fn check(pattern: &str) -> Result<()> {
    if all().any(|name| includes(pattern, name)) {
        return Ok(());
    }
    Err(match UNRECORDED.iter().find(|family| pattern.starts_with(**family)) {
        Some(family) => Error::not_implemented(&format!("notifications of {family}")),
        None => Code::InvalidArgument.because(format!(
            "\"{pattern:.80}\" is not a known event, such as s3:ObjectCreated:*."
        )),
    })
}
