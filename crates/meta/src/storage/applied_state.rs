//! How far the state of a partition has come, as far as its next commands have to know.

use crate::logtime::LogTime;
use state::read::Status;
use std::sync::atomic::{AtomicU32, Ordering};

/// How far the state of a replica has come.
#[derive(Debug, Default)]
pub struct Reached {
    /// Log time.
    pub time: LogTime,
    level: AtomicU32,
}

impl Reached {
    /// The replica's state is this one now.
    pub fn state(&self, status: &Status) {
        self.time.reached(status.log_time);
        self.level.fetch_max(status.feature_level, Ordering::Relaxed);
    }

    /// The feature level, which only rises. Replicas that have applied less know a lower one.
    pub fn level(&self) -> u32 {
        self.level.load(Ordering::Relaxed)
    }
}
