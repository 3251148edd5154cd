//! Empties a partition's repair queue: those at the greatest risk first, several at once.
//!
//! What is at work is known here and nowhere else, and needs not be kept: every chunk that is to
//! be made was announced to the partition before, so whoever leads next gives up what it finds
//! announced, and begins again.

mod claims;
mod entry;
mod line;
mod making;
mod postponed;
mod progress;
mod shares;
mod spares;
mod targets;

pub use progress::Progress;
pub(super) use {
    claims::Place,
    line::Rank,
    making::{Making, Outcome},
};

use super::{
    IDLE, Lead, failed,
    losses::{Losses, Outlook},
    search,
};
use crate::partition::Refusal;
use claims::Claims;
use entry::Ended;
use line::Line;
use model::{Error, Liveness, VolumeId};
use parking_lot::Mutex;
use postponed::{Postponed, Start};
use shares::Shares;
use spares::Spares;
use state::{
    Command, RepairKey,
    read::{self, QueuedRepair},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{task::JoinSet, time::timeout};
use work::{Meter, Next, Work};

/// How often the queue, and the volumes, are looked at while repairs are under way.
const EVERY: Duration = Duration::from_secs(1);

/// Entries of the queue read at once, at most.
const PAGE: usize = 256;

/// Entries looked at in one go for one that can be worked on now.
const MAX_LOOKED_AT: usize = 8_192;

/// Announced chunks given up in one command.
const MAX_GIVEN_UP: usize = 1000;

/// How long a chunk that was given up may still come to be by a request on its way: its deletion
/// comes later.
pub const GIVE_UP_GRACE: Duration = Duration::from_secs(10);

/// What the repairs of a node share.
pub struct Repairs {
    /// Volumes that are down.
    pub losses: Losses,
    /// How many metachunks are at work at once. A partition has no more of one risk in line.
    at_once: usize,
    /// The line of all partitions, by risk.
    pub(super) line: Line,
    /// The metachunks at work, by repairs and by moves.
    pub(super) claims: Claims,
    /// Chunks that no row names, and that may be the last of their places.
    pub(super) spares: Spares,
    shares: Shares,
    progress: Mutex<BTreeMap<model::PartitionId, Arc<Progress>>>,
}

impl Repairs {
    /// With so many metachunks at work at once.
    pub fn new(at_once: usize) -> Self {
        let at_once = at_once.max(1);
        let (losses, claims, spares, shares, progress) = Default::default();
        Self { losses, at_once, line: Line::new(at_once), claims, spares, shares, progress }
    }

    /// The progress of a partition.
    pub fn progress(&self, partition: model::PartitionId) -> Arc<Progress> {
        self.progress.lock().entry(partition).or_default().clone()
    }
}

/// How a look at the queue ended.
enum Look {
    /// At the queue's end.
    End,
    /// After so many entries, at this one.
    More(RepairKey),
    /// Behind this entry, because there is no room for more repairs.
    Full(Option<RepairKey>),
}

pub(super) struct Repair {
    lead: Lead,
    progress: Arc<Progress>,
    tasks: JoinSet<Ended>,
    /// Metachunks at work or in line, with the losses that they survive.
    active: BTreeMap<Place, (u8, Start)>,
    postponed: Postponed,
    /// Where the last look at the queue ended, if that was not its end.
    resume: Option<RepairKey>,
    /// The entry behind which the next repair waits for room.
    front: Option<RepairKey>,
    up: BTreeSet<VolumeId>,
    lost: BTreeSet<VolumeId>,
    /// How many spares had been found at the last look.
    spares: u64,
    meter: Meter,
}

/// Another node leads, or repairs are paused: they begin anew.
impl Drop for Repair {
    fn drop(&mut self) {
        self.progress.clear();
    }
}

impl Work for Repair {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        self.meter = meter.clone();
        Ok(if self.round().await? { Next::More } else { IDLE })
    }
}

impl Repair {
    pub(super) fn new(lead: Lead) -> Self {
        Self {
            progress: lead.node.0.repairs.progress(lead.partition.id()),
            lead,
            tasks: JoinSet::new(),
            active: BTreeMap::new(),
            postponed: Postponed::default(),
            resume: None,
            front: None,
            up: BTreeSet::new(),
            lost: BTreeSet::new(),
            spares: 0,
            meter: Meter::default(),
        }
    }

    /// Begins what can be begun, and waits a moment for what ends; true if there is more to do
    /// at once.
    async fn round(&mut self) -> Result<bool, Refusal> {
        let before = read::lost_volumes(&*self.lead.partition.local()).map_err(failed)?;
        let outlook = self.lead.node.0.repairs.losses.look(&self.lead.node, &before)?;
        self.note_changes(&outlook);
        let searching = search::step(&self.lead.node, &self.lead.partition, &outlook).await?;
        self.give_up_orphans().await?;
        self.progress.edit(|counts| counts.paused.clone_from(&outlook.paused));
        if outlook.paused.is_none() {
            self.begin(&outlook)?;
        }
        // While there is work, what ends makes room for the next at once.
        let pause = if searching { Duration::ZERO } else { EVERY };
        let turn = async {
            while let Some(ended) = self.tasks.join_next().await {
                self.take(ended)?;
                if outlook.paused.is_none() && self.lead.partition.leads() {
                    self.go_on(&outlook)?;
                }
            }
            Ok::<_, Refusal>(())
        };
        timeout(pause, turn).await.unwrap_or(Ok(()))?;
        Ok(searching || !self.tasks.is_empty())
    }

    /// Waiting repairs are tried again when a volume comes or is given up, or a spare is found.
    fn note_changes(&mut self, outlook: &Outlook) {
        let volumes = outlook.map.volumes.iter().filter(|v| v.liveness == Liveness::Up);
        let up: BTreeSet<VolumeId> = volumes.map(|v| v.id).collect();
        let spares = self.lead.node.0.repairs.spares.found();
        let has_sources = std::mem::replace(&mut self.spares, spares) != spares;
        if has_sources || !up.is_subset(&self.up) || !outlook.lost.is_subset(&self.lost) {
            self.postponed.volumes_changed();
        }
        self.up = up;
        self.lost.clone_from(&outlook.lost);
    }

    /// Gives up chunks that were announced and nobody makes: by another leader, or with an
    /// outcome that was never known.
    async fn give_up_orphans(&self) -> Result<(), Refusal> {
        // What this replica has not heard of yet is found the next time.
        let announced =
            read::rebuilds(&*self.lead.partition.local(), MAX_GIVEN_UP).map_err(failed)?;
        let ours = self.lead.node.0.repairs.claims.announced();
        let orphans = announced.into_iter().map(|(chunk, _)| chunk);
        let chunks: Vec<_> = orphans.filter(|chunk| !ours.contains(chunk)).collect();
        if chunks.is_empty() {
            return Ok(());
        }
        let delete_grace = GIVE_UP_GRACE.as_micros() as u64;
        let command = Command::EndRebuilds { chunks, delete_grace };
        self.lead.propose(command).await?;
        Ok(())
    }

    /// Begins as many repairs as there is room for: at the greatest risk first, and of what is
    /// behind them a part each time, lest many that nothing can be done about hide the rest.
    fn begin(&mut self, outlook: &Outlook) -> Result<(), Refusal> {
        let mut seen = BTreeSet::new();
        self.front = None;
        match self.look(None, outlook, &mut seen)? {
            Look::Full(front) => self.front = front,
            Look::End => {
                self.resume = None;
                self.postponed.retain(&seen);
                self.progress.retain(&seen);
            }
            Look::More(end) => {
                let from = self.resume.filter(|resume| *resume > end).unwrap_or(end);
                self.resume = match self.look(Some(from), outlook, &mut seen)? {
                    Look::More(end) => Some(end),
                    Look::Full(front) => {
                        self.front = front;
                        Some(from)
                    }
                    Look::End => None,
                };
            }
        }
        Ok(())
    }

    /// Fills the room of a repair that has ended. The queue's start is left to the next round: a look
    /// there passes the remains of every entry that is done.
    fn go_on(&mut self, outlook: &Outlook) -> Result<(), Refusal> {
        if let Some(front) = self.front
            && let Look::Full(front) = self.look(Some(front), outlook, &mut BTreeSet::new())?
        {
            self.front = front;
            return Ok(());
        }
        self.begin(outlook)
    }

    /// Begins repairs of a part of the queue.
    fn look(
        &mut self,
        mut after: Option<RepairKey>,
        outlook: &Outlook,
        seen: &mut BTreeSet<Place>,
    ) -> Result<Look, Refusal> {
        let (mut looked_at, at_once) = (0, self.lead.node.0.repairs.at_once);
        loop {
            // Mostly the first entries are those at work, and the next one is all that is needed.
            let limit = (at_once + 1).max(looked_at).min(PAGE);
            let page = {
                let view = self.lead.partition.local();
                read::repairs(&*view, after, limit).map_err(failed)?
            };
            let Some(last) = page.last().map(|queued| queued.key) else { return Ok(Look::End) };
            looked_at += page.len();
            for queued in page {
                let before = after.replace(queued.key);
                let place = Place::of(&queued.repair);
                seen.insert(place);
                if self.active.contains_key(&place)
                    || self.postponed.waits(&place, queued.repair.positions)
                {
                    continue;
                }
                // Entries of less risk may wait in line for long, and must not keep this one out.
                let ahead = self.active.values().filter(|it| it.0 <= queued.key.survivable);
                if ahead.count() >= at_once {
                    return Ok(Look::Full(before));
                }
                self.start(queued, outlook);
            }
            if looked_at >= MAX_LOOKED_AT {
                return Ok(Look::More(last));
            }
        }
    }

    fn start(&mut self, queued: QueuedRepair, outlook: &Outlook) {
        let start = self.postponed.start(queued.repair.positions);
        self.active.insert(Place::of(&queued.repair), (queued.key.survivable, start));
        self.show_activity();
        let entry = entry::Entry {
            lead: self.lead.clone(),
            progress: self.progress.clone(),
            meter: self.meter.clone(),
            outlook: outlook.clone(),
            queued,
        };
        self.tasks.spawn(entry.repair());
    }

    fn take(&mut self, ended: Result<Ended, tokio::task::JoinError>) -> Result<(), Error> {
        let ended = ended.map_err(|error| {
            // A defect: which repair it was is not known, so all are begun again.
            self.tasks = JoinSet::new();
            self.active.clear();
            Error::internal(format!("a repair ended badly: {error}"))
        })?;
        if let Some((_, start)) = self.active.remove(&ended.place) {
            self.progress.ended(ended.place, ended.verdict);
            self.postponed.note(ended.place, start, ended.verdict);
        }
        self.show_activity();
        Ok(())
    }

    fn show_activity(&self) {
        let (active, postponed) = (self.active.len() as u64, self.postponed.len() as u64);
        self.progress.edit(|counts| {
            counts.active = active;
            counts.postponed = postponed;
        });
    }
}
