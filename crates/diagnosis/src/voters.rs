//! Where the nodes vote, according to the map and their statuses.

use crate::{NodeStatus, ReplicaStatus};
use model::{ClusterMap, MAX_VOTERS, PartitionId};

/// The numbers of voters that a replica set can have.
pub(crate) const SET_SIZES: [usize; 2] = [3, MAX_VOTERS];

/// Whether the partitions can have different voters.
pub(crate) fn has_sets<'a>(
    map: &ClusterMap,
    nodes: impl IntoIterator<Item = &'a NodeStatus>,
) -> bool {
    let Some(first) = map.partitions.first() else { return false };
    let shows_sets = |node: &NodeStatus| {
        let lacks_partitions = node.replicas.len() <= map.partitions.len();
        let is_data_voter_only =
            first.members.contains(&node.id) && !votes_in(node, PartitionId::DIRECTORY);
        lacks_partitions || is_data_voter_only
    };
    // The partitions of one set can list its nodes in different orders.
    let members_differ = map.partitions.iter().any(|other| {
        other.members.len() != first.members.len()
            || other.members.iter().any(|id| !first.members.contains(id))
    });
    let is_changing_sets = first.members.len() > MAX_VOTERS;
    map.nodes.len() > SET_SIZES[0]
        && (members_differ || is_changing_sets || nodes.into_iter().any(shows_sets))
}

pub(crate) fn replica_of(node: &NodeStatus, id: PartitionId) -> Option<&ReplicaStatus> {
    node.replicas.iter().find(|replica| replica.partition == id)
}

pub(crate) fn votes_in(node: &NodeStatus, id: PartitionId) -> bool {
    replica_of(node, id).is_some_and(|replica| replica.state != "learner")
}
