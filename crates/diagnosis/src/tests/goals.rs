//! Tests of the plans, states and warnings of redundancy goals.

use super::{map, nodes, volume};
use crate::{Finding, GoalPlan, GoalRequest, Obstacle, Survey};
use model::{
    Administrative, Census, ClusterMap, DataKind, Drive, Error, Failures, Goal, Liveness, Method,
    PartitionReport, Policy, StoredData, Upkeep, Volume, VolumeId,
};
use std::sync::Arc;

const GIB: u64 = 1 << 30;

/// Hosts with equal disks. The first three run the metadata nodes. Each of the two partitions has 100 GiB as three
/// copies on one host.
pub(super) fn cluster(hosts: u32, disks: u32) -> Survey {
    let on_host = |id: u32| Volume {
        address: format!("10.0.1.{}:7000", id.div_ceil(disks)),
        location: format!("host{}.v{id}", id.div_ceil(disks)).parse().unwrap(),
        ..volume(id)
    };
    let map = ClusterMap {
        volumes: (1..=hosts * disks).map(on_host).collect(),
        policies: Policy::built_in(),
        default_policy: "THREECOPIES".parse().unwrap(),
        ..map()
    };
    let data = StoredData {
        policy: map.default_policy.clone(),
        method: Some(Method::Copies { copies: 3 }),
        class: None,
        kind: DataKind::Plain,
        locked_objects: 0,
        locked_bytes: 0,
        margins: [2, -1, -1],
        objects: 10,
        bytes: 100 * GIB,
        stored_bytes: 300 * GIB,
        saved_bytes: 0,
    };
    let census = Census { epoch: map.epoch, stored: vec![data], ..Default::default() };
    let report = |partition: &model::Partition| PartitionReport {
        partition: partition.id,
        census: Some(census.clone()),
        current: true,
        ..Default::default()
    };
    let partitions = map.partitions.iter().map(report).collect();
    let mut survey = Survey::new(Arc::new(map), vec![Upkeep { partitions, ..Default::default() }]);
    survey.nodes = nodes();
    survey
}

fn map_of(survey: &mut Survey) -> &mut ClusterMap {
    Arc::make_mut(&mut survey.map)
}

fn report_of(survey: &mut Survey) -> &mut PartitionReport {
    survey.partitions.values_mut().next_back().unwrap()
}

fn data_of(report: &mut PartitionReport) -> &mut StoredData {
    &mut report.census.as_mut().unwrap().stored[0]
}

fn plan(survey: &Survey, hosts: u8, disks: u8) -> Result<GoalPlan, Error> {
    let request = GoalRequest { failures: Some(Failures { hosts, disks }), ..Default::default() };
    Ok(survey.goal_plan(&request)?)
}

/// The cluster after a goal was set and reached.
fn with_goal(mut survey: Survey, hosts: u8, disks: u8) -> Survey {
    let GoalPlan { policy, failures, replaces, epoch, method, .. } =
        plan(&survey, hosts, disks).unwrap();
    map_of(&mut survey).policies.push(Policy::new(policy.as_str(), method).unwrap());
    map_of(&mut survey).default_policy = policy.clone();
    let goal = Goal { policy, failures, replaces, epoch };
    for report in survey.partitions.values_mut() {
        report.goals.goals = vec![goal.clone()];
        data_of(report).method = Some(method);
        data_of(report).margins[usize::from(hosts)] = disks.into();
    }
    survey
}

fn warnings(survey: &Survey) -> Vec<&'static str> {
    survey.warnings(&survey.health()).iter().map(Finding::name).collect()
}

#[test]
fn plan_has_the_code_the_space_and_the_work() {
    let mut survey = cluster(3, 4);
    data_of(report_of(&mut survey)).policy = "SINGLE".parse().unwrap();
    let notes = plan(&survey, 1, 1).unwrap().advice().notes;
    assert_eq!(
        Vec::from_iter(notes.iter().map(|note| &*note.text)),
        [
            "100 GiB; the weakest objects survive the loss of 2 disks, but of no host",
            "5 data + 4 parity, at most 3 on a host; writes continue after that loss",
            "300 GiB on disk now, 180 GiB afterwards; with this code, the 12.0 TiB of disks can hold \
             6.67 TiB of objects",
            "rewrites 100 GiB, weakest first: takes at least 35m 47s at the rate limit of 47.7 MiB/s \
             per metadata node",
            "THREECOPIES, permanently: stored and new objects follow the goal of STANDARD",
            "100 GiB under SINGLE",
        ]
    );
    let request = GoalRequest { include: vec!["SINGLE".parse().unwrap()], ..Default::default() };
    let both = survey.goal_plan(&request).unwrap();
    assert!(both.make_default && both.omits.is_empty() && both.bytes_to_rewrite == 200 * GIB);
    assert_eq!(plan(&survey, 0, 0).unwrap().weakened_bytes, 100 * GIB);
    let warning = plan(&survey, 0, 0).unwrap().advice().notes.pop().unwrap().text;
    assert!(warning.starts_with("100 GiB under THREECOPIES have more redundancy"), "{warning}");
}

#[test]
fn a_plan_is_renewed_only_if_it_decides_the_same() {
    let mut survey = cluster(1, 6);
    let shown = plan(&survey, 0, 2).unwrap();
    map_of(&mut survey).epoch += 1;
    let renewed = shown.renewed(&survey).unwrap();
    assert_eq!((renewed.epoch, renewed.method), (shown.epoch + 1, shown.method));

    map_of(&mut survey).volumes[0].liveness = Liveness::Down;
    assert_eq!(shown.renewed(&survey), None);
    assert_eq!(shown.renewed(&cluster(1, 5)), None);
}

#[test]
fn trial_volumes_get_no_advice_while_the_listed_disks_register() {
    let mut survey = cluster(1, 4);
    let trial = &mut map_of(&mut survey).volumes[0];
    trial.location = model::trial::location("host1", 1).unwrap();
    trial.standing.drive = Some(Drive { path: "/data/volumes/1".into(), ..Drive::default() });
    let step = |survey: &Survey| match survey.trial_warning() {
        Some(Finding::TrialVolumes { remedy, .. }) => remedy.to_string(),
        other => panic!("{other:?}"),
    };
    for reported in 0..4 {
        assert!(step(&survey).contains("wait until all listed disks"), "{}", step(&survey));
        map_of(&mut survey).volumes[reported].vitals.scrub = Some(Default::default());
    }
    assert!(step(&survey).contains("cairn volume drain 1"), "{}", step(&survey));
}

#[test]
fn a_plan_needs_no_second_consent_for_what_the_present_goal_has_yet_to_rewrite() {
    assert!(plan(&cluster(1, 3), 0, 1).unwrap().weakens());
    let mut survey = with_goal(cluster(1, 3), 0, 1);
    data_of(report_of(&mut survey)).method = Some(Method::Copies { copies: 3 });
    let again = plan(&survey, 0, 1).unwrap();
    assert!(again.weakened_bytes > 0 && !again.weakens());
    assert!(plan(&survey, 0, 0).unwrap().weakens());
}

#[test]
fn plan_says_why_it_replaces_a_code_that_survives_the_failures() {
    let mut survey = cluster(1, 6);
    map_of(&mut survey).default_policy = "EC42".parse().unwrap();
    let narrower = plan(&survey, 0, 2).unwrap();
    assert_eq!(narrower.method, Method::Erasure { data: 3, parity: 2 });
    let why = narrower.advice().notes.remove(2).text;
    assert!(why.contains("4 data + 2 parity, needs 5 volumes for a write"), "{why}");
    assert_eq!(plan(&survey, 0, 1).unwrap().code_without_quorum, None);
}

#[test]
fn equal_parity_that_no_longer_survives_a_host_is_weaker() {
    let mut survey = cluster(3, 4);
    assert!(!plan(&survey, 0, 2).unwrap().weakens());
    data_of(report_of(&mut survey)).margins[1] = 1;
    assert!(plan(&survey, 0, 2).unwrap().weakens() && !plan(&survey, 1, 1).unwrap().weakens());
}

#[test]
fn plan_for_shrinking_names_the_policies_that_block_the_drain() {
    let mut survey = cluster(3, 3);
    let data = data_of(report_of(&mut survey));
    (data.policy, data.method) =
        ("EC63".parse().unwrap(), Some(Method::Erasure { data: 6, parity: 3 }));
    let mut request = GoalRequest { without: vec!["9".into()], ..Default::default() };
    request.include = Vec::from_iter(survey.goal_plan(&request).unwrap().blocking);
    assert_eq!(request.include[0].as_str(), "EC63");
    assert!(survey.goal_plan(&request).unwrap().blocking.is_empty());
}

/// Three hosts whose daemons all have one name. With `are_servers`, each node shares a process with its host's volumes.
fn at_one_name(name: &str, are_servers: bool) -> Survey {
    let mut survey = cluster(3, 4);
    let map = map_of(&mut survey);
    for volume in &mut map.volumes {
        volume.address = format!("{name}:{}", 7000 + volume.id.0.div_ceil(4));
    }
    for (port, node) in (if are_servers { 7001 } else { 6001 }..).zip(&mut map.nodes) {
        node.address = format!("{name}:{port}");
    }
    survey
}

#[test]
fn a_node_at_a_shared_name_may_stop_with_any_of_its_hosts() {
    assert!(at_one_name("proxy", true).keeps_majority_despite("host1", &[]));
    assert!(!at_one_name("proxy", false).keeps_majority_despite("host1", &[]));
    assert!(at_one_name("127.0.0.1", false).keeps_majority_despite("host1", &[]));

    let mut mixed = at_one_name("proxy", true);
    map_of(&mut mixed).nodes[2].address = "proxy:6000".into();
    assert!(!mixed.keeps_majority_despite("host1", &[]));
    assert!(mixed.keeps_majority_despite("host3", &[]));
}

#[test]
fn refusal_names_what_is_missing_and_a_goal_that_is_accepted() {
    let (mut one_machine, mut learners, mut full) = (cluster(3, 4), cluster(3, 4), cluster(3, 4));
    map_of(&mut one_machine).nodes[1].address = "10.0.1.1:6001".into();
    learners.nodes[1..].iter_mut().for_each(|node| node.replicas[0].state = "learner".into());
    map_of(&mut full).volumes.iter_mut().for_each(|volume| volume.free = GIB);
    for (survey, asked, missing, (hosts, disks)) in [
        (cluster(3, 4), (2, 0), "5 metadata nodes on 5 hosts (the cluster has 3 on 3", (1, 1)),
        (cluster(3, 1), (255, 255), "Cairn supports 5", (1, 1)),
        (cluster(3, 1), (1, 2), "3 disks outside the largest host (the cluster has 2)", (1, 1)),
        (cluster(1, 2), (0, 2), "3 disks (the cluster has 2)", (0, 1)),
        (one_machine, (1, 1), "the cluster has 3 on 2 hosts", (0, 2)),
        (at_one_name("proxy", false), (1, 1), "hosts that share a name", (0, 2)),
        (learners, (1, 0), "the cluster has 1 on 1 host", (0, 2)),
        (full, (0, 8), "more disk space", (0, 7)),
    ] {
        let message = plan(&survey, asked.0, asked.1).unwrap_err().message;
        let possible = format!("Possible now: --host-failures {hosts} --disk-failures {disks}");
        assert!(message.contains(missing) && message.ends_with(&possible), "{message}");
        plan(&survey, hosts, disks).unwrap();
    }
}

#[test]
fn shared_devices_and_providers_are_refused() {
    let mut survey = cluster(3, 2);
    for volume in &mut map_of(&mut survey).volumes {
        volume.standing.drive = Some(Drive { device: "8:0".into(), ..Default::default() });
    }
    let on_three_disks = plan(&survey, 1, 1).unwrap();
    assert!(on_three_disks.method.width() == 3 && !on_three_disks.shared_disks);
    assert!(plan(&survey, 1, 2).unwrap_err().message.contains("--force"));
    plan(&survey, 1, 0).unwrap();
    map_of(&mut survey).volumes.iter_mut().for_each(|volume| volume.standing.kind.remote = true);
    assert!(plan(&survey, 1, 0).unwrap_err().message.contains("provider"));
}

#[test]
fn recommendation_follows_the_hardware_and_keeps_a_stronger_goal() {
    for (survey, hosts, disks) in [
        (cluster(1, 1), 0, 0),
        (cluster(1, 2), 0, 1),
        (cluster(1, 6), 0, 2),
        (cluster(3, 1), 1, 1),
        (with_goal(cluster(3, 4), 0, 1), 1, 1),
        (with_goal(cluster(3, 4), 1, 2), 1, 2),
    ] {
        let plan = survey.goal_plan(&GoalRequest::default()).unwrap();
        assert_eq!(plan.failures, Failures { hosts, disks });
    }
}

#[test]
fn any_doubt_withdraws_goal_met() {
    let met = with_goal(cluster(3, 4), 1, 1);
    assert!(met.goal_statuses()[0].done && warnings(&met).is_empty());
    let doubts: [fn(&mut Survey); 10] = [
        |survey| data_of(report_of(survey)).margins[1] = 0,
        |survey| report_of(survey).current = false,
        |survey| report_of(survey).counting = true,
        |survey| report_of(survey).weakened = true,
        |survey| report_of(survey).goals.goals[0].epoch += 1,
        |survey| drop(survey.partitions.pop_first()),
        |survey| drop(survey.nodes.pop()),
        |survey| map_of(survey).epoch += 1,
        |survey| map_of(survey).volumes[0].liveness = Liveness::Down,
        |survey| survey.problems.push(Finding::Recovering { step: None }),
    ];
    for (index, doubt) in doubts.iter().enumerate() {
        let mut survey = met.clone();
        doubt(&mut survey);
        let status = &survey.goal_statuses()[0];
        assert!(!status.met && status.advice().verdict.starts_with("Goal not"), "{index}");
    }
}

#[test]
fn warnings_follow_growth_and_shrinking() {
    let mut survey = cluster(3, 4);
    assert!(warnings(&survey).is_empty());
    map_of(&mut survey).default_policy = "SINGLE".parse().unwrap();
    assert_eq!(warnings(&survey), ["stronger_goal"]);

    let mut survey = with_goal(cluster(1, 3), 0, 2);
    map_of(&mut survey).volumes = cluster(3, 4).map.volumes.clone();
    assert_eq!(warnings(&survey), ["stronger_goal", "cheaper_code"]);

    let mut survey = with_goal(cluster(3, 4), 1, 1);
    assert_eq!(survey.drain_plan(&[VolumeId(1)]).obstacle, None);
    let obstacle = survey.drain_plan(&[VolumeId(1), VolumeId(2)]).obstacle;
    assert!(matches!(obstacle, Some(Obstacle::Goal { .. })));
    for volume in &mut map_of(&mut survey).volumes[..2] {
        volume.administrative = Administrative::Out;
    }
    *data_of(report_of(&mut survey)) = data_of(report_of(&mut cluster(3, 4))).clone();
    assert_eq!(warnings(&survey), ["below_goal", "goal_unreachable"]);
    report_of(&mut survey).goals.restored_epoch = 100;
    assert_eq!(warnings(&survey), ["below_goal", "reencode_stuck", "goal_unreachable"]);
}

#[test]
fn slightly_better_code_is_not_worth_a_rewrite() {
    let mut survey = with_goal(cluster(1, 9), 0, 2);
    let larger = cluster(1, 20);
    map_of(&mut survey).volumes = larger.map.volumes.clone();
    let kept = plan(&survey, 0, 2).unwrap();
    assert_ne!(kept.method, plan(&larger, 0, 2).unwrap().method);
    assert_eq!(kept.bytes_to_rewrite, 0);
}
