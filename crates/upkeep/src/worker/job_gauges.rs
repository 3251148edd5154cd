//! Publishes the gateways' jobs as metrics, for the partitions that this node leads, and counts each account's events.

use meta::{Node, upkeep::Partition};
use metrics::gauge;
use model::{ContainerId, JobKind, ReplicationStatus};
use state::{Failure, LogTime, read};
use std::time::Duration;

/// Interval between updates. Each update reads all jobs.
const UPDATE_INTERVAL: Duration = Duration::from_secs(15);

/// Jobs read before yielding to other tasks.
const PAGE: usize = 256;

pub async fn run(node: Node) {
    loop {
        if let Err(error) = publish(&node).await {
            tracing::warn!(%error, "reading the jobs for the metrics failed");
        }
        tokio::time::sleep(UPDATE_INTERVAL).await;
    }
}

async fn publish(node: &Node) -> Result<(), Failure> {
    let mut waiting = 0.0;
    let mut dropped = 0.0;
    let mut failed = 0.0;
    let mut longest_overdue = Duration::ZERO;
    let mut queues = Vec::new();
    for partition in node.data_partition_ids().into_iter().filter_map(|id| node.readable(id)) {
        let now = partition.time(node.now());
        let mut after = None;
        loop {
            let jobs = read::jobs(&*partition.local_view(), after, PAGE)?;
            let Some(last) = jobs.last() else { break };
            after = Some(last.place());
            queues.extend(jobs.iter().filter(|job| job.kind == JobKind::Notifications).cloned());
            for job in jobs.into_iter().filter(|_| partition.is_leader()) {
                waiting += job.waiting as f64;
                dropped += job.dropped as f64;
                if job.kind == JobKind::Lifecycle {
                    failed += job.last.map_or(0, |pass| pass.counts.failed) as f64;
                    let due = job.due.map_or(now, LogTime::from_micros);
                    longest_overdue = longest_overdue.max(now.since(due));
                }
            }
            tokio::task::yield_now().await;
        }
    }
    node.workers.event_backlogs.update(&queues);
    gauge!("cairn_events_waiting").set(waiting);
    gauge!("cairn_events_dropped").set(dropped);
    gauge!("cairn_lifecycle_failed").set(failed);
    gauge!("cairn_lifecycle_overdue_seconds").set(longest_overdue);
    publish_replication(node).await
}

/// Visits the sources of replication in this node's copy of a partition.
async fn for_each_source(
    node: &Node,
    partition: &Partition,
    mut visit: impl FnMut(&ReplicationStatus),
) -> Result<(), Failure> {
    let now = partition.time(node.now());
    let mut after = None;
    loop {
        let page = read::replications(&*partition.local_view(), after, now, false, PAGE)?;
        page.iter().for_each(&mut visit);
        // A page that is not full is the last.
        let Some(last) = page.get(PAGE - 1) else { return Ok(()) };
        after = Some(ContainerId::of(&last.account, &last.container));
        tokio::task::yield_now().await;
    }
}

async fn publish_replication(node: &Node) -> Result<(), Failure> {
    let mut longest_lag = 0;
    let mut queued = 0;
    let mut failed = 0;
    let mut longest_unverified = 0;
    for partition in node.partitions.values().filter(|partition| partition.is_leader()) {
        let add = |status: &ReplicationStatus| {
            let compared = status.compared.as_ref().and_then(|comparison| comparison.ended);
            let unverified_for = status.time.saturating_sub(compared.unwrap_or(status.started));
            longest_unverified = unverified_for.max(longest_unverified);
            longest_lag = status.lag().max(longest_lag);
            queued += status.queued;
            failed += status.failed;
        };
        for_each_source(node, partition, add).await?;
    }
    gauge!("cairn_replication_lag_seconds").set(Duration::from_micros(longest_lag));
    gauge!("cairn_replication_queued").set(queued as f64);
    gauge!("cairn_replication_failed").set(failed as f64);
    gauge!("cairn_replication_verified_age_seconds").set(Duration::from_micros(longest_unverified));
    Ok(())
}
