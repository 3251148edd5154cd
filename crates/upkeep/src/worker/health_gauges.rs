//! Publishes the figures of `cairn cluster health` as metrics. All nodes publish the same values, except that each
//! counts only the problems that it has seen itself.
//!
//! The figures come from a *survey*, which collects the reports of all nodes. A *tolerance* is the number of further
//! losses that data survives. A *source* is a bucket that is replicated to another site.

use super::job_gauges::for_each_source;
use diagnosis::{Finding, GatewayWorker, Health, VaultStatus, Warning, replication_warnings};
use meta::{
    Node,
    upkeep::{Freshness, PartitionRead, PartitionView, internal_error, known_problems},
};
use metrics::gauge;
use model::{ContainerId, Error, PolicyName, SetId};
use state::read;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// Interval between surveys of the other nodes.
const SURVEY_INTERVAL: Duration = Duration::from_secs(5);

/// Interval between surveys on a node outside replica set 0. It is longer because every node's survey asks every other
/// node, so the total cost grows with the square of the number of nodes.
const FURTHER_SET_SURVEY_INTERVAL: Duration = Duration::from_secs(30);

/// Interval between checks of the local repair queues. A change there triggers a survey immediately.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Sources of replication in one read from another set.
const SOURCES_PAGE: usize = 64;

pub async fn run(node: Node) {
    let mut policies = BTreeSet::new();
    let mut set_warnings = BTreeMap::new();
    let interval =
        if node.set == SetId::FIRST { SURVEY_INTERVAL } else { FURTHER_SET_SURVEY_INTERVAL };
    let mut surveyed = Instant::now();
    let mut queues = queue_tolerances(&node);
    loop {
        node.pause(CHECK_INTERVAL).await;
        let previous_queues = std::mem::replace(&mut queues, queue_tolerances(&node));
        if previous_queues == queues && surveyed.elapsed() < interval {
            continue;
        }
        surveyed = Instant::now();
        match assess(&node).await {
            Ok((health, warnings)) => {
                publish_policies(Some(&health), &mut policies);
                publish_workers_and_findings(&health, &warnings);
            }
            Err(error) => {
                tracing::debug!(%error, "cannot update the health metrics");
                publish_policies(None, &mut policies);
            }
        }
        publish_set_warnings(&node, &mut set_warnings).await;
    }
}

/// Only the directory's leader publishes the warnings about replica sets, because it must ask every node. `counts` has
/// the kinds that were published before.
async fn publish_set_warnings(node: &Node, counts: &mut BTreeMap<&'static str, u32>) {
    counts.values_mut().for_each(|count| *count = 0);
    if node.directory().is_leader()
        && let Ok(layout) = node.registry.layout()
        && layout.has_sets()
        && let Ok(report) = Box::pin(node.report_sets(&layout)).await
    {
        for warning in Warning::of_sets(&report) {
            *counts.entry(warning.kind()).or_default() += 1;
        }
    }
    for (kind, count) in counts {
        gauge!("cairn_findings", "kind" => *kind).set(*count);
    }
}

/// For each partition, the tolerance of the weakest metachunk in its repair queue.
fn queue_tolerances(node: &Node) -> Vec<Option<i32>> {
    let partitions = node.partitions.values();
    partitions
        .map(|partition| read::least_tolerance(&*partition.local_view()).ok().flatten())
        .collect()
}

/// Assesses the cluster's health. Each node includes only the problems that it knows itself.
async fn assess(node: &Node) -> Result<(Health, Vec<Warning>), Error> {
    let mut survey = node.survey().await?;
    survey.problems = known_problems(&node.status_with_queued_chunks().await?, &survey.map);
    let health = survey.health();
    let mut warnings = survey.warnings(&health);
    warnings.extend(Warning::of_log_time(node.log_time_ahead()));
    let steps = node.directory().clock_steps(node.now()).unwrap_or_default();
    warnings.extend(Warning::of_clock_steps(&steps));
    warnings.extend(node.copies.status().and_then(|copies| copies.problem()));
    let shares = node.workers.secret_shares.lock().clone();
    warnings.extend(shares.filter(|it| it.trouble.is_some()).map(diagnosis::ShareStatus::warning));
    warnings.extend(Warning::of_lost_keys(node.workers.census.versions_without_key()));
    if let Some(reason) = node.config.audit.problem() {
        warnings.push(Warning::AuditLogFailing { node: node.id.to_string(), reason });
    }
    warnings.extend(Warning::of_newer_volumes(node.registry.newer_volumes()?));
    warnings.extend(node.reports.vaults.recent().into_iter().filter_map(VaultStatus::warning));
    warnings.extend(node.workers.gateways.recent().iter().filter_map(GatewayWorker::warning));
    warnings.extend(node.workers.event_backlogs.warnings());
    let sites = read::sites(&*node.directory().local_view(), None).unwrap_or_default();
    warnings.extend(sites.mirrors.into_iter().filter_map(Warning::of_account_mirror));
    // The warnings about replication. With several replica sets, the directory's leader reads the sources of all sets.
    // Any other node reads only its own replicas.
    if node.has_sets() && node.directory().is_leader() {
        // The survey reports a silent set, so that set must not fail the assessment.
        for first_page in node.read_each(&[sources_after(None)], Freshness::Local).await {
            let Ok(first_page) = first_page else { continue };
            add_replication_warnings(node, first_page, &mut warnings).await?;
        }
    } else {
        for id in node.data_partition_ids() {
            let Some(partition) = node.readable(id) else { continue };
            for_each_source(node, partition, |status| {
                warnings.extend(replication_warnings(status))
            })
            .await
            .map_err(internal_error)?;
        }
    }
    Ok((health, warnings))
}

fn sources_after(after: Option<ContainerId>) -> PartitionRead {
    PartitionRead::Replications { after, due_only: false, limit: SOURCES_PAGE }
}

/// Adds the warnings about all sources of a partition. `partition` holds the first page of the sources.
async fn add_replication_warnings(
    node: &Node,
    mut partition: PartitionView,
    warnings: &mut Vec<Warning>,
) -> Result<(), Error> {
    let mut after = None;
    loop {
        let page = read::replications(&*partition.view, after, partition.time, false, SOURCES_PAGE)
            .map_err(internal_error)?;
        warnings.extend(page.iter().flat_map(replication_warnings));
        // A page that is not full is the last.
        let Some(last) = page.get(SOURCES_PAGE - 1) else { return Ok(()) };
        after = Some(ContainerId::of(&last.account, &last.container));
        tokio::task::yield_now().await;
        partition =
            node.read_partition(partition.id, &[sources_after(after)], Freshness::Local).await?;
    }
}

/// Publishes the tolerances of each policy. `policies` holds those that were published before. A policy's values become
/// NaN if it has no objects, or the survey failed.
fn publish_policies(health: Option<&Health>, policies: &mut BTreeSet<PolicyName>) {
    let rows = || health.into_iter().flat_map(Health::proved);
    policies.extend(rows().map(|row| row.policy.clone()));
    for policy in policies.iter() {
        // A policy that was redefined has one entry per definition. The weakest one counts.
        let entries = || rows().filter(|row| row.policy == *policy);
        let weakest = entries().min_by_key(|row| row.now.losses);
        let value = |losses: Option<i32>| losses.map_or(f64::NAN, f64::from);
        gauge!("cairn_survives", "policy" => policy.to_string())
            .set(value(weakest.map(|row| row.now.losses)));
        gauge!("cairn_survives_at_best", "policy" => policy.to_string())
            .set(value(weakest.map(|row| row.at_best)));
        let disks = entries().map(|row| row.disk_losses).min();
        gauge!("cairn_survives_disks", "policy" => policy.to_string()).set(value(disks));
    }
}

/// Publishes the age of each worker's last complete pass (its `proof`), and the findings and warnings by kind.
fn publish_workers_and_findings(health: &Health, warnings: &[Warning]) {
    for worker in &health.workers {
        let Some(period) = worker.period_seconds else { continue };
        let name = worker.worker.name();
        if worker.worker.can_run() {
            let age = worker
                .proof
                .map_or(f64::NAN, |since| health.time.saturating_sub(since) as f64 / 1e6);
            gauge!("cairn_proof_age_seconds", "kind" => name).set(age);
            gauge!("cairn_worker_period_seconds", "kind" => name).set(period as f64);
            gauge!("cairn_worker_late", "kind" => name).set(u8::from(worker.late));
        }
    }
    let kinds = health.findings.iter().map(Finding::kind).chain(warnings.iter().map(Warning::kind));
    for kind in Finding::KINDS.iter().chain(Warning::KINDS) {
        let count = kinds.clone().filter(|other| other == kind).count();
        gauge!("cairn_findings", "kind" => *kind).set(count as f64);
    }
}
