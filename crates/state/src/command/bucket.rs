//! Commands that make containers buckets: names, creation times, documents and jobs.

use super::{Command, ContainerState};
use crate::kv::partition::KEYS_LEVEL;
use model::{
    AccountName, Claim, ContainerId, ContainerName, DocumentKind, JobId, JobKind, JobStep,
    PartitionId,
};
use serde::{Deserialize, Serialize};

/// Most events that are read at once, and that one `EventsDone` removes.
pub const MAX_EVENTS_AT_ONCE: usize = 1000;

/// Gives a free bucket name to an account, or renews the account's claim of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClaimBucket {
    /// The name.
    pub bucket: ContainerName,
    /// The account.
    pub account: AccountName,
    /// A claim whose container the proposer did not find. It is replaced if it is a minute old and
    /// was not renewed.
    pub replacing: Option<Claim>,
}

/// The state of a container with its time of creation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedState {
    /// The state.
    pub state: ContainerState,
    /// Log time of the creation, if the container exists and the state was queued from level 5 on.
    pub created: Option<u64>,
}

/// Writes or removes a document of a container.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutDocument {
    /// The container.
    pub container: ContainerId,
    /// Its incarnation, so that a late command opens no new container to the public.
    pub incarnation: u64,
    /// The kind. Those that have a job need level 8.
    pub kind: DocumentKind,
    /// The document; `None` removes it.
    pub bytes: Option<Vec<u8>>,
}

/// Records a step of a job, by compare-and-set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordJob {
    /// The container.
    pub container: ContainerId,
    /// The kind of the job.
    pub kind: JobKind,
    /// The job as the gateway last saw it.
    pub seen: SeenJob,
    /// The gateway.
    pub holder: JobId,
    /// The step.
    pub step: JobStep,
}

/// The fields of a [`model::Job`] that change with its document and with the steps of its holders.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenJob {
    /// The revision of the document.
    pub document: u64,
    /// The holder.
    pub holder: Option<JobId>,
    /// When it is due.
    pub due: Option<u64>,
}

impl From<&model::Job> for SeenJob {
    fn from(job: &model::Job) -> Self {
        Self { document: job.document, holder: job.holder, due: job.due }
    }
}

impl Command {
    /// The command by which a partition at `level` takes over the states of containers.
    pub fn take_over(level: u32, source: PartitionId, states: Vec<DatedState>) -> Self {
        if level >= KEYS_LEVEL {
            return Self::TakeOverContainers { source, states };
        }
        let states = states.into_iter().map(|dated| dated.state).collect();
        Self::ApplyContainerStates { source, states }
    }
}
