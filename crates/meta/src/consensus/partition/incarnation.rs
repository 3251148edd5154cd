//! A replica's life while partitions move between nodes: it receives a snapshot, becomes a voter, and is closed.
//!
//! A partition can leave a node and return to it. So a membership names each replica by its node and its *incarnation*.

use super::{Partition, settled_peer_set_of};
use crate::{
    consensus::raft::{Membership, SnapshotDir, incarnation_of, names_replica},
    peers::peer_set::PeerSet,
};
use disk::Disk;
use openraft::async_runtime::WatchReceiver;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

impl Partition {
    /// Distinguishes this replica from earlier and later replicas of the partition on the same node.
    pub fn incarnation(&self) -> u64 {
        self.inner.replica.incarnation
    }

    /// The incarnation of each voter and learner, according to this replica's log.
    pub fn incarnations(&self) -> BTreeMap<u64, u64> {
        incarnations_of(&self.membership())
    }

    /// [`Self::settled_peer_set`], with the incarnations of that same membership.
    pub fn settled_group(&self) -> Option<(PeerSet, BTreeMap<u64, u64>)> {
        let metrics = self.metrics();
        Some((settled_peer_set_of(&metrics)?, incarnations_of(&metrics.membership_config)))
    }

    /// Whether this replica's log names this very replica as a voter or learner.
    pub fn is_member(&self) -> bool {
        names_replica(&self.membership(), self.inner.node, self.incarnation())
    }

    /// Whether this replica is a voter, and not closed. Any other replica may have only a part of the state, or may no
    /// longer receive the log.
    pub fn is_serving(&self) -> bool {
        let membership = self.membership();
        let node = self.inner.node;
        let is_voter = membership.get_joint_config().iter().any(|voters| voters.contains(&node));
        is_voter && names_replica(&membership, node, self.incarnation()) && !self.is_closed()
    }

    /// Whether this replica may start an election. Incarnation 0 has no predecessor on this node, and always may. A
    /// later one must wait until the membership names it: while it catches up, it replays memberships that name its
    /// predecessor. Openraft compares only node ids, and would take it for that voter.
    pub fn may_campaign(&self) -> bool {
        self.incarnation() == 0 || self.is_member()
    }

    pub fn snapshots(&self) -> &SnapshotDir {
        &self.inner.replica.snapshots
    }

    /// How much of the last snapshot from a leader has arrived.
    pub fn received_bytes(&self) -> u64 {
        self.inner.received_bytes.load(Ordering::Relaxed)
    }

    pub fn set_received_bytes(&self, bytes: u64) {
        self.inner.received_bytes.store(bytes, Ordering::Relaxed);
    }

    /// An estimate of the time that this replica has spent on applying entries since it was opened.
    pub fn apply_micros(&self) -> u64 {
        self.inner.replica.applied_state.apply_micros.load(Ordering::Relaxed)
    }

    /// Whether the node has begun to discard this replica.
    pub fn is_closed(&self) -> bool {
        self.inner.is_closed.load(Ordering::Acquire)
    }

    /// [`Self::is_closed`], for a task that must not keep the replica alive.
    pub fn closed_flag(&self) -> Arc<AtomicBool> {
        self.inner.is_closed.clone()
    }

    /// Stops the replica for good. Once this returns, no handle or task of the replica can use its log or its store.
    pub async fn close(&self, disk: &dyn Disk) {
        self.inner.is_closed.store(true, Ordering::Release);
        // Only openraft's core task writes the log. That task has ended, whatever the shutdown returns.
        let _ = self.raft().shutdown().await;
        for task in &self.inner.tasks {
            task.abort();
        }
        let fence = self.inner.replica.fence.clone();
        disk::offload(disk, move || fence.close()).await;
    }

    fn membership(&self) -> Arc<Membership> {
        self.raft().metrics().borrow_watched().membership_config.clone()
    }
}

fn incarnations_of(membership: &Membership) -> BTreeMap<u64, u64> {
    membership.nodes().map(|(id, node)| (*id, incarnation_of(node))).collect()
}
