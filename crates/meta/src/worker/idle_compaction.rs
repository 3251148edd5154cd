//! Reclaims the space that inline data used in the log and the state store.
//!
//! Under load, regular snapshots bound the log. When the load ends, the log since the older snapshot would remain, full
//! of data that is packed by now. So a partition that becomes idle takes a snapshot, keeps two verified copies of it,
//! and purges its whole log.

use super::maintenance::{purge_log, take_snapshot};
use crate::{consensus::partition::Partition, node::Node};
use openraft::async_runtime::WatchReceiver;
use std::{collections::BTreeMap, io, time::Duration};

/// A partition is idle if it has applied nothing between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Above this many inline bytes, a pack is due within seconds, so the snapshot waits for it.
const MAX_UNPACKED_WHEN_IDLE: u64 = 1 << 20;

/// How long to wait for a snapshot before moving on to the other partitions.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(300);

/// The state of a partition at earlier checks.
#[derive(Default)]
struct IdleTracker {
    /// The applied index at the last check.
    applied: u64,
    /// The applied index at the last attempt to reclaim space.
    last_attempt: u64,
    /// Whether any check found small objects. They may all be deleted by now.
    had_small_objects: bool,
}

impl IdleTracker {
    /// Checks again, and returns whether the partition has become idle after storing small objects.
    fn is_idle(&mut self, partition: &Partition) -> bool {
        let Ok(status) = state::read::status(&*partition.local_view()) else { return false };
        self.had_small_objects |= status.small.packs > 0 || status.small.unpacked > 0;
        let before = std::mem::replace(&mut self.applied, *partition.watch_applied().borrow());
        let is_idle =
            before == self.applied && status.small.unpacked_bytes < MAX_UNPACKED_WHEN_IDLE;
        is_idle && self.had_small_objects && self.last_attempt != self.applied
    }
}

pub async fn run(node: Node) {
    let mut trackers = BTreeMap::<_, IdleTracker>::new();
    let mut is_log_long = false;
    loop {
        node.pause(CHECK_INTERVAL).await;
        let partitions = || node.partitions.values();
        // Partitions share log segments, so once the shared log is long, every partition with enough entries purges
        // its own. The two divisors give hysteresis.
        let total_log_bytes: u64 = partitions().map(|partition| log_bytes(&node, partition)).sum();
        is_log_long =
            total_log_bytes > node.config.snapshot_log_bytes / if is_log_long { 16 } else { 2 };
        for partition in partitions() {
            let id = partition.id();
            let tracker = trackers.entry(id).or_default();
            if !(tracker.is_idle(partition) && is_log_long && is_worth_compacting(&node, partition))
            {
                continue;
            }
            tracker.last_attempt = tracker.applied;
            if let Err(error) = reclaim_space(&node, partition).await {
                tracing::warn!(partition = %id, %error, "cannot purge the log of an idle partition");
            }
        }
    }
}

fn log_bytes(node: &Node, partition: &Partition) -> u64 {
    node.wal.bytes_after(partition.id().0, 0)
}

/// Whether the log is large compared with the state that must be rewritten.
fn is_worth_compacting(node: &Node, partition: &Partition) -> bool {
    let (state, snapshot_threshold) = (partition.store().size(), node.config.snapshot_log_bytes);
    log_bytes(node, partition)
        > snapshot_threshold.clamp(state, 2 * state).max(snapshot_threshold / 64)
}

/// Compacts the state store, and purges the log up to a new snapshot, of which two copies are kept.
pub(crate) async fn reclaim_space(node: &Node, partition: &Partition) -> io::Result<()> {
    let snapshots = partition.snapshots().clone();
    let (disk, store) = (&*node.seams.disk, partition.store().clone());
    // New tables, the snapshot and its copy exist beside the old ones for a moment.
    let needed = node.config.reserve_bytes.saturating_add(4 * store.size());
    if node.space.measure().await.map_err(io::Error::other)?.usable < needed {
        return Ok(());
    }
    let applied = partition.metrics().last_applied;
    disk::offload(disk, move || store.compact()).await.map_err(io::Error::other)?;
    let snapshot_taken = async {
        // Openraft ignores the request while it is writing an older snapshot.
        while let before = partition.metrics().snapshot
            && before < applied
            && take_snapshot(node, partition).await
        {
            partition.raft().metrics().wait_until(|now| now.snapshot > before).await.ok()?;
        }
        Some(partition.metrics().snapshot)
    };
    // A partition that is busy again is left to regular maintenance.
    if tokio::time::timeout(SNAPSHOT_DEADLINE, snapshot_taken).await? == Some(applied) {
        disk::offload(disk, move || snapshots.copy_newest()).await?;
        purge_log(node, partition).await;
    }
    Ok(())
}
