//! A gateway serves only once its cluster has the commands that it sends.

use client::{Client, PartitionId};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

/// The feature level from which the store decides about versions.
pub const SWIFT: u32 = 2;

/// The feature level from which it has access keys, uploads, documents and jobs.
pub const S3: u32 = 8;

/// The cluster is asked at most this often, however many requests come.
const ASK_EVERY: Duration = Duration::from_millis(250);

/// Longer than the client waits for the status of a silent node.
const PATIENCE: Duration = Duration::from_secs(5);

/// Why a gateway does not serve yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NotReady {
    /// No metadata node has told the cluster's level.
    #[error("the metadata nodes do not answer")]
    Unanswered,
    /// The cluster was not raised to this level.
    #[error(
        "this gateway needs a cluster at level {0}: run `cairn cluster upgrade` once all \
         metadata nodes have this release"
    )]
    NotRaised(u32),
}

/// The gateway's knowledge of the cluster's level. A level never falls.
pub struct Level {
    needed: u32,
    known: Mutex<Result<(), NotReady>>,
    /// When the cluster was last asked. It is held while the cluster is asked.
    asked: tokio::sync::Mutex<Option<Instant>>,
}

impl Level {
    /// Of a protocol that needs this level.
    pub fn new(needed: u32) -> Self {
        Self { needed, known: Mutex::new(Err(NotReady::Unanswered)), asked: None.into() }
    }

    /// Whether the level sufficed when the cluster was last asked.
    pub fn known(&self) -> Result<(), NotReady> {
        *self.known.lock()
    }

    /// Whether the level suffices. Asks the cluster, unless that is known or was asked just now.
    pub async fn check(&self, client: &Client) -> Result<(), NotReady> {
        if self.known().is_ok() {
            return Ok(());
        }
        let mut asked = self.asked.lock().await;
        let before = self.known();
        if before.is_ok() || asked.is_some_and(|at| at.elapsed() < ASK_EVERY) {
            return before;
        }
        let now = match timeout(PATIENCE, Box::pin(ask(client))).await {
            Ok(Some(level)) if level >= self.needed => Ok(()),
            Ok(Some(_)) => Err(NotReady::NotRaised(self.needed)),
            Ok(None) | Err(_) => Err(NotReady::Unanswered),
        };
        match (before, now) {
            (Err(NotReady::Unanswered), Err(why @ NotReady::NotRaised(_))) => {
                tracing::warn!("{why}")
            }
            (Err(NotReady::NotRaised(_)), Ok(())) => {
                tracing::info!("the cluster was raised: the gateway serves")
            }
            _ => {}
        }
        (*self.known.lock(), *asked) = (now, Some(Instant::now()));
        now
    }

    /// Waits until the level suffices.
    pub async fn wait(&self, client: &Client) {
        while self.check(client).await.is_err() {
            sleep(ASK_EVERY).await;
        }
    }
}

/// The directory is raised last, so any one of its replicas proves the level of all partitions.
async fn ask(client: &Client) -> Option<u32> {
    let reports = client.cluster().status().await.ok()?;
    let nodes = reports.into_iter().filter_map(|report| report.status.ok());
    let replicas = nodes.flat_map(|node| node.replicas);
    replicas
        .filter(|replica| replica.partition == PartitionId::DIRECTORY)
        .map(|replica| replica.level)
        .max()
}
