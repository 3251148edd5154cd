//! The repair of one metachunk.

use super::{Making, Outcome, Place, Progress, Rank, shares::DRAWS, targets::choose};
use crate::{
    volumes::Found,
    worker::{Lead, losses::Outlook},
};
use model::{ChunkName, Error, Liveness, VolumeId, Worker};
use state::{
    Command, Whole,
    read::{self, QueuedRepair, Repair},
};
use std::{sync::Arc, time::Duration};
use tokio::time::timeout;
use work::Meter;

/// A repair that waits longer for its rate gives up its turn: a weaker metachunk may need it.
const PACED_TURN: Duration = Duration::from_secs(1);

/// When to try again: the earlier, the greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// It is whole, or is to get in line again at once.
    Done,
    /// When a volume comes back, comes new, or is given up for lost.
    WaitsForVolume,
    /// After a while: every volume that takes chunks has one of the metachunk already.
    NoTarget,
    /// After a while: too few chunks are left to read.
    TooFewLeft,
    /// After a while.
    Failed,
}

/// How a try ended.
#[derive(Debug)]
pub struct Ended {
    /// Of which metachunk.
    pub place: Place,
    /// When to try again.
    pub verdict: Verdict,
}

/// One metachunk, and what is needed to repair it.
pub struct Entry {
    pub lead: Lead,
    pub progress: Arc<Progress>,
    pub meter: Meter,
    pub outlook: Outlook,
    pub queued: QueuedRepair,
}

/// What is known of the positions of a row.
#[derive(Debug, Default)]
struct Assessment {
    /// Nothing is wrong with them.
    whole: u32,
    /// To be made anew.
    lost: Vec<u8>,
    /// There is no sound chunk to read at them.
    damaged: Vec<u8>,
    /// Their volume is down, and may come back.
    waiting: bool,
    /// Their server did not say what it has.
    unknown: bool,
}

impl Assessment {
    /// When to look again at what is not lost.
    fn verdict(&self) -> Verdict {
        match (self.unknown, self.waiting) {
            (true, _) => Verdict::Failed,
            (false, true) => Verdict::WaitsForVolume,
            (false, false) => Verdict::Done,
        }
    }
}

impl Entry {
    /// Waits for its turn, and rebuilds one chunk. The next one competes at the new risk.
    pub async fn repair(self) -> Ended {
        let place = Place::of(&self.queued.repair);
        let verdict = self.try_repair(place).await.unwrap_or_else(|error| {
            self.fail(&error.to_string());
            Verdict::Failed
        });
        Ended { place, verdict }
    }

    fn fail(&self, why: &str) {
        let Repair { blob, metachunk, .. } = &self.queued.repair;
        tracing::info!(partition = %self.lead.partition.id(), %blob, metachunk, why, "not repaired");
        metrics::counter!("cairn_repairs_failed_total").increment(1);
        self.progress.edit(|counts| {
            counts.failed += 1;
            counts.trouble = Some(why.to_owned());
        });
    }

    async fn try_repair(&self, place: Place) -> Result<Verdict, Error> {
        let (Lead { node, partition }, QueuedRepair { key, repair }) = (&self.lead, &self.queued);
        let rank = Rank::Repair { survivable: key.survivable, queued: repair.queued };
        let _turn = node.0.repairs.line.enter(rank).await;
        let claim = node.0.repairs.claims.claim(place).await;
        let found = read::repair_row(&*partition.read().await?, repair);
        let Some(found) = found.map_err(|fatal| Error::internal(fatal.to_string()))? else {
            self.whole(u32::MAX).await?;
            return Ok(Verdict::Done);
        };
        let map = &*self.outlook.map;
        let making = Making { lead: &self.lead, map, entry: repair, found: &found };
        let assessed = self.assess(&making).await;
        if assessed.whole != 0 {
            self.whole(assessed.whole).await?;
        }
        if assessed.lost.is_empty() {
            return Ok(assessed.verdict());
        }
        let mut from = making.sources(&assessed.damaged);
        self.add_spares(place, &mut from).await;
        let enough = |position: &u8| {
            from.len() >= found.method.data() || from.iter().any(|it| it.0.position == *position)
        };
        let (can, cannot): (Vec<u8>, Vec<u8>) = assessed.lost.iter().copied().partition(enough);
        let draw = |_| {
            let seed = u64::from_le_bytes(node.0.seams.bytes());
            choose(map, found.method, &found.row, &can, seed).first().copied()
        };
        let drawn: Vec<_> = (0..DRAWS).filter_map(draw).collect();
        let Some((position, target)) = node.0.repairs.shares.least(map, &drawn) else {
            return Ok(assessed.verdict().max(match cannot.is_empty() {
                true => {
                    self.fail("every volume that takes chunks has one of the metachunk already");
                    Verdict::NoTarget
                }
                false => {
                    self.fail(&format!("only {} chunks are left to read", from.len()));
                    Verdict::TooFewLeft
                }
            }));
        };
        let bytes = found.method.chunk_bytes(found.row.length);
        // A metachunk that survives no further loss is worth any load.
        if from.len() > found.method.data() {
            let rate = || node.0.registry.settings().rate(Worker::Repair);
            let pace = node.0.board.pace(Worker::Repair, Some(target));
            if timeout(PACED_TURN, pace.take(bytes, rate)).await.is_err() {
                return Ok(Verdict::Done);
            }
        }
        node.0.repairs.shares.give(target, bytes);
        let Outcome::Named(bytes) = making.make(&claim, &from, (position, target)).await? else {
            // It is looked at again, a little later.
            return Ok(Verdict::Failed);
        };
        metrics::counter!("cairn_chunks_repaired_total").increment(1);
        self.progress.repaired(bytes);
        self.meter.count(bytes);
        let (Repair { blob, metachunk, .. }, survivable) = (repair, key.survivable);
        tracing::info!(%blob, metachunk, position, volume = %target, survivable, "a chunk is repaired");
        Ok(if assessed.lost.len() > 1 { Verdict::Done } else { assessed.verdict() })
    }

    /// Adds the spares that are whole, for positions that have no other source.
    async fn add_spares(&self, place: Place, from: &mut Vec<(ChunkName, VolumeId)>) {
        let node = &self.lead.node;
        for spare @ (chunk, volume) in node.0.repairs.spares.of(place) {
            let up = self.outlook.map.volume(volume).filter(|it| it.liveness == Liveness::Up);
            let is_needed = from.iter().all(|(other, _)| other.position != chunk.position);
            let Some(volume) = up.filter(|_| is_needed) else { continue };
            match node.verify_chunk(volume, chunk).await {
                Found::Whole => from.push(spare),
                Found::Lost(_) => node.0.repairs.spares.forget(place, spare),
                Found::Unknown(_) => {}
            }
        }
    }

    /// Finds out what is wrong with the positions of the entry, and those that have no chunk.
    async fn assess(&self, making: &Making<'_>) -> Assessment {
        let mut assessed = Assessment::default();
        for (position, volume) in (0u8..).zip(&making.found.row.volumes) {
            let queued = self.queued.repair.positions >> position & 1 == 1;
            let Some(volume) = *volume else {
                assessed.lost.push(position);
                continue;
            };
            if !queued {
                continue;
            }
            let known = self.outlook.map.volume(volume);
            let up = known.filter(|v| v.liveness == Liveness::Up);
            if self.outlook.lost.contains(&volume) {
                // One that is out and answers is still a source.
                assessed.lost.push(position);
                continue;
            }
            let Some(up) = up else {
                assessed.waiting = true;
                continue;
            };
            match self.lead.node.verify_chunk(up, making.name(position)).await {
                Found::Whole => assessed.whole |= 1 << position,
                Found::Lost(reason) => {
                    tracing::debug!(position, %volume, reason, "a chunk is to be made anew");
                    assessed.lost.push(position);
                    assessed.damaged.push(position);
                }
                Found::Unknown(reason) => {
                    tracing::debug!(position, %volume, reason, "a chunk cannot be looked at");
                    assessed.unknown = true;
                }
            }
        }
        assessed
    }

    /// Takes positions that need no repair out of the queue.
    async fn whole(&self, positions: u32) -> Result<(), Error> {
        let whole = vec![Whole { key: self.queued.key, positions }];
        self.lead.propose(Command::RepairsDone { whole }).await?;
        self.lead.node.0.board.counts.note_change(self.lead.partition.id());
        Ok(())
    }
}
