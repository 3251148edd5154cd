//! Polls the nodes of the other sets for their partitions' leaders, repair queues and log times.
//!
//! A large cluster divides its metadata nodes into *replica sets*, each of which holds some of the data partitions. A
//! partition is *foreign* if this node has no complete replica of it. *Log time* is the timestamp of a partition's
//! commands. It never goes back, and so can be ahead of the cluster's time.

use crate::node::Node;
use futures::future::join_all;
use model::{Error, PartitionId, SetId, SetLayout};
use proto::v1;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// A set is absent once this many polls have found no leader of a partition. A normal election fails only one poll.
const ABSENT_AFTER_POLLS: u32 = 2;

/// The last reports of the other sets. The reports of a set that has fallen silent are kept.
#[derive(Default)]
pub(super) struct ForeignReports {
    groups: BTreeMap<PartitionId, ForeignGroup>,
    /// By how many microseconds log time is ahead of the cluster's time, on the node that leads the partition.
    log_time_ahead: BTreeMap<PartitionId, u64>,
    /// The polls that have begun since the last report, the running one included.
    unanswered_polls: BTreeMap<PartitionId, u32>,
}

/// A leader's report on a partition of another set.
#[derive(Clone, Copy)]
pub struct ForeignGroup {
    term: u64,
    pub(crate) leader: u64,
    /// The length of the repair queue.
    pub repairs: u64,
    pub(crate) has_blobs: bool,
}

/// Polls the other sets for as long as the node runs, once the cluster has several.
pub async fn run(node: Node) {
    node.wait_until_layout(SetLayout::has_sets).await;
    loop {
        if let Err(error) = node.poll_other_sets().await {
            tracing::debug!(%error, "cannot ask the other sets for their reports");
        }
        node.pause(POLL_INTERVAL).await;
    }
}

impl Node {
    /// The last report on a partition that is not [readable](Self::readable) here.
    pub fn foreign_group(&self, id: PartitionId) -> Option<ForeignGroup> {
        self.foreign.reports.lock().groups.get(&id).copied()
    }

    /// The replica set that holds a partition, if that set is absent: it is not this node's set, and none of its nodes
    /// has reported itself as the partition's leader for about ten seconds.
    pub(crate) fn absent_set(&self, id: PartitionId) -> Option<SetId> {
        let polls = self.foreign.reports.lock().unanswered_polls.get(&id).copied()?;
        // `polls` includes the running poll, which may still be answered.
        if polls <= ABSENT_AFTER_POLLS || self.readable(id).is_some() {
            return None;
        }
        let home = self.home_of(id);
        (home != self.set).then_some(home)
    }

    /// As [`Self::log_time_ahead`], for the partitions of the other sets.
    pub(crate) fn foreign_log_time_ahead(&self) -> u64 {
        self.foreign.reports.lock().log_time_ahead.values().copied().max().unwrap_or(0)
    }

    async fn poll_other_sets(&self) -> Result<(), Error> {
        // No other set reports on a partition that has moved here.
        self.foreign.reports.lock().log_time_ahead.retain(|id, _| self.readable(*id).is_none());
        if !self.has_sets() {
            return Ok(());
        }
        let layout = self.registry.layout()?;
        let map = self.registry.logged_map()?;
        self.count_poll();
        let mut polls = Vec::new();
        for node in &map.nodes {
            if layout.set_of(node.id) != Some(self.set) {
                polls.push(self.poll_node(self.admission.address(node.id.0, &node.address)));
            }
        }
        join_all(polls).await;
        Ok(())
    }

    /// Counts a new poll as unanswered for each partition of another set, until a leader's report resets the count.
    fn count_poll(&self) {
        for id in self.data_partition_ids() {
            let is_foreign = self.readable(id).is_none();
            let mut reports = self.foreign.reports.lock();
            let polls = reports.unanswered_polls.entry(id).or_default();
            *polls = if is_foreign { polls.saturating_add(1) } else { 0 };
        }
    }

    /// Records a node's reports on the data partitions that it leads.
    async fn poll_node(&self, address: String) {
        let Ok(mut peer) = self.peers.get(&address) else { return };
        let Ok(Ok(response)) = timeout(REPORT_TIMEOUT, peer.get_groups(v1::Empty {})).await else {
            return;
        };
        let report = response.into_inner();
        let mut reports = self.foreign.reports.lock();
        for group in &report.groups {
            let id = PartitionId(group.partition);
            let is_deposed = reports.groups.get(&id).is_some_and(|last| last.term > group.term);
            let is_data_partition = (1..=self.config.partitions).contains(&id.0);
            if !group.leads || is_deposed || !is_data_partition {
                continue;
            }
            let reported = ForeignGroup {
                term: group.term,
                leader: report.node,
                repairs: group.repairs,
                has_blobs: group.has_blobs,
            };
            reports.groups.insert(id, reported);
            reports.unanswered_polls.remove(&id);
            reports.log_time_ahead.insert(id, report.log_time_ahead);
            self.foreign.leaders.lock().insert(id, address.clone());
        }
    }
}
