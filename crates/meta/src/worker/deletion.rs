//! Deletes the chunks of what was deleted, once their time has come. An entry leaves the queue
//! only when every chunk of it is gone, so none is forgotten across restarts and dead volumes.

use super::{IDLE, Lead, failed};
use crate::{node::Node, partition::Partition, volumes::known, worker::repair::GIVE_UP_GRACE};
use model::{Administrative, ChunkName, ClusterMap, Error, Liveness, VolumeId};
use state::{
    Command, Postponed,
    read::{self, DueDeletion, Verdict},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::task::JoinSet;
use work::{Meter, Next, Work};

/// Entries taken from the queue at once.
const BATCH: usize = 256;

/// Chunks in one request to a chunk server.
const REQUEST_CHUNKS: usize = 1000;

/// How long deleted chunks stay for readers that are at them while the store is full. Later ones
/// find them missing and locate the object anew, or are told that it is gone.
pub(crate) const SHORT_GRACE: Duration = Duration::from_secs(3);

/// When chunks that were not deleted are tried again.
const RETRY: Duration = Duration::from_secs(30);

/// The longest wait for a volume that is down.
const LONGEST_RETRY: Duration = Duration::from_secs(24 * 3600);

/// Chunks that are left, with the reason.
type Left = BTreeMap<(VolumeId, ChunkName), String>;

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

    let log_time = read::status(&*view).map_err(failed)?.log_time;
    let mut turn = partition.turn().await;
    // When it is due was reckoned in log time, which this node's clock may be behind.
    let now = partition.time(node.now()).max(log_time);
    let due = |from, upto| read::due_deletions(&*view, from, upto, BATCH).map_err(failed);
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

pub(super) struct Deletions(pub(super) Lead);

impl Work for Deletions {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        let Due { entries, upto } = next(&self.0.node, &self.0.partition).await?;
        if entries.is_empty() {
            return Ok(IDLE);
        }
        meter.count(entries.len() as u64);
        work_off(&self.0, entries, upto).await?;
        Ok(Next::More)
    }
}

/// Deletes the chunks of some entries, and postpones those that are left beyond `upto`.
async fn work_off(lead: &Lead, due: Vec<DueDeletion>, upto: u64) -> Result<(), Error> {
    let node = &lead.node;
    // One map for both steps: no chunk is deleted unchecked because its volume came back between them.
    let map = node.0.registry.logged()?;
    let verdicts = verdicts(&*lead.partition.local(), &map, &due).map_err(failed)?;
    let mut left = last_copies(lead, &verdicts).await?;
    // A recovery may have adopted a chunk that was queued.
    let goes = |it: &&(VolumeId, ChunkName)| {
        !left.contains_key(it) && verdicts.get(it) != Some(&Verdict::Named)
    };
    let mut by_volume: BTreeMap<VolumeId, Vec<ChunkName>> = BTreeMap::new();
    for (volume, chunk) in due.iter().flat_map(|it| &it.chunks).filter(goes) {
        by_volume.entry(*volume).or_default().push(*chunk);
    }
    // All volumes at once: a slow one keeps no other waiting.
    let mut volumes: JoinSet<Left> = by_volume
        .into_iter()
        .map(|(volume, chunks)| {
            let (node, map) = (node.clone(), map.clone());
            async move { delete(&node, &map, volume, &chunks).await }
        })
        .collect();
    while let Some(ended) = volumes.join_next().await {
        left.append(&mut ended.map_err(|e| Error::internal(e.to_string()))?);
    }
    for ((volume, chunk), reason) in &left {
        tracing::debug!(%volume, %chunk, reason, "a chunk is left to delete");
    }
    let now = node.time();
    // A full store takes entries early, and needs the room of a volume as soon as that is back.
    let is_early = upto > lead.log_time();
    let wait = |volume: &VolumeId| if is_early { RETRY } else { patience(&map, *volume, now) };
    let (mut done, mut postponed) = (Vec::new(), Vec::new());
    for deletion in due {
        let is_left = |place: &&(VolumeId, ChunkName)| left.contains_key(*place);
        let volumes: BTreeSet<VolumeId> =
            deletion.chunks.iter().filter(is_left).map(|(volume, _)| *volume).collect();
        match volumes.iter().map(wait).min() {
            None => done.push(deletion.key),
            Some(wait) => {
                let (due, volumes) = (upto + wait.as_micros() as u64, Vec::from_iter(volumes));
                postponed.push(Postponed { key: deletion.key, due, volumes });
            }
        }
    }
    metrics::counter!("cairn_deletions_total").increment(done.len() as u64);
    lead.propose(Command::DeletionsDone { done, postponed }).await?;
    Ok(())
}

/// The chunks that were replaced, and whose replacements are not verified now. Repair may need them.
async fn last_copies(
    lead: &Lead,
    verdicts: &BTreeMap<(VolumeId, ChunkName), Verdict>,
) -> Result<Left, Error> {
    let (heard, spares) = (lead.node.0.registry.map()?, &lead.node.0.repairs.spares);
    let (mut kept, mut replaced) = (Vec::new(), Vec::new());
    for (&old, &verdict) in verdicts {
        match verdict {
            Verdict::LastCopy => kept.push(old),
            Verdict::Replaced(by, on) if is_up(&heard, on) => replaced.push((old, (by, on))),
            Verdict::Replaced(..) => kept.push(old),
            _ => {}
        }
    }
    let replacements: Vec<_> = replaced.iter().map(|(_, by)| *by).collect();
    let doubts = lead.confirm_damage(&replacements).await?;
    kept.extend(replaced.into_iter().filter(|(_, by)| doubts.has(by)).map(|(old, _)| old));
    kept.iter().for_each(|(volume, chunk)| spares.add(*chunk, *volume));
    Ok(kept.into_iter().map(|old| (old, "it may be the last copy".to_owned())).collect())
}

/// Judges the chunks that could be deleted now, and whose blobs still exist.
fn verdicts(
    view: &dyn store::Read,
    map: &ClusterMap,
    due: &[DueDeletion],
) -> Result<BTreeMap<(VolumeId, ChunkName), Verdict>, state::Failure> {
    let mut verdicts = BTreeMap::new();
    for chunks in due.iter().flat_map(|it| it.chunks.chunk_by(|a, b| a.1.blob == b.1.blob)) {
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
    map.volume(volume).is_some_and(|it| it.liveness == Liveness::Up)
}

/// The wait before the next try on a volume: as long as it has been down. Every repaired chunk leaves
/// an entry for its dead volume, and all of them are tried for as long as that is not given up.
fn patience(map: &ClusterMap, volume: VolumeId, now: u64) -> Duration {
    let since = map.volume(volume).and_then(|volume| volume.standing.down_since);
    Duration::from_micros(now.saturating_sub(since.unwrap_or(now))).clamp(RETRY, LONGEST_RETRY)
}

/// Deletes chunks of one volume; gives those that are left.
async fn delete(node: &Node, map: &ClusterMap, volume: VolumeId, chunks: &[ChunkName]) -> Left {
    let mut left = Left::new();
    for chunks in chunks.chunks(REQUEST_CHUNKS) {
        match delete_some(node, map, volume, chunks).await {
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
    map: &ClusterMap,
    volume: VolumeId,
    chunks: &[ChunkName],
) -> Result<Vec<(ChunkName, String)>, Error> {
    let known = known(map, volume)?;
    match (known.administrative, known.liveness) {
        (Administrative::Out, Liveness::Down) => Ok(Vec::new()),
        (_, Liveness::Down) => Err(Error::unavailable(format!("volume {volume} is down"))),
        (_, Liveness::Up) => node.delete_chunks(known, chunks).await,
    }
}
