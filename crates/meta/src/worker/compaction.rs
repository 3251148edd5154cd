//! Frees the space of the log and of outdated snapshots, sooner than the regular snapshots would.
//!
//! To *compact* a partition is to replace both its snapshots, and to purge its log up to them. There is one rule: a
//! partition is compacted once that frees a multiple of the snapshot that it writes. The [`Reason`] sets the multiple.
//!
//! `budget` says how large the log may be, `deleted_data` compacts once a day to remove the data of small objects, and
//! `sweeps` frees the space of the state stores.

mod budget;
pub(crate) mod deleted_data;
mod leftovers;
pub(super) mod sweeps;

use super::maintenance::{purge_log, space_for_snapshot, take_snapshot};
use crate::{consensus::partition::Partition, node::Node};
use openraft::async_runtime::WatchReceiver;
use state::read::PartitionSummary;
use std::{collections::BTreeMap, io, sync::atomic::Ordering, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The interval between checks while the log is over its budget.
const QUICK_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// A partition is idle once it has applied nothing for this long.
const IDLE_AFTER: Duration = Duration::from_secs(2);

/// Above this many inline bytes, a pack is due within seconds, so a partition is not idle yet.
const MAX_UNPACKED_WHEN_IDLE: u64 = 1 << 20;

/// How long to wait for a partition's snapshots before moving on to the other partitions.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(300);

const RETRY_DELAY: Duration = Duration::from_secs(10);

/// The two snapshots are outdated as far as together they exceed this multiple of the state.
const OUTDATED_SNAPSHOTS_FACTOR: u64 = 3;

/// Snapshots that are outdated by this much are replaced, although space is not short.
const MIN_OUTDATED_BYTES: u64 = 16 << 20;

/// Less is not worth the syncs of a compaction.
const MIN_FREED_BYTES: u64 = 128 << 10;

/// For how long status promises that a full store frees space. Packs are reviewed once a minute.
const MAX_FREEING_TIME: Duration = Duration::from_secs(120);

/// Why a partition's log and outdated snapshots should go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// The store accepts only deletes.
    Full,
    /// The state has shrunk, or a load has ended and left a long log of data that is packed by now.
    Unused,
    /// The log is over its budget, and the partition keeps the oldest segments.
    OverBudget,
}

/// The space that a partition takes besides its state store.
#[derive(Debug, Clone, Copy, Default)]
struct SpaceUse {
    /// The applied log that the present snapshots cannot replace.
    log_bytes: u64,
    /// The bytes by which new snapshots would be smaller.
    outdated_bytes: u64,
    /// The bytes that a new snapshot is expected to write.
    snapshot_bytes: u64,
}

impl SpaceUse {
    fn is_worth_compacting(&self, reason: Reason) -> bool {
        let min_freed_bytes = match reason {
            Reason::Full => MIN_FREED_BYTES.max(self.snapshot_bytes / 4),
            Reason::Unused => self.snapshot_bytes,
            // A compaction writes two snapshots, so they cost no more than the log, as the regular ones do.
            Reason::OverBudget => MIN_FREED_BYTES.max(2 * self.snapshot_bytes),
        };
        self.log_bytes + self.outdated_bytes > min_freed_bytes
    }
}

/// A partition's snapshots, as they were last measured.
#[derive(Clone, Copy)]
struct MeasuredSnapshots {
    newest: Option<u64>,
    purge_limit: u64,
    bytes: u64,
}

/// What earlier checks have seen of a partition.
struct PartitionTracker {
    applied: u64,
    applied_at: Instant,
    /// The largest size of the state since the last compaction. After a start it is unknown, and so `u64::MAX`.
    peak_bytes: u64,
    snapshots: Option<MeasuredSnapshots>,
    /// The index up to which the last compaction is to purge the log. The copies of the metadata may delay that.
    compacted: u64,
    retry_at: Instant,
}

impl PartitionTracker {
    fn new() -> Self {
        let now = Instant::now();
        Self {
            applied: 0,
            applied_at: now,
            peak_bytes: u64::MAX,
            snapshots: None,
            compacted: 0,
            retry_at: now,
        }
    }

    fn is_idle(&mut self, partition: &Partition, summary: &PartitionSummary) -> bool {
        let applied = *partition.watch_applied().borrow();
        if applied != self.applied {
            self.applied = applied;
            self.applied_at = Instant::now();
        }
        self.applied_at.elapsed() >= IDLE_AFTER
            && summary.small.unpacked_bytes < MAX_UNPACKED_WHEN_IDLE
    }

    /// Reads the disk only if the partition has a new snapshot.
    async fn measure(
        &mut self,
        node: &Node,
        partition: &Partition,
        summary: &PartitionSummary,
    ) -> io::Result<SpaceUse> {
        let newest = newest_snapshot(partition);
        let snapshots = match self.snapshots.filter(|measured| measured.newest == newest) {
            Some(measured) => measured,
            None => {
                let dir = partition.snapshots().clone();
                let measure = move || -> io::Result<_> {
                    let purge_limit = dir.purge_limit()?.unwrap_or(0);
                    Ok(MeasuredSnapshots { newest, purge_limit, bytes: dir.retained_bytes()? })
                };
                *self.snapshots.insert(disk::offload(&*node.seams.disk, measure).await?)
            }
        };
        let state_bytes = partition.store().size() + summary.small.unpacked_bytes;
        self.peak_bytes = self.peak_bytes.max(state_bytes);
        // A store's size omits its newest records, so even new snapshots may seem too large. And without a newer entry,
        // the newest snapshot cannot be replaced.
        let has_shrunk = state_bytes < self.peak_bytes - self.peak_bytes / 8;
        let outdated_bytes = if has_shrunk && newest < Some(self.applied) {
            snapshots.bytes.saturating_sub(OUTDATED_SNAPSHOTS_FACTOR * state_bytes)
        } else {
            0
        };
        let mut snapshot_bytes = (snapshots.bytes - outdated_bytes) / 2;
        if is_incremental(node, partition) {
            snapshot_bytes = snapshot_bytes.min(node.config.large_partition_bytes);
        }
        let bytes_after = |index| node.wal.bytes_after(partition.id().0, index);
        let log_bytes =
            bytes_after(snapshots.purge_limit).saturating_sub(bytes_after(self.applied));
        Ok(SpaceUse { log_bytes, outdated_bytes, snapshot_bytes })
    }

    /// Compacts the partition if that is due. Returns whether the partition has space to free in a full store.
    async fn check(
        &mut self,
        node: &Node,
        partition: &Partition,
        pressure: &LogPressure,
    ) -> io::Result<bool> {
        let summary = state::read::status(&*partition.local_view()).map_err(io::Error::other)?;
        let awaits_purge = purged(node, partition) < self.compacted;
        if awaits_purge {
            purge_log(node, partition).await;
        }
        let is_idle = self.is_idle(partition, &summary);
        let space = self.measure(node, partition, &summary).await?;
        let has_small_objects = summary.small.lowest_unpacked > 0;
        let has_long_log =
            pressure.is_long && space.log_bytes > node.config.snapshot_log_bytes / 64;
        let has_unused_log = is_idle && has_small_objects && has_long_log;
        let reason = if pressure.is_full {
            Some(Reason::Full)
        } else if has_unused_log || space.outdated_bytes > MIN_OUTDATED_BYTES {
            Some(Reason::Unused)
        } else {
            pressure.oldest.contains(&partition.id().0).then_some(Reason::OverBudget)
        };
        if reason.is_some_and(|reason| space.is_worth_compacting(reason)) {
            self.snapshots = None;
            self.compacted = if is_idle {
                reclaim_space(node, partition).await?
            } else {
                // The next check purges the log. Followers have reached the snapshot by then.
                replace_snapshots(node, partition, self.applied).await?
            };
            self.peak_bytes = partition.store().size() + summary.small.unpacked_bytes;
        }
        let has_deleted_data = partition.is_leader() && has_deleted_data(&summary);
        Ok(awaits_purge || space.is_worth_compacting(Reason::Full) || has_deleted_data)
    }
}

/// Whether the volumes hold deleted chunks or gaps in packs, which other workers free early in a full store.
fn has_deleted_data(summary: &PartitionSummary) -> bool {
    let unused_bytes = summary.small.pack_bytes.saturating_sub(summary.small.packed_bytes);
    summary.deletions > 0 || unused_bytes > MIN_FREED_BYTES.max(summary.small.pack_bytes / 8)
}

/// The state of the log that all partitions share.
#[derive(Default)]
struct LogPressure {
    is_full: bool,
    /// The log becomes long above half of `snapshot_log_bytes`, and stays long down to a sixteenth.
    is_long: bool,
    /// The partitions that keep the log over its budget.
    oldest: Vec<u32>,
}

impl LogPressure {
    fn update(&mut self, node: &Node) {
        budget::apply(node);
        self.is_full = node.space.is_low() || node.registry.map().is_ok_and(|map| map.is_full());
        let log_bytes: u64 =
            node.partitions.values().map(|p| node.wal.bytes_after(p.id().0, 0)).sum();
        let divisor = if self.is_long { 16 } else { 2 };
        self.is_long = log_bytes > node.config.snapshot_log_bytes / divisor;
        self.oldest = node.wal.groups_over_budget();
    }
}

/// Checks all partitions in turn.
pub async fn run(node: Node) {
    let mut trackers = BTreeMap::new();
    let mut pressure = LogPressure::default();
    let mut freeing_since = Instant::now();
    let mut log_index_sum = 0;
    let mut file_bytes = 0;
    loop {
        let has_grown =
            std::mem::replace(&mut log_index_sum, node.log_index_sum()) != log_index_sum;
        let is_urgent = has_grown && node.wal.is_over_budget();
        node.pause(if is_urgent { QUICK_CHECK_INTERVAL } else { CHECK_INTERVAL }).await;
        pressure.update(&node);
        let mut has_space_to_free = false;
        for partition in node.partitions.values() {
            let key = (partition.id(), partition.incarnation());
            let tracker = trackers.entry(key).or_insert_with(PartitionTracker::new);
            if Instant::now() < tracker.retry_at {
                continue;
            }
            match tracker.check(&node, partition, &pressure).await {
                Ok(has_space) => has_space_to_free |= has_space,
                Err(_) if partition.is_closed() => {}
                Err(error) => {
                    tracker.retry_at = Instant::now() + RETRY_DELAY;
                    tracing::warn!(partition = %partition.id(), %error, "cannot free the space of the log");
                }
            }
        }
        // A full store may get no change that would make the copies drop their old segments.
        let has_shrunk = std::mem::replace(&mut file_bytes, node.wal.file_bytes()) > file_bytes;
        if pressure.is_full && has_shrunk {
            // Status reports copies that fail.
            let _outcome = timeout(RETRY_DELAY, update_copies(&node)).await;
        }
        if node.space.is_low() {
            leftovers::remove(&node).await;
        }
        if !pressure.is_full || !has_space_to_free {
            freeing_since = Instant::now();
        }
        // Work that is stuck, such as a deletion on a volume that is down, must not keep an operator waiting.
        let frees_space = has_space_to_free && freeing_since.elapsed() < MAX_FREEING_TIME;
        node.space.has_space_to_free.store(frees_space, Ordering::Relaxed);
    }
}

fn purged(node: &Node, partition: &Partition) -> u64 {
    node.wal.purged(partition.id().0).map_or(0, |(index, _)| index)
}

fn newest_snapshot(partition: &Partition) -> Option<u64> {
    partition.metrics().snapshot.map(|log_id| log_id.index)
}

fn is_incremental(node: &Node, partition: &Partition) -> bool {
    partition.store().size() >= node.config.large_partition_bytes
}

async fn usable_bytes(node: &Node) -> io::Result<u64> {
    Ok(node.space.measure().await.map_err(io::Error::other)?.usable)
}

/// Returns once the copies on the data disks have dropped the segments and snapshots that are gone here.
async fn update_copies(node: &Node) -> io::Result<()> {
    node.wal.flush().await.map_err(io::Error::other)?;
    node.copies.wait_before_deletion().await.map_err(io::Error::other)
}

/// Compacts an idle partition, and its state store too if there is space for that. Returns the snapshots' log index.
pub(crate) async fn reclaim_space(node: &Node, partition: &Partition) -> io::Result<u64> {
    let store = partition.store().clone();
    // New tables, a snapshot and its copy must fit beside the old ones.
    if usable_bytes(node).await? >= node.config.reserve_bytes.saturating_add(4 * store.size()) {
        disk::offload(&*node.seams.disk, move || store.compact())
            .await
            .map_err(io::Error::other)?;
    }
    let applied = *partition.watch_applied().borrow();
    let index = replace_snapshots(node, partition, applied).await?;
    purge_log(node, partition).await;
    Ok(index)
}

/// Makes both snapshots reach at least the log's `index`, which must be applied. Returns the index of the older one.
async fn replace_snapshots(node: &Node, partition: &Partition, index: u64) -> io::Result<u64> {
    let no_space = || io::Error::other("the metadata disk has no space for new snapshots");
    let copy_bytes = partition.store().size().min(node.config.large_partition_bytes);
    if usable_bytes(node).await? < space_for_snapshot(node, partition).saturating_add(copy_bytes) {
        return Err(no_space());
    }
    let purge_limit = async || {
        let snapshots = partition.snapshots().clone();
        disk::offload(&*node.seams.disk, move || snapshots.purge_limit()).await
    };
    let mut dropped = partition.snapshots().watch_dropped();
    let replace = async {
        // Openraft ignores the request while it is writing an older snapshot.
        while let before = partition.metrics().snapshot
            && before.is_none_or(|log_id| log_id.index < index)
        {
            if !take_snapshot(node, partition).await {
                return Err(no_space());
            }
            let mut metrics = partition.raft().metrics();
            metrics.wait_until(|now| now.snapshot > before).await.map_err(io::Error::other)?;
        }
        if purge_limit().await? < Some(index) {
            if is_incremental(node, partition) {
                // This extends the other base, where a copy would write the whole state.
                if !take_snapshot(node, partition).await {
                    return Err(no_space());
                }
                // The metrics do not show a second snapshot at one index.
                while purge_limit().await? < Some(index) && !partition.is_closed() {
                    sleep(QUICK_CHECK_INTERVAL).await;
                }
            } else {
                let snapshots = partition.snapshots().clone();
                disk::offload(&*node.seams.disk, move || snapshots.copy_newest()).await?;
            }
        }
        if let Some(reached) = purge_limit().await?.filter(|reached| *reached >= index) {
            return Ok(reached);
        }
        // The newest snapshot was damaged, and is set aside now.
        take_snapshot(node, partition).await;
        Err(io::Error::other("a snapshot has to be written again"))
    };
    tokio::select! {
        biased;
        replaced = timeout(SNAPSHOT_DEADLINE, replace) => replaced?,
        _ = dropped.changed() => Err(no_space()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compaction_must_free_more_the_less_space_is_needed() {
        let reasons = |log_mib: u64, snapshot_mib: u64| {
            let log_bytes = log_mib << 20;
            let space =
                SpaceUse { log_bytes, outdated_bytes: 0, snapshot_bytes: snapshot_mib << 20 };
            [Reason::Full, Reason::Unused, Reason::OverBudget]
                .map(|reason| space.is_worth_compacting(reason))
        };
        assert_eq!(reasons(0, 0), [false, false, false]);
        assert_eq!(reasons(25, 100), [false, false, false]);
        assert_eq!(reasons(26, 100), [true, false, false]);
        assert_eq!(reasons(200, 100), [true, true, false]);
        assert_eq!(reasons(201, 100), [true, true, true]);
    }
}
