//! The state of replicas, as metadata nodes report it.

use super::{cluster::names, scene::Scene};
use client::{Client, admin::PartitionId, types::ContainerId};
use operator::{ClientExt, ReplicaStatus};
use std::collections::{BTreeMap, BTreeSet};

/// The replicas of each responding node, by the node's address.
fn replicas(scene: &Scene, client: &Client) -> BTreeMap<String, Vec<ReplicaStatus>> {
    let reports = scene.run(async { client.cluster().status().await }).unwrap();
    let responding = reports.into_iter().filter_map(|r| Some((r.node.address, r.status.ok()?)));
    responding.map(|(address, status)| (address, status.replicas)).collect()
}

/// The address of the node that leads a container's partition.
pub fn leader_of(scene: &Scene, client: &Client, container: &str) -> Option<String> {
    let map = scene.run(async { client.cluster().cached_map().await }).unwrap();
    let (account, container, _) = names(container, "any");
    let partition = map.slots.partition_of(ContainerId::of(&account, &container).slot());
    let leads = |r: &ReplicaStatus| r.partition == partition && r.state == "leader";
    let by_node = replicas(scene, client);
    by_node.into_iter().find(|(_, replicas)| replicas.iter().any(leads)).map(|(address, _)| address)
}

/// The addresses of the nodes that lead partitions.
pub fn leaders(scene: &Scene, client: &Client) -> BTreeSet<String> {
    let leads = |replicas: &[ReplicaStatus]| replicas.iter().any(|r| r.state == "leader");
    let by_node = replicas(scene, client).into_iter();
    by_node.filter(|(_, replicas)| leads(replicas)).map(|(address, _)| address).collect()
}

/// Returns `Some` if the node has applied as much as the leader, in every partition.
pub fn caught_up(scene: &Scene, client: &Client, address: &str) -> Option<()> {
    let by_node = replicas(scene, client);
    let mut leaders = BTreeMap::<PartitionId, &ReplicaStatus>::new();
    for replica in by_node.values().flatten().filter(|r| r.state == "leader") {
        leaders.insert(replica.partition, replica);
    }
    let node_replicas = by_node.get(address)?;
    let is_current = |r: &ReplicaStatus| {
        let works = r.state == "follower" || r.state == "leader";
        works
            && leaders.get(&r.partition).is_some_and(|l| (l.term, l.applied) == (r.term, r.applied))
    };
    (!node_replicas.is_empty()
        && leaders.len() == node_replicas.len()
        && node_replicas.iter().all(is_current))
    .then_some(())
}
