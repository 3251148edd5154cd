//! 36. An account never exceeds its quota, and can use all of it.
//!
//! Writers race for the quota in all partitions. Once faults have stopped, a single writer fills it exactly.

/// The size of each object of the account.
pub const OBJECT_BYTES: u64 = 1000;

/// The number of objects that the quota allows.
pub const MAX_OBJECTS: u64 = 6;

/// Checks the numbers of listed objects after the faults, and after the single writer has tried more than the quota.
pub fn check(after_faults: u64, at_end: u64) -> Option<String> {
    (after_faults > MAX_OBJECTS || at_end != MAX_OBJECTS).then(|| {
        format!("a race stored {after_faults} objects under a quota of {MAX_OBJECTS}, and a single writer went on to {at_end}")
    })
}
