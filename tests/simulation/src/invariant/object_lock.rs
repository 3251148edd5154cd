//! 11. No locked version is removed or changed, and no lock is weakened.
//!
//! Checked across every log entry that changes a container. A legal hold may end only while a request to release it is
//! in flight, and a governance retention only while a request bypasses it.

use crate::{
    sites::bucket::BucketState, version_records::RevisionChange, versions::request::Request,
};
use model::{LockMode, Versioning, Which};

/// Checks a replicated bucket across a log entry. Holds and governance yield to a replica's session.
pub fn check_compliance(before: &BucketState, after: &BucketState) -> Option<String> {
    before.entries.iter().find_map(|entry| {
        check(&RevisionChange {
            before: entry,
            after: after
                .entries
                .iter()
                .find(|it| (it.version, &it.name) == (entry.version, &entry.name)),
            versioning: Versioning::Unlimited,
            in_flight: &[
                Request::Hold(Which::Current, false),
                Request::Delete(Which::Current, true),
            ],
            now: after.time / 1_000_000,
        })
    })
}

/// Checks one version across a log entry.
pub fn check(
    RevisionChange { before, after, in_flight, now, .. }: &RevisionChange<'_>,
) -> Option<String> {
    let targets_version =
        |which: Which| which.number().is_none_or(|number| number == before.version);
    let released = in_flight
        .iter()
        .any(|request| matches!(request, Request::Hold(which, false) if targets_version(*which)));
    let bypassed = in_flight.iter().any(|request| match request {
        Request::Delete(which, true) | Request::Retain(which, _, true) => targets_version(*which),
        _ => false,
    });
    let intact = after.filter(|entry| (entry.hash, entry.drained) == (before.hash, before.drained));
    let remaining_lock = intact.map(|after| after.lock).unwrap_or_default();
    let hold_broke = before.lock.hold && !released && !remaining_lock.hold;
    let retention_broke = before.lock.retention.is_some_and(|old| {
        let applies = old.until > *now && (old.mode == LockMode::Compliance || !bypassed);
        applies
            && !remaining_lock
                .retention
                .is_some_and(|new| new.mode == old.mode && new.until >= old.until)
    });
    let fate = if intact.is_some() { "lost its lock" } else { "was removed or changed" };
    (hold_broke || retention_broke).then(|| {
        format!("version {} of {} {fate} under {:?}", before.version, before.name, before.lock)
    })
}
