//! Processes a partition's repair queue: several metachunks concurrently, those with the lowest tolerance first.
//!
//! Repairs in progress are tracked only in memory. Each new chunk is announced to the partition before it is written,
//! so the next leader abandons the announced chunks that it finds, and starts again.
//!
//! The partitions of a node take turns in its repair *slots*. A slot is divided into *shares*: a small repair takes one
//! share, and any other repair a whole slot. A metachunk's *tolerance* is the number of further losses it survives.
//!
//! The worker runs in *rounds*. A round advances the search for chunks on lost volumes, scans the queue from its head
//! to start repairs, and collects results for up to a second. Each result starts further repairs. A repair that cannot
//! succeed now is *postponed*: it stays in the queue, and scans skip it until its retry is due.

mod entry;
mod footers;
mod gate;
mod postponed;
mod rebuild;
mod targets;

pub(super) use rebuild::{RebuildOutcome, RebuildTask};

use super::search;
use entry::AttemptResult;
use footers::FooterChecks;
use gate::CommandGates;
use meta::upkeep::{
    ABANDON_GRACE, IDLE, MetachunkKey, PartitionLeader, RepairOutlook, RepairProgress,
    RequestError, internal_error,
};
use model::{Error, Liveness, VolumeId};
use postponed::{AttemptStart, PostponedRepairs};
use state::{
    Command, RepairKey,
    read::{self, QueuedRepair, RepairRecord},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{task::JoinSet, time::timeout};
use work::{BackgroundTask, NextStep, WorkMeter};

/// Interval between checks of the queue and the volumes while repairs are running.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Maximum queue entries per read.
const PAGE: usize = 256;

/// Maximum entries scanned in one search for a repair that can start.
const MAX_SCANNED: usize = 8_192;

/// Repairs are *overwhelmed* when more attempts in a row have found no target than can be postponed. A round then ends
/// after this many results, and is followed by this pause.
const OVERWHELMED_RESULTS: usize = 256;
const OVERWHELMED_PAUSE: Duration = Duration::from_secs(5);

/// Maximum announced chunks abandoned per command.
const MAX_ABANDONED: usize = 1000;

/// The largest chunk whose repair shares a slot with others.
const SMALL_CHUNK_BYTES: u64 = 1 << 20;

/// A repair that is running or waits for a slot.
struct ActiveRepair {
    tolerance: u8,
    shares: usize,
    start: AttemptStart,
}

/// Where a scan of the queue stopped.
enum ScanEnd {
    /// At the end of the queue.
    End,
    /// At this entry, after the maximum number of entries.
    More(RepairKey),
    /// After this entry, because no more repairs can be scheduled.
    Full(Option<RepairKey>),
}

pub(super) struct RepairWorker {
    leader: PartitionLeader,
    progress: Arc<RepairProgress>,
    tasks: JoinSet<AttemptResult>,
    active: BTreeMap<MetachunkKey, ActiveRepair>,
    /// The shares of all slots of the node.
    max_shares: usize,
    postponed: PostponedRepairs,
    gate: Arc<CommandGates>,
    footers: Arc<FooterChecks>,
    /// Where the scan of the queue's deeper part continues, behind the entries that a scan from the head reaches.
    /// `None` after the end of the queue.
    resume: Option<RepairKey>,
    /// Whether [`Self::continue_scan`] has reached the end of the queue in this round.
    has_reached_end: bool,
    /// Where a scan stopped because all slots were taken. `refill` continues after this entry.
    front: Option<RepairKey>,
    /// The volumes that were up, and those that were lost, at the last check.
    up: BTreeSet<VolumeId>,
    lost: BTreeSet<VolumeId>,
    /// How many possible last copies of chunks the node had found at the last check. They are new sources for repairs.
    last_copies: u64,
    meter: WorkMeter,
}

/// Resets the progress when another node takes over, or repair is paused.
impl Drop for RepairWorker {
    fn drop(&mut self) {
        self.progress.clear();
    }
}

impl BackgroundTask for RepairWorker {
    async fn step(&mut self, meter: &WorkMeter) -> Result<NextStep, Error> {
        self.meter = meter.clone();
        Ok(match self.round().await? {
            true => NextStep::More,
            false if self.postponed.is_overwhelmed() => NextStep::Wait(OVERWHELMED_PAUSE),
            false => IDLE,
        })
    }
}

impl RepairWorker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        let max_shares = leader.node.repairs.scheduler.max_shares();
        Self {
            progress: leader.node.repairs.progress(leader.partition.id()),
            leader,
            tasks: JoinSet::new(),
            active: BTreeMap::new(),
            postponed: PostponedRepairs::default(),
            max_shares,
            gate: Arc::new(CommandGates::new(max_shares)),
            footers: Arc::default(),
            resume: None,
            has_reached_end: false,
            front: None,
            up: BTreeSet::new(),
            lost: BTreeSet::new(),
            last_copies: 0,
            meter: WorkMeter::default(),
        }
    }

    /// Starts the repairs that can start, and waits briefly for results. Returns whether more work is ready.
    async fn round(&mut self) -> Result<bool, RequestError> {
        let recorded_lost =
            read::lost_volumes(&*self.leader.partition.local_view()).map_err(internal_error)?;
        let outlook = self.leader.node.repairs.losses.assess(&self.leader.node, &recorded_lost)?;
        self.note_changes(&outlook);
        let searching = search::step(&self.leader.node, &self.leader.partition, &outlook).await?;
        self.abandon_orphans().await?;
        self.progress.edit(|counts| counts.paused.clone_from(&outlook.paused));
        if outlook.paused.is_none() {
            self.adapt_slots()?;
            self.start_repairs(&outlook)?;
        }
        let limit = if searching { Duration::ZERO } else { CHECK_INTERVAL };
        if let Ok(outcome) = timeout(limit, self.collect_results(&outlook)).await {
            outcome?;
        }
        Ok(searching || !self.tasks.is_empty())
    }

    /// Records results until no repair is running. Each finished repair starts the next one immediately.
    async fn collect_results(&mut self, outlook: &RepairOutlook) -> Result<(), RequestError> {
        let mut results = 0;
        while let Some(result) = self.tasks.join_next().await {
            self.record_result(result)?;
            results += 1;
            while let Some(result) = self.tasks.try_join_next() {
                self.record_result(result)?;
                results += 1;
            }
            let has_done_enough = self.postponed.is_overwhelmed() && results >= OVERWHELMED_RESULTS;
            if !has_done_enough && outlook.paused.is_none() && self.leader.partition.is_leader() {
                self.refill(outlook)?;
            }
        }
        Ok(())
    }

    /// Follows the node's number of slots while the partition has repairs.
    fn adapt_slots(&mut self) -> Result<(), Error> {
        let PartitionLeader { node, partition } = &self.leader;
        if read::status(&*partition.local_view()).map_err(internal_error)?.repairs == 0 {
            return Ok(());
        }
        let max_shares =
            node.adapt_repair_slots().saturating_mul(node.repairs.scheduler.shares_per_slot());
        if max_shares != self.max_shares {
            self.max_shares = max_shares;
            self.gate = Arc::new(CommandGates::new(max_shares));
        }
        Ok(())
    }

    /// Retries the postponed repairs when a volume comes up or is declared lost, or a last copy is found.
    fn note_changes(&mut self, outlook: &RepairOutlook) {
        let volumes = outlook.map.volumes.iter().filter(|v| v.liveness == Liveness::Up);
        let up: BTreeSet<VolumeId> = volumes.map(|v| v.id).collect();
        let last_copies = self.leader.node.repairs.last_copies.found_count();
        let has_new_sources = std::mem::replace(&mut self.last_copies, last_copies) != last_copies;
        if has_new_sources || !up.is_subset(&self.up) || !outlook.lost.is_subset(&self.lost) {
            self.postponed.volumes_changed();
        }
        self.up = up;
        self.lost.clone_from(&outlook.lost);
    }

    /// Abandons announced chunks that this node is not rebuilding. They come from another leader, or from an attempt
    /// with an unknown outcome.
    async fn abandon_orphans(&self) -> Result<(), RequestError> {
        // Announcements that this replica has not applied yet are found next time.
        let announced = read::rebuilds(&*self.leader.partition.local_view(), MAX_ABANDONED)
            .map_err(internal_error)?;
        let own_chunks = self.leader.node.repairs.locks.announced();
        let orphans = announced.into_iter().map(|(chunk, _)| chunk);
        let chunks: Vec<_> = orphans.filter(|chunk| !own_chunks.contains(chunk)).collect();
        if chunks.is_empty() {
            return Ok(());
        }
        let delete_grace = ABANDON_GRACE.as_micros() as u64;
        let command = Command::EndRebuilds { chunks, delete_grace };
        self.leader.propose(command).await?;
        Ok(())
    }

    /// Starts as many repairs as possible, lowest tolerance first. Each call also scans another part of the rest of the
    /// queue, so that many stuck entries cannot hide the repairable ones behind them.
    fn start_repairs(&mut self, outlook: &RepairOutlook) -> Result<(), RequestError> {
        let mut seen = BTreeSet::new();
        self.front = None;
        self.has_reached_end = false;
        match self.scan(None, outlook, &mut seen)? {
            ScanEnd::Full(front) => self.front = front,
            ScanEnd::End => {
                // The scan has seen the whole queue, so forget the metachunks that have left it.
                self.resume = None;
                self.postponed.retain(&seen);
                self.progress.retain(|key| seen.contains(key));
                self.report_activity();
            }
            ScanEnd::More(end) => {
                // Slots are still free. Scan one deeper part, from where the last such scan stopped.
                let from = self.resume.filter(|resume| *resume > end).unwrap_or(end);
                self.resume = match self.scan(Some(from), outlook, &mut seen)? {
                    ScanEnd::More(end) => Some(end),
                    ScanEnd::Full(front) => {
                        self.front = front;
                        Some(from)
                    }
                    ScanEnd::End => None,
                };
            }
        }
        Ok(())
    }

    /// Refills the slot of a finished repair, from `front` on if possible. A scan from the head is the last resort,
    /// because it must step over the tombstones of all finished entries.
    fn refill(&mut self, outlook: &RepairOutlook) -> Result<(), RequestError> {
        if self.postponed.lacks_targets() {
            return self.continue_scan(outlook);
        }
        if let Some(front) = self.front
            && let ScanEnd::Full(front) = self.scan(Some(front), outlook, &mut BTreeSet::new())?
        {
            self.front = front;
            return Ok(());
        }
        self.start_repairs(outlook)
    }

    /// Refills the slots while most attempts find no target. A scan from the head would pass thousands of postponed
    /// entries for each result, and retry the first ones instead of reaching the last.
    fn continue_scan(&mut self, outlook: &RepairOutlook) -> Result<(), RequestError> {
        if !self.has_reached_end {
            let end = self.scan(self.resume, outlook, &mut BTreeSet::new())?;
            self.has_reached_end = matches!(end, ScanEnd::End);
            self.resume = match end {
                ScanEnd::Full(key) => key,
                ScanEnd::More(key) => Some(key),
                ScanEnd::End => None,
            };
        }
        Ok(())
    }

    /// Scans a part of the queue and starts its repairs. Adds every scanned metachunk to `seen`.
    fn scan(
        &mut self,
        mut after: Option<RepairKey>,
        outlook: &RepairOutlook,
        seen: &mut BTreeSet<MetachunkKey>,
    ) -> Result<ScanEnd, RequestError> {
        let slots = self.leader.node.repairs.scheduler.slots();
        let mut scanned = 0;
        loop {
            // Usually the first entries are already running, and only the next one is needed.
            let limit = (slots + 1).max(scanned).min(PAGE);
            let page = {
                let view = self.leader.partition.local_view();
                read::repairs(&*view, after, limit).map_err(internal_error)?
            };
            let Some(last) = page.last().map(|queued| queued.key) else { return Ok(ScanEnd::End) };
            scanned += page.len();
            for queued in page {
                let previous_key = after.replace(queued.key);
                let metachunk_key = MetachunkKey::of(&queued.repair);
                seen.insert(metachunk_key);
                if self.active.contains_key(&metachunk_key)
                    || self.postponed.must_wait(&metachunk_key, queued.repair.positions)
                {
                    continue;
                }
                // Count only repairs that are at least as urgent. Less urgent ones may wait for a slot for a long
                // time, and must not block this one.
                let ahead =
                    self.active.values().filter(|active| active.tolerance <= queued.key.tolerance);
                if ahead.map(|active| active.shares).sum::<usize>() >= self.max_shares {
                    return Ok(ScanEnd::Full(previous_key));
                }
                self.start(queued, outlook);
            }
            if scanned >= MAX_SCANNED {
                return Ok(ScanEnd::More(last));
            }
        }
    }

    /// Whether a repair only replaces small chunks that were on lost volumes or that a write has dropped. Any other
    /// repair reads much more, or waits for a provider.
    fn is_small(&self, repair: &RepairRecord, outlook: &RepairOutlook) -> bool {
        let view = self.leader.partition.local_view();
        // The attempt reads the metachunk again, and reports any error.
        let Ok(Some(metachunk)) = read::metachunk_of_repair(&*view, repair) else { return false };
        let is_costly = |position: u8, id: VolumeId| {
            let is_queued = repair.positions >> position & 1 == 1;
            let needs_verification = is_queued && !outlook.lost.contains(&id);
            needs_verification || outlook.map.volume(id).is_some_and(model::Volume::is_remote)
        };
        let mut volumes = (0..).zip(&metachunk.locations.volumes);
        metachunk.method.chunk_bytes(metachunk.locations.stored_length()) <= SMALL_CHUNK_BYTES
            && !volumes.any(|(position, id)| id.is_some_and(|id| is_costly(position, id)))
    }

    fn start(&mut self, queued: QueuedRepair, outlook: &RepairOutlook) {
        let start = self.postponed.start(queued.repair.positions);
        let repairs = &self.leader.node.repairs;
        let tolerance = queued.key.tolerance;
        let is_small = self.is_small(&queued.repair, outlook);
        let shares = if is_small { 1 } else { repairs.scheduler.shares_per_slot() };
        self.active
            .insert(MetachunkKey::of(&queued.repair), ActiveRepair { tolerance, shares, start });
        self.report_activity();
        // When more repairs are active than there are slots, a small one waits at the `gate` for others, so that their
        // commands share a log entry. A metachunk that survives no further loss does not wait.
        let shares_log_entries =
            is_small && self.active.len() > repairs.scheduler.slots() && tolerance > 0;
        let attempt = entry::RepairAttempt {
            gate: shares_log_entries.then(|| self.gate.clone()),
            footers: self.footers.clone(),
            shares,
            leader: self.leader.clone(),
            progress: self.progress.clone(),
            meter: self.meter.clone(),
            outlook: outlook.clone(),
            expects_no_target: self.postponed.lacks_targets(),
            queued,
        };
        self.tasks.spawn(attempt.repair());
    }

    fn record_result(
        &mut self,
        result: Result<AttemptResult, tokio::task::JoinError>,
    ) -> Result<(), Error> {
        let result = result.map_err(|error| {
            // A bug. The failed repair cannot be identified, so restart them all.
            self.tasks = JoinSet::new();
            self.active.clear();
            Error::internal(format!("a repair task failed unexpectedly: {error}"))
        })?;
        if let Some(ActiveRepair { start, .. }) = self.active.remove(&result.metachunk_key) {
            self.progress.record_attempt(result.metachunk_key, result.verdict);
            self.postponed.record(result.metachunk_key, start, result.verdict);
        }
        self.report_activity();
        Ok(())
    }

    fn report_activity(&self) {
        let active = self.active.len() as u64;
        let postponed = self.postponed.len() as u64;
        self.progress.edit(|counts| {
            counts.active = active;
            counts.postponed = postponed;
        });
    }
}
