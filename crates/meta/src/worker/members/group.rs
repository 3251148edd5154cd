//! Changes the membership of one Raft group to match the member list in partition 0 (`PartitionId::DIRECTORY`).

use crate::{
    consensus::partition::{DEADLINE, Partition},
    peers::peer_set::PeerSet,
    worker::{IDLE, PartitionLeader},
};
use model::{Error, Members, PartitionId};
use openraft::{BasicNode, ChangeMembers};
use std::collections::{BTreeMap, BTreeSet};
use work::{BackgroundTask, NextStep, WorkMeter};

type MembershipChange = ChangeMembers<u64, BasicNode>;

pub(in crate::worker) struct GroupWorker {
    pub(in crate::worker) leader: PartitionLeader,
}

impl BackgroundTask for GroupWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        if self.pending_change()?.is_none() {
            return Ok(IDLE);
        }
        // A stale replica of partition 0 would revert the group's membership.
        node.catch_up(node.directory()).await?;
        let Some(change) = self.pending_change()? else { return Ok(IDLE) };
        tracing::info!(partition = %partition.id(), ?change, "changing the membership of a partition");
        match tokio::time::timeout(DEADLINE, partition.raft().change_membership(change, true)).await
        {
            Ok(Ok(_)) => Ok(NextStep::More),
            Ok(Err(error)) => Err(Error::unavailable(error.to_string())),
            Err(_) => {
                Err(Error::unavailable("the membership change did not reach a quorum in time"))
            }
        }
    }
}

impl GroupWorker {
    fn pending_change(&self) -> Result<Option<MembershipChange>, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let members = node.registry.members()?;
        let is_done = |other: &Partition| {
            other.id() == PartitionId::DIRECTORY
                || other
                    .settled_peer_set()
                    .is_some_and(|peer_set| next_change(&members, &peer_set).is_none())
        };
        // Partition 0 removes a node last, after all other partitions have finished their changes.
        let may_remove_nodes =
            || partition.id() != PartitionId::DIRECTORY || node.partitions.values().all(is_done);
        let change = next_change(&members, &partition.peer_set());
        Ok(change.filter(|change| {
            !matches!(change, MembershipChange::RemoveNodes(_)) || may_remove_nodes()
        }))
    }
}

fn next_change(members: &Members, peer_set: &PeerSet) -> Option<MembershipChange> {
    let goal: BTreeSet<u64> = members.voters.iter().map(|id| id.0).collect();
    let requested = members
        .nodes
        .iter()
        .filter(|member| !member.leaving || members.voters.contains(&member.id));
    let requested: BTreeMap<u64, &String> =
        requested.map(|member| (member.id.0, &member.address)).collect();
    // The address in a single-member group is never used.
    if requested.is_empty() || (requested.len() == 1 && peer_set.nodes.keys().eq(requested.keys()))
    {
        return None;
    }
    let added = requested.iter().filter(|(id, address)| peer_set.nodes.get(id) != Some(address));
    let added: BTreeMap<_, _> = added.map(|(id, address)| (*id, BasicNode::new(address))).collect();
    let removed: BTreeSet<_> =
        peer_set.nodes.keys().copied().filter(|id| !requested.contains_key(id)).collect();
    if !added.is_empty() {
        Some(MembershipChange::SetNodes(added))
    } else if peer_set.voter_sets != std::slice::from_ref(&goal) {
        Some(MembershipChange::ReplaceAllVoters(goal))
    } else {
        (!removed.is_empty()).then_some(MembershipChange::RemoveNodes(removed))
    }
}
