//! Durations of the stages of an upload or a download.

use parking_lot::Mutex;
use serde::Serialize;
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Collects the durations of an operation's stages as they finish. Clones share their state: pass one to the operation,
/// and read the result from another.
#[derive(Debug, Clone, Default)]
pub struct Timings(Arc<Mutex<Stages>>);

/// The duration of each stage. A stage that does not apply, or has not finished, is `None`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Stages {
    /// The initial lookup: of the cluster map for an upload, of the object for a download.
    pub resolve: Option<Duration>,
    /// Upload: choosing the volumes of the first metachunks, and creating the container if necessary.
    pub prepare: Option<Duration>,
    /// Upload: reading the source, encoding and writing, until every chunk was durable or dropped.
    pub upload: Option<Duration>,
    /// Upload: committing the version.
    pub commit: Option<Duration>,
    /// Download: the time to the first byte.
    pub ttfb: Option<Duration>,
    /// Download: the time to the last byte.
    pub ttlb: Option<Duration>,
}

impl Timings {
    /// Returns the durations measured so far.
    pub fn stages(&self) -> Stages {
        *self.0.lock()
    }

    pub(crate) fn record(&self, update: impl FnOnce(&mut Stages)) {
        update(&mut self.0.lock());
    }
}

/// Measures consecutive stages, if the caller requested timings.
#[derive(Clone)]
pub(crate) struct StageTimer {
    timings: Option<Timings>,
    started: Instant,
}

impl StageTimer {
    pub(crate) fn start(timings: Option<Timings>) -> Self {
        Self { timings, started: Instant::now() }
    }

    /// Records the duration of the stage that ends now, and starts the next.
    pub(crate) fn end_stage(&mut self, stage: impl FnOnce(&mut Stages) -> &mut Option<Duration>) {
        if let Some(timings) = &self.timings {
            timings.record(|stages| *stage(stages) = Some(self.started.elapsed()));
            self.started = Instant::now();
        }
    }

    /// Records the time since the start, unless the stage is already recorded.
    pub(crate) fn record_since_start(
        &self,
        stage: impl FnOnce(&mut Stages) -> &mut Option<Duration>,
    ) {
        if let Some(timings) = &self.timings {
            timings.record(|stages| {
                stage(stages).get_or_insert_with(|| self.started.elapsed());
            });
        }
    }
}
