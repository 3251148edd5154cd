//! Tests of the early warnings and of the headline, above all of those that a test of real processes would wait for.

use super::{health::survey, map, nodes, reports};
use crate::{
    Facts, Kind, MAX_ACCOUNT_EVENTS, Records, RepairStatus, Report, SafetyLevel, State, Survey,
    problems,
};
use model::{
    AccessKey, CertificateDates, ClusterMap, GatewayChecks, Job, JobKind, Liveness,
    ReplicationRule, ReplicationStatus, SpaceForecast, VolumeId,
    sites::{AccountMirror, MirrorRole},
};

const DAY: u64 = 86_400;
const NOW: u64 = 1000 * DAY;
const MICROS: u64 = 1_000_000;

/// Eight volumes, each on a host of its own.
fn eight_volumes() -> ClusterMap {
    ClusterMap { volumes: (1..=8).map(super::volume).collect(), ..map() }
}

/// The facts of a cluster whose nodes have run for `uptime` seconds.
fn facts_of(map: &ClusterMap, uptime: u64) -> Facts {
    let mut nodes = nodes();
    nodes.iter_mut().for_each(|node| node.uptime_seconds = uptime);
    let problems = problems(map, &reports(&nodes));
    let mut survey = Survey { time: NOW * MICROS, nodes, problems, ..survey(map, map) };
    for report in survey.partitions.values_mut() {
        report.census.as_mut().unwrap().began = NOW * MICROS;
    }
    Facts { survey, records: Records::default(), lacks_majority: false }
}

/// The report on a healthy cluster after one change.
fn report(uptime: u64, change: impl FnOnce(&mut Facts)) -> Report {
    let mut facts = facts_of(&eight_volumes(), uptime);
    change(&mut facts);
    Report::new(&facts, "")
}

/// Asserts that a change causes a warning that fails no check, but not right after a start.
fn assert_warns_after(uptime: u64, kind: Kind, change: impl Fn(&mut Facts)) {
    let warned = report(uptime, &change);
    assert!(warned.has(kind) && warned.problems.is_empty(), "{kind:?}");
    assert_eq!(warned.state, State::Attention);
    assert!(uptime == 0 || report(1, &change).state == State::Healthy, "{kind:?}");
}

fn job(kind: JobKind, container: &str, waiting: u64) -> Job {
    Job {
        kind,
        account: "acme".parse().unwrap(),
        container: container.parse().unwrap(),
        document: 1,
        holder: None,
        due: None,
        cursor: Vec::new(),
        counts: Default::default(),
        last: None,
        waiting,
        dropped: 0,
    }
}

fn with_certificate(age_seconds: i64, seconds_left: i64) -> Report {
    report(0, |facts| {
        let dates = CertificateDates { path: "cert.pem".to_owned(), age_seconds, seconds_left };
        let checks = GatewayChecks { certificate: Some(dates), ..Default::default() };
        for node in &mut facts.survey.nodes {
            let gateway = "gateway:9000".to_owned();
            node.gateways.push(model::report::GatewayStatus {
                gateway,
                checks: checks.clone(),
                ..Default::default()
            });
        }
    })
}

#[test]
fn a_certificate_is_reported_only_after_its_usual_renewal() {
    let state = |age: i64, left: i64| with_certificate(age * 3600, left * 3600).state;
    assert_eq!(state(0, 24), State::Healthy);
    assert_eq!(state(16, 8), State::Healthy);
    assert_eq!(state(19, 5), State::Attention);
    assert_eq!(state(9000, 15 * 24), State::Healthy);
    assert_eq!(state(9000, 13 * 24), State::Attention);
    assert_eq!(state(-1, 24), State::Degraded);

    let expired = with_certificate(100, -1);
    assert_eq!(expired.problems.len(), 1);
    assert_eq!(expired.headline().text, "Clients cannot connect");
    let verdict = &expired.advice.verdict;
    assert!(verdict.starts_with("Clients cannot") && !verdict.contains("readable"), "{verdict}");
}

#[test]
fn only_a_lasting_key_in_use_is_reported() {
    let is_reported = |created: u64, last_used: Option<u64>, expires: u64| {
        let key = AccessKey::new("KEY".parse().unwrap(), "acme:app".parse().unwrap(), None);
        let key = AccessKey { created: created * MICROS, last_used, expires: Some(expires), ..key };
        report(0, |facts| facts.records.keys = vec![key]).has(Kind::KeyExpiring)
    };
    assert!(is_reported(0, Some(NOW), NOW + DAY) && is_reported(0, Some(NOW - DAY), NOW - DAY));
    assert!(!is_reported(0, Some(NOW), NOW + 8 * DAY));
    assert!(!is_reported(0, None, NOW + DAY) && !is_reported(0, Some(NOW - 8 * DAY), NOW + DAY));
    assert!(!is_reported(NOW - DAY, Some(NOW), NOW + DAY));
}

#[test]
fn a_forecast_needs_hours_of_history_and_disks_that_are_mostly_used() {
    let is_reported = |observed_seconds: u64, free: u64| {
        let mut map = eight_volumes();
        map.volumes.iter_mut().for_each(|volume| volume.free = free);
        let mut forecast = SpaceForecast::default();
        (forecast.observed_seconds, forecast.full_in_seconds) = (observed_seconds, Some(DAY));
        let mut facts = facts_of(&map, 0);
        facts.records.forecast = Some(forecast);
        Report::new(&facts, "").has(Kind::FullSoon)
    };
    assert!(is_reported(DAY, 1 << 38));
    assert!(!is_reported(3600, 1 << 38) && !is_reported(DAY, 1 << 39));
}

#[test]
fn waiting_counts_only_while_the_store_runs() {
    let long_ago = Some((NOW - 7 * DAY) * MICROS);
    assert_warns_after(60, Kind::JobsNotTaken, |facts| {
        facts.records.jobs = vec![Job { due: long_ago, ..job(JobKind::Lifecycle, "logs", 0) }];
    });
    assert_warns_after(120, Kind::SourceSilent, |facts| {
        let mirror = AccountMirror::new("acme".parse().unwrap(), "a".into(), MirrorRole::Replica);
        facts.records.mirrors = vec![AccountMirror { contact: long_ago, ..mirror }];
    });
    assert_warns_after(DAY, Kind::ReplicationNotCompared, |facts| {
        let rule = ReplicationRule::new("b".into(), "photos".into(), Default::default());
        let mut status =
            ReplicationStatus::new("acme".parse().unwrap(), "photos".parse().unwrap(), rule);
        status.time = NOW * MICROS;
        facts.records.sources = vec![status];
    });
}

#[test]
fn events_block_at_the_limit_of_the_account() {
    let half = |bucket| job(JobKind::Notifications, bucket, MAX_ACCOUNT_EVENTS / 2);
    assert!(!report(0, |facts| facts.records.jobs = vec![half("a")]).has(Kind::EventsBlocking));
    let full = report(0, |facts| facts.records.jobs = vec![half("a"), half("b")]);
    assert!(full.headline().text == "Some writes wait" && full.problems.is_empty());

    let dropped = Job { dropped: 5, ..job(JobKind::Notifications, "a", 0) };
    let past = report(0, |facts| facts.records.jobs = vec![dropped]);
    assert!(past.has(Kind::EventsDropped) && past.state == State::Healthy);
}

#[test]
fn repairs_fail_only_if_none_succeeds() {
    let is_reported = |failed: u64, bytes_per_second: u64| {
        let trouble = Some("no space".to_owned());
        let repairs =
            RepairStatus { failed, bytes_per_second, postponed: 1, trouble, ..Default::default() };
        let change = |facts: &mut Facts| facts.survey.nodes[0].replicas[1].repairs = Some(repairs);
        report(0, change).has(Kind::RepairFailing)
    };
    assert!(is_reported(10, 0) && !is_reported(2, 0) && !is_reported(10, 1));
}

#[test]
fn an_unfinished_upgrade_is_only_a_note() {
    let upgraded = report(0, |facts| facts.survey.nodes[2].highest_level = 2);
    assert!(upgraded.has(Kind::UpgradeUnfinished) && upgraded.state == State::Healthy);
}

#[test]
fn a_corrupt_small_object_is_critical() {
    let corrupt = report(0, |facts| facts.survey.nodes[0].corrupt_small_objects = 1);
    assert_eq!((corrupt.state, corrupt.headline().level), (State::Critical, SafetyLevel::Danger));
    assert!(!corrupt.advice.verdict.contains("All objects"));
}

#[test]
fn a_paused_host_that_still_serves_is_no_danger() {
    let mut map = eight_volumes();
    map.volumes[..4].iter_mut().for_each(|volume| volume.standing.paused_until = Some(u64::MAX));
    let paused = Report::new(&facts_of(&map, 0), "");
    assert_eq!((paused.state, paused.headline().level), (State::Attention, SafetyLevel::Warning));
    assert!(paused.advice.verdict.starts_with("A paused host still serves"));

    map.volumes[..4].iter_mut().for_each(|volume| volume.liveness = Liveness::Down);
    assert_eq!(Report::new(&facts_of(&map, 0), "").state, State::Critical);
}

#[test]
fn failing_uploads_come_first() {
    let map = ClusterMap { default_policy: "WIDE".parse().unwrap(), ..eight_volumes() };
    let mut facts = facts_of(&map, 0);
    let six = ClusterMap { volumes: map.volumes[..6].to_vec(), ..map };
    facts.survey.problems = problems(&six, &reports(&nodes()));
    let report = Report::new(&facts, "");
    assert_eq!(report.headline().text, "Uploads fail");
    assert!(report.advice.verdict.starts_with("Clients cannot upload objects. All objects are"));
}

#[test]
fn one_failing_disk_is_not_critical_by_a_lower_bound() {
    let state = |down: &[usize]| {
        let mut map = eight_volumes();
        down.iter().for_each(|index| map.volumes[*index].liveness = Liveness::Down);
        let mut facts = facts_of(&map, 0);
        for report in facts.survey.partitions.values_mut() {
            (report.current, report.queued) = (false, Some(0));
            report.census.as_mut().unwrap().damaged.insert(VolumeId(1));
        }
        Report::new(&facts, "").state
    };
    assert_eq!((state(&[0]), state(&[0, 1])), (State::Degraded, State::Critical));
}
