//! Asks the servers of unresponsive volumes which generation of the cluster they belong to.
//!
//! Each restore from a backup begins a new generation. A restored node offers its generation to the chunk servers, so
//! their settings need no change. A node of an older generation learns from the responses that it is superseded. That
//! node stops only if a majority of its volumes belong to a newer generation: one server that was cut off and switched
//! over must not stop a working cluster.

use crate::{
    Error,
    node::{Node, worker_state::OtherGeneration},
};
use futures::future::join_all;
use model::{ClusterMap, VolumeId};
use proto::v1;
use std::{cmp::Ordering, collections::BTreeMap, time::Duration};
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
    let silent = silent_volumes_by_address(node, map);
    let silent_count: usize = silent.values().map(Vec::len).sum();
    let volume_count = map.volumes.iter().filter(|volume| volume.exists()).count();
    let is_majority = |count: usize| count > volume_count / 2;
    let has_generation_to_offer = generation.number > 0;
    let may_be_superseded = is_majority(silent_count);
    if !has_generation_to_offer && !may_be_superseded {
        return;
    }

    let offers = silent.keys().map(|address| offer_generation(node, address, generation.clone()));
    let responses = join_all(offers).await;
    let mut older = OtherGeneration::default();
    let mut newer = OtherGeneration::default();
    for (volumes, response) in silent.into_values().zip(responses) {
        let Some(server_generation) = response else { continue };
        if server_generation.cluster != generation.cluster {
            continue;
        }
        let other = match server_generation.number.cmp(&generation.number) {
            Ordering::Less => &mut older,
            Ordering::Equal => continue,
            Ordering::Greater => &mut newer,
        };
        other.volumes.extend(volumes);
        other.nodes.extend(server_generation.nodes);
    }
    *node.workers.older_generation.lock() = older;
    if is_majority(newer.volumes.len()) {
        let path = node.config.data_dir.clone();
        let nodes = Vec::from_iter(newer.nodes).join(", ");
        let _ = node.fatal.send(Error::Superseded { path, nodes });
    }
}

/// The volumes that send this node no heartbeats, by the address of their server.
fn silent_volumes_by_address(node: &Node, map: &ClusterMap) -> BTreeMap<String, Vec<VolumeId>> {
    // A restored map has the addresses of the backup, and a server may have moved since.
    let probed_addresses = if node.directory().recovery().is_some() {
        node.workers.known_servers.addresses_of_volumes()
    } else {
        BTreeMap::new()
    };
    let mut silent = BTreeMap::<String, Vec<VolumeId>>::new();
    for volume in &map.volumes {
        if volume.exists() && !node.registry.has_heartbeat(volume.id) {
            let address = probed_addresses.get(&volume.identity).unwrap_or(&volume.address);
            silent.entry(address.clone()).or_default().push(volume.id);
        }
    }
    silent
}

/// Returns the generation that the server belongs to after the offer, or `None` if the call fails.
async fn offer_generation(node: &Node, address: &str, generation: v1::Era) -> Option<v1::Era> {
    let mut server = node.peers.volumes(address).ok()?;
    match timeout(POLL_INTERVAL, server.follow(generation)).await {
        Ok(Ok(response)) => Some(response.into_inner()),
        _ => None,
    }
}
