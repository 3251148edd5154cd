//! 11. No locked version is removed or changed, and no lock is weakened.
//!
//! Checked across every log entry that changes a container. A hold yields only while a request to
//! release it is under way, and a governance retention only while a request bypasses it.

use crate::{heads::Step, versions::request::Request};
use model::{LockMode, Which};

/// The fault in a revision's step, if there is one.
pub fn check(Step { before, after, open, now, .. }: &Step<'_>) -> Option<String> {
    let names = |which: Which| which.number().is_none_or(|number| number == before.version);
    let released = open.iter().any(|it| matches!(it, Request::Hold(which, false) if names(*which)));
    let bypassed = open.iter().any(|request| match request {
        Request::Delete(which, true) | Request::Retain(which, _, true) => names(*which),
        _ => false,
    });
    let intact = after.filter(|it| (it.hash, it.drained) == (before.hash, before.drained));
    let left = intact.map(|after| after.lock).unwrap_or_default();
    let hold_broke = before.lock.hold && !released && !left.hold;
    let retention_broke = before.lock.retention.is_some_and(|old| {
        let binds = old.until > *now && (old.mode == LockMode::Compliance || !bypassed);
        binds && !left.retention.is_some_and(|new| new.mode == old.mode && new.until >= old.until)
    });
    let fate = if intact.is_some() { "lost its lock" } else { "was removed or changed" };
    (hold_broke || retention_broke).then(|| {
        format!("version {} of {} {fate} under {:?}", before.version, before.name, before.lock)
    })
}
