//! The hosts that may stop leave each partition a majority: part of invariant 37.

use crate::sets::tracker::GroupTracker;

/// Checks the consent to stop `host`, given while the machine `off` was not running.
pub fn check(tracker: &GroupTracker, off: &str, host: &str) -> Option<String> {
    tracker.groups.iter().find_map(|(id, history)| {
        let group = history.committed.as_ref()?;
        let survives = group.has_quorum(|member| member.machine != off && member.machine != host);
        (!survives)
            .then(|| format!("{host} may stop while {off} is off, but p{id} needs it: {group}"))
    })
}
