//! Deletes the chunks of deleted data once their grace period is over. An entry leaves the queue only when all its
//! chunks are gone, so none is forgotten across restarts and dead volumes.
//!
//! Each step takes a batch of entries from the queue, keeps the chunks that are being read or may still be needed, and
//! deletes the others. One command then removes the finished entries and postpones the rest. A chunk may be needed if
//! it is the *last copy* of its position: the chunk map has no other chunk there that is known to exist.

use super::{IDLE, PartitionLeader, internal_error};
use crate::{
    consensus::partition::Partition,
    node::{Node, chunk_rpc::find_volume},
};
use model::{Administrative, ChunkName, ClusterMap, Error, Liveness, VolumeId};
use state::{
    Command, LogTime, PostponedDeletion,
    read::{self, ChunkVerdict, DueDeletion},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::task::JoinSet;
use work::{BackgroundTask, NextStep, WorkMeter};

/// How long a request in flight may still create an abandoned chunk. The chunk is deleted after this time.
pub const ABANDON_GRACE: Duration = Duration::from_secs(10);

/// Queue entries per batch.
const BATCH_ENTRIES: usize = 256;

/// Chunks in one request to a chunk server.
const REQUEST_CHUNKS: usize = 1000;

/// The grace period for reads in progress while the cluster is full. A reader that takes longer finds the chunks
/// missing and locates the object again, or learns that it is deleted.
pub(crate) const SHORT_GRACE: Duration = Duration::from_secs(3);

/// Delay before a failed deletion is retried.
const RETRY_DELAY: Duration = Duration::from_secs(30);

/// Maximum retry delay for a volume that is down.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(24 * 3600);

/// Chunks that were not deleted, with the reason.
type RemainingChunks = BTreeMap<(VolumeId, ChunkName), String>;

/// A batch of queue entries that are due.
pub(crate) struct DeletionBatch {
    pub(crate) entries: Vec<DueDeletion>,
    /// The due time up to which entries were taken. Postponed entries must become due after it.
    upto: LogTime,
}

/// Returns the next batch of the queue: the first of these groups that has entries.
///
/// 1. The entries that are due.
/// 2. While the volumes are full: the old packs that are kept for backups, although they are not due.
/// 3. While the volumes or the metadata disk are full: other entries that are not due. Users are then deleting to free
///    space, so the grace period shrinks to [`SHORT_GRACE`].
///
/// The partition's cursors remember where the scans for the first and the third group begin.
pub(crate) async fn next_batch(node: &Node, partition: &Partition) -> Result<DeletionBatch, Error> {
    let view = partition.local_view();
    let log_time = read::status(&*view).map_err(internal_error)?.log_time;
    let mut cursors = partition.lock_cursors().await;
    // Due times are in log time, which may be ahead of this node's clock.
    let now = partition.time(node.now()).max(log_time);
    let due_between =
        |from, upto| read::due_deletions(&*view, from, upto, BATCH_ENTRIES).map_err(internal_error);
    let entries = due_between(cursors.deletions, now)?;
    // The next scan must also find the entries that are queued from now on, which are due at `log_time` or later.
    let first_due = entries.first().map_or(now, |first| first.key.due);
    cursors.deletions = first_due.min(log_time);
    if !entries.is_empty() {
        return Ok(DeletionBatch { entries, upto: now });
    }

    // Nothing is due, so only a lack of space can lead to a batch.
    if node.volumes_are_full() {
        // The scan begins beyond the ordinary grace periods and a retry, to find the packs whose objects were moved
        // out. Those are kept longer, for backups, but full volumes need their space now.
        let config = &node.config;
        let from = now + config.delete_grace.max(ABANDON_GRACE) + RETRY_DELAY + LogTime::RESOLUTION;
        let upto = now + config.bounded_pack_grace().saturating_sub(SHORT_GRACE);
        let entries = due_between(from, upto)?;
        if !entries.is_empty() {
            return Ok(DeletionBatch { entries, upto });
        }
    }
    // Skip the entries that are due within `ABANDON_GRACE`. They may be the chunks of abandoned rebuilds, which must
    // get their full grace period, because they may still be on their way to a disk.
    let from = cursors.early_deletions.max(now + ABANDON_GRACE + LogTime::RESOLUTION);
    let upto = now + node.config.delete_grace.saturating_sub(SHORT_GRACE);
    if !node.is_full() || from > upto {
        cursors.early_deletions = LogTime::MIN;
        return Ok(DeletionBatch { entries, upto: now });
    }
    let entries = due_between(from, upto)?;
    cursors.early_deletions = entries.first().map_or(upto, |first| first.key.due);
    Ok(DeletionBatch { entries, upto })
}

pub(super) struct DeletionWorker {
    pub(super) leader: PartitionLeader,
}

impl BackgroundTask for DeletionWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let DeletionBatch { entries, upto } =
            next_batch(&self.leader.node, &self.leader.partition).await?;
        if entries.is_empty() {
            return Ok(IDLE);
        }
        meter.count(entries.len() as u64);
        delete_batch(&self.leader, entries, upto).await?;
        Ok(NextStep::More)
    }
}

/// Deletes the chunks of some entries, and postpones the unfinished entries beyond `upto`.
async fn delete_batch(
    leader: &PartitionLeader,
    due: Vec<DueDeletion>,
    upto: LogTime,
) -> Result<(), Error> {
    let node = &leader.node;
    // Use one map for judging and for deleting, so that no chunk is deleted unchecked because its volume came back in
    // between.
    let map = node.registry.logged_map()?;
    // In a full cluster, free space matters more than reads in progress.
    let protects_readers = !node.is_full();
    let (being_read, due): (Vec<_>, Vec<_>) = due.into_iter().partition(|deletion| {
        let blob = deletion.chunks.first().map(|(_, chunk)| &chunk.blob);
        protects_readers && blob.is_some_and(|blob| node.downloads.delays_deletion(blob))
    });
    let remaining = delete_unneeded_chunks(leader, &map, &due).await?;

    let now = node.time();
    // A full cluster deletes early, and needs a volume's space as soon as the volume is back.
    let is_early = upto > leader.log_time();
    let wait =
        |volume: &VolumeId| if is_early { RETRY_DELAY } else { retry_delay(&map, *volume, now) };
    let mut done = Vec::new();
    let mut postponed = Vec::new();
    let grace = node.config.delete_grace.max(SHORT_GRACE);
    for DueDeletion { key, chunks } in being_read {
        let volumes: BTreeSet<VolumeId> = chunks.iter().map(|(volume, _)| *volume).collect();
        postponed.push(PostponedDeletion {
            key,
            due: upto + grace,
            volumes: Vec::from_iter(volumes),
        });
    }
    for deletion in due {
        let remains = |place: &&(VolumeId, ChunkName)| remaining.contains_key(*place);
        let volumes: BTreeSet<VolumeId> =
            deletion.chunks.iter().filter(remains).map(|(volume, _)| *volume).collect();
        match volumes.iter().map(wait).min() {
            None => done.push(deletion.key),
            Some(wait) => {
                let volumes = Vec::from_iter(volumes);
                postponed.push(PostponedDeletion { key: deletion.key, due: upto + wait, volumes });
            }
        }
    }
    metrics::counter!("cairn_deletions_total").increment(done.len() as u64);
    leader.propose(Command::DeletionsDone { done, postponed }).await?;
    Ok(())
}

/// Deletes the chunks of `due`, except those that the metadata or a repair needs. Returns the chunks to retry later.
async fn delete_unneeded_chunks(
    leader: &PartitionLeader,
    map: &Arc<ClusterMap>,
    due: &[DueDeletion],
) -> Result<RemainingChunks, Error> {
    let verdicts =
        judge_chunks(&*leader.partition.local_view(), map, due).map_err(internal_error)?;
    let mut remaining = keep_last_copies(leader, &verdicts).await?;
    let mut by_volume: BTreeMap<VolumeId, Vec<ChunkName>> = BTreeMap::new();
    for &(volume, chunk) in due.iter().flat_map(|deletion| &deletion.chunks) {
        let may_be_last_copy = remaining.contains_key(&(volume, chunk));
        // A recovery may have adopted a chunk that was queued.
        let is_referenced = verdicts.get(&(volume, chunk)) == Some(&ChunkVerdict::Referenced);
        if !may_be_last_copy && !is_referenced {
            by_volume.entry(volume).or_default().push(chunk);
        }
    }
    // Call all volumes concurrently, so that a slow one delays no other.
    let mut calls = JoinSet::new();
    for (volume, chunks) in by_volume {
        let node = leader.node.clone();
        let map = map.clone();
        calls.spawn(async move { delete_on_volume(&node, &map, volume, &chunks).await });
    }
    while let Some(result) = calls.join_next().await {
        remaining.append(&mut result.map_err(|e| Error::internal(e.to_string()))?);
    }
    for ((volume, chunk), reason) in &remaining {
        tracing::debug!(%volume, %chunk, reason, "a chunk could not be deleted yet");
    }
    Ok(remaining)
}

/// Returns the chunks that may be the last copies of their positions, and offers them to repairs as sources. They
/// include the replaced chunks whose replacements cannot be verified now.
async fn keep_last_copies(
    leader: &PartitionLeader,
    verdicts: &BTreeMap<(VolumeId, ChunkName), ChunkVerdict>,
) -> Result<RemainingChunks, Error> {
    let reported_map = leader.node.registry.map()?;
    let mut kept = Vec::new();
    let mut replaced = Vec::new();
    for (&old, &verdict) in verdicts {
        match verdict {
            ChunkVerdict::LastCopy => kept.push(old),
            ChunkVerdict::Replaced(replacement, replacement_volume)
                if is_up(&reported_map, replacement_volume) =>
            {
                replaced.push((old, (replacement, replacement_volume)))
            }
            ChunkVerdict::Replaced(..) => kept.push(old),
            _ => {}
        }
    }
    let replacements: Vec<_> = replaced.iter().map(|(_, replacement)| *replacement).collect();
    let verified = leader.confirm_damage(&replacements).await?;
    for (old, replacement) in replaced {
        if verified.is_lost_or_unknown(&replacement) {
            kept.push(old);
        }
    }
    for &(volume, chunk) in &kept {
        leader.node.repairs.last_copies.add(chunk, volume);
    }
    Ok(kept.into_iter().map(|old| (old, "it may be the last copy".to_owned())).collect())
}

/// Asks the metadata whether chunks are still needed. Skips the chunks of blobs that no longer exist, and those on
/// volumes that are down.
fn judge_chunks(
    view: &dyn kvstore::Read,
    map: &ClusterMap,
    due: &[DueDeletion],
) -> Result<BTreeMap<(VolumeId, ChunkName), ChunkVerdict>, state::Failure> {
    let mut verdicts = BTreeMap::new();
    let same_blob =
        |(_, a): &(VolumeId, ChunkName), (_, b): &(VolumeId, ChunkName)| a.blob == b.blob;
    for chunks in due.iter().flat_map(|deletion| deletion.chunks.chunk_by(same_blob)) {
        let (_, first_chunk) = chunks[0];
        if read::blob_owner(view, &first_chunk.blob)?.is_none() {
            continue;
        }
        for &(volume, chunk) in chunks.iter().filter(|(volume, _)| is_up(map, *volume)) {
            verdicts.insert((volume, chunk), read::judge_queued(view, chunk, volume)?);
        }
    }
    Ok(verdicts)
}

fn is_up(map: &ClusterMap, volume: VolumeId) -> bool {
    map.volume(volume).is_some_and(|volume| volume.liveness == Liveness::Up)
}

/// The retry delay for a volume, which is the time that the volume has been down. The delay must grow, because every
/// repaired chunk leaves an entry for its dead volume, and all those entries are retried until the volume is marked
/// out.
fn retry_delay(map: &ClusterMap, volume: VolumeId, now: u64) -> Duration {
    let since = map.volume(volume).and_then(|volume| volume.standing.down_since);
    Duration::from_micros(now.saturating_sub(since.unwrap_or(now)))
        .clamp(RETRY_DELAY, MAX_RETRY_DELAY)
}

/// Deletes chunks of one volume, and returns those that remain.
async fn delete_on_volume(
    node: &Node,
    map: &ClusterMap,
    volume: VolumeId,
    chunks: &[ChunkName],
) -> RemainingChunks {
    let mut remaining = RemainingChunks::new();
    for chunks in chunks.chunks(REQUEST_CHUNKS) {
        match send_delete_request(node, map, volume, chunks).await {
            Ok(failures) => {
                remaining.extend(failures.into_iter().map(|(chunk, why)| ((volume, chunk), why)));
            }
            Err(error) => {
                remaining.extend(chunks.iter().map(|chunk| ((volume, *chunk), error.to_string())));
            }
        }
    }
    remaining
}

/// Sends one request. A volume that is out and down counts as empty. A volume that is missing from this node's map,
/// which may be older than the entry, may still have the chunks.
async fn send_delete_request(
    node: &Node,
    map: &ClusterMap,
    volume: VolumeId,
    chunks: &[ChunkName],
) -> Result<Vec<(ChunkName, String)>, Error> {
    let entry = find_volume(map, volume)?;
    match (entry.administrative, entry.liveness) {
        (Administrative::Out, Liveness::Down) => Ok(Vec::new()),
        (_, Liveness::Down) => Err(Error::unavailable(format!("volume {volume} is down"))),
        (_, Liveness::Up) => node.delete_chunks(entry, chunks).await,
    }
}
