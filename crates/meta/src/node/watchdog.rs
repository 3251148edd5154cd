//! Checks the log disk every second, and yields leadership while it hangs or is full.

use super::Node;
use std::time::Duration;

/// Interval between checks of the log.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Minimum number of voters for an election to succeed without one of them.
const MIN_VOTERS: usize = 3;

impl Node {
    /// Checks the log disk. While it hangs, the node yields leadership if other nodes can lead. It resumes as
    /// soon as the disk responds.
    pub(crate) fn check_log_disk(&self) {
        let hang = self.admission.hang_detector();
        let others_can_lead = self.peer_set().voters().len() >= MIN_VOTERS;
        if hang.check(self.wal.current_operation(), others_can_lead) {
            let dir = self.config.data_dir.display();
            match hang.is_hung() {
                true => tracing::error!(
                    %dir, others_can_lead,
                    "the metadata disk hangs: this node accepts no changes and does not lead \
                     until the disk responds"
                ),
                false => tracing::info!(%dir, "the metadata disk responds again"),
            }
        }
        let is_full = others_can_lead && self.space.is_exhausted();
        let leads_any = self.partitions.values().any(|partition| partition.is_leader());
        self.admission.update_disk_full(is_full, leads_any);
        self.update_leadership();
    }
}

/// Checks the log disk for as long as the node runs, without ever blocking on it.
pub async fn run(node: Node) {
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        node.check_log_disk();
    }
}
