//! Builds the responses to `GetMembers` and `GetSets`: how far the nodes have caught up, and how far the moves of
//! partitions have come.
//!
//! The reports count Raft *groups*. A group is *copied* to a node whose replica has caught up, and has *changed* once
//! its voters are those that the directory prescribes.
//!
//! Each partition, including the directory, is one group. With one replica set, this node has every group, and compares
//! the other nodes with its own replicas. With several sets, it relies on the reports of all nodes.

use super::{
    reports::{GroupReports, MAX_LAG, STATUS_TIMEOUT, has_goal_voters},
    rules::check_new_voters,
    stages::{MoveStep, next_step},
};
use crate::{consensus::partition::Partition, node::Node};
use boxed::boxed;
use diagnosis::{NodeStatus, words::SILENT_MEMBER};
use futures::future::join_all;
use model::{
    ClusterMap, Error, Member, MemberReport, Members, MembersReport, MoveReport, MoveStage, NodeId,
    PartitionId, SetId, SetLayout, SetReport, SetsReport,
};
use proto::v1;
use std::{collections::BTreeMap, sync::Arc};

/// Why nodes cannot serve.
type Troubles = BTreeMap<NodeId, String>;

impl Node {
    /// Asks every node how far it has caught up, and reports that against the groups of the whole cluster. The groups
    /// of sets other than a node's own count as copied to that node.
    pub(crate) async fn report_members(
        &self,
        layout: &Arc<SetLayout>,
    ) -> Result<MembersReport, Error> {
        if !layout.has_sets() {
            return Ok(self.report_only_set(&layout.directory_members()).await);
        }
        let groups = layout.assignments.len() as u32 + 1;
        let mut all = MembersReport { nodes: Vec::new(), groups, changed: groups };
        let (_, sets) = self.report_each_set(layout).await?;
        for set in sets.into_values() {
            let unchanged_groups = set.groups - set.changed;
            all.changed -= unchanged_groups;
            for node in set.nodes {
                all.nodes.push(MemberReport { copied: node.copied + groups - set.groups, ..node });
            }
        }
        all.nodes.sort_by_key(|node| node.id);
        Ok(all)
    }

    /// The sets, the moves in progress and the planned moves.
    #[boxed]
    pub async fn report_sets(&self, layout: &Arc<SetLayout>) -> Result<SetsReport, Error> {
        let (reports, sets) = self.report_each_set(layout).await?;
        let mut report = SetsReport {
            settings: layout.settings,
            sets: sets.into_iter().map(|(id, members)| reports.set_report(id, members)).collect(),
            moves: layout.assignments.keys().filter_map(|id| reports.running_move(*id)).collect(),
        };
        for planned in self.planner(&reports)?.planned_moves() {
            let mut entry = reports.move_report(planned.partition, planned.to);
            entry.waits_for = planned.obstacle;
            report.moves.push(entry);
        }
        Ok(report)
    }

    async fn report_each_set(
        &self,
        layout: &Arc<SetLayout>,
    ) -> Result<(GroupReports, BTreeMap<SetId, MembersReport>), Error> {
        let mut all = layout.directory_members();
        if !layout.has_sets() {
            let (reports, only) =
                tokio::join!(self.ask_all_sets(layout), self.report_only_set(&all));
            return Ok((reports, BTreeMap::from([(SetId::FIRST, only)])));
        }
        // `troubles` must know the voters of all sets, not only those of the directory.
        all.voters.extend(layout.sets.values().flat_map(|set| &set.members.voters));
        let (reports, troubles) = tokio::join!(self.ask_all_sets(layout), self.troubles(&all));
        let map = self.registry.logged_map()?;
        let mut sets = BTreeMap::new();
        for (id, set) in &layout.sets {
            sets.insert(*id, reports.members_report(*id, &set.members, &troubles, &map));
        }
        Ok((reports, sets))
    }

    /// Compares the nodes of a cluster that has one set with the local replicas.
    pub(super) async fn report_only_set(&self, members: &Members) -> MembersReport {
        let has_changed = |partition: &&Partition| {
            partition.settled_peer_set().is_some_and(|peer_set| has_goal_voters(&peer_set, members))
        };
        let changed = self.partitions.values().filter(has_changed).count() as u32;
        let mut calls = Vec::new();
        for member in &members.nodes {
            calls.push(self.report_member(member, members.voters.contains(&member.id)));
        }
        MembersReport {
            nodes: join_all(calls).await,
            groups: self.partitions.len() as u32,
            changed,
        }
    }

    async fn report_member(&self, member: &Member, votes: bool) -> MemberReport {
        // For each group that has the member: the index that its replica must have applied to count as copied.
        let mut needed_indexes = BTreeMap::new();
        for group in self.partitions.values() {
            let peer_set = group.peer_set();
            if peer_set.nodes.contains_key(&member.id.0) {
                let (_term, membership_index) = peer_set.since;
                let recent_index = group.watch_applied().borrow().saturating_sub(MAX_LAG);
                needed_indexes.insert(group.id(), recent_index.max(membership_index));
            }
        }
        let status = self.status_of(member).await;
        let trouble = self.trouble(status.as_ref(), votes);
        let mut report = MemberReport {
            id: member.id,
            address: member.address.clone(),
            leaving: member.leaving,
            votes,
            copied: 0,
            leads: 0,
            trouble,
        };
        for replica in status.iter().flat_map(|status| &status.replicas) {
            let needed = needed_indexes.get(&replica.partition);
            report.copied += u32::from(needed.is_some_and(|needed| replica.applied >= *needed));
            report.leads += u32::from(replica.state == "leader");
        }
        report
    }

    /// Asks nodes whether they can serve.
    pub(super) async fn troubles(&self, members: &Members) -> Troubles {
        let calls: Vec<_> = members.nodes.iter().map(|member| self.status_of(member)).collect();
        let statuses = join_all(calls).await;
        let mut troubles = Troubles::new();
        for (member, status) in members.nodes.iter().zip(statuses) {
            if let Some(trouble) =
                self.trouble(status.as_ref(), members.voters.contains(&member.id))
            {
                troubles.insert(member.id, trouble);
            }
        }
        troubles
    }

    /// Why a node with this status cannot serve, or `None` if it can.
    fn trouble(&self, status: Option<&NodeStatus>, votes: bool) -> Option<String> {
        let Some(status) = status else { return Some(SILENT_MEMBER.to_owned()) };
        if status.trouble.is_some() {
            return status.trouble.clone();
        }
        if status.disk.is_some_and(|disk| disk.hangs) {
            return Some("its disk hangs".to_owned());
        }
        // A learner that lacks heartbeats is not ready: if it became the leader, it would mark those volumes down.
        let lacks_heartbeats =
            !votes && status.unheard.iter().any(|id| self.registry.has_heartbeat(*id));
        lacks_heartbeats
            .then(|| "it has not received a heartbeat from every chunk server yet".to_owned())
    }

    async fn status_of(&self, member: &Member) -> Option<NodeStatus> {
        if member.id == self.id() {
            return self.status().ok();
        }
        let mut peer = self.peers.directory(&member.address).ok()?;
        let call = peer.get_status(v1::GetStatusRequest::default());
        let Ok(Ok(response)) = tokio::time::timeout(STATUS_TIMEOUT, call).await else {
            return None;
        };
        let status = NodeStatus::try_from(response.into_inner()).ok()?;
        // Another node may have taken over the address.
        (status.id == member.id).then_some(status)
    }
}

impl GroupReports {
    /// The report on the nodes of one set. Its groups are the directory, and the partitions in which the set is to
    /// vote.
    pub(super) fn members_report(
        &self,
        set: SetId,
        members: &Members,
        troubles: &Troubles,
        map: &ClusterMap,
    ) -> MembersReport {
        let votes_in = |id: &PartitionId| self.layout.assignment(*id).voting().set == set;
        let mut groups = vec![PartitionId::DIRECTORY];
        groups.extend(self.layout.assignments.keys().copied().filter(votes_in));
        // Only set 0 votes in the directory, so for any other set the directory has nothing to change.
        let changed = groups.iter().filter(|id| !votes_in(id) || self.has_reached(**id, members));
        let mut report = MembersReport {
            nodes: Vec::new(),
            groups: groups.len() as u32,
            changed: changed.count() as u32,
        };
        for member in &members.nodes {
            let votes = members.voters.contains(&member.id);
            let copied = groups.iter().filter(|id| {
                if votes {
                    self.keeps_up(member.id, **id)
                } else {
                    self.has_copied(member.id, **id)
                }
            });
            let replicas = self.nodes.get(&member.id).into_iter().flat_map(|node| &node.groups);
            report.nodes.push(MemberReport {
                id: member.id,
                address: member.address.clone(),
                leaving: member.leaving,
                votes,
                copied: copied.count() as u32,
                leads: replicas.filter(|replica| replica.leads).count() as u32,
                trouble: troubles.get(&member.id).cloned(),
            });
        }
        // If the next voters would give one host a majority, report that as the trouble of the new ones. The join has
        // checked this too, but a node's host may become known only later, when its volumes register.
        if let Some(voters) = members.next_voter_set(&report.ready())
            && let Err(error) = check_new_voters(map, set, members, &voters)
        {
            for node in &mut report.nodes {
                if !node.votes && voters.contains(&node.id) {
                    node.trouble = Some(error.message.clone());
                }
            }
        }
        report
    }

    fn set_report(&self, set: SetId, members: MembersReport) -> SetReport {
        let is_home = |id: &PartitionId| self.layout.assignment(*id).home.set == set;
        let voters = self.voters(set).into_iter().filter_map(|voter| self.nodes.get(&voter.id));
        let mut report = SetReport {
            set,
            draining: self.layout.sets.get(&set).is_some_and(|set| set.draining),
            nodes: members.nodes,
            groups: members.groups,
            changed: members.changed,
            partitions: self.layout.assignments.keys().copied().filter(is_home).collect(),
            ..Default::default()
        };
        report.bytes = report.partitions.iter().filter_map(|id| self.bytes(*id)).sum();
        report.free = self.room(set);
        report.apply_permille = voters.map(|voter| voter.apply_permille).max().unwrap_or(0);
        report
    }

    fn move_report(&self, partition: PartitionId, to: SetId) -> MoveReport {
        MoveReport {
            partition,
            from: self.layout.assignment(partition).home.set,
            to,
            bytes: self.bytes(partition).unwrap_or(0),
            ..Default::default()
        }
    }

    /// The report on a partition's move, if it is moving. The bytes copied are those of the target's slowest voter.
    fn running_move(&self, id: PartitionId) -> Option<MoveReport> {
        let moving = self.layout.assignment(id).moving?;
        let mut report = self.move_report(id, moving.to.set);
        let bytes = report.bytes;
        let copied = self.voters(moving.to.set).into_iter().map(|voter| {
            if moving.stage == MoveStage::Switch || self.has_copied(voter.id, id) {
                return bytes;
            }
            self.replica(voter.id, id)
                .map_or(0, |replica| replica.received.max(replica.bytes).min(bytes))
        });
        report.copied = copied.min().unwrap_or(0);
        report.stage = Some(moving.stage);
        if let MoveStep::Blocked(reason) = next_step(self, id, moving) {
            report.waits_for = Some(reason);
        }
        Some(report)
    }
}
