//! Checks the log disk and the progress of the replicas every second, and yields leadership while they do not work. Also
//! notices when the node is idle.
//!
//! A node that *yields* neither leads nor starts elections. A replica is *stalled* while work waits for it and none
//! completes. A single node is *idle* after some checks without a new log entry, and its workers then pause longer.

use super::Node;
use crate::storage::hang::CHECK_INTERVAL;
use model::{Administrative, Liveness};

/// Minimum number of voters for an election to succeed without one of them.
const MIN_VOTERS: usize = 3;

impl Node {
    /// A number that changes with every new log entry.
    pub(crate) fn log_index_sum(&self) -> u64 {
        self.partitions.values().filter_map(|partition| partition.last_log_index()).sum()
    }

    /// Describes the stalled replicas, if there are any.
    pub(crate) fn stall(&self) -> Option<String> {
        let stalled = self.partitions.values().filter(|partition| partition.is_stalled());
        diagnosis::stall_trouble(&Vec::from_iter(stalled.map(|partition| partition.id())))
    }

    /// Whether the node has no peer and no fault that its workers must watch.
    fn may_idle(&self) -> bool {
        let is_down = |volume: &model::Volume| {
            volume.liveness == Liveness::Down
                && volume.exists()
                && volume.administrative != Administrative::Out
        };
        !self.directory().has_other_members()
            && !self.space.is_low()
            && !self.admission.hang_detector().is_hung()
            && self.registry.map().is_ok_and(|map| !map.volumes.iter().any(is_down))
    }

    /// Checks the log disk. While it hangs, the node yields leadership if other nodes can lead. It resumes as
    /// soon as the disk responds.
    pub(crate) fn check_log_disk(&self) {
        let hang = self.admission.hang_detector();
        let others_can_lead = self.peer_set().voters().len() >= MIN_VOTERS;
        let loads = &self.admission.loads;
        // If other nodes can lead, the wait for this disk is compared with theirs: under load, all disks are slow.
        let peak_of_peers = others_can_lead.then(|| loads.peak_sync_of_peers());
        // A wait for space is reported as such. It counts as a hang only to let another node lead.
        let write =
            self.wal.current_operation().filter(|_| others_can_lead || !self.wal.waits_for_space());
        let has_changed = hang.check(write, peak_of_peers);
        if has_changed {
            let dir = self.config.data_dir.display();
            if hang.is_hung() {
                tracing::error!(
                    %dir, others_can_lead,
                    "the metadata disk hangs: this node accepts no changes and does not lead \
                     until the disk responds"
                );
            } else {
                tracing::info!(%dir, "the metadata disk responds again");
            }
        }
        loads.record_check(self.wal.take_fastest_sync(), hang.wait());
        loads.record_space(self.space.is_low());
        let is_full = others_can_lead && self.space.is_exhausted();
        let leads_any = self.partitions.values().any(|partition| partition.is_leader());
        self.admission.update_disk_full(is_full, leads_any);
        self.update_leadership();
    }
}

/// Checks the log disk for as long as the node runs, without ever blocking on it.
pub async fn run(node: Node) {
    let mut previous_sum = 0;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        node.partitions.values().for_each(|partition| partition.check_progress());
        node.check_log_disk();
        let sum = node.log_index_sum();
        if sum == previous_sum && node.may_idle() {
            node.workers.idle.note_quiet_check();
        } else {
            node.workers.idle.note_activity();
        }
        previous_sum = sum;
    }
}
