//! Counts the losses that each metachunk of a partition survives. The walk needs no commands, and its
//! result lives in the leader's memory: the next leader counts anew.

use super::{Lead, failed};
use diagnosis::Tally;
use model::{BlobId, Census, ClusterMap, Error, PartitionId, PartitionReport, VolumeId, Worker};
use parking_lot::Mutex;
use state::read::{self, TableCursor};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};
use work::{Meter, Next, Work};

/// How often the worker looks whether a walk is due, and the least time between unasked ones.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Records and rows of one piece of a walk: some milliseconds with one view.
const PIECE: usize = 8192;

/// A walk that takes no longer is made whenever somebody asks.
const CHEAP: Duration = Duration::from_secs(10);

/// After a change of volumes or chunks the next walk waits so many times the work of the last.
const REST_AFTER_CHANGE: u32 = 10;

/// The same after other commands, and the least of that wait. New rows are whole or queued.
const REST_AFTER_WRITES: (u32, Duration) = (1000, Duration::from_secs(60));

/// The facts that a count depends on.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Basis {
    epoch: u64,
    off: BTreeSet<VolumeId>,
    /// The length of the repair queue.
    queued: u64,
    /// As [`Counts::note_change`] counts them.
    changes: u64,
}

/// A complete walk.
pub(crate) struct Counted {
    pub(crate) census: Census,
    /// The first metachunks that cannot be read.
    pub(crate) lost: BTreeSet<(BlobId, u32)>,
    basis: Basis,
    /// The questions that it answers.
    asked: u64,
    applied: u64,
    ended: Instant,
}

/// The counts of the partitions that a node leads.
#[derive(Default)]
pub(crate) struct Counts {
    desks: Mutex<BTreeMap<PartitionId, Desk>>,
    question: Notify,
}

#[derive(Default, Clone)]
struct Desk {
    last: Option<Arc<Counted>>,
    asked: u64,
    changes: u64,
}

impl Counts {
    fn desk(&self, partition: PartitionId) -> Desk {
        self.desks.lock().get(&partition).cloned().unwrap_or_default()
    }

    fn edit(&self, partition: PartitionId, edit: impl FnOnce(&mut Desk)) {
        edit(self.desks.lock().entry(partition).or_default());
    }

    /// The last count of a partition.
    pub(crate) fn last(&self, partition: PartitionId) -> Option<Arc<Counted>> {
        self.desk(partition).last
    }

    /// Asks for a new count. A large partition keeps its count if it has applied nothing since.
    pub(crate) fn ask(&self, partition: PartitionId, applied: u64) {
        let is_worth = |last: &Arc<Counted>| {
            last.applied != applied || Duration::from_micros(last.census.took) <= CHEAP
        };
        self.edit(partition, |desk| {
            desk.asked += u64::from(desk.last.as_ref().is_none_or(is_worth))
        });
        self.question.notify_waiters();
    }

    /// Notes that a chunk was found lost, repaired or moved.
    pub(crate) fn note_change(&self, partition: PartitionId) {
        self.edit(partition, |desk| desk.changes += 1);
    }
}

impl Lead {
    fn basis(&self, map: &ClusterMap, desk: &Desk) -> Result<Basis, Error> {
        let (view, now) = (self.partition.local(), self.node.time());
        let comparison = read::passes(&*view, Worker::Comparison).map_err(failed)?;
        let off = map.volumes.iter().filter(|it| it.is_off(now) || comparison.doubts(it));
        Ok(Basis {
            epoch: map.epoch,
            off: off.map(|volume| volume.id).collect(),
            queued: read::status(&*view).map_err(failed)?.repairs,
            changes: desk.changes,
        })
    }

    /// The last count, if nothing that it depends on has changed since it began.
    pub(super) fn current_count(&self) -> Result<Option<Arc<Counted>>, Error> {
        let desk = self.node.0.board.counts.desk(self.partition.id());
        let basis = self.basis(&*self.node.0.registry.map()?, &desk)?;
        Ok(desk.last.filter(|last| last.basis == basis))
    }

    /// The leader's report on its partition.
    pub(crate) fn report(&self) -> Result<PartitionReport, Error> {
        let (id, view) = (self.partition.id(), self.partition.local());
        let desk = self.node.0.board.counts.desk(id);
        let basis = self.basis(&*self.node.0.registry.map()?, &desk)?;
        let last = desk.last.as_deref();
        // The queue's risks count lost volumes, and none that are merely silent.
        let lost = read::lost_volumes(&*view).map_err(failed)?;
        let map = self.node.0.registry.logged()?;
        let exists = |id: &VolumeId| map.volume(*id).is_some_and(model::Volume::exists);
        let silent = basis.off.iter().filter(|id| exists(id) && !lost.contains(id)).count();
        let queued = read::least_survivable(&*view).map_err(failed)?;
        Ok(PartitionReport {
            partition: id,
            term: self.partition.metrics().current_term,
            census: last.map(|last| last.census.clone()),
            current: last.is_some_and(|last| last.basis == basis),
            counting: last.is_none_or(|last| last.asked < desk.asked),
            off: basis.off,
            queued: queued.map(|least| least - silent as i32),
            comparison: read::passes(&*view, Worker::Comparison).map_err(failed)?,
            moves: read::passes(&*view, Worker::Moves).map_err(failed)?,
        })
    }
}

/// The worker.
pub(super) struct Walk {
    lead: Lead,
    under_way: Option<Walking>,
}

struct Walking {
    tally: Tally,
    cursor: TableCursor,
    began: u64,
    took: Duration,
    basis: Basis,
    asked: u64,
    applied: u64,
}

/// The count of a node that no longer leads would be out of date when it leads again.
impl Drop for Walk {
    fn drop(&mut self) {
        self.lead.node.0.board.counts.edit(self.lead.partition.id(), |desk| desk.last = None);
    }
}

impl Walk {
    pub(super) fn new(lead: Lead) -> Self {
        Self { lead, under_way: None }
    }

    /// Begins a walk, if one is due.
    async fn begin(&self) -> Result<Option<Walking>, Error> {
        let Lead { node, partition } = &self.lead;
        let desk = node.0.board.counts.desk(partition.id());
        let applied = *partition.applied().borrow();
        if let Some(last) = &desk.last {
            let basis = self.lead.basis(&*node.0.registry.map()?, &desk)?;
            let (rested, took) = (last.ended.elapsed(), Duration::from_micros(last.census.took));
            let (settings, (times, least)) = (node.0.registry.settings(), REST_AFTER_WRITES);
            let is_due = last.asked < desk.asked
                || last.basis.epoch < settings.of(Worker::Census).requested
                || node.time()
                    >= last.census.began.saturating_add(settings.period_micros(Worker::Census))
                || (last.basis != basis && rested >= (REST_AFTER_CHANGE * took).max(LOOK_EVERY))
                || (last.applied != applied && rested >= (times * took).max(least));
            if !is_due {
                return Ok(None);
            }
        }
        // A new leader may not have applied everything that was acknowledged.
        drop(partition.read().await?);
        let map = node.0.registry.map()?;
        let basis = self.lead.basis(&map, &desk)?;
        Ok(Some(Walking {
            tally: Tally::new(&map.volumes, basis.off.clone()),
            cursor: TableCursor::default(),
            began: node.time(),
            took: Duration::ZERO,
            basis,
            asked: desk.asked,
            applied,
        }))
    }
}

impl Walking {
    /// Counts the next piece; answers its chunks, and whether it was the last.
    fn count(&mut self, view: &dyn store::Read) -> Result<(u64, bool), state::Failure> {
        let (start, mut chunks) = (Instant::now(), 0);
        let page = read::tables(view, &self.cursor, PIECE)?;
        let has_queue = read::status(view)?.repairs > 0;
        for extent in &page.extents {
            let queued =
                has_queue.then(|| read::queued_positions(view, &extent.blob)).transpose()?;
            self.tally.add(extent, &queued.unwrap_or_default());
            chunks += (extent.metachunks.len() * extent.method.width()) as u64;
        }
        let is_last = page.next.is_none();
        self.cursor = page.next.unwrap_or_default();
        self.took += start.elapsed();
        Ok((chunks, is_last))
    }
}

impl Work for Walk {
    async fn step(&mut self, meter: &Meter) -> Result<Next, Error> {
        let (node, partition) = (self.lead.node.clone(), self.lead.partition.clone());
        let Some(mut walking) = self.under_way.take() else {
            let question = node.0.board.counts.question.notified();
            self.under_way = self.begin().await?;
            if self.under_way.is_none() {
                let _ = timeout(LOOK_EVERY, question).await;
                return Ok(Next::Wait(Duration::ZERO));
            }
            return Ok(Next::More);
        };
        let piece = move || Ok((walking.count(&*partition.local())?, walking));
        let ((chunks, is_last), walking) = self.lead.read_long(piece).await?;
        meter.count(chunks);
        let rate = || node.0.registry.settings().rate(Worker::Census);
        node.0.board.pace(Worker::Census, None).take(chunks, rate).await;
        if !is_last {
            self.under_way = Some(walking);
            return Ok(Next::More);
        }
        let Walking { tally, began, took, basis, asked, applied, .. } = walking;
        let (census, lost) = tally.finish(began, took.as_micros() as u64);
        let counted = Counted { census, lost, basis, asked, applied, ended: Instant::now() };
        let id = self.lead.partition.id();
        node.0.board.counts.edit(id, |desk| desk.last = Some(Arc::new(counted)));
        Ok(Next::Wait(Duration::ZERO))
    }
}
