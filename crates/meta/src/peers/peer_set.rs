//! The nodes that admit each other: those of the directory's group.
//!
//! A node that was off while members changed has an old circle in its log. So nodes tell each other theirs,
//! and each goes by the newest one that it is part of.

use crate::{node::Node, raft::Membership};
use proto::v1;
use std::collections::{BTreeMap, BTreeSet};

/// The voters and learners of a group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Circle {
    /// Term and index of the log entry that set it.
    pub since: (u64, u64),
    /// One set of voters; two during a change.
    pub halves: Vec<BTreeSet<u64>>,
    /// The addresses of all.
    pub nodes: BTreeMap<u64, String>,
}

impl Circle {
    /// That of a group's membership.
    pub fn of(membership: &Membership) -> Self {
        Self {
            since: membership.log_id().map_or((0, 0), |id| (id.leader_id.get_term(), id.index)),
            halves: membership.membership().get_joint_config().clone(),
            nodes: membership.nodes().map(|(id, node)| (*id, node.addr.clone())).collect(),
        }
    }

    /// The voters of both halves.
    pub fn voters(&self) -> BTreeSet<u64> {
        self.halves.iter().flatten().copied().collect()
    }

    /// Whether some nodes are a majority of each half. Learners do not count: one that is off stops nobody.
    pub fn has_majority(&self, is_among: impl Fn(&u64) -> bool) -> bool {
        self.halves
            .iter()
            .all(|half| 2 * half.iter().filter(|id| is_among(id)).count() > half.len())
    }

    /// Whether it is to be believed rather than another.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        !self.nodes.is_empty() && (other.nodes.is_empty() || self.since > other.since)
    }
}

impl From<Circle> for v1::Circle {
    fn from(Circle { since: (term, index), halves, nodes }: Circle) -> Self {
        let half = |ids: BTreeSet<u64>| v1::circle::Voters { ids: ids.into_iter().collect() };
        Self { term, index, halves: halves.into_iter().map(half).collect(), nodes }
    }
}

impl From<v1::Circle> for Circle {
    fn from(v1::Circle { term, index, halves, nodes }: v1::Circle) -> Self {
        let halves = halves.into_iter().map(|half| half.ids.into_iter().collect()).collect();
        Self { since: (term, index), halves, nodes }
    }
}

impl Node {
    /// The newest circle, with the addresses at which its nodes were last found.
    pub(crate) fn circle(&self) -> Circle {
        let (own, heard) = (self.directory().circle(), self.0.heard_circle.lock().clone());
        let mut circle = if heard.is_newer_than(&own) { heard } else { own };
        for (id, address) in &mut circle.nodes {
            *address = self.0.standing.address(*id, address);
        }
        circle
    }

    /// Takes note of a peer's circle.
    pub(crate) fn hear_circle(&self, circle: Option<v1::Circle>) {
        let (circle, mut heard) =
            (circle.map(Circle::from).unwrap_or_default(), self.0.heard_circle.lock());
        if circle.nodes.contains_key(&self.0.id.0) && circle.is_newer_than(&heard) {
            *heard = circle;
        }
    }

    /// Whether this node is the only voter.
    pub(crate) fn is_alone(&self) -> bool {
        self.circle().voters().into_iter().eq([self.0.id.0])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_is_one_of_the_voters_in_each_half() {
        let nodes = (1..=6).map(|id| (id, String::new())).collect();
        let joint =
            Circle { since: (1, 1), halves: vec![[1, 2, 3].into(), [1, 2, 4].into()], nodes };
        for (those, enough) in
            [(&[1, 2][..], true), (&[1, 3, 4], true), (&[1, 3], false), (&[1, 5, 6], false)]
        {
            assert_eq!(joint.has_majority(|id| those.contains(id)), enough, "{those:?}");
        }
    }
}
