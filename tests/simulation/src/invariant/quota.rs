//! 36. An account exceeds its quota only by the documented bound, and can use all of it.
//!
//! Each leader admits at most the remainder that it sees, so concurrent writers store at most one quota for each
//! metadata node. Once faults have stopped, a single writer fills the quota exactly, and no partition accepts more.

/// The size of each object of the account.
pub const OBJECT_BYTES: u64 = 1000;

/// The number of objects that the quota allows.
pub const MAX_OBJECTS: u64 = 6;

/// Checks the numbers of listed objects after the faults, and after the single writer has tried more than the quota.
pub fn check(after_faults: u64, at_end: u64, nodes: u64) -> Option<String> {
    if after_faults > nodes * MAX_OBJECTS {
        return Some(format!(
            "{nodes} nodes admitted {after_faults} objects under a quota of {MAX_OBJECTS}"
        ));
    }
    (at_end != after_faults.max(MAX_OBJECTS)).then(|| {
        format!("a single writer went from {after_faults} to {at_end} objects under a quota of {MAX_OBJECTS}")
    })
}
