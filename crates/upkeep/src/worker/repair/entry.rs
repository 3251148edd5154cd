//! One attempt to repair a metachunk from the repair queue.
//!
//! The attempt verifies the queued chunks, chooses sources and a target, checks the metachunk's other chunks, and
//! rebuilds one lost chunk. Its verdict tells the worker when to try the metachunk again.
//!
//! A *position* is a chunk's place in its metachunk. The verdict `Done` means only that no delay is needed: a metachunk
//! that is still queued is scheduled again at once. A *salvage* is a rebuild that also reads the intact blocks of
//! damaged chunks. A *last copy* is an unreferenced chunk that was kept because its position may have no other.

use super::{
    RebuildOutcome, RebuildTask,
    footers::FooterChecks,
    gate::CommandGates,
    targets::{choose_targets, verified_by_rebuild},
};
use futures::future::join_all;
use meta::upkeep::{
    CANDIDATES, MetachunkKey, PartitionLeader, RepairOutlook, RepairPriority, RepairProgress,
    RepairVerdict, VerifyResult,
};
use model::{BlobId, ChunkName, Error, Liveness, VolumeId, Worker};
use state::{
    Command, IntactPositions,
    read::{self, QueuedRepair, RepairRecord},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use work::WorkMeter;

/// A repair that waits longer than this for its rate limit releases its slot, which a weaker metachunk may need.
const RATE_LIMIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout for checking another chunk of the metachunk. A slow volume must not delay the repair.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

const NO_TARGET: &str =
    "no target volume: every writable volume already has a chunk of the metachunk";

/// The result of a repair attempt.
#[derive(Debug)]
pub struct AttemptResult {
    pub metachunk_key: MetachunkKey,
    /// When to retry.
    pub verdict: RepairVerdict,
}

/// One metachunk, and what is needed to repair it.
pub struct RepairAttempt {
    pub leader: PartitionLeader,
    pub progress: Arc<RepairProgress>,
    pub gate: Option<Arc<CommandGates>>,
    pub footers: Arc<FooterChecks>,
    /// How much of one of the node's repair slots the repair takes. Small repairs share a slot.
    pub shares: usize,
    pub meter: WorkMeter,
    pub outlook: RepairOutlook,
    /// Whether the attempt will probably find no target, like many before it.
    pub expects_no_target: bool,
    pub queued: QueuedRepair,
}

/// The condition of a metachunk's positions.
#[derive(Debug, Default)]
struct PositionAssessment {
    /// The intact positions, as a bit mask.
    intact: u32,
    /// The positions to rebuild.
    lost: Vec<u8>,
    /// The positions without a readable chunk.
    damaged: Vec<u8>,
    /// The damaged chunks that may still have intact blocks. Remote volumes are left out, because every futile attempt
    /// would cost money.
    salvageable: Vec<(ChunkName, VolumeId)>,
    /// Whether a position is on a volume that is down and may return.
    waits_for_volume: bool,
    /// Whether a chunk server gave no verdict.
    has_unverified_chunk: bool,
}

impl PositionAssessment {
    /// Adds the damaged chunks to `sources` if fewer than `needed` are intact, and returns whether it did. The rebuild
    /// verifies every block, and succeeds if each stripe has enough intact ones.
    fn add_salvageable(&self, sources: &mut Vec<(ChunkName, VolumeId)>, needed: usize) -> bool {
        let mut damaged = self.salvageable.clone();
        damaged
            .retain(|(chunk, _)| sources.iter().all(|(other, _)| other.position != chunk.position));
        // With exactly `needed` chunks, a bad block could not be replaced. So a salvage needs at least one more.
        let is_useful = sources.len() < needed && sources.len() + damaged.len() > needed;
        if is_useful {
            sources.extend(damaged);
        }
        is_useful
    }

    /// When to recheck the positions that are not lost.
    fn verdict(&self) -> RepairVerdict {
        if self.has_unverified_chunk {
            RepairVerdict::Failed
        } else if self.waits_for_volume {
            RepairVerdict::WaitsForVolume
        } else {
            RepairVerdict::Done
        }
    }

    /// When to retry after the lost positions have met an obstacle. Of two verdicts, the greater one applies.
    fn verdict_with(&self, obstacle: RepairVerdict) -> RepairVerdict {
        self.verdict().max(obstacle)
    }
}

/// The chunks that a rebuild can read.
struct RebuildSources {
    chunks: Vec<(ChunkName, VolumeId)>,
    /// The positions of the intact ones among `chunks`, best first.
    intact: Vec<u8>,
    /// Whether `chunks` includes damaged chunks, because too few are intact.
    is_salvage: bool,
    /// The lost positions that `chunks` suffice for.
    rebuildable: Vec<u8>,
}

impl RepairAttempt {
    /// Waits for a slot, and rebuilds one chunk. If more chunks are lost, the metachunk is scheduled again, at its new
    /// tolerance.
    pub async fn repair(self) -> AttemptResult {
        let metachunk_key = MetachunkKey::of(&self.queued.repair);
        let verdict = self.try_repair(metachunk_key).await.unwrap_or_else(|error| {
            self.record_failure(&error.to_string());
            RepairVerdict::Failed
        });
        AttemptResult { metachunk_key, verdict }
    }

    fn record_failure(&self, why: &str) {
        let RepairRecord { blob, metachunk, .. } = &self.queued.repair;
        tracing::info!(partition = %self.leader.partition.id(), %blob, metachunk, why, "cannot repair a metachunk");
        self.count_failure(why);
    }

    fn count_failure(&self, why: &str) {
        metrics::counter!("cairn_repairs_failed_total").increment(1);
        self.progress.edit(|counts| {
            counts.failed += 1;
            counts.last_error = Some(why.to_owned());
        });
    }

    /// Makes the attempt, and returns when the metachunk is to be tried again.
    async fn try_repair(&self, metachunk_key: MetachunkKey) -> Result<RepairVerdict, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let QueuedRepair { key, repair } = &self.queued;
        let priority =
            RepairPriority::Repair { survivable: key.tolerance, queued: repair.queued.as_micros() };
        let _slot = node.repairs.scheduler.acquire_shares(priority, self.shares).await;
        let guard = node.repairs.locks.lock(metachunk_key).await;
        let metachunk_info =
            read::metachunk_of_repair(&*partition.linearizable_view().await?, repair);
        let Some(metachunk_info) =
            metachunk_info.map_err(|fatal| Error::internal(fatal.to_string()))?
        else {
            // The metachunk no longer exists, so all its positions leave the queue.
            self.mark_intact(u32::MAX).await?;
            return Ok(RepairVerdict::Done);
        };
        let map = &*self.outlook.map;
        let task = RebuildTask {
            leader: &self.leader,
            map,
            entry: repair,
            metachunk: &metachunk_info,
            gate: self.gate.as_deref(),
        };
        let assessment = self.assess(&task).await;
        if assessment.intact != 0 {
            self.mark_intact(assessment.intact).await?;
        }
        if assessment.lost.is_empty() {
            return Ok(assessment.verdict());
        }
        let sources = self.choose_sources(&task, &assessment).await;
        let Some((position, target)) = self.choose_target(&task, &sources.rebuildable)? else {
            return self.verdict_without_rebuild(&task, &assessment, &sources).await;
        };
        let bytes = metachunk_info.method.chunk_bytes(metachunk_info.locations.stored_length());
        // A metachunk that cannot survive another loss is exempt from the rate limit.
        if sources.intact.len() > metachunk_info.method.data() {
            let rate = || node.volume_rate(Worker::Repair);
            let pace = node.workers.rate_limiter(Worker::Repair, Some(target));
            // Give up the slot instead of waiting longer. The metachunk stays queued.
            if timeout(RATE_LIMIT_TIMEOUT, pace.acquire(bytes, rate)).await.is_err() {
                return Ok(RepairVerdict::Done);
            }
        }
        let verified = verified_by_rebuild(metachunk_info.method, &sources.intact, position);
        // If more chunks are lost than the entry says, start again with the updated entry.
        if self.queue_other_lost_chunks(&task, &assessment, &verified).await? {
            return Ok(RepairVerdict::Done);
        }
        node.repairs.target_load.add(target, bytes);
        let bytes = match task.run(&guard, &sources.chunks, (position, target)).await {
            Ok(RebuildOutcome::Recorded(bytes)) => bytes,
            // The metachunk has changed. Retry after a delay.
            Ok(RebuildOutcome::Stale) => return Ok(RepairVerdict::Failed),
            Err(error) if sources.is_salvage => {
                self.record_failure(&format!("too few chunks are readable: {error}"));
                return Ok(assessment.verdict_with(RepairVerdict::TooFewLeft));
            }
            Err(error) => return Err(error),
        };
        metrics::counter!("cairn_chunks_repaired_total").increment(1);
        self.progress.record_repair(bytes);
        self.meter.count(bytes);
        let RepairRecord { blob, metachunk, .. } = repair;
        tracing::info!(%blob, metachunk, position, volume = %target, survivable = key.tolerance, "repaired a chunk");
        // `Done` lets the worker schedule the next lost chunk at once.
        let has_more_lost_chunks = assessment.lost.len() > 1;
        Ok(if has_more_lost_chunks { RepairVerdict::Done } else { assessment.verdict() })
    }

    async fn choose_sources(
        &self,
        task: &RebuildTask<'_>,
        assessment: &PositionAssessment,
    ) -> RebuildSources {
        let mut chunks = task.sources(&assessment.damaged);
        let metachunk_key = MetachunkKey::of(&self.queued.repair);
        self.add_last_copies(metachunk_key, task.metachunk.origin, &mut chunks).await;
        let needed = task.metachunk.method.data();
        let intact: Vec<_> = chunks.iter().map(|(chunk, _)| chunk.position).collect();
        // Intact copies of lost chunks are saved first, because a salvage may fail.
        let can_copy_lost_chunk = assessment.lost.iter().any(|position| intact.contains(position));
        let is_salvage = !can_copy_lost_chunk && assessment.add_salvageable(&mut chunks, needed);
        let can_decode = chunks.len() >= needed;
        let mut rebuildable = assessment.lost.clone();
        rebuildable.retain(|position| can_decode || intact.contains(position));
        RebuildSources { chunks, intact, is_salvage, rebuildable }
    }

    /// Chooses one of the `positions` and a volume for its chunk: the least loaded of a few random choices.
    fn choose_target(
        &self,
        task: &RebuildTask<'_>,
        positions: &[u8],
    ) -> Result<Option<(u8, VolumeId)>, Error> {
        let node = &self.leader.node;
        let metachunk = task.metachunk;
        let spread = node.registry.goals()?.spread(&metachunk.policy, metachunk.method);
        let mut candidates = Vec::new();
        for _ in 0..CANDIDATES {
            let seed = u64::from_le_bytes(node.seams.random_bytes());
            let targets = choose_targets(task.map, spread, &metachunk.locations, positions, seed);
            candidates.extend(targets.first().copied());
        }
        Ok(node.repairs.target_load.least_loaded(task.map, &candidates))
    }

    /// The verdict of an attempt that lacks a target or sources. It usually still checks the metachunk's other chunks,
    /// and returns `Done` if that has queued any.
    async fn verdict_without_rebuild(
        &self,
        task: &RebuildTask<'_>,
        assessment: &PositionAssessment,
        sources: &RebuildSources,
    ) -> Result<RepairVerdict, Error> {
        let are_all_rebuildable = sources.rebuildable.len() == assessment.lost.len();
        let lacks_only_target = are_all_rebuildable && !sources.is_salvage;
        // While many attempts find no target, each must be cheap: it reads no other chunk, and is not logged.
        if lacks_only_target && self.expects_no_target && assessment.damaged.is_empty() {
            self.count_failure(NO_TARGET);
            return Ok(assessment.verdict_with(RepairVerdict::NoTarget));
        }
        if self.queue_other_lost_chunks(task, assessment, &[]).await? {
            return Ok(RepairVerdict::Done);
        }
        if lacks_only_target {
            self.record_failure(NO_TARGET);
            return Ok(assessment.verdict_with(RepairVerdict::NoTarget));
        }
        self.record_failure(&format!("too few chunks are readable: only {}", sources.intact.len()));
        Ok(assessment.verdict_with(RepairVerdict::TooFewLeft))
    }

    /// Whether the repair queue's entry includes a position.
    fn is_queued(&self, position: u8) -> bool {
        self.queued.repair.positions >> position & 1 == 1
    }

    /// Checks the metachunk's chunks that are not queued for repair, and queues the lost ones. Returns whether there
    /// were any.
    ///
    /// - If a queued chunk was found damaged or missing, the other chunks are read in full.
    /// - Otherwise, as after the loss of a volume, only their footers are read, because full reads would double those
    ///   of the rebuild. The `verified` positions are skipped, because the rebuild verifies them itself.
    /// - On remote volumes, where reads cost money, only footers are ever read.
    async fn queue_other_lost_chunks(
        &self,
        task: &RebuildTask<'_>,
        assessment: &PositionAssessment,
        verified: &[u8],
    ) -> Result<bool, Error> {
        let node = &self.leader.node;
        let is_damaged = !assessment.damaged.is_empty();
        let origin = task.metachunk.origin;
        let keep_if_lost = |(chunk, id): (ChunkName, VolumeId)| async move {
            let volume = task.map.volume(id)?;
            let check = async {
                if is_damaged && !volume.is_remote() {
                    node.verify_chunk(volume, chunk, origin).await.loss().is_some()
                } else {
                    let call = |chunks| node.check_footers(volume, chunks);
                    self.footers.looks_lost(id, chunk, call).await
                }
            };
            let limit =
                if node.registry.sleep.may_sleep(id) { model::SPIN_UP_TIME } else { CHECK_TIMEOUT };
            let is_lost = timeout(limit, check).await.unwrap_or(false);
            is_lost.then_some((chunk, id))
        };
        let mut others = task.sources(&assessment.damaged);
        others.retain(|(chunk, _)| is_damaged || !verified.contains(&chunk.position));
        others.retain(|(chunk, _)| !self.is_queued(chunk.position));
        let lost = join_all(others.into_iter().map(keep_if_lost)).await;
        let lost: Vec<_> = lost.into_iter().flatten().collect();
        Ok(!self.leader.confirm_damage(&lost).await?.lost.is_empty())
    }

    /// Adds intact last copies as sources, for positions that have no other source.
    async fn add_last_copies(
        &self,
        metachunk_key: MetachunkKey,
        origin: BlobId,
        source_chunks: &mut Vec<(ChunkName, VolumeId)>,
    ) {
        let node = &self.leader.node;
        for copy @ (chunk, volume) in node.repairs.last_copies.for_metachunk(metachunk_key) {
            let Some(volume) = self.outlook.map.volume(volume) else { continue };
            let has_source =
                source_chunks.iter().any(|(other, _)| other.position == chunk.position);
            if has_source || volume.liveness != Liveness::Up {
                continue;
            }
            match node.verify_chunk(volume, chunk, origin).await {
                VerifyResult::Intact => source_chunks.push(copy),
                VerifyResult::Missing | VerifyResult::Damaged(_) => {
                    node.repairs.last_copies.remove(metachunk_key, copy)
                }
                VerifyResult::Unknown(_) => {}
            }
        }
    }

    /// Assesses the queued positions, and those without a chunk.
    async fn assess(&self, task: &RebuildTask<'_>) -> PositionAssessment {
        let mut assessment = PositionAssessment::default();
        for (position, volume) in (0u8..).zip(&task.metachunk.locations.volumes) {
            let Some(volume) = *volume else {
                assessment.lost.push(position);
                continue;
            };
            if !self.is_queued(position) {
                continue;
            }
            let known = self.outlook.map.volume(volume);
            let up = known.filter(|v| v.liveness == Liveness::Up);
            if self.outlook.lost.contains(&volume) {
                // This position is not marked as damaged: a volume that is out but responds is still a source.
                assessment.lost.push(position);
                continue;
            }
            let Some(up) = up else {
                assessment.waits_for_volume = true;
                continue;
            };
            let chunk = task.chunk_name(position);
            match self.leader.node.verify_chunk(up, chunk, task.metachunk.origin).await {
                VerifyResult::Intact => assessment.intact |= 1 << position,
                lost @ (VerifyResult::Missing | VerifyResult::Damaged(_)) => {
                    tracing::debug!(position, %volume, reason = lost.loss(), "a chunk must be rebuilt");
                    assessment.lost.push(position);
                    assessment.damaged.push(position);
                    if lost != VerifyResult::Missing && !up.is_remote() {
                        assessment.salvageable.push((chunk, volume));
                    }
                }
                VerifyResult::Unknown(reason) => {
                    tracing::debug!(position, %volume, reason, "cannot verify a chunk");
                    assessment.has_unverified_chunk = true;
                }
            }
        }
        assessment
    }

    /// Removes intact positions from the repair queue.
    async fn mark_intact(&self, positions: u32) -> Result<(), Error> {
        let intact = vec![IntactPositions { key: self.queued.key, positions }];
        self.leader.propose(Command::RepairsDone { whole: intact }).await?;
        self.leader.node.workers.census.note_change(self.leader.partition.id());
        Ok(())
    }
}
