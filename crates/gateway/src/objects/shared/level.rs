//! A gateway serves requests only once the cluster's feature level supports the commands that it sends.

use boxed::boxed;
use client::{Client, Error, admin::PartitionId};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The feature level that Swift needs: from it on, the metadata nodes implement versioning.
pub const SWIFT: u32 = model::level::VERSIONS;

/// The feature level that S3 needs: it adds access keys, multipart uploads, bucket configurations and jobs.
pub const S3: u32 = model::level::EVENTS;

/// The feature level from which the metadata nodes enforce the quotas set in properties.
pub const QUOTAS: u32 = model::level::QUOTAS;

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
    /// The cluster was not upgraded to this feature level.
    #[error(
        "this gateway needs a cluster at level {0}: run `cairn cluster upgrade` once all \
         metadata nodes have this release"
    )]
    NotUpgraded(u32),
}

/// Tracks whether the cluster's feature level suffices. The level never decreases.
pub struct FeatureLevelCheck {
    needed: u32,
    last_result: Mutex<Result<(), NotReadyError>>,
    /// When the cluster was last queried. The lock is held during the query.
    last_query: tokio::sync::Mutex<Option<Instant>>,
}

impl FeatureLevelCheck {
    /// Creates a check for a protocol that needs this feature level.
    pub fn new(needed: u32) -> Self {
        Self {
            needed,
            last_result: Mutex::new(Err(NotReadyError::Unreachable)),
            last_query: None.into(),
        }
    }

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
            if known >= self.needed { Ok(known) } else { query_level(client).await }
        };
        let result = match timeout(QUERY_TIMEOUT, level).await {
            Ok(Ok(level)) if level >= self.needed => Ok(()),
            Ok(Ok(_)) => Err(NotReadyError::NotUpgraded(self.needed)),
            Ok(Err(_)) | Err(_) => Err(NotReadyError::Unreachable),
        };
        match (previous, result) {
            // Without a higher level, the gateway only lacks some features.
            _ if self.needed > S3 => {}
            (Err(NotReadyError::Unreachable), Err(error @ NotReadyError::NotUpgraded(_))) => {
                tracing::warn!("{error}")
            }
            (Err(NotReadyError::NotUpgraded(_)), Ok(())) => {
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

/// Queries the cluster's feature level. The cluster partition is upgraded last, so any of its replicas proves the
/// feature level of all partitions.
#[boxed]
pub async fn query_level(client: &Client) -> Result<u32, Error> {
    let reports = client.cluster().status().await?;
    let nodes = reports.into_iter().filter_map(|report| report.status.ok());
    let replicas = nodes.flat_map(|node| node.replicas);
    replicas
        .filter(|replica| replica.partition == PartitionId::DIRECTORY)
        .map(|replica| replica.level)
        .max()
        .ok_or_else(|| model::Error::unavailable(NotReadyError::Unreachable.to_string()).into())
}
