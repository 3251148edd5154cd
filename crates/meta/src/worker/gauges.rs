//! Publishes this node's view of the cluster as metrics.
//!
//! Gauges derived from the map are the same on every node. A partition's gauges are set by its leader and are 0
//! elsewhere, so that the sum over all nodes is correct.

use super::status::known_problems;
use crate::node::Node;
use diagnosis::{Kind, NodeStatus, WaitingStatus};
use metrics::gauge;
use model::{Administrative, ClusterMap, Error, Liveness};
use std::time::Duration;

/// How often the gauges are set.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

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
    publish_problems(node, &status, &map);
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

/// Publishes the number of problems of each kind. Also stores the `VolumeNotEmpty` problems for [`Node::problems`],
/// because finding them takes a scan of the repair queue.
fn publish_problems(node: &Node, status: &NodeStatus, map: &ClusterMap) {
    let problems = known_problems(status, map);
    for kind in Kind::ALL {
        let count = problems.iter().filter(|problem| problem.kind == *kind).count();
        gauge!("cairn_problems", "kind" => kind.name()).set(count as f64);
    }
    gauge!("cairn_problems", "kind" => "clock_overdue")
        .set(u32::from(node.overdue_bucket().is_some()));
    let not_empty = problems.into_iter().filter(|problem| problem.kind == Kind::VolumeNotEmpty);
    *node.workers.volumes_not_empty.lock() = not_empty.collect();
    let links = diagnosis::link_warnings(map, &[node.id()], &node.reports.links.broken());
    let broken = links.iter().filter(|warning| warning.is_broken_link()).count();
    gauge!("cairn_problems", "kind" => "link_broken").set(broken as f64);
    let stalled = node.reports.gateways.recent().iter().filter(|gateway| gateway.stalled).count();
    gauge!("cairn_problems", "kind" => "gateway_stalled").set(stalled as f64);
}
