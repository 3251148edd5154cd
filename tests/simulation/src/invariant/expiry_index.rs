//! 13. The expiry index and a container's counters fit its heads.
//!
//! Checked after every log entry that changes a container. A head has one entry in the index, at the
//! time when its version expires. The entry of the newest revision is earlier if the current version
//! ceases to be current before that.

use crate::heads::Heads;
use model::{ContainerId, ObjectName, Version};

/// An entry of the expiry index, with its time in seconds since 1970.
pub type Due = (u64, ContainerId, ObjectName, Version);

/// The fault in a container's counters or in its part of the index, if there is one.
pub fn check(heads: &Heads, index: &[Due]) -> Option<String> {
    counters(heads).or_else(|| expiry(heads, index))
}

/// The fault in a container's counters, if there is one.
pub fn counters(Heads { container, revisions, .. }: &Heads) -> Option<String> {
    let says = [container.objects, container.bytes, container.live_objects, container.live_bytes];
    let versions = revisions.iter().filter(|revision| !revision.marker);
    let holds = versions.fold([0; 4], |[objects, bytes, live_objects, live_bytes], it| {
        let live = u64::from(it.latest);
        [objects + 1, bytes + it.size, live_objects + live, live_bytes + live * it.size]
    });
    (says != holds).then(|| format!("the container counts {says:?} and holds {holds:?}"))
}

fn expiry(heads: &Heads, index: &[Due]) -> Option<String> {
    let mut due = Vec::new();
    for revisions in heads.objects() {
        let mut until = revisions.iter().find_map(|revision| revision.current_until);
        for revision in revisions {
            let at = until.take().into_iter().chain(revision.expires()).min();
            due.extend(at.map(|at| (at, &revision.name, revision.version)));
        }
    }
    let here = index.iter().filter(|(_, container, ..)| *container == heads.container.id);
    let mut indexed: Vec<_> = here.map(|(at, _, name, version)| (*at, name, *version)).collect();
    due.sort();
    indexed.sort();
    (due != indexed).then(|| format!("the expiry index has {indexed:?}, the heads need {due:?}"))
}
