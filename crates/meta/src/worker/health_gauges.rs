//! Shows the numbers of `cairn cluster health` in the metrics. They are the same on every node.

use crate::node::Node;
use diagnosis::{Finding, Health};
use metrics::{describe_gauge, gauge};
use model::PolicyName;
use std::{collections::BTreeMap, time::Duration};

/// How often the other nodes are asked.
const EVERY: Duration = Duration::from_secs(5);

pub async fn run(node: Node) {
    describe();
    let mut policies = BTreeMap::new();
    loop {
        tokio::time::sleep(EVERY).await;
        let health = node.survey().await.map(|survey| survey.health());
        let health = health
            .inspect_err(|error| tracing::debug!(%error, "the health of the cluster is not known"));
        show_policies(health.as_ref().ok(), &mut policies);
        health.iter().for_each(show_upkeep);
    }
}

fn describe() {
    describe_gauge!(
        "cairn_survives",
        "Further volume losses that every object of a policy survives"
    );
    describe_gauge!("cairn_survives_at_best", "The same while the policy's objects are whole");
    describe_gauge!("cairn_proof_age_seconds", "Age of the oldest census, comparison and scrub");
    describe_gauge!("cairn_worker_period_seconds", "The time between the passes of a worker");
    describe_gauge!("cairn_worker_late", "Whether a worker's pass takes longer than its period");
    describe_gauge!("cairn_findings", "Findings of `cairn cluster health`, by kind");
}

/// `policies` has the values of the last time. They become NaN without objects, or without a survey.
fn show_policies(health: Option<&Health>, policies: &mut BTreeMap<PolicyName, (f64, f64)>) {
    policies.values_mut().for_each(|values| *values = (f64::NAN, f64::NAN));
    // A policy that was redefined has several rows. The weakest one counts.
    for row in health.into_iter().flat_map(Health::proved) {
        let (now, best) = policies.entry(row.policy.clone()).or_insert((f64::NAN, f64::NAN));
        if now.is_nan() || f64::from(row.now.losses) < *now {
            (*now, *best) = (row.now.losses.into(), row.at_best.into());
        }
    }
    for (policy, (now, best)) in policies {
        gauge!("cairn_survives", "policy" => policy.to_string()).set(*now);
        gauge!("cairn_survives_at_best", "policy" => policy.to_string()).set(*best);
    }
}

fn show_upkeep(health: &Health) {
    for worker in &health.workers {
        let (Some(period), name) = (worker.period_seconds, worker.worker.name()) else { continue };
        if worker.worker.has_passes() {
            let age = worker
                .proof
                .map_or(f64::NAN, |since| health.time.saturating_sub(since) as f64 / 1e6);
            gauge!("cairn_proof_age_seconds", "kind" => name).set(age);
            gauge!("cairn_worker_period_seconds", "kind" => name).set(period as f64);
            gauge!("cairn_worker_late", "kind" => name).set(u8::from(worker.late));
        }
    }
    for kind in Finding::KINDS {
        let count = health.findings.iter().filter(|finding| finding.kind() == *kind).count();
        gauge!("cairn_findings", "kind" => *kind).set(count as f64);
    }
}
