//! The calls about the alerts that a cluster sends.

use crate::cluster::Cluster;
use boxed::boxed;
use client::Error;
use futures::future::join_all;
use model::Node;
use proto::v1;
use std::time::Duration;
use tokio::time::Instant;

/// Longer than a node waits for a receiver.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);

impl Cluster {
    /// Sends a node's state to other nodes, and returns the states of those that respond.
    #[doc(hidden)]
    #[boxed]
    pub async fn exchange_alerts(&self, nodes: &[Node], json: &[u8]) -> Vec<v1::AlertState> {
        let request = v1::AlertState { json: json.to_vec() };
        let attempt = |address| {
            self.metadata.exchange_alerts(address, self.status_deadline(), request.clone())
        };
        let attempts = Vec::from_iter(nodes.iter().map(|node| attempt(node.address.as_str())));
        join_all(attempts).await.into_iter().flatten().collect()
    }

    /// Makes a node send a test message and a heartbeat.
    #[boxed]
    pub async fn test_alerts(&self, node: &Node) -> Result<v1::TestAlertsResponse, Error> {
        let response = self.metadata.test_alerts(&node.address, Instant::now() + TEST_TIMEOUT);
        response.await.map_err(|failure| failure.error.into())
    }
}
