//! Logs once when a peer stops responding, and once when it responds again. Openraft would log every failed message of
//! every partition.

use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// An outage is logged after this long without a response.
const MIN_OUTAGE: Duration = Duration::from_secs(3);

/// An outage also needs more messages than this without a response, so that a single lost message is never logged.
const TOLERATED_MESSAGES: u32 = 2;

/// The peers that have not responded to the latest messages, by id.
#[derive(Default)]
pub struct OutageLog {
    by_node: Mutex<BTreeMap<u64, PeerOutage>>,
}

struct PeerOutage {
    since: Instant,
    messages: u32,
    error: Option<String>,
    is_logged: bool,
}

impl OutageLog {
    /// Counts a message before it is sent.
    pub fn record_send(&self, node: u64, address: impl FnOnce() -> String) {
        let mut outages = self.by_node.lock();
        let new =
            || PeerOutage { since: Instant::now(), messages: 0, error: None, is_logged: false };
        let outage = outages.entry(node).or_insert_with(new);
        outage.messages = outage.messages.saturating_add(1);
        let is_silent =
            outage.since.elapsed() >= MIN_OUTAGE && outage.messages > TOLERATED_MESSAGES;
        if is_silent && !outage.is_logged {
            outage.is_logged = true;
            let node = model::NodeId(node);
            let address = address();
            let error = outage.error.as_deref().unwrap_or("timeout");
            tracing::warn!(%node, address, error, "a metadata node does not respond");
        }
    }

    /// Saves the error for the log line.
    pub fn record_failure(&self, node: u64, error: &str) {
        if let Some(outage) = self.by_node.lock().get_mut(&node) {
            outage.error = Some(error.to_owned());
        }
    }

    /// Records a response, which ends an outage.
    pub fn record_response(&self, node: u64, address: impl FnOnce() -> String) {
        let outage = self.by_node.lock().remove(&node);
        if let Some(outage) = outage.filter(|outage| outage.is_logged) {
            let node = model::NodeId(node);
            let address = address();
            let seconds = outage.since.elapsed().as_secs();
            tracing::info!(%node, address, seconds, "a metadata node responds again");
        }
    }
}
