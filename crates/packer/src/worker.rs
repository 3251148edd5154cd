//! The packer's work in one partition: finds the jobs that are due, and records their outcomes.

use crate::{
    backlog::{PackBacklog, PackBatch},
    blobs::BlobAccess,
    compaction::CompactionQueue,
    config::Config,
    draft::packed_bytes,
    job::PackJob,
};
use futures::future::join_all;
use meta::packs::{BlobPurpose, LogTime};
use model::{BlobId, Error};
use std::{sync::Arc, time::Duration};
use tokio::sync::Semaphore;

/// Maximum packs that a node writes concurrently. Only these hold data in memory.
pub(crate) const MAX_CONCURRENT_PACKS: usize = 2;

/// The limits of a page of inline objects.
const PAGE_OBJECTS: usize = 128;
const PAGE_BYTES: u64 = 512 << 10;

/// The page size of a *review*, the periodic scan for packs to compact.
const REVIEW_PAGE: usize = 512;

pub(crate) struct PackWorker {
    blobs: BlobAccess,
    config: Config,
    /// Shared by the workers of a node.
    permits: Arc<Semaphore>,
    backlog: PackBacklog,
    compaction: CompactionQueue,
    /// The pack after which the next review continues.
    review_marker: Option<BlobId>,
    /// The Raft log timestamp of the next review.
    review_at: LogTime,
    has_warned_of_copy: bool,
}

impl PackWorker {
    pub(crate) fn new(blobs: BlobAccess, config: Config, permits: Arc<Semaphore>) -> Self {
        let (backlog, compaction) = Default::default();
        let review_at = blobs.partition.now() + config.review_every;
        Self {
            blobs,
            config,
            permits,
            backlog,
            compaction,
            review_marker: None,
            review_at,
            has_warned_of_copy: false,
        }
    }

    /// Discards the worker's state, all of which can be reloaded from the metadata.
    pub(crate) fn reset(&mut self) {
        (self.backlog, self.compaction, self.review_marker) = Default::default();
        self.blobs.partition.set_failures(Vec::new());
    }

    /// Runs a few jobs that are due. If none is due, returns how long the caller may sleep. The caller should wake
    /// earlier if the partition applies a command.
    pub(crate) async fn run_due(&mut self) -> Result<Option<Duration>, Error> {
        // Bound the wait: a node can regain leadership without a new command, and clocks jump.
        let longest = self.config.review_every;
        if !self.blobs.partition.can_pack() {
            self.reset();
            return Ok(Some(longest));
        }
        self.catch_up().await?;
        let now = self.blobs.partition.now();
        let jobs = self.plan(now)?;
        if jobs.is_empty() {
            let next =
                self.backlog.next_due(&self.config).unwrap_or(LogTime::MAX).min(self.review_at);
            return Ok(Some(next.since(now).min(longest)));
        }
        // Failed jobs are logged, and planned again after their backoff.
        self.run(jobs).await.ok();
        Ok(None)
    }

    /// Packs all objects that are inline now.
    pub(crate) async fn pack_all(&mut self) -> Result<(), Error> {
        self.catch_up().await?;
        while let Some(batch) = self.backlog.batches(&self.config, LogTime::MAX, 1).pop() {
            let PackBatch { policy, numbers, .. } = batch;
            self.run(vec![PackJob::for_inline(self.blobs.partition.policy(&policy)?, numbers)])
                .await?;
        }
        Ok(())
    }

    /// Compacts all packs that hold unused data.
    pub(crate) async fn compact_all(&mut self) -> Result<(), Error> {
        self.review_marker = None;
        loop {
            self.review(LogTime::MAX)?;
            while let Some(due) = self.compaction.take_due(&self.config) {
                self.run(vec![due.into()]).await?;
            }
            if self.review_marker.is_none() {
                return Ok(());
            }
        }
    }

    /// Adds the inline objects that were stored since the last call.
    async fn catch_up(&mut self) -> Result<(), Error> {
        let partition = &self.blobs.partition;
        // Bound the loop, so that busy writers cannot keep it running.
        let mut remaining = partition.counters()?.unpacked as usize;
        if remaining == 0 {
            self.backlog.clear();
            partition.set_failures(Vec::new());
        }
        while remaining > 0 {
            let page =
                partition.inline_objects(self.backlog.last_number(), PAGE_OBJECTS, PAGE_BYTES)?;
            let bytes: u64 = page.iter().map(|entry| entry.object.size).sum();
            let is_last = page.len() < PAGE_OBJECTS && bytes < PAGE_BYTES;
            remaining = if is_last { 0 } else { remaining.saturating_sub(page.len()) };
            for inline in page {
                let weight = packed_bytes(&inline.object);
                self.backlog.add(inline.object.policy, inline.number, inline.since, weight);
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// Plans the jobs for inline objects, and at most one compaction.
    fn plan(&mut self, now: LogTime) -> Result<Vec<PackJob>, Error> {
        // The clock may have been set back.
        self.backlog.clamp_failure_times(now);
        self.review_at = self.review_at.min(now + self.config.review_every);
        if now >= self.review_at && !self.compaction.has_due() {
            self.review_at = now + self.config.review_every;
            self.review(now)?;
            if self.compaction.has_due() && self.review_marker.is_some() {
                self.review_at = now;
            }
        }
        let (config, mut jobs) = (&self.config, Vec::new());
        for PackBatch { policy, numbers, weight } in
            self.backlog.batches(config, now, MAX_CONCURRENT_PACKS)
        {
            let mut job = match self.blobs.partition.policy(&policy) {
                Ok(policy) => PackJob::for_inline(policy, numbers),
                // The cluster map of a new leader may lag.
                Err(error) => {
                    self.backlog.record_failure(&policy, now, error.to_string());
                    self.blobs.partition.set_failures(self.backlog.failures());
                    continue;
                }
            };
            // Merge thin (less than half full) packs only into a small batch. Under a steady stream of writes, merging
            // would write all data twice to save one per cent of the space.
            if weight < config.early_bytes {
                job.thin = self.compaction.take_thin(config, &job.policy, weight);
            }
            jobs.push(job);
        }
        if let Some(due) = self.compaction.take_due(config) {
            let thin = match due.frees_space {
                true => Vec::new(),
                false => self.compaction.take_thin(config, &due.policy, due.weight),
            };
            jobs.push(PackJob { thin, ..due.into() });
        }
        Ok(jobs)
    }

    /// Examines the next page of fragmented packs.
    fn review(&mut self, now: LogTime) -> Result<(), Error> {
        let page = self.blobs.partition.fragmented_packs(self.review_marker, REVIEW_PAGE)?;
        let last = page.get(REVIEW_PAGE - 1).map(|pack| pack.extent.blob);
        self.compaction.forget_thin(self.review_marker, last);
        let partition = &self.blobs.partition;
        let rollback_time = partition.rollback_time();
        for pack in &page {
            let is_full = partition.lacks_space(&pack.extent.policy, pack.extent.method);
            // After a rollback, objects that nobody has changed are looked up in their old packs.
            let is_needed_by_rollback = rollback_time.is_some_and(|time| pack.created <= time);
            if !is_needed_by_rollback {
                self.compaction.track(&self.config, pack, now, is_full);
            } else if is_full && !self.has_warned_of_copy {
                self.has_warned_of_copy = true;
                tracing::warn!(
                    "the volumes are full, but a rollback needs the packs of deleted small objects: \
                     if you will not roll back, delete meta-before-{} in the data directory",
                    model::level::HIGHEST
                );
            }
        }
        self.review_marker = last;
        Ok(())
    }

    /// Runs jobs concurrently, and returns the first error.
    async fn run(&mut self, jobs: Vec<PackJob>) -> Result<(), Error> {
        let running: Vec<_> = jobs.iter().map(|job| Box::pin(self.run_with_permits(job))).collect();
        let outcomes = join_all(running).await;
        let mut result = Ok(());
        for (job, outcome) in jobs.iter().zip(outcomes) {
            result = result.and(match outcome {
                Ok(pack) => self.record_success(job, pack),
                Err(error) => Err(self.record_failure(job, error)),
            });
        }
        self.blobs.partition.set_failures(self.backlog.failures());
        result
    }

    async fn run_with_permits(&self, job: &PackJob) -> Result<Option<BlobId>, Error> {
        // A pack that uses the volumes' reserved space takes all permits, so a node writes only one such pack at a
        // time.
        let permits =
            if job.purpose == BlobPurpose::Pack { 1 } else { MAX_CONCURRENT_PACKS as u32 };
        let _permits = self.permits.acquire_many(permits).await;
        job.run(&self.blobs, &self.config).await
    }

    fn record_success(&mut self, job: &PackJob, pack: Option<BlobId>) -> Result<(), Error> {
        if !job.inline.is_empty() {
            self.backlog.remove_packed(&job.policy.name, &job.inline);
        }
        if let Some(id) = pack
            && let Some(pack) = self.blobs.partition.pack(&id)?
        {
            // Track the pack as of time 0, so that only a review can make it due. Otherwise it would be rewritten
            // repeatedly while its objects are being deleted.
            self.compaction.track(&self.config, &pack, LogTime::MIN, false);
        }
        Ok(())
    }

    fn record_failure(&mut self, job: &PackJob, error: Error) -> Error {
        let (partition, policy) = (&self.blobs.partition, &job.policy.name);
        metrics::counter!("cairn_pack_failures_total").increment(1);
        tracing::warn!(
            partition = %partition.id(), %policy, %error,
            "cannot write a pack: its objects stay readable, and will be packed later"
        );
        if job.inline.is_empty() {
            self.compaction.postpone(&job.policy);
            self.review_at = partition.now() + self.config.review_every;
        } else {
            self.backlog.record_failure(policy, partition.now(), error.to_string());
        }
        error
    }
}
