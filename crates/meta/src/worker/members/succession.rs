//! Changes of the lead that consensus alone would make late, or never.
//!
//! A follower that hears nothing asks its leader. If that is refused at once, the leader's process is gone or
//! leads no more, and the follower does not wait for its election time-out. A node that leads far more than its
//! share of the groups gives one up now and then, and one that has lost its vote gives up all.

use crate::{
    node::{LEASE, Node},
    partition::Partition,
};
use futures::future::join_all;
use openraft::ServerState;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// A node without peers looks so often whether it has got some.
const LOOK_ALONE: Duration = Duration::from_secs(2);

/// Followers stand one after the other, by rising id: the later one wins if the earlier lacks entries.
const TURN: Duration = Duration::from_millis(200);

/// A leader that takes longer to refuse may only be slow.
const REFUSAL: Duration = Duration::from_millis(500);

/// How long a node leads too much before it gives up the first group, and then each further one.
const PATIENCE: (Duration, Duration) = (Duration::from_secs(600), Duration::from_secs(60));

/// How long it leaves that group to the others.
const YIELD: Duration = Duration::from_secs(4);

pub(in crate::worker) async fn run(node: Node) {
    let mut gives_up_at = Instant::now() + PATIENCE.0;
    loop {
        let voters = node.directory().circle().voters().len();
        sleep(if voters > 1 { LOOK_EVERY } else { LOOK_ALONE }).await;
        give_up_without_vote(&node);
        node.lead_or_stand_aside();
        node.note_peers();
        let silent = node.0.partitions.values().filter(|it| it.silence() > LEASE && !it.leads());
        join_all(silent.map(|partition| succeed(&node, partition))).await;
        match too_many(&node, voters) {
            None => gives_up_at = Instant::now() + PATIENCE.0,
            Some(partition) if Instant::now() >= gives_up_at => {
                tracing::info!(partition = %partition.id(), "this node leads too many groups, and gives one up");
                partition.yield_for(YIELD);
                gives_up_at = Instant::now() + PATIENCE.1;
            }
            Some(_) => {}
        }
    }
}

/// The library lets a learner lead on. It would not hear of its removal from the other groups.
fn give_up_without_vote(node: &Node) {
    let has_no_vote = |it: &&Partition| {
        it.settled_circle().is_some_and(|circle| !circle.voters().contains(&node.id().0))
    };
    for partition in node.0.partitions.values().filter(|it| it.leads()).filter(has_no_vote) {
        partition.yield_for(YIELD);
    }
}

async fn succeed(node: &Node, partition: &Partition) {
    let Some(leader) = overdue_leader(node, partition) else { return };
    let is_removed = !partition.circle().nodes.contains_key(&leader);
    let is_gone = is_removed
        || matches!(timeout(REFUSAL, node.read_index_of_leader(partition)).await, Ok(Err(_)));
    if is_gone && overdue_leader(node, partition) == Some(leader) {
        // It fails only if the replica has stopped, which ends the node.
        let _ = partition.raft().trigger().elect().await;
    }
}

/// The leader, if this replica may lead and it is its turn to stand.
fn overdue_leader(node: &Node, partition: &Partition) -> Option<u64> {
    let metrics = partition.metrics();
    let leader = metrics.current_leader.filter(|_| metrics.state == ServerState::Follower)?;
    let turn = partition
        .circle()
        .voters()
        .into_iter()
        .filter(|id| *id != leader)
        .position(|id| partition.is_on(id))?;
    let may_lead = node.0.standing.admitted() && !partition.stands_aside();
    (may_lead && partition.silence() > LEASE + LOOK_EVERY + TURN * turn as u32).then_some(leader)
}

/// A group to give up, if this node leads more than twice its share.
fn too_many(node: &Node, voters: usize) -> Option<&Partition> {
    let led = || node.0.partitions.values().filter(|it| it.leads());
    if led().count() <= 2 * node.0.partitions.len().div_ceil(voters.max(1)) {
        return None;
    }
    led().next_back()
}
