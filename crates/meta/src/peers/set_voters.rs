//! The nodes that share data partitions with a starting node.
//!
//! A starting node needs *admission*: its peers confirm that its data directory has everything that it has
//! acknowledged. A large cluster divides its nodes into *replica sets*, each of which holds some partitions. The voters
//! of the node's own set know best what it has acknowledged, so the admission waits for them as well as for the
//! directory's voters. It also waits for the other set of a move during the *switch*, the stage in which the target's
//! nodes become the partition's voters.

use model::{MoveStage, NodeId, SetId, SetLayout};
use proto::v1;
use std::collections::BTreeSet;

/// The voters of the replica sets that a starting node waits for. Set 0 is never listed, because its voters are those
/// of the directory, which the node waits for anyway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SetVoters {
    /// The epoch of the directory that the voters were read from.
    pub epoch: u64,
    /// The voters of the node's set, if that set holds a partition.
    own: BTreeSet<u64>,
    /// The voters of the other set of a move, while that move switches a partition to or from the node's set.
    partner: BTreeSet<u64>,
}

impl SetVoters {
    /// The voters that `node` waits for.
    pub fn of(layout: &SetLayout, node: NodeId) -> Self {
        let mut voters = Self { epoch: layout.epoch, ..Self::default() };
        let Some(set) = layout.set_of(node) else { return voters };
        for assignment in layout.assignments.values() {
            // The node's set neither holds this partition nor receives it.
            if assignment.incarnation_in(set).is_none() {
                continue;
            }
            voters.own.extend(voters_of_further_set(layout, set));
            if let Some(moving) = assignment.moving
                && moving.stage == MoveStage::Switch
            {
                let partner = if moving.to.set == set { assignment.home } else { moving.to };
                voters.partner.extend(voters_of_further_set(layout, partner.set));
            }
        }
        voters
    }

    /// Reads the voters from a peer's response.
    pub fn from_response(response: &v1::AdmitResponse) -> Self {
        let group = |n: usize| -> BTreeSet<u64> {
            let voters = response.set_voters.get(n);
            voters.map(|voters| voters.ids.iter().copied().collect()).unwrap_or_default()
        };
        Self { epoch: response.epoch, own: group(0), partner: group(1) }
    }

    /// The field `set_voters` of a response: the node's own set, then the partner.
    pub fn to_proto(&self) -> Vec<v1::circle::Voters> {
        let group = |ids: &BTreeSet<u64>| v1::circle::Voters { ids: ids.iter().copied().collect() };
        vec![group(&self.own), group(&self.partner)]
    }

    /// The voters of both groups.
    pub fn all(&self) -> impl Iterator<Item = &u64> {
        self.own.iter().chain(&self.partner)
    }

    /// Whether the given nodes are a majority of the node's own set. The partner does not count: its loss must not stop
    /// the other partitions.
    pub fn has_majority(&self, is_among: impl Fn(&u64) -> bool) -> bool {
        let among = self.own.iter().filter(|id| is_among(id)).count();
        self.own.is_empty() || 2 * among > self.own.len()
    }
}

/// The voters of a set; none for set 0.
pub fn voters_of_further_set(layout: &SetLayout, id: SetId) -> BTreeSet<u64> {
    let set = layout.sets.get(&id).filter(|_| id != SetId::FIRST);
    set.into_iter().flat_map(|set| &set.members.voters).map(|voter| voter.0).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{Assignment, Holder, Member, PartitionId, PartitionMove};

    /// The response to a node while the only partition moves from set 0 to set 1. Set n has the nodes 3n to 3n + 2.
    fn response_to(node: u64, stage: MoveStage) -> SetVoters {
        let mut layout = SetLayout::default();
        for n in 0..9u32 {
            let id = NodeId(n.into());
            let members = &mut layout.sets.entry(SetId(n / 3)).or_default().members;
            members.nodes.push(Member { id, address: String::new(), leaving: false });
            members.voters.insert(id);
        }
        let moving = Some(PartitionMove { to: Holder { set: SetId(1), incarnation: 1 }, stage });
        layout.assignments.insert(PartitionId(1), Assignment { moving, ..Assignment::default() });
        let set_voters = SetVoters::of(&layout, NodeId(node)).to_proto();
        SetVoters::from_response(&v1::AdmitResponse { set_voters, ..Default::default() })
    }

    #[test]
    fn a_node_needs_a_majority_of_its_set_unless_the_set_holds_nothing() {
        let voters = response_to(3, MoveStage::Copy);
        assert!(!voters.has_majority(|id| *id <= 3));
        assert!(voters.has_majority(|id| [3, 5].contains(id)));
        assert!(response_to(6, MoveStage::Copy).has_majority(|_| false));
    }

    #[test]
    fn a_node_waits_for_the_partner_of_a_switch_but_does_not_need_it() {
        assert_eq!(response_to(0, MoveStage::Copy).all().count(), 0);
        let voters = response_to(0, MoveStage::Switch);
        assert_eq!(Vec::from_iter(voters.all().copied()), [3, 4, 5]);
        assert!(voters.has_majority(|_| false));
    }
}
