//! The directory's part in a change of members: addresses, the next goal, and nodes that have left.

use crate::{
    circle::Circle,
    node::Node,
    partition::Partition,
    service::status_to,
    worker::{IDLE, Lead},
};
use futures::future::join_all;
use model::{Error, Member, MemberReport, Members, MembersReport, NodeId, VolumeId};
use proto::v1;
use state::{Command, SetMembers};
use std::time::Duration;
use work::{Meter, Next, Work};

/// How long a node may take to answer from its memory.
const PATIENCE: Duration = Duration::from_secs(2);

/// A replica that lacks no more entries has caught up.
const LAG: u64 = 256;

pub(in crate::worker) struct Goal(pub(in crate::worker) Lead);

impl Work for Goal {
    async fn step(&mut self, _: &Meter) -> Result<Next, Error> {
        let node = &self.0.node;
        let members = node.0.registry.members()?;
        for Member { id, address: logged, .. } in &members.nodes {
            let address = node.0.standing.address(id.0, logged);
            if address != *logged {
                self.0.propose(Command::UpdateNode { id: *id, address }).await?;
                return Ok(Next::More);
            }
        }
        let Some(next) = next(node, &members).await else { return Ok(IDLE) };
        tracing::info!(voters = ?next.voters, nodes = next.nodes.len(), "the members change");
        let _turn = node.0.board.members.lock().await;
        let command = SetMembers { expected: Members::clone(&members), members: next };
        self.0.propose(Command::SetMembers(Box::new(command))).await?;
        Ok(Next::More)
    }
}

/// One goal at a time: nothing changes before all groups have reached the last one.
async fn next(node: &Node, members: &Members) -> Option<Members> {
    let circles = node
        .0
        .partitions
        .values()
        .map(|it| it.settled_circle().filter(|circle| agrees(circle, members)));
    let circles: Vec<Circle> = circles.collect::<Option<_>>()?;
    let mut next = members.clone();
    next.nodes.retain(|it| {
        !it.leaving || circles.iter().any(|circle| circle.nodes.contains_key(&it.id.0))
    });
    if next == *members {
        members.next_goal(&members.nodes.iter().map(|it| it.id).collect())?;
        next.voters = members.next_goal(&node.report_members(members).await.ready())?;
        next.size = next.voters.len() as u32;
    }
    Some(next)
}

fn agrees(circle: &Circle, members: &Members) -> bool {
    circle.voters().into_iter().map(NodeId).eq(members.voters.iter().copied())
}

impl Node {
    /// Asks every node how far it is.
    pub(crate) async fn report_members(&self, members: &Members) -> MembersReport {
        let groups = self.0.partitions.values();
        let changed = groups
            .clone()
            .filter(|it| it.settled_circle().is_some_and(|circle| agrees(&circle, members)));
        let changed = changed.count() as u32;
        let nodes = join_all(
            members.nodes.iter().map(|it| self.report_member(it, members.voters.contains(&it.id))),
        );
        MembersReport { nodes: nodes.await, groups: groups.len() as u32, changed }
    }

    async fn report_member(&self, member: &Member, votes: bool) -> MemberReport {
        let needed = |group: &Partition| {
            let circle = group.circle();
            let needed = group.applied().borrow().saturating_sub(LAG).max(circle.since.1);
            circle.nodes.contains_key(&member.id.0).then_some(needed)
        };
        let needed: Vec<_> = self.0.partitions.values().map(needed).collect();
        let mut report =
            MemberReport { member: member.clone(), votes, copied: 0, leads: 0, trouble: None };
        let Some(status) = self.status_of(member).await else {
            return MemberReport { trouble: Some("it does not answer".to_owned()), ..report };
        };
        for (replica, needed) in status.replicas.iter().zip(needed) {
            report.copied += u32::from(needed.is_some_and(|needed| replica.applied >= needed));
            report.leads += u32::from(replica.state == "leader");
        }
        // As a leader it would take those volumes for down.
        let is_deaf =
            !votes && status.unheard.iter().any(|id| self.0.registry.hears(VolumeId(*id)));
        let trouble = Some(status.trouble).filter(|it| !it.is_empty());
        report.trouble = trouble
            .or_else(|| is_deaf.then(|| "it has not heard from every chunk server yet".to_owned()));
        report
    }

    async fn status_of(&self, member: &Member) -> Option<v1::NodeStatus> {
        if member.id == self.id() {
            return self.status().ok().map(status_to);
        }
        let mut peer = self.0.peers.directory(&member.address).ok()?;
        let answer = tokio::time::timeout(PATIENCE, peer.get_status(v1::GetStatusRequest {})).await;
        Some(answer.ok()?.ok()?.into_inner()).filter(|status| status.id == member.id.0)
    }
}
