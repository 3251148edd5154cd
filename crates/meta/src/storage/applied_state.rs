//! The parts of a partition's applied state that new commands depend on.

use super::{goal_watch::GoalWatch, log_time::LogClock};
use state::read::PartitionSummary;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

/// A replica's applied log time and feature level.
#[derive(Debug, Default)]
pub struct AppliedState {
    /// The timestamp for new commands. Log time never goes back, so it can lead the *date*, the leader's clock.
    pub time: LogClock,
    /// Checks applied records against the redundancy goals.
    pub goal_watch: GoalWatch,
    /// The time spent on applying entries, estimated from a sample.
    pub apply_micros: AtomicU64,
    level: AtomicU32,
}

impl AppliedState {
    /// Updates the log time and the feature level from the replica's status.
    pub fn update(&self, status: &PartitionSummary) {
        // `assumed_date` only converts the log time's type here, so that the date can be subtracted from it.
        let log_time_ahead_of_date = status.log_time.assumed_date().since(status.date);
        self.time.set_lead(state::micros(log_time_ahead_of_date));
        self.time.advance_to(status.log_time.as_micros());
        self.level.fetch_max(status.feature_level, Ordering::Relaxed);
    }

    /// The feature level, which only increases. A replica that is behind may report a lower one.
    pub fn level(&self) -> u32 {
        self.level.load(Ordering::Relaxed)
    }
}
