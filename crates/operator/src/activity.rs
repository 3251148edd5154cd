//! Reads the cluster's activity, and traces its requests.
//!
//! A gateway reports to any one metadata node, and gets its watches from that node. So each call here goes to all nodes.

use crate::cluster::{Cluster, MAX_CONCURRENT_NODES};
use boxed::boxed;
use client::{Error, rpc::metadata::AttemptError};
use futures::{StreamExt, stream};
use model::{
    AccountName, ErrorKind, Node,
    activity::{Activity, TraceBatch, TraceFilter},
};
use proto::v1;
use serde::{Serialize, de::DeserializeOwned};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Default)]
struct NodeResponses {
    responses: Vec<v1::ActivityResponse>,
    missing_nodes: Vec<String>,
    /// The error to return if all nodes fail. A rejection, such as a denial, replaces a timeout or a failed connection.
    error: Option<Error>,
}

impl Cluster {
    /// The requests of about the last `seconds`, and with `history` the counts of the last hour. Without an account,
    /// covers the cluster, which only operators may see. Fails only if no metadata node responds.
    #[doc(hidden)]
    #[boxed]
    pub async fn activity(
        &self,
        account: Option<&AccountName>,
        seconds: u32,
        history: bool,
    ) -> Result<Activity, Error> {
        let account = account.map(ToString::to_string).unwrap_or_default();
        let request = v1::GetActivityRequest { account: account.clone(), seconds, history };
        let nodes = self
            .ask_every_node(|node, end| self.metadata.get_activity(node, end, request.clone()))
            .await?;
        let mut activity =
            Activity { account, missing_nodes: nodes.missing_nodes, ..Default::default() };
        for response in &nodes.responses {
            activity.merge(decode(response)?);
        }
        Ok(activity)
    }

    /// A trace of the requests that match the filter. The trace begins with its first batch.
    #[doc(hidden)]
    pub fn trace(&self, filter: TraceFilter) -> RequestTrace {
        let id = u64::from_le_bytes(self.metadata.random_bytes());
        RequestTrace { cluster: self.clone(), id, filter, next_poll: None }
    }

    /// Fails if no node responds.
    async fn ask_every_node<F>(
        &self,
        ask: impl Fn(String, Instant) -> F,
    ) -> Result<NodeResponses, Error>
    where
        F: Future<Output = Result<v1::ActivityResponse, AttemptError>>,
    {
        let ask = &ask;
        let send = |node: Node| async move {
            let result = ask(node.address.clone(), self.status_deadline()).await;
            (node.address, result)
        };
        let nodes = self.cached_map().await?.nodes.clone();
        let calls: Vec<_> = nodes.into_iter().map(send).collect();
        let results: Vec<_> = stream::iter(calls).buffered(MAX_CONCURRENT_NODES).collect().await;
        let mut all = NodeResponses::default();
        for (address, result) in results {
            match result {
                Ok(response) => all.responses.push(response),
                Err(failure) => {
                    all.missing_nodes.push(address);
                    if !failure.retryable {
                        all.error = Some(failure.error.into());
                    } else if all.error.is_none() {
                        all.error = Some(Error::unavailable(failure.error.message));
                    }
                }
            }
        }
        if all.responses.is_empty() {
            return Err(all
                .error
                .unwrap_or_else(|| Error::unavailable("no metadata node is known")));
        }
        Ok(all)
    }
}

/// A trace of requests, from [`Cluster::trace`]. The metadata nodes end it ten seconds after its last batch.
#[doc(hidden)]
pub struct RequestTrace {
    cluster: Cluster,
    id: u64,
    filter: TraceFilter,
    /// `None` before the first poll.
    next_poll: Option<Instant>,
}

impl RequestTrace {
    /// The requests that were reported since the last batch, ordered by their end; possibly none. Waits until half a
    /// second after the last batch. A node is also missing if it had no watch for a part of that time.
    #[boxed]
    pub async fn next_batch(&mut self) -> Result<TraceBatch, Error> {
        if let Some(next_poll) = self.next_poll {
            sleep_until(next_poll).await;
        }
        let continues = self.next_poll.is_some();
        let request = v1::GetTraceRequest {
            account: self.filter.account.clone(),
            id: self.id,
            json: encode(&self.filter)?,
            continues,
        };
        let ask = |node, end| self.cluster.metadata.get_trace(node, end, request.clone());
        let result = self.cluster.ask_every_node(ask).await;
        self.next_poll = Some(Instant::now() + POLL_INTERVAL);
        let nodes = result?;
        // All gateways may report to the one node that has no room for the watch.
        if let Some(error) = nodes.error
            && error.kind() == ErrorKind::Exhausted
            && !continues
        {
            return Err(error);
        }
        let mut batch = TraceBatch { missing_nodes: nodes.missing_nodes, ..Default::default() };
        for response in &nodes.responses {
            let part: TraceBatch = decode(response)?;
            batch.requests.extend(part.requests);
            batch.dropped = batch.dropped.saturating_add(part.dropped);
            batch.missing_nodes.extend(part.missing_nodes);
        }
        batch.requests.sort_by_key(|record| record.started.saturating_add(record.waits.total()));
        batch.missing_nodes.sort();
        Ok(batch)
    }
}

pub(crate) fn encode(value: &impl Serialize) -> Result<Vec<u8>, Error> {
    serde_json::to_vec(value)
        .map_err(|error| Error::internal(format!("cannot encode a request: {error}")))
}

pub(crate) fn decode<T: DeserializeOwned>(response: &v1::ActivityResponse) -> Result<T, Error> {
    serde_json::from_slice(&response.json).map_err(|error| {
        Error::internal(format!("a metadata node sent malformed activity: {error}"))
    })
}
