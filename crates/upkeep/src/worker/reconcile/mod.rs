//! Reconciles the volumes with a partition's metadata: queues missing chunks for repair, and collects garbage.
//! Operators know this worker as `comparison`.
//!
//! A pass first reviews and purges the trash of earlier passes, and then scans the partition's blobs.
//! [`state::read::reconcile_chunks`] decides about each chunk; this worker only acts on the verdicts.
//!
//! An operator's request for a pass is dated by the epoch of the cluster map. A pass satisfies the requests up to the
//! epoch in which it began.
//!
//! A *stray* is a listed chunk that no chunk map references, and an *orphan* is a stray for which no chunk map has a
//! position. Garbage first goes to its volume's trash, and a later pass purges it. Too many orphans trip the volume's
//! *circuit breaker*: they are then *held*, until an operator releases them.
//!
//! A volume's `standing` has two more epochs, each 0 if the event never happened: `garbage_allowed` of the last
//! release, and `reverted` of the last time that the volume was found *rolled back* to an older state.

mod breaker;
pub(crate) mod listing;
mod trash;

use breaker::GarbageBreaker;
use futures::future::join_all;
use listing::{VolumeArea, list_chunks};
use meta::upkeep::{IDLE, PartitionLeader, internal_error};
use model::{
    BlobId, ChunkName, ClusterMap, Error, Liveness, Passes, Stage, VolumeId, Worker, WorkerPass,
};
use state::{
    Command, LogTime,
    read::{self, ChunkVerdict, ListedChunks},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;
use work::{BackgroundTask, NextStep, WorkMeter};

/// Maximum delay of a partition's first pass. An upgrade can be rolled back during that time.
const FIRST_PASS_DELAY: Duration = Duration::from_secs(3600);

/// Minimum time before another pass for a volume that was rolled back, and that the last pass could not list.
const ROLLED_BACK_RETRY_DELAY: Duration = Duration::from_secs(10);

/// Minimum time before another pass for any other volume that the last pass could not list.
const SKIPPED_RETRY_DELAY: Duration = Duration::from_secs(6 * 3600);

/// Minimum number of metachunks that a step reads.
const STEP_METACHUNKS: usize = 4096;

pub(super) struct ReconcileWorker {
    leader: PartitionLeader,
    /// When this node became the leader, or finished its last pass.
    idle_since: Instant,
    breaker: GarbageBreaker,
    /// When this leader started the pass.
    pass_began: Instant,
    /// The volumes that have checked their files since `pass_began`, or have failed to.
    checked_volumes: BTreeSet<VolumeId>,
}

impl BackgroundTask for ReconcileWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let map = self.leader.node.registry.map()?;
        let mut passes = read::passes(&*self.leader.partition.local_view(), Worker::Comparison)
            .map_err(internal_error)?;
        let Some(mut pass) = passes.current.clone() else {
            if !self.is_due(&map, &passes) {
                return Ok(IDLE);
            }
            self.begin(&map, passes).await?;
            return Ok(NextStep::More);
        };
        let chunks_before = pass.counts.chunks;
        let next = match pass.stage {
            Stage::Review | Stage::Purge => {
                trash::step(&self.leader, &map, &mut passes, &mut pass).await?
            }
            Stage::Walk => self.reconcile_next_blobs(&map, &mut passes, &mut pass).await?,
        };
        let chunks = pass.counts.chunks - chunks_before;
        let last_epoch = passes.last.as_ref().map_or(0, |last| last.epoch);
        pass.position = next.unwrap_or(BlobId::NONE);
        // At the end of a stage the next one begins: review, purge (if allowed), and then the walk over the blobs.
        passes.current = match (next, pass.stage) {
            (Some(_), _) => Some(pass),
            (None, Stage::Review) if self.may_purge(&map, &passes) => {
                Some(WorkerPass { stage: Stage::Purge, ..pass })
            }
            (None, Stage::Review | Stage::Purge) => Some(WorkerPass { stage: Stage::Walk, ..pass }),
            (None, Stage::Walk) => {
                self.finish(&map, &mut passes, pass);
                None
            }
        };
        self.leader.save_passes(Worker::Comparison, &mut passes).await?;
        meter.count(chunks);
        let node = &self.leader.node;
        let rate = || {
            let settings = node.registry.settings();
            let requested = settings.of(Worker::Comparison).requested;
            // A pass that an operator requested has no rate limit.
            if last_epoch < requested { 0 } else { settings.rate(Worker::Comparison) }
        };
        node.workers.rate_limiter(Worker::Comparison, None).acquire(chunks, rate).await;
        Ok(NextStep::More)
    }
}

impl ReconcileWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        let now = Instant::now();
        Self {
            leader,
            idle_since: now,
            breaker: GarbageBreaker::default(),
            pass_began: now,
            checked_volumes: BTreeSet::new(),
        }
    }

    fn period(&self) -> Duration {
        self.leader.node.worker_period(Worker::Comparison)
    }

    /// Whether a pass is due: an operator has requested one, the period is over, or a volume that is up needs one. A
    /// volume does if its garbage was released, if it was rolled back and not reconciled since, or if the last pass
    /// skipped it.
    fn is_due(&self, map: &ClusterMap, passes: &Passes) -> bool {
        let last = passes.last.as_ref();
        let idle = self.idle_since.elapsed();
        let last_epoch = last.map_or(0, |last| last.epoch);
        let is_requested =
            self.leader.node.registry.settings().of(Worker::Comparison).requested > last_epoch;
        let needs_pass = |volume: &model::Volume| {
            let has_released_garbage = volume.standing.garbage_allowed > last_epoch;
            let is_rollback_new = volume.standing.reverted > last_epoch;
            let is_rollback_due =
                passes.doubts(volume) && (is_rollback_new || idle >= ROLLED_BACK_RETRY_DELAY);
            let was_skipped = last.is_some_and(|last| last.skipped.contains(&volume.id));
            let is_retry_due = was_skipped && idle >= SKIPPED_RETRY_DELAY;
            volume.liveness == Liveness::Up
                && (has_released_garbage || is_rollback_due || is_retry_due)
        };
        let is_time = match last {
            // Wait for the trash to age, or passes in quick succession would never purge it.
            Some(last) => {
                self.has_period_passed(LogTime::from_micros(last.began))
                    && self.is_trash_old(passes)
            }
            None => idle >= FIRST_PASS_DELAY.min(self.period()),
        };
        is_requested || is_time || map.volumes.iter().any(needs_pass)
    }

    /// Whether a period has passed since a log time, or the clock was set back since. The period may pass in log time
    /// or by the clock, because log time runs slower than the clock while it is ahead.
    fn has_period_passed(&self, since: LogTime) -> bool {
        let view = self.leader.partition.local_view();
        let date = read::date_at(&*view, since).unwrap_or(Some(since.assumed_date()));
        self.leader.log_time() >= since + self.period()
            || date.is_none_or(|date| self.leader.node.date() >= date + self.period())
    }

    /// Whether the trash has been kept long enough for slow readers, and for an operator to intervene.
    fn is_trash_old(&self, passes: &Passes) -> bool {
        let config = &self.leader.node.config;
        let undo_window = config.upload_limit.min(self.period() / 2);
        let wait = undo_window.max(config.delete_grace);
        self.leader.log_time() >= LogTime::from_micros(passes.trashed_at) + wait
    }

    /// Whether the trash may be purged: it is old enough, and no volume has an *alarm*. A review raises an alarm when
    /// it finds a referenced chunk in the trash, and an operator must acknowledge that.
    fn may_purge(&self, map: &ClusterMap, passes: &Passes) -> bool {
        self.is_trash_old(passes)
            && !map.volumes.iter().any(|volume| volume.exists() && passes.is_alarmed_by(volume))
    }

    async fn begin(&mut self, map: &ClusterMap, mut passes: Passes) -> Result<(), Error> {
        let now = self.leader.log_time();
        // No upload that began more than `upload_limit` ago may commit from now on, so its chunks can be collected.
        let millis = (now - self.leader.node.config.upload_limit).as_millis();
        self.leader.propose(Command::RaiseFence { millis }).await?;
        self.breaker = GarbageBreaker::default();
        self.pass_began = Instant::now();
        self.checked_volumes.clear();
        // A backup knows nothing of the chunks that were trashed between it and the restore, so assume that some were
        // trashed at the restore.
        let recovery = read::recovery(&*self.leader.partition.local_view());
        if let Some(recovery) = recovery.map_err(internal_error)? {
            passes.trashed_at = passes.trashed_at.max(recovery.began);
        }
        // If nothing was ever trashed, there is no trash to review.
        let stage = if passes.trashed_at == 0 { Stage::Walk } else { Stage::Review };
        let mut pass = WorkerPass::new(map.epoch, now.as_micros(), stage);
        // A tripped circuit breaker stays tripped until an operator resets it.
        if let Some(last) = &passes.last {
            let is_still_held = |id: &&VolumeId| {
                map.volume(**id).is_some_and(|volume| {
                    volume.exists() && volume.standing.garbage_allowed <= last.epoch
                })
            };
            pass.held.extend(last.held.keys().filter(is_still_held).map(|id| (*id, 0)));
        }
        passes.current = Some(pass);
        Ok(self.leader.save_passes(Worker::Comparison, &mut passes).await?)
    }

    fn finish(&mut self, map: &ClusterMap, passes: &mut Passes, mut pass: WorkerPass) {
        // A breaker stays tripped only if the pass has held chunks, or could not list the volume.
        pass.held.retain(|id, chunks| *chunks > 0 || pass.skipped.contains(id));
        // Record the rollbacks that this pass has reconciled.
        for volume in map.volumes.iter().filter(|volume| !pass.skipped.contains(&volume.id)) {
            let was_rolled_back_before_pass = (1..=pass.epoch).contains(&volume.standing.reverted);
            if was_rolled_back_before_pass {
                passes.settled.insert(volume.id, volume.standing.reverted);
            }
        }
        let partition = self.leader.partition.id();
        let counts = pass.counts;
        tracing::debug!(%partition, counts.chunks, counts.missing, counts.trashed, counts.purged, "finished reconciling the volumes with the metadata");
        passes.last = Some(pass);
        self.idle_since = Instant::now();
    }

    /// Asks the volumes to check their indexes against their files. Returns whether all have finished. A volume that
    /// fails counts as skipped.
    async fn check_files(
        &mut self,
        map: &ClusterMap,
        pass: &mut WorkerPass,
        is_awaited: bool,
    ) -> bool {
        let node = &self.leader.node;
        let since = self.pass_began;
        let checked = &mut self.checked_volumes;
        let up =
            map.volumes.iter().filter(|volume| volume.exists() && volume.liveness == Liveness::Up);
        let unchecked: Vec<_> = up.filter(|volume| !checked.contains(&volume.id)).collect();
        let responses =
            join_all(unchecked.iter().map(|volume| node.check_files(volume, since, is_awaited)))
                .await;
        for (volume, response) in unchecked.iter().zip(&responses) {
            if let Err(error) = response {
                tracing::info!(volume = %volume.id, %error, "a volume cannot check its chunk files");
                pass.skipped.insert(volume.id);
            }
            let is_running = matches!(response, Ok(false));
            if !is_running {
                checked.insert(volume.id);
            }
        }
        unchecked.iter().all(|volume| checked.contains(&volume.id))
    }

    /// Reconciles the next blobs, and returns the blob at which to continue.
    async fn reconcile_next_blobs(
        &mut self,
        map: &ClusterMap,
        passes: &mut Passes,
        pass: &mut WorkerPass,
    ) -> Result<Option<BlobId>, Error> {
        let requested = self.leader.node.registry.settings().of(Worker::Comparison).requested;
        let is_awaited = passes.last.as_ref().map_or(0, |last| last.epoch) < requested;
        if !self.check_files(map, pass, is_awaited).await {
            return Ok(Some(pass.position));
        }
        let volumes = map.volumes.iter().filter(|volume| volume.exists());
        let listed =
            list_chunks(&self.leader, map, volumes.clone(), VolumeArea::Chunks, pass.position)
                .await;
        let Some(listing) = listed else { return Ok(None) };
        pass.skipped
            .extend(volumes.map(|volume| volume.id).filter(|id| !listing.volumes.contains(id)));
        let reconciled = reconcile_listing(&self.leader, listing).await?;
        pass.counts.chunks += reconciled.seen.values().sum::<u64>();
        let confirmed = self.leader.confirm_damage(&reconciled.unlisted).await?;
        pass.counts.missing += confirmed.lost.len() as u64;
        pass.skipped.extend(confirmed.unknown.iter().map(|(_, volume)| *volume));

        self.breaker.add_seen(&reconciled.seen);
        let garbage = self.select_garbage(map, passes, pass, reconciled.strays)?;
        if !garbage.is_empty() {
            // Record the time first, so that a new leader does not mistake this trash for old trash.
            passes.trashed_at = self.leader.log_time().as_micros();
            self.leader.save_passes(Worker::Comparison, passes).await?;
            let action = trash::TrashAction::Trash;
            pass.counts.trashed +=
                trash::send_trash_requests(&self.leader, map, action, garbage, pass).await;
        }
        Ok(reconciled.next)
    }

    /// Returns the unreferenced chunks that may go to the trash, by volume. Records in `pass` why others stay.
    fn select_garbage(
        &mut self,
        map: &ClusterMap,
        passes: &Passes,
        pass: &mut WorkerPass,
        strays: Vec<read::StrayChunk>,
    ) -> Result<BTreeMap<VolumeId, Vec<ChunkName>>, Error> {
        let last_epoch = passes.last.as_ref().map_or(0, |last| last.epoch);
        let registry = &self.leader.node.registry;
        // A volume that sends no heartbeats may not have registered yet, and its registration may show that the
        // metadata was rolled back. So its orphans wait.
        let unregistered = registry.without_heartbeat()?;
        let newer_than_metadata = registry.newer_volumes()?;
        // After a rollback, the missing objects may have chunks on any volume.
        let is_metadata_rolled_back = !newer_than_metadata.is_empty();
        let is_released_by_operator = |id| {
            !newer_than_metadata.contains(&id)
                && map.volume(id).is_some_and(|volume| volume.standing.garbage_allowed > last_epoch)
        };
        let recovery = recovery_with_losses(&self.leader)?;
        let mut garbage = BTreeMap::<VolumeId, Vec<ChunkName>>::new();
        for stray in strays {
            match stray.verdict {
                ChunkVerdict::Referenced | ChunkVerdict::Pending => {}
                ChunkVerdict::LastCopy => {
                    pass.counts.kept += 1;
                    self.leader.node.repairs.last_copies.add(stray.chunk, stray.volume);
                }
                ChunkVerdict::Orphan if unregistered.contains(&stray.volume) => {
                    pass.skipped.insert(stray.volume);
                }
                ChunkVerdict::Orphan if !is_released_by_operator(stray.volume) => {
                    let may_be_needed = is_metadata_rolled_back
                        || recovery.as_ref().is_some_and(|last| was_missed(last, &stray));
                    let is_volume_held = pass.held.contains_key(&stray.volume);
                    // The breaker comes last, because it counts every orphan that it lets through.
                    if may_be_needed || is_volume_held || self.breaker.blocks(stray.volume) {
                        *pass.held.entry(stray.volume).or_default() += 1;
                    } else {
                        garbage.entry(stray.volume).or_default().push(stray.chunk);
                    }
                }
                ChunkVerdict::Orphan | ChunkVerdict::Replaced(..) => {
                    garbage.entry(stray.volume).or_default().push(stray.chunk);
                }
            }
        }
        Ok(garbage)
    }
}

/// Whether a chunk existed at the restore, on a volume that the recovery did not search.
fn was_missed(recovery: &model::Recovery, stray: &read::StrayChunk) -> bool {
    stray.chunk.write.millis() <= recovery.began / 1000
        && recovery.pass.as_ref().is_some_and(|pass| !pass.volumes.contains(&stray.volume))
}

/// The last recovery, if some data is unreadable. An orphan that the recovery missed may be the re-encoded copy of
/// that data.
fn recovery_with_losses(leader: &PartitionLeader) -> Result<Option<model::Recovery>, Error> {
    let view = leader.partition.local_view();
    let has_losses =
        read::least_tolerance(&*view).map_err(internal_error)?.is_some_and(|least| least < 0);
    Ok(read::recovery(&*view).map_err(internal_error)?.filter(|_| has_losses))
}

/// Compares listed chunks with a fresh view of the metadata.
pub(crate) async fn reconcile_listing(
    leader: &PartitionLeader,
    listing: ListedChunks,
) -> Result<read::ReconcileResult, Error> {
    let view = leader.partition.linearizable_view().await?;
    let limit = listing.chunks.len().max(STEP_METACHUNKS);
    leader.run_long_read(move || read::reconcile_chunks(&*view, &listing, limit)).await
}
