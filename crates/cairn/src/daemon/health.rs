//! A metadata node's own report on the cluster's health, which it publishes as metrics and passes on to the alerts.
//!
//! A *tolerance* is the number of further losses that data survives.

use super::meta::wait_until_ready;
use client::Client;
use diagnosis::{Facts, Health, Kind, Report, Severity};
use meta::Node;
use metrics::gauge;
use model::{PolicyName, SetId};
use operator::health::{Local, Watcher};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{sync::watch, task::spawn_blocking, time::timeout};

/// How often the node checks whether a new report is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long the first report waits for the node to be ready. A former member learns of its removal meanwhile, and must
/// leave no series behind. A node without a majority is never ready, and must report that.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(15);

/// The last report. `None` before the first, and if the last collection has failed.
pub type Latest = watch::Receiver<Option<Arc<Report>>>;

pub async fn run(node: Node, client: Client, sender: watch::Sender<Option<Arc<Report>>>) {
    let _ = timeout(STARTUP_TIMEOUT, wait_until_ready(node.clone())).await;
    let mut watcher = Watcher::default();
    let mut policies = BTreeSet::new();
    let mut has_published = false;
    loop {
        if let Some(local) = local_facts(&node) {
            if !has_published {
                publish_no_problems();
                has_published = true;
            }
            if let Some(facts) = watcher.poll(&client, local).await {
                let report = judge(facts).await;
                publish(report.as_deref(), &mut policies);
                sender.send_replace(report);
            }
        }
        node.pause(CHECK_INTERVAL).await;
    }
}

/// `None` until the node has a cluster map.
fn local_facts(node: &Node) -> Option<Local> {
    Some(Local {
        map: node.registry.map().ok()?,
        is_in_first_set: node.set == SetId::FIRST,
        lacks_majority: node.lacks_majority(),
        change: node.health_fingerprint(),
    })
}

async fn judge(facts: Result<Facts, client::Error>) -> Option<Arc<Report>> {
    let facts =
        facts.inspect_err(|error| tracing::debug!(%error, "cannot check the health")).ok()?;
    // The censuses of a large cluster take too long for a thread that serves requests.
    spawn_blocking(move || Arc::new(Report::new(&facts, ""))).await.ok()
}

/// Makes the series exist before the first report, which a silent node delays by some seconds.
fn publish_no_problems() {
    for kind in Kind::ALL.iter().filter(|kind| kind.severity() >= Severity::Problem) {
        gauge!("cairn_problems", "kind" => kind.name()).increment(0);
    }
}

/// Without a report, the state and the tolerances become NaN, and the other series keep their values.
fn publish(report: Option<&Report>, policies: &mut BTreeSet<PolicyName>) {
    gauge!("cairn_health_state").set(report.map_or(f64::NAN, |it| f64::from(it.state as u8)));
    publish_tolerances(report.map(|report| &report.health), policies);
    let Some(report) = report else { return };
    for (kind, count) in report.problem_series() {
        gauge!("cairn_problems", "kind" => kind).set(count);
    }
    for (kind, count) in report.finding_series() {
        gauge!("cairn_findings", "kind" => kind).set(count);
    }
    publish_workers(&report.health);
}

/// `policies` holds those that were published before. The values of a policy without objects become NaN.
fn publish_tolerances(health: Option<&Health>, policies: &mut BTreeSet<PolicyName>) {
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

/// Publishes the age of each worker's last complete pass (its `proof`).
fn publish_workers(health: &Health) {
    for worker in health.workers.iter().filter(|worker| worker.worker.can_run()) {
        let Some(period) = worker.period_seconds else { continue };
        let name = worker.worker.name();
        let age =
            worker.proof.map_or(f64::NAN, |since| health.time.saturating_sub(since) as f64 / 1e6);
        gauge!("cairn_proof_age_seconds", "kind" => name).set(age);
        gauge!("cairn_worker_period_seconds", "kind" => name).set(period as f64);
        gauge!("cairn_worker_late", "kind" => name).set(u8::from(worker.late));
    }
}
