//! The parts of a report agree, whatever is wrong, and its JSON is the released one.

use super::{health::survey, links::servers, nodes, report_of, search, volume};
use crate::{
    Facts, Finding, Kind, List, NodeStatus, Records, RecoveryStep, Report, SafetyLevel, Severity,
    State, StatusResponse, Survey, VaultStatus, VolumeName, problem_lines, problems, stall_trouble,
    words::format_silent_node,
};
use model::report::{GatewayStatus, LinkReport, LinkStatus, ProbeFault};
use model::{Administrative, ClusterMap, Liveness, PartitionId, Volume, VolumeId};
use serde_json::{json, to_value};

/// Three servers with eight volumes, before their facts are collected.
struct Scene {
    map: ClusterMap,
    nodes: Vec<NodeStatus>,
    records: Records,
    is_third_node_silent: bool,
    lacks_majority: bool,
}

impl Scene {
    fn new() -> Self {
        let mut map = servers();
        for id in [7, 8] {
            let location = format!("node{id}.disk").parse().unwrap();
            map.volumes.push(Volume { location, ..volume(id) });
        }
        let records = Records::default();
        Self { map, nodes: nodes(), records, is_third_node_silent: false, lacks_majority: false }
    }

    fn facts(mut self) -> Facts {
        self.nodes.truncate(if self.is_third_node_silent { 2 } else { 3 });
        let responses = self.map.nodes.iter().map(|node| {
            let status = self.nodes.iter().find(|status| status.id == node.id);
            let status = status.ok_or_else(|| format_silent_node(&node.address));
            StatusResponse { node: node.id, status }
        });
        let problems = problems(&self.map, &Vec::from_iter(responses));
        let survey = Survey { nodes: self.nodes, problems, ..survey(&self.map, &self.map) };
        Facts { survey, records: self.records, lacks_majority: self.lacks_majority }
    }
}

fn facts_with(fault: fn(&mut Scene)) -> Facts {
    let mut scene = Scene::new();
    fault(&mut scene);
    scene.facts()
}

fn kill_third_host(scene: &mut Scene) {
    scene.map.volumes[4..6].iter_mut().for_each(|volume| volume.liveness = Liveness::Down);
    scene.is_third_node_silent = true;
}

fn break_link(scene: &mut Scene) {
    let [from, to] = [0, 1].map(|node| scene.map.nodes[node].address.clone());
    let links = vec![LinkStatus { address: to, fault: ProbeFault::Silent, millis: 0 }];
    scene.nodes[0].links.push(LinkReport { daemon: from, links, processors_exhausted: false });
    scene.nodes[0].unheard.push(VolumeId(3));
}

fn seal_vault(scene: &mut Scene) {
    let vault = VaultStatus { failure: Some("is sealed".into()), ..VaultStatus::default() };
    scene.nodes.iter_mut().for_each(|node| node.vaults = vec![vault.clone()]);
}

const FAULTS: &[fn(&mut Scene)] = &[
    kill_third_host,
    break_link,
    seal_vault,
    |scene| scene.map.volumes[0].liveness = Liveness::Down,
    |scene| scene.map.volumes[1].administrative = Administrative::Draining,
    |scene| scene.map.volumes[2].administrative = Administrative::Out,
    |scene| scene.map.volumes[3].score = 0,
    |scene| scene.map.volumes[3].vitals.slow = true,
    |scene| scene.map.volumes[6].vitals.clock_ahead_seconds = 70,
    |scene| scene.map.volumes[7].standing.paused_until = Some(u64::MAX),
    |scene| scene.map.volumes.iter_mut().for_each(|volume| volume.free = 1 << 20),
    |scene| scene.nodes[0].replicas[1].repairs_queued = 3,
    |scene| scene.nodes[0].replicas[1].repairs.as_mut().unwrap().unreadable = 1,
    |scene| scene.nodes[0].replicas[2].repairs.as_mut().unwrap().without_target = 1,
    |scene| scene.nodes[0].replicas[2].searches.push(search(4, false, 0)),
    |scene| scene.nodes[0].replicas[2].state = "candidate".into(),
    |scene| scene.nodes[0].recovering = true,
    |scene| scene.nodes[1].trouble = stall_trouble(&[PartitionId(1)]),
    |scene| scene.nodes[1].disk.as_mut().unwrap().low = true,
    |scene| scene.nodes[1].left_out.push("no volume is at /disks/x".into()),
    |scene| {
        let gateway = "node2:9000".into();
        scene.nodes[1].gateways.push(GatewayStatus {
            gateway,
            stalled: true,
            ..Default::default()
        });
    },
    |scene| scene.nodes[1].overdue_bucket = Some("acme/photos".into()),
    |scene| scene.nodes[1].versions_without_key = 2,
    |scene| scene.nodes[1].newer_volumes.push(VolumeId(1)),
    |scene| scene.nodes[1].asleep.push(VolumeId(4)),
    |scene| scene.nodes[1].log_time_ahead = 3_600_000_000,
    |scene| scene.nodes[1].audit_trouble = Some("the disk is full".into()),
    |scene| scene.records.unread.push("replication"),
    |scene| scene.lacks_majority = true,
];

/// About three faults, chosen by a linear congruential generator.
fn random_facts(seed: u64) -> Facts {
    let mut scene = Scene::new();
    let mut state = seed;
    for fault in FAULTS {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        if (state >> 33).is_multiple_of(10) {
            fault(&mut scene);
        }
    }
    scene.facts()
}

#[test]
fn state_problems_series_and_steps_agree() {
    let mut states = std::collections::BTreeSet::new();
    for seed in 0..1000 {
        let facts = random_facts(seed);
        let report = Report::new(&facts, "");
        states.insert(report.state);

        let problems = report.findings().filter(|finding| finding.is_problem()).count();
        assert_eq!(facts.problems(), report.problems, "seed {seed}");
        assert_eq!(report.problems.len(), problems, "seed {seed}");
        assert_eq!(report.problem_series().values().sum::<u32>(), problems as u32, "seed {seed}");
        let lines = problem_lines(&facts.survey.map, &report.problems, "");
        assert_eq!(lines.is_empty(), problems == 0, "seed {seed}");

        let worst = report.findings().map(Finding::severity).max().unwrap_or(Severity::Note);
        let least_state = match worst {
            Severity::Note => State::Healthy,
            Severity::Planned | Severity::Warning => State::Attention,
            Severity::Problem => State::Degraded,
            Severity::Critical => State::Critical,
        };
        assert!(report.state >= least_state, "seed {seed}");
        let is_intact = report.health.has_full_redundancy();
        assert!(report.state == least_state || !is_intact, "seed {seed}");
        let level = report.headline().level;
        assert!(report.state != State::Critical || level == SafetyLevel::Danger, "seed {seed}");
        assert!(report.state == State::Healthy || level != SafetyLevel::Safe, "seed {seed}");

        let series = report.finding_series();
        let steps = report.steps();
        assert_eq!(steps.len(), report.findings().count(), "seed {seed}");
        for (step, finding) in steps.iter().zip(report.findings()) {
            let kind = finding.kind();
            assert_eq!((step.kind, step.severity), (kind, kind.severity()), "seed {seed}");
            assert!(kind.has_step() || finding.note().step.is_none(), "seed {seed}: {kind:?}");
            assert!(!kind.has_series() || series[kind.name()] > 0, "seed {seed}: {kind:?}");
            let printed = format!("{} {:?}", step.text, step.step);
            for command in &step.commands {
                assert!(printed.contains(&format!("`cairn {command}`")), "seed {seed}: {step:?}");
            }
        }
        let next = report.next.map(|next| format!(" Next: {next}."));
        assert_eq!(report.advice.verdict.contains(" Next: "), next.is_some(), "seed {seed}");
        assert!(report.advice.verdict.contains(&next.unwrap_or_default()), "seed {seed}");
    }
    assert_eq!(states.len(), 4, "the seeds reach every state");
}

#[test]
fn each_list_keeps_its_released_json() {
    let map = servers();
    let name = VolumeName::new(&map, &map.volumes[0]);
    let table = [
        (
            Finding::NoLeader { partition: PartitionId(2) },
            json!({"kind": "problem", "problem": "no_leader", "text": "partition 2 has no leader"}),
        ),
        (
            Finding::VolumeDown { volume: (&map.volumes[0]).into(), why: None },
            json!({"kind": "problem", "problem": "volume_down", "text": "volume 1 (node1.disk1) is down"}),
        ),
        (
            Finding::DiskDown { volume: name, out: false, since: Some(5), chunks: 2, why: None },
            json!({
                "kind": "volume_down", "volume": {"id": 1, "location": "node1.disk1", "drive": null},
                "out": false, "since": 5, "chunks": 2, "why": null,
            }),
        ),
        (
            Finding::NoRoom { without: "node1".into(), lacking: 9, is_host: true },
            json!({"kind": "no_room", "without": "node1", "lacking": 9}),
        ),
        (
            Finding::TrialVolumes { volumes: vec![VolumeId(1)], remedy: "wait".into() },
            json!({"kind": "trial_volumes", "volumes": [1], "remedy": "wait"}),
        ),
    ];
    for (finding, json) in table {
        assert_eq!(to_value(finding).unwrap(), json);
    }
}

#[test]
fn a_step_for_programs_has_its_commands() {
    let report = Report::new(&facts_with(|scene| scene.map.volumes[3].vitals.slow = true), "");
    let step = json!({
        "kind": "slow_volume",
        "severity": "warning",
        "text": "volume 4 (node2.disk4) needs 0 ms per read or sync, so it receives almost no new chunks",
        "step": "check the disk of volume 4 (node2.disk4); `cairn volume drain 4` empties it",
        "commands": ["volume drain 4"],
    });
    assert_eq!(to_value(report.steps()).unwrap(), json!([step]));
}

#[test]
fn kinds_that_share_a_name_in_one_list_are_both_problems() {
    for (index, kind) in Kind::ALL.iter().enumerate() {
        let is_twin = |other: &Kind| other.name() == kind.name() && other.list() == kind.list();
        assert!(
            !Kind::ALL[..index].iter().any(is_twin) || kind.list() == List::Problems,
            "{kind:?}"
        );
        match kind.list() {
            List::Problems | List::StatusOnly => assert!(kind.is_problem(), "{kind:?}"),
            List::Findings => assert!(!kind.is_problem(), "{kind:?}"),
            List::Warnings => {}
        }
    }
}

#[test]
fn options_complete_the_commands_of_steps_and_no_foreign_text() {
    let facts = facts_with(|scene| {
        scene.map.volumes[0].liveness = Liveness::Down;
        scene.map.volumes[0].trouble = Some("`cairn volume rebuild 2`".into());
    });
    let report = Report::new(&facts, " --credentials c");
    assert!(report.next.as_ref().unwrap().ends_with("`cairn volume rebuild 1 --credentials c`"));
    let note = report.tasks().next().unwrap();
    assert!(note.text.ends_with("`cairn volume rebuild 2`"), "{note:?}");
    assert_eq!(note.commands, ["volume rebuild 1"]);
}

#[test]
fn the_parts_of_a_dead_host_have_the_step_of_the_host() {
    let steps = Report::new(&facts_with(kill_third_host), "").steps();
    for kind in [Kind::DiskDown, Kind::NodeSilent] {
        let step = steps.iter().find(|step| step.kind == kind).unwrap();
        assert_eq!(step.commands, ["host rebuild node3", "member replace 10.0.1.3:6000"]);
    }
}

#[test]
fn a_lost_majority_outranks_the_last_census() {
    let facts = facts_with(|scene| {
        scene.is_third_node_silent = true;
        scene.lacks_majority = true;
        scene.records.unread.push("replication");
    });
    let report = Report::new(&facts, "");
    assert_eq!(report.state, State::Critical);
    assert!(!report.health.is_readable() && !report.is_complete && !report.has(Kind::NotChecked));
    assert!(report.advice.verdict.starts_with("The metadata nodes have no majority"));
    assert!(report.next.unwrap().starts_with("start the missing metadata nodes (10.0.1.3:6000)"));
}

#[test]
fn unread_records_are_not_healthy() {
    assert_eq!(Report::new(&facts_with(|_| ()), "").state, State::Healthy);
    let report = Report::new(&facts_with(|scene| scene.records.unread.push("replication")), "");
    assert!(report.state == State::Attention && !report.is_complete);
}

#[test]
fn what_several_nodes_report_is_one_finding() {
    let count = |facts: Facts, kind| {
        Report::new(&facts, "").findings().filter(|finding| finding.kind() == kind).count()
    };
    assert_eq!(count(facts_with(seal_vault), Kind::VaultFailing), 1);
    assert_eq!(count(facts_with(break_link), Kind::LinkBroken), 1);
    assert_eq!(count(facts_with(break_link), Kind::VolumeUnheard), 0);
}

#[test]
fn a_recovery_has_the_step_of_its_record() {
    let mut facts = facts_with(|scene| scene.nodes[0].recovering = true);
    assert_eq!(report_of(&facts.survey).next.unwrap(), "see `cairn recovery show`");
    facts.records.recovery = Some(RecoveryStep::PutBack);
    let steps = Report::new(&facts, "").steps();
    assert_eq!(steps[0].commands, ["recovery put-back"]);
}

#[test]
fn a_repair_without_a_volume_names_a_locked_one() {
    let facts = facts_with(|scene| {
        scene.nodes[0].replicas[2].repairs.as_mut().unwrap().without_target = 1;
        scene.map.volumes[7].administrative = Administrative::Locked;
    });
    assert!(Report::new(&facts, "").next.unwrap().ends_with("`cairn volume unlock 8`"));
}
