//! Status, the verdict and "may stop" agree on which nodes work.

use super::{links::servers, nodes, report_of, reports};
use crate::{
    Finding, NodeStatus, Objection, Report, SafetyLevel, Survey, daemon_findings,
    listing_stall_trouble, problems, stall_trouble, unresponsive_disks,
};
use model::PartitionId;
use std::{sync::Arc, time::Duration};

/// A survey of three servers, after a change to the second.
fn survey_with(fault: fn(&mut NodeStatus)) -> Survey {
    let mut survey = Survey::new(Arc::new(servers()), Vec::new());
    survey.nodes = nodes();
    fault(&mut survey.nodes[1]);
    survey.problems = problems(&survey.map, &reports(&survey.nodes));
    survey
}

fn stall(node: &mut NodeStatus) {
    node.trouble = stall_trouble(&[PartitionId(1)]);
}

fn assert_only_node2_may_stop(survey: &Survey, warnings: &[Finding], fault: &str) {
    let verdict = survey.may_stop_with("node3", warnings);
    assert!(verdict.objections.contains(&Objection::Majority { partitions: 3 }), "{fault}");
    let notes = survey.stop_advice_with(&verdict, warnings).notes;
    assert!(notes.iter().any(|note| note.text == fault), "{notes:?}");
    assert!(!survey.keeps_majority_without_any_host(warnings), "{fault}");
    assert!(survey.keeps_majority_despite("node2", warnings), "{fault}");
}

#[test]
fn no_stop_counts_on_a_node_with_a_fault() {
    let healthy = survey_with(|_| ());
    assert!(healthy.keeps_majority_without_any_host(&[]));
    let syncing = survey_with(|node| {
        node.slow_syncs = Some(model::report::SlowSyncs { millis: 500, peer_millis: 5 })
    });
    let slow = daemon_findings(&syncing.map, &syncing.nodes);
    assert_only_node2_may_stop(&healthy, &slow, &slow[0].note().text);

    let faults: [fn(&mut NodeStatus); 4] = [
        stall,
        |node| node.trouble = listing_stall_trouble(Duration::from_secs(35)),
        |node| node.disk.as_mut().unwrap().low = true,
        |node| node.disk.as_mut().unwrap().hangs = true,
    ];
    for survey in faults.map(survey_with) {
        assert_only_node2_may_stop(&survey, &[], &survey.problems[0].text());
    }
}

#[test]
fn no_stop_counts_on_a_disk_that_may_be_hung() {
    let survey = survey_with(|node| {
        node.unresponsive_log = true;
        node.unresponsive_volumes.push(model::VolumeId(3));
    });
    let warnings = unresponsive_disks(&survey.map, &survey.nodes);
    assert_eq!(warnings.len(), 2);
    assert_eq!(survey.broken_links_without("node3", &warnings), warnings);
    assert_eq!(survey.broken_links_without("node2", &warnings), []);
    let verdict = survey.may_stop_with("node3", &warnings);
    let notes = survey.stop_advice_with(&verdict, &warnings).notes;
    assert!(warnings.iter().all(|warning| notes.contains(&warning.note())), "{notes:?}");
}

#[test]
fn a_stall_leads_the_verdict() {
    assert_eq!(survey_with(stall).problems[0].name(), "node_stalled");
    let healthy = survey_with(|_| ());
    let gateway = vec![Finding::GatewayStalled { gateway: "node2:9000".to_owned() }];
    assert_eq!(healthy.broken_links_without("node3", &gateway), gateway);
    assert_eq!(healthy.broken_links_without("node2", &gateway), []);
    assert_ne!(report_of(&healthy).headline().level, SafetyLevel::Danger);
    for report in [report_of(&survey_with(stall)), Report::with_findings(&healthy, gateway)] {
        assert!(report.advice.verdict.starts_with("A part of the store is stalled"));
        assert_eq!(report.headline().level, SafetyLevel::Danger);
        assert!(report.has_stall());
    }
}
