//! Commands for S3 buckets: name reservations, creation times, bucket configurations and jobs.

use super::ContainerState;
use model::{
    AccountName, Claim, ContainerId, ContainerName, DocumentKind, JobId, JobKind, JobStep,
};
use serde::{Deserialize, Serialize};

/// Maximum number of events that one read returns, and that one `EventsDone` removes.
pub const MAX_EVENT_BATCH: usize = 1000;

/// Reserves a free bucket name for an account, or renews the account's reservation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimBucket {
    pub bucket: ContainerName,
    pub account: AccountName,
    /// A reservation whose container the proposer did not find. It is replaced if it is a minute old
    /// and was not renewed.
    pub replacing: Option<Claim>,
}

/// The state of a container with its time of creation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedState {
    pub state: ContainerState,
    /// Log time of the creation, if the container exists and the state was queued from feature level 5 on.
    pub created: Option<u64>,
}

/// Writes or removes a bucket configuration (a *document*), such as a policy or CORS rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutDocument {
    pub container: ContainerId,
    /// Its incarnation, so that a delayed command cannot make a re-created container public.
    pub incarnation: u64,
    pub kind: DocumentKind,
    /// The configuration; `None` removes it.
    pub bytes: Option<Vec<u8>>,
}

/// Records a step of a job, by compare-and-set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordJob {
    pub container: ContainerId,
    pub kind: JobKind,
    /// The job as the gateway last saw it.
    pub expected: ExpectedJob,
    /// The gateway.
    pub holder: JobId,
    pub step: JobStep,
}

/// The fields of a [`model::Job`] that change with its bucket configuration and with each step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpectedJob {
    /// The revision of the bucket configuration.
    pub configuration_revision: u64,
    pub holder: Option<JobId>,
    /// When it is due.
    pub due: Option<u64>,
}

impl From<&model::Job> for ExpectedJob {
    fn from(job: &model::Job) -> Self {
        Self { configuration_revision: job.document, holder: job.holder, due: job.due }
    }
}
