//! 12. A PUT or DELETE without a version id removes no numbered version.
//!
//! Checked across every log entry that changes a container. A numbered version keeps its id until it expires, a request
//! deletes it by id, a purge or flush runs, or its container keeps only the newest versions.

use crate::{version_records::RevisionChange, versions::request::Request};
use model::{VersionId, Versioning, Which};

/// Checks one version or delete marker across a log entry.
pub fn check(
    RevisionChange { before, after, versioning, in_flight, now }: &RevisionChange<'_>,
) -> Option<String> {
    let Some(VersionId::Number(number)) = before.id else { return None };
    let name = &before.name;
    if let Some(after) = after {
        return (after.id != before.id).then(|| format!("revision {number} of {name} became null"));
    }
    // One log entry can release a lock and let the version expire.
    let expired = !before.marker && before.delete_at.is_some_and(|at| at <= *now);
    let requested = in_flight.iter().any(|request| match request {
        Request::Delete(which, _) => *which == Which::Number(number),
        Request::Purge(_) | Request::Flush | Request::Configure(Versioning::Newest(_)) => true,
        _ => false,
    });
    let explained = expired || requested || matches!(versioning, Versioning::Newest(_));
    (!explained).then(|| format!("revision {number} of {name} was removed by one of {in_flight:?}"))
}
