//! Finding the jobs that are due, and running a bounded number of them, with a share for each account.

use crate::{
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::jobs::{
        circuit_breaker::WebhookBreaker,
        deliver,
        lease::{JobLease, TurnError},
        lifecycle, replicate,
    },
};
use boxed::boxed;
use client::{Job, JobKind};
use futures::FutureExt;
use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
    time::Duration,
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep, timeout},
};
use tracing::Instrument;
use transport::{AccountTag, Budget, Tenant};

/// Maximum number of concurrent jobs per gateway. One account gets half of them.
const MAX_CONCURRENT_JOBS: u32 = 32;

/// While the oldest jobs wait for their account's share, list this many, at most once per `LONG_LIST_PAUSE`.
/// The metadata nodes give each account a share of a list of this length.
const LONG_LIST: u32 = 1000;
const LONG_LIST_PAUSE: Duration = Duration::from_secs(1);

/// A long list may cost a scan of all jobs, so the pause also lasts this many times as long as the call.
const LONG_LIST_PAUSE_FACTOR: u32 = 10;

/// The polling interval grows between these bounds while no job is found.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Applies lifecycle rules, delivers notifications and replicates buckets, together with the cluster's other gateways.
/// Never returns. If the future is dropped, other gateways resume its jobs within a minute.
#[boxed]
pub async fn run(gateway: Gateway) {
    futures::future::join(replicate::run(gateway.clone()), run_short_jobs(gateway)).await;
}

async fn run_short_jobs(gateway: Gateway) {
    let max_pause =
        (gateway.config.s3.lifecycle_day / 10).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
    sleep(max_pause).await;
    while gateway.check_s3_level().await.is_err() {
        sleep(MAX_POLL_INTERVAL).await;
    }
    let (mut running, mut last_found) = (JoinSet::new(), None);
    // A job stays due until its lease is granted, and must not be started again meanwhile.
    let mut started = BTreeMap::<_, AbortHandle>::new();
    let (budget, breaker) =
        (Budget::new(MAX_CONCURRENT_JOBS.into()), Arc::<WebhookBreaker>::default());
    let (mut is_backlogged, mut next_long_list) = (false, Instant::now());
    loop {
        while running.try_join_next().is_some() {}
        started.retain(|_, task| !task.is_finished());
        let now = Instant::now();
        let is_long = std::mem::take(&mut is_backlogged) && now >= next_long_list;
        let jobs =
            list_due_jobs(&gateway, if is_long { LONG_LIST } else { MAX_CONCURRENT_JOBS }).await;
        if is_long {
            next_long_list = now + LONG_LIST_PAUSE.max(now.elapsed() * LONG_LIST_PAUSE_FACTOR);
        }
        for job in jobs {
            let name = (job.kind, job.account.clone(), job.container.clone());
            let Entry::Vacant(slot) = started.entry(name) else { continue };
            let tenant = Tenant::account(AccountTag::of(job.account.as_str()));
            let Some(permit) = budget.try_acquire(tenant, 1) else {
                is_backlogged = true;
                continue;
            };
            last_found = Some(Instant::now());
            let span = tracing::warn_span!("job", account = %job.account, bucket = %job.container);
            let turn = take_turn(gateway.clone(), breaker.clone(), job).instrument(span);
            slot.insert(running.spawn(turn.map(move |()| drop(permit))));
        }
        let pause = last_found.map_or(max_pause, |at| (at.elapsed() / 8).min(max_pause));
        if running.is_empty() {
            sleep(pause).await;
        } else {
            // A job may be due again immediately after its turn.
            let _ = timeout(pause, running.join_next()).await;
        }
        sleep(MIN_POLL_INTERVAL).await;
    }
}

async fn list_due_jobs(gateway: &Gateway, limit: u32) -> Vec<Job> {
    let jobs = ClusterAccess::of_gateway(gateway).client().jobs();
    jobs.due(limit).await.unwrap_or_else(|error| {
        tracing::debug!(%error, "cannot list the due jobs");
        Vec::new()
    })
}

async fn take_turn(gateway: Gateway, breaker: Arc<WebhookBreaker>, job: Job) {
    let kind = job.kind;
    let turn = async {
        let lease = JobLease::acquire(&gateway, job).await?;
        match kind {
            JobKind::Lifecycle => Box::pin(lifecycle::run_turn(&gateway, lease)).await,
            JobKind::Notifications => Box::pin(deliver::run_turn(&gateway, &breaker, lease)).await,
        }
    };
    if let Err(TurnError::Failed(error)) = turn.await {
        tracing::warn!(?kind, %error, "a job failed and will resume within a minute");
        // If the lease request fails, the job stays due: this pause delays the retry.
        sleep(MAX_POLL_INTERVAL).await;
    }
}
