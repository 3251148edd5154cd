//! Examines a partition's chunks on a [suspect](PartitionLeader::suspects) volume, and queues the lost ones for repair.
//!
//! An examination checks that the file of every chunk exists. It also reads chunks, for as long as reading keeps
//! finding damage: one bad sector must not cost days of reading, and a badly corrupted disk must not look healthy.
//!
//! A volume is a *suspect* from the loss of one of its chunks until its examination. To *reconcile* a page of the
//! volume's listing is to compare it with the chunk maps; the *unlisted* chunks are referenced, but not in the listing.

use super::reconcile::{
    listing::{VolumeArea, list_chunks},
    reconcile_listing,
};
use meta::upkeep::{IDLE, PartitionLeader, VolumeLosses, find_volume};
use model::{Backoff, BlobId, ChunkName, Error, Liveness, VolumeId};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Reading stops when it has found no damage for this long.
const CLEAN_READ_TIME: Duration = Duration::from_secs(2);

/// Chunks that one step reads.
const STEP_CHUNKS: usize = 8;

/// The delays after failed examinations.
const RETRY_DELAYS: Backoff =
    Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(10 * 60) };

/// The examination worker. A new leader restarts an unfinished examination.
pub(super) struct ExaminationWorker {
    leader: PartitionLeader,
    current: Option<ExaminationProgress>,
    /// The volumes whose last examination failed.
    retries: BTreeMap<VolumeId, Retry>,
}

struct Retry {
    delay: Duration,
    not_before: Instant,
}

struct ExaminationProgress {
    volume: VolumeId,
    /// The volume's losses when the examination began. After a later loss, the volume remains a suspect.
    losses: VolumeLosses,
    has_checked_files: bool,
    /// The first blob that is not reconciled yet; `None` after the last.
    cursor: Option<BlobId>,
    /// Listed chunks that are not read yet.
    unread: Vec<(ChunkName, VolumeId)>,
    /// How much longer chunks are read, unless more damage is found.
    reading_left: Duration,
}

impl BackgroundTask for ExaminationWorker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let Some(mut progress) = self.current.take() else {
            self.current = self.begin()?;
            return Ok(if self.current.is_some() { NextStep::More } else { IDLE });
        };
        let volume = progress.volume;
        match progress.advance(&self.leader).await {
            Ok(false) => self.current = Some(progress),
            Ok(true) => {
                self.leader.mark_examined(volume, progress.losses).await?;
                self.retries.remove(&volume);
            }
            Err(error) => {
                let last_delay =
                    self.retries.get(&volume).map_or(Duration::ZERO, |retry| retry.delay);
                let pause = RETRY_DELAYS.after(last_delay);
                let partition = self.leader.partition.id();
                tracing::info!(%partition, %volume, %error, ?pause, "cannot examine a volume");
                self.retries
                    .insert(volume, Retry { delay: pause, not_before: Instant::now() + pause });
            }
        }
        Ok(NextStep::More)
    }
}

impl ExaminationWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, current: None, retries: BTreeMap::new() }
    }

    /// Picks the suspect volume that has gone longest without a new loss, so that a volume that keeps losing chunks
    /// cannot starve the others.
    fn begin(&self) -> Result<Option<ExaminationProgress>, Error> {
        let suspects = self.leader.suspects()?;
        if suspects.is_empty() {
            return Ok(None);
        }
        let map = self.leader.node.registry.map()?;
        let mut ready = Vec::new();
        for (id, losses) in suspects {
            let is_due =
                self.retries.get(&id).is_none_or(|retry| retry.not_before <= Instant::now());
            let Some(volume) = map.volume(id) else { continue };
            if is_due && volume.liveness == Liveness::Up {
                ready.push((volume, losses));
            }
        }
        let next = ready.into_iter().min_by_key(|(_, losses)| losses.last_loss_at);
        let Some((volume, losses)) = next else { return Ok(None) };
        Ok(Some(ExaminationProgress {
            volume: volume.id,
            losses,
            has_checked_files: false,
            cursor: Some(BlobId::NONE),
            unread: Vec::new(),
            // Chunks on a remote volume are not read, because the provider bills every byte.
            reading_left: if volume.is_remote() { Duration::ZERO } else { CLEAN_READ_TIME },
        }))
    }
}

impl ExaminationProgress {
    /// Runs one step, and returns whether the examination is complete. The volume first checks its files. The steps
    /// then alternate between listing a page of chunks and reading the chunks of that page.
    async fn advance(&mut self, leader: &PartitionLeader) -> Result<bool, Error> {
        // One step at a time on a node: all partitions examine the same disk.
        let _guard = leader.node.workers.examination_lock.lock().await;
        let map = leader.node.registry.map()?;
        let volume = find_volume(&map, self.volume)?;
        if !self.has_checked_files {
            self.has_checked_files =
                leader.node.check_files(volume, self.losses.last_loss_at, true).await?;
        } else if !self.unread.is_empty() && !self.reading_left.is_zero() {
            let batch = self.unread.split_off(self.unread.len().saturating_sub(STEP_CHUNKS));
            let began = Instant::now();
            self.reading_left = match queue_lost(leader, &batch).await? {
                0 => self.reading_left.saturating_sub(began.elapsed()),
                _ => CLEAN_READ_TIME,
            };
        } else if let Some(from) = self.cursor
            && let Some(listing) =
                list_chunks(leader, &map, [volume].into_iter(), VolumeArea::Chunks, from).await
        {
            if listing.volumes.is_empty() {
                return Err(Error::unavailable("cannot list the chunks of the volume"));
            }
            self.unread = listing.chunks.iter().copied().collect();
            let reconciled = reconcile_listing(leader, listing).await?;
            // The chunks from `reconciled.next` on are listed again with the next page.
            self.unread.retain(|(chunk, _)| reconciled.next.is_none_or(|next| chunk.blob < next));
            queue_lost(leader, &reconciled.unlisted).await?;
            self.cursor = reconciled.next;
        } else {
            return Ok(true);
        }
        Ok(false)
    }
}

/// Verifies chunks, queues the lost ones for repair, and returns their number. Does not mark their volume as a suspect,
/// because it already is one.
async fn queue_lost(
    leader: &PartitionLeader,
    chunks: &[(ChunkName, VolumeId)],
) -> Result<usize, Error> {
    let verified = leader.verify_referenced(chunks).await?;
    leader.queue_repairs(&verified).await?;
    match verified.unknown.first() {
        Some((chunk, _)) => Err(Error::unavailable(format!("chunk {chunk} cannot be verified"))),
        None => Ok(verified.lost.len()),
    }
}
