//! Finding the replication jobs that are due.

use super::{target::SharedBudgets, turn};
use futures::FutureExt;
use gateway::{Gateway, objects::cluster_access::ClusterAccess};
use jobs::schedule::{DueJob, JobSource};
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

/// Maximum number of names that all jobs together are sending. A name may hold the data of a small object.
const MAX_NAMES: u64 = 6400;

/// The jobs of the worker `replication`.
pub struct ReplicationJobs {
    gateway: Gateway,
    shared: SharedBudgets,
}

impl ReplicationJobs {
    pub fn new(gateway: &Gateway) -> Self {
        let streams = (gateway.config.memory.capacity() / MEMORY_PER_STREAM).max(4);
        let shared = SharedBudgets {
            streams: Budget::new(streams),
            names: Budget::new(MAX_NAMES),
            jobs: Arc::default(),
        };
        Self { gateway: gateway.clone(), shared }
    }
}

impl JobSource for ReplicationJobs {
    /// A job without a slot waits for a whole turn of another, and then needs a new session. So the busy buckets of a
    /// usual account all get one, and the budgets bound the memory.
    const SLOTS: u32 = 128;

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
            turn: turn::take(self.gateway.clone(), job, self.shared.clone(), jobs_wait.clone())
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
