//! Publishes this node's view of the cluster as metrics, and notices when a new report on health is due.
//!
//! Gauges derived from the map are the same on every node. A partition's gauges are set by its leader and are 0
//! elsewhere, so that the sum over all nodes is correct.

use super::status::known_problems;
use crate::node::Node;
use diagnosis::{Finding, Kind, NodeStatus, WaitingStatus};
use metrics::gauge;
use model::{Administrative, ClusterMap, Error, Liveness};
use state::read;
use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
    time::Duration,
};

/// How often the gauges are set.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// A leader whose majority has been silent for this long has lost it.
const MAX_MAJORITY_SILENCE: Duration = Duration::from_secs(10);

impl Node {
    /// A number that changes when this node sees something that may change the cluster's health.
    pub fn health_fingerprint(&self) -> u64 {
        *self.workers.health_fingerprint.lock()
    }

    /// Whether this node knows no leader of the directory that has a majority. A leader keeps its role without one.
    pub fn lacks_majority(&self) -> bool {
        let directory = self.directory();
        if directory.is_leader() {
            return !directory.has_quorum_within(MAX_MAJORITY_SILENCE);
        }
        !directory.has_leader()
    }
}

pub async fn run(node: Node) {
    loop {
        if let Err(error) = publish(&node).await {
            tracing::debug!(%error, "cannot update the cluster metrics");
        }
        node.pause(UPDATE_INTERVAL).await;
    }
}

async fn publish(node: &Node) -> Result<(), Error> {
    let status = node.status_with_queued_chunks().await?;
    publish_node(&status);
    let map = node.registry.map()?;
    publish_volumes(&status, &map);
    let problems = known_problems(&status, &map);
    let fingerprint = health_fingerprint(node, &status, &map, &problems).await;
    *node.workers.health_fingerprint.lock() = fingerprint;
    // Finding these takes a scan of the repair queue, which `Node::problems` cannot afford.
    let not_empty = problems.into_iter().filter(|problem| problem.kind() == Kind::VolumeNotEmpty);
    *node.workers.volumes_not_empty.lock() = not_empty.collect();
    Ok(())
}

fn publish_node(status: &NodeStatus) {
    if let Some(disk) = status.disk {
        gauge!("cairn_meta_free_bytes").set(disk.free as f64);
    }
    let leaderless = status.replicas.iter().filter(|r| r.leader.is_none()).count();
    gauge!("cairn_partitions_leaderless").set(leaderless as f64);
    // Only a leader's replica has a status of repairs.
    let led_replicas = || status.replicas.iter().filter_map(|r| Some((r, r.repairs.as_ref()?)));
    let waiting: u64 = led_replicas().map(|(replica, _)| replica.repairs_queued).sum();
    gauge!("cairn_repairs_waiting").set(waiting as f64);
    let unreadable: u64 = led_replicas().map(|(_, repairs)| repairs.unreadable).sum();
    gauge!("cairn_repairs_unreadable").set(unreadable as f64);
    let small = WaitingStatus::sum(led_replicas().map(|(replica, _)| replica));
    gauge!("cairn_small_waiting").set(small.contents as f64);
    gauge!("cairn_small_waiting_bytes").set(small.bytes as f64);
    gauge!("cairn_small_oldest_seconds").set(small.oldest_seconds as f64);
}

fn publish_volumes(status: &NodeStatus, map: &ClusterMap) {
    let state = |volume: &model::Volume| match (volume.administrative, volume.liveness) {
        (Administrative::Out, _) => "out",
        (_, Liveness::Down) => "down",
        (_, Liveness::Up) if status.unheard.contains(&volume.id) => "unheard",
        (_, Liveness::Up) => "up",
    };
    for name in ["up", "down", "unheard", "out"] {
        let count = map.volumes.iter().filter(|v| v.exists() && state(v) == name).count();
        gauge!("cairn_volumes", "state" => name).set(count as f64);
    }
    let capacity = model::Capacity::of(&map.volumes);
    gauge!("cairn_free_bytes").set(capacity.free as f64);
    gauge!("cairn_capacity_bytes").set(capacity.total as f64);
}

async fn health_fingerprint(
    node: &Node,
    status: &NodeStatus,
    map: &ClusterMap,
    problems: &[Finding],
) -> u64 {
    let mut hasher = DefaultHasher::new();
    map.epoch.hash(&mut hasher);
    problems.iter().for_each(|problem| problem.name().hash(&mut hasher));
    status.replicas.iter().for_each(|replica| replica.leader.hash(&mut hasher));
    node.overdue_bucket().hash(&mut hasher);
    let broken_links = node.reports.links.broken().into_iter();
    BTreeSet::from_iter(broken_links.map(|link| (link.from, link.to))).hash(&mut hasher);
    let gateways = node.reports.gateways.recent();
    gateways.iter().filter(|gateway| gateway.stalled).count().hash(&mut hasher);
    let absent = node.reports.gateways.absent();
    absent.iter().filter(|gateway| !gateway.retired).count().hash(&mut hasher);
    if status.replicas.iter().any(|replica| replica.repairs_queued > 0) {
        let reader = node.clone();
        disk::offload(&*node.seams.disk, move || queue_tolerances(&reader)).await.hash(&mut hasher);
    }
    hasher.finish()
}

/// For each partition, how many further losses the weakest metachunk in its repair queue survives.
fn queue_tolerances(node: &Node) -> Vec<Option<i32>> {
    let partitions = node.partitions.values();
    partitions
        .map(|partition| read::least_tolerance(&*partition.local_view()).ok().flatten())
        .collect()
}
