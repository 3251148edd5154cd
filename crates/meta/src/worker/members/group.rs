//! Changes the membership of one Raft group to match the members and the assignments in the directory.
//!
//! The group's leader makes one change at a time: it adds learners, then replaces the voters, and then removes the
//! nodes that are no longer wanted. An *incarnation* tells a node's new replica from one that it has discarded.
//!
//! The directory's *layout* has the members of each replica set, and *assigns* each partition to a set. While a
//! partition *moves* to another set, the target's nodes first join as learners (the stage `Copy`), and then become the
//! voters.

use super::{reports::MAX_LAG, waiting::LoggedReason};
use crate::{
    consensus::{
        partition::{DEADLINE, Partition},
        raft::{applied_sequence, raft_node},
    },
    peers::peer_set::PeerSet,
    worker::{IDLE, IDLE_INTERVAL, PartitionLeader, internal_error},
};
use model::{Error, Holder, MoveStage, NodeId, PartitionId, SetId, SetLayout};
use openraft::{BasicNode, ChangeMembers, Instant};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use work::{BackgroundTask, NextStep, WorkMeter};

pub(super) type MembershipChange = ChangeMembers<u64, BasicNode>;

/// A node that is to become a voter must have responded to the leader within this time.
const MAX_SILENCE: Duration = Duration::from_secs(1);

/// How often a change that has to wait is considered again.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

pub(in crate::worker) struct GroupWorker {
    leader: PartitionLeader,
    logged: LoggedReason,
}

impl BackgroundTask for GroupWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let layout = node.registry.layout()?;
        // The log entry of the current membership. It shows below whether the membership has changed meanwhile.
        let membership_entry = partition.peer_set().since;
        let Some(change) = self.pending_change(&layout) else {
            if !layout.has_sets() {
                return Ok(IDLE);
            }
            return Ok(node.wait_for_layout(layout.epoch, IDLE_INTERVAL).await);
        };
        if let Some(reason) = self.reason_to_wait(&layout, &change).await {
            if !layout.has_sets() {
                return Ok(IDLE);
            }
            if self.logged.update(reason) {
                tracing::info!(partition = %partition.id(), change = describe(&change), reason, "a change of a partition's membership is waiting");
            }
            return Ok(NextStep::Wait(RETRY_INTERVAL));
        }
        // A layout that is older than the group's membership would revert that membership.
        let confirmed = self.confirmed_layout().await?;
        let is_current = partition.peer_set().since == membership_entry
            && self.pending_change(&confirmed).as_ref() == Some(&change);
        if !is_current {
            return Ok(NextStep::Wait(RETRY_INTERVAL));
        }
        self.logged = LoggedReason::default();
        tracing::info!(partition = %partition.id(), change = describe(&change), "changing the membership of a partition");
        let changed =
            tokio::time::timeout(DEADLINE, partition.raft().change_membership(change, true));
        let reason = match changed.await {
            Ok(Ok(_)) => return Ok(NextStep::More),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the membership change did not reach a quorum in time".to_owned(),
        };
        tracing::info!(partition = %partition.id(), reason, "a change of a partition's membership will be retried");
        Err(Error::unavailable(reason))
    }
}

fn describe(change: &MembershipChange) -> String {
    use model::text::listed;
    match change {
        MembershipChange::SetNodes(nodes) => format!("set the nodes {}", listed(nodes.keys())),
        MembershipChange::ReplaceAllVoters(nodes) => format!("make {} the voters", listed(nodes)),
        MembershipChange::RemoveNodes(nodes) => format!("remove the nodes {}", listed(nodes)),
        _ => "change the nodes".to_owned(),
    }
}

impl GroupWorker {
    pub(in crate::worker) fn new(leader: PartitionLeader) -> Self {
        Self { leader, logged: LoggedReason::default() }
    }

    async fn confirmed_layout(&self) -> Result<SetLayout, Error> {
        let node = &self.leader.node;
        node.catch_up(node.directory()).await?;
        let view = node.directory().local_view();
        if applied_sequence(&*view).is_none() {
            return Err(Error::unavailable("the directory's replica is installing a snapshot"));
        }
        state::read::set_layout(&*view).map_err(internal_error)
    }

    /// The group's next change. `None` also if the layout does not assign this replica to this node's set: such a
    /// replica is left over from a move, and must change nothing.
    fn pending_change(&self, layout: &SetLayout) -> Option<MembershipChange> {
        let PartitionLeader { node, partition } = &self.leader;
        let id = partition.id();
        let assigned = layout.assignment(id).incarnation_in(node.set);
        if assigned != Some(partition.incarnation()) {
            return None;
        }
        next_change(layout, id, &partition.peer_set(), &partition.incarnations())
    }

    /// Why a change must not be made yet, or `None` if it may.
    async fn reason_to_wait(
        &self,
        layout: &Arc<SetLayout>,
        change: &MembershipChange,
    ) -> Option<&'static str> {
        let PartitionLeader { node, partition } = &self.leader;
        let is_moving = layout.assignment(partition.id()).moving.is_some();
        match change {
            MembershipChange::RemoveNodes(nodes) if partition.id() == PartitionId::DIRECTORY => {
                let have_left = self.have_left_data(layout, nodes).await;
                (!have_left).then_some("the nodes must first leave the other partitions")
            }
            // A leader that removed itself would leave the group to an election timeout.
            MembershipChange::RemoveNodes(nodes) if is_moving && nodes.contains(&node.id().0) => {
                Some("this node must first hand over its leadership")
            }
            // Joint consensus would stop the partition until a majority of the new voters is back.
            MembershipChange::ReplaceAllVoters(voters)
                if is_moving && !majority_keeps_up(partition, voters) =>
            {
                Some("a majority of the new voters must respond and catch up")
            }
            _ => None,
        }
    }

    /// Whether the data partitions have dropped these nodes. The directory drops a node last.
    async fn have_left_data(&self, layout: &Arc<SetLayout>, nodes: &BTreeSet<u64>) -> bool {
        let node = &self.leader.node;
        if !layout.has_sets() {
            return node.data_partitions().all(|partition| {
                partition.settled_group().is_some_and(|(peer_set, incarnations)| {
                    next_change(layout, partition.id(), &peer_set, &incarnations).is_none()
                })
            });
        }
        let reports = node.ask_all_sets(layout).await;
        nodes.iter().all(|id| reports.has_left_data(NodeId(*id)))
    }
}

fn majority_keeps_up(partition: &Partition, voters: &BTreeSet<u64>) -> bool {
    let metrics = partition.metrics();
    let needed = metrics.last_applied.map_or(0, |id| id.index).saturating_sub(MAX_LAG);
    let matched = metrics.replication.unwrap_or_default();
    let responses = metrics.heartbeat.unwrap_or_default();
    let keeps_up = |id: &u64| {
        let responds = matches!(responses.get(id), Some(Some(at)) if at.elapsed() < MAX_SILENCE);
        let has_log = matches!(matched.get(id), Some(Some(last)) if last.index >= needed);
        partition.is_on_node(*id) || (responds && has_log)
    };
    2 * voters.iter().copied().filter(keeps_up).count() > voters.len()
}

/// The nodes that a group is to have, each with the incarnation of its replica. They are the nodes of the voting set,
/// and as learners those of a move's target or, for the directory, of all other sets. A leaving node is wanted only as
/// long as the layout names it as a voter.
fn wanted_replicas(layout: &SetLayout, id: PartitionId) -> BTreeMap<u64, u64> {
    let assignment = layout.assignment(id);
    let mut holders = vec![assignment.voting()];
    if id == PartitionId::DIRECTORY {
        let further = layout.sets.keys().filter(|set| **set != SetId::FIRST);
        holders.extend(further.map(|set| Holder { set: *set, incarnation: 0 }));
    } else if let Some(moving) = assignment.moving
        && moving.stage == MoveStage::Copy
    {
        holders.push(moving.to);
    }
    let mut wanted = BTreeMap::new();
    for holder in holders {
        let Some(set) = layout.sets.get(&holder.set) else { continue };
        for member in &set.members.nodes {
            if !member.leaving || set.members.voters.contains(&member.id) {
                wanted.insert(member.id.0, holder.incarnation);
            }
        }
    }
    wanted
}

/// The next step from a group's membership towards the layout. In this order: remove discarded replicas, add nodes or
/// update their addresses, replace the voters, and remove the nodes that are not wanted.
pub(super) fn next_change(
    layout: &SetLayout,
    id: PartitionId,
    peer_set: &PeerSet,
    incarnations: &BTreeMap<u64, u64>,
) -> Option<MembershipChange> {
    let assignment = layout.assignment(id);
    let voters = &layout.sets.get(&assignment.voting().set)?.members.voters;
    let goal: BTreeSet<u64> = voters.iter().map(|id| id.0).collect();
    let wanted = wanted_replicas(layout, id);
    // A single node needs no change even if its address differs, because nobody uses that address.
    let stays_single = wanted.len() == 1 && peer_set.nodes.keys().eq(wanted.keys());
    if goal.is_empty() || stays_single {
        return None;
    }

    // A node that has discarded its replica must leave the group before it joins with a new incarnation. The leader
    // would otherwise assume that the new replica has the log of the old one.
    let is_discarded =
        |id: &u64| incarnations.get(id).is_some_and(|known| Some(known) != wanted.get(id));
    let discarded: BTreeSet<u64> = wanted.keys().copied().filter(is_discarded).collect();
    if !discarded.is_empty() {
        // A voter cannot be removed this way, so nothing changes while a discarded replica votes.
        let are_learners = discarded.is_disjoint(&peer_set.voters());
        return are_learners.then_some(MembershipChange::RemoveNodes(discarded));
    }

    let mut added = BTreeMap::new();
    let current_voters = peer_set.voters();
    for member in layout.sets.values().flat_map(|set| &set.members.nodes) {
        let id = member.id.0;
        // The source of a move must stay reachable as long as it votes.
        let is_needed = assignment.moving.is_some() && current_voters.contains(&id);
        let incarnation = match wanted.get(&id) {
            None if is_needed => incarnations.get(&id),
            wanted => wanted,
        };
        if let Some(incarnation) = incarnation
            && peer_set.nodes.get(&id) != Some(&member.address)
        {
            added.insert(id, raft_node(&member.address, *incarnation));
        }
    }
    let removed: BTreeSet<_> =
        peer_set.nodes.keys().copied().filter(|id| !wanted.contains_key(id)).collect();
    if !added.is_empty() {
        Some(MembershipChange::SetNodes(added))
    } else if peer_set.voter_sets != std::slice::from_ref(&goal) {
        Some(MembershipChange::ReplaceAllVoters(goal))
    } else {
        (!removed.is_empty()).then_some(MembershipChange::RemoveNodes(removed))
    }
}
