//! Deletes the chunks of what was deleted, once their time has come. An entry leaves the queue
//! only when every chunk of it is gone, so none is forgotten across restarts and dead volumes.

use crate::{
    node::Node,
    partition::{Partition, Refusal},
    volumes::known,
    worker::repair::GIVE_UP_GRACE,
};
use model::{Administrative, ChunkName, Error, Liveness, VolumeId};
use state::{Command, DeletionKey, Postponed, read::DueDeletion};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::task::JoinSet;

/// How often the queue is looked at.
const EVERY: Duration = Duration::from_secs(1);

/// Entries taken from the queue at once.
const BATCH: usize = 256;

/// Chunks in one request to a chunk server.
const REQUEST_CHUNKS: usize = 1000;

/// How long deleted chunks stay for readers that are at them while the store is full. Later ones
/// find them missing and locate the object anew, or are told that it is gone.
pub(crate) const SHORT_GRACE: Duration = Duration::from_secs(3);

/// When chunks that were not deleted are tried again.
const RETRY: Duration = Duration::from_secs(30);

/// Chunks that are left, with the reason.
type Left = BTreeMap<(VolumeId, ChunkName), String>;

pub async fn run(node: Node, partition: Partition) {
    loop {
        tokio::time::sleep(EVERY).await;
        while partition.leads() {
            match round(&node, &partition).await {
                Ok(true) => {}
                Ok(false) => break,
                Err(refusal) => {
                    tracing::debug!(partition = %partition.id(), ?refusal, "deletions wait");
                    break;
                }
            }
        }
    }
}

/// Entries of the queue to work on.
pub(crate) struct Due {
    pub(crate) entries: Vec<DueDeletion>,
    /// The time up to which entries are worked on: those that must wait are due after it.
    upto: u64,
}

/// The next batch of the queue. While the store is full, deleted chunks stay for [`SHORT_GRACE`]
/// only, because users who delete to make room wait for it.
pub(crate) async fn next(node: &Node, partition: &Partition) -> Result<Due, Error> {
    let view = partition.local();
    let failed = |e: state::Failure| Error::internal(e.to_string());
    let log_time = state::read::status(&*view).map_err(failed)?.log_time;
    let mut turn = partition.turn().await;
    // When it is due was reckoned in log time, which this node's clock may be behind.
    let now = partition.time(node.now()).max(log_time);
    let due = |from, upto| state::read::due_deletions(&*view, from, upto, BATCH).map_err(failed);
    let entries = due(turn.deletions, now)?;
    // Entries queued from now on are due at log time or later. Entries that are there and not due
    // yet are due after this node's clock, which may be behind log time.
    let first = entries.first().map_or(now, |first| first.key.due);
    turn.deletions = first.min(log_time);
    if !entries.is_empty() {
        return Ok(Due { entries, upto: now });
    }
    let micros = |span: Duration| span.as_micros() as u64;
    // Chunks that were given up wait their time: they may still be on their way to a disk.
    let from = turn.early.max(now + micros(GIVE_UP_GRACE) + 1);
    let upto = now + micros(node.0.config.delete_grace.saturating_sub(SHORT_GRACE));
    if node.volumes_are_full() {
        // Only packs that contents were moved out of are due so late. Backups need them.
        let config = &node.0.config;
        let from = now + micros(config.delete_grace.max(GIVE_UP_GRACE) + RETRY) + 1;
        let upto = now + micros(config.bounded_pack_grace().saturating_sub(SHORT_GRACE));
        let entries = due(from, upto)?;
        if !entries.is_empty() {
            return Ok(Due { entries, upto });
        }
    }
    if !node.is_full() || from > upto {
        turn.early = 0;
        return Ok(Due { entries, upto: now });
    }
    let entries = due(from, upto)?;
    turn.early = entries.first().map_or(upto, |first| first.key.due);
    Ok(Due { entries, upto })
}

/// Works on one batch of the queue; false if nothing is due.
async fn round(node: &Node, partition: &Partition) -> Result<bool, Refusal> {
    let Due { entries: due, upto } = next(node, partition).await?;
    if due.is_empty() {
        return Ok(false);
    }
    let mut by_volume: BTreeMap<VolumeId, Vec<ChunkName>> = BTreeMap::new();
    for (volume, chunk) in due.iter().flat_map(|deletion| &deletion.chunks) {
        by_volume.entry(*volume).or_default().push(*chunk);
    }
    // All volumes at once: a slow one keeps no other waiting.
    let mut volumes: JoinSet<Left> = by_volume
        .into_iter()
        .map(|(volume, chunks)| {
            let node = node.clone();
            async move { delete(&node, volume, &chunks).await }
        })
        .collect();
    let mut left = Left::new();
    while let Some(ended) = volumes.join_next().await {
        left.append(&mut ended.map_err(|e| Error::internal(e.to_string()))?);
    }
    for ((volume, chunk), reason) in &left {
        tracing::debug!(%volume, %chunk, reason, "a chunk is left to delete");
    }
    let (mut done, mut postponed) = (Vec::new(), Vec::new());
    for deletion in due {
        let is_left = |place: &&(VolumeId, ChunkName)| left.contains_key(*place);
        let volumes: BTreeSet<VolumeId> =
            deletion.chunks.iter().filter(is_left).map(|(volume, _)| *volume).collect();
        match volumes.is_empty() {
            true => done.push(deletion.key),
            false => postponed.push(later(upto, deletion.key, volumes)),
        }
    }
    metrics::counter!("cairn_deletions_total").increment(done.len() as u64);
    partition.propose(node.now(), None, Command::DeletionsDone { done, postponed }).await?;
    Ok(true)
}

fn later(upto: u64, key: DeletionKey, volumes: BTreeSet<VolumeId>) -> Postponed {
    let due = upto + RETRY.as_micros() as u64;
    Postponed { key, due, volumes: volumes.into_iter().collect() }
}

/// Deletes chunks of one volume; gives those that are left.
async fn delete(node: &Node, volume: VolumeId, chunks: &[ChunkName]) -> Left {
    let mut left = Left::new();
    for chunks in chunks.chunks(REQUEST_CHUNKS) {
        match delete_some(node, volume, chunks).await {
            Ok(failures) => {
                left.extend(failures.into_iter().map(|(chunk, why)| ((volume, chunk), why)));
            }
            Err(error) => {
                left.extend(chunks.iter().map(|chunk| ((volume, *chunk), error.to_string())));
            }
        }
    }
    left
}

/// One request. A volume that is out and answers no more has no chunks; one that this node does
/// not know (its map may be older than the entry) may have them.
async fn delete_some(
    node: &Node,
    volume: VolumeId,
    chunks: &[ChunkName],
) -> Result<Vec<(ChunkName, String)>, Error> {
    let map = node.0.registry.logged()?;
    let known = known(&map, volume)?;
    match (known.administrative, known.liveness) {
        (Administrative::Out, Liveness::Down) => Ok(Vec::new()),
        (_, Liveness::Down) => Err(Error::unavailable(format!("volume {volume} is down"))),
        (_, Liveness::Up) => node.delete_chunks(known, chunks).await,
    }
}
