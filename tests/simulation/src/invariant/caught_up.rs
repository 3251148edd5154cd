//! 30. Once faults stop, the target catches up, and a comparison finds exactly the differences.
//!
//! The operator waits for an empty queue, requests a comparison, and reads every version from both sites through S3.

use bytes::Bytes;
use http::Response;
use model::{Comparison, ObjectName, ReplicationMode};

/// The headers that both modes preserve.
const COPIED: [&str; 4] =
    ["content-type", "x-amz-meta-note", "x-amz-tagging-count", "x-amz-server-side-encryption"];

/// The further headers that a mirror preserves.
const MIRRORED: [&str; 6] = [
    "etag",
    "last-modified",
    "x-amz-version-id",
    "x-amz-object-lock-mode",
    "x-amz-object-lock-retain-until-date",
    "x-amz-object-lock-legal-hold",
];

/// Checks that a comparison found the planted difference, if there is one, and no other.
pub fn check_comparison(comparison: &Comparison, planted: Option<&ObjectName>) -> Option<String> {
    let is_exact = comparison.names.iter().eq(planted);
    (!is_exact)
        .then(|| format!("the planted difference is {planted:?}, but verify gives {comparison:?}"))
}

/// Checks the responses of the source and the target to the same GET.
pub fn check_reads(
    path: &str,
    mode: ReplicationMode,
    [source, target]: &[Response<Bytes>; 2],
) -> Option<String> {
    let statuses = [source.status(), target.status()];
    if statuses != [200; 2] || source.body() != target.body() {
        return Some(format!(
            "GET {path} does not return the same bytes at both sites: {statuses:?}"
        ));
    }
    let mirrored = MIRRORED.into_iter().filter(|_| mode == ReplicationMode::Mirror);
    COPIED.into_iter().chain(mirrored).find_map(|name| {
        let values = [source, target].map(|response| response.headers().get(name));
        (values[0] != values[1]).then(|| format!("GET {path} returns {name} as {values:?}"))
    })
}
