//! The decisions of a move, on set 0 with nodes 1 to 3 and set 1 with nodes 4 to 6.

use super::{
    group::{MembershipChange, next_change},
    orders::apply_order,
    planner::MovePlanner,
    reports::GroupReports,
    rules::{check_join, check_new_voters, check_target},
    stages::{MoveStep, next_step},
};
use crate::{
    consensus::raft::{SNAPSHOT_DEADLINE, raft_node},
    peers::peer_set::PeerSet,
};
use model::{
    Administrative, Assignment, ClusterId, ClusterMap, Failures, Goal, Goals, Holder, Liveness,
    Member, Members, MoveStage, NodeId, PartitionId, PartitionMove, PartitionTable, ReplicaSet,
    SetChange, SetId, SetLayout, Volume, VolumeId,
};
use proto::v1::{
    GroupsReport,
    change_sets_request::{Change, Move},
    groups_report::Group,
};
use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc};

const PARTITION: PartitionId = PartitionId(1);
const TARGET: Holder = Holder { set: SetId(1), incarnation: 7 };

type Nodes = RangeInclusive<u64>;

fn address(id: u64) -> String {
    format!("host{id}:1")
}

fn layout(stage: Option<MoveStage>) -> SetLayout {
    let set = |ids: Nodes| {
        let member = |id| Member { id: NodeId(id), address: address(id), leaving: false };
        let nodes = ids.clone().map(member).collect();
        ReplicaSet {
            members: Members { nodes, voters: ids.map(NodeId).collect(), size: 3 },
            draining: false,
        }
    };
    let moving = stage.map(|stage| PartitionMove { to: TARGET, stage });
    SetLayout {
        sets: [(SetId::FIRST, set(1..=3)), (TARGET.set, set(4..=6))].into(),
        assignments: [(PARTITION, Assignment { number: 8, home: Holder::default(), moving })]
            .into(),
        ..SetLayout::default()
    }
}

fn peer_set(voters: Nodes, nodes: Nodes) -> PeerSet {
    let nodes = nodes.map(|id| (id, address(id))).collect();
    PeerSet { since: (1, 1), voter_sets: vec![voters.collect()], nodes }
}

fn incarnations(nodes: Nodes, in_target: u64) -> BTreeMap<u64, u64> {
    nodes.map(|id| (id, if id > 3 { in_target } else { 0 })).collect()
}

/// All six nodes report the same membership, which gives set 1 the incarnation `named`.
fn reports(layout: SetLayout, voters: Nodes, nodes: Nodes, named: u64) -> GroupReports {
    let mut reports = GroupReports { layout: Arc::new(layout), nodes: BTreeMap::new() };
    for (node, incarnation) in incarnations(1..=6, TARGET.incarnation) {
        let group = Group {
            partition: PARTITION.0,
            incarnation,
            applied: 1000,
            leads: node == *voters.start(),
            settled: Some(peer_set(voters.clone(), nodes.clone()).into()),
            incarnations: incarnations(nodes.clone(), named),
            ..Group::default()
        };
        let report =
            GroupsReport { node, groups: vec![group], usable: 1 << 30, ..GroupsReport::default() };
        reports.nodes.insert(NodeId(node), report);
    }
    reports
}

fn node(reports: &mut GroupReports, id: u64) -> &mut GroupsReport {
    reports.nodes.get_mut(&NodeId(id)).expect("the node has reported")
}

fn step(reports: &GroupReports) -> MoveStep {
    next_step(
        reports,
        PARTITION,
        reports.layout.assignment(PARTITION).moving.expect("a move is running"),
    )
}

#[test]
fn a_group_follows_the_stages_of_a_move() {
    let learners = (4..=6).map(|id| (id, raft_node(&address(id), 7))).collect();
    let remove = |nodes: Nodes| Some(MembershipChange::RemoveNodes(nodes.collect()));
    let switch = Some(MembershipChange::ReplaceAllVoters([4, 5, 6].into()));
    for (stage, voters, nodes, named, expected) in [
        (MoveStage::Copy, 1..=3, 1..=3, 7, Some(MembershipChange::SetNodes(learners))),
        (MoveStage::Copy, 1..=3, 1..=6, 7, None),
        (MoveStage::Switch, 1..=3, 1..=6, 7, switch),
        (MoveStage::Switch, 4..=6, 1..=6, 7, remove(1..=3)),
        (MoveStage::Switch, 4..=6, 4..=6, 7, None),
        (MoveStage::Cancel, 1..=3, 1..=6, 7, remove(4..=6)),
        // Learners of an earlier move leave, and voters of a later move stay.
        (MoveStage::Copy, 1..=3, 1..=6, 4, remove(4..=6)),
        (MoveStage::Copy, 4..=6, 1..=6, 10, None),
    ] {
        let group = peer_set(voters, nodes.clone());
        let change =
            next_change(&layout(Some(stage)), PARTITION, &group, &incarnations(nodes, named));
        assert_eq!(change, expected, "{stage:?} with {group:?}");
    }
}

#[test]
fn the_directory_keeps_a_leaving_node_that_votes_in_its_set() {
    let mut layout = layout(None);
    let change = |layout: &SetLayout| {
        next_change(
            layout,
            PartitionId::DIRECTORY,
            &peer_set(1..=3, 1..=6),
            &incarnations(1..=6, 0),
        )
    };
    layout.sets.entry(TARGET.set).or_default().members.nodes[0].leaving = true;
    assert_eq!(change(&layout), None);
    assert!(apply_order(&mut layout, Change::Remove(1)).is_ok());
    assert!(matches!(apply_order(&mut layout, Change::Remove(9)), Ok(None)));
    assert_eq!(change(&layout), Some(MembershipChange::RemoveNodes([4, 5, 6].into())));
}

#[test]
fn a_copy_ends_when_every_target_has_caught_up() {
    let copying = |named| reports(layout(Some(MoveStage::Copy)), 1..=3, 1..=6, named);
    assert!(
        matches!(step(&copying(4)), MoveStep::Wait(_)),
        "the log of an earlier move is replayed"
    );
    let mut reports = copying(7);
    assert_eq!(step(&reports), MoveStep::Switch);
    node(&mut reports, 6).groups[0].applied = 500;
    assert_eq!(step(&reports), MoveStep::Wait("host6:1 has not caught up".to_owned()));
    reports.nodes.remove(&NodeId(6));
    assert_eq!(step(&reports), MoveStep::Blocked("host6:1 of set 1 does not respond".to_owned()));
    node(&mut reports, 5).usable = 0;
    assert_eq!(step(&reports), MoveStep::Cancel);
}

#[test]
fn a_switch_ends_only_with_a_settled_group_of_the_new_replicas() {
    let switching = |nodes, named| reports(layout(Some(MoveStage::Switch)), 4..=6, nodes, named);
    assert_ne!(step(&switching(1..=6, 7)), MoveStep::Finish);
    assert_ne!(step(&switching(4..=6, 4)), MoveStep::Finish);
    let mut reports = switching(4..=6, 7);
    assert_eq!(step(&reports), MoveStep::Finish);
    for id in 4..=6 {
        node(&mut reports, id).groups[0].settled = None;
    }
    assert_ne!(step(&reports), MoveStep::Finish);
}

#[test]
fn orders_can_be_repeated_and_a_switch_cannot_be_cancelled() {
    let move_to = |to| Change::Relocate(Move { partition: PARTITION.0, to });
    assert!(apply_order(&mut layout(Some(MoveStage::Switch)), move_to(0)).is_err());
    let mut layout = layout(None);
    for (order, change) in [
        (move_to(1), SetChange::Begin { partition: PARTITION, number: 8, to: TARGET.set }),
        (move_to(0), SetChange::Cancel { partition: PARTITION, number: 9 }),
        (Change::Drain(1), SetChange::Drain { set: TARGET.set, draining: true }),
    ] {
        assert_eq!(apply_order(&mut layout, order), Ok(Some(change)));
        assert_eq!(apply_order(&mut layout, order), Ok(None));
    }
    for order in
        [Change::Remove(1), Change::Drain(0), Change::Drain(2), Change::Rate(0), move_to(2)]
    {
        assert!(apply_order(&mut layout, order).is_err(), "{order:?}");
    }
}

#[test]
fn a_drain_needs_room_but_not_all_of_its_own_nodes() {
    let mut layout = layout(None);
    layout.assignments.entry(PARTITION).or_default().home = TARGET;
    layout.sets.entry(TARGET.set).or_default().draining = true;
    layout.settings.paused = true;
    let mut reports = reports(layout, 4..=6, 4..=6, 7);
    reports.nodes.remove(&NodeId(6));
    for (usable, fits) in [(1 << 30, true), (0, false)] {
        node(&mut reports, 2).usable = usable;
        let planner = MovePlanner {
            reports: &reports,
            map: map_with(&[]).into(),
            goals: Arc::default(),
            hooks: Default::default(),
        };
        assert_eq!(planner.check_drains().is_ok(), fits);
        assert_eq!(planner.planned_moves()[0].obstacle.is_none(), fits);
    }
}

/// A map with a volume at each address and location.
fn map_with(volumes: &[(&str, &str)]) -> ClusterMap {
    let volume = |(id, (address, location)): (u32, &(&str, &str))| Volume {
        id: VolumeId(id),
        identity: String::new(),
        address: (*address).to_owned(),
        location: location.parse().unwrap(),
        capacity: 0,
        free: 0,
        score: 0,
        liveness: Liveness::Up,
        administrative: Administrative::In,
        trouble: None,
        standing: Default::default(),
        vitals: Default::default(),
    };
    ClusterMap {
        epoch: 1,
        cluster: ClusterId([1; 16]),
        nodes: Vec::new(),
        volumes: (1..).zip(volumes).map(volume).collect(),
        policies: Vec::new(),
        classes: BTreeMap::new(),
        default_policy: "EC22".parse().unwrap(),
        partitions: Vec::new(),
        slots: PartitionTable::even(1),
    }
}

#[test]
fn a_successor_at_a_shared_name_votes_only_once_it_is_known_to_be_on_another_host() {
    let mut members = layout(None).sets[&TARGET.set].members.clone();
    members.nodes[2].leaving = true;
    members.nodes.push(Member { id: NodeId(7), address: String::new(), leaving: false });
    members.nodes.iter_mut().for_each(|node| node.address = format!("proxy:{}", node.id.0));
    let voters = [4, 5, 7].map(NodeId).into();
    for (third_volume, may_join, may_vote) in [
        (("proxy:7", "c.v"), true, true),
        (("proxy:7", "a.w"), false, false),
        (("proxy:9", "c.v"), true, false),
    ] {
        let map = map_with(&[("proxy:4", "a.v"), ("proxy:5", "b.v"), third_volume]);
        assert_eq!(check_join(&map, TARGET.set, &members).is_ok(), may_join);
        assert_eq!(check_new_voters(&map, TARGET.set, &members, &voters).is_ok(), may_vote);
    }
}

#[test]
fn a_possible_majority_on_one_host_does_not_excuse_a_certain_one() {
    let mut members = layout(None).sets[&TARGET.set].members.clone();
    members.nodes[2].leaving = true;
    members.nodes.push(Member { id: NodeId(7), address: String::new(), leaving: false });
    members.nodes.iter_mut().for_each(|node| node.address = format!("proxy:{}", node.id.0));
    let voters = [4, 5, 7].map(NodeId).into();
    for (successor, may_vote) in [("c.w", true), ("b.w", false)] {
        // Node 4 has no volume, so its host is unknown.
        let map = map_with(&[("proxy:5", "b.v"), ("proxy:6", "c.v"), ("proxy:7", successor)]);
        assert_eq!(check_new_voters(&map, TARGET.set, &members, &voters).is_ok(), may_vote);
    }
}

#[test]
fn a_goal_of_two_hosts_needs_a_target_on_five_hosts() {
    for (hosts, fifth, fits) in [(1, "a:2", true), (2, "a:2", false), (2, "e:1", true)] {
        let goal = Goal {
            policy: "EC22".parse().unwrap(),
            failures: Failures { hosts, disks: 0 },
            replaces: [].into(),
            epoch: 1,
        };
        let goals = Goals { goals: vec![goal], ..Default::default() };
        let voters: Vec<_> = (4..)
            .zip(["a:1", "b:1", "c:1", "d:1", fifth])
            .map(|(id, address)| Member { id: NodeId(id), address: address.into(), leaving: false })
            .collect();
        let result = check_target(&map_with(&[]), &goals, TARGET.set, &Vec::from_iter(&voters));
        assert_eq!(result.is_ok(), fits, "{hosts} hosts with {fifth}");
    }
}

#[test]
fn no_host_gains_the_majority_of_a_set() {
    let map = map_with(&[]);
    let mut members = layout(None).sets[&TARGET.set].members.clone();
    members.nodes[2].leaving = true;
    let voters = [4, 5, 7].map(NodeId).into();
    for (successor, is_allowed) in [("host7:1", true), ("host6:1", true), ("host4:2", false)] {
        let mut members = members.clone();
        members.nodes.push(Member { id: NodeId(7), address: successor.to_owned(), leaving: false });
        assert_eq!(check_join(&map, TARGET.set, &members).is_ok(), is_allowed);
        assert_eq!(check_new_voters(&map, TARGET.set, &members, &voters).is_ok(), is_allowed);
    }
}

#[test]
fn a_set_that_is_too_small_for_a_goal_takes_no_partition() {
    let reports = reports(layout(None), 1..=3, 1..=3, 7);
    let check = |hosts| {
        let goal = Goal {
            policy: "EC22".parse().unwrap(),
            failures: Failures { hosts, disks: 0 },
            replaces: [].into(),
            epoch: 1,
        };
        let goals = Arc::new(Goals { goals: vec![goal], ..Goals::default() });
        MovePlanner {
            reports: &reports,
            map: map_with(&[]).into(),
            goals,
            hooks: Default::default(),
        }
        .check_move(PARTITION, TARGET.set)
    };
    assert_eq!(check(1), Ok(()));
    assert!(check(2).unwrap_err().message.contains("needs 5 voters in set 1"));
}

#[test]
fn three_copies_must_fit_in_half_of_the_snapshot_deadline() {
    let mut reports = reports(layout(None), 1..=3, 1..=3, 7);
    let largest = reports.layout.settings.bytes_per_second * (SNAPSHOT_DEADLINE.as_secs() / 2) / 3;
    for id in 4..=6 {
        node(&mut reports, id).usable = 1 << 60;
    }
    let mut check = |bytes| {
        node(&mut reports, 1).groups[0].bytes = bytes;
        let planner = MovePlanner {
            reports: &reports,
            map: map_with(&[]).into(),
            goals: Arc::default(),
            hooks: Default::default(),
        };
        planner.check_move(PARTITION, TARGET.set)
    };
    assert_eq!(check(largest), Ok(()));
    assert!(check(largest + 1).unwrap_err().message.contains("would take more than 12 hours"));
}
