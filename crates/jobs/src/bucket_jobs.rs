//! The jobs that a bucket's configurations create: lifecycle passes and event deliveries.

use crate::{
    deliver::{self, DeliveryMemory},
    lease::{JobLease, TurnError},
    lifecycle,
    schedule::{DueJob, JobSource, MIN_POLL_INTERVAL, RETRY_PAUSE},
};
use client::{
    Error,
    admin::{Job, JobKind},
};
use futures::FutureExt;
use gateway::{Gateway, objects::cluster_access::ClusterAccess};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::time::{Instant, sleep};

/// While the oldest jobs wait for their account's share, or are of another kind, list this many, at most once per
/// `LONG_LIST_PAUSE`. The metadata nodes give each account a share of a list of this length.
const LONG_LIST: u32 = 1000;
const LONG_LIST_PAUSE: Duration = Duration::from_secs(1);

/// A long list may cost a scan of all jobs, so the pause also lasts this many times as long as the call.
const LONG_LIST_PAUSE_FACTOR: u32 = 10;

/// The polling interval grows up to this while no job is found.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// The jobs of one kind.
pub struct BucketJobs {
    gateway: Gateway,
    kind: JobKind,
    memory: Arc<DeliveryMemory>,
    next_long_list: Instant,
}

impl BucketJobs {
    pub fn new(gateway: &Gateway, kind: JobKind) -> Self {
        Self {
            gateway: gateway.clone(),
            kind,
            memory: Arc::default(),
            next_long_list: Instant::now(),
        }
    }

    async fn list(&mut self, jobs_wait: bool) -> Result<Vec<Job>, Error> {
        let api = ClusterAccess::of_gateway(&self.gateway).client().jobs();
        let mut jobs = api.due(Self::SLOTS).await?;
        let is_full = jobs.len() == Self::SLOTS as usize;
        let is_crowded = jobs_wait || jobs.iter().any(|job| job.kind != self.kind);
        let now = Instant::now();
        if is_full && is_crowded && now >= self.next_long_list {
            let listed = api.due_of_kind(self.kind, LONG_LIST).await;
            self.next_long_list = now + LONG_LIST_PAUSE.max(now.elapsed() * LONG_LIST_PAUSE_FACTOR);
            return listed;
        }
        jobs.retain(|job| job.kind == self.kind);
        Ok(jobs)
    }
}

impl JobSource for BucketJobs {
    const SLOTS: u32 = 32;

    async fn due(&mut self, jobs_wait: &Arc<AtomicBool>) -> Vec<DueJob> {
        if self.gateway.check_level().await.is_err() {
            return Vec::new();
        }
        let jobs = self.list(jobs_wait.load(Ordering::Relaxed)).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot list the due jobs");
            Vec::new()
        });
        let due = |job: Job| DueJob {
            account: job.account.clone(),
            container: job.container.clone(),
            turn: take_turn(self.gateway.clone(), self.memory.clone(), job).boxed(),
        };
        jobs.into_iter().map(due).collect()
    }

    fn poll_interval(&self, since_start: Duration) -> Duration {
        let day = self.gateway.config.s3.lifecycle_day;
        (since_start / 8).min((day / 10).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL))
    }
}

async fn take_turn(gateway: Gateway, memory: Arc<DeliveryMemory>, job: Job) {
    let kind = job.kind;
    let turn = async {
        let lease = JobLease::acquire(&gateway, job).await?;
        match kind {
            JobKind::Lifecycle => Box::pin(lifecycle::run_turn(&gateway, lease)).await,
            JobKind::Notifications => Box::pin(deliver::run_turn(&gateway, &memory, lease)).await,
        }
    };
    if let Err(TurnError::Failed(error)) = turn.await {
        tracing::warn!(%kind, %error, "a job failed and will resume within a minute");
        sleep(RETRY_PAUSE).await;
    }
}
