//! Keeps the house: looks at the room on the disk, syncs the state stores, takes snapshots and
//! cuts the log behind them.

use crate::{node::Node, partition::Partition, room::LAST_BYTES};
use std::time::Duration;

/// How often the room on the disk is looked at.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// State stores are synced, and snapshots considered, every so many looks. After a crash,
/// the log of that time is replayed.
const LOOKS_PER_ROUND: u32 = 10;

pub async fn run(node: Node) {
    for look in 0u32.. {
        tokio::time::sleep(LOOK_EVERY).await;
        if let Err(error) = node.0.room.look().await {
            tracing::warn!(%error, "the free space of the disk is not known");
        }
        node.0.standing.keep_to(&node.circle());
        node.look_at_clock();
        record_level(&node);
        if let Err(error) = node.0.standing.write_down().await {
            tracing::warn!(%error, "what peers said is not written down");
        }
        // The first is soon after the start: the log of a process that dies again and again is
        // cut too, and each of its starts replays less.
        if look.is_multiple_of(LOOKS_PER_ROUND) {
            sync_stores(&node).await;
            for partition in node.0.partitions.values() {
                keep_log_short(&node, partition).await;
            }
        }
    }
}

/// Notes a raise in the record of the data directory, which older programs read before they change
/// anything. Until then they stop only when they meet the raise in the log.
fn record_level(node: &Node) {
    let level = node.0.partitions.values().map(Partition::level).max().unwrap_or(0);
    let recorded = node.0.identity.lock().level;
    if level > recorded
        && let Err(error) = node.record(|identity| identity.raise(level))
    {
        tracing::warn!(%error, level, "the level is not recorded in the data directory");
    }
}

async fn sync_stores(node: &Node) {
    for partition in node.0.partitions.values() {
        let store = partition.store().clone();
        // A store that cannot be synced is found out at the next start; the log has it all.
        let synced = disk::offload(&*node.0.seams.disk, move || store.sync()).await;
        if let Err(error) = synced {
            tracing::error!(partition = %partition.id(), %error, "a state store is not synced");
        }
    }
}

/// Takes a snapshot once as much log as the state is large (or the configured minimum) has been
/// written since the last one, so that snapshots cost a bounded share of all writing.
pub(crate) async fn keep_log_short(node: &Node, partition: &Partition) {
    let id = partition.id();
    let last = partition.metrics().snapshot.map_or(0, |log_id| log_id.index);
    let written = node.0.wal.bytes_after(id.0, last);
    // Under steady writes a snapshot is due each time. The log is cut all the same, behind the
    // snapshots that exist.
    if written > node.0.config.snapshot_log_bytes.max(partition.store().size()) {
        take_snapshot(node, partition).await;
    }
    cut_log(node, partition).await;
}

/// Asks consensus for a snapshot, if the disk has room for it. Whether it was asked for.
pub(super) async fn take_snapshot(node: &Node, partition: &Partition) -> bool {
    let id = partition.id();
    // One that does not fit would be the end of the replica, and again after a restart.
    let room = node.0.room.look().await.ok().map(|room| room.free);
    let needed = room_for_snapshot(node, partition);
    if room.is_some_and(|free| free < needed) {
        tracing::warn!(
            partition = %id, room, needed,
            "no snapshot is taken, and the log grows: the disk has no room for a snapshot"
        );
        return false;
    }
    tracing::info!(partition = %id, "taking a snapshot");
    let asked = partition.raft().trigger().snapshot().await;
    asked
        .inspect_err(|error| tracing::warn!(partition = %id, %error, "no snapshot was taken"))
        .is_ok()
}

/// Cuts the log behind the older of two snapshots.
pub(super) async fn cut_log(node: &Node, partition: &Partition) {
    let id = partition.id();
    let cut = match node.0.snapshots.get(&id).map(|dir| dir.cut()) {
        Some(Ok(Some(cut))) => cut,
        Some(Err(error)) => {
            tracing::warn!(partition = %id, %error, "the snapshots cannot be listed");
            return;
        }
        _ => return,
    };
    let purged = node.0.wal.purged(id.0).map_or(0, |(index, _)| index);
    if cut > purged
        && let Err(error) = partition.raft().trigger().purge_log(cut).await
    {
        tracing::warn!(partition = %id, %error, "the log was not cut");
    }
}

/// Free bytes that a snapshot of a partition asks for. It may take some of the reserve where that
/// has room for snapshots of all partitions at once: while only deletes are taken, the log must
/// still be cut behind them, or they would never make room.
fn room_for_snapshot(node: &Node, partition: &Partition) -> u64 {
    // Tables are compressed, and snapshots of lower feature levels are not.
    let snapshot = |partition: &Partition| 2 * partition.store().size();
    let all: u64 = node.0.partitions.values().map(snapshot).sum();
    let above_reserve = node.0.config.reserve_bytes.saturating_add(snapshot(partition));
    above_reserve.min(LAST_BYTES + all)
}
