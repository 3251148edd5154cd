//! Verdicts on clusters with several replica sets.

use super::{kinds, map, nodes, volume};
use crate::{Finding, GoalRequest, Kind, NodeStatus, Objection, Survey};
use model::{
    Failures, MemberReport, MoveReport, Node, NodeId, PartitionId, Policy, SetId, SetReport,
    SetsReport, Volume,
};
use std::sync::Arc;

pub(super) const A: &[u64] = &[1, 2, 3];
pub(super) const B: &[u64] = &[4, 5, 6];

pub(super) fn address(id: u64) -> String {
    format!("10.0.1.{id}:6000")
}

/// `voters` are those of the directory and of two data partitions. The first voter that responds leads.
pub(super) fn survey(count: u64, voters: [&[u64]; 3], silent: &[u64]) -> Survey {
    let mut map = map();
    map.nodes = (1..=count).map(|id| Node { id: NodeId(id), address: address(id) }).collect();
    for (partition, voters) in map.partitions.iter_mut().zip(&voters[1..]) {
        partition.members = voters.iter().copied().map(NodeId).collect();
    }
    let status = |id: u64| {
        let mut status = NodeStatus { id: NodeId(id), ..nodes().remove(1) };
        for (replica, voters) in status.replicas.iter_mut().zip(voters) {
            replica.leader = voters.iter().copied().find(|id| !silent.contains(id)).map(NodeId);
            if replica.leader == Some(NodeId(id)) {
                replica.state = "leader".into();
            } else if !voters.contains(&id) {
                replica.state = "learner".into();
            }
        }
        status
            .replicas
            .retain(|it| it.partition == PartitionId::DIRECTORY || it.state != "learner");
        status
    };
    let nodes = (1..=count).filter(|id| !silent.contains(id)).map(status).collect();
    Survey { nodes, ..Survey::new(Arc::new(map), Vec::new()) }
}

pub(super) fn report(sets: &[&[u64]]) -> SetsReport {
    let node = |id: &u64| MemberReport {
        id: NodeId(*id),
        address: address(*id),
        leaving: false,
        votes: true,
        copied: 0,
        leads: 0,
        trouble: None,
    };
    let mut report = SetsReport::default();
    for (number, ids) in (0..).zip(sets) {
        let set = SetReport {
            set: SetId(number),
            nodes: ids.iter().map(node).collect(),
            ..Default::default()
        };
        report.sets.push(set);
    }
    report
}

fn keeps_majority(survey: &Survey, sets: &SetsReport, stopping: u64) -> bool {
    let verdict = survey.may_stop_with_sets(&address(stopping), &[], sets);
    !verdict.objections.iter().any(|objection| matches!(objection, Objection::Majority { .. }))
}

#[test]
fn may_stop_is_exact_with_a_report_and_never_a_false_yes_without() {
    let five: &[u64] = &[4, 5, 6, 7, 8];
    for [first, second] in [[A, B], [A, five], [five, A]] {
        let count = (first.len() + second.len()) as u64;
        let sets = report(&[first, second]);
        let switching = [first, second].concat();
        for [one, two] in
            [[first, first], [first, second], [second, second], [first, &switching[..]]]
        {
            for mask in (0..1u32 << count).filter(|mask| mask.count_ones() <= 3) {
                let silent =
                    Vec::from_iter((1..=count).filter(|id| mask & (1u32 << (*id - 1)) != 0));
                let survey = survey(count, [first, one, two], &silent);
                for stopping in 1..=count {
                    let survives = |set: &[u64]| {
                        let left = set.iter().filter(|id| **id != stopping && !silent.contains(id));
                        2 * left.count() > set.len()
                    };
                    let is_safe = survives(first) && (two == first || survives(second));
                    let case = format!("{one:?} and {two:?} without {silent:?} and {stopping}");
                    assert_eq!(keeps_majority(&survey, &sets, stopping), is_safe, "{case}");
                    assert!(is_safe || !keeps_majority(&survey, &report(&[]), stopping), "{case}");
                }
            }
        }
    }
}

#[test]
fn five_founders_in_different_orders_are_one_set() {
    let survey = survey(5, [&[1, 2, 3, 4, 5], &[2, 3, 4, 5, 1], &[3, 4, 5, 1, 2]], &[]);
    assert!(!crate::voters::has_sets(&survey.map, &survey.nodes));
}

#[test]
fn a_lost_node_holds_up_only_its_own_set() {
    let survey = survey(6, [A, A, B], &[6]);
    let may_stop = (1..=6).filter(|id| keeps_majority(&survey, &report(&[]), *id));
    assert_eq!(Vec::from_iter(may_stop), [1, 2, 3, 6]);
}

#[test]
fn no_node_stops_while_the_voters_of_its_set_change() {
    let replaced = survey(7, [A, A, B], &[7]);
    assert!(!keeps_majority(&replaced, &report(&[]), 4), "node 7 may still vote");

    let survey = survey(6, [A, A, B], &[]);
    let mut sets = report(&[A, B]);
    sets.sets[1].partitions = vec![PartitionId(2)];
    sets.sets[1].groups = 1;
    assert!(keeps_majority(&survey, &sets, 1));
    assert!(!keeps_majority(&survey, &sets, 4));
}

#[test]
fn a_machine_without_volumes_is_found_by_the_name_that_its_node_reports() {
    let survey = survey(6, [A, A, B], &[]);
    let hosts = [(address(5), "node5".to_owned())].into();
    let named =
        |name| survey.metadata_machine_named(name, &hosts, survey.host_named(name).unwrap_err());
    assert_eq!(named("node5").unwrap(), "10.0.1.5");
    assert!(named("node6").unwrap_err().message.contains("address of its metadata node"));
}

#[test]
fn a_goal_plan_omits_only_a_set_that_is_sure_to_leave() {
    let mut survey = survey(6, [A, A, B], &[]);
    survey.partitions = super::goals::cluster(6, 1).partitions;
    // Hosts 4 to 6, and the nodes of the second set, are behind one name.
    let on_host = |id: u32| Volume {
        address: if id <= 3 { format!("10.0.1.{id}:7000") } else { format!("proxy:700{id}") },
        location: format!("host{id}.v{id}").parse().unwrap(),
        ..volume(id)
    };
    let map = Arc::make_mut(&mut survey.map);
    map.volumes = (1..=6).map(on_host).collect();
    map.policies = Policy::built_in();
    map.default_policy = "THREECOPIES".parse().unwrap();
    for node in &mut map.nodes[3..] {
        node.address = format!("proxy:600{}", node.id.0);
    }
    let plan_without = |hosts: &[&str]| {
        survey.goal_plan(&GoalRequest {
            failures: Some(Failures { hosts: 1, disks: 0 }),
            without: hosts.iter().map(ToString::to_string).collect(),
            ..Default::default()
        })
    };
    let message = plan_without(&["host6"]).unwrap_err().error.message;
    assert!(message.contains("one replica set has 3 on hosts that share a name"), "{message}");
    assert_eq!(plan_without(&["host4", "host5", "host6"]).unwrap().voters, 3);
}

#[test]
fn problems_are_found_by_set() {
    let Survey { map, mut nodes, .. } = survey(6, [A, A, B], &[]);
    for node in nodes.chunks(1) {
        assert_eq!(kinds(&map, node), [], "a node knows no leaders of other sets");
    }
    for node in &mut nodes[3..] {
        node.disk.as_mut().unwrap().low = true;
    }
    assert!(kinds(&map, &nodes).contains(&Kind::StoreFull));
    nodes[3].replicas[1].state = "candidate".into();
    assert!(kinds(&map, &nodes).contains(&Kind::NoLeader));
}

#[test]
fn warnings_name_full_busy_and_incomplete_sets_and_stuck_moves() {
    let kinds =
        |sets: &SetsReport| Vec::from_iter(Finding::of_sets(sets).iter().map(Finding::name));
    let mut sets = report(&[A, B]);
    sets.sets[0].partitions = vec![PartitionId(1), PartitionId(2)];
    sets.sets[0].bytes = 1 << 40;
    sets.sets.iter_mut().for_each(|set| set.free = Some(1 << 41));
    assert!(kinds(&sets).is_empty(), "the other set has room");
    sets.sets[0].apply_permille = 800;
    assert_eq!(kinds(&sets), ["set_needed"]);

    sets.sets[0].apply_permille = 0;
    sets.sets[1].nodes.iter_mut().for_each(|node| node.votes = false);
    let stuck = MoveReport { waits_for: Some("a node".to_owned()), ..Default::default() };
    sets.moves = vec![stuck; 2];
    assert_eq!(kinds(&sets), ["set_needed", "set_incomplete", "move_stuck"]);
}
