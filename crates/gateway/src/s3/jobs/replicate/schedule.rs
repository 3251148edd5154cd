//! Finding the replication jobs that are due. They have slots of their own, so that long transfers delay no webhook.

use super::turn;
use crate::objects::{cluster_access::ClusterAccess, gateway::Gateway};
use futures::FutureExt;
use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{sleep, timeout},
};
use tracing::Instrument;
use transport::{AccountTag, Budget, Tenant};

/// Maximum number of concurrent jobs per gateway. One account gets half of them.
const MAX_CONCURRENT_JOBS: u64 = 16;

/// All jobs together stream one large object for this much of the memory for transfers, and so add about a quarter to
/// it. If they took their memory from that budget, a slow target would delay the writers.
const MEMORY_PER_STREAM: u64 = 16 << 20;

/// Runs the due jobs. Never returns.
pub async fn run(gateway: Gateway) {
    let config = &gateway.config;
    // Without remotes, a gateway can only report that a rule's remote is unknown.
    let poll = config.s3.replication.poll * if config.s3.remotes.is_empty() { 5 } else { 1 };
    let client = ClusterAccess::of_gateway(&gateway).client().jobs();
    let slots = Budget::new(MAX_CONCURRENT_JOBS);
    let streams = Budget::new((config.memory.capacity() / MEMORY_PER_STREAM).max(4));
    let jobs_wait = Arc::<AtomicBool>::default();
    // A job stays due until its lease is granted, and must not be started again meanwhile.
    let (mut running, mut started) = (JoinSet::new(), BTreeMap::<_, AbortHandle>::new());
    loop {
        if jobs_wait.load(Ordering::Relaxed) {
            let _ = timeout(poll, running.join_next()).await;
            sleep(poll / 20).await;
        } else {
            sleep(poll).await;
        }
        let jobs = client.due_replications().await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot list the due replication jobs");
            Vec::new()
        });
        while running.try_join_next().is_some() {}
        started.retain(|_, task| !task.is_finished());
        let mut is_backlogged = false;
        for job in jobs {
            let name = (job.account.clone(), job.container.clone());
            let Entry::Vacant(slot) = started.entry(name) else { continue };
            let tenant = Tenant::account(AccountTag::of(job.account.as_str()));
            let Some(permit) = slots.try_acquire(tenant, 1) else {
                is_backlogged = true;
                continue;
            };
            let span =
                tracing::warn_span!("replication", account = %job.account, bucket = %job.container);
            let turn = turn::take(gateway.clone(), job, streams.clone(), jobs_wait.clone());
            slot.insert(running.spawn(turn.instrument(span).map(move |()| drop(permit))));
        }
        jobs_wait.store(is_backlogged, Ordering::Relaxed);
    }
}
