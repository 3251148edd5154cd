//! Asks silent volumes whom they obey.
//!
//! A restored node offers its era to them, so nobody edits the settings of chunk servers. A node of an earlier
//! era learns from them that it is out of date. It believes only the majority of its own volumes: one server
//! that was cut off and went over must not end a living cluster.

use crate::{Error, node::Node};
use futures::future::join_all;
use model::{ClusterMap, VolumeId};
use openraft::ServerState;
use proto::v1;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::{sleep, timeout};

const ASK_EVERY: Duration = Duration::from_secs(2);

/// A node that has not heard a quorum or a leader for so long is not part of a majority.
const QUORUM_SILENCE: Duration = Duration::from_secs(5);

/// The volumes that obey an earlier era, and that era's nodes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Disobeying {
    pub(crate) volumes: BTreeSet<VolumeId>,
    pub(crate) nodes: BTreeSet<String>,
}

pub(super) async fn run(node: Node) {
    loop {
        if let Ok(map) = node.0.registry.logged()
            && let Ok(era) = node.era(&map)
        {
            ask_silent(&node, &map, era).await;
        }
        sleep(ASK_EVERY).await;
    }
}

async fn ask_silent(node: &Node, map: &ClusterMap, era: v1::Era) {
    let all = map.volumes.iter().filter(|it| it.exists());
    let mut silent = BTreeMap::<&str, Vec<VolumeId>>::new();
    for volume in all.clone().filter(|it| !node.0.registry.hears(it.id)) {
        silent.entry(&volume.address).or_default().push(volume.id);
    }
    let half = all.count() / 2;
    if era.number == 0 && silent.values().map(Vec::len).sum::<usize>() <= half {
        return;
    }
    let answers = join_all(silent.keys().map(|address| offer(node, address, era.clone()))).await;
    let (mut earlier, mut later) = (Disobeying::default(), Disobeying::default());
    for (volumes, theirs) in silent.into_values().zip(answers) {
        let Some(theirs) = theirs.filter(|it| it.cluster == era.cluster && it.number != era.number)
        else {
            continue;
        };
        let side = if theirs.number < era.number { &mut earlier } else { &mut later };
        side.volumes.extend(volumes);
        side.nodes.extend(theirs.nodes);
    }
    *node.0.board.disobeying.lock() = earlier;
    if later.volumes.len() > half {
        let (path, nodes) =
            (node.0.config.data_dir.clone(), Vec::from_iter(later.nodes).join(", "));
        let _ = node.0.fatal.send(Error::Superseded { path, nodes });
    }
}

async fn offer(node: &Node, address: &str, era: v1::Era) -> Option<v1::Era> {
    let mut server = node.0.peers.volumes(address).ok()?;
    Some(timeout(ASK_EVERY, server.follow(era)).await.ok()?.ok()?.into_inner())
}

impl Node {
    /// This node's era, as chunk servers are told it.
    pub(crate) fn era(&self, map: &ClusterMap) -> Result<v1::Era, model::Error> {
        Ok(v1::Era {
            number: self.0.registry.era()?,
            nodes: map
                .nodes
                .iter()
                .map(|it| self.0.standing.address(it.id.0, &it.address))
                .collect(),
            patience_millis: self.0.config.takeover_after.as_millis() as u64,
            cluster: map.cluster.0.to_vec(),
        })
    }

    /// Whether this node is part of a majority of the directory's group.
    pub(crate) fn is_in_majority(&self) -> bool {
        let metrics = self.directory().metrics();
        let is_heard = |millis: u64| Duration::from_millis(millis) < QUORUM_SILENCE;
        match metrics.state {
            ServerState::Leader => {
                self.is_alone() || metrics.millis_since_quorum_ack.is_some_and(is_heard)
            }
            ServerState::Follower => {
                self.0.standing.admitted() && self.directory().silence() < QUORUM_SILENCE
            }
            _ => false,
        }
    }
}
