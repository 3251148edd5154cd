//! The status that a metadata node reports.

pub(crate) mod released;

use model::{
    NodeId, PartitionId,
    report::{NodeStatus, ReplicaStatus},
};
use std::collections::BTreeMap;

/// The leader of each partition, with the status of the leader's replica.
pub type Leaders<'a> = BTreeMap<PartitionId, (NodeId, &'a ReplicaStatus)>;

/// Finds the leaders. If two nodes claim to lead a partition, the one with the later term wins.
pub fn leaders<'a>(nodes: impl IntoIterator<Item = &'a NodeStatus>) -> Leaders<'a> {
    let mut leaders = Leaders::new();
    for node in nodes {
        for replica in node.replicas.iter().filter(|r| r.state == "leader") {
            let current_leader = leaders.get(&replica.partition);
            if current_leader.is_none_or(|(_, other)| other.term < replica.term) {
                leaders.insert(replica.partition, (node.id, replica));
            }
        }
    }
    leaders
}
