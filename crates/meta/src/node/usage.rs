//! What a node keeps in memory about usage and space.

use super::Node;
use diagnosis::SpaceSample;
use model::{SpaceReport, UsageReport};
use parking_lot::Mutex;
use tokio::sync::Notify;

#[derive(Default)]
pub struct UsageState {
    /// The state of the measurement of the used space. The report's other fields are not kept up to date.
    pub report: Mutex<SpaceReport>,
    /// Notified once each time that `report.measuring` is set.
    pub requested: Notify,
    /// The history of the used space, oldest first.
    pub samples: Mutex<Vec<SpaceSample>>,
    /// The text that [`Node::usage_metrics`] returns.
    pub gauges: Mutex<String>,
    /// The accounts and buckets that were near their quotas when the gauges were last updated.
    pub near_quota: Mutex<UsageReport>,
}

impl Node {
    /// The sizes of the largest accounts and buckets, in the text format of Prometheus. Empty unless this node leads
    /// the directory, so that a cluster has each series once.
    pub fn usage_metrics(&self) -> String {
        if self.directory().is_leader() { self.usage.gauges.lock().clone() } else { String::new() }
    }
}
