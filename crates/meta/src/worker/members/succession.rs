//! Leadership changes that Raft alone would make late, or never.
//!
//! A follower without recent heartbeats calls its leader. If the call fails immediately, the leader's process is gone
//! or no longer leads, and the follower starts an election without waiting for its timeout. A node that is no longer a
//! voter yields all its groups.
//! A leader that yields, or that has worse links than another voter, hands its groups over.

use crate::{
    consensus::partition::Partition,
    node::{LEASE, Node, links::BROKEN_LINK_PENALTY},
};
use futures::future::join_all;
use openraft::ServerState;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
const LINK_CHECK_INTERVAL: Duration = Duration::from_millis(300);

/// Interval at which a node without peers checks for new ones.
const SOLO_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Followers start elections this far apart, by ascending id. A later candidate wins if an earlier one lacks entries.
const ELECTION_STAGGER: Duration = Duration::from_millis(200);

/// If the call to a leader takes longer than this to fail, the leader may only be slow.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// How long a node stays out of the elections of a group that it yields.
const YIELD_DURATION: Duration = Duration::from_secs(4);

/// How long a leader's links must be worse than another voter's. Reports of one fault arrive up to this far apart.
const POOR_LINK_DELAY: Duration = Duration::from_secs(3);

pub(in crate::worker) async fn run(node: Node) {
    let mut checked_at = Instant::now();
    let mut well_connected_at = Instant::now();
    loop {
        let voters = node.directory().peer_set().voters().len();
        let interval = if voters > 1 { CHECK_INTERVAL } else { SOLO_CHECK_INTERVAL };
        node.pause(interval).await;
        // A longer gap means that this process was suspended. The leader's messages may still wait in its sockets.
        let running_time = checked_at.elapsed().min(interval + PROBE_TIMEOUT);
        checked_at = Instant::now();
        for partition in node.partitions.values() {
            partition.observe_silence(running_time);
        }
        yield_if_not_voter(&node);
        node.update_leadership();
        node.note_peers();
        let silent = node
            .partitions
            .values()
            .filter(|partition| partition.observed_silence() > LEASE && !partition.is_leader());
        join_all(silent.map(|partition| elect_if_leader_is_gone(&node, partition))).await;
        let is_poorly_led = |partition: &Partition| has_better_successor(&node, partition);
        if !node.partitions.values().any(is_poorly_led) {
            well_connected_at = Instant::now();
        }
        let must_move = |partition: &&Partition| {
            partition.is_yielding()
                || well_connected_at.elapsed() >= POOR_LINK_DELAY && is_poorly_led(partition)
        };
        let moving: Vec<_> = node.partitions.values().filter(must_move).collect();
        join_all(moving.into_iter().map(|partition| node.hand_over(partition))).await;
    }
}

/// A loop of its own, because probes take long enough to delay an election.
pub(in crate::worker) async fn watch_for_broken_links(node: Node) {
    loop {
        let is_solo = node.directory().voter_count() <= 1;
        node.pause(if is_solo { SOLO_CHECK_INTERVAL } else { LINK_CHECK_INTERVAL }).await;
        node.hand_over_after_broken_link().await;
    }
}

fn has_better_successor(node: &Node, partition: &Partition) -> bool {
    if !partition.is_leader() {
        return false;
    }
    let penalty = node.link_penalty(node.id().0);
    let is_better = |other| node.link_penalty(other) + BROKEN_LINK_PENALTY <= penalty;
    penalty > 0 && node.successor(partition).is_some_and(is_better)
}

/// Yields the partitions in which this node is no longer a voter. Openraft would let it continue to lead as a learner,
/// and it would never learn of its removal from the other groups.
fn yield_if_not_voter(node: &Node) {
    let has_no_vote = |partition: &&Partition| {
        partition
            .settled_peer_set()
            .is_some_and(|peer_set| !peer_set.voters().contains(&node.id().0))
    };
    for partition in
        node.partitions.values().filter(|partition| partition.is_leader()).filter(has_no_vote)
    {
        partition.yield_for(YIELD_DURATION);
    }
}

async fn elect_if_leader_is_gone(node: &Node, partition: &Partition) {
    let Some(leader) = overdue_leader(node, partition) else { return };
    let is_removed = !partition.peer_set().nodes.contains_key(&leader);
    let is_gone = is_removed
        || matches!(timeout(PROBE_TIMEOUT, node.read_index_of_leader(partition)).await, Ok(Err(_)));
    if is_gone && overdue_leader(node, partition) == Some(leader) {
        // This fails only if the replica has stopped.
        let _ = partition.raft().trigger().elect(true).await;
    }
}

/// Returns the silent leader, if this replica may lead and it is its turn to start an election.
fn overdue_leader(node: &Node, partition: &Partition) -> Option<u64> {
    let metrics = partition.metrics();
    let leader = metrics.current_leader.filter(|_| metrics.state == ServerState::Follower)?;
    let turn = partition
        .peer_set()
        .voters()
        .into_iter()
        .filter(|id| *id != leader)
        .position(|id| partition.is_on_node(id))?;
    let may_lead =
        node.admission.is_admitted() && !partition.is_yielding() && partition.may_campaign();
    (may_lead
        && partition.leader_silence() > LEASE + CHECK_INTERVAL + ELECTION_STAGGER * turn as u32)
        .then_some(leader)
}
