//! Brings one group to the nodes and voters that the directory wants.

use crate::{
    circle::Circle,
    partition::{DEADLINE, Partition},
    worker::{IDLE, Lead},
};
use model::{Error, Members, PartitionId};
use openraft::{BasicNode, ChangeMembers};
use std::collections::{BTreeMap, BTreeSet};
use work::{Meter, Next, Work};

type Change = ChangeMembers<u64, BasicNode>;

pub(in crate::worker) struct Group(pub(in crate::worker) Lead);

impl Work for Group {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let Lead { node, partition } = &self.0;
        if self.next()?.is_none() {
            return Ok(IDLE);
        }
        // An old copy of the directory would have the group changed back.
        node.catch_up(node.directory()).await?;
        let Some(change) = self.next()? else { return Ok(IDLE) };
        tracing::info!(partition = %partition.id(), ?change, "changing the members of a group");
        match tokio::time::timeout(DEADLINE, partition.raft().change_membership(change, true)).await
        {
            Ok(Ok(_)) => Ok(Next::More),
            Ok(Err(error)) => Err(Error::unavailable(error.to_string())),
            Err(_) => Err(Error::unavailable("no quorum took the change of members")),
        }
    }
}

impl Group {
    fn next(&self) -> Result<Option<Change>, Error> {
        let Lead { node, partition } = &self.0;
        let members = node.0.registry.members()?;
        let is_done = |other: &Partition| {
            other.id() == PartitionId::DIRECTORY
                || other
                    .settled_circle()
                    .is_some_and(|circle| next_change(&members, &circle).is_none())
        };
        let may_drop =
            || partition.id() != PartitionId::DIRECTORY || node.0.partitions.values().all(is_done);
        let change = next_change(&members, &partition.circle());
        Ok(change.filter(|change| !matches!(change, Change::RemoveNodes(_)) || may_drop()))
    }
}

fn next_change(members: &Members, circle: &Circle) -> Option<Change> {
    let goal: BTreeSet<u64> = members.voters.iter().map(|id| id.0).collect();
    let wanted = members.nodes.iter().filter(|it| !it.leaving || members.voters.contains(&it.id));
    let wanted: BTreeMap<u64, &String> = wanted.map(|it| (it.id.0, &it.address)).collect();
    // Nobody reads the address in a group of one.
    if wanted.is_empty() || (wanted.len() == 1 && circle.nodes.keys().eq(wanted.keys())) {
        return None;
    }
    let new = wanted.iter().filter(|(id, address)| circle.nodes.get(id) != Some(address));
    let new: BTreeMap<_, _> = new.map(|(id, address)| (*id, BasicNode::new(address))).collect();
    let gone: BTreeSet<_> =
        circle.nodes.keys().copied().filter(|id| !wanted.contains_key(id)).collect();
    if !new.is_empty() {
        Some(Change::SetNodes(new))
    } else if circle.halves != std::slice::from_ref(&goal) {
        Some(Change::ReplaceAllVoters(goal))
    } else {
        (!gone.is_empty()).then_some(Change::RemoveNodes(gone))
    }
}
