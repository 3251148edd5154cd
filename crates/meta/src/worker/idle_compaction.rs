//! Reclaims the space that deleted records and inline data used in the state stores, the snapshots and the log.
//!
//! Each store is offered a sweep of its tombstones. Snapshots follow the log's growth, and deleting a bucket writes
//! almost no log. So the snapshots are also renewed once they are much larger than the state.
//!
//! Under load, regular snapshots bound the log. When the load ends, the log since the older snapshot would remain, full
//! of data that is packed by now. So a partition that becomes idle takes a snapshot, keeps two verified copies of it,
//! and purges its whole log.

use super::maintenance::{purge_log, space_for_snapshot, take_snapshot};
use crate::{consensus::partition::Partition, node::Node, storage::free_space::MIN_FREE_BYTES};
use openraft::async_runtime::WatchReceiver;
use std::{collections::BTreeMap, io, time::Duration};

/// A partition is idle if it has applied nothing between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// An idle node normally checks less often. After the stores' size has changed by a megabyte, this many checks keep to
/// [`CHECK_INTERVAL`]: a store rests between two sweeps, so the last sweep of a deletion may come late.
const CHECKS_AFTER_RESIZING: u32 = 30;

/// Above this many inline bytes, a pack is due within seconds, so the snapshot waits for it.
const MAX_UNPACKED_WHEN_IDLE: u64 = 1 << 20;

/// How long to wait for a snapshot before moving on to the other partitions.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(300);

/// Sweeps leave this much of the disk free. They may use the reserve, because they are how deletes free space.
const MIN_FREE_BYTES_FOR_SWEEPS: u64 = 2 * MIN_FREE_BYTES;

/// The two snapshots are renewed if together they exceed this multiple of the state, by [`MIN_RENEWAL_GAIN_BYTES`].
const OVERSIZED_SNAPSHOTS_FACTOR: u64 = 3;

const MIN_RENEWAL_GAIN_BYTES: u64 = 16 << 20;

/// Notices when a partition's state has shrunk, by comparing its size with those at earlier checks.
struct ShrinkTracker {
    last_bytes: u64,
    /// The largest size since the snapshots were last measured. It is `u64::MAX` after a start, so that the state
    /// counts as shrunk and the snapshots are measured once.
    peak_bytes: u64,
}

impl Default for ShrinkTracker {
    fn default() -> Self {
        Self { last_bytes: 0, peak_bytes: u64::MAX }
    }
}

impl ShrinkTracker {
    /// Checks again, and returns whether the state has lost an eighth of its size, and is not shrinking any further.
    fn has_shrunk(&mut self, bytes: u64) -> bool {
        self.peak_bytes = self.peak_bytes.max(bytes);
        let before = std::mem::replace(&mut self.last_bytes, bytes);
        let is_still_shrinking = bytes < before;
        !is_still_shrinking && bytes < self.peak_bytes - self.peak_bytes / 8
    }

    /// The bytes that the state is known to have lost since its peak.
    fn lost_bytes(&self) -> u64 {
        if self.peak_bytes == u64::MAX { 0 } else { self.peak_bytes - self.last_bytes }
    }
}

/// The state of a partition at earlier checks.
#[derive(Default)]
struct IdleTracker {
    /// The applied index at the last check.
    applied: u64,
    /// The applied index at the last attempt to reclaim space.
    last_attempt: u64,
    /// Whether the log may be mostly garbage: a check found small objects, or a state that had shrunk by much.
    has_stale_log: bool,
}

impl IdleTracker {
    /// Checks again, and returns whether the partition has become idle with a stale log.
    fn is_idle(&mut self, partition: &Partition) -> bool {
        let Ok(status) = state::read::status(&*partition.local_view()) else { return false };
        // The log holds the data of small objects, which is garbage once they are packed.
        self.has_stale_log |= status.small.packs > 0 || status.small.unpacked > 0;
        let before = std::mem::replace(&mut self.applied, *partition.watch_applied().borrow());
        let is_idle =
            before == self.applied && status.small.unpacked_bytes < MAX_UNPACKED_WHEN_IDLE;
        is_idle && self.has_stale_log && self.last_attempt != self.applied
    }
}

/// The time between the checks of one loop.
#[derive(Default)]
struct CheckPace {
    state_megabytes: u64,
    quick_checks: u32,
}

impl CheckPace {
    async fn wait(&mut self, node: &Node) {
        if self.quick_checks > 0 {
            self.quick_checks -= 1;
            tokio::time::sleep(CHECK_INTERVAL).await;
        } else {
            node.pause(CHECK_INTERVAL).await;
        }
        let megabytes = node.partitions.values().map(|p| p.store().size() >> 20).sum::<u64>();
        if std::mem::replace(&mut self.state_megabytes, megabytes) != megabytes {
            self.quick_checks = CHECKS_AFTER_RESIZING;
        }
    }
}

/// Checks all partitions in turn. Renews the snapshots of those that have shrunk, and purges the log of those that have
/// become idle.
pub async fn run(node: Node) {
    let mut trackers = BTreeMap::<_, (IdleTracker, ShrinkTracker)>::new();
    let mut is_log_long = false;
    let mut pace = CheckPace::default();
    loop {
        pace.wait(&node).await;
        let partitions = || node.partitions.values();
        // Partitions share log segments, so once the shared log is long, every partition with enough entries purges its
        // own. The log becomes long above half of `snapshot_log_bytes`, and stays long down to a sixteenth.
        let total_log_bytes: u64 = partitions().map(|partition| log_bytes(&node, partition)).sum();
        let limit_divisor = if is_log_long { 16 } else { 2 };
        is_log_long = total_log_bytes > node.config.snapshot_log_bytes / limit_divisor;
        for partition in partitions() {
            let id = partition.id();
            let (tracker, sizes) = trackers.entry(id).or_default();
            if sizes.has_shrunk(partition.store().size()) {
                tracker.has_stale_log |= sizes.lost_bytes() > MIN_RENEWAL_GAIN_BYTES;
                let renewed = renew_oversized_snapshots(&node, partition).await;
                let is_postponed = matches!(renewed, Ok(false));
                // Forget the peak, so that only further shrinking leads to another renewal.
                if !is_postponed {
                    sizes.peak_bytes = sizes.last_bytes;
                }
                if let Err(error) = renewed
                    && !partition.is_closed()
                {
                    tracing::warn!(partition = %id, %error, "cannot renew the snapshots of a partition that has shrunk");
                }
            }
            let is_due =
                tracker.is_idle(partition) && is_log_long && is_worth_compacting(&node, partition);
            if !is_due {
                continue;
            }
            tracker.last_attempt = tracker.applied;
            if let Err(error) = reclaim_space(&node, partition).await {
                tracing::warn!(partition = %id, %error, "cannot purge the log of an idle partition");
            }
        }
    }
}

/// Tells the stores how much space their sweeps may fill. This is a separate loop, because a wait for a snapshot would
/// leave the sweeps with an outdated figure.
pub async fn offer_sweeps(node: Node) {
    let mut pace = CheckPace::default();
    loop {
        pace.wait(&node).await;
        let usable = node.space.measure().await.map_or(0, |space| space.usable);
        let spare_bytes = usable.saturating_sub(MIN_FREE_BYTES_FOR_SWEEPS);
        let stores: Vec<_> =
            node.partitions.values().map(|p| (p.id(), p.store().clone())).collect();
        let offer_all = move || {
            for (id, store) in stores {
                if let Err(error) = store.sweep(spare_bytes) {
                    tracing::error!(partition = %id, %error, "cannot remove deleted records from a state store");
                }
            }
        };
        disk::offload(&*node.seams.disk, offer_all).await;
    }
}

/// Replaces both snapshots if they are much larger than the state. Returns false if that has to wait.
async fn renew_oversized_snapshots(node: &Node, partition: &Partition) -> io::Result<bool> {
    let metrics = partition.metrics();
    // Openraft takes no second snapshot at one index.
    if metrics.snapshot >= metrics.last_applied {
        return Ok(false);
    }
    let limit = OVERSIZED_SNAPSHOTS_FACTOR * partition.store().size() + MIN_RENEWAL_GAIN_BYTES;
    // One round replaces both snapshots of an idle partition, but only one snapshot of a busy partition.
    for _ in 0..2 {
        let snapshots = partition.snapshots().clone();
        if disk::offload(&*node.seams.disk, move || snapshots.retained_bytes()).await? <= limit {
            break;
        }
        // The reserve may be used, because the files that are replaced are larger than the new ones.
        if !has_room(node, partition, MIN_FREE_BYTES_FOR_SWEEPS).await? {
            return Ok(false);
        }
        replace_snapshots(node, partition).await?;
    }
    Ok(true)
}

/// Whether new tables, a snapshot and its copy fit beside the old ones, and leave `free_bytes`.
async fn has_room(node: &Node, partition: &Partition, free_bytes: u64) -> io::Result<bool> {
    let needed = free_bytes.saturating_add(4 * partition.store().size());
    let needed = needed.max(space_for_snapshot(node, partition));
    Ok(node.space.measure().await.map_err(io::Error::other)?.usable >= needed)
}

fn log_bytes(node: &Node, partition: &Partition) -> u64 {
    node.wal.bytes_after(partition.id().0, 0)
}

/// Whether the log is large compared with the state that must be rewritten. The log must exceed the threshold for
/// snapshots, clamped to between once and twice the state's size. A tiny log is never worth it.
fn is_worth_compacting(node: &Node, partition: &Partition) -> bool {
    let state_bytes = partition.store().size();
    let snapshot_threshold = node.config.snapshot_log_bytes;
    let min_log_bytes =
        snapshot_threshold.clamp(state_bytes, 2 * state_bytes).max(snapshot_threshold / 64);
    log_bytes(node, partition) > min_log_bytes
}

/// Compacts the state store, and purges the log up to a new snapshot, of which two copies are kept.
pub(crate) async fn reclaim_space(node: &Node, partition: &Partition) -> io::Result<()> {
    if !has_room(node, partition, node.config.reserve_bytes).await? {
        return Ok(());
    }
    let store = partition.store().clone();
    disk::offload(&*node.seams.disk, move || store.compact()).await.map_err(io::Error::other)?;
    replace_snapshots(node, partition).await
}

/// Takes a snapshot. If the partition stays idle meanwhile, also replaces the older one by a copy, and purges the log.
async fn replace_snapshots(node: &Node, partition: &Partition) -> io::Result<()> {
    let snapshots = partition.snapshots().clone();
    let applied = partition.metrics().last_applied;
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
    let newest_snapshot = tokio::time::timeout(SNAPSHOT_DEADLINE, snapshot_taken).await?;
    // A partition that is busy again is left to regular maintenance.
    let has_stayed_idle = newest_snapshot == Some(applied);
    if has_stayed_idle {
        disk::offload(&*node.seams.disk, move || snapshots.copy_newest()).await?;
        purge_log(node, partition).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_are_measured_after_a_start_and_when_a_shrinking_has_ended() {
        let mut sizes = ShrinkTracker::default();
        assert!(sizes.has_shrunk(800));
        sizes.peak_bytes = sizes.last_bytes;
        let checks = [1000, 900, 900, 500, 100, 100].map(|bytes| sizes.has_shrunk(bytes));
        assert_eq!(checks, [false, false, false, false, false, true]);
    }
}
