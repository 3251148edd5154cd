//! The checks of a node that takes itself for the only one, and so has nobody to admit it. Its data directory may be a
//! copy from before the cluster grew, or from before a restore.
//!
//! The evidence comes from the server's volumes. They remember the cluster's *generation*, a number that rises with
//! each restore, and the addresses of that generation's nodes.

use super::{
    AdmissionError,
    round::{self, AdmissionPeer, UNKNOWN_ID},
};
use crate::{
    Error,
    consensus::partition::{DEADLINE, Partition},
    node::Node,
};
use boxed::boxed;
use proto::v1;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// How long a start waits for the directory's log to be replayed, before it trusts the cluster map.
const REPLAY_TIMEOUT: Duration = DEADLINE.saturating_mul(3);
const REPLAY_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Node {
    /// Compares a single node with the `generation` that its server's volumes remember, and asks the nodes that these
    /// volumes or the settings name. Call this before the node serves. It waits for nothing if neither names a node.
    ///
    /// # Errors
    /// The node's directory is an older copy, or the cluster was restored.
    #[boxed]
    pub async fn check_is_single(&self, generation: v1::Era, volumes: usize) -> Result<(), Error> {
        let cluster = self.identity.lock().cluster;
        let Some(cluster) = cluster else { return Ok(()) };
        if !self.is_single() {
            return Ok(());
        }
        let mut others = BTreeSet::from_iter(self.configured_peers().cloned());
        if generation.cluster == cluster.0
            && let Ok(own_generation) = self.registry.generation()
        {
            if generation.number > own_generation {
                self.check_not_superseded(&generation, volumes)?;
            }
            // If the volumes remember only one address, it is this node's own, even if that has changed since.
            if generation.number == own_generation && generation.nodes.len() > 1 {
                self.check_has_had_peers(&generation.nodes).await?;
                others.extend(generation.nodes);
            }
        }
        others.remove(&self.config.address);
        let peers = others.into_iter().map(|address| AdmissionPeer { id: UNKNOWN_ID, address });
        let peers = Vec::from_iter(peers);
        let rejections = round::rejections(&Arc::downgrade(&self.inner), &peers).await;
        // Only a peer that has seen a newer state of this node counts. Other rejections prove nothing: the nodes from
        // before a restore do not list a restored node as a member.
        match rejections.into_iter().find(|it| matches!(it, AdmissionError::RolledBack(_))) {
            Some(rejection) => Err(self.admission_failure(rejection)),
            None => Ok(()),
        }
    }

    /// Fails if the server's own `volumes`, which remember a `newer` generation, are a majority of the cluster's
    /// volumes. `worker::generation` applies the same rule to the volumes of other servers.
    fn check_not_superseded(&self, newer: &v1::Era, volumes: usize) -> Result<(), Error> {
        let Ok(map) = self.registry.logged_map() else { return Ok(()) };
        let all_volumes = map.volumes.iter().filter(|volume| volume.exists()).count();
        if volumes <= all_volumes / 2 {
            return Ok(());
        }
        Err(Error::Superseded { path: self.config.data_dir.clone(), nodes: newer.nodes.join(", ") })
    }

    /// Fails if this node has never had a peer, although its volumes remember several nodes. Volumes learn of nodes
    /// only from this cluster's map, so the data directory is then older than the volumes, whether or not those nodes
    /// respond.
    async fn check_has_had_peers(&self, remembered: &[String]) -> Result<(), Error> {
        if self.identity.lock().has_peers {
            return Ok(());
        }
        // Another node may have been joining at the last stop. The map shows that node once the log is replayed.
        let deadline = Instant::now() + REPLAY_TIMEOUT;
        while self.directory().view_at_any_level().await.is_err() {
            if Instant::now() >= deadline {
                return Ok(());
            }
            sleep(REPLAY_POLL_INTERVAL).await;
        }
        if !self.registry.logged_map().is_ok_and(|map| map.nodes.len() == 1) {
            return Ok(());
        }
        let why = format!(
            "its node has never had peers, but this server's volumes know the metadata nodes {}: \
             the directory is a copy from before the cluster grew",
            remembered.join(", ")
        );
        Err(self.admission_failure(AdmissionError::RolledBack(why)))
    }

    /// Stops this node if it leads a group of one, while another node leads the same group in `term`. No node can be
    /// elected without the only voter, and a former leader has a lower term. So this node has forgotten its peers.
    pub(crate) fn note_other_leader(&self, replica: &Partition, leader: u64, term: u64) {
        let is_alone = self.is_single() && replica.peer_set().nodes.into_keys().eq([self.id.0]);
        if is_alone && replica.is_leader() && term >= replica.metrics().current_term {
            let why = format!(
                "its node has no peers, but node {leader} leads it in a cluster: the directory is a \
                 copy from before the cluster grew"
            );
            let _ = self.fatal.send(self.admission_failure(AdmissionError::RolledBack(why)));
        }
    }
}
