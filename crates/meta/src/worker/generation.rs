//! Asks the servers of unresponsive volumes which generation of the cluster they belong to.
//!
//! A restored node offers the servers its generation, so their settings need no change. A node of an older generation
//! learns from the responses that it is superseded. It stops only if a majority of its volumes say so: one server that
//! was cut off and switched over must not stop a working cluster.

use crate::{
    Error,
    node::{Node, worker_state::OtherGeneration},
};
use futures::future::join_all;
use model::{ClusterMap, VolumeId};

use proto::v1;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(super) async fn run(node: Node) {
    loop {
        if let Ok(map) = node.registry.logged_map()
            && let Ok(generation) = node.generation(&map)
        {
            poll_silent_volumes(&node, &map, generation).await;
        }
        node.pause(POLL_INTERVAL).await;
    }
}

async fn poll_silent_volumes(node: &Node, map: &ClusterMap, generation: v1::Era) {
    let volumes_in_map = map.volumes.iter().filter(|volume| volume.exists());
    let mut moved = BTreeMap::new();
    if node.directory().recovery().is_some() {
        moved = node.workers.known_servers.addresses_of_volumes();
    }
    let mut silent = BTreeMap::<&str, Vec<VolumeId>>::new();
    for volume in volumes_in_map.clone().filter(|volume| !node.registry.has_heartbeat(volume.id)) {
        let address = moved.get(&volume.identity).unwrap_or(&volume.address);
        silent.entry(address).or_default().push(volume.id);
    }
    let half = volumes_in_map.count() / 2;
    if generation.number == 0 && silent.values().map(Vec::len).sum::<usize>() <= half {
        return;
    }
    let responses =
        join_all(silent.keys().map(|address| offer_generation(node, address, generation.clone())))
            .await;
    let (mut older, mut newer) = (OtherGeneration::default(), OtherGeneration::default());
    for (volumes, server_generation) in silent.into_values().zip(responses) {
        let Some(server_generation) = server_generation.filter(|other| {
            other.cluster == generation.cluster && other.number != generation.number
        }) else {
            continue;
        };
        let group =
            if server_generation.number < generation.number { &mut older } else { &mut newer };
        group.volumes.extend(volumes);
        group.nodes.extend(server_generation.nodes);
    }
    *node.workers.older_generation.lock() = older;
    if newer.volumes.len() > half {
        let (path, nodes) = (node.config.data_dir.clone(), Vec::from_iter(newer.nodes).join(", "));
        let _ = node.fatal.send(Error::Superseded { path, nodes });
    }
}

async fn offer_generation(node: &Node, address: &str, generation: v1::Era) -> Option<v1::Era> {
    let mut server = node.peers.volumes(address).ok()?;
    Some(timeout(POLL_INTERVAL, server.follow(generation)).await.ok()?.ok()?.into_inner())
}
