//! Brings the directory's quota marks up to date for the accounts of one partition, once under each leader.
//!
//! With several replica sets, no node has the record of every account, so the directory marks the accounts that have a
//! quota. This worker also creates the marks after an upgrade, after a restore, and when the second set forms.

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
