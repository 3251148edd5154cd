//! The verdict on speed.

use super::map;
use crate::{Finding, SpeedCause, SpeedReport, Survey};
use model::{
    VolumeId, Worker, WorkerReport,
    activity::{Activity, Counts, Row, Waits},
};
use std::sync::Arc;

const MIB: u64 = 1 << 20;

/// Uploads of 1 MiB, each of which waits `millis` for data.
fn uploads(requests: u64, millis: u64) -> Counts {
    let waits = Waits { data_micros: requests * millis * 1000, ..Waits::default() };
    Counts { requests, received_bytes: requests * MIB, waits, ..Counts::default() }
}

/// Ten seconds of these callers, each at its own address.
fn activity(callers: &[Counts]) -> Activity {
    let mut activity = Activity { millis: 10_000, ..Activity::default() };
    for (number, &counts) in callers.iter().enumerate() {
        let row = |name, key| Row { account: "acme".to_owned(), name, key, counts };
        activity.tables.total.merge(&counts);
        activity.tables.callers.push(row(format!("acme:u{number}"), format!("K{number}")));
        activity.tables.addresses.push(row(format!("10.0.2.{number}"), String::new()));
    }
    activity
}

fn survey(latencies_millis: &[u64]) -> Survey {
    let mut map = map();
    for (volume, millis) in map.volumes.iter_mut().zip(latencies_millis) {
        volume.vitals.latency_micros = millis * 1000;
    }
    Survey::new(Arc::new(map), Vec::new())
}

fn causes(callers: &[Counts]) -> Vec<SpeedCause> {
    SpeedReport::new(&activity(callers), None, &[]).causes
}

#[test]
fn a_slow_link_comes_first_unless_the_store_is_idle() {
    let links = [Finding::HostSlow { host: "host3".to_owned(), millis: 50 }];
    let idle = SpeedReport::new(&activity(&[]), None, &links);
    assert!(idle.is_idle && idle.causes.is_empty() && idle.advice.notes.is_empty());
    assert_eq!(idle.advice.verdict, "No requests were seen in the last 10s.");

    let busy = SpeedReport::new(&activity(&[uploads(900, 300), uploads(20, 300)]), None, &links);
    assert!(busy.advice.verdict.starts_with("The network link of host3 is slow."));
    let labels: Vec<_> = busy.advice.notes.iter().map(|note| note.label).collect();
    assert_eq!(labels, ["network", "load", "scope"]);
}

#[test]
fn a_busy_key_is_a_cause_only_if_others_wait() {
    assert_eq!(causes(&[uploads(900, 300)]), []);
    assert_eq!(causes(&[uploads(200, 300); 4]), []);
    assert_eq!(causes(&[uploads(900, 300), uploads(100, 10)]), []);
    for gateway_or_native in [uploads(900, 300), uploads(900, 0)] {
        let found = causes(&[gateway_or_native, uploads(100, 300)]);
        assert!(matches!(found[..], [SpeedCause::GreedyCaller { percent: 90, .. }]), "{found:?}");
    }
}

#[test]
fn a_key_counts_across_accounts_and_is_quoted_in_the_command() {
    let mut activity = activity(&[uploads(450, 300), uploads(450, 300), uploads(100, 300)]);
    let callers = &mut activity.tables.callers;
    callers[0].name = "acme:a;b".to_owned();
    callers[1] = Row { account: "other".to_owned(), ..callers[0].clone() };
    let advice = SpeedReport::new(&activity, None, &[]).advice;
    assert!(advice.notes[0].step.as_ref().unwrap().contains("limit 'acme:a;b' --key K0"));
}

#[test]
fn a_disk_is_slow_only_beside_faster_ones_and_while_requests_wait() {
    let named = |latencies: &[u64], load| -> Vec<VolumeId> {
        let report = SpeedReport::new(&activity(&[load]), Some(&survey(latencies)), &[]);
        report.advice.notes.iter().filter_map(|note| note.volume).collect()
    };
    let waiting = uploads(20, 300);
    assert_eq!(named(&[5, 100, 5, 300, 5, 5], waiting), [VolumeId(4), VolumeId(2)]);
    assert_eq!(named(&[5, 100], waiting), [VolumeId(2)]);
    assert!(named(&[5, 100], uploads(20, 10)).is_empty());
    assert!(named(&[100], waiting).is_empty());
    assert!(named(&[100; 6], waiting).is_empty());
    assert!(named(&[1, 1, 40], waiting).is_empty());
}

#[test]
fn a_rebuild_is_named_unless_it_is_small_beside_the_load() {
    let mut survey = survey(&[]);
    survey.workers.push(WorkerReport {
        worker: Worker::Repair,
        busy: true,
        per_second: MIB,
        trouble: None,
        last_backup: None,
        backup_ordered: false,
    });
    let beside = |load| SpeedReport::new(&activity(&[load]), Some(&survey), &[]).causes;
    let rebuild = SpeedCause::BackgroundWork { worker: Worker::Repair, bytes_per_second: MIB };
    assert_eq!(beside(uploads(20, 50)), [rebuild]);
    assert_eq!(beside(uploads(900, 50)), []);
}

#[test]
fn limits_that_reject_or_delay_are_named_for_at_most_three_callers() {
    let rejected = Counts { limited: 10, ..uploads(20, 10) };
    let mut delayed = uploads(20, 10);
    delayed.waits.limit_micros = 5_000_000;
    assert!(matches!(causes(&[rejected])[..], [SpeedCause::RateLimit { rejected: 10, .. }]));
    assert!(matches!(causes(&[delayed])[..], [SpeedCause::RateLimit { rejected: 0, .. }]));
    assert_eq!(causes(&[rejected; 5]).len(), 3);
    assert_eq!(causes(&[Counts { limited: 10, ..uploads(900, 10) }]), []);
}

#[test]
fn a_slow_client_is_named_before_its_request_ends() {
    let waits = Waits { client_micros: 8_000_000, ..Waits::default() };
    let slow = Counts { received_bytes: 8000, waits, ..Counts::default() };
    let cause = SpeedCause::SlowClient { address: "10.0.2.0".to_owned(), bytes_per_second: 1000 };
    assert_eq!(causes(&[slow]), [cause]);
    assert_eq!(causes(&[Counts { requests: 100, ..slow }]), []);
    assert_eq!(causes(&[Counts { received_bytes: 800 * MIB, ..slow }]), []);
}

#[test]
fn no_cause_hides_slow_metadata() {
    let mut counts = uploads(10, 10);
    counts.waits.metadata_micros = 6_000_000;
    assert_eq!(causes(&[counts]), [SpeedCause::SlowMetadata { mean_micros: 600_000 }]);
    counts.limited = 5;
    let mut phone = uploads(1, 1);
    phone.waits.client_micros = 9_000_000;
    assert!(matches!(
        causes(&[counts, phone])[..],
        [
            SpeedCause::RateLimit { .. },
            SpeedCause::SlowMetadata { .. },
            SpeedCause::SlowClient { .. }
        ]
    ));
}

#[test]
fn exhausted_processors_are_named_if_requests_wait() {
    let verdict = |millis| {
        let activity = activity(&[uploads(20, millis)]);
        SpeedReport::with_busy_daemons(&activity, None, &[], &["web", "web"]).advice.verdict
    };
    assert!(verdict(300).starts_with("The processors of web are exhausted."));
    assert!(verdict(3).starts_with("No cause"));
}

#[test]
fn a_silent_node_and_slow_syncs_are_named() {
    let mut activity = activity(&[uploads(20, 300)]);
    activity.missing_nodes.push("10.0.1.1:6000".to_owned());
    let slow = Finding::SyncsSlow { host: "host3".to_owned(), millis: 500, peer_millis: 2 };
    let causes = SpeedReport::new(&activity, None, &[slow]).causes;
    assert!(matches!(causes[..], [SpeedCause::SilentNode { .. }, SpeedCause::SlowSyncs { .. }]));
    activity.account = "acme".to_owned();
    assert_eq!(SpeedReport::new(&activity, None, &[]).causes, []);
}

#[test]
fn a_silent_node_is_not_mistaken_for_idleness() {
    let activity = Activity { missing_nodes: vec!["10.0.1.1:6000".to_owned()], ..activity(&[]) };
    assert_eq!(SpeedReport::new(&activity, None, &[]).advice.notes[0].label, "incomplete");
}

#[test]
fn the_busiest_caller_is_named_only_if_all_causes_are_ruled_out() {
    let names_caller = |survey: Option<&Survey>, links: &[Finding]| {
        let report = SpeedReport::new(&activity(&[uploads(20, 300)]), survey, links);
        report.advice.verdict.contains("acme:u0")
    };
    let healthy = survey(&[5, 5]);
    let slow_link = Finding::HostSlow { host: "host3".to_owned(), millis: 50 };
    assert!(names_caller(Some(&healthy), &[]));
    assert!(!names_caller(Some(&healthy), &[slow_link]));
    assert!(!names_caller(Some(&survey(&[5, 100])), &[]));
    assert!(!names_caller(None, &[]));
}
