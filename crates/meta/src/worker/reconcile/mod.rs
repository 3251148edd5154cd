//! Compares the disks with a partition's metadata: queues missing chunks for repair, and takes garbage away.
//!
//! A pass first reviews the trash of earlier passes and purges it, and then walks through the
//! partition's blobs. [`state::read::compare`] has the rule; this worker only carries verdicts out.

mod brake;
pub(crate) mod listing;
mod trash;

use super::{IDLE, Lead, failed};
use brake::Brake;
use listing::Shelf;
use model::{
    BlobId, ChunkName, ClusterMap, Error, Liveness, Passes, Stage, VolumeId, Worker, WorkerPass,
};
use state::{
    Command,
    read::{self, Held, Verdict},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;
use work::{Meter, Next, Work};

/// The first pass of a partition waits so long at most: an upgrade can be taken back meanwhile.
const FIRST_PASS: Duration = Duration::from_secs(3600);

/// The least time between passes for a volume that could not be listed: an older copy, and any other.
const RETRY: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(6 * 3600));

/// Rows that a step reads at least.
const STEP_ROWS: usize = 4096;

pub(super) struct Comparison {
    lead: Lead,
    /// Since when this node leads, or has ended a pass.
    idle_since: Instant,
    brake: Brake,
}

impl Work for Comparison {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        let map = self.lead.node.0.registry.map()?;
        let mut passes =
            read::passes(&*self.lead.partition.local(), Worker::Comparison).map_err(failed)?;
        let Some(mut pass) = passes.current.clone() else {
            if !(self.lead.has_upkeep() && self.is_due(&map, &passes)) {
                return Ok(IDLE);
            }
            self.begin(&map, passes).await?;
            return Ok(Next::More);
        };
        let before = pass.counts.chunks;
        let next = match pass.stage {
            Stage::Review | Stage::Purge => {
                trash::step(&self.lead, &map, &mut passes, &mut pass).await?
            }
            Stage::Walk => self.walk(&map, &mut passes, &mut pass).await?,
        };
        let chunks = pass.counts.chunks - before;
        let answered = passes.last.as_ref().map_or(0, |last| last.epoch);
        pass.position = next.unwrap_or(BlobId::NONE);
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
        self.lead.advance(Worker::Comparison, &mut passes).await?;
        meter.count(chunks);
        let node = &self.lead.node;
        let rate = || {
            let settings = node.0.registry.settings();
            let requested = settings.of(Worker::Comparison).requested;
            // A pass that an operator waits for has no limit.
            if answered < requested { 0 } else { settings.rate(Worker::Comparison) }
        };
        node.0.board.pace(Worker::Comparison, None).take(chunks, rate).await;
        Ok(Next::More)
    }
}

impl Comparison {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, idle_since: Instant::now(), brake: Brake::default() }
    }

    fn period(&self) -> u64 {
        self.lead.node.0.registry.settings().period_micros(Worker::Comparison)
    }

    fn is_due(&self, map: &ClusterMap, passes: &Passes) -> bool {
        let (last, idle) = (passes.last.as_ref(), self.idle_since.elapsed());
        let epoch = last.map_or(0, |last| last.epoch);
        let is_requested =
            self.lead.node.0.registry.settings().of(Worker::Comparison).requested > epoch;
        let needs_pass = |volume: &model::Volume| {
            volume.liveness == Liveness::Up
                && (volume.standing.garbage_allowed > epoch
                    || passes.doubts(volume)
                        && (volume.standing.reverted > epoch || idle >= RETRY.0)
                    || idle >= RETRY.1
                        && last.is_some_and(|last| last.skipped.contains(&volume.id)))
        };
        let is_time = match last {
            // Waits for the trash, or passes in quick succession would never purge it.
            Some(last) => {
                self.lead.log_time() >= last.began.saturating_add(self.period())
                    && self.is_trash_old(passes)
            }
            None => idle >= FIRST_PASS.min(Duration::from_micros(self.period())),
        };
        is_requested || is_time || map.volumes.iter().any(needs_pass)
    }

    /// Whether the trash has waited for slow readers, and for an operator who regrets it.
    fn is_trash_old(&self, passes: &Passes) -> bool {
        let config = &self.lead.node.0.config;
        let regret = config.upload_limit.min(Duration::from_micros(self.period() / 2));
        let wait = regret.max(config.delete_grace).as_micros() as u64;
        self.lead.log_time() >= passes.trashed_at.saturating_add(wait)
    }

    fn may_purge(&self, map: &ClusterMap, passes: &Passes) -> bool {
        self.is_trash_old(passes)
            && !map.volumes.iter().any(|volume| volume.exists() && passes.is_alarmed_by(volume))
    }

    async fn begin(&mut self, map: &ClusterMap, mut passes: Passes) -> Result<(), Error> {
        let (now, limit) = (self.lead.log_time(), self.lead.node.0.config.upload_limit);
        let millis = (now / 1000).saturating_sub(limit.as_millis() as u64);
        self.lead.propose(Command::RaiseFence { millis }).await?;
        self.brake = Brake::default();
        let stage = if passes.trashed_at == 0 { Stage::Walk } else { Stage::Review };
        let mut pass = WorkerPass::new(map.epoch, now, stage);
        // A brake that holds goes on doing so until an operator has looked.
        if let Some(last) = &passes.last {
            let waits = |id: &&VolumeId| {
                map.volume(**id)
                    .is_some_and(|it| it.exists() && it.standing.garbage_allowed <= last.epoch)
            };
            pass.held.extend(last.held.keys().filter(waits).map(|id| (*id, 0)));
        }
        passes.current = Some(pass);
        Ok(self.lead.advance(Worker::Comparison, &mut passes).await?)
    }

    fn finish(&mut self, map: &ClusterMap, passes: &mut Passes, mut pass: WorkerPass) {
        pass.held.retain(|id, chunks| *chunks > 0 || pass.skipped.contains(id));
        for volume in map.volumes.iter().filter(|volume| !pass.skipped.contains(&volume.id)) {
            if (1..=pass.epoch).contains(&volume.standing.reverted) {
                passes.settled.insert(volume.id, volume.standing.reverted);
            }
        }
        let (partition, counts) = (self.lead.partition.id(), pass.counts);
        tracing::debug!(%partition, ?counts, "disks and metadata are compared");
        passes.last = Some(pass);
        self.idle_since = Instant::now();
    }

    /// Compares the next blobs, and answers the first one behind them.
    async fn walk(
        &mut self,
        map: &ClusterMap,
        passes: &mut Passes,
        pass: &mut WorkerPass,
    ) -> Result<Option<BlobId>, Error> {
        let volumes = map.volumes.iter().filter(|volume| volume.exists());
        let listed = self.lead.list(map, volumes.clone(), Shelf::Chunks, pass.position).await;
        let Some(held) = listed else { return Ok(None) };
        pass.skipped.extend(volumes.map(|it| it.id).filter(|id| !held.volumes.contains(id)));
        let found = self.lead.compare(held).await?;
        pass.counts.chunks += found.seen.values().sum::<u64>();
        let confirmed = self.lead.confirm_damage(&found.unlisted).await?;
        pass.counts.missing += confirmed.lost.len() as u64;
        pass.skipped.extend(confirmed.unknown.iter().map(|(_, volume)| *volume));

        self.brake.see(&found.seen);
        let answered = passes.last.as_ref().map_or(0, |last| last.epoch);
        let is_allowed =
            |id| map.volume(id).is_some_and(|it| it.standing.garbage_allowed > answered);
        let mut garbage = BTreeMap::<VolumeId, Vec<ChunkName>>::new();
        for stray in found.strays {
            match stray.verdict {
                Verdict::Named | Verdict::Pending => {}
                Verdict::LastCopy => {
                    pass.counts.kept += 1;
                    self.lead.node.0.repairs.spares.add(stray.chunk, stray.volume);
                }
                Verdict::Orphan
                    if !is_allowed(stray.volume)
                        && (pass.held.contains_key(&stray.volume)
                            || self.brake.holds(stray.volume)) =>
                {
                    *pass.held.entry(stray.volume).or_default() += 1;
                }
                Verdict::Orphan | Verdict::Replaced(..) => {
                    garbage.entry(stray.volume).or_default().push(stray.chunk);
                }
            }
        }
        if !garbage.is_empty() {
            // Recorded first, so that the next leader does not take this trash for old.
            passes.trashed_at = self.lead.log_time();
            self.lead.advance(Worker::Comparison, passes).await?;
            pass.counts.trashed +=
                trash::order(&self.lead, map, trash::Order::Trash, garbage, pass).await;
        }
        Ok(found.next)
    }
}

impl Lead {
    /// Compares listed chunks with a view that is taken now.
    pub(crate) async fn compare(&self, held: Held) -> Result<read::Comparison, Error> {
        let view = self.partition.read().await?;
        let limit = held.chunks.len().max(STEP_ROWS);
        self.read_long(move || read::compare(&*view, &held, limit)).await
    }
}
