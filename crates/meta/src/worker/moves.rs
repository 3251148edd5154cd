//! Moves chunks off draining volumes, spreads metachunks that are concentrated on one host or rack, and rebalances a
//! partition on request.
//!
//! A move is a repair that bypasses the queue and has the lowest priority. A pass starts from a census, which provides
//! the bytes on each volume. A new leader repeats the census and starts again, with less left to do.
//!
//! A rebalance scans the partition until a scan of all chunks finds nothing to move. The first scan considers only a
//! sample. A planned move is dropped if its metachunk or target has changed since.

use super::{
    FRUITLESS_SCAN_SHARE, IDLE, PartitionLeader, internal_error,
    repair::{RebuildOutcome, RebuildTask},
};
use crate::node::worker_state::{locks::MetachunkKey, scheduler::RepairPriority};

use model::{
    Administrative, ClusterMap, Error, Liveness, Metachunk, PassCounts, Stage, VolumeId, Worker,
    WorkerPass,
};
use placement::{GoalRules, MoveDecision, VolumeBalance};
use state::read::{self, ChunkMapCursor};
use std::{collections::VecDeque, time::Duration};
use tokio::{task::JoinSet, time::Instant};
use work::{BackgroundTask, NextStep, WorkMeter};

/// Records and chunk locations scanned per step.
const STEP_RECORDS: usize = 1024;

/// The first and the maximum delay after a pass that moved nothing.
const RETRY_DELAYS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10 * 60));

/// Maximum scans per rebalance. Under writes, every scan may find something to move.
const MAX_SCANS: u32 = 5;

pub(super) struct MoveWorker {
    leader: PartitionLeader,
    scan: Option<MoveScan>,
    /// The finished scans of the current rebalance, and the chunks that they moved.
    earlier_scans: (u32, u64),
    /// After a pass that moved nothing: the delay, its end, and the map's epoch at that time.
    backoff: Option<(Duration, Instant, u64)>,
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
    tasks: JoinSet<(u64, u64)>,
}

/// The moves of one metachunk, in their order.
struct MovePlan {
    key: MetachunkKey,
    /// The metachunk's volumes when the moves were planned.
    old_volumes: Vec<Option<VolumeId>>,
    moves: Vec<(u8, VolumeId)>,
}

impl BackgroundTask for MoveWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        let Some(scan) = &mut self.scan else {
            self.scan = self.begin()?;
            return Ok(if self.scan.is_some() { NextStep::More } else { IDLE });
        };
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
            let (moved, stuck) = result.map_err(|error| Error::internal(error.to_string()))?;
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
        Self { leader, scan: None, earlier_scans: (0, 0), backoff: None }
    }

    /// Starts a pass if a draining volume has chunks, metachunks are badly spread, or a rebalance was requested.
    fn begin(&self) -> Result<Option<MoveScan>, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        let map = node.registry.map()?;
        let requested = node.registry.settings().of(Worker::Moves).requested;
        let last =
            read::passes(&*partition.local_view(), Worker::Moves).map_err(internal_error)?.last;
        // A rebalance would skip a volume that has just started, and then report that it is done.
        let may_spread = self.leader.records_passes() && node.registry.has_all_heartbeats()?;
        let rebalances = may_spread && last.map_or(0, |last| last.epoch) < requested;
        let census_result = node.workers.census.last(partition.id());
        let spreads = may_spread
            && census_result.is_some_and(|census| has_crowded_metachunks(&census.census));
        let mut draining = map.volumes.iter().filter(|volume| {
            volume.administrative == Administrative::Draining && volume.liveness == Liveness::Up
        });
        let is_backing_off =
            self.backoff.is_some_and(|(_, end, epoch)| epoch == map.epoch && Instant::now() < end);
        if !rebalances && (is_backing_off || (!spreads && draining.clone().next().is_none())) {
            return Ok(None);
        }
        let Some(census_result) = self.leader.current_census()? else { return Ok(None) };
        let loads = &census_result.census.volumes;
        if !rebalances && !spreads && !draining.any(|volume| loads.contains_key(&volume.id)) {
            return Ok(None);
        }
        let balance = (rebalances || spreads).then(|| VolumeBalance::new(&map.volumes, loads));
        let balance = match (rebalances, self.earlier_scans.0) {
            (false, _) => balance.map(VolumeBalance::offering_none),
            (true, 0) => balance,
            (true, _) => balance.map(VolumeBalance::offering_all),
        };
        Ok(Some(MoveScan {
            pass: WorkerPass::new(map.epoch, self.leader.log_time().as_micros(), Stage::Walk),
            scan_time: Duration::ZERO,
            is_rebalance: rebalances,
            balance,
            cursor: Some(ChunkMapCursor::default()),
            has_planned: false,
            ready: VecDeque::new(),
            tasks: JoinSet::new(),
        }))
    }

    async fn finish(&mut self) -> Result<(), Error> {
        let Some(MoveScan { pass, scan_time, is_rebalance, has_planned, .. }) = &self.scan else {
            return Ok(());
        };
        let PartitionLeader { node, partition } = &self.leader;
        let (scans, moved) = (self.earlier_scans.0 + 1, self.earlier_scans.1 + pass.counts.moved);
        if !is_rebalance {
            // This pass was not a rebalance, so it satisfies no rebalance request.
            self.record(pass.clone(), None).await?;
        } else if (*has_planned || scans == 1) && scans < MAX_SCANS {
            self.earlier_scans = (scans, moved);
        } else {
            let counts = PassCounts { moved, ..pass.counts };
            self.record(WorkerPass { counts, ..pass.clone() }, Some(pass.epoch)).await?;
            self.earlier_scans = (0, 0);
        }
        let (first, longest) = RETRY_DELAYS;
        let pause = self.backoff.map_or(first, |(last, ..)| (2 * last).min(longest));
        let end = Instant::now() + pause.max(*scan_time * FRUITLESS_SCAN_SHARE);
        self.backoff = (pass.counts.moved == 0).then_some((pause, end, pass.epoch));
        node.workers.census.note_change(partition.id());
        self.scan = None;
        Ok(())
    }

    /// Stores a finished pass. It satisfies the rebalance requests up to the epoch `satisfies`.
    async fn record(&self, pass: WorkerPass, satisfies: Option<u64>) -> Result<(), Error> {
        if !self.leader.records_passes() {
            return Ok(());
        }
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
                    let (candidates, balance) =
                        ((&map.volumes[..], rules.domains()), self.balance.as_mut());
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
                self.has_planned |= !plan.moves.is_empty();
                self.ready.extend(Some(plan).filter(|plan| !plan.moves.is_empty()));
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

/// Executes the moves of a metachunk. Returns how many succeeded, and how many failed.
async fn execute(leader: PartitionLeader, plan: MovePlan, meter: WorkMeter) -> (u64, u64) {
    let MovePlan { key, mut old_volumes, moves } = plan;
    for (moved, &(position, target)) in (0..).zip(&moves) {
        match move_chunk(&leader, key, &old_volumes, (position, target)).await {
            Ok(RebuildOutcome::Recorded(bytes)) => {
                metrics::counter!("cairn_chunks_moved_total").increment(1);
                meter.count(bytes);
                old_volumes[usize::from(position)] = Some(target);
            }
            Ok(RebuildOutcome::Stale) => return (moved, 0),
            Err(error) => {
                let MetachunkKey { blob, metachunk } = key;
                tracing::info!(%blob, metachunk, position, %error, "cannot move a chunk");
                return (moved, moves.len() as u64 - moved);
            }
        }
    }
    (moves.len() as u64, 0)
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
    let bytes = metachunk_info.method.chunk_bytes(metachunk_info.locations.length);
    pace(old_volumes[usize::from(position)], bytes).await;
    pace(Some(target), bytes).await;

    let _slot = node.repairs.scheduler.acquire(RepairPriority::Move).await;
    let guard = node.repairs.locks.lock(key).await;
    let map = node.registry.map_for_repairs()?;
    let metachunk_info = read_metachunk(&*leader.partition.linearizable_view().await?, key)?;
    let Some((entry, metachunk_info)) = metachunk_info.filter(|(_, metachunk_info)| {
        matches_plan(&map, &metachunk_info.locations, old_volumes, target)
    }) else {
        return Ok(RebuildOutcome::Stale);
    };
    let task =
        RebuildTask { leader, map: &map, entry: &entry, metachunk: &metachunk_info, gate: None };
    let mut sources = task.sources(&[]);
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
