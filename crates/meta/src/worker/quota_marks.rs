//! Compares the quotas of a partition's accounts with their marks in the directory, once under each leader. That also
//! creates the marks after an upgrade, after a restore, and when the second replica set forms.

use super::{IDLE, PartitionLeader};
use model::Error;
use work::{BackgroundTask, NextStep, WorkMeter};

pub(super) struct QuotaMarker {
    leader: PartitionLeader,
    is_done: bool,
}

impl QuotaMarker {
    pub(super) fn new(leader: PartitionLeader) -> Self {
        Self { leader, is_done: false }
    }
}

impl BackgroundTask for QuotaMarker {
    async fn step(&mut self, _: &WorkMeter) -> Result<NextStep, Error> {
        let PartitionLeader { node, partition } = &self.leader;
        if !self.is_done && node.marks_quotas(partition.id())? {
            // A change of leaders is no failure of the worker, and must not delay it by a backoff.
            match node.mark_all_quotas(partition).await {
                Ok(()) => self.is_done = true,
                Err(error) => tracing::debug!(%error, "cannot mark the quotas yet"),
            }
        }
        Ok(IDLE)
    }
}
