//! The peer set for admission: the members of the directory's Raft group.
//!
//! A node that was offline during a membership change has an outdated set in its log. Nodes therefore exchange
//! their sets, and each uses the newest one that includes it.
//!
//! *Admission* is the check by which these peers confirm that a starting node's data directory is no older copy.

use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// The membership of a Raft group: its voters and learners. On the wire it is `Circle`, and its voter sets are
/// `halves`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerSet {
    /// Term and index of the log entry that set this membership.
    pub since: (u64, u64),
    /// One set of voters; two during joint consensus.
    pub voter_sets: Vec<BTreeSet<u64>>,
    /// The addresses of voters and learners.
    pub nodes: BTreeMap<u64, String>,
}

impl PeerSet {
    /// The voters of all voter sets.
    pub fn voters(&self) -> BTreeSet<u64> {
        self.voter_sets.iter().flatten().copied().collect()
    }

    /// Whether the given nodes are a majority of each voter set. Learners do not count.
    pub fn has_majority(&self, is_among: impl Fn(&u64) -> bool) -> bool {
        self.voter_sets
            .iter()
            .all(|voters| 2 * voters.iter().filter(|id| is_among(id)).count() > voters.len())
    }

    /// Whether this membership supersedes `other`.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        !self.nodes.is_empty() && (other.nodes.is_empty() || self.since > other.since)
    }
}

impl From<PeerSet> for v1::Circle {
    fn from(PeerSet { since: (term, index), voter_sets: halves, nodes }: PeerSet) -> Self {
        let voters = |ids: BTreeSet<u64>| v1::circle::Voters { ids: ids.into_iter().collect() };
        Self { term, index, halves: halves.into_iter().map(voters).collect(), nodes }
    }
}

impl From<v1::Circle> for PeerSet {
    fn from(v1::Circle { term, index, halves, nodes }: v1::Circle) -> Self {
        let halves = halves.into_iter().map(|voters| voters.ids.into_iter().collect()).collect();
        Self { since: (term, index), voter_sets: halves, nodes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joint_majority_needs_a_majority_of_each_voter_set() {
        let nodes = (1..=6).map(|id| (id, String::new())).collect();
        let joint =
            PeerSet { since: (1, 1), voter_sets: vec![[1, 2, 3].into(), [1, 2, 4].into()], nodes };
        for (ids, enough) in
            [(&[1, 2][..], true), (&[1, 3, 4], true), (&[1, 3], false), (&[1, 5, 6], false)]
        {
            assert_eq!(joint.has_majority(|id| ids.contains(id)), enough, "{ids:?}");
        }
    }
}
