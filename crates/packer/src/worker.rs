//! The packer's work in one partition: finding the jobs that are due, and noting their outcomes.

use crate::{
    backlog::{Backlog, Batch},
    blobs::Blobs,
    config::{Config, after},
    draft::weight,
    job::Job,
    wear::Wear,
};
use futures::future::join_all;
use meta::packs::Purpose;
use model::{BlobId, Error};
use std::{sync::Arc, time::Duration};
use tokio::sync::Semaphore;

/// Packs that a node makes at once. Only these hold contents in memory.
pub(crate) const PACKS_AT_ONCE: usize = 2;

/// Bounds of a page of waiting contents.
const PAGE_CONTENTS: usize = 128;
const PAGE_BYTES: u64 = 512 << 10;

/// Worn packs that one review looks at.
const REVIEWED: usize = 512;

/// A log time at which everything is due.
const END_OF_TIME: u64 = u64::MAX;

pub(crate) struct Worker {
    blobs: Blobs,
    config: Config,
    /// Shared by the workers of a node.
    turns: Arc<Semaphore>,
    backlog: Backlog,
    wear: Wear,
    /// The pack behind which the next review goes on.
    reviewed: Option<BlobId>,
    /// The log time of the next review.
    review_at: u64,
}

impl Worker {
    pub(crate) fn new(blobs: Blobs, config: Config, turns: Arc<Semaphore>) -> Self {
        let (backlog, wear) = Default::default();
        let review_at = after(blobs.door.now(), config.review_every);
        Self { blobs, config, turns, backlog, wear, reviewed: None, review_at }
    }

    /// Forgets its knowledge of the partition. The metadata has all of it.
    pub(crate) fn forget(&mut self) {
        (self.backlog, self.wear, self.reviewed) = Default::default();
        self.blobs.door.set_failures(Vec::new());
    }

    /// Runs a few jobs that are due. If there are none, it answers how long that lasts without new commands.
    pub(crate) async fn look(&mut self) -> Result<Option<Duration>, Error> {
        // A node that stood aside leads again without a command, and clocks jump.
        let longest = self.config.review_every;
        if !self.blobs.door.is_open() {
            self.forget();
            return Ok(Some(longest));
        }
        self.catch_up().await?;
        let now = self.blobs.door.now();
        let jobs = self.plan(now)?;
        if jobs.is_empty() {
            let next =
                self.backlog.next_due(&self.config).unwrap_or(END_OF_TIME).min(self.review_at);
            return Ok(Some(Duration::from_micros(next.saturating_sub(now)).min(longest)));
        }
        // Failed jobs are logged, and planned again after their pause.
        self.run(jobs).await.ok();
        Ok(None)
    }

    /// Packs all contents that wait now.
    pub(crate) async fn pack_all(&mut self) -> Result<(), Error> {
        self.catch_up().await?;
        while let Some(batch) = self.backlog.batches(&self.config, END_OF_TIME, 1).pop() {
            let Batch { policy, numbers, .. } = batch;
            self.run(vec![Job::of_waiting(self.blobs.present_policy(&policy)?, numbers)]).await?;
        }
        Ok(())
    }

    /// Empties all packs that hold unused contents.
    pub(crate) async fn empty_all(&mut self) -> Result<(), Error> {
        self.reviewed = None;
        loop {
            self.review(END_OF_TIME)?;
            while let Some(due) = self.wear.take_due(&self.config) {
                self.run(vec![due.into()]).await?;
            }
            if self.reviewed.is_none() {
                return Ok(());
            }
        }
    }

    /// Adds the contents that began to wait since the last look.
    async fn catch_up(&mut self) -> Result<(), Error> {
        let door = &self.blobs.door;
        // Busy writers must not keep it here.
        let mut left = door.counters()?.waiting as usize;
        if left == 0 {
            self.backlog.clear();
            door.set_failures(Vec::new());
        }
        while left > 0 {
            let page = door.waiting(self.backlog.last(), PAGE_CONTENTS, PAGE_BYTES)?;
            let bytes: u64 = page.iter().map(|it| it.content.size).sum();
            let is_last = page.len() < PAGE_CONTENTS && bytes < PAGE_BYTES;
            left = if is_last { 0 } else { left.saturating_sub(page.len()) };
            for waiting in page {
                let weight = weight(&waiting.content);
                self.backlog.add(waiting.content.policy, waiting.number, waiting.since, weight);
            }
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    /// The jobs for waiting contents, and one that empties packs.
    fn plan(&mut self, now: u64) -> Result<Vec<Job>, Error> {
        // The clock may have been set back.
        self.backlog.follow_clock(now);
        self.review_at = self.review_at.min(after(now, self.config.review_every));
        if now >= self.review_at && !self.wear.has_due() {
            self.review_at = after(now, self.config.review_every);
            self.review(now)?;
            if self.wear.has_due() && self.reviewed.is_some() {
                self.review_at = now;
            }
        }
        let (config, mut jobs) = (&self.config, Vec::new());
        for Batch { policy, numbers, weight } in self.backlog.batches(config, now, PACKS_AT_ONCE) {
            let mut job = match self.blobs.present_policy(&policy) {
                Ok(policy) => Job::of_waiting(policy, numbers),
                // The map of a new leader may lag.
                Err(error) => {
                    self.backlog.failed(&policy, now, error.to_string());
                    self.blobs.door.set_failures(self.backlog.failures());
                    continue;
                }
            };
            // Merging the packs of a steady stream would write its bytes twice to save a hundredth.
            if weight < config.early_bytes {
                job.thin = self.wear.take_thin(config, &job.policy, weight);
            }
            jobs.push(job);
        }
        if let Some(due) = self.wear.take_due(config) {
            let thin = match due.makes_room {
                true => Vec::new(),
                false => self.wear.take_thin(config, &due.policy, due.weight),
            };
            jobs.push(Job { thin, ..due.into() });
        }
        Ok(jobs)
    }

    /// Looks at the next page of worn packs.
    fn review(&mut self, now: u64) -> Result<(), Error> {
        let page = self.blobs.door.worn_packs(self.reviewed, REVIEWED)?;
        let last = page.get(REVIEWED - 1).map(|pack| pack.extent.blob);
        self.wear.forget_thin(self.reviewed, last);
        for pack in &page {
            self.wear.note(
                &self.config,
                pack,
                now,
                self.blobs.door.lacks_room(&pack.extent.policy, pack.extent.method),
            );
        }
        self.reviewed = last;
        Ok(())
    }

    /// Runs jobs side by side, and answers the first failure.
    async fn run(&mut self, jobs: Vec<Job>) -> Result<(), Error> {
        let running: Vec<_> = jobs.iter().map(|job| Box::pin(self.in_turn(job))).collect();
        let outcomes = join_all(running).await;
        let mut first = Ok(());
        for (job, outcome) in jobs.iter().zip(outcomes) {
            first = first.and(match outcome {
                Ok(pack) => self.done(job, pack),
                Err(error) => Err(self.failed(job, error)),
            });
        }
        self.blobs.door.set_failures(self.backlog.failures());
        first
    }

    async fn in_turn(&self, job: &Job) -> Result<Option<BlobId>, Error> {
        // A node writes one pack at a time into the reserve.
        let turns = if job.purpose == Purpose::Pack { 1 } else { PACKS_AT_ONCE as u32 };
        let _turns = self.turns.acquire_many(turns).await;
        job.run(&self.blobs, &self.config).await
    }

    fn done(&mut self, job: &Job, pack: Option<BlobId>) -> Result<(), Error> {
        if !job.waiting.is_empty() {
            self.backlog.packed(&job.policy.name, &job.waiting);
        }
        if let Some(id) = pack
            && let Some(pack) = self.blobs.door.pack(&id)?
        {
            // Only a review makes it due: it would be rewritten again and again while it is deleted.
            self.wear.note(&self.config, &pack, 0, false);
        }
        Ok(())
    }

    fn failed(&mut self, job: &Job, error: Error) -> Error {
        let (door, policy) = (&self.blobs.door, &job.policy.name);
        metrics::counter!("cairn_pack_failures_total").increment(1);
        tracing::warn!(
            partition = %door.id(), %policy, %error,
            "a pack failed: its contents stay readable, and are packed later"
        );
        if job.waiting.is_empty() {
            self.wear.postpone(&job.policy);
            self.review_at = after(door.now(), self.config.review_every);
        } else {
            self.backlog.failed(policy, door.now(), error.to_string());
        }
        error
    }
}
