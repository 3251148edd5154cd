//! Waiting for a gateway's work, and the errors of a procedure.

use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Is told every few seconds what a procedure waits for.
pub type OnWait<'a> = &'a (dyn Fn(&str) + Sync);

/// Why a procedure has not ended.
#[derive(Debug, thiserror::Error)]
pub enum OrderError {
    /// The order does not fit the state of the account or the bucket.
    #[error(transparent)]
    Refused(#[from] model::Error),
    /// A call to the cluster has failed.
    #[error(transparent)]
    Cluster(#[from] client::Error),
    /// The order was given, and has not led to its goal.
    #[error("{0}")]
    Failed(String),
}

pub type Result<T> = std::result::Result<T, OrderError>;

/// The time that a procedure may still take.
#[derive(Clone, Copy)]
pub struct Deadline {
    started: Instant,
    timeout: Duration,
}

impl Deadline {
    pub fn after(timeout: Duration) -> Self {
        Self { started: Instant::now(), timeout }
    }

    pub fn left(self) -> Duration {
        self.timeout.saturating_sub(self.started.elapsed())
    }
}

/// Repeats a `request` until nothing is `pending` or the timeout, and returns the last response. An outage of the cluster
/// counts as pending.
pub async fn poll<T, F: Future<Output = std::result::Result<T, client::Error>>>(
    timeout: Duration,
    on_wait: OnWait<'_>,
    request: impl Fn() -> F,
    pending: impl Fn(&T) -> Option<String>,
) -> Result<T> {
    let deadline = Deadline::after(timeout);
    let mut last_progress = Instant::now();
    loop {
        let response = request().await;
        let reason = match &response {
            Ok(response) => pending(response),
            Err(error @ client::Error::Unavailable(_)) => Some(error.to_string()),
            Err(_) => None,
        };
        let Some(reason) = reason else { return Ok(response?) };
        if deadline.left().is_zero() {
            return Ok(response?);
        }
        if last_progress.elapsed() >= PROGRESS_INTERVAL {
            last_progress = Instant::now();
            on_wait(&reason);
        }
        sleep(POLL_INTERVAL).await;
    }
}
