//! Commands about workers and the standing of volumes (level 10).

use super::RegisterVolume;
use model::{Drive, Passes, Worker, WorkerChange};
use serde::{Deserialize, Serialize};

/// Writes the record of a worker's passes. Refused (conflict) unless the record still has as many
/// steps as `passes` says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceWorker {
    /// The worker.
    pub worker: Worker,
    /// The record as it was read, with the step's changes.
    pub passes: Passes,
}

/// Changes the settings of a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWorker {
    /// The worker.
    pub worker: Worker,
    /// The change.
    pub change: WorkerChange,
}

/// Registers a volume, and notices an older copy of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenVolume {
    /// The registration.
    pub volume: RegisterVolume,
    /// The random numbers of its last starts, the newest last.
    pub starts: Vec<u64>,
    /// Its disk.
    pub drive: Option<Drive>,
}

/// A change of a volume's standing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mark {
    /// It may be off without repair for so many seconds; 0 ends that.
    Pause(u64),
    /// The next pass of the comparison takes its garbage without a brake.
    AllowGarbage,
    /// It is removed. Refused (conflict) unless it is still down since this time.
    Remove {
        /// Log time, in microseconds.
        down_since: u64,
    },
}
