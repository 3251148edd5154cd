//! What a server reports about its takeover of MinIO's drives, in the way of [`crate::declarations`].

use crate::{Finding, declarations::is_valid};
use model::Properties;

/// The key of the report. A takeover has one server.
pub const REPORT_KEY: &str = "takeover:report";

const UNFINISHED: &str = "unfinished";
const CHANGED: &str = "changed";

/// The lines of the report while clients get 503.
pub fn unfinished_lines() -> Vec<String> {
    vec![UNFINISHED.to_owned()]
}

/// The lines of the report while MinIO's files remain, which the script at this path removes.
pub fn files_lines(bytes: u64, script: &str) -> Vec<String> {
    vec![bytes.to_string(), script.to_owned()]
}

/// The lines of the report after MinIO has taken this change, which Cairn's copy lacks.
pub fn changed_lines(change: &str) -> Vec<String> {
    vec![CHANGED.to_owned(), change.to_owned()]
}

/// The finding of a valid report among the system account's properties.
pub fn finding(properties: &Properties, now: u64) -> Option<Finding> {
    let report = properties.get(REPORT_KEY).filter(|report| is_valid(report, now))?;
    match Vec::from_iter(report.lines().skip(1))[..] {
        [UNFINISHED] => Some(Finding::TakeoverUnfinished {}),
        [CHANGED, change] => Some(Finding::MinioChanged { change: change.to_owned() }),
        [bytes, script] => {
            Some(Finding::MinioFiles { bytes: bytes.parse().ok()?, script: script.to_owned() })
        }
        _ => None,
    }
}
