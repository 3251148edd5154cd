//! `cairn alert test`.

use crate::{
    arguments::{AlertAction, AlertCommand},
    command::common::session,
    failure::{Exit, usage},
    output::Output,
};
use futures::future::join_all;
use operator::ClientExt;
use proto::v1::test_alerts_response::Attempt;
use serde::Serialize;

/// The test of one setting of one metadata node.
#[derive(Serialize)]
struct TestResult {
    node: String,
    /// `alert` or `heartbeat`.
    url: &'static str,
    outcome: Outcome,
    /// The host and the port of the URL.
    receiver: Option<String>,
    cause: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
enum Outcome {
    Accepted,
    Failed,
    NotSet,
    /// The node has not responded.
    Unknown,
}

pub async fn run(command: AlertCommand, output: Output) -> anyhow::Result<Exit> {
    let AlertAction::Test = command.action;
    let cluster = session::open(&command.access, output).await?.cluster();
    let map = cluster.cached_map().await?;
    let mut responses = join_all(map.nodes.iter().map(|node| cluster.test_alerts(node))).await;
    if responses.iter().all(Result::is_err)
        && let Some(Err(error)) = responses.pop()
    {
        return Err(error.into());
    }
    let mut results = Vec::new();
    for (node, response) in map.nodes.iter().zip(responses) {
        let attempts = match response {
            Ok(response) => [Ok(response.alert), Ok(response.heartbeat)],
            Err(error) => [Err(error.to_string()), Err(error.to_string())],
        };
        for (url, attempt) in ["alert", "heartbeat"].into_iter().zip(attempts) {
            results.push(TestResult::new(&node.address, url, attempt));
        }
    }
    if results.iter().all(|result| result.outcome == Outcome::NotSet) {
        return Err(usage!(
            "the store has no URL for alerts: start its servers or metadata nodes with \
             CAIRN_ALERT_URL or CAIRN_HEARTBEAT_URL"
        ));
    }
    for result in &results {
        output.show(result, TestResult::text)?;
    }
    let has_failed = results.iter().any(|result| result.cause.is_some());
    Ok(if has_failed { Exit::Failure } else { Exit::Ok })
}

impl TestResult {
    fn new(node: &str, url: &'static str, attempt: Result<Option<Attempt>, String>) -> Self {
        let (outcome, receiver, cause) = match attempt {
            Err(cause) => (Outcome::Unknown, None, Some(cause)),
            Ok(None) => (Outcome::NotSet, None, None),
            Ok(Some(Attempt { receiver, failure: None })) => {
                (Outcome::Accepted, Some(receiver), None)
            }
            Ok(Some(Attempt { receiver, failure })) => (Outcome::Failed, Some(receiver), failure),
        };
        Self { node: node.to_owned(), url, outcome, receiver, cause }
    }

    fn text(&self) -> String {
        let Self { node, url, .. } = self;
        let receiver = self.receiver.as_deref().unwrap_or_default();
        let cause = self.cause.as_deref().unwrap_or_default();
        match self.outcome {
            Outcome::Accepted => format!("{node}: {receiver} accepted a test {url}"),
            Outcome::Failed => format!("{node}: the test {url} to {receiver} failed: {cause}"),
            Outcome::NotSet => format!("{node}: no {url} URL is set"),
            Outcome::Unknown => format!("{node}: no result for the {url} URL: {cause}"),
        }
    }
}
