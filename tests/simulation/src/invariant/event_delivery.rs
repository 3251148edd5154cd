//! 16. Each event is delivered or counted as dropped.
//!
//! In a bucket with notifications, the log entry that adds a version also queues its event. An event leaves the queue
//! only if the webhook has accepted it, or if it is counted as dropped. By invariant 8, the queue is empty at the end.

use crate::version_records::ContainerRecords;
use model::{DocumentKind, EventId};
use std::collections::BTreeSet;

/// Checks a container across one log entry. `accepted` has the sequencers of the messages that the webhook has
/// accepted.
pub fn check(
    before: &ContainerRecords,
    after: &ContainerRecords,
    accepted: &BTreeSet<String>,
) -> Option<String> {
    before.container.documents.get(&DocumentKind::Notifications)?;
    let versions = after.revisions.iter().filter(|revision| !revision.marker);
    let mut added =
        versions.filter(|new| before.revisions.iter().all(|old| old.version != new.version));
    // No two versions have the same size, so the size identifies a version's event.
    if let Some(unannounced) =
        added.find(|new| after.events.iter().all(|event| event.size != new.size))
    {
        return Some(format!(
            "version {} of {} has no event",
            unannounced.version, unannounced.name
        ));
    }
    let is_accepted =
        |EventId { sequence, number }| accepted.contains(&format!("{sequence:016X}{number:04X}"));
    let dequeued = before
        .events
        .iter()
        .filter(|event| !after.events.contains(event) && !is_accepted(event.id));
    let (dequeued, counted) = (Vec::from_iter(dequeued), after.dropped - before.dropped);
    (dequeued.len() as u64 > counted)
        .then(|| format!("neither delivered nor counted: {dequeued:?}"))
}
