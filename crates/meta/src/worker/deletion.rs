//! Deletes the chunks of deleted data once their grace period is over. An entry leaves the queue only when all its
//! chunks are gone, so none is forgotten across restarts and dead volumes.

use super::{IDLE, PartitionLeader, internal_error, repair::ABANDON_GRACE};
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
    time::Duration,
};
use tokio::task::JoinSet;
use work::{BackgroundTask, NextStep, WorkMeter};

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

/// Returns the next batch of the queue. While the cluster is full, deleted chunks are kept only for [`SHORT_GRACE`],
/// because users are deleting to free space.
pub(crate) async fn next_batch(node: &Node, partition: &Partition) -> Result<DeletionBatch, Error> {
    let view = partition.local_view();

    let log_time = read::status(&*view).map_err(internal_error)?.log_time;
    let mut cursors = partition.lock_cursors().await;
    // Due times are in log time, which may be ahead of this node's clock.
    let now = partition.time(node.now()).max(log_time);
    let due =
        |from, upto| read::due_deletions(&*view, from, upto, BATCH_ENTRIES).map_err(internal_error);
    let entries = due(cursors.deletions, now)?;
    // Entries queued from now on are due at log time or later. Existing entries that are not due yet are due after
    // this node's clock, which may be behind log time.
    let first = entries.first().map_or(now, |first| first.key.due);
    cursors.deletions = first.min(log_time);
    if !entries.is_empty() {
        return Ok(DeletionBatch { entries, upto: now });
    }
    // Abandoned chunks get their full grace period: they may still be on their way to a disk.
    let from = cursors.early_deletions.max(now + ABANDON_GRACE + LogTime::RESOLUTION);
    let upto = now + node.config.delete_grace.saturating_sub(SHORT_GRACE);
    if node.volumes_are_full() {
        // Only packs whose objects were moved out are due this late. They are kept for backups, but full volumes need
        // their space now.
        let config = &node.config;
        let from = now + config.delete_grace.max(ABANDON_GRACE) + RETRY_DELAY + LogTime::RESOLUTION;
        let upto = now + config.bounded_pack_grace().saturating_sub(SHORT_GRACE);
        let entries = due(from, upto)?;
        if !entries.is_empty() {
            return Ok(DeletionBatch { entries, upto });
        }
    }
    if !node.is_full() || from > upto {
        cursors.early_deletions = LogTime::MIN;
        return Ok(DeletionBatch { entries, upto: now });
    }
    let entries = due(from, upto)?;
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
    let verdicts =
        judge_chunks(&*leader.partition.local_view(), &map, &due).map_err(internal_error)?;
    let mut remaining = keep_last_copies(leader, &verdicts).await?;
    // A recovery may have adopted a chunk that was queued.
    let is_deletable = |chunk: &&(VolumeId, ChunkName)| {
        !remaining.contains_key(chunk) && verdicts.get(chunk) != Some(&ChunkVerdict::Referenced)
    };
    let mut by_volume: BTreeMap<VolumeId, Vec<ChunkName>> = BTreeMap::new();
    for (volume, chunk) in due.iter().flat_map(|deletion| &deletion.chunks).filter(is_deletable) {
        by_volume.entry(*volume).or_default().push(*chunk);
    }
    // Call all volumes concurrently, so that a slow one delays no other.
    let mut volumes: JoinSet<RemainingChunks> = by_volume
        .into_iter()
        .map(|(volume, chunks)| {
            let (node, map) = (node.clone(), map.clone());
            async move { delete_on_volume(&node, &map, volume, &chunks).await }
        })
        .collect();
    while let Some(result) = volumes.join_next().await {
        remaining.append(&mut result.map_err(|e| Error::internal(e.to_string()))?);
    }
    for ((volume, chunk), reason) in &remaining {
        tracing::debug!(%volume, %chunk, reason, "a chunk could not be deleted yet");
    }
    let now = node.time();
    // A full cluster deletes early, and needs a volume's space as soon as the volume is back.
    let is_early = upto > leader.log_time();
    let wait =
        |volume: &VolumeId| if is_early { RETRY_DELAY } else { retry_delay(&map, *volume, now) };
    let (mut done, mut postponed) = (Vec::new(), Vec::new());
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

/// The replaced chunks whose replacements cannot be verified now. Repair may need them.
async fn keep_last_copies(
    leader: &PartitionLeader,
    verdicts: &BTreeMap<(VolumeId, ChunkName), ChunkVerdict>,
) -> Result<RemainingChunks, Error> {
    let (reported, copies) = (leader.node.registry.map()?, &leader.node.repairs.last_copies);
    let (mut kept, mut replaced) = (Vec::new(), Vec::new());
    for (&old, &verdict) in verdicts {
        match verdict {
            ChunkVerdict::LastCopy => kept.push(old),
            ChunkVerdict::Replaced(replacement, replacement_volume)
                if is_up(&reported, replacement_volume) =>
            {
                replaced.push((old, (replacement, replacement_volume)))
            }
            ChunkVerdict::Replaced(..) => kept.push(old),
            _ => {}
        }
    }
    let replacements: Vec<_> = replaced.iter().map(|(_, replacement)| *replacement).collect();
    let verified = leader.confirm_damage(&replacements).await?;
    kept.extend(
        replaced
            .into_iter()
            .filter(|(_, replacement)| verified.is_lost_or_unknown(replacement))
            .map(|(old, _)| old),
    );
    kept.iter().for_each(|(volume, chunk)| copies.add(*chunk, *volume));
    Ok(kept.into_iter().map(|old| (old, "it may be the last copy".to_owned())).collect())
}

/// Judges the chunks that could be deleted now, and whose blobs still exist.
fn judge_chunks(
    view: &dyn kvstore::Read,
    map: &ClusterMap,
    due: &[DueDeletion],
) -> Result<BTreeMap<(VolumeId, ChunkName), ChunkVerdict>, state::Failure> {
    let mut verdicts = BTreeMap::new();
    for chunks in
        due.iter().flat_map(|deletion| deletion.chunks.chunk_by(|a, b| a.1.blob == b.1.blob))
    {
        if read::blob_owner(view, &chunks[0].1.blob)?.is_none() {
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

/// The retry delay for a volume: as long as it has been down. Every repaired chunk leaves an entry for its dead volume,
/// and all those entries are retried until the volume is marked out.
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
