//! How a new node becomes a learner of a cluster that exists. The leaders do the rest (`worker::members`).

use crate::{
    Error,
    admission::{PAUSE, TELL_EVERY},
    node::Node,
};
use model::ErrorKind;
use proto::v1;
use tokio::time::{Instant, sleep};

impl Node {
    /// Whether this node was told to join, and is not part of every group yet. It never founds a cluster.
    pub(crate) fn is_joining(&self) -> bool {
        self.0.identity.lock().joining
    }

    /// Records whether this node has peers. Releases below the level of members do not know the field.
    pub(crate) fn note_peers(&self) {
        let has_peers = self.directory().circle().nodes.len() > 1
            && self.directory().level() >= state::MEMBERS_LEVEL;
        // A node that was founded with others is never a single server.
        if has_peers
            && !self.is_joining()
            && self.0.config.peers.len() <= 1
            && !self.0.identity.lock().has_peers
            && let Err(error) = self.record(|identity| identity.has_peers = true)
        {
            tracing::warn!(%error, "this node cannot record that it has peers");
        }
    }

    /// Joins, and returns once this node has the log of every group up to its own entry.
    pub(crate) async fn join(&self) -> Result<(), Error> {
        // There may be no leader to ask without this node's vote.
        if !self.circle().voters().contains(&self.0.id.0) {
            self.apply_to_join().await?;
        }
        self.ask_to_take_part().await?;
        let is_in = |it: &crate::partition::Partition| {
            it.settled_circle().is_some_and(|circle| circle.nodes.contains_key(&self.0.id.0))
        };
        loop {
            let map = self.0.registry.logged().ok();
            if let Some(map) = map.filter(|_| self.0.partitions.values().all(is_in)) {
                tracing::info!(cluster = %map.cluster, "this node has joined: see `cairn member list`");
                return self.record(|identity| {
                    (identity.cluster, identity.joining, identity.has_peers) =
                        (Some(map.cluster), false, true)
                });
            }
            sleep(PAUSE).await;
        }
    }

    /// Asks the directory's leader until it agrees or refuses.
    async fn apply_to_join(&self) -> Result<(), Error> {
        let refused = |why| Error::Join { path: self.0.config.data_dir.clone(), why };
        let known = self.circle().nodes.into_values().filter(|it| *it != self.0.config.address);
        let addresses: Vec<String> = self.given_peers().cloned().chain(known).collect();
        let (mut leader, mut told) = (None, None::<Instant>);
        for address in addresses.iter().cycle() {
            let address = leader.take().unwrap_or_else(|| address.clone());
            let request = v1::JoinRequest {
                id: self.0.id.0,
                address: self.0.config.address.clone(),
                clock: self.now(),
                level: state::FEATURE_LEVEL,
                partitions: self.0.config.partitions,
            };
            let mut peer =
                self.0.peers.membership(&address).map_err(|error| refused(error.message))?;
            let Err(status) = peer.join(request).await else { return Ok(()) };
            let error = proto::from_status(&status);
            if matches!(
                error.kind,
                ErrorKind::Invalid | ErrorKind::Unauthenticated | ErrorKind::Denied
            ) {
                return Err(refused(format!("{address} says: {error}")));
            }
            leader = proto::leader_of(&status).map(str::to_owned);
            if leader.is_none() && told.is_none_or(|at| at.elapsed() >= TELL_EVERY) {
                told = Some(Instant::now());
                tracing::warn!(address, %error, "waiting to join the cluster");
            }
            sleep(PAUSE).await;
        }
        Err(refused("it knows no other metadata node: name one with --join".to_owned()))
    }
}
