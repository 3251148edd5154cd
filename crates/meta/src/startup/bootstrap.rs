//! Cluster bootstrap.
//!
//! Every metadata node is given the addresses of all. Once each has reached all the others and none belongs
//! to a cluster, the node with the lowest id persists the member list and initializes every partition with
//! it. A node whose directory was wiped has a new id and finds peers that already belong to a cluster, so it
//! never bootstraps.

use crate::{Error, consensus::partition::Partition, node::Node};
use boxed::boxed;
use futures::future::try_join_all;
use model::{ClusterId, ClusterMap, NodeId, PartitionId, SetId};
use openraft::BasicNode;
use proto::v1;
use std::{collections::BTreeMap, time::Duration};

/// Delay between attempts to reach the peers.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Timeout for asking a peer who it is.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(2);

/// Delay between attempts to read or to change the cluster map.
const MAP_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A blocked node logs the reason once in this many attempts.
const ATTEMPTS_PER_LOG_LINE: u32 = 50;

impl Node {
    /// Bootstraps the cluster if it does not exist, and otherwise requests admission: the peers' check that this node's
    /// data directory was not rolled back. Returns once this node is a member of all its partitions, and they are
    /// converted.
    ///
    /// # Errors
    /// The data directory is an older copy, belongs to another cluster, or is new although the cluster exists without
    /// it. Or the cluster knows this node at another address, or is too old for a rolling upgrade.
    #[boxed]
    pub async fn bootstrap(&self) -> Result<(), Error> {
        if self.set != SetId::FIRST && self.is_bootstrapping() {
            return Err(Error::Join {
                path: self.config.data_dir.clone(),
                why: format!(
                    "a node of set {} cannot create a cluster: specify a member with --join",
                    self.set
                ),
            });
        }
        self.warn_of_unknown_peers();
        // Before the admission, so that a refused node has taken no part in the cluster.
        self.check_releases_of_peers().await?;
        // The other steps may wait for a leader's workers, and those for the conversion.
        self.start_converting();
        tokio::select! {
            biased;
            error = self.watch_releases_of_peers() => Err(error),
            result = self.become_member() => result,
        }
    }

    #[boxed]
    async fn become_member(&self) -> Result<(), Error> {
        if self.is_joining() {
            Box::pin(self.join()).await?;
        } else {
            self.request_admission().await?;
        }
        if !self.is_initialized().await? {
            let members = self.wait_for_peers().await?;
            if let Some(members) = members {
                self.initialize(members).await?;
            }
        }
        self.ensure_cluster_record().await?;
        self.check_peers().await
    }

    /// Whether this node is about to bootstrap a cluster, alone or with its peers.
    pub fn is_bootstrapping(&self) -> bool {
        let identity = self.identity.lock();
        identity.cluster.is_none() && !identity.joining
    }

    /// While set, requests that need a higher feature level than the cluster has get a retryable error, instead of one
    /// that asks the operator to upgrade.
    pub fn set_awaits_upgrade(&self, awaits: bool) {
        self.admission.awaits_upgrade.store(awaits, std::sync::atomic::Ordering::Relaxed);
    }

    /// While set, the log trades latency for fewer syncs. That suits a bootstrap, in which all partitions write the same
    /// few records.
    pub fn set_delays_commits(&self, delays: bool) {
        self.wal.set_delays_commits(delays);
    }

    /// While set, uploads whose policy lacks volumes get a retryable error.
    pub fn set_awaits_volumes(&self, awaits: bool) {
        self.admission.awaits_volumes.store(awaits, std::sync::atomic::Ordering::Relaxed);
    }

    /// Fails if a reachable peer belongs to another cluster. This node would otherwise serve that cluster's
    /// clients from the wrong data directory.
    async fn check_peers(&self) -> Result<(), Error> {
        let own_cluster = self.identity.lock().cluster;
        for address in self.config.peers.iter().filter(|a| **a != self.config.address) {
            let Ok(mut peer) = self.peers.get(address) else { continue };
            let mut request = tonic::Request::new(v1::IdentifyRequest {});
            request.set_timeout(IDENTIFY_TIMEOUT);
            let Ok(response) = peer.identify(request).await else { continue };
            let peer_cluster = ClusterId::try_from(&response.into_inner().cluster[..]).ok();
            if let (Some(own_cluster), Some(peer_cluster)) = (own_cluster, peer_cluster)
                && own_cluster != peer_cluster
            {
                return Err(Error::Identity {
                    path: self.config.data_dir.clone(),
                    why: format!(
                        "it belongs to cluster {own_cluster}, but its peer {address} belongs to \
                         cluster {peer_cluster}; check the data directory and the peers' addresses"
                    ),
                });
            }
        }
        Ok(())
    }

    /// Whether any local replica was ever part of a cluster.
    pub(crate) async fn was_part_of_cluster(&self) -> bool {
        if self.identity.lock().cluster.is_some() {
            return true;
        }
        for partition in self.partitions.values() {
            if partition.raft().is_initialized().await.unwrap_or(true) {
                return true;
            }
        }
        false
    }

    /// The replicas whose first log entry may come from a bootstrap. Once the cluster has grown, an empty replica of a
    /// data partition waits for a copy or for its discard. Initializing that replica would create a second group.
    fn replicas_to_bootstrap(&self) -> Vec<&Partition> {
        let has_grown = self.has_sets() || self.identity.lock().has_peers;
        let replicas = self.partitions.values();
        replicas.filter(|replica| !has_grown || replica.id() == PartitionId::DIRECTORY).collect()
    }

    /// Whether no local replica waits for a bootstrap.
    pub(crate) async fn is_initialized(&self) -> Result<bool, Error> {
        for partition in self.replicas_to_bootstrap() {
            let initialized = partition.raft().is_initialized().await;
            let failed = |e: openraft::errors::Fatal<_>| Error::Partition {
                partition: partition.id(),
                why: crate::error::stop_reason(&e),
            };
            if !initialized.map_err(failed)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Waits until all peers respond. Returns the members if this node is the one to bootstrap.
    async fn wait_for_peers(&self) -> Result<Option<Vec<(NodeId, String)>>, Error> {
        // A bootstrap that was interrupted continues with the members that it has persisted.
        if let Some(members) = self.identity.lock().founding.clone() {
            return Ok(Some(members));
        }
        let mut attempt = 0u32;
        loop {
            // Another node may have bootstrapped the cluster meanwhile, with this one as a member.
            if self.is_initialized().await? {
                return Ok(None);
            }
            match self.identify_all().await {
                Ok(members) => {
                    let has_lowest_id = members.first().is_some_and(|(id, _)| *id == self.id);
                    if has_lowest_id {
                        return Ok(Some(members));
                    }
                }
                Err(why) if attempt.is_multiple_of(ATTEMPTS_PER_LOG_LINE) => {
                    tracing::info!(%why, "waiting for the other metadata nodes");
                }
                Err(_) => {}
            }
            attempt += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Every node's id and address, lowest id first.
    async fn identify_all(&self) -> Result<Vec<(NodeId, String)>, String> {
        let mut members = BTreeMap::new();
        for address in &self.config.peers {
            if *address == self.config.address {
                members.insert(self.id, address.clone());
                continue;
            }
            let mut peer = self.peers.get(address).map_err(|e| e.message)?;
            let mut request = tonic::Request::new(v1::IdentifyRequest {});
            request.set_timeout(IDENTIFY_TIMEOUT);
            let response = peer.identify(request).await;
            let failed = |s: tonic::Status| format!("{address}: {}", s.message());
            let response = response.map_err(failed)?.into_inner();
            if response.initialized {
                return Err(format!(
                    "{address} already belongs to a cluster, which has not contacted this \
                     node yet"
                ));
            }
            // This node accepts a peer's Raft messages only after that peer has announced its start.
            if !self.admission.peer_records().iter().any(|(id, _)| *id == response.id) {
                return Err(format!("{address} has not announced itself yet"));
            }
            members.insert(NodeId(response.id), address.clone());
        }
        if members.len() != self.config.peers.len() {
            return Err("two of the peers' addresses lead to the same node".to_owned());
        }
        Ok(members.into_iter().collect())
    }

    async fn initialize(&self, members: Vec<(NodeId, String)>) -> Result<(), Error> {
        self.update_identity(|identity| identity.founding = Some(members.clone()))?;
        let nodes: BTreeMap<u64, BasicNode> =
            members.iter().map(|(id, address)| (id.0, BasicNode::new(address))).collect();
        // Concurrently, so that the partitions share the syncs of the log.
        let partitions: Vec<_> = self
            .replicas_to_bootstrap()
            .into_iter()
            .map(|partition| initialize_partition(partition, &nodes))
            .collect();
        try_join_all(partitions).await?;
        if members.len() > 1 {
            tracing::info!(members = members.len(), "bootstrapped the cluster's partitions");
        }
        if members.len().is_multiple_of(2) || members.len() > model::MAX_VOTERS {
            tracing::warn!(
                "use 1, 3 or 5 metadata nodes: an even number adds no fault tolerance (4 nodes \
                 survive one failure, as 3 do)"
            );
        }
        Ok(())
    }

    /// Runs at every start: waits for the cluster's first record, adopts the cluster ID, waits for the conversion, and
    /// updates this node's address. In a new cluster, the leader of partition 0 writes the record, once it has set the
    /// feature level.
    async fn ensure_cluster_record(&self) -> Result<(), Error> {
        loop {
            if let Ok(map) = self.registry.logged_map() {
                self.adopt_cluster_id(map.cluster)?;
                self.wait_for_conversion().await;
                return self.update_address(&map).await;
            }
            if self.directory().is_leader() && self.directory().is_converted() {
                let command = self.init_cluster_command();
                if let Err(error) = self.directory().propose(self.now(), None, command).await {
                    tracing::warn!(
                        error = %model::Error::from(error),
                        "cannot write the cluster's first record yet; retrying"
                    );
                }
            }
            tokio::time::sleep(MAP_POLL_INTERVAL).await;
        }
    }

    /// Updates the address of a sole node in the cluster map, which clients use; it may change on restart.
    /// With several nodes, the leader of partition 0 does this.
    async fn update_address(&self, map: &ClusterMap) -> Result<(), Error> {
        let address = &self.config.address;
        let known = map.node(self.id).map(|node| node.address.as_str());
        if known == Some(address.as_str()) || map.nodes.len() > 1 {
            return Ok(());
        }
        loop {
            if self.directory().is_leader() {
                let command = state::Command::UpdateNode { id: self.id, address: address.clone() };
                match self.directory().propose(self.now(), None, command).await {
                    Ok(_) => return Ok(()),
                    Err(error) => {
                        tracing::warn!(error = %model::Error::from(error), "cannot update this node's address yet; retrying")
                    }
                }
            }
            tokio::time::sleep(MAP_POLL_INTERVAL).await;
        }
    }

    fn init_cluster_command(&self) -> state::Command {
        let membership = self.directory().metrics().membership_config;
        let nodes = membership
            .nodes()
            .map(|(id, node)| model::Node { id: NodeId(*id), address: node.addr.clone() })
            .collect();
        state::Command::InitCluster(state::InitCluster {
            cluster: ClusterId(self.seams.random_bytes()),
            nodes,
            partitions: self.config.partitions,
            policies: self.config.all_policies(),
            default_policy: self.config.default_policy.clone(),
        })
    }

    /// Persists this node's cluster id, and rejects a different one.
    fn adopt_cluster_id(&self, cluster: ClusterId) -> Result<(), Error> {
        let known = self.identity.lock().cluster;
        match known {
            Some(known) if known == cluster => Ok(()),
            Some(known) => Err(Error::Identity {
                path: self.config.data_dir.clone(),
                why: format!(
                    "it belongs to cluster {known}, but its peers belong to cluster \
                     {cluster}; check the peers' addresses"
                ),
            }),
            None => self.update_identity(|identity| identity.cluster = Some(cluster)),
        }
    }
}

async fn initialize_partition(
    partition: &Partition,
    nodes: &BTreeMap<u64, BasicNode>,
) -> Result<(), Error> {
    let failed = |why: String| Error::Partition { partition: partition.id(), why };
    let raft = partition.raft();
    if !raft.is_initialized().await.map_err(|e| failed(e.to_string()))? {
        raft.initialize(nodes.clone()).await.map_err(|e| failed(e.to_string()))?;
    }
    Ok(())
}
