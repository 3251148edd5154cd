//! Commands for workers and volume status.

use super::RegisterVolume;
use model::{Drive, Passes, Worker, WorkerChange};
use serde::{Deserialize, Serialize};

/// Writes a worker's progress. Rejected (conflict) unless the stored step count equals that in `passes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvanceWorker {
    pub worker: Worker,
    /// The record as it was read, with the step's changes.
    pub passes: Passes,
}

/// Changes the settings of a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWorker {
    pub worker: Worker,
    pub change: WorkerChange,
}

/// Registers a volume, and detects whether it is an outdated copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenVolume {
    /// The registration.
    pub volume: RegisterVolume,
    /// The random numbers of its last starts, the newest last.
    pub starts: Vec<u64>,
    /// Its disk.
    pub drive: Option<Drive>,
}

/// A change of a volume's status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum VolumeMark {
    /// Lets the volume be down without repair for this many seconds; 0 ends the pause.
    Pause(u64),
    /// Lets the next reconciliation pass collect the volume's garbage without the circuit breaker.
    AllowGarbage,
    /// Removes the volume. Rejected (conflict) unless it is still down since this time.
    Remove {
        /// Log time, in microseconds.
        down_since: u64,
    },
    /// Gives a placeholder the identity of the volume that had its number. Changes nothing if the
    /// number or the identity is taken.
    Identify(String),
}
