//! The end of plaintext and of the former key of the daemons, at the feature level `TLS_ONLY`.
//!
//! Only a node whose directory comes from an older release, or that has joined such nodes, admits older callers. A
//! new or restored node does not, whatever its feature level, so a restore does not revive a recorded key.

use super::{Node, NodeState, reports::links::PROBE_TIMEOUT};
use futures::future::join_all;
use model::{Administrative, ClusterMap, Error, ErrorKind, Subject, level};
use std::{
    collections::BTreeSet,
    sync::{Arc, Weak, atomic::Ordering},
    time::Duration,
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use transport::{ProbeResponse, ProbeSize, load};

/// Every daemon calls the directory's leader within this time: an idle gateway asks for the map every five seconds.
const CALL_INTERVAL: Duration = Duration::from_secs(7);

/// A gateway probes the only server of a store every second.
const SOLE_SERVER_CALL_INTERVAL: Duration = Duration::from_secs(2);

/// How long an upgrade waits for the servers to learn of it.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(5);

const SPREAD_POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Node {
    /// Applies what `node.json` records, and refuses older callers once the directory is upgraded.
    pub(super) fn start_deciding_on_older_callers(&self) {
        let identity = self.identity.lock().clone();
        // A node that joins learns the decision from the cluster.
        if !identity.requires_tls || !identity.joining {
            self.config.older_callers.follow(identity.requires_tls);
        }
        if !identity.requires_tls || identity.joining {
            let applied = self.directory().watch_applied();
            tokio::spawn(refuse_after_upgrade(Arc::downgrade(&self.inner), applied));
        }
    }

    /// Follows the cluster's decision, and records it for the next start.
    pub(crate) fn follow_tls_requirement(&self, requires_tls: bool) -> Result<(), crate::Error> {
        self.config.older_callers.follow(requires_tls);
        let requires_tls = !self.config.older_callers.are_admitted();
        if self.identity.lock().requires_tls == requires_tls {
            return Ok(());
        }
        self.update_identity(|identity| identity.requires_tls = requires_tls)
    }

    /// Checks that the upgrade would lock out no daemon. Takes seconds, because a gateway is known only by its calls.
    #[boxed::boxed]
    pub(crate) async fn check_daemons_for_upgrade(&self) -> Result<(), Error> {
        let map = self.registry.logged_map()?;
        sleep(call_interval(&map)).await;
        self.check_no_older_daemon_calls()?;
        // A single server upgrades before its volumes register, so the map may have them at an earlier address.
        if self.admission.awaits_upgrade.load(Ordering::Relaxed) {
            return Ok(());
        }
        // The operator's command asks the metadata nodes itself, and can leave out a lost one.
        let mut chunk_servers = servers(&map);
        chunk_servers.retain(|address| map.nodes.iter().all(|node| node.address != *address));
        let probes = Vec::from_iter(chunk_servers.iter().map(|address| self.probe(address)));
        let responses = join_all(probes).await;
        match chunk_servers.iter().zip(responses).find(|(_, response)| response.is_none()) {
            None => Ok(()),
            Some((address, _)) => Err(conflict(format!(
                "the chunk server at {address} does not respond, and may have an older release: \
                 start it with this release. If it is permanently lost, run `cairn host rebuild HOST`"
            ))),
        }
    }

    /// Fails if a daemon of an older release has just called this node.
    pub(crate) fn check_no_older_daemon_calls(&self) -> Result<(), Error> {
        let map = self.registry.logged_map()?;
        match self.config.older_callers.daemon_within(call_interval(&map)) {
            None => Ok(()),
            Some(address) => Err(conflict(format!(
                "a chunk server or gateway at {address} runs an older release, which the upgrade \
                 would lock out: install this release there and restart it"
            ))),
        }
    }

    /// Waits until every server that responds has learned of the upgrade.
    #[boxed::boxed]
    pub(crate) async fn wait_until_servers_require_tls(&self) -> Result<(), Error> {
        let map = self.registry.logged_map()?;
        let wait = |address: String| async move {
            let learned = async {
                while self.probe(&address).await.is_some_and(|response| !response.requires_tls) {
                    sleep(SPREAD_POLL_INTERVAL).await;
                }
            };
            if timeout(SPREAD_TIMEOUT, learned).await.is_err() {
                tracing::warn!(address, "a server still accepts connections without TLS");
            }
        };
        let waits = Vec::from_iter(servers(&map).into_iter().map(wait));
        join_all(waits).await;
        Ok(())
    }

    async fn probe(&self, address: &str) -> Option<ProbeResponse> {
        let probe = self.peers.probes.probe(address, ProbeSize::Small);
        load::timeout(PROBE_TIMEOUT, probe).await.flatten()
    }
}

async fn refuse_after_upgrade(node: Weak<NodeState>, mut applied: watch::Receiver<u64>) {
    loop {
        {
            let Some(inner) = node.upgrade() else { return };
            let node = Node { inner };
            if node.directory().feature_level() >= level::TLS_ONLY {
                // Without the record, the next start reaches the same point by the log.
                if let Err(error) = node.follow_tls_requirement(true) {
                    tracing::warn!(%error, "cannot record that the cluster requires TLS");
                }
                return;
            }
        }
        if applied.changed().await.is_err() {
            return;
        }
    }
}

/// The addresses of the metadata nodes, and of the chunk servers with a volume in use.
fn servers(map: &ClusterMap) -> BTreeSet<String> {
    let volumes = map.volumes.iter().filter(|volume| {
        volume.exists() && !volume.is_placeholder() && volume.administrative != Administrative::Out
    });
    let nodes = map.nodes.iter().map(|node| node.address.clone());
    volumes.map(|volume| volume.address.clone()).chain(nodes).collect()
}

fn call_interval(map: &ClusterMap) -> Duration {
    let addresses = BTreeSet::from_iter(map.volumes.iter().map(|volume| &volume.address));
    let is_sole_server = map.nodes.len() == 1 && addresses.len() <= 1;
    if is_sole_server { SOLE_SERVER_CALL_INTERVAL } else { CALL_INTERVAL }
}

fn conflict(message: String) -> Error {
    Error::new(ErrorKind::Conflict, Subject::Node, message)
}
