//! The directory's part in a membership change: it updates addresses, sets the *goal* (the voters that all Raft groups
//! are to have next), and removes nodes that have left.

use crate::{
    consensus::partition::Partition,
    node::Node,
    peers::peer_set::PeerSet,
    worker::{IDLE, PartitionLeader, status::status_to_proto},
};
use futures::future::join_all;
use model::{Error, Member, MemberReport, Members, MembersReport, NodeId, VolumeId};
use proto::v1;
use state::{Command, SetMembers};
use std::time::Duration;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Timeout for a node's status, which it serves from memory.
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// A replica that is at most this many entries behind has caught up.
const MAX_LAG: u64 = 256;

pub(in crate::worker) struct GoalWorker {
    pub(in crate::worker) leader: PartitionLeader,
}

impl BackgroundTask for GoalWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let node = &self.leader.node;
        let members = node.registry.members()?;
        for Member { id, address: logged, .. } in &members.nodes {
            let address = node.admission.address(id.0, logged);
            if address != *logged {
                self.leader.propose(Command::UpdateNode { id: *id, address }).await?;
                return Ok(NextStep::More);
            }
        }
        let Some(next) = next_membership(node, &members).await else { return Ok(IDLE) };
        tracing::info!(voters = ?next.voters, nodes = next.nodes.len(), "changing the cluster's membership");
        let _guard = node.workers.membership_lock.lock().await;
        let command = SetMembers { expected: Members::clone(&members), members: next };
        self.leader.propose(Command::SetMembers(Box::new(command))).await?;
        Ok(NextStep::More)
    }
}

/// The next membership, if a change is due. Nothing changes until all groups have reached the previous goal.
async fn next_membership(node: &Node, members: &Members) -> Option<Members> {
    let peer_sets = node.partitions.values().map(|partition| {
        partition.settled_peer_set().filter(|peer_set| has_goal_voters(peer_set, members))
    });
    let peer_sets: Vec<PeerSet> = peer_sets.collect::<Option<_>>()?;
    let mut next = members.clone();
    next.nodes.retain(|member| {
        !member.leaving
            || peer_sets.iter().any(|peer_set| peer_set.nodes.contains_key(&member.id.0))
    });
    if next == *members {
        members.next_voter_set(&members.nodes.iter().map(|member| member.id).collect())?;
        next.voters = members.next_voter_set(&node.report_members(members).await.ready())?;
        next.size = next.voters.len() as u32;
    }
    Some(next)
}

fn has_goal_voters(peer_set: &PeerSet, members: &Members) -> bool {
    peer_set.voters().into_iter().map(NodeId).eq(members.voters.iter().copied())
}

impl Node {
    /// Asks every node how far it has caught up.
    pub(crate) async fn report_members(&self, members: &Members) -> MembersReport {
        let groups = self.partitions.values();
        let changed = groups.clone().filter(|partition| {
            partition.settled_peer_set().is_some_and(|peer_set| has_goal_voters(&peer_set, members))
        });
        let changed = changed.count() as u32;
        let nodes = join_all(
            members
                .nodes
                .iter()
                .map(|member| self.report_member(member, members.voters.contains(&member.id))),
        );
        MembersReport { nodes: nodes.await, groups: groups.len() as u32, changed }
    }

    async fn report_member(&self, member: &Member, votes: bool) -> MemberReport {
        let needed = |group: &Partition| {
            let peer_set = group.peer_set();
            let needed =
                group.watch_applied().borrow().saturating_sub(MAX_LAG).max(peer_set.since.1);
            peer_set.nodes.contains_key(&member.id.0).then_some(needed)
        };
        let needed: Vec<_> = self.partitions.values().map(needed).collect();
        let mut report =
            MemberReport { member: member.clone(), votes, copied: 0, leads: 0, trouble: None };
        let Some(status) = self.status_of(member).await else {
            return MemberReport { trouble: Some("it does not respond".to_owned()), ..report };
        };
        for (replica, needed) in status.replicas.iter().zip(needed) {
            report.copied += u32::from(needed.is_some_and(|needed| replica.applied >= needed));
            report.leads += u32::from(replica.state == "leader");
        }
        // A learner that lacks heartbeats is not ready: if it became the leader, it would mark those volumes down.
        let lacks_heartbeats =
            !votes && status.unheard.iter().any(|id| self.registry.has_heartbeat(VolumeId(*id)));
        let error = Some(status.trouble).filter(|reason| !reason.is_empty());
        report.trouble = error.or_else(|| {
            lacks_heartbeats
                .then(|| "it has not received a heartbeat from every chunk server yet".to_owned())
        });
        report
    }

    async fn status_of(&self, member: &Member) -> Option<v1::NodeStatus> {
        if member.id == self.id() {
            return self
                .status()
                .ok()
                .map(|status| status_to_proto(status, None, Vec::new(), Vec::new()));
        }
        let mut peer = self.peers.directory(&member.address).ok()?;
        let response =
            tokio::time::timeout(STATUS_TIMEOUT, peer.get_status(v1::GetStatusRequest::default()))
                .await;
        Some(response.ok()?.ok()?.into_inner()).filter(|status| status.id == member.id.0)
    }
}
