//! Divides the slots and the rates of repairs and moves among the metadata nodes that have such work.
//!
//! A *slot* is the right to run one repair or move. Each node counts the busy nodes by itself, from its own replicas
//! and from the last reports of the other replica sets, which hold the remaining partitions of a large cluster.

use crate::node::Node;
use model::Worker;
use parking_lot::Mutex;
use state::read;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::Instant;

/// The cluster has one slot for this many volumes. One rebuild keeps about that many volumes busy.
const VOLUMES_PER_SLOT: usize = 4;

/// The most slots of one node.
const MAX_SLOTS: usize = 256;

/// How long a count is used.
const COUNT_LIFETIME: Duration = Duration::from_secs(1);

/// The last count, and its time.
#[derive(Default)]
pub(crate) struct BusyNodes(Mutex<Option<(Instant, NodeCounts)>>);

#[derive(Clone, Copy)]
struct NodeCounts {
    /// The nodes that lead a partition with queued repairs.
    repairing: usize,
    /// The nodes that lead a partition with chunks. Only a leader knows whether some of those must move.
    moving: usize,
}

impl Node {
    /// This node's share of the rate limit that [`Worker::Repair`] or [`Worker::Moves`] has for each volume. 0 means no
    /// limit.
    pub fn volume_rate(&self, worker: Worker) -> u64 {
        let counts = self.busy_nodes();
        let nodes = if worker == Worker::Repair { counts.repairing } else { counts.moving };
        self.registry.settings().rate(worker).div_ceil(nodes.max(1) as u64)
    }

    /// Adapts the scheduler's slots to the cluster, unless the operator has set their number. Returns the number of
    /// slots.
    pub fn adapt_repair_slots(&self) -> usize {
        let scheduler = &self.repairs.scheduler;
        if self.config.adapts_repairs
            && let Ok(map) = self.registry.logged_map()
        {
            let counts = self.busy_nodes();
            // Repairs run before moves, so the slots are divided among the repairing nodes if there are any.
            let nodes = if counts.repairing > 0 { counts.repairing } else { counts.moving };
            let local = map.volumes.iter().filter(|volume| volume.exists() && !volume.is_remote());
            let slots = local.count().div_ceil(VOLUMES_PER_SLOT * nodes.max(1));
            scheduler.set_slots(slots.min(MAX_SLOTS).max(self.config.repairs_at_once));
        }
        scheduler.slots()
    }

    fn busy_nodes(&self) -> NodeCounts {
        let mut last = self.repairs.busy_nodes.0.lock();
        if let Some((at, counts)) = *last
            && at.elapsed() < COUNT_LIFETIME
        {
            return counts;
        }
        let counted_at = Instant::now();
        let counts = self.count_busy_nodes();
        *last = Some((counted_at, counts));
        counts
    }

    fn count_busy_nodes(&self) -> NodeCounts {
        let mut repairing = BTreeSet::new();
        let mut moving = BTreeSet::new();
        for id in self.data_partition_ids() {
            if let Some(partition) = self.readable(id) {
                let Some(leader) = partition.leader() else { continue };
                let view = partition.local_view();
                if read::status(&*view).is_ok_and(|status| status.repairs > 0) {
                    repairing.insert(leader);
                }
                if read::may_have_blobs(&*view) {
                    moving.insert(leader);
                }
            } else if let Some(group) = self.foreign_group(id) {
                if group.repairs > 0 {
                    repairing.insert(group.leader);
                }
                if group.has_blobs {
                    moving.insert(group.leader);
                }
            }
        }
        NodeCounts { repairing: repairing.len(), moving: moving.len() }
    }
}
