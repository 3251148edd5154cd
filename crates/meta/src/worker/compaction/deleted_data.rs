//! Once a day, removes the data of small objects from the files of the metadata, unless it still waits for a pack.
//!
//! Inline data passes through the log, the snapshots, the state store and the copies, which are otherwise rewritten only
//! as they grow. A *pass* rewrites them for the partitions that have had inline data since the last pass. A later
//! deletion then finds its object in a pack alone. Without new small objects, a pass touches no data disk.

use super::{purged, replace_snapshots, sweeps, update_copies, usable_bytes};
use crate::{
    consensus::{
        partition::Partition,
        raft::{MAX_BATCH, applied_sequence},
    },
    node::Node,
    storage::free_space::MIN_FREE_BYTES,
    worker::maintenance::purge_log,
};
use kvstore::FjallDatabase;
use serde::{Deserialize, Serialize};
use std::{io, time::Duration};
use tokio::time::{Instant, sleep, timeout};

const PASS_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The first check comes soon, so that a server that runs only briefly gets its pass too.
const FIRST_CHECK_DELAY: Duration = Duration::from_secs(2);

const CHECK_INTERVAL: Duration = Duration::from_secs(60);

const RETRY_DELAY: Duration = Duration::from_secs(3600);

/// How long a pass waits for one step, such as the sweeps of large stores.
const STEP_DEADLINE: Duration = Duration::from_secs(3600);

/// How long a pass waits for the purges. The log may be kept for an absent follower.
const PURGE_DEADLINE: Duration = Duration::from_secs(600);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The register of a partition's log group that holds its [`LastPass`].
const REGISTER: u8 = 3;

/// A partition's last pass, encoded with postcard.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct LastPass {
    /// The node's clock, in microseconds since 1970.
    time: u64,
    /// The partition's `lowest_unpacked`, which new inline data raises. Zero if inline data was left.
    inline_number: u64,
}

impl LastPass {
    fn load(node: &Node, partition: &Partition) -> Option<Self> {
        postcard::from_bytes(&node.wal.get(partition.id().0, REGISTER)?).ok()
    }

    /// Needs no sync, and no copy: without the record, the pass is repeated.
    async fn save(self, node: &Node, partition: &Partition) -> io::Result<()> {
        if partition.is_closed() {
            return Ok(());
        }
        let bytes = postcard::to_vec(&self).map_err(io::Error::other)?;
        node.wal.put_later(partition.id().0, REGISTER, bytes.into()).await.map_err(io::Error::other)
    }
}

/// A partition that has had inline data since its last pass.
struct DuePartition {
    partition: Partition,
    /// The files are to lose what was packed or deleted up to this log index.
    index: u64,
    pass: LastPass,
}

pub async fn run(node: Node) {
    sleep(FIRST_CHECK_DELAY).await;
    loop {
        if let Err(error) = run_due_pass(&node).await {
            tracing::warn!(%error, "cannot remove the data of deleted small objects from the metadata: trying again in an hour");
            sleep(RETRY_DELAY).await;
        }
        sleep(CHECK_INTERVAL).await;
    }
}

pub(crate) async fn run_due_pass(node: &Node) -> io::Result<()> {
    let due = due_partitions(node).await?;
    if due.is_empty() {
        return Ok(());
    }
    let needed = FjallDatabase::JOURNAL_BYTES + 2 * MIN_FREE_BYTES;
    if usable_bytes(node).await? < needed {
        return Err(io::Error::other("the metadata disk is nearly full"));
    }
    tracing::info!(
        partitions = due.len(),
        "removing the data of deleted small objects from the metadata"
    );
    for due in &due {
        let replaced = replace_snapshots(node, &due.partition, due.index).await;
        if let Err(error) = replaced {
            tracing::warn!(partition = %due.partition.id(), %error, "cannot replace the snapshots");
        }
    }
    let (done, unpurged) = purge_logs(node, due).await;
    if !done.is_empty() {
        timeout(STEP_DEADLINE, clean_partitions(node, &done)).await??;
        timeout(STEP_DEADLINE, clean_shared_files(node)).await??;
    }
    for due in done {
        due.pass.save(node, &due.partition).await?;
    }
    match unpurged.first() {
        Some(due) => {
            Err(io::Error::other(format!("partition {} still needs its log", due.partition.id())))
        }
        None => Ok(()),
    }
}

/// Also records a pass of the partitions that need none, so that all stay due at the same time of day.
async fn due_partitions(node: &Node) -> io::Result<Vec<DuePartition>> {
    let now = node.now();
    let mut due = Vec::new();
    for partition in node.data_partitions() {
        let view = partition.local_view();
        let Some(sequence) = applied_sequence(&*view) else { continue };
        let summary = state::read::status(&*view).map_err(io::Error::other)?;
        drop(view);
        // The first day begins with the partition.
        let first_day =
            summary.dates_since.map(|date| LastPass { time: date.as_micros(), inline_number: 0 });
        let Some(last) = LastPass::load(node, partition).or(first_day) else {
            LastPass { time: now, inline_number: 0 }.save(node, partition).await?;
            continue;
        };
        if now.abs_diff(last.time) < state::micros(PASS_INTERVAL) {
            continue;
        }
        let small = summary.small;
        let inline_number = if small.unpacked == 0 { small.lowest_unpacked } else { 0 };
        let pass = LastPass { time: now, inline_number };
        if small.lowest_unpacked == last.inline_number {
            pass.save(node, partition).await?;
        } else {
            let index = sequence / MAX_BATCH as u64;
            due.push(DuePartition { partition: partition.clone(), index, pass });
        }
    }
    Ok(due)
}

/// Returns the partitions whose logs are purged, and the others.
async fn purge_logs(node: &Node, due: Vec<DuePartition>) -> (Vec<DuePartition>, Vec<DuePartition>) {
    let is_purged =
        |due: &DuePartition| due.partition.is_closed() || purged(node, &due.partition) >= due.index;
    let deadline = Instant::now() + PURGE_DEADLINE;
    while !due.iter().all(is_purged) && Instant::now() < deadline {
        for due in &due {
            purge_log(node, &due.partition).await;
        }
        sleep(POLL_INTERVAL).await;
    }
    due.into_iter().filter(|due| !due.partition.is_closed()).partition(is_purged)
}

/// Removes the damaged snapshots, and sweeps the state stores.
async fn clean_partitions(node: &Node, purged: &[DuePartition]) -> io::Result<()> {
    for DuePartition { partition, .. } in purged {
        let snapshots = partition.snapshots().clone();
        let store = partition.store().clone();
        let begin = move || {
            // The purge has verified the other snapshots.
            snapshots.remove_damaged()?;
            store.request_sweep().map_err(io::Error::other)
        };
        disk::offload(&*node.seams.disk, begin).await?;
    }
    for DuePartition { partition, .. } in purged {
        let is_sweeping = || {
            let store = partition.store().clone();
            disk::offload(&*node.seams.disk, move || store.is_sweeping())
        };
        while is_sweeping().await && !partition.is_closed() {
            sweeps::offer(node).await;
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Replaces the files that all partitions share: the stores' journal, the log's segments, and the copies of those.
async fn clean_shared_files(node: &Node) -> io::Result<()> {
    let stores = node.stores.clone();
    let replaced = disk::offload(&*node.seams.disk, move || stores.replace_journal()).await;
    replaced.map_err(io::Error::other)?;
    node.wal.rewrite().await.map_err(io::Error::other)?;
    update_copies(node).await
}
