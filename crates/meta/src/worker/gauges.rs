//! Shows the state of the cluster in the metrics, as this node sees it.
//!
//! Gauges that follow from the map are the same on every node. Gauges of partitions are set by
//! their leaders and are 0 elsewhere, so that the sum over all nodes is right.

use crate::{node::Node, status::known_problems};
use diagnosis::{Kind, WaitingStatus};
use metrics::{describe_gauge, gauge};
use model::{Administrative, Error, Liveness};
use std::time::Duration;

/// How often the gauges are set.
const EVERY: Duration = Duration::from_secs(1);

pub async fn run(node: Node) {
    describe();
    loop {
        if let Err(error) = show(&node) {
            tracing::debug!(%error, "the state of the cluster is not known");
        }
        tokio::time::sleep(EVERY).await;
    }
}

fn describe() {
    describe_gauge!("cairn_problems", "Problems of the cluster that this node knows of, by kind");
    describe_gauge!("cairn_volumes", "Volumes by state: up, down, unheard (up before), out");
    describe_gauge!("cairn_free_bytes", "Free bytes of all volumes that are not out");
    describe_gauge!("cairn_capacity_bytes", "Bytes of all volumes that are not out");
    describe_gauge!("cairn_partitions_leaderless", "Partitions that have no leader for this node");
    describe_gauge!("cairn_repairs_waiting", "Metachunks that wait for repair, at leaders");
    describe_gauge!("cairn_repairs_unreadable", "Metachunks with too few chunks left, at leaders");
    describe_gauge!("cairn_small_waiting", "Small contents that wait for a pack, at leaders");
    describe_gauge!("cairn_small_waiting_bytes", "Bytes that wait for a pack, at leaders");
    describe_gauge!("cairn_small_oldest_seconds", "The longest wait for a pack, at leaders");
    describe_gauge!("cairn_meta_free_bytes", "Free bytes of the disk of the data directory");
}

fn show(node: &Node) -> Result<(), Error> {
    let status = node.status()?;
    if let Some(disk) = status.disk {
        gauge!("cairn_meta_free_bytes").set(disk.free as f64);
    }
    let leaderless = status.replicas.iter().filter(|r| r.leader.is_none()).count();
    gauge!("cairn_partitions_leaderless").set(leaderless as f64);
    let led = || status.replicas.iter().filter_map(|r| Some((r, r.repairs.as_ref()?)));
    let waiting: u64 = led().map(|(replica, _)| replica.repairs_queued).sum();
    gauge!("cairn_repairs_waiting").set(waiting as f64);
    let unreadable: u64 = led().map(|(_, repairs)| repairs.unreadable).sum();
    gauge!("cairn_repairs_unreadable").set(unreadable as f64);
    let small = WaitingStatus::sum(led().map(|(replica, _)| replica));
    gauge!("cairn_small_waiting").set(small.contents as f64);
    gauge!("cairn_small_waiting_bytes").set(small.bytes as f64);
    gauge!("cairn_small_oldest_seconds").set(small.oldest_seconds as f64);

    let map = node.0.registry.map()?;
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
    let used = || map.volumes.iter().filter(|v| v.administrative != Administrative::Out);
    gauge!("cairn_free_bytes").set(used().map(|v| v.free as f64).sum::<f64>());
    gauge!("cairn_capacity_bytes").set(used().map(|v| v.capacity as f64).sum::<f64>());

    let problems = known_problems(&status, &map);
    for kind in Kind::ALL {
        let count = problems.iter().filter(|problem| problem.kind == *kind).count();
        gauge!("cairn_problems", "kind" => kind.name()).set(count as f64);
    }
    Ok(())
}
