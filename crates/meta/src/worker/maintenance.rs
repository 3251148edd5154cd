//! Local maintenance: measures free space, syncs the state stores, takes snapshots and purges the log. Operators know
//! this worker as `keeper`. [`super::compaction`] takes further snapshots to free space.

use crate::{
    consensus::partition::Partition, node::Node, peers::set_voters::voters_of_further_set,
    storage::free_space::MIN_FREE_BYTES,
};
use futures::{FutureExt, future::BoxFuture};
use model::PartitionId;
use std::{collections::BTreeMap, time::Duration};

/// Interval between measurements of free space.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A *round* syncs the state stores and considers snapshots. Rounds are this multiple of
/// [`crate::Config::step_interval`] apart. After a crash, the log since the last round is replayed.
const STEPS_PER_ROUND: u32 = 10;

/// How long a round waits for one partition before it also begins with the next.
const TURN_TIMEOUT: Duration = Duration::from_secs(1);

/// Lets partitions use the disk one after another, without letting a slow one hold up the rest.
#[derive(Default)]
struct PartitionTurns {
    /// The work that has exceeded [`TURN_TIMEOUT`], and continues in its own task.
    overdue: BTreeMap<PartitionId, BoxFuture<'static, ()>>,
}

impl PartitionTurns {
    /// Runs `work`, unless the partition's earlier work is still running.
    async fn run(&mut self, id: PartitionId, work: impl Future<Output = ()> + Send + 'static) {
        self.overdue.retain(|_, task| task.now_or_never().is_none());
        if self.overdue.contains_key(&id) {
            return;
        }
        let mut task = transport::in_own_task(work).boxed();
        if tokio::time::timeout(TURN_TIMEOUT, &mut task).await.is_err() {
            self.overdue.insert(id, task);
        }
    }
}

/// Does the node's small periodic duties at every check. Every few checks, it also runs a round over the partitions.
pub async fn run(node: Node) {
    let mut turns = PartitionTurns::default();
    let mut synced_index_sum = 0;
    let is_new = node.is_bootstrapping();
    let round = node.config.step_interval * STEPS_PER_ROUND;
    let checks_per_round = (round.as_millis() / CHECK_INTERVAL.as_millis()).max(1) as u64;
    for check in 0..=u64::MAX {
        node.pause(CHECK_INTERVAL).await;
        let log_index_sum = node.log_index_sum();
        let has_unsynced_changes = log_index_sum != synced_index_sum;
        // The *ballast* is a set of files that the node deletes when other programs have filled the disk.
        node.space.maintain_ballast(has_unsynced_changes).await;
        if let Err(error) = node.space.measure().await {
            tracing::warn!(%error, "cannot measure the free space of the metadata disk");
        }
        node.admission.set_peers(&node.peer_set());
        if let Ok(layout) = node.registry.layout() {
            node.admission.set_clock_peers(voters_of_further_set(&layout, node.set));
        }
        node.check_clock_skew();
        node.workers.recounts.drop_abandoned();
        record_feature_level(&node);
        if let Err(error) = node.admission.save().await {
            tracing::warn!(%error, "cannot save the boot records of the peers");
        }
        // The first round comes soon after the start. So a process that crashes repeatedly still purges its log, and
        // replays less at each start.
        if check.is_multiple_of(checks_per_round) {
            synced_index_sum = log_index_sum;
            // The first sync creates the stores' files, which would compete with the first start for the disk.
            let is_starting = is_new && check == 0;
            for partition in node.partitions.values() {
                let id = partition.id();
                let (node, partition) = (node.clone(), partition.clone());
                let work = async move {
                    if !is_starting {
                        sync_store(&node, &partition).await;
                    }
                    snapshot_and_purge(&node, &partition).await;
                };
                turns.run(id, work).await;
            }
        }
    }
}

/// Records a new feature level in `node.json`, which older releases read before they change anything. Until it is
/// recorded, an older release stops only when it reaches the upgrade in the log.
fn record_feature_level(node: &Node) {
    let level = node.partitions.values().map(Partition::feature_level).max().unwrap_or(0);
    let recorded = node.identity.lock().level;
    if level > recorded
        && let Err(error) = node.update_identity(|identity| identity.upgrade_to(level))
    {
        tracing::warn!(%error, level, "cannot record the feature level in the data directory");
    }
}

async fn sync_store(node: &Node, partition: &Partition) {
    // A store that fails a sync accepts no more writes, even when the space is back. The log has its changes meanwhile.
    let is_measured = node.space.measure().await.is_ok();
    if is_measured && (node.space.is_exhausted() || node.space.is_being_filled()) {
        tracing::info!(partition = %partition.id(), "not syncing the state stores while the metadata disk is full");
        return;
    }
    let store = partition.store().clone();
    // Not fatal: the log has everything, and the next start detects a store that is behind.
    let synced = disk::offload(&*node.seams.disk, move || store.sync()).await;
    match synced {
        Ok(()) => {}
        Err(error @ kvstore::Error::NoSpace { .. }) => {
            tracing::info!(partition = %partition.id(), %error, "a sync is put off");
        }
        Err(error) => {
            tracing::error!(partition = %partition.id(), %error, "cannot sync a state store");
        }
    }
}

/// Takes a snapshot once the log since the last one exceeds both the size of the state and the configured minimum, so
/// that snapshots are a bounded share of all writes. The cost of an incremental snapshot does not depend on the
/// state's size, so neither does its interval. Then purges the log.
pub(crate) async fn snapshot_and_purge(node: &Node, partition: &Partition) {
    let id = partition.id();
    let last = partition.metrics().snapshot.map_or(0, |log_id| log_id.index);
    let written = node.wal.bytes_after(id.0, last);
    let state_bytes = partition.store().size().min(node.config.large_partition_bytes);
    // The purge also runs after a snapshot was triggered: under steady writes one is due at every call, and the log
    // would otherwise never be purged.
    if written > node.config.snapshot_log_bytes.max(state_bytes) {
        take_snapshot(node, partition).await;
    }
    purge_log(node, partition).await;
}

/// Triggers a snapshot if the disk has space for it. Returns whether it did.
pub(super) async fn take_snapshot(node: &Node, partition: &Partition) -> bool {
    let id = partition.id();
    // A snapshot that does not fit would take the last space from the log and the state stores.
    let space = node.space.measure().await.ok().map(|space| space.usable);
    let needed = space_for_snapshot(node, partition);
    if space.is_some_and(|free| free < needed) {
        tracing::warn!(
            partition = %id, space, needed,
            "not enough free space for a snapshot, so the log keeps growing: free some space \
             on the metadata disk"
        );
        return false;
    }
    tracing::info!(partition = %id, "taking a snapshot");
    let triggered = partition.raft().trigger().snapshot().await;
    triggered
        .inspect_err(|error| tracing::warn!(partition = %id, %error, "cannot take a snapshot"))
        .is_ok()
}

/// Purges the log up to the older of the two snapshots. Does nothing while a follower or a copy of the metadata still
/// needs those entries, or if a snapshot is damaged.
pub(crate) async fn purge_log(node: &Node, partition: &Partition) {
    let id = partition.id();
    let purge_limit = match partition.snapshots().purge_limit() {
        Ok(Some(purge_limit)) => purge_limit,
        Err(error) if !partition.is_closed() => {
            tracing::warn!(partition = %id, %error, "cannot list the snapshots");
            return;
        }
        _ => return,
    };
    let purged = node.wal.purged(id.0).map_or(0, |(index, _)| index);
    if purge_limit > purged
        && !follower_needs_log(node, partition, purge_limit)
        && node.copies.may_purge(id, purge_limit)
        && has_intact_snapshots(node, partition).await
        && let Err(error) = partition.raft().trigger().purge_log(purge_limit).await
    {
        tracing::warn!(partition = %id, %error, "cannot purge the log");
    }
}

/// Whether the snapshots from before the start are intact. If one is damaged, triggers a new snapshot to replace it.
async fn has_intact_snapshots(node: &Node, partition: &Partition) -> bool {
    let snapshots = partition.snapshots().clone();
    match disk::offload(&*node.seams.disk, move || snapshots.verify_retained()).await {
        Ok(true) => return true,
        _ if partition.is_closed() => {}
        Ok(false) => _ = take_snapshot(node, partition).await,
        Err(error) => {
            tracing::warn!(partition = %partition.id(), %error, "cannot verify the snapshots");
        }
    }
    false
}

/// Whether a large partition keeps its log for a follower that is behind `index`. Installing a snapshot can take longer
/// than the interval between incremental snapshots, and the follower would then need the next one, forever.
fn follower_needs_log(node: &Node, partition: &Partition, index: u64) -> bool {
    let state_bytes = partition.store().size();
    let matched_by_node = partition.metrics().replication.unwrap_or_default();
    let is_any_behind =
        matched_by_node.into_values().any(|last| last.is_none_or(|last| last.index < index));
    // The log is kept only while the disk has room, and while the log is below its budget and twice the state's size.
    let is_large = state_bytes > node.config.large_partition_bytes;
    is_large
        && !node.space.is_low()
        && !node.wal.is_over_budget()
        && node.wal.bytes_after(partition.id().0, 0) < 2 * state_bytes
        && is_any_behind
}

/// The free bytes that a snapshot of a partition requires. Normally the snapshot must fit above the disk's reserve. It
/// may use the reserve if the free space would hold the snapshots of all partitions together: while only deletes are
/// accepted, the log must still be purged, or the deletes would never free any space.
pub(super) fn space_for_snapshot(node: &Node, partition: &Partition) -> u64 {
    // Allow twice the store's size: the store's tables may compress better than a snapshot.
    let snapshot_bytes = |partition: &Partition| 2 * partition.store().size();
    let all_snapshots: u64 = node.partitions.values().map(snapshot_bytes).sum();
    let above_reserve = node.config.reserve_bytes.saturating_add(snapshot_bytes(partition));
    above_reserve.min(MIN_FREE_BYTES + all_snapshots)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[tokio::test(start_paused = true)]
    async fn a_slow_partition_misses_its_turns_and_holds_up_no_other() {
        let mut turns = PartitionTurns::default();
        let (sender, finished) = mpsc::channel();
        let work = |name: &'static str, seconds| {
            let sender = sender.clone();
            async move {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                sender.send(name).unwrap();
            }
        };
        turns.run(PartitionId(1), work("slow", 60)).await;
        turns.run(PartitionId(2), work("other", 0)).await;
        turns.run(PartitionId(1), work("missed", 0)).await;
        tokio::time::sleep(Duration::from_secs(60)).await;
        turns.run(PartitionId(1), work("next", 0)).await;
        assert_eq!(Vec::from_iter(finished.try_iter()), ["other", "slow", "next"]);
    }
}
