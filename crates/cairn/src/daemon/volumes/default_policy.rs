//! Lets the default policy of a single server follow its disks.

use crate::config::ServerSettings;
use meta::Node;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a start waits for the heartbeats that name the disks, and how often it looks.
const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(5);
const HEARTBEAT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Fits the policy before the server takes its first upload.
pub async fn fit_at_start(node: Option<&Node>, config: &ServerSettings) {
    let Some(node) = single(node, config) else { return };
    let heartbeats = async {
        while !node.knows_disks() {
            sleep(HEARTBEAT_POLL_INTERVAL).await;
        }
    };
    if timeout(HEARTBEAT_TIMEOUT, heartbeats).await.is_err() {
        tracing::debug!("the disks of some volumes are not known yet");
    }
    fit(node, config).await;
}

/// Fits the policy to the disks that are added while the server runs. Never returns.
pub async fn follow_disks<T>(node: Option<&Node>, config: &ServerSettings) -> T {
    loop {
        sleep(CHECK_INTERVAL).await;
        // Disks that are added together are counted together.
        if let Some(node) = single(node, config).filter(|node| node.knows_disks()) {
            fit(node, config).await;
        }
    }
}

/// The server's node, unless it is part of a cluster, or its settings make it one.
fn single<'a>(node: Option<&'a Node>, config: &ServerSettings) -> Option<&'a Node> {
    let is_alone = config.peers.is_empty() && config.metadata.join().is_empty();
    node.filter(|node| is_alone && node.is_single())
}

async fn fit(node: &Node, config: &ServerSettings) {
    if let Err(error) = node.fit_default_policy(config.metadata.chosen_policy()).await {
        tracing::warn!(%error, "cannot fit the default storage policy to the disks; retrying");
    }
}
