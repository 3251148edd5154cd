//! A gateway serves requests only once the cluster has reached the lowest feature level of this release.

use boxed::boxed;
use client::{Client, Error, admin::PartitionId};
use model::level::FLOOR;
use operator::ClientExt;
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The minimum interval between level queries, regardless of the request rate.
const QUERY_INTERVAL: Duration = Duration::from_millis(250);

/// The timeout of a level query; longer than the client's timeout for an unresponsive node's status.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a gateway does not serve requests yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotReadyError {
    /// No metadata node has reported the cluster's feature level.
    #[error("no metadata node is responding")]
    Unreachable,
    /// The cluster is below [`FLOOR`].
    #[error(
        "this gateway needs a cluster at feature level {FLOOR}: run `cairn cluster upgrade` with \
         release 0.5 on all metadata nodes, or stop them all and start them with this release"
    )]
    NotUpgraded,
}

/// Tracks whether the cluster has reached [`FLOOR`]. The level never decreases.
pub struct FeatureLevelCheck {
    last_result: Mutex<Result<(), NotReadyError>>,
    /// When the cluster was last queried. The lock is held during the query.
    last_query: tokio::sync::Mutex<Option<Instant>>,
}

impl Default for FeatureLevelCheck {
    fn default() -> Self {
        Self { last_result: Mutex::new(Err(NotReadyError::Unreachable)), last_query: None.into() }
    }
}

impl FeatureLevelCheck {
    /// The result of the last query.
    pub fn last_result(&self) -> Result<(), NotReadyError> {
        *self.last_result.lock()
    }

    /// Checks the level. Queries the cluster, unless the level is known to suffice or the last query was recent.
    pub async fn check(&self, client: &Client) -> Result<(), NotReadyError> {
        if self.last_result().is_ok() {
            return Ok(());
        }
        let mut last_query = self.last_query.lock().await;
        let previous = self.last_result();
        if previous.is_ok() || last_query.is_some_and(|at| at.elapsed() < QUERY_INTERVAL) {
            return previous;
        }
        // The query waits for every metadata node, also for those that are off.
        let level = async {
            let known = client.known_level();
            if known >= FLOOR { Ok(known) } else { query_level(client).await }
        };
        let result = match timeout(QUERY_TIMEOUT, level).await {
            Ok(Ok(level)) if level >= FLOOR => Ok(()),
            Ok(Ok(_)) => Err(NotReadyError::NotUpgraded),
            Ok(Err(_)) | Err(_) => Err(NotReadyError::Unreachable),
        };
        match (previous, result) {
            (Err(NotReadyError::Unreachable), Err(error @ NotReadyError::NotUpgraded)) => {
                tracing::warn!("{error}")
            }
            (Err(NotReadyError::NotUpgraded), Ok(())) => {
                tracing::info!("the cluster was upgraded; the gateway now serves requests")
            }
            _ => {}
        }
        (*self.last_result.lock(), *last_query) = (result, Some(Instant::now()));
        result
    }

    /// Waits until the level suffices.
    pub async fn wait(&self, client: &Client) {
        while self.check(client).await.is_err() {
            sleep(QUERY_INTERVAL).await;
        }
    }
}

/// Queries the cluster's feature level: the highest that a replica of the directory reports.
#[boxed]
async fn query_level(client: &Client) -> Result<u32, Error> {
    let reports = client.cluster().status().await?;
    let nodes = reports.into_iter().filter_map(|report| report.status.ok());
    let replicas = nodes.flat_map(|node| node.replicas);
    replicas
        .filter(|replica| replica.partition == PartitionId::DIRECTORY)
        .map(|replica| replica.level)
        .max()
        .ok_or_else(|| model::Error::unavailable(NotReadyError::Unreachable.to_string()).into())
}
