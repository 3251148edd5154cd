//! Passing leadership to another node, which takes a round trip or two instead of an election timeout.

use super::Node;
use crate::consensus::partition::Partition;
use futures::future::join_all;
use model::level;
use openraft::{Instant, async_runtime::WatchReceiver};
use std::time::Duration;
use tokio::time::timeout;

/// A successor must have responded to the leader within this time.
const MAX_SILENCE: Duration = Duration::from_secs(1);

/// How long a handover may take. After that, openraft starts an election.
const HANDOVER_TIMEOUT: Duration = Duration::from_millis(1500);

/// A node that has failed to take over is not asked again for this long, because each failure costs an election.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Longer than any shutdown.
const UNTIL_EXIT: Duration = Duration::from_secs(24 * 3600);

/// With fewer voters, no majority is left when this node stops.
const MIN_VOTERS: usize = 3;

impl Node {
    /// Hands over every partition that this node leads, and leads none from now on. Call it before a planned stop.
    #[boxed::boxed]
    pub async fn resign(&self) {
        self.failed_handovers.lock().clear();
        let resign = async |partition: &Partition| {
            if partition.voter_count() >= MIN_VOTERS
                && partition.feature_level() >= level::HANDOVERS
            {
                partition.yield_for(UNTIL_EXIT);
                self.hand_over(partition).await;
            }
        };
        join_all(self.partitions.values().map(resign).collect::<Vec<_>>()).await;
    }

    /// Passes a partition that this node leads to its [successor](Self::successor), and waits until that leads.
    pub(crate) async fn hand_over(&self, partition: &Partition) {
        let Some(successor) = self.successor(partition) else { return };
        tracing::info!(partition = %partition.id(), successor, "handing over the leadership of a partition");
        let raft = partition.raft();
        let handover = async {
            raft.trigger().transfer_leader(successor).await.ok()?;
            let has_moved = |leader: Option<u64>| leader.is_some_and(|leader| leader != self.id.0);
            raft.metrics().wait_until(|metrics| has_moved(metrics.current_leader)).await.ok()
        };
        if timeout(HANDOVER_TIMEOUT, handover).await.is_err()
            && !self.admission.hang_detector().is_hung()
        {
            self.failed_handovers.lock().insert(successor, tokio::time::Instant::now());
        }
    }

    /// The voter that should lead instead of this node: the one with the best links, and then with the longest log.
    /// `None` if this node does not lead, or if nodes of older releases may be members.
    pub(crate) fn successor(&self, partition: &Partition) -> Option<u64> {
        if partition.feature_level() < level::HANDOVERS {
            return None;
        }
        let metrics = partition.metrics();
        let matched = metrics.replication?;
        let responses = metrics.heartbeat?;
        let responds = |id: &u64| {
            responses.get(id).is_some_and(|at| at.is_some_and(|at| at.elapsed() < MAX_SILENCE))
        };
        let others = metrics.membership_config.voter_ids().filter(|id| *id != self.id.0);
        let failed = self.failed_handovers.lock().clone();
        others
            .filter(|id| failed.get(id).is_none_or(|at| at.elapsed() >= RETRY_DELAY))
            .filter(responds)
            .min_by_key(|id| (self.link_penalty(*id), std::cmp::Reverse(matched.get(id).copied())))
    }

    /// How poorly other daemons reach a node.
    pub(crate) fn link_penalty(&self, id: u64) -> usize {
        if self.links.is_empty() {
            return 0;
        }
        self.peer_set().nodes.get(&id).map_or(0, |address| self.links.penalty(address))
    }
}
