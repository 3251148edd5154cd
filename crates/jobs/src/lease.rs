//! A gateway's lease on a job, held for one turn (a time slice).

use client::{
    Client, Error, JobStep,
    admin::{Job, JobCounts, JobId},
};
use gateway::{
    Gateway, GatewayEnv,
    objects::{bucket_lookup::S3Bucket, cluster_access::ClusterAccess},
};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::BoxError;

/// The lease duration in microseconds. The job of a crashed gateway waits this long.
const LEASE_MICROS: u64 = 60_000_000;

/// After this time a job yields to other due jobs, so that a large bucket cannot starve them.
const TURN_DURATION: Duration = Duration::from_secs(10);

/// Why a turn ended early.
#[derive(Debug)]
pub enum TurnError {
    /// Another gateway holds the job, or the bucket or its configuration changed.
    LeaseLost,
    /// A call to the cluster failed.
    Failed(BoxError),
}

impl From<Error> for TurnError {
    fn from(error: Error) -> Self {
        match error {
            Error::NoSuchAccount(_) | Error::NoSuchContainer(_) => Self::LeaseLost,
            error => Self::Failed(error.into()),
        }
    }
}

/// A job that this gateway holds.
pub struct JobLease {
    /// The client for the cluster.
    pub client: Client,
    /// The job as it was last recorded.
    pub job: Job,
    /// The counts of the pass so far.
    pub counts: JobCounts,
    holder: JobId,
    env: GatewayEnv,
    acquired: Instant,
}

impl JobLease {
    /// Acquires the lease on a due job.
    pub async fn acquire(gateway: &Gateway, job: Job) -> Result<Self, TurnError> {
        let mut lease = Self {
            client: ClusterAccess::of_gateway(gateway).client().clone(),
            counts: job.counts,
            job,
            holder: JobId(gateway.env.random_bytes()),
            env: gateway.env.clone(),
            acquired: Instant::now(),
        };
        lease.renew(lease.job.cursor.clone()).await?;
        Ok(lease)
    }

    /// Reads the job's bucket, bypassing the cache.
    pub async fn bucket(&self, gateway: &Gateway) -> Result<S3Bucket, TurnError> {
        let container = self.client.show_container(&self.job.account, &self.job.container).await?;
        let bucket = gateway.with_settings(Arc::new(container)).await;
        bucket.map_err(|error| TurnError::Failed(error.into()))
    }

    /// A time that both the gateway's clock and the Raft log's time have reached, in microseconds since 1970. A single
    /// clock that is ahead thus cannot expire objects early.
    pub fn safe_now(&self) -> u64 {
        let renewed = self.job.due.unwrap_or(0).saturating_sub(LEASE_MICROS);
        renewed.min(self.env.now_micros())
    }

    /// Whether the job should yield to others.
    pub fn turn_is_over(&self) -> bool {
        self.acquired.elapsed() >= TURN_DURATION
    }

    /// Records the progress and renews the lease. Success proves that the configuration is unchanged.
    pub async fn renew(&mut self, cursor: Vec<u8>) -> Result<(), TurnError> {
        self.record(JobStep::Hold { lease: LEASE_MICROS, cursor, counts: self.counts }).await
    }

    /// Releases the lease. The next turn resumes at the cursor.
    pub async fn release(mut self, cursor: Vec<u8>) -> Result<(), TurnError> {
        self.record(JobStep::Hold { lease: 0, cursor, counts: self.counts }).await
    }

    /// Ends the pass. The next is due after `pause`.
    pub async fn end_pass(mut self, pause: Duration) -> Result<(), TurnError> {
        self.record(JobStep::End { counts: self.counts, pause: pause.as_micros() as u64 }).await
    }

    async fn record(&mut self, step: JobStep) -> Result<(), TurnError> {
        self.job = match self.client.jobs().record(&self.job, self.holder, step).await {
            Err(Error::Conflict(_)) => return Err(TurnError::LeaseLost),
            recorded => recorded?,
        };
        Ok(())
    }
}
