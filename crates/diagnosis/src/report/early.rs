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

const SECOND: u64 = 1_000_000;
const HOUR: u64 = 3600 * SECOND;
const DAY: u64 = 24 * HOUR;

/// Tenants can cause any number of some findings, which must not bury the others.
const MAX_OF_A_KIND: usize = 10;

pub(super) fn findings(survey: &Survey, records: &Records) -> Vec<Finding> {
    let mut findings = gateways::findings(&survey.nodes);
    let objects = survey.nodes.iter().map(|node| node.facts.corrupt_small_objects).max();
    if let Some(objects @ 1..) = objects {
        findings.push(Finding::SmallObjectsCorrupt { objects });
    }
    findings.extend(space::full_soon(survey, records.forecast));
    findings.extend(space::filling_volumes(survey));
    findings.extend(survey.nodes.iter().filter_map(space::filling_node_disk));
    findings.extend(tenants::near_quotas(&records.near_quota).take(MAX_OF_A_KIND));
    findings.extend(tenants::expiring_keys(&records.keys, survey.time).take(MAX_OF_A_KIND));
    findings.extend(tenants::failing_lifecycles(&records.jobs).take(MAX_OF_A_KIND));
    findings.extend(tenants::full_event_queues(&records.jobs).take(MAX_OF_A_KIND));
    findings.extend(tenants::dropped_events(&records.jobs).take(MAX_OF_A_KIND));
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

/// For how many microseconds the longest-running metadata node has run.
fn uptime(survey: &Survey) -> u64 {
    survey.nodes.iter().map(|node| node.facts.uptime_seconds).max().unwrap_or(0) * SECOND
}
