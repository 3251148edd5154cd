//! Keeps a conversion away from the nodes of older releases, which would halt at its commands, or serve meanwhile.

use crate::{Error, node::Node};
use boxed::boxed;
use futures::future::join_all;
use model::{PartitionId, level};
use proto::v1;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{sleep, timeout};

const STATUS_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a node below the floor asks its peers again.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What a peer's status shows of its release.
struct PeerRelease {
    id: u64,
    address: String,
    version: String,
    is_older: bool,
    /// Whether its replica of the directory has reached the floor.
    is_converted: bool,
}

impl PeerRelease {
    fn new(address: String, status: v1::NodeStatus) -> Self {
        let directory = status.replicas.iter().find(|it| it.partition == PartitionId::DIRECTORY.0);
        Self {
            id: status.id,
            address,
            is_older: status.highest_level < level::HIGHEST,
            is_converted: directory.is_some_and(|replica| replica.level >= level::FLOOR),
            version: status.version,
        }
    }
}

impl Node {
    /// Fails if this node would have to take part in a cluster below the floor, beside a node of an older release.
    #[boxed]
    pub(in crate::startup) async fn check_releases_of_peers(&self) -> Result<(), Error> {
        if self.directory().is_converted() || self.is_bootstrapping() {
            return Ok(());
        }
        let peers = self.releases_of_peers().await;
        match obstacle(&peers) {
            Some(peer) if !self.directory().is_converted() => {
                Err(Error::BelowFloor { peer: peer.address.clone(), version: peer.version.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Repeats [`Self::check_releases_of_peers`] until it fails, for the peers that start later.
    pub(in crate::startup) async fn watch_releases_of_peers(&self) -> Error {
        loop {
            sleep(CHECK_INTERVAL).await;
            if let Err(error) = self.check_releases_of_peers().await {
                return error;
            }
        }
    }

    /// Fails unless a majority of the directory's voters runs this release, and no node that responds an older one.
    pub(super) async fn check_majority_runs_this_release(&self) -> Result<(), model::Error> {
        let peers = self.releases_of_peers().await;
        if let Some(older) = peers.iter().find(|peer| peer.is_older) {
            let why = format!("the metadata node at {} runs an older release", older.address);
            return Err(model::Error::unavailable(why));
        }
        let has_responded = |id: &u64| *id == self.id.0 || peers.iter().any(|peer| peer.id == *id);
        if !self.peer_set().has_majority(has_responded) {
            return Err(model::Error::unavailable("too few metadata nodes report their release"));
        }
        Ok(())
    }

    /// Asks the other members, or the configured addresses if this node knows none. Omits the nodes that are silent.
    async fn releases_of_peers(&self) -> Vec<PeerRelease> {
        let mut addresses = BTreeSet::from_iter(self.peer_set().nodes.into_values());
        if addresses.is_empty() {
            addresses.extend(self.configured_peers().cloned());
        }
        addresses.remove(&self.config.address);
        let mut calls = Vec::new();
        for address in addresses {
            calls.push(self.release_at(address));
        }
        join_all(calls).await.into_iter().flatten().collect()
    }

    async fn release_at(&self, address: String) -> Option<PeerRelease> {
        let mut peer = self.peers.directory(&address).ok()?;
        let call = peer.get_status(v1::GetStatusRequest::default());
        let status = timeout(STATUS_TIMEOUT, call).await.ok()?.ok()?.into_inner();
        Some(PeerRelease::new(address, status))
    }
}

/// A peer of an older release, unless the cluster has reached the floor. The node that asks is then only behind.
fn obstacle(peers: &[PeerRelease]) -> Option<&PeerRelease> {
    if peers.iter().any(|peer| peer.is_converted) {
        return None;
    }
    peers.iter().find(|peer| peer.is_older)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::level::{FLOOR, HIGHEST};

    /// Each peer is its highest level, and the level of its directory.
    fn has_obstacle(peers: &[(u32, u32)]) -> bool {
        let release = |&(highest_level, level): &(u32, u32)| {
            let directory = v1::node_status::Replica { level, ..Default::default() };
            let data =
                v1::node_status::Replica { partition: 1, level: FLOOR, ..Default::default() };
            let replicas = vec![data, directory];
            let status = v1::NodeStatus { highest_level, replicas, ..Default::default() };
            PeerRelease::new(String::new(), status)
        };
        obstacle(&Vec::from_iter(peers.iter().map(release))).is_some()
    }

    #[test]
    fn an_older_peer_is_an_obstacle_only_while_no_directory_is_at_the_floor() {
        let below = FLOOR - 1;
        assert!(!has_obstacle(&[]));
        assert!(!has_obstacle(&[(HIGHEST, below)]));
        assert!(has_obstacle(&[(HIGHEST, below), (below, below)]));
        assert!(has_obstacle(&[(FLOOR, below)]), "the previous release was never upgraded");
        assert!(!has_obstacle(&[(FLOOR, below), (FLOOR, FLOOR)]));
        assert!(!has_obstacle(&[(below, below), (HIGHEST, FLOOR)]));
    }
}
