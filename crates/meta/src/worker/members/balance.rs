//! Spreads the leadership of the data partitions over the voters.
//!
//! A node that leads more than its share plus one hands partitions over, idle ones first. The directory stays, because
//! its leader keeps the cluster's time and decides which volumes are down.
//!
//! A partition goes only to a voter that has been healthy for a while. A node's *penalty* rates its bad links and its
//! slow log, and is 0 for a node without faults. The *successors* are the voters that could lead instead of this node.

use crate::{
    consensus::partition::Partition,
    node::{Node, reports::links::FAULT_PENALTY},
};
use model::PartitionId;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which a node without peers checks for new ones.
const SOLO_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// How long a node must have been healthy before it gets a partition. Longer than a flapping link stays up.
const MIN_HEALTHY_TIME: Duration = Duration::from_secs(30);

/// Until a cluster has been balanced once, a partition with fewer log entries than this counts as new. New partitions
/// are handed over sooner, so that a new cluster balances quickly.
const NEW_LOG_ENTRIES: u64 = 32;

/// Replaces [`MIN_HEALTHY_TIME`] for a new partition. A node that was never seen unhealthy gets a new partition at
/// once.
const MIN_HEALTHY_TIME_FOR_NEW: Duration = Duration::from_secs(3);

pub(in crate::worker) async fn run(node: Node) {
    let mut balancer = Balancer::new(&node);
    let mut was_balanced = false;
    loop {
        let is_solo = node.directory().voter_count() <= 1;
        sleep(if is_solo { SOLO_CHECK_INTERVAL } else { CHECK_INTERVAL }).await;
        if has_excess(&node) {
            balancer.hand_over_excess(&node, was_balanced).await;
            balancer.applied = applied_indexes(&node);
        } else {
            balancer = Balancer::new(&node);
            was_balanced = was_balanced || node.ready().is_ok();
        }
    }
}

struct Balancer {
    /// When this node began to lead too many partitions. It has observed the other voters' health only since then.
    observing_since: Instant,
    /// When each other voter was last silent, had a faulty link or a slow log, or declined to lead.
    unhealthy_at: BTreeMap<u64, Instant>,
    /// The applied index of each partition at the last check.
    applied: BTreeMap<PartitionId, u64>,
}

impl Balancer {
    fn new(node: &Node) -> Self {
        Self {
            observing_since: Instant::now(),
            unhealthy_at: BTreeMap::new(),
            applied: applied_indexes(node),
        }
    }

    /// Notes which voters are unhealthy now, and hands partitions over to the others while that improves the balance.
    async fn hand_over_excess(&mut self, node: &Node, was_balanced: bool) {
        let Ok(layout) = node.registry.layout() else { return };
        let applied = applied_indexes(node);
        // A new leader would start the copy of a moving partition again.
        let may_hand_over = |partition: &&Partition| {
            partition.is_leader()
                && applied.contains_key(&partition.id())
                && layout.assignment(partition.id()).moving.is_none()
        };
        let mut led: Vec<_> = node.data_partitions().filter(may_hand_over).collect();
        let entries_since_last_check = |id: PartitionId| {
            applied[&id].saturating_sub(self.applied.get(&id).copied().unwrap_or(0))
        };
        led.sort_by_key(|partition| entries_since_last_check(partition.id()));
        let Some(idlest) = led.first() else { return };
        // The voters' health is judged by one partition, the idlest.
        let successors = node.successors(idlest);
        for id in idlest.peer_set().voters() {
            if !successors.contains(&id) || node.penalty(id).total() >= FAULT_PENALTY {
                self.unhealthy_at.insert(id, Instant::now());
            }
        }
        for partition in led {
            let is_new = !was_balanced && applied[&partition.id()] < NEW_LOG_ENTRIES;
            let Some(target) = self.target(node, partition, is_new) else { continue };
            if node.is_fit_to_lead(target).await {
                node.hand_over_to(partition, target).await;
            } else {
                self.unhealthy_at.insert(target, Instant::now());
            }
        }
    }

    /// The healthy node that leads the fewest groups, if a handover to it would improve the balance.
    fn target(&self, node: &Node, partition: &Partition, is_new: bool) -> Option<u64> {
        if !has_excess(node) {
            return None;
        }
        let min_healthy_time = if is_new { MIN_HEALTHY_TIME_FOR_NEW } else { MIN_HEALTHY_TIME };
        let is_healthy = |id: &u64| match self.unhealthy_at.get(id) {
            Some(at) => at.elapsed() >= min_healthy_time,
            None => is_new || self.observing_since.elapsed() >= MIN_HEALTHY_TIME,
        };
        let candidates = node.successors(partition).into_iter().filter(is_healthy);
        let candidates = candidates.filter(|id| node.penalty(*id).total() == 0);
        let target = candidates.min_by_key(|id| groups_led_by(node, *id))?;
        let improves_balance = groups_led_by(node, target) + 1 < groups_led_by(node, node.id().0);
        improves_balance.then_some(target)
    }
}

fn has_excess(node: &Node) -> bool {
    groups_led_by(node, node.id().0) > fair_share(node) + 1
}

/// The groups in which this node's set votes, divided among the set's voters.
fn fair_share(node: &Node) -> usize {
    if !node.has_sets() {
        return node.partitions.len().div_ceil(node.directory().voter_count().max(1));
    }
    let layout = node.registry.layout().unwrap_or_default();
    let voters = layout.sets.get(&node.set).map_or(0, |set| set.members.voters.len());
    node.partitions
        .values()
        .filter(|partition| partition.is_serving())
        .count()
        .div_ceil(voters.max(1))
}

fn groups_led_by(node: &Node, id: u64) -> usize {
    node.partitions.values().filter(|partition| partition.leader() == Some(id)).count()
}

fn applied_indexes(node: &Node) -> BTreeMap<PartitionId, u64> {
    node.data_partitions().map(|p| (p.id(), *p.watch_applied().borrow())).collect()
}
