//! What the nodes report on their replicas. With replica sets, no node sees all Raft groups by itself.
//!
//! The *layout* is the directory's record of the sets and their partitions. A replica's *incarnation* tells it from
//! earlier replicas of the same partition on the same node. A group's membership is *settled* while no change of it is
//! in progress.

use crate::{consensus::partition::Partition, node::Node, peers::peer_set::PeerSet};
use futures::future::join_all;
use model::{Member, Members, NodeId, PartitionId, SetId, SetLayout};
use proto::v1::{self, groups_report::Group};
use state::read;
use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::timeout;

/// Timeout for a node's status or report, which it serves from memory.
pub(super) const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A replica that is at most this many entries behind has caught up.
pub(super) const MAX_LAG: u64 = 256;

/// The usable bytes that a node reports before its first measurement. Zero would cancel a copy to that node.
const UNMEASURED: u64 = u64::MAX;

/// A layout, and the reports of the nodes that responded after the layout was read.
pub(super) struct GroupReports {
    pub(super) layout: Arc<SetLayout>,
    pub(super) nodes: BTreeMap<NodeId, v1::GroupsReport>,
}

impl GroupReports {
    /// The voters of a set.
    pub(super) fn voters(&self, set: SetId) -> Vec<&Member> {
        let Some(set) = self.layout.sets.get(&set) else { return Vec::new() };
        set.members.nodes.iter().filter(|member| set.members.voters.contains(&member.id)).collect()
    }

    pub(super) fn responds(&self, member: &Member) -> bool {
        self.nodes.contains_key(&member.id)
    }

    /// Names a voter of the set that does not respond.
    pub(super) fn silent_voter(&self, set: SetId) -> Option<String> {
        let silent = self.voters(set).into_iter().find(|voter| !self.responds(voter))?;
        Some(format!("{} of set {set} does not respond", silent.address))
    }

    /// Names the voters of the set that do not respond, if the others are no majority.
    pub(super) fn silent_majority(&self, set: SetId) -> Option<String> {
        let voters = self.voters(set);
        let silent = voters.iter().filter(|voter| !self.responds(voter));
        let silent: Vec<&str> = silent.map(|voter| voter.address.as_str()).collect();
        (2 * silent.len() >= voters.len())
            .then(|| format!("a majority of set {set} does not respond: {}", silent.join(", ")))
    }

    /// A node's report on its replica of a partition. A replica that is left over from an earlier assignment has
    /// another incarnation, and is ignored.
    pub(super) fn replica(&self, node: NodeId, id: PartitionId) -> Option<&Group> {
        let replica = self.nodes.get(&node)?.groups.iter().find(|group| group.partition == id.0)?;
        let assigned = self.layout.assignment(id).incarnation_in(self.layout.set_of(node)?);
        (id == PartitionId::DIRECTORY || assigned == Some(replica.incarnation)).then_some(replica)
    }

    fn replicas(&self, id: PartitionId) -> impl Iterator<Item = &Group> {
        self.nodes.keys().filter_map(move |node| self.replica(*node, id))
    }

    fn most_advanced(&self, id: PartitionId) -> Option<&Group> {
        self.replicas(id).max_by_key(|replica| (replica.applied, replica.leads))
    }

    pub(super) fn has_leader(&self, id: PartitionId) -> bool {
        self.replicas(id).any(|replica| replica.leads)
    }

    /// A group's membership. `None` while the membership is changing, and if no leader has reported, because all
    /// reports may then be outdated.
    pub(super) fn settled(&self, id: PartitionId) -> Option<PeerSet> {
        if !self.has_leader(id) {
            return None;
        }
        self.most_advanced(id)?.settled.clone().map(PeerSet::from)
    }

    /// Whether a group has settled on the voters of `members`.
    pub(super) fn has_reached(&self, id: PartitionId, members: &Members) -> bool {
        self.settled(id).is_some_and(|peer_set| has_goal_voters(&peer_set, members))
    }

    /// Whether a node's replica is at most [`MAX_LAG`] entries behind.
    pub(super) fn keeps_up(&self, node: NodeId, id: PartitionId) -> bool {
        let newest = self.most_advanced(id).map_or(0, |replica| replica.applied);
        // At least 1: a replica that has applied nothing reports 0, and must not pass just because the log is short.
        let needed = newest.saturating_sub(MAX_LAG).max(1);
        self.replica(node, id).is_some_and(|replica| replica.applied >= needed)
    }

    /// Whether a node's replica keeps up, and has applied the entry that made it a member.
    pub(super) fn has_copied(&self, node: NodeId, id: PartitionId) -> bool {
        let is_member = |replica: &Group| {
            replica.settled.is_some()
                && replica.incarnations.get(&node.0) == Some(&replica.incarnation)
        };
        self.replica(node, id).is_some_and(is_member) && self.keeps_up(node, id)
    }

    /// Whether a group is known to have dropped a node.
    pub(super) fn has_left(&self, node: NodeId, id: PartitionId) -> bool {
        self.settled(id).is_some_and(|peer_set| !peer_set.nodes.contains_key(&node.0))
    }

    /// Whether all data partitions on a node's set are known to have dropped the node.
    pub(super) fn has_left_data(&self, node: NodeId) -> bool {
        let Some(set) = self.layout.set_of(node) else { return true };
        held_by(&self.layout, set).into_iter().all(|id| self.has_left(node, id))
    }

    /// The size of a partition's largest replica.
    pub(super) fn bytes(&self, id: PartitionId) -> Option<u64> {
        self.replicas(id).map(|replica| replica.bytes).max()
    }

    /// The bytes above the reserve on the fullest responding voter of a set.
    pub(super) fn room(&self, set: SetId) -> Option<u64> {
        let reports = self.voters(set).into_iter().filter_map(|voter| self.nodes.get(&voter.id));
        reports.map(|report| report.usable).filter(|usable| *usable != UNMEASURED).min()
    }
}

/// The data partitions that are on a set, or are moving to it.
pub(super) fn held_by(layout: &SetLayout, set: SetId) -> Vec<PartitionId> {
    let held = layout
        .assignments
        .iter()
        .filter(|(_, assignment)| assignment.incarnation_in(set).is_some());
    held.map(|(id, _)| *id).collect()
}

pub(super) fn has_goal_voters(peer_set: &PeerSet, members: &Members) -> bool {
    peer_set.voters().into_iter().map(NodeId).eq(members.voters.iter().copied())
}

impl Node {
    /// This node's report on its open replicas.
    pub(crate) fn groups_report(&self) -> v1::GroupsReport {
        let usable = match self.space.last_measurement() {
            None => UNMEASURED,
            Some(space) if space.shortage.is_some() => 0,
            Some(space) => space.usable.saturating_sub(self.config.reserve_bytes),
        };
        v1::GroupsReport {
            node: self.id().0,
            groups: self.partitions.values().filter_map(report_replica).collect(),
            usable,
            log_time_ahead: self.local_log_time_ahead(),
            apply_permille: self.workers.apply_permille.load(Ordering::Relaxed),
        }
    }

    /// Asks all nodes for their reports.
    pub(super) async fn ask_all_sets(&self, layout: &Arc<SetLayout>) -> GroupReports {
        let sets: Vec<SetId> = layout.sets.keys().copied().collect();
        self.ask_sets(layout, &sets).await
    }

    /// Asks the nodes of some sets for their reports. This node's report is always included.
    pub(super) async fn ask_sets(&self, layout: &Arc<SetLayout>, sets: &[SetId]) -> GroupReports {
        let mut calls = Vec::new();
        for (_, set) in layout.sets.iter().filter(|(id, _)| sets.contains(id)) {
            let others = set.members.nodes.iter().filter(|member| member.id != self.id());
            calls.extend(others.map(|member| self.ask_member(member)));
        }
        // Take this node's report first. After the wait for a silent node, its replicas would seem far ahead of all
        // others.
        let mut nodes = BTreeMap::from([(self.id(), self.groups_report())]);
        for report in join_all(calls).await.into_iter().flatten() {
            nodes.insert(NodeId(report.node), report);
        }
        GroupReports { layout: layout.clone(), nodes }
    }

    async fn ask_member(&self, member: &Member) -> Option<v1::GroupsReport> {
        let mut peer = self.peers.get(&member.address).ok()?;
        let Ok(Ok(response)) = timeout(STATUS_TIMEOUT, peer.get_groups(v1::Empty {})).await else {
            return None;
        };
        let report = response.into_inner();
        // Another node may have taken over the address.
        (report.node == member.id.0).then_some(report)
    }
}

/// `None` if the replica cannot be read, because it has just been closed.
fn report_replica(partition: &Partition) -> Option<Group> {
    let view = partition.local_view();
    let metrics = partition.metrics();
    let (settled, incarnations) = partition.settled_group().unzip();
    Some(Group {
        partition: partition.id().0,
        incarnation: partition.incarnation(),
        applied: metrics.last_applied.map_or(0, |id| id.index),
        leads: metrics.state.is_leader(),
        term: metrics.current_term,
        settled: settled.map(Into::into),
        incarnations: incarnations.unwrap_or_default(),
        bytes: partition.store().size(),
        received: partition.received_bytes(),
        repairs: read::status(&*view).ok()?.repairs,
        has_blobs: read::may_have_blobs(&*view),
    })
}
