//! The rule for small contents that no pack takes.

use crate::{Kind, Leaders, Problem, WaitingStatus};

/// Ten times the wait of a content on an idle cluster.
const TOO_LONG_SECONDS: u64 = 600;

pub(crate) fn problem(leaders: &Leaders<'_>) -> Option<Problem> {
    let WaitingStatus { contents, oldest_seconds, trouble, .. } =
        WaitingStatus::sum(leaders.values().map(|(_, replica)| *replica));
    if oldest_seconds < TOO_LONG_SECONDS {
        return None;
    }
    let why = trouble.as_deref().unwrap_or("the log of the leading metadata node has the reason");
    let text = format!(
        "{contents} small contents wait for a pack, the oldest for {} minutes, and only the \
         metadata nodes have them: {why}",
        oldest_seconds / 60
    );
    Some(Problem { kind: Kind::PackingStalled, text })
}
