//! The running jobs of a partition, and the items whose last job failed.

use super::{
    convert::{Conversion, Converter},
    limits::Owner,
};
use meta::packs::{ReencodeData, ReencodeItem};
use model::{Error, ErrorKind, PolicyName, ReencodeStatus};
use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};
use tokio::{
    task::{JoinError, JoinSet},
    time::Instant,
};
use work::WorkMeter;

/// Maximum jobs of a partition, of one owner in it, and for retries. Most of them wait for the node's limits.
const MAX_JOBS: usize = 64;
const MAX_JOBS_PER_OWNER: usize = 8;
const MAX_RETRY_JOBS: usize = 2;

const PACKS_PER_JOB: usize = 16;

/// Maximum failed items that are remembered and reported. Later scans find the others again.
const MAX_FAILED: usize = 4096;

/// An item counts as stuck after this many failures, because a lost race or a restart causes one or two.
const STUCK_AFTER: u32 = 3;

/// Data that does not match its hash is read again only this rarely.
const CORRUPT_BACKOFF: Duration = Duration::from_secs(24 * 3600);

/// Failed items of which one review checks that they still exist.
const REVIEW_ITEMS: usize = 16;

pub(super) struct ReencodeJobs {
    converter: Arc<Converter>,
    pub(super) meter: WorkMeter,
    tasks: JoinSet<(Job, Vec<Result<(), Error>>)>,
    active: BTreeSet<ReencodeData>,
    per_owner: BTreeMap<Owner, usize>,
    retry_jobs: usize,
    failed: BTreeMap<ReencodeItem, FailedItem>,
    /// The number of failed items that the next review skips.
    reviewed: usize,
    /// Whether a blob was committed for a goal.
    pub(super) goal_progressed: Arc<AtomicBool>,
    /// Whether a goal's item has failed without being remembered.
    pub(super) goal_overflowed: bool,
    epoch: u64,
    waiting: Option<&'static str>,
    is_published: bool,
}

struct Job {
    owner: Owner,
    items: Vec<ReencodeItem>,
    is_retry: bool,
    began: Instant,
}

struct FailedItem {
    owner: Owner,
    name: String,
    bytes: u64,
    error: Error,
    failures: u32,
    due: Instant,
}

impl FailedItem {
    fn is_stuck(&self) -> bool {
        self.failures >= STUCK_AFTER
            || matches!(self.error.kind, ErrorKind::Exhausted | ErrorKind::Corrupt)
    }
}

impl ReencodeJobs {
    pub(super) fn new(converter: Arc<Converter>) -> Self {
        let (meter, tasks, active, per_owner, failed) = Default::default();
        Self {
            converter,
            meter,
            tasks,
            active,
            per_owner,
            retry_jobs: 0,
            failed,
            reviewed: 0,
            goal_progressed: Arc::default(),
            goal_overflowed: false,
            epoch: 0,
            waiting: None,
            is_published: true,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.tasks.is_empty()
    }

    pub(super) fn count(&self, owner: &Owner) -> usize {
        self.per_owner.get(owner).copied().unwrap_or(0)
    }

    pub(super) fn has_room(&self, owner: &Owner) -> bool {
        self.tasks.len() < MAX_JOBS && self.count(owner) < MAX_JOBS_PER_OWNER
    }

    /// Starts a job for those of the items that are neither in progress nor backing off.
    pub(super) fn start(&mut self, owner: &Owner, mut items: Vec<ReencodeItem>) {
        let now = Instant::now();
        items.retain(|item| {
            !self.active.contains(&item.data)
                && self.failed.get(item).is_none_or(|failed| failed.due <= now)
        });
        if !items.is_empty() {
            self.spawn(Job { owner: owner.clone(), items, is_retry: false, began: now });
        }
    }

    pub(super) fn start_retries(&mut self) {
        let now = Instant::now();
        while self.retry_jobs < MAX_RETRY_JOBS {
            let due = self
                .failed
                .iter()
                .filter(|(item, failed)| failed.due <= now && !self.active.contains(&item.data));
            let Some((item, failed)) = due.min_by_key(|(_, failed)| failed.due) else { break };
            self.spawn(Job {
                owner: failed.owner.clone(),
                items: vec![item.clone()],
                is_retry: true,
                began: now,
            });
        }
    }

    fn spawn(&mut self, job: Job) {
        self.active.extend(job.items.iter().map(|item| item.data.clone()));
        *self.per_owner.entry(job.owner.clone()).or_default() += 1;
        self.retry_jobs += usize::from(job.is_retry);
        let conversion = Conversion {
            converter: self.converter.clone(),
            owner: job.owner.clone(),
            meter: self.meter.clone(),
            goal_progressed: self.goal_progressed.clone(),
        };
        self.tasks.spawn(async move {
            let outcomes = conversion.run(&job.items).await;
            (job, outcomes)
        });
    }

    pub(super) async fn wait_for_one(&mut self) {
        if let Some(finished) = self.tasks.join_next().await {
            self.record(finished);
        }
    }

    pub(super) fn collect_finished(&mut self) {
        while let Some(finished) = self.tasks.try_join_next() {
            self.record(finished);
        }
    }

    fn record(&mut self, finished: Result<(Job, Vec<Result<(), Error>>), JoinError>) {
        let (mut job, outcomes) = match finished.map_err(JoinError::try_into_panic) {
            Ok(finished) => finished,
            // The runner reports the panic, and restarts the worker.
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            Err(Err(_cancelled)) => return,
        };
        self.retry_jobs -= usize::from(job.is_retry);
        self.per_owner.entry(job.owner.clone()).and_modify(|count| *count -= 1);
        self.per_owner.retain(|_, count| *count > 0);
        for (item, outcome) in take(&mut job.items).into_iter().zip(outcomes) {
            self.active.remove(&item.data);
            let earlier = self.failed.remove(&item).map_or(0, |failed| failed.failures);
            self.is_published &= earlier == 0 && outcome.is_ok();
            if let Err(error) = outcome {
                self.record_failure(&job, item, error, earlier);
            }
        }
    }

    fn record_failure(&mut self, job: &Job, item: ReencodeItem, error: Error, earlier: u32) {
        metrics::counter!("cairn_reencode_failures_total").increment(1);
        if self.failed.len() >= MAX_FAILED {
            self.goal_overflowed |= item.request.is_none();
            return;
        }
        let Converter { blobs, config, .. } = &*self.converter;
        let (name, bytes) = blobs.partition.describe(&item.data).unwrap_or_default();
        // An attempt that fails late is expensive, so its duration counts too from the second failure on.
        let wasted = job.began.elapsed() * u32::from(earlier > 0);
        let backoff = match error.kind {
            ErrorKind::Corrupt => CORRUPT_BACKOFF,
            _ => config.backoff().nth(earlier) + wasted,
        };
        tracing::debug!(data = name, %error, ?backoff, "a step of re-encoding failed");
        let (owner, failures, due) =
            (job.owner.clone(), earlier.saturating_add(1), Instant::now() + backoff);
        self.failed.insert(item, FailedItem { owner, name, bytes, error, failures, due });
    }

    /// Ends backoffs when the cluster map changes, forgets some deleted items, and publishes the status.
    pub(super) fn review(&mut self, epoch: u64, waiting: Option<&'static str>) {
        let partition = &self.converter.blobs.partition;
        if std::mem::replace(&mut self.epoch, epoch) != epoch {
            self.failed.values_mut().for_each(|failed| failed.due = Instant::now());
        }
        let is_obsolete = |item: &&ReencodeItem| match &item.data {
            ReencodeData::Version(at) => partition.request(at).is_ok_and(|now| now != item.request),
            data => partition.describe(data).is_none(),
        };
        let page = self.failed.keys().skip(self.reviewed).take(REVIEW_ITEMS);
        for item in Vec::from_iter(page.filter(is_obsolete).cloned()) {
            self.failed.remove(&item);
            self.is_published = false;
        }
        self.reviewed = Some(self.reviewed + REVIEW_ITEMS)
            .filter(|next| *next < self.failed.len())
            .unwrap_or(0);
        if self.is_published && self.waiting == waiting {
            return;
        }
        (self.is_published, self.waiting) = (true, waiting);
        let stuck = || self.failed.iter().filter(|(_, failed)| failed.is_stuck());
        let status = ReencodeStatus {
            waiting: waiting.map(str::to_owned),
            stuck: stuck().count() as u64,
            stuck_bytes: stuck().map(|(_, failed)| failed.bytes).sum(),
            stuck_reason: stuck()
                .next()
                .map(|(_, failed)| format!("{}: {}", failed.name, failed.error)),
            ..Default::default()
        };
        partition.set_reencode_status(
            status,
            stuck().map(|(item, failed)| (item.clone(), failed.error.to_string())).collect(),
        );
    }
}

impl Drop for ReencodeJobs {
    fn drop(&mut self) {
        self.converter.blobs.partition.set_reencode_status(Default::default(), BTreeMap::new());
    }
}

/// Groups the packs that a scan finds by their target, so that a job can fill its new packs.
#[derive(Default)]
pub(super) struct JobBatches(BTreeMap<PolicyName, BTreeSet<ReencodeItem>>);

impl JobBatches {
    /// Returns the items of a job, or none while the batch of a pack has room.
    pub(super) fn add(&mut self, item: ReencodeItem, target: PolicyName) -> Vec<ReencodeItem> {
        if !matches!(item.data, ReencodeData::Pack(_)) {
            return vec![item];
        }
        let batch = self.0.entry(target).or_default();
        batch.insert(item);
        if batch.len() < PACKS_PER_JOB { Vec::new() } else { Vec::from_iter(take(batch)) }
    }

    /// Returns a remaining batch at the end of a scan.
    pub(super) fn pop(&mut self) -> Option<Vec<ReencodeItem>> {
        self.0.pop_first().map(|(_, batch)| Vec::from_iter(batch))
    }
}
