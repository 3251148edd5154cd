//! Everything that shows a cluster's health agrees: the state, the exit code of a check, the headline, the metrics and
//! the next steps. So do the ways to collect the facts, which the scripts compare.

use diagnosis::{Finding, Kind, Report, SafetyLevel, Severity, State};
use std::collections::BTreeSet;

/// Compares the renderings of a report.
pub fn check(report: &Report) -> Option<String> {
    let (state, level) = (report.state, report.headline().level);
    let fails_check = !report.problems.is_empty();
    let problem_series: u32 = report.problem_series().values().sum();
    let finding_series = report.finding_series();
    let alerts = |finding: &Finding| {
        finding.is_problem() || finding_series.get(finding.name()).is_some_and(|count| *count > 0)
    };
    let needs_person = || report.findings().filter(|it| it.severity() >= Severity::Warning);
    let is_calm = matches!(level, SafetyLevel::Safe | SafetyLevel::Notice);
    let steps = report.steps();
    let disagreements = [
        (fails_check && state < State::Degraded, "a check fails"),
        (problem_series as usize != report.problems.len(), "`cairn_problems` has another count"),
        (!needs_person().all(alerts), "a finding has no series"),
        (state == State::Healthy && needs_person().next().is_some(), "a finding needs a person"),
        (is_calm != (state == State::Healthy), "the headline has another level"),
        (state == State::Critical && level == SafetyLevel::Warning, "the headline is no danger"),
        (state == State::Healthy && report.next.is_some(), "there is a next step"),
        (!steps.iter().map(|it| it.kind).eq(report.findings().map(Finding::kind)), "steps differ"),
    ];
    let (_, reason) = disagreements.into_iter().find(|(disagrees, _)| *disagrees)?;
    Some(format!("the state is {state:?}, but {reason}: {:?} {steps:?}", report.headline()))
}

/// Compares the reports of `cairn cluster health` and of a node's metrics and alerts with the problems of
/// `cairn cluster status --check`. The cluster must not have changed between them.
pub fn check_collectors(command: &Report, node: &Report, status: &[Finding]) -> Option<String> {
    let of_report = |report: &Report| (report.state, kinds(report.findings()));
    let (by_command, by_node) = (of_report(command), of_report(node));
    if by_command != by_node {
        return Some(format!("a command reports {by_command:?}, and a node {by_node:?}"));
    }
    let (in_health, in_status) = (kinds(&command.problems), kinds(status));
    (in_health != in_status).then(|| format!("health has {in_health:?}, and status {in_status:?}"))
}

fn kinds<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> BTreeSet<Kind> {
    findings.into_iter().map(Finding::kind).collect()
}
