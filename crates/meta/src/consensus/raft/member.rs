//! How a Raft membership names a replica.
//!
//! A partition can leave a node and return to it. The new replica has forgotten the log, so Raft must not take it for
//! the old one. Each has an *incarnation*, which follows the node's address: `host:port#N`, or `host:port` for 0.

use super::Membership;
use openraft::BasicNode;

/// The entry of a membership for the replica at `address`.
pub fn raft_node(address: &str, incarnation: u64) -> BasicNode {
    if incarnation == 0 {
        return BasicNode::new(address);
    }
    BasicNode::new(format!("{address}#{incarnation}"))
}

pub fn address_of(node: &BasicNode) -> &str {
    split(node).map_or(node.addr.as_str(), |(address, _)| address)
}

pub fn incarnation_of(node: &BasicNode) -> u64 {
    split(node).map_or(0, |(_, incarnation)| incarnation)
}

/// Whether exactly this replica is a voter or a learner.
pub fn names_replica(membership: &Membership, node: u64, incarnation: u64) -> bool {
    membership.get_node(&node).map(incarnation_of) == Some(incarnation)
}

fn split(node: &BasicNode) -> Option<(&str, u64)> {
    let (address, incarnation) = node.addr.rsplit_once('#')?;
    Some((address, incarnation.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_incarnation_has_the_plain_address() {
        for (incarnation, text) in [(0, "[::1]:7000"), (12, "[::1]:7000#12")] {
            let node = raft_node("[::1]:7000", incarnation);
            assert_eq!(node.addr, text);
            assert_eq!(address_of(&node), "[::1]:7000");
            assert_eq!(incarnation_of(&node), incarnation);
        }
    }
}
