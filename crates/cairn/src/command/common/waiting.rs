//! Commands that wait for the cluster's background work.

use crate::{config::Span, output::Output};
use client::{Cluster, Error, Survey};
use std::time::{Duration, Instant};

/// How long a command waits for a new count before it goes on with the last one.
pub const COUNT_PATIENCE: Duration = Duration::from_secs(10);

const ASK_EVERY: Duration = Duration::from_millis(500);

/// How often a line tells the progress.
const LINE_EVERY: Duration = Duration::from_secs(5);

/// Counts, then asks until `missing` has no words for something that is not done, or `wait` is over.
/// Answers the last survey. A cluster that is unavailable meanwhile is asked again.
pub async fn until(
    cluster: &Cluster,
    wait: Option<Span>,
    output: Output,
    missing: impl Fn(&Survey) -> Option<String>,
) -> Result<Survey, Error> {
    let mut is_first = true;
    let ask = async || match std::mem::take(&mut is_first) {
        true => cluster.count(COUNT_PATIENCE).await,
        false => cluster.survey().await,
    };
    poll(wait.map(|it| it.0).unwrap_or_default(), output, ask, missing).await
}

/// The same, and fails if something is not done in the end.
pub async fn until_done(
    cluster: &Cluster,
    wait: Span,
    output: Output,
    missing: impl Fn(&Survey) -> Option<String>,
) -> anyhow::Result<Survey> {
    let survey = until(cluster, Some(wait), output, &missing).await?;
    match missing(&survey) {
        Some(words) => anyhow::bail!("the wait is over, and the work goes on: {words}"),
        None => Ok(survey),
    }
}

/// Asks until `missing` has no words for the answer, or `patience` is over. Answers the last one.
pub async fn poll<T>(
    patience: Duration,
    output: Output,
    mut ask: impl AsyncFnMut() -> Result<T, Error>,
    missing: impl Fn(&T) -> Option<String>,
) -> Result<T, Error> {
    let (started, mut told) = (Instant::now(), Instant::now());
    loop {
        let answer = ask().await;
        let words = match &answer {
            Ok(answer) => missing(answer),
            Err(error @ Error::Unavailable(_)) => Some(error.to_string()),
            Err(_) => None,
        };
        let Some(words) = words.filter(|_| started.elapsed() < patience) else { return answer };
        if told.elapsed() >= LINE_EVERY {
            told = Instant::now();
            output.note(&format!("waiting: {words}"));
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
}
