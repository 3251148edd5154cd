//! This node's view of the cluster's metadata nodes.
//!
//! The *peer set* is the membership of the directory's Raft group. A node that missed a change learns the newer set
//! from its peers. A large cluster divides its nodes into *replica sets*. Only the first, set 0, votes in the
//! directory, and the nodes of the others are learners.

use super::Node;
use crate::peers::peer_set::PeerSet;
use model::{ClusterMap, SetId};
use openraft::ServerState;
use proto::v1;
use std::{collections::BTreeSet, time::Duration};

/// A node without contact to a quorum or a leader for this long is not part of a majority.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(5);

impl Node {
    /// The newest known membership, with each node's last verified address.
    pub(crate) fn peer_set(&self) -> PeerSet {
        let own = self.directory().peer_set();
        let received = self.received_peer_set.lock().clone();
        let mut peer_set = if received.is_newer_than(&own) { received } else { own };
        for (id, address) in &mut peer_set.nodes {
            *address = self.admission.address(*id, address);
        }
        peer_set
    }

    /// The addresses of all metadata nodes, as far as this node knows them.
    pub fn member_addresses(&self) -> BTreeSet<String> {
        let members = self.former_members.remaining().unwrap_or_else(|| self.peer_set());
        members.nodes.into_values().collect()
    }

    /// Adopts a peer's membership if it is newer and includes this node.
    pub(crate) fn adopt_peer_set(&self, peer_set: Option<v1::Circle>) {
        let peer_set = peer_set.map(PeerSet::from).unwrap_or_default();
        let mut received = self.received_peer_set.lock();
        if peer_set.nodes.contains_key(&self.id.0) && peer_set.is_newer_than(&received) {
            *received = peer_set;
        }
    }

    /// Whether this node is the only voter.
    pub(crate) fn is_sole_voter(&self) -> bool {
        self.peer_set().voters().into_iter().eq([self.id.0])
    }

    /// This node's generation (`Era` on the wire), as it is sent to chunk servers. Each restore of the cluster begins a
    /// new generation. A chunk server takes a generation for replaced once a newer one responds at the listed
    /// addresses. So the message lists only the nodes of set 0, and those in no set. The other sets cannot keep the old
    /// generation working without set 0, and cannot join the new one during its recovery.
    pub(crate) fn generation(&self, map: &ClusterMap) -> Result<v1::Era, model::Error> {
        let layout = self.registry.layout()?;
        Ok(v1::Era {
            number: self.registry.generation()?,
            nodes: map
                .nodes
                .iter()
                .filter(|node| layout.set_of(node.id).is_none_or(|set| set == SetId::FIRST))
                .map(|node| self.admission.address(node.id.0, &node.address))
                .collect(),
            patience_millis: self.config.takeover_after.as_millis() as u64,
            cluster: map.cluster.0.to_vec(),
        })
    }

    /// Whether this node is part of a majority of the directory's group.
    pub(crate) fn is_in_majority(&self) -> bool {
        let metrics = self.directory().metrics();
        let max_silence = QUORUM_TIMEOUT + self.directory().leader_delay();
        let hears_leader =
            || self.admission.is_admitted() && self.directory().leader_silence() < max_silence;
        match metrics.state {
            ServerState::Leader => {
                self.is_sole_voter() || self.directory().has_quorum_within(QUORUM_TIMEOUT)
            }
            ServerState::Follower => hears_leader(),
            // Only the first set votes in the directory.
            ServerState::Learner => self.set != SetId::FIRST && hears_leader(),
            _ => false,
        }
    }
}
