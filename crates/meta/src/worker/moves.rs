//! Moves chunks off draining volumes, and rebalances a partition when an operator asks for that.
//!
//! A move is a repair without the queue, behind all repairs. A pass begins with a census, which tells
//! the bytes on each volume; a new leader counts and begins again, and finds less to do.
//!
//! A rebalance walks the partition until a walk over all chunks finds nothing to move. The first walk looks only at a
//! sample, and each walk drops a move whose metachunk or target has changed since the move was planned.

use super::{
    IDLE, Lead, failed,
    repair::{Making, Outcome, Place, Rank},
};

use model::{
    Administrative, ClusterMap, Error, Liveness, Metachunk, PassCounts, Stage, VolumeId, Worker,
    WorkerPass,
};
use placement::{Balance, Better, Domains};
use state::read::{self, TableCursor};
use std::{collections::VecDeque, time::Duration};
use tokio::{task::JoinSet, time::Instant};
use work::{Meter, Next, Work};

/// Records and rows that one step looks through.
const PIECE: usize = 1024;

/// Chunks that a partition moves at once.
const AT_ONCE: usize = 4;

/// The pause after a pass that left chunks on a draining volume: at first, and at most.
const PAUSES: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(10 * 60));

/// The most walks of one rebalance. Under writes, each walk may find something to move.
const MAX_WALKS: u32 = 5;

pub(super) struct Moves {
    lead: Lead,
    walk: Option<Walk>,
    /// The rebalance under way: its finished walks, and the chunks that they moved.
    earlier: (u32, u64),
    /// The last pause after a pass that was stuck, its end, and the epoch of the map then.
    stuck: Option<(Duration, Instant, u64)>,
}

/// A pass under way.
struct Walk {
    pass: WorkerPass,
    /// Present in a rebalance.
    balance: Option<Balance>,
    /// `None` behind the last table.
    cursor: Option<TableCursor>,
    /// Whether the walk has planned any move.
    has_planned: bool,
    ready: VecDeque<Plan>,
    tasks: JoinSet<(u64, u64)>,
}

/// The moves of one metachunk, in their order.
struct Plan {
    place: Place,
    /// The volumes that the row had when the moves were chosen.
    before: Vec<Option<VolumeId>>,
    moves: Vec<(u8, VolumeId)>,
}

impl Work for Moves {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        let Some(walk) = &mut self.walk else {
            self.walk = self.begin()?;
            return Ok(if self.walk.is_some() { Next::More } else { IDLE });
        };
        while walk.tasks.len() < AT_ONCE
            && let Some(plan) = walk.ready.pop_front()
        {
            walk.tasks.spawn(carry_out(self.lead.clone(), plan, meter.clone()));
        }
        if walk.ready.is_empty()
            && let Some(cursor) = walk.cursor.clone()
        {
            let partition = self.lead.partition.clone();
            let page =
                self.lead.read_long(move || read::tables(&*partition.local(), &cursor, PIECE));
            walk.plan(&self.lead, page.await?)?;
        } else if let Some(ended) = walk.tasks.join_next().await {
            let (moved, stuck) = ended.map_err(|error| Error::internal(error.to_string()))?;
            walk.pass.counts.moved += moved;
            walk.pass.counts.stuck += stuck;
        } else {
            self.finish().await?;
        }
        Ok(Next::More)
    }
}

impl Moves {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, walk: None, earlier: (0, 0), stuck: None }
    }

    /// Begins a pass, if a draining volume has chunks or a rebalance is asked for.
    fn begin(&self) -> Result<Option<Walk>, Error> {
        let Lead { node, partition } = &self.lead;
        let map = node.0.registry.map()?;
        let requested = node.0.registry.settings().of(Worker::Moves).requested;
        let last = read::passes(&*partition.local(), Worker::Moves).map_err(failed)?.last;
        // A rebalance would leave out a volume that has just started, and then report that it is done.
        let rebalances = self.lead.has_upkeep()
            && last.map_or(0, |last| last.epoch) < requested
            && node.0.registry.hears_all_that_are_up()?;
        let mut draining = map.volumes.iter().filter(|volume| {
            volume.administrative == Administrative::Draining && volume.liveness == Liveness::Up
        });
        let rests =
            self.stuck.is_some_and(|(_, end, epoch)| epoch == map.epoch && Instant::now() < end);
        if !rebalances && (rests || draining.clone().next().is_none()) {
            return Ok(None);
        }
        let Some(counted) = self.lead.current_count()? else { return Ok(None) };
        let loads = &counted.census.volumes;
        if !rebalances && !draining.any(|volume| loads.contains_key(&volume.id)) {
            return Ok(None);
        }
        let balance = rebalances.then(|| Balance::new(&map.volumes, loads));
        let is_first = self.earlier.0 == 0;
        Ok(Some(Walk {
            pass: WorkerPass::new(map.epoch, self.lead.log_time(), Stage::Walk),
            balance: if is_first { balance } else { balance.map(Balance::offering_all) },
            cursor: Some(TableCursor::default()),
            has_planned: false,
            ready: VecDeque::new(),
            tasks: JoinSet::new(),
        }))
    }

    async fn finish(&mut self) -> Result<(), Error> {
        let Some(Walk { pass, balance, has_planned, .. }) = &self.walk else { return Ok(()) };
        let Lead { node, partition } = &self.lead;
        let (walks, moved) = (self.earlier.0 + 1, self.earlier.1 + pass.counts.moved);
        if balance.is_none() {
            // A drain answers no request for a rebalance.
            self.record(pass.clone(), None).await?;
        } else if (*has_planned || walks == 1) && walks < MAX_WALKS {
            self.earlier = (walks, moved);
        } else {
            let counts = PassCounts { moved, ..pass.counts };
            self.record(WorkerPass { counts, ..pass.clone() }, Some(pass.epoch)).await?;
            self.earlier = (0, 0);
        }
        let (first, longest) = PAUSES;
        let pause = self.stuck.map_or(first, |(last, ..)| (2 * last).min(longest));
        self.stuck = (pass.counts.moved == 0).then(|| (pause, Instant::now() + pause, pass.epoch));
        node.0.board.counts.note_change(partition.id());
        self.walk = None;
        Ok(())
    }

    /// Stores a finished pass. It answers the requests for a rebalance up to the epoch `answers`.
    async fn record(&self, pass: WorkerPass, answers: Option<u64>) -> Result<(), Error> {
        if !self.lead.has_upkeep() {
            return Ok(());
        }
        let mut passes =
            read::passes(&*self.lead.partition.local(), Worker::Moves).map_err(failed)?;
        let epoch = answers.or(passes.last.map(|last| last.epoch)).unwrap_or(0);
        passes.last = Some(WorkerPass { epoch, ..pass });
        Ok(self.lead.advance(Worker::Moves, &mut passes).await?)
    }
}

impl Walk {
    /// Chooses the moves of a page of tables.
    fn plan(&mut self, lead: &Lead, page: read::TablePage) -> Result<(), Error> {
        let map = lead.node.0.registry.map_for_repairs()?;
        let domains = Domains::new(&map.volumes);
        let mut seed = u64::from_le_bytes(lead.node.0.seams.bytes());
        for extent in page.extents {
            for (metachunk, mut row) in (0..).zip(extent.metachunks) {
                let place = Place { blob: extent.blob, metachunk };
                let mut plan = Plan { place, before: row.volumes.clone(), moves: Vec::new() };
                self.pass.counts.chunks += row.volumes.len() as u64;
                while plan.moves.len() < row.volumes.len() {
                    seed = seed.wrapping_add(1);
                    let (among, balance) = ((&map.volumes[..], &domains), self.balance.as_mut());
                    match placement::better(among, extent.method, &row, balance, seed) {
                        Better::Move(position, to) => {
                            row.volumes[usize::from(position)] = Some(to);
                            plan.moves.push((position, to));
                        }
                        Better::Stuck => {
                            self.pass.counts.stuck += 1;
                            break;
                        }
                        Better::Stay => break,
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

/// Makes the moves of a metachunk. Answers how many were made, and how many failed.
async fn carry_out(lead: Lead, plan: Plan, meter: Meter) -> (u64, u64) {
    let Plan { place, mut before, moves } = plan;
    for (made, &(position, to)) in (0..).zip(&moves) {
        match move_chunk(&lead, place, &before, (position, to)).await {
            Ok(Outcome::Named(bytes)) => {
                metrics::counter!("cairn_chunks_moved_total").increment(1);
                meter.count(bytes);
                before[usize::from(position)] = Some(to);
            }
            Ok(Outcome::Stale) => return (made, 0),
            Err(error) => {
                let Place { blob, metachunk } = place;
                tracing::info!(%blob, metachunk, position, %error, "a chunk is not moved");
                return (made, moves.len() as u64 - made);
            }
        }
    }
    (moves.len() as u64, 0)
}

async fn move_chunk(
    lead: &Lead,
    place: Place,
    before: &[Option<VolumeId>],
    (position, to): (u8, VolumeId),
) -> Result<Outcome, Error> {
    let node = &lead.node;
    let pace = async |volume, bytes| {
        let rate = || node.0.registry.settings().rate(Worker::Moves);
        node.0.board.pace(Worker::Moves, volume).take(bytes, rate).await;
    };
    // Paid in advance: a move that waits for its rate must hold no turn and no claim.
    let Some((_, found)) = row_at(&*lead.partition.local(), place)? else {
        return Ok(Outcome::Stale);
    };
    let bytes = found.method.chunk_bytes(found.row.length);
    pace(before[usize::from(position)], bytes).await;
    pace(Some(to), bytes).await;

    let _turn = node.0.repairs.line.enter(Rank::Move).await;
    let claim = node.0.repairs.claims.claim(place).await;
    let map = node.0.registry.map_for_repairs()?;
    let found = row_at(&*lead.partition.read().await?, place)?;
    let Some((entry, found)) = found.filter(|(_, it)| is_planned(&map, &it.row, before, to)) else {
        return Ok(Outcome::Stale);
    };
    let making = Making { lead, map: &map, entry: &entry, found: &found };
    let mut from = making.sources(&[]);
    from.sort_by_key(|(chunk, _)| chunk.position != position);
    making.make(&claim, &from, (position, to)).await
}

/// Whether the row and the target are still as the plan saw them.
fn is_planned(
    map: &ClusterMap,
    row: &Metachunk,
    before: &[Option<VolumeId>],
    to: VolumeId,
) -> bool {
    row.volumes == before && map.volume(to).is_some_and(model::Volume::takes_chunks)
}

fn row_at(
    view: &dyn store::Read,
    place: Place,
) -> Result<Option<(read::Repair, read::RepairRow)>, Error> {
    let Some(entry) = read::entry_for(view, place.blob, place.metachunk).map_err(failed)? else {
        return Ok(None);
    };
    let found = read::repair_row(view, &entry).map_err(|fatal| failed(fatal.into()))?;
    Ok(found.map(|found| (entry, found)))
}
