//! Gives back the space that small contents took on their way through log and state store.
//!
//! Under load the keeper's snapshots bound the log. The end of a load would leave all log since the
//! older snapshot, full of contents that are in packs by now. So a partition that comes to rest takes
//! a snapshot, keeps two verified copies of it, and cuts its whole log.

use super::keeper::{cut_log, take_snapshot};
use crate::{node::Node, partition::Partition};
use std::{collections::BTreeMap, io, time::Duration};

/// A partition is at rest when it has applied nothing between two looks.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// With more waiting bytes a pack is written within seconds, and the snapshot waits for that.
const WAITING_BYTES: u64 = 1 << 20;

/// How long a snapshot may take before the other partitions get their turn.
const SNAPSHOT_DEADLINE: Duration = Duration::from_secs(300);

/// The earlier looks at a partition.
#[derive(Default)]
struct Looks {
    /// The applied index at the last look.
    applied: u64,
    /// The applied index at the last attempt to give space back.
    tried: u64,
    /// Whether any look found small contents. They may all be deleted by now.
    had_contents: bool,
}

impl Looks {
    /// Looks again. Whether the partition has come to rest after small contents.
    fn is_at_rest(&mut self, partition: &Partition) -> bool {
        let Ok(status) = state::read::status(&*partition.local()) else { return false };
        self.had_contents |= status.small.packs > 0 || status.small.waiting > 0;
        let before = std::mem::replace(&mut self.applied, *partition.applied().borrow());
        let is_idle = before == self.applied && status.small.waiting_bytes < WAITING_BYTES;
        is_idle && self.had_contents && self.tried != self.applied
    }
}

pub async fn run(node: Node) {
    let mut looks = BTreeMap::<_, Looks>::new();
    let mut is_long = false;
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let partitions = || node.0.partitions.values();
        // Partitions share segments: once the log is long, all that are worth it cut theirs.
        let all: u64 = partitions().map(|partition| log_bytes(&node, partition)).sum();
        is_long = all > node.0.config.snapshot_log_bytes / if is_long { 16 } else { 2 };
        for partition in partitions() {
            let id = partition.id();
            let looks = looks.entry(id).or_default();
            if !(looks.is_at_rest(partition) && is_long && is_worth_it(&node, partition)) {
                continue;
            }
            looks.tried = looks.applied;
            if let Err(error) = give_back(&node, partition).await {
                tracing::warn!(partition = %id, %error, "the log of an idle partition is not cut");
            }
        }
    }
}

fn log_bytes(node: &Node, partition: &Partition) -> u64 {
    node.0.wal.bytes_after(partition.id().0, 0)
}

/// Whether the log is long beside the state that has to be rewritten.
fn is_worth_it(node: &Node, partition: &Partition) -> bool {
    let (state, usual) = (partition.store().size(), node.0.config.snapshot_log_bytes);
    log_bytes(node, partition) > usual.clamp(state, 2 * state).max(usual / 64)
}

/// Compacts the state store, and cuts the log behind two copies of a new snapshot.
pub(crate) async fn give_back(node: &Node, partition: &Partition) -> io::Result<()> {
    let Some(snapshots) = node.0.snapshots.get(&partition.id()).cloned() else { return Ok(()) };
    let (disk, store) = (&*node.0.seams.disk, partition.store().clone());
    // New tables, the snapshot and its copy exist beside the old ones for a moment.
    let needed = node.0.config.reserve_bytes.saturating_add(4 * store.size());
    if node.0.room.look().await.map_err(io::Error::other)?.free < needed {
        return Ok(());
    }
    let applied = partition.metrics().last_applied;
    disk::offload(disk, move || store.compact()).await.map_err(io::Error::other)?;
    let taken = async {
        // The library ignores the request while it writes an older snapshot.
        while let before = partition.metrics().snapshot
            && before < applied
            && take_snapshot(node, partition).await
        {
            partition.raft().metrics().wait_for(|now| now.snapshot > before).await.ok()?;
        }
        Some(partition.metrics().snapshot)
    };
    // A partition that is busy again is left to the keeper.
    if tokio::time::timeout(SNAPSHOT_DEADLINE, taken).await? == Some(applied) {
        disk::offload(disk, move || snapshots.copy_newest()).await?;
        cut_log(node, partition).await;
    }
    Ok(())
}
