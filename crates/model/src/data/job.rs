//! Work on a container that gateways share.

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

/// A job. It exists as long as its container has the document of its kind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Its kind.
    pub kind: JobKind,
    /// The account.
    pub account: AccountName,
    /// The container.
    pub container: ContainerName,
    /// The revision of the document. A new document starts the pass anew.
    pub document: u64,
    /// The gateway that has it, until it is due again.
    pub holder: Option<JobId>,
    /// Log time from which it can be taken, in microseconds since 1970. None: no event waits.
    pub due: Option<u64>,
    /// Where the pass goes on, in the gateways' own form; empty at its start. At most 4 KiB.
    pub cursor: Vec<u8>,
    /// Counts of the pass so far.
    pub counts: JobCounts,
    /// The last complete pass.
    pub last: Option<Pass>,
    /// Events that wait.
    pub waiting: u64,
    /// Events that were dropped because too many waited.
    pub dropped: u64,
}

impl Job {
    /// Its place in the order of all jobs.
    pub fn place(&self) -> (ContainerId, JobKind) {
        (ContainerId::of(&self.account, &self.container), self.kind)
    }
}

/// Counts of a pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobCounts {
    /// Revisions, uploads or events that were looked at.
    pub seen: u64,
    /// Actions or deliveries that succeeded.
    pub done: u64,
    /// Those that failed.
    pub failed: u64,
}

/// A complete pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    /// Log time of its end, in microseconds since 1970.
    pub ended: u64,
    /// Its counts.
    pub counts: JobCounts,
}

/// A step of a job's holder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum JobStep {
    /// Takes a job that is due, or renews the lease, and records the progress.
    Hold {
        /// Microseconds until others may take it; five minutes at most.
        lease: u64,
        /// Where the pass goes on.
        cursor: Vec<u8>,
        /// Counts of the pass so far.
        counts: JobCounts,
    },
    /// Ends the pass.
    End {
        /// Its counts.
        counts: JobCounts,
        /// Microseconds until the next is due. A delivery is due only while events wait.
        pause: u64,
    },
}
