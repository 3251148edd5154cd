//! The checks of a node that takes itself for the only one, and so has nobody to admit it. Its directory may be a copy
//! from before the cluster grew, or from before a restore.

use super::{AdmissionError, round};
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
        let Some(cluster) = cluster.filter(|_| self.is_single()) else { return Ok(()) };
        let mut others = BTreeSet::from_iter(self.configured_peers().cloned());
        if generation.cluster == cluster.0
            && let Ok(own_generation) = self.registry.generation()
        {
            if generation.number > own_generation {
                self.check_not_superseded(&generation, volumes)?;
            }
            // A single address is this node's own, before a change.
            if generation.number == own_generation && generation.nodes.len() > 1 {
                self.check_has_had_peers(&generation.nodes).await?;
                others.extend(generation.nodes);
            }
        }
        others.remove(&self.config.address);
        let peers = Vec::from_iter(others.into_iter().map(|address| (0, address)));
        let rejections = round::rejections(&Arc::downgrade(&self.inner), &peers).await;
        // The nodes from before a restore do not list the restored one, so only a record of this node counts.
        match rejections.into_iter().find(|it| matches!(it, AdmissionError::RolledBack(_))) {
            Some(rejection) => Err(self.admission_failure(rejection)),
            None => Ok(()),
        }
    }

    /// The rule of `worker::generation`, for the volumes that need not be asked.
    fn check_not_superseded(&self, newer: &v1::Era, volumes: usize) -> Result<(), Error> {
        let Ok(map) = self.registry.logged_map() else { return Ok(()) };
        if volumes <= map.volumes.iter().filter(|volume| volume.exists()).count() / 2 {
            return Ok(());
        }
        Err(Error::Superseded { path: self.config.data_dir.clone(), nodes: newer.nodes.join(", ") })
    }

    /// Volumes learn of nodes only from this cluster's map. So a directory that has never seen a second node is older
    /// than they are, whether or not those nodes respond.
    async fn check_has_had_peers(&self, remembered: &[String]) -> Result<(), Error> {
        if self.identity.lock().has_peers {
            return Ok(());
        }
        // A node may have been joining at the last stop.
        let deadline = Instant::now() + REPLAY_TIMEOUT;
        while self.directory().linearizable_view().await.is_err() {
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
