//! The rules that find what will soon need a person: whatever expires, fills up, or waits without end.
//!
//! Readiness and "may stop" use none of them. A rule about an age also needs the store to have run for a while, because
//! a store that was switched off has had no chance to catch up.

mod gateways;
mod sites;
mod space;
mod tenants;
mod waits;

use crate::{Finding, Records, Survey};
use std::collections::BTreeMap;

const SECOND: u64 = 1_000_000;
const HOUR: u64 = 3600 * SECOND;
const DAY: u64 = 24 * HOUR;

/// An account can cause any number of some findings, which must not bury those of the others.
pub const MAX_FINDINGS_PER_ACCOUNT: usize = 3;

pub(super) fn findings(survey: &Survey, records: &Records) -> Vec<Finding> {
    let mut findings = gateways::findings(&survey.nodes);
    let objects = survey.nodes.iter().map(|node| node.corrupt_small_objects).max();
    if let Some(objects @ 1..) = objects {
        findings.push(Finding::SmallObjectsCorrupt { objects });
    }
    findings.extend(space::full_soon(survey, records.forecast));
    findings.extend(space::filling_volumes(survey));
    findings.extend(survey.nodes.iter().filter_map(space::filling_node_disk));
    findings.extend(within_shares(tenants::near_quotas(&records.near_quota)));
    findings.extend(within_shares(tenants::expiring_keys(&records.keys, survey.time)));
    findings.extend(within_shares(tenants::failing_lifecycles(&records.jobs)));
    findings.extend(within_shares(records.jobs.iter().filter_map(Finding::of_events)));
    findings.extend(within_shares(tenants::dropped_events(&records.jobs)));
    findings.extend(tenants::full_event_queues(&records.jobs));
    findings.extend(sites::roles(&records.mirrors, survey.time));
    findings.extend(records.mirrors.iter().filter_map(|it| sites::mirror_trouble(survey, it)));
    findings.extend(records.sources.iter().filter_map(|it| sites::not_compared(survey, it)));
    findings.extend(waits::jobs_not_taken(survey, records));
    findings.extend(waits::overdue_workers(survey));
    findings.extend(waits::stuck_drain(survey));
    findings.extend(waits::failing_repair(survey));
    findings.extend(waits::unfinished_upgrade(survey));
    findings
}

/// The first findings of each account and kind.
fn within_shares(findings: impl Iterator<Item = Finding>) -> impl Iterator<Item = Finding> {
    let mut counts = BTreeMap::new();
    findings.filter(move |finding| {
        let count = counts.entry((finding.kind(), finding.account().cloned())).or_insert(0);
        *count += 1;
        *count <= MAX_FINDINGS_PER_ACCOUNT
    })
}

/// For how many microseconds the longest-running metadata node has run.
fn uptime(survey: &Survey) -> u64 {
    survey.nodes.iter().map(|node| node.uptime_seconds).max().unwrap_or(0) * SECOND
}
