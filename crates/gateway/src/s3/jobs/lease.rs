//! A gateway's turn at a job.

use crate::{
    objects::{authority::Authority, gateway::Gateway},
    s3::buckets::{self, Bucket},
    seams::Seams,
};
use client::{Client, Error, Job, JobCounts, JobId, JobStep};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;
use transport::BoxError;

/// Microseconds for which the job of a gateway that died stays untouched.
const LEASE: u64 = 60_000_000;

/// After this time a job goes behind the others that are due, so a large bucket holds up none.
const TURN: Duration = Duration::from_secs(10);

/// The reason for which a turn ended early.
#[derive(Debug)]
pub enum Interrupted {
    /// Another gateway has the job, or its bucket or document changed.
    Lost,
    /// The store failed.
    Failed(BoxError),
}

impl From<Error> for Interrupted {
    fn from(error: Error) -> Self {
        match error {
            Error::NoSuchAccount(_) | Error::NoSuchContainer(_) => Self::Lost,
            error => Self::Failed(error.into()),
        }
    }
}

/// A job that this gateway holds.
pub struct Lease {
    /// The store.
    pub client: Client,
    /// The job as it was last recorded.
    pub job: Job,
    /// The counts of the pass so far.
    pub counts: JobCounts,
    holder: JobId,
    seams: Seams,
    taken: Instant,
}

impl Lease {
    /// Takes a job that is due.
    pub async fn take(gateway: &Gateway, job: Job) -> Result<Self, Interrupted> {
        let mut lease = Self {
            client: Authority::of_gateway(gateway).client().clone(),
            counts: job.counts,
            job,
            holder: JobId(gateway.seams.bytes()),
            seams: gateway.seams.clone(),
            taken: Instant::now(),
        };
        lease.renew(lease.job.cursor.clone()).await?;
        Ok(lease)
    }

    /// The job's bucket as it is now, whatever the gateway remembers.
    pub async fn bucket(&self, gateway: &Gateway) -> Result<Bucket, Interrupted> {
        let container = self.client.show_container(&self.job.account, &self.job.container).await?;
        let bucket = buckets::of(gateway, Arc::new(container)).await;
        bucket.map_err(|refusal| Interrupted::Failed(refusal.0.into()))
    }

    /// A time that both the gateway's clock and log time have reached, in microseconds since 1970:
    /// one clock that is ahead must not delete objects.
    pub fn passed(&self) -> u64 {
        let renewed = self.job.due.unwrap_or(0).saturating_sub(LEASE);
        renewed.min(self.seams.now_micros())
    }

    /// Whether the job should make way for others.
    pub fn turn_is_over(&self) -> bool {
        self.taken.elapsed() >= TURN
    }

    /// Records the progress. Success proves that the document is still the same.
    pub async fn renew(&mut self, cursor: Vec<u8>) -> Result<(), Interrupted> {
        self.record(JobStep::Hold { lease: LEASE, cursor, counts: self.counts }).await
    }

    /// Ends the turn. The next goes on at the cursor.
    pub async fn hand_over(mut self, cursor: Vec<u8>) -> Result<(), Interrupted> {
        self.record(JobStep::Hold { lease: 0, cursor, counts: self.counts }).await
    }

    /// Ends the pass. The next is due after `pause`.
    pub async fn end(mut self, pause: Duration) -> Result<(), Interrupted> {
        self.record(JobStep::End { counts: self.counts, pause: pause.as_micros() as u64 }).await
    }

    async fn record(&mut self, step: JobStep) -> Result<(), Interrupted> {
        self.job = match self.client.jobs().record(&self.job, self.holder, step).await {
            Err(Error::Conflict(_)) => return Err(Interrupted::Lost),
            recorded => recorded?,
        };
        Ok(())
    }
}
