//! Moves chunks off draining volumes, spreads metachunks that are concentrated on one host or rack, and rebalances a
//! partition on request.
//!
//! A move is a repair that bypasses the queue and has the lowest priority. A pass starts from a census, which provides
//! the bytes on each volume. A new leader repeats the census and starts again, with less left to do.
//!
//! A rebalance scans the partition until a scan of all chunks finds nothing to move. The first scan considers only a
//! sample. A planned move is dropped if its metachunk or target has changed since.

use super::repair::{RebuildOutcome, RebuildTask};
use meta::upkeep::{
    FRUITLESS_SCAN_FACTOR, IDLE, MetachunkKey, PartitionLeader, RepairPriority, internal_error,
};
use model::{
    Administrative, Backoff, ClusterMap, Error, Liveness, Metachunk, PassCounts, Stage, VolumeId,
    Worker, WorkerPass,
};
use placement::{GoalRules, MoveDecision, VolumeBalance};
use state::read::{self, ChunkMapCursor};
use std::{collections::VecDeque, time::Duration};
use tokio::{task::JoinSet, time::Instant};
use work::{BackgroundTask, NextStep, WorkMeter};

/// Records and chunk locations scanned per step.
const STEP_RECORDS: usize = 1024;

/// The delays after passes that moved nothing.
const RETRY_DELAYS: Backoff =
    Backoff { first: Duration::from_secs(2), longest: Duration::from_secs(10 * 60) };

/// Maximum scans per rebalance. Under writes, every scan may find something to move.
const MAX_SCANS: u32 = 5;

pub(super) struct MoveWorker {
    leader: PartitionLeader,
    scan: Option<MoveScan>,
    rebalance: RebalanceProgress,
    /// Set after a pass that moved nothing.
    retry: Option<Retry>,
}

/// The finished scans of the current rebalance.
#[derive(Default)]
struct RebalanceProgress {
    scans: u32,
    moved_chunks: u64,
}

/// The wait for the next pass.
#[derive(Clone, Copy)]
struct Retry {
    delay: Duration,
    not_before: Instant,
    /// The map's epoch in the last pass. A change of the map ends the wait.
    epoch: u64,
}

/// The chunks of a plan that were moved, and those that a failure has left in place.
struct MoveCounts {
    moved: u64,
    stuck: u64,
}

/// A pass in progress.
struct MoveScan {
    pass: WorkerPass,
    /// The time spent on reading chunk maps and planning.
    scan_time: Duration,
    /// Whether an operator requested it.
    is_rebalance: bool,
    /// The balance of bytes between the volumes; `None` in a pass that only drains.
    balance: Option<VolumeBalance>,
    /// `None` after the last chunk map.
    cursor: Option<ChunkMapCursor>,
    /// Whether the scan has planned any move.
    has_planned: bool,
    ready: VecDeque<MovePlan>,
    tasks: JoinSet<MoveCounts>,
}

/// The moves of one metachunk, in their order.
struct MovePlan {
    key: MetachunkKey,
    /// The metachunk's volumes when the moves were planned.
    old_volumes: Vec<Option<VolumeId>>,
    /// The position of each chunk to move, and its target.
    moves: Vec<(u8, VolumeId)>,
}

impl BackgroundTask for MoveWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let Some(scan) = &mut self.scan else {
            self.scan = self.begin()?;
            return Ok(if self.scan.is_some() { NextStep::More } else { IDLE });
        };
        // Start the planned moves. Then plan the next page if no plan is left, or else wait for a move. The pass ends
        // when neither remains.
        let slots = self.leader.node.repairs.scheduler.slots();
        while scan.tasks.len() < slots
            && let Some(plan) = scan.ready.pop_front()
        {
            scan.tasks.spawn(execute(self.leader.clone(), plan, meter.clone()));
        }
        if scan.ready.is_empty()
            && let Some(cursor) = scan.cursor.clone()
        {
            self.leader.node.adapt_repair_slots();
            let began = Instant::now();
            let partition = self.leader.partition.clone();
            let page = self.leader.run_long_read(move || {
                read::chunk_maps(&*partition.local_view(), &cursor, STEP_RECORDS)
            });
            scan.plan(&self.leader, page.await?)?;
            scan.scan_time += began.elapsed();
        } else if let Some(result) = scan.tasks.join_next().await {
            let MoveCounts { moved, stuck } =
                result.map_err(|error| Error::internal(error.to_string()))?;
            scan.pass.counts.moved += moved;
            scan.pass.counts.stuck += stuck;
        } else {
            self.finish().await?;
        }
        Ok(NextStep::More)
    }
}

impl MoveWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, scan: None, rebalance: RebalanceProgress::default(), retry: None }
    }

    /// Starts a pass if a draining volume has chunks, metachunks are badly spread, or a rebalance was requested. Waits
    /// for a current census.
    ///
    /// A rebalance request is dated by the epoch of the cluster map. The last recorded pass holds the epoch up to which
    /// requests are satisfied.
    fn begin(&self) -> Result<Option<MoveScan>, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let map = node.registry.map()?;
        let requested_epoch = node.registry.settings().of(Worker::Moves).requested;
        let last_pass =
            read::passes(&*partition.local_view(), Worker::Moves).map_err(internal_error)?.last;
        let satisfied_epoch = last_pass.map_or(0, |pass| pass.epoch);
        // Without all heartbeats, a rebalance would skip a volume that has just started, and then report success.
        let may_spread = node.registry.has_all_heartbeats()?;
        let must_rebalance = may_spread && satisfied_epoch < requested_epoch;
        let last_census = node.workers.census.last(partition.id());
        let must_spread =
            may_spread && last_census.is_some_and(|last| has_crowded_metachunks(&last.census));
        let is_draining = |volume: &model::Volume| {
            volume.administrative == Administrative::Draining && volume.liveness == Liveness::Up
        };
        let may_have_work = must_spread || map.volumes.iter().any(is_draining);
        let is_backing_off = self
            .retry
            .is_some_and(|retry| retry.epoch == map.epoch && Instant::now() < retry.not_before);
        let is_due = must_rebalance || (may_have_work && !is_backing_off);
        if !is_due {
            return Ok(None);
        }

        let Some(census_result) = self.leader.current_census()? else { return Ok(None) };
        let loads = &census_result.census.volumes;
        let has_chunks_to_drain =
            |volume: &model::Volume| is_draining(volume) && loads.contains_key(&volume.id);
        // A volume with a surplus of bytes *offers* chunks for moves: a sample in the first scan of a rebalance, and
        // all in later scans. If it offers none, only crowded metachunks and draining volumes cause moves.
        let balance = if must_rebalance {
            let sampling = VolumeBalance::new(&map.volumes, loads);
            let is_first_scan = self.rebalance.scans == 0;
            Some(if is_first_scan { sampling } else { sampling.offering_all() })
        } else if must_spread {
            Some(VolumeBalance::new(&map.volumes, loads).offering_none())
        } else if map.volumes.iter().any(has_chunks_to_drain) {
            None
        } else {
            return Ok(None);
        };
        Ok(Some(MoveScan {
            pass: WorkerPass::new(map.epoch, self.leader.log_time().as_micros(), Stage::Walk),
            scan_time: Duration::ZERO,
            is_rebalance: must_rebalance,
            balance,
            cursor: Some(ChunkMapCursor::default()),
            has_planned: false,
            ready: VecDeque::new(),
            tasks: JoinSet::new(),
        }))
    }

    /// Ends a scan. Records the pass, unless a rebalance needs another scan, and backs off if nothing was moved.
    async fn finish(&mut self) -> Result<(), Error> {
        let Some(MoveScan { pass, scan_time, is_rebalance, has_planned, .. }) = &self.scan else {
            return Ok(());
        };
        let PartitionLeader { node, partition } = &self.leader;
        let scans = self.rebalance.scans + 1;
        let moved_chunks = self.rebalance.moved_chunks + pass.counts.moved;
        let was_only_sample = scans == 1;
        let may_have_more_moves = *has_planned || was_only_sample;
        if !is_rebalance {
            // This pass was not a rebalance, so it satisfies no rebalance request.
            self.record(pass.clone(), None).await?;
        } else if may_have_more_moves && scans < MAX_SCANS {
            self.rebalance = RebalanceProgress { scans, moved_chunks };
        } else {
            let counts = PassCounts { moved: moved_chunks, ..pass.counts };
            self.record(WorkerPass { counts, ..pass.clone() }, Some(pass.epoch)).await?;
            self.rebalance = RebalanceProgress::default();
        }
        let delay = self.retry.map_or(RETRY_DELAYS.first, |last| RETRY_DELAYS.after(last.delay));
        let not_before = Instant::now() + delay.max(*scan_time * FRUITLESS_SCAN_FACTOR);
        let was_fruitless = pass.counts.moved == 0;
        self.retry = was_fruitless.then_some(Retry { delay, not_before, epoch: pass.epoch });
        node.workers.census.note_change(partition.id());
        self.scan = None;
        Ok(())
    }

    /// Stores a finished pass. It satisfies the rebalance requests up to the epoch `satisfies`; with `None`, the epoch
    /// of the previous pass is kept.
    async fn record(&self, pass: WorkerPass, satisfies: Option<u64>) -> Result<(), Error> {
        let mut passes = read::passes(&*self.leader.partition.local_view(), Worker::Moves)
            .map_err(internal_error)?;
        let epoch = satisfies.or(passes.last.map(|last| last.epoch)).unwrap_or(0);
        passes.last = Some(WorkerPass { epoch, ..pass });
        Ok(self.leader.save_passes(Worker::Moves, &mut passes).await?)
    }
}

impl MoveScan {
    /// Plans the moves for a page of chunk maps.
    fn plan(&mut self, leader: &PartitionLeader, page: read::ChunkMapPage) -> Result<(), Error> {
        let map = leader.node.registry.map_for_repairs()?;
        let rules = GoalRules::new(map.clone(), leader.node.registry.goals()?);
        let mut seed = u64::from_le_bytes(leader.node.seams.random_bytes());
        for extent in page.extents {
            let spread = rules.spread(&extent);
            for (metachunk, mut locations) in (0..).zip(extent.metachunks) {
                let key = MetachunkKey { blob: extent.blob, metachunk };
                let mut plan =
                    MovePlan { key, old_volumes: locations.volumes.clone(), moves: Vec::new() };
                self.pass.counts.chunks += locations.volumes.len() as u64;
                while plan.moves.len() < locations.volumes.len() {
                    seed = seed.wrapping_add(1);
                    let candidates = (&map.volumes[..], rules.domains());
                    let balance = self.balance.as_mut();
                    match placement::plan_move(candidates, spread, &locations, balance, seed) {
                        MoveDecision::Move(position, target) => {
                            locations.volumes[usize::from(position)] = Some(target);
                            plan.moves.push((position, target));
                        }
                        MoveDecision::Stuck => {
                            self.pass.counts.stuck += 1;
                            break;
                        }
                        MoveDecision::Stay => break,
                    }
                }
                if !plan.moves.is_empty() {
                    self.has_planned = true;
                    self.ready.push_back(plan);
                }
            }
        }
        self.cursor = page.next;
        Ok(())
    }
}

/// Whether a host or rack has too many chunks of metachunks for which better places exist.
fn has_crowded_metachunks(census: &model::Census) -> bool {
    census.policies.iter().any(|count| count.crowded > 0)
}

/// Executes the moves of a metachunk. Stops at the first move that fails or is stale.
async fn execute(leader: PartitionLeader, plan: MovePlan, meter: WorkMeter) -> MoveCounts {
    let MovePlan { key, mut old_volumes, moves } = plan;
    for (moved, &(position, target)) in (0..).zip(&moves) {
        match move_chunk(&leader, key, &old_volumes, (position, target)).await {
            Ok(RebuildOutcome::Recorded(bytes)) => {
                metrics::counter!("cairn_chunks_moved_total").increment(1);
                meter.count(bytes);
                old_volumes[usize::from(position)] = Some(target);
            }
            Ok(RebuildOutcome::Stale) => return MoveCounts { moved, stuck: 0 },
            Err(error) => {
                let MetachunkKey { blob, metachunk } = key;
                tracing::info!(%blob, metachunk, position, %error, "cannot move a chunk");
                return MoveCounts { moved, stuck: moves.len() as u64 - moved };
            }
        }
    }
    MoveCounts { moved: moves.len() as u64, stuck: 0 }
}

async fn move_chunk(
    leader: &PartitionLeader,
    key: MetachunkKey,
    old_volumes: &[Option<VolumeId>],
    (position, target): (u8, VolumeId),
) -> Result<RebuildOutcome, Error> {
    let node = &leader.node;
    let pace = async |volume, bytes| {
        let rate = || node.volume_rate(Worker::Moves);
        node.workers.rate_limiter(Worker::Moves, volume).acquire(bytes, rate).await;
    };
    // Wait for the rate limit first, so that the move holds no slot and no lock meanwhile.
    let Some((_, metachunk_info)) = read_metachunk(&*leader.partition.local_view(), key)? else {
        return Ok(RebuildOutcome::Stale);
    };
    let bytes = metachunk_info.method.chunk_bytes(metachunk_info.locations.stored_length());
    pace(old_volumes[usize::from(position)], bytes).await;
    pace(Some(target), bytes).await;

    let _slot = node.repairs.scheduler.acquire(RepairPriority::Move).await;
    let guard = node.repairs.locks.lock(key).await;
    let map = node.registry.map_for_repairs()?;
    let current = read_metachunk(&*leader.partition.linearizable_view().await?, key)?;
    let Some((entry, metachunk_info)) = current else { return Ok(RebuildOutcome::Stale) };
    if !matches_plan(&map, &metachunk_info.locations, old_volumes, target) {
        return Ok(RebuildOutcome::Stale);
    }
    let task =
        RebuildTask { leader, map: &map, entry: &entry, metachunk: &metachunk_info, gate: None };
    let mut sources = task.sources(&[]);
    // The chunk that moves comes first, because a copy needs no decoding.
    sources.sort_by_key(|(chunk, _)| chunk.position != position);
    task.run(&guard, &sources, (position, target)).await
}

/// Whether the chunk locations and the target are unchanged since the plan was made.
fn matches_plan(
    map: &ClusterMap,
    locations: &Metachunk,
    old_volumes: &[Option<VolumeId>],
    target: VolumeId,
) -> bool {
    locations.volumes == old_volumes && map.volume(target).is_some_and(model::Volume::takes_chunks)
}

fn read_metachunk(
    view: &dyn kvstore::Read,
    key: MetachunkKey,
) -> Result<Option<(read::RepairRecord, read::RepairMetachunk)>, Error> {
    let Some(entry) = read::entry_for(view, key.blob, key.metachunk).map_err(internal_error)?
    else {
        return Ok(None);
    };
    let metachunk_info =
        read::metachunk_of_repair(view, &entry).map_err(|fatal| internal_error(fatal.into()))?;
    Ok(metachunk_info.map(|metachunk_info| (entry, metachunk_info)))
}
