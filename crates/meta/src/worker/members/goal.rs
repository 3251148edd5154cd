//! The directory's part in a membership change: it updates addresses, sets each replica set's *goal* (the voters that
//! its Raft groups are to have next), and removes nodes that have left.
//!
//! The *layout* is the directory's record of the replica sets and their members. A set's `voters` there are its goal,
//! and the leader of each Raft group changes the group to match. Each step makes at most one change, and a set's
//! members change only after all its groups have reached the previous goal. Leaving nodes that the groups have dropped
//! are then removed first; after that the next goal is set, from the nodes that have caught up.

use super::{reports::has_goal_voters, rules::check_new_voters, waiting::LoggedReason};
use crate::{
    node::Node,
    peers::peer_set::PeerSet,
    worker::{IDLE, PartitionLeader},
};
use model::{Error, Member, Members, MembersReport, PartitionId, SetChange, SetId, SetLayout};
use state::{Command, SetMembers};
use std::{collections::BTreeMap, sync::Arc};
use work::{BackgroundTask, NextStep, WorkMeter};

pub(in crate::worker) struct GoalWorker {
    leader: PartitionLeader,
    logged: BTreeMap<SetId, LoggedReason>,
}

impl BackgroundTask for GoalWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let node = self.leader.node.clone();
        let layout = node.registry.layout()?;
        for Member { id, address: logged, .. } in layout.directory_members().nodes {
            let address = node.admission.address(id.0, &logged);
            if address != logged {
                self.leader.propose(Command::UpdateNode { id, address }).await?;
                return Ok(NextStep::More);
            }
        }
        for (id, set) in &layout.sets {
            let next = if layout.has_sets() {
                self.next_in_set(&layout, *id, &set.members).await?
            } else {
                next_membership(&node, &set.members).await
            };
            let Some(next) = next else { continue };
            let named_set = layout.has_sets().then_some(id.0);
            tracing::info!(
                set = named_set,
                voters = model::text::listed(&next.voters),
                nodes = next.nodes.len(),
                "changing the cluster's membership"
            );
            let _guard = node.workers.membership_lock.lock().await;
            self.leader.propose(members_command(*id, set.members.clone(), next)).await?;
            return Ok(NextStep::More);
        }
        Ok(if layout.has_sets() { NextStep::Wait(node.config.step_interval) } else { IDLE })
    }
}

impl GoalWorker {
    pub(in crate::worker) fn new(leader: PartitionLeader) -> Self {
        Self { leader, logged: BTreeMap::new() }
    }

    /// The next members of one of several sets, if a change is due. Like [`next_membership`], but it judges by the
    /// reports of all nodes, and logs why a change has to wait.
    async fn next_in_set(
        &mut self,
        layout: &Arc<SetLayout>,
        set: SetId,
        members: &Members,
    ) -> Result<Option<Members>, Error> {
        let has_leavers = members.nodes.iter().any(|member| member.leaving);
        if !has_leavers && !can_change_voters(members) {
            self.logged.remove(&set);
            return Ok(None);
        }
        let node = &self.leader.node;
        let map = node.registry.logged_map()?;
        let (reports, troubles) = tokio::join!(node.ask_all_sets(layout), node.troubles(members));
        let report = reports.members_report(set, members, &troubles, &map);
        // `changed` counts the groups whose voters are those of the goal.
        let has_reached_goal = report.changed == report.groups;
        if has_reached_goal {
            let mut next = members.clone();
            let has_left = |member: &Member| {
                let may_go = member.leaving && !members.voters.contains(&member.id);
                may_go
                    && reports.has_left(member.id, PartitionId::DIRECTORY)
                    && reports.has_left_data(member.id)
            };
            next.nodes.retain(|member| !has_left(member));
            if next != *members {
                return Ok(Some(next));
            }
            if let Some(voters) = members.next_voter_set(&report.ready())
                && check_new_voters(&map, set, members, &voters).is_ok()
            {
                return Ok(Some(Members { size: voters.len() as u32, voters, ..next }));
            }
        }
        let reason = reason_to_wait(&report);
        if self.logged.entry(set).or_default().update(&reason) {
            tracing::info!(%set, reason, "a change of a replica set's members is waiting");
        }
        Ok(None)
    }
}

/// Why the members of a set cannot change yet.
fn reason_to_wait(report: &MembersReport) -> String {
    let ready = report.ready();
    let unready = report.nodes.iter().find(|node| !node.leaving && !ready.contains(&node.id));
    let Some(node) = unready else {
        return "the set's partitions are still changing their members".to_owned();
    };
    let trouble = node.trouble.as_deref().unwrap_or("it has not caught up");
    format!("{}: {trouble}", node.address)
}

/// The command that replaces the members of a set.
pub(crate) fn members_command(set: SetId, expected: Members, members: Members) -> Command {
    if set == SetId::FIRST {
        Command::SetMembers(Box::new(SetMembers { expected, members }))
    } else {
        Command::ChangeSets(Box::new(SetChange::Members { set, expected, members }))
    }
}

/// The next membership, if a change is due. Nothing changes until all groups have reached the previous goal.
///
/// With one set, this node has a replica of every group, so it asks no other node.
async fn next_membership(node: &Node, members: &Members) -> Option<Members> {
    let mut peer_sets: Vec<PeerSet> = Vec::new();
    for partition in node.partitions.values() {
        let peer_set = partition.settled_peer_set()?;
        if !has_goal_voters(&peer_set, members) {
            return None;
        }
        peer_sets.push(peer_set);
    }
    let is_in_any_group = |member: &Member| {
        peer_sets.iter().any(|peer_set| peer_set.nodes.contains_key(&member.id.0))
    };
    let mut next = members.clone();
    next.nodes.retain(|member| !member.leaving || is_in_any_group(member));
    if next != *members {
        return Some(next);
    }
    if !can_change_voters(members) {
        return None;
    }
    next.voters = members.next_voter_set(&node.report_only_set(members).await.ready())?;
    next.size = next.voters.len() as u32;
    Some(next)
}

/// Whether the voters would change if all nodes were ready.
fn can_change_voters(members: &Members) -> bool {
    members.next_voter_set(&members.nodes.iter().map(|member| member.id).collect()).is_some()
}
