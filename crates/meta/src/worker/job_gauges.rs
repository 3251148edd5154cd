//! Shows the jobs of gateways in the metrics, for the partitions that this node leads.

use crate::node::Node;
use metrics::{describe_gauge, gauge};
use model::JobKind;
use state::{Failure, read};
use std::time::Duration;

/// How often the gauges are set. Each time all jobs are read.
const EVERY: Duration = Duration::from_secs(15);

/// Jobs that are read before other tasks get their turn.
const PAGE: usize = 256;

pub async fn run(node: Node) {
    describe_gauge!("cairn_events_waiting", "Notifications that wait for delivery, at leaders");
    describe_gauge!("cairn_events_dropped", "Notifications dropped from full queues, at leaders");
    describe_gauge!("cairn_lifecycle_failed", "Failed actions of the last passes, at leaders");
    describe_gauge!(
        "cairn_lifecycle_overdue_seconds",
        "Longest time that a lifecycle pass has been waiting for a gateway, at leaders"
    );
    loop {
        if let Err(error) = show(&node).await {
            tracing::warn!(%error, "reading the jobs for the metrics failed");
        }
        tokio::time::sleep(EVERY).await;
    }
}

async fn show(node: &Node) -> Result<(), Failure> {
    let (mut waiting, mut dropped, mut failed, mut overdue) = (0.0, 0.0, 0.0, 0);
    for partition in node.0.partitions.values().filter(|partition| partition.leads()) {
        let (now, mut after) = (partition.time(node.now()), None);
        loop {
            let jobs = read::jobs(&*partition.local(), after, PAGE)?;
            let Some(last) = jobs.last() else { break };
            after = Some(last.place());
            for job in jobs {
                waiting += job.waiting as f64;
                dropped += job.dropped as f64;
                if job.kind == JobKind::Lifecycle {
                    failed += job.last.map_or(0, |pass| pass.counts.failed) as f64;
                    overdue = now.saturating_sub(job.due.unwrap_or(now)).max(overdue);
                }
            }
            tokio::task::yield_now().await;
        }
    }
    gauge!("cairn_events_waiting").set(waiting);
    gauge!("cairn_events_dropped").set(dropped);
    gauge!("cairn_lifecycle_failed").set(failed);
    gauge!("cairn_lifecycle_overdue_seconds").set(Duration::from_micros(overdue));
    Ok(())
}
