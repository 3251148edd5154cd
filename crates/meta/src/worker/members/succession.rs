//! Leadership changes that Raft alone would make late, or never.
//!
//! - A follower without recent heartbeats calls its leader. If the call fails immediately, the leader's process is gone
//!   or no longer leads, and the follower starts an election without waiting for its timeout.
//! - A leader that is no longer a voter *yields*: it hands the group over, and stays out of its elections.
//! - A leader hands its groups over if another voter has a much lower *penalty*, which rates bad links and a slow log.

use crate::{
    consensus::partition::{LEASE, Partition},
    node::{
        Node,
        reports::links::{FAULT_PENALTY, Penalty},
    },
};
use futures::future::join_all;
use model::PartitionId;
use openraft::ServerState;
use std::{collections::BTreeMap, time::Duration};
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

/// How long a leader's penalty must be higher than another voter's. Reports of one fault arrive up to this far apart.
const PENALTY_DELAY: Duration = Duration::from_secs(3);

/// For this long after a node was slow, it does not take over from a slow leader. If the work of leading is what makes
/// nodes slow, leadership would otherwise pass from node to node forever.
const SLOWNESS_MEMORY: Duration = Duration::from_secs(5 * 60);

pub(in crate::worker) async fn run(node: Node) {
    let mut checked_at = Instant::now();
    let mut last_without_better_successor = Instant::now();
    let mut slow_nodes = SlowNodes::default();
    let mut leaders = BTreeMap::new();
    loop {
        let voters = node.directory().peer_set().voters().len();
        let interval = if voters > 1 { CHECK_INTERVAL } else { SOLO_CHECK_INTERVAL };
        node.pause(interval).await;
        // Count a leader's silence only for the time that this process ran. A longer gap means that it was suspended,
        // and the leader's messages may still wait in its sockets.
        let running_time = checked_at.elapsed().min(interval + PROBE_TIMEOUT);
        checked_at = Instant::now();
        for partition in node.partitions.values() {
            partition.observe_silence(running_time);
        }
        yield_if_not_voter(&node);
        node.update_leadership();
        node.note_peers();
        count_leader_changes(&node, &mut leaders);
        let with_silent_leader = node
            .partitions
            .values()
            .filter(|partition| partition.observed_silence() > LEASE && !partition.is_leader());
        join_all(with_silent_leader.map(|partition| elect_if_leader_is_gone(&node, partition)))
            .await;
        for id in node.directory().peer_set().nodes.into_keys() {
            slow_nodes.observe(id, node.penalty(id));
        }
        // Hand over at once when yielding. Otherwise a better successor must have existed for `PENALTY_DELAY`.
        let find_better = |partition: &Partition| better_successor(&node, partition, &slow_nodes);
        if node.partitions.values().all(|partition| find_better(partition).is_none()) {
            last_without_better_successor = Instant::now();
        }
        let mut handovers = Vec::new();
        for partition in node.partitions.values() {
            let successor = if partition.is_yielding() {
                node.successor(partition)
            } else if last_without_better_successor.elapsed() >= PENALTY_DELAY {
                find_better(partition)
            } else {
                None
            };
            handovers.extend(successor.map(|id| node.hand_over_to(partition, id)));
        }
        join_all(handovers).await;
    }
}

/// Updates the metric of leader changes. `leaders` has the last known leader of each partition.
fn count_leader_changes(node: &Node, leaders: &mut BTreeMap<PartitionId, u64>) {
    let mut changes = 0;
    for partition in node.partitions.values() {
        let Some(leader) = partition.leader() else { continue };
        let previous = leaders.insert(partition.id(), leader);
        changes += u64::from(previous.is_some_and(|previous| previous != leader));
    }
    metrics::counter!("cairn_leader_changes_total").increment(changes);
}

/// Hands groups over after a link has broken. This is a separate loop, because its probes could delay an election.
pub(in crate::worker) async fn watch_for_broken_links(node: Node) {
    loop {
        let is_solo = node.directory().voter_count() <= 1;
        node.pause(if is_solo { SOLO_CHECK_INTERVAL } else { LINK_CHECK_INTERVAL }).await;
        node.hand_over_after_broken_link().await;
    }
}

/// A voter that should take over a partition, if this node leads it and has a fault. `FAULT_PENALTY` is the penalty of
/// one fault.
fn better_successor(node: &Node, partition: &Partition, slow_nodes: &SlowNodes) -> Option<u64> {
    if !partition.is_leader() {
        return None;
    }
    let own = node.penalty(node.id().0);
    if own.total() < FAULT_PENALTY {
        return None;
    }
    node.successors(partition)
        .into_iter()
        .find(|id| !node.lacks_space(*id) && slow_nodes.is_better(*id, node.penalty(*id), own))
}

/// When each node was last slow.
#[derive(Default)]
struct SlowNodes(BTreeMap<u64, Instant>);

impl SlowNodes {
    fn observe(&mut self, id: u64, penalty: Penalty) {
        if penalty.for_slowness >= FAULT_PENALTY {
            self.0.insert(id, Instant::now());
        }
    }

    /// Whether a node with this penalty should take over from a leader. It must be better by a whole fault. A node that
    /// was recently slow must also have fewer broken links than the leader.
    fn is_better(&self, id: u64, penalty: Penalty, of_leader: Penalty) -> bool {
        let was_slow = self.0.get(&id).is_some_and(|at| at.elapsed() < SLOWNESS_MEMORY);
        let reaches_more = penalty.for_broken_links < of_leader.for_broken_links;
        penalty.total() + FAULT_PENALTY <= of_leader.total() && (reaches_more || !was_slow)
    }
}

/// Yields the partitions in which this node is no longer a voter. Openraft would let it continue to lead as a learner,
/// and it would never learn of its removal from the other groups.
fn yield_if_not_voter(node: &Node) {
    let has_no_vote = |partition: &Partition| {
        partition
            .settled_peer_set()
            .is_some_and(|peer_set| !peer_set.voters().contains(&node.id().0))
    };
    for partition in node.partitions.values() {
        if partition.is_leader() && has_no_vote(partition) {
            partition.yield_for(YIELD_DURATION);
        }
    }
}

async fn elect_if_leader_is_gone(node: &Node, partition: &Partition) {
    let Some(leader) = overdue_leader(node, partition) else { return };
    let is_removed = !partition.peer_set().nodes.contains_key(&leader);
    let is_gone = is_removed || refuses_at_once(node, partition).await;
    if is_gone && overdue_leader(node, partition) == Some(leader) {
        // This fails only if the replica has stopped.
        let _ = partition.raft().trigger().elect(true).await;
    }
}

async fn refuses_at_once(node: &Node, partition: &Partition) -> bool {
    let started = Instant::now();
    let outcome = timeout(PROBE_TIMEOUT, node.read_index_of_leader(partition)).await;
    // A starved process can find a late failure before it notices the timeout.
    matches!(outcome, Ok(Err(_))) && started.elapsed() <= PROBE_TIMEOUT
}

/// Returns the silent leader, if this replica may lead and it is its turn to start an election.
fn overdue_leader(node: &Node, partition: &Partition) -> Option<u64> {
    let metrics = partition.metrics();
    if metrics.state != ServerState::Follower {
        return None;
    }
    let leader = metrics.current_leader?;
    let mut followers = partition.peer_set().voters().into_iter().filter(|id| *id != leader);
    let turn = followers.position(|id| partition.is_on_node(id))?;
    let tolerated_silence = LEASE + CHECK_INTERVAL + ELECTION_STAGGER * turn as u32;
    let may_lead =
        node.admission.is_admitted() && !partition.is_yielding() && partition.may_campaign();
    (may_lead && partition.leader_silence() > tolerated_silence).then_some(leader)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn leadership_does_not_circle_if_every_leader_becomes_slow() {
        let well = Penalty::default();
        let slow = Penalty { for_slowness: FAULT_PENALTY, ..well };
        let mut nodes = SlowNodes::default();
        let successors = [1, 2, 3].map(|leader| {
            nodes.observe(leader, slow);
            (1..=3).find(|id| nodes.is_better(*id, well, slow))
        });
        assert_eq!(successors, [Some(2), Some(3), None]);
        assert!(nodes.is_better(1, well, Penalty { for_broken_links: FAULT_PENALTY, ..well }));
        tokio::time::advance(SLOWNESS_MEMORY).await;
        assert!(nodes.is_better(1, well, slow));
    }
}
