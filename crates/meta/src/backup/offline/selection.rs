//! Chooses the replica from which an offline backup takes a partition.
//!
//! A move leaves replicas that look intact, but are half copied or outdated. The directory tells them apart.

use crate::consensus::raft::LogId;
use model::{Holder, MoveStage, NodeId, PartitionId, SetId, SetLayout};

/// A replica of a stopped node, as of the end of its log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Candidate {
    pub node: NodeId,
    pub incarnation: u64,
    pub last_entry: Option<LogId>,
    /// Whether the group's membership names this node with this incarnation.
    pub is_member: bool,
    /// The highest incarnation among the group's voters.
    pub voting_incarnation: u64,
}

impl Candidate {
    fn is_complete_replica_of(&self, holder: Holder, layout: &SetLayout) -> bool {
        // The log of a move's source may end with the entry that removes the source.
        let has_handed_over = self.voting_incarnation > self.incarnation;
        self.incarnation == holder.incarnation
            && layout.set_of(self.node) == Some(holder.set)
            && (self.is_member || has_handed_over)
    }
}

/// Why no replica can be chosen.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Missing {
    /// A complete replica from this set.
    Set(SetId),
    /// A directory that knows the partition's last move.
    NewerDirectory,
}

/// Returns the index of the candidate to use.
pub(super) fn choose(
    layout: &SetLayout,
    id: PartitionId,
    candidates: &[Candidate],
) -> Result<usize, Missing> {
    let assignment = layout.assignment(id);
    let voting = candidates.iter().map(|replica| replica.voting_incarnation).max().unwrap_or(0);
    let opened = candidates.iter().map(|replica| replica.incarnation).max().unwrap_or(0);
    if voting.max(opened) > assignment.number {
        return Err(Missing::NewerDirectory);
    }
    let longest_log = |holder: Holder| {
        let has_never_moved = assignment.number == 0 && !layout.has_sets();
        (0..candidates.len())
            .filter(|n| has_never_moved || candidates[*n].is_complete_replica_of(holder, layout))
            .max_by_key(|n| candidates[*n].last_entry)
            .ok_or(Missing::Set(holder.set))
    };
    let at_home = longest_log(assignment.home)?;
    // During a switch, either set may have the newest entries. The survivors' directories may not show the switch yet.
    let switch = assignment
        .moving
        .filter(|moving| moving.stage == MoveStage::Switch || moving.to.incarnation == voting);
    let Some(switch) = switch else { return Ok(at_home) };
    Ok(std::cmp::max_by_key(at_home, longest_log(switch.to)?, |n| candidates[*n].last_entry))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::raft::log_id;
    use model::{Assignment, Member, PartitionMove};

    const PARTITION: PartitionId = PartitionId(1);
    const TARGET: Holder = Holder { set: SetId(1), incarnation: 1 };

    /// Set 0 has the nodes 0 to 2, and set 1 the nodes 3 to 5.
    fn choose_at(assignment: Assignment, candidates: &[Candidate]) -> Result<usize, Missing> {
        let mut layout = SetLayout::default();
        for n in 0..6u32 {
            let node = Member { id: NodeId(n.into()), address: String::new(), leaving: false };
            layout.sets.entry(SetId(n / 3)).or_default().members.nodes.push(node);
        }
        layout.assignments.insert(PARTITION, assignment);
        choose(&layout, PARTITION, candidates)
    }

    fn voter(node: u64, incarnation: u64, last_index: u64) -> Candidate {
        Candidate {
            node: NodeId(node),
            incarnation,
            last_entry: Some(log_id(1, 0, last_index)),
            is_member: true,
            voting_incarnation: incarnation,
        }
    }

    fn moving(number: u64, stage: MoveStage) -> Assignment {
        let moving = Some(PartitionMove { to: TARGET, stage });
        Assignment { number, home: Holder::default(), moving }
    }

    #[test]
    fn a_moved_partition_needs_a_complete_replica_of_its_set() {
        let moved = Assignment { number: 3, home: TARGET, moving: None };
        let outdated = voter(0, 0, 10);
        let half_copied = Candidate { is_member: false, voting_incarnation: 0, ..voter(3, 1, 5) };
        let replaced = voter(9, 1, 15);
        assert_eq!(choose_at(moved, &[]), Err(Missing::Set(SetId(1))));
        assert_eq!(
            choose_at(moved, &[outdated, half_copied, replaced]),
            Err(Missing::Set(SetId(1)))
        );
        assert_eq!(choose_at(moved, &[outdated, voter(4, 1, 30), voter(5, 1, 20)]), Ok(1));
    }

    #[test]
    fn a_partition_that_moved_back_is_not_taken_from_its_first_replica() {
        let home = Holder { set: SetId(0), incarnation: 4 };
        let back = Assignment { number: 6, home, moving: None };
        assert_eq!(choose_at(back, &[voter(0, 0, 10)]), Err(Missing::Set(SetId(0))));
        assert_eq!(choose_at(back, &[voter(0, 0, 10), voter(1, 4, 20)]), Ok(1));
    }

    #[test]
    fn only_a_switch_needs_both_sets() {
        let source = voter(0, 0, 10);
        let target = voter(3, 1, 20);
        assert_eq!(choose_at(moving(1, MoveStage::Copy), &[source]), Ok(0));
        assert_eq!(choose_at(moving(2, MoveStage::Cancel), &[source]), Ok(0));
        let switch = moving(2, MoveStage::Switch);
        assert_eq!(choose_at(switch, &[source]), Err(Missing::Set(SetId(1))));
        assert_eq!(choose_at(switch, &[target]), Err(Missing::Set(SetId(0))));
        assert_eq!(choose_at(switch, &[voter(0, 0, 30), target]), Ok(0));
        let removed = Candidate { is_member: false, voting_incarnation: 1, ..source };
        assert_eq!(choose_at(switch, &[removed, target]), Ok(1));
    }

    #[test]
    fn a_log_reveals_a_switch_that_the_directory_lacks() {
        let source = Candidate { voting_incarnation: 1, ..voter(0, 0, 10) };
        assert_eq!(choose_at(Assignment::default(), &[source]), Err(Missing::NewerDirectory));
        let copy = moving(1, MoveStage::Copy);
        assert_eq!(choose_at(copy, &[source]), Err(Missing::Set(SetId(1))));
        assert_eq!(choose_at(copy, &[source, voter(3, 1, 20)]), Ok(1));
    }
}
