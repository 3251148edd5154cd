//! Joins a new node to an existing cluster as a learner. The leaders do the rest (`worker::members`).
//!
//! A *replica set* is a group of metadata nodes that hold the same data partitions, and a *move* takes a partition from
//! its *home* set to another. Every node holds the directory.

use super::admission::{ANNOUNCE_INTERVAL, RETRY_DELAY};
use crate::{Error, consensus::partition::Partition, node::Node, peers::clock_skew::MAX_JOIN_SKEW};
use diagnosis::outage::RestoreAdvice;
use model::{ErrorCause, ErrorKind, Holder, PartitionId, Subject, level};
use proto::v1;
use tokio::time::{Instant, sleep};

impl Node {
    /// Whether this node is configured to join, and is not yet in every group. Such a node never bootstraps.
    pub(crate) fn is_joining(&self) -> bool {
        self.identity.lock().joining
    }

    /// Records in `node.json` that this node has peers, so that it is never again treated as a single server, whose
    /// metadata may be rolled back to a copy.
    pub(crate) fn note_peers(&self) {
        let has_peers = self.directory().peer_set().nodes.len() > 1;
        // The field is not needed on a node that was bootstrapped with others, which is never taken for a single
        // server.
        let was_bootstrapped_with_others = self.config.peers.len() > 1;
        if !has_peers || self.is_joining() || was_bootstrapped_with_others {
            return;
        }
        let is_recorded = self.identity.lock().has_peers;
        if !is_recorded
            && let Err(error) = self.update_identity(|identity| identity.has_peers = true)
        {
            tracing::warn!(%error, "cannot record in the data directory that this node has peers");
        }
    }

    /// Joins the cluster, and returns once the groups of this node have applied the log entry that adds it.
    pub(crate) async fn join(&self) -> Result<(), Error> {
        // A node that is already a voter sends no join request: without its vote there may be no leader to ask.
        if !self.peer_set().voters().contains(&self.id.0) {
            self.request_join().await?;
        }
        self.request_admission().await?;
        loop {
            if let Ok(map) = self.registry.logged_map()
                && self.has_joined_groups()
            {
                tracing::info!(cluster = %map.cluster, "this node has joined: see `cairn member list`");
                return self.update_identity(|identity| {
                    identity.cluster = Some(map.cluster);
                    identity.joining = false;
                    identity.has_peers = true;
                });
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Whether the Raft groups of this node's replicas have all added it. Ignores the replicas that a move is filling
    /// or will discard: their groups may never add this node.
    fn has_joined_groups(&self) -> bool {
        let Ok(layout) = self.registry.layout() else { return false };
        let is_awaited = |partition: &&Partition| {
            let assignment = layout.assignment(partition.id());
            let holder = Holder { set: self.set, incarnation: partition.incarnation() };
            let is_at_home = assignment.home == holder && assignment.voting() == holder;
            partition.id() == PartitionId::DIRECTORY || is_at_home
        };
        let has_joined = |partition: &Partition| {
            partition
                .settled_peer_set()
                .is_some_and(|peer_set| peer_set.nodes.contains_key(&self.id.0))
        };
        self.partitions.values().filter(is_awaited).all(has_joined)
    }

    /// Sends join requests to the directory's leader until it accepts or rejects one.
    async fn request_join(&self) -> Result<(), Error> {
        let rejected = |why| Error::Join { path: self.config.data_dir.clone(), why };
        let known =
            self.peer_set().nodes.into_values().filter(|member| *member != self.config.address);
        let addresses: Vec<String> = self.configured_peers().cloned().chain(known).collect();
        // The leader that the last response has named, which is asked next.
        let mut leader = None;
        let mut last_logged: Option<Instant> = None;
        for address in addresses.iter().cycle() {
            let address = leader.take().unwrap_or_else(|| address.clone());
            let sent_at = Instant::now();
            let request = v1::JoinRequest {
                id: self.id.0,
                address: self.config.address.clone(),
                clock: self.now(),
                level: level::HIGHEST,
                partitions: self.config.partitions,
                set: self.set.0,
            };
            let mut peer =
                self.peers.membership(&address).map_err(|error| rejected(error.message))?;
            let response = match self.learn_tls_requirement(&address).await? {
                Err(status) => Err(status),
                Ok(()) => peer.join(request).await,
            };
            let Err(status) = response else { return Ok(()) };
            let error = explain_join_failure(&status, sent_at);
            let is_final = matches!(
                error.kind,
                ErrorKind::Invalid | ErrorKind::Unauthenticated | ErrorKind::Denied
            );
            // An address from the last response may have gone to another cluster.
            let has_other_secret =
                error.is(ErrorCause::OtherPublicKey) && self.config.join.contains(&address);
            if is_final || has_other_secret {
                return Err(rejected(format!("{address} reports: {error}")));
            }
            leader = proto::leader_of(&status).map(str::to_owned);
            if leader.is_none() && last_logged.is_none_or(|at| at.elapsed() >= ANNOUNCE_INTERVAL) {
                // A Cairn server adds its feature level to each error, so an error without one is the network's.
                let has_responded = proto::level_of(&status).is_some();
                let lacks_leader = !has_responded || error.subject == Subject::Partition;
                // The servers of a cluster seldom start at the same moment, so the first line has no advice.
                let advice = if lacks_leader && last_logged.is_some() {
                    format!(
                        ". If it has lost most of its metadata nodes, {}",
                        RestoreAdvice::default().text()
                    )
                } else {
                    String::new()
                };
                last_logged = Some(Instant::now());
                tracing::warn!(address, %error, "waiting to join the cluster{advice}");
            }
            sleep(RETRY_DELAY).await;
        }
        Err(rejected("no other metadata node is known: specify one with --join".to_owned()))
    }

    /// Asks a node whether its cluster still admits older callers. A leader of release 0.5 calls back before it
    /// accepts a join. The inner error is that of the call.
    ///
    /// No node joins without the answer, which it records. So a node that has a replica never guesses, and only such a
    /// node is believed: a new one refuses older callers, whatever the cluster does.
    async fn learn_tls_requirement(
        &self,
        address: &str,
    ) -> Result<Result<(), tonic::Status>, Error> {
        let response = match self.peers.get(address) {
            Ok(mut peer) => peer.identify(v1::IdentifyRequest {}).await,
            Err(error) => Err(proto::to_status(&error)),
        };
        match response.map(tonic::Response::into_inner) {
            Ok(peer) if peer.initialized => self.follow_tls_requirement(peer.requires_tls).map(Ok),
            Ok(_) => {
                let error = model::Error::unavailable("that node is not in a cluster yet");
                Ok(Err(proto::to_status(&error)))
            }
            Err(status) => Ok(Err(status)),
        }
    }
}

/// The error of a failed join request, reworded where the receiver's own would mislead.
fn explain_join_failure(status: &tonic::Status, sent_at: Instant) -> model::Error {
    let mut error = proto::from_status(status);
    // The leader cannot distinguish the request's delay from a clock that is behind.
    if error.is(ErrorCause::JoinClockSkew) && sent_at.elapsed() > MAX_JOIN_SKEW {
        error.message = format!(
            "the request took {:.1} s, too long to compare the clocks; trying again",
            sent_at.elapsed().as_secs_f64()
        );
    }
    error
}
