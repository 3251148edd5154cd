//! Commands that wait for the cluster's background work.

use crate::{config::TimeSpan, output::Output};
use client::Error;
use operator::{Cluster, Survey};
use std::time::{Duration, Instant};

/// How long a command waits for a new census before it falls back to the last one.
pub const CENSUS_TIMEOUT: Duration = Duration::from_secs(10);

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The interval between progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Starts a census, then polls the cluster's survey as [`poll`] does. Returns the last survey.
pub async fn poll_survey(
    cluster: &Cluster,
    wait: Option<TimeSpan>,
    output: Output,
    pending_reason: impl Fn(&Survey) -> Option<String>,
) -> Result<Survey, Error> {
    let mut has_started_census = false;
    let request = async || next_survey(cluster, &mut has_started_census).await;
    poll(wait.map(|span| span.0).unwrap_or_default(), output, request, pending_reason).await
}

/// One survey of a series, of which the first starts a new census. Each wakes sleeping disks.
pub async fn next_survey(
    cluster: &Cluster,
    has_started_census: &mut bool,
) -> Result<Survey, Error> {
    match *has_started_census {
        false => cluster.count(CENSUS_TIMEOUT).await.inspect(|_| *has_started_census = true),
        true => cluster.survey_and_wake().await,
    }
}

/// Like [`poll_survey`], but fails if work remains when `wait` has elapsed.
pub async fn until_done(
    cluster: &Cluster,
    wait: TimeSpan,
    output: Output,
    pending_reason: impl Fn(&Survey) -> Option<String>,
) -> anyhow::Result<Survey> {
    let survey = poll_survey(cluster, Some(wait), output, &pending_reason).await?;
    match pending_reason(&survey) {
        Some(status) => {
            anyhow::bail!("timed out waiting; the work continues in the background: {status}")
        }
        None => Ok(survey),
    }
}

/// Repeats `request` until `pending_reason` returns `None` or `timeout` elapses, and returns the last response.
/// `pending_reason` describes the work that remains, for progress lines. Retries while the cluster is unavailable.
pub async fn poll<T>(
    timeout: Duration,
    output: Output,
    mut request: impl AsyncFnMut() -> Result<T, Error>,
    pending_reason: impl Fn(&T) -> Option<String>,
) -> Result<T, Error> {
    let (started, mut last_note) = (Instant::now(), Instant::now());
    loop {
        let response = request().await;
        let status = match &response {
            Ok(response) => pending_reason(response),
            Err(error @ Error::Unavailable(_)) => Some(error.to_string()),
            Err(_) => None,
        };
        let Some(status) = status.filter(|_| started.elapsed() < timeout) else { return response };
        if last_note.elapsed() >= PROGRESS_INTERVAL {
            last_note = Instant::now();
            output.note(&format!("waiting: {status}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
