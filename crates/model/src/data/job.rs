//! Per-container background jobs, which gateways lease and run.

use crate::{AccountName, ContainerId, ContainerName, JobId};
use serde::{Deserialize, Serialize};

/// A kind of job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum JobKind {
    /// Passes that apply lifecycle rules.
    Lifecycle,
    /// The delivery of events.
    Notifications,
}

impl std::fmt::Display for JobKind {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Lifecycle => "lifecycle",
            Self::Notifications => "notifications",
        })
    }
}

/// A job. It exists as long as its container has the corresponding bucket configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Its kind.
    pub kind: JobKind,
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The change counter of the job's bucket configuration. A new configuration restarts the pass.
    pub document: u64,
    /// The gateway that holds the lease, until the job is due again.
    pub holder: Option<JobId>,
    /// Raft log time from which the job can be leased, in microseconds since 1970. `None` if no event is queued,
    /// and for the lifecycle rules of a replica.
    pub due: Option<u64>,
    /// Where the pass resumes, in a format that only gateways parse. Empty at the start; at most 4 KiB.
    pub cursor: Vec<u8>,
    /// Counts of the pass so far.
    pub counts: JobCounts,
    /// The last complete pass.
    pub last: Option<Pass>,
    /// The number of queued events.
    pub waiting: u64,
    /// Events that were dropped because their webhook was dead, and the queue was full.
    pub dropped: u64,
}

impl Job {
    /// The job's sort key in listings.
    pub fn place(&self) -> (ContainerId, JobKind) {
        (ContainerId::of(&self.account, &self.container), self.kind)
    }

    /// Whether events wait, and the webhook has accepted none in the last pass.
    pub fn is_failing(&self) -> bool {
        let counts = self.last.map(|pass| pass.counts).unwrap_or_default();
        self.waiting > 0 && counts.failed > 0 && counts.done == 0
    }
}

/// Counts of a pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobCounts {
    /// Versions, delete markers, uploads or events that were examined.
    pub seen: u64,
    /// Actions or deliveries that succeeded.
    pub done: u64,
    /// Actions or deliveries that failed.
    pub failed: u64,
}

/// A complete pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    /// The date of its end, in microseconds since 1970.
    pub ended: u64,
    /// Its counts.
    pub counts: JobCounts,
}

/// An update from the gateway that runs a job.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobStep {
    /// Acquires the lease on a due job or renews it, and records the progress.
    Hold {
        /// The lease duration in microseconds; at most five minutes.
        lease: u64,
        /// Where the pass resumes.
        cursor: Vec<u8>,
        /// Counts of the pass so far.
        counts: JobCounts,
    },
    /// Finishes the pass.
    End {
        /// Its counts.
        counts: JobCounts,
        /// Microseconds until the next pass is due. A notifications job is due only while events are queued.
        pause: u64,
    },
}
