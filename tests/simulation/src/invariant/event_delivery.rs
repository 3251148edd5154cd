//! 16. Each event is delivered or counted.
//!
//! In a bucket with notifications, the log entry that adds a version queues its event. An event leaves
//! the queue only if the webhook has taken it, or if it is counted as dropped. By invariant 8 the
//! queue is empty in the end.

use crate::heads::Heads;
use model::{DocumentKind, EventId};
use std::collections::BTreeSet;

/// The fault in the step of a container across one log entry, if there is one. `taken` has the
/// sequencers of the messages that the webhook has taken.
pub fn check(before: &Heads, after: &Heads, taken: &BTreeSet<String>) -> Option<String> {
    before.container.documents.get(&DocumentKind::Notifications)?;
    let versions = after.revisions.iter().filter(|it| !it.marker);
    let mut added =
        versions.filter(|new| before.revisions.iter().all(|old| old.version != new.version));
    // No two versions have the same size.
    if let Some(silent) = added.find(|new| after.events.iter().all(|it| it.size != new.size)) {
        return Some(format!("version {} of {} has no event", silent.version, silent.name));
    }
    let is_taken =
        |EventId { sequence, number }| taken.contains(&format!("{sequence:016X}{number:04X}"));
    let gone = before.events.iter().filter(|it| !after.events.contains(it) && !is_taken(it.id));
    let (gone, counted) = (Vec::from_iter(gone), after.dropped - before.dropped);
    (gone.len() as u64 > counted).then(|| format!("neither delivered nor counted: {gone:?}"))
}
