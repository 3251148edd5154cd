//! 39. A node's vote in a partition never falls, across restarts and discarded replicas.
//!
//! Votes are ordered by term and then by candidate, so a node may vote again in a term, for a higher id.

/// Checks two consecutive votes on a disk, each a term and a node.
pub fn check(earlier: Option<(u64, u64)>, later: Option<(u64, u64)>) -> Option<String> {
    (later < earlier).then(|| format!("the vote fell from {earlier:?} to {later:?}"))
}
