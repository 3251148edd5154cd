//! Finding the replication jobs that are due.

use super::turn;
use crate::{
    objects::{cluster_access::ClusterAccess, gateway::Gateway},
    s3::jobs::schedule::{DueJob, JobSource},
};
use futures::FutureExt;
use model::ReplicationStatus;
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use transport::Budget;

/// All jobs together stream one large object for this much of the memory for transfers, and so add about a quarter to
/// it. If they took their memory from that budget, a slow target would delay the writers.
const MEMORY_PER_STREAM: u64 = 16 << 20;

/// The jobs of the worker `replication`.
pub struct ReplicationJobs {
    gateway: Gateway,
    streams: Budget,
}

impl ReplicationJobs {
    pub fn new(gateway: &Gateway) -> Self {
        let streams = (gateway.config.memory.capacity() / MEMORY_PER_STREAM).max(4);
        Self { gateway: gateway.clone(), streams: Budget::new(streams) }
    }
}

impl JobSource for ReplicationJobs {
    const SLOTS: u32 = 16;

    async fn due(&mut self, jobs_wait: &Arc<AtomicBool>) -> Vec<DueJob> {
        let api = ClusterAccess::of_gateway(&self.gateway).client().jobs();
        let mut jobs = api.due_replications().await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot list the due replication jobs");
            Vec::new()
        });
        // Otherwise the same busy buckets would take all slots of their account again and again.
        jobs.sort_by_key(|job| job.due);
        let due = |job: ReplicationStatus| DueJob {
            account: job.account.clone(),
            container: job.container.clone(),
            turn: turn::take(self.gateway.clone(), job, self.streams.clone(), jobs_wait.clone())
                .boxed(),
        };
        jobs.into_iter().map(due).collect()
    }

    fn poll_interval(&self, _: Duration) -> Duration {
        let config = &self.gateway.config.s3;
        // Without remotes, a gateway can only report that a rule's remote is unknown.
        let has_stored = self.gateway.workers.has_stored_remotes.load(Ordering::Relaxed);
        config.replication.poll * if config.remotes.is_empty() && !has_stored { 5 } else { 1 }
    }
}
