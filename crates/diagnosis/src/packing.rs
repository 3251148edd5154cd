//! Detects stalled packing of inline data.

use crate::{Kind, Leaders, Problem, WaitingStatus, words::format_count};

/// The age of an unpacked object at which packing counts as stalled: ten times the default packing delay.
const STALLED_SECONDS: u64 = 600;

pub(crate) fn problem(leaders: &Leaders<'_>) -> Option<Problem> {
    let WaitingStatus { contents, oldest_seconds, trouble, .. } =
        WaitingStatus::sum(leaders.values().map(|(_, replica)| *replica));
    if oldest_seconds < STALLED_SECONDS {
        return None;
    }
    let why = trouble.as_deref().unwrap_or("the log of the leading metadata node has the reason");
    let text = format!(
        "packing has stalled with {} waiting, the oldest for {} minutes; only the metadata \
         nodes hold their data: {why}",
        format_count(contents, "small object"),
        oldest_seconds / 60
    );
    Some(Problem { kind: Kind::PackingStalled, text })
}
