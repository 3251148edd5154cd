//! 12. A PUT or DELETE without a version removes no version with a number.
//!
//! Checked across every log entry that changes a container. Such a version keeps its number until it
//! expires, a request names it, a purge or flush runs, or its container keeps only the newest.

use crate::{heads::Step, versions::request::Request};
use model::{VersionId, Versioning, Which};

/// The fault in a revision's step, if there is one.
pub fn check(Step { before, after, versioning, open, now }: &Step<'_>) -> Option<String> {
    let Some(VersionId::Number(number)) = before.id else { return None };
    let name = &before.name;
    if let Some(after) = after {
        return (after.id != before.id).then(|| format!("revision {number} of {name} became null"));
    }
    // One log entry can release a lock and let the version expire.
    let expired = !before.marker && before.delete_at.is_some_and(|at| at <= *now);
    let asked = open.iter().any(|request| match request {
        Request::Delete(which, _) => *which == Which::Number(number),
        Request::Purge(_) | Request::Flush | Request::Configure(Versioning::Newest(_)) => true,
        _ => false,
    });
    let explained = expired || asked || matches!(versioning, Versioning::Newest(_));
    (!explained).then(|| format!("revision {number} of {name} was removed by one of {open:?}"))
}
