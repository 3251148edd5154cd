//! The choice among sources, and the refusals. Set 0 has the nodes 0 to 2, and partition 1. Set 1 has the nodes 3 to 5,
//! and partition 2.

use super::{
    Plan, Refusal,
    doubts::Purpose,
    evidence::{Candidate, Evidence, Failure, Kind, Trace, VolumeEvidence},
    refusal::decide,
};
use meta::backup::{
    DirectorySummary, Generation, LogPosition, PartitionState, Replica, SourceSummary, StateTimes,
    Voter,
};
use model::{
    Administrative, Assignment, ClusterId, Holder, Liveness, Member, NodeId, PartitionId, SetId,
    SetLayout, Volume, VolumeId,
};

const HOUR: u64 = 3_600_000_000;
const START: u64 = 1_700_000_000_000_000;
const NOW: u64 = START + 1000 * HOUR;
const MOVED: PartitionId = PartitionId(2);

fn layout() -> SetLayout {
    let mut layout = SetLayout::default();
    for n in 0..6u32 {
        let node = Member { id: NodeId(n.into()), address: format!("node{n}:1"), leaving: false };
        let members = &mut layout.sets.entry(SetId(n / 3)).or_default().members;
        members.voters.insert(node.id);
        members.nodes.push(node);
    }
    let home = Holder { set: SetId(1), incarnation: 1 };
    layout.assignments.insert(MOVED, Assignment { number: 3, home, moving: None });
    layout
}

/// Three hosts with two volumes each.
fn volumes() -> Vec<Volume> {
    let volume = |n: u32| Volume {
        id: VolumeId(n),
        identity: String::new(),
        address: format!("host{}:1", n / 2),
        location: "h.d".parse().unwrap(),
        capacity: 1,
        free: 1,
        score: 100,
        liveness: Liveness::Up,
        administrative: Administrative::In,
        trouble: None,
        standing: Default::default(),
        vitals: Default::default(),
    };
    (0..6).map(volume).collect()
}

/// A backup of a cluster that logs one entry an hour.
fn backup(name: &str, index: u64) -> Candidate {
    let time = START + index * HOUR;
    let state = |id: u32| PartitionState {
        position: LogPosition { term: 1, leader: 0, log_time: time, index },
        times: StateTimes { time, complete_until: time },
        buckets: Vec::from_iter((id > 0).then(|| format!("a/bucket{id}"))),
        ..Default::default()
    };
    let summary = SourceSummary {
        cluster: ClusterId([0; 16]),
        partitions: 2,
        node: None,
        directory: DirectorySummary { layout: layout(), volumes: volumes(), ..Default::default() },
        states: (0..3).map(|id| (PartitionId(id), state(id))).collect(),
    };
    Candidate { name: name.to_owned(), kind: Kind::File, summary, outdated: None }
}

fn replica(set: u64, incarnation: u64) -> Option<Replica> {
    let voter = |n| Voter { id: NodeId(n), address: format!("node{n}:1"), incarnation };
    let voters = vec![(3 * set..3 * set + 3).map(voter).collect()];
    Some(Replica { incarnation, is_member: true, voters })
}

fn node(n: u64, index: u64) -> Candidate {
    let mut node = Candidate { kind: Kind::Node, ..backup(&format!("dir{n}"), index) };
    let set = n / 3;
    node.summary.node = Some(NodeId(n));
    node.summary.states.remove(&PartitionId(if set == 0 { 2 } else { 1 }));
    for (id, state) in &mut node.summary.states {
        state.replica = if *id == MOVED { replica(1, 1) } else { replica(0, 0) };
    }
    node
}

fn changed(mut candidate: Candidate, change: impl Fn(&mut PartitionState)) -> Candidate {
    candidate.summary.states.values_mut().for_each(change);
    candidate
}

fn of(candidates: Vec<Candidate>) -> Evidence {
    Evidence { candidates, ..Default::default() }
}

fn on_volumes(searched: std::ops::Range<u32>, candidates: Vec<Candidate>) -> Evidence {
    let stored = candidates.into_iter().map(|it| Candidate { kind: Kind::Stored, ..it });
    let searched = searched.map(VolumeId).collect();
    let volumes = VolumeEvidence { searched, has_spread_backups: true, ..Default::default() };
    Evidence { volumes: Some(volumes), ..of(stored.collect()) }
}

fn trace(index: u64) -> Trace {
    Trace { name: "U".to_owned(), why: "too few".to_owned(), written: START + index * HOUR }
}

#[track_caller]
fn planned(evidence: &Evidence) -> Plan {
    decide(evidence, Purpose::Restore, false, NOW).unwrap().1
}

#[track_caller]
fn ordered(evidence: &Evidence) -> Plan {
    decide(evidence, Purpose::Restore, true, NOW).unwrap().1
}

#[track_caller]
fn refusal(evidence: &Evidence, purpose: Purpose) -> Box<Refusal> {
    decide(evidence, purpose, false, NOW).err().unwrap()
}

#[track_caller]
fn refused(evidence: &Evidence) -> String {
    let command = |servers: &[String], accept: bool| format!("{} {accept}", servers.join("+"));
    refusal(evidence, Purpose::Restore).text(command)
}

/// The source of each partition, with a star if the state is current.
fn sources(plan: &Plan) -> Vec<String> {
    let star = |is_current| if is_current { "*" } else { "" };
    plan.partitions.iter().map(|it| format!("{}{}", it.source, star(it.is_current))).collect()
}

#[test]
fn only_the_lost_set_goes_back() {
    let evidence = of(vec![backup("old", 10), node(0, 20), node(1, 20)]);
    assert!(refused(&evidence).contains("set 1 may have later changes on node3:1, node4:1"));
    let plan = ordered(&evidence);
    assert_eq!(sources(&plan), ["dir0*", "dir0*", "old"]);
    assert_eq!(plan.partitions[1].time, START + 20 * HOUR);
    assert_eq!(plan.partitions[2].time, START + 10 * HOUR);
    let text = plan.text();
    assert!(text.contains("(set 1), from old:\n  1 bucket: a/bucket2\n"), "{text}");
    assert!(!plan.rights_go_back() && !text.contains("cairn apply"), "{text}");
    assert!(decide(&evidence, Purpose::Backup, false, NOW).is_ok());
}

#[test]
fn a_backup_file_alone_needs_no_order() {
    let plan = planned(&of(vec![backup("old", 10), backup("new", 11), backup("older", 9)]));
    assert_eq!(sources(&plan), ["new"; 3]);
    assert!(plan.rights_go_back() && plan.warnings.is_empty());
}

#[test]
fn a_file_with_sets_of_different_ages_states_each_age() {
    let mut mixed = backup("mixed", 20);
    mixed.summary.states.insert(MOVED, backup("", 0).summary.states[&MOVED].clone());
    let text = planned(&of(vec![mixed])).text();
    assert!(text.contains("As of 2023-11-15T18:13:20Z (set 0), from mixed:\n  1 bucket"), "{text}");
    assert!(text.contains("As of 2023-11-14T22:13:20Z (set 1), from mixed:\n  1 bucket"), "{text}");
}

#[test]
fn an_idle_partition_is_not_older_than_the_others_of_its_node() {
    let mut busy = node(0, 20);
    busy.summary.states.get_mut(&PartitionId(1)).unwrap().times.time += 7;
    let evidence = of(vec![busy, backup("old", 10)]);
    let (selection, _) = decide(&evidence, Purpose::Restore, true, NOW).unwrap();
    let ages = selection.partitions.iter().map(|(id, it)| selection.aligned_times(*id, it).time);
    assert_eq!(
        Vec::from_iter(ages.map(|time| time - START)),
        [20 * HOUR + 7, 20 * HOUR + 7, 10 * HOUR]
    );
}

#[test]
fn a_lone_survivor_is_not_current() {
    let evidence = of(vec![node(0, 20), node(1, 19), node(4, 20)]);
    assert!(refused(&evidence).contains("set 1 may have later changes on node3:1, node5:1:"));
    assert_eq!(sources(&ordered(&evidence)), ["dir0*", "dir0*", "dir4"]);
}

#[test]
fn a_node_that_runs_empty_is_not_missed_and_one_that_runs_with_metadata_is() {
    let mut evidence = of(vec![node(0, 20), node(1, 20), node(4, 20)]);
    evidence.empty_nodes.insert("node3:1".to_owned());
    assert!(refused(&evidence).contains("set 1 may have later changes on node5:1:"));
    evidence.empty_nodes.insert("node5:1".to_owned());
    assert_eq!(sources(&planned(&evidence)), ["dir0*", "dir0*", "dir4"]);

    let mut evidence = of(vec![backup("old", 10)]);
    evidence.running_survivors.insert("node4:1".to_owned());
    assert!(refused(&evidence).contains("node4:1 runs, and still has its metadata"));
}

#[test]
fn one_dead_disk_of_six_hides_no_backup_if_the_others_have_none() {
    let with_searched = |count: u32| {
        let searched = (0..count).map(VolumeId).collect();
        let volumes = Some(VolumeEvidence { searched, ..Default::default() });
        Evidence { volumes, ..of(vec![backup("file", 10)]) }
    };
    assert_eq!(sources(&planned(&with_searched(5))), ["file"; 3]);
    assert!(refused(&with_searched(4)).contains("2 volumes of host2:1"));
}

#[test]
fn a_survivor_is_dated_by_its_last_change_too() {
    let idle = |n| changed(node(n, 20), |state| state.times.complete_until = START);
    let text = ordered(&of(vec![idle(0), idle(3)])).text();
    assert!(text.contains("As of 2023-11-14T22:13:20Z (set 0)"), "{text}");
    assert!(text.contains("some changes until 2023-11-15T18:13:20Z"), "{text}");
}

#[test]
fn a_set_without_any_source_starts_empty_only_on_order() {
    let evidence = of(vec![node(0, 20), node(1, 20)]);
    assert!(refused(&evidence).contains("Empty (set 1), for lack of a source"));
    assert_eq!(sources(&ordered(&evidence)), ["dir0*", "dir0*", "no source"]);
}

#[test]
fn a_set_without_any_source_asks_for_the_hosts_that_may_have_a_backup() {
    let mut evidence = on_volumes(0..2, Vec::new());
    evidence.candidates.extend([node(0, 20), node(1, 20)]);
    evidence.traces.push(trace(10));
    assert_eq!(refusal(&evidence, Purpose::Restore).servers, ["host1:1", "host2:1"]);
    assert!(refused(&evidence).contains("U may be newer, but cannot be read"));
}

#[test]
fn no_backup_is_written_without_a_set() {
    let evidence = of(vec![node(0, 20), node(1, 20)]);
    let refusal = decide(&evidence, Purpose::Backup, true, NOW).err().unwrap();
    assert!(refusal.plan.is_none());
    assert!(refusal.reasons[0].contains("from set 1") && refusal.reasons[0].contains("node4:1"));
}

#[test]
fn a_replica_that_a_move_left_behind_is_no_survivor() {
    let with_leftover = |n| {
        let mut leftover = backup("", 5).summary.states.remove(&MOVED).unwrap();
        leftover.replica = replica(0, 0);
        let mut node = node(n, 20);
        node.summary.states.insert(MOVED, leftover);
        node
    };
    let mut evidence = of(vec![with_leftover(0), with_leftover(1)]);
    assert!(refusal(&evidence, Purpose::Backup).reasons[0].contains("replica from set 1"));
    assert_eq!(sources(&ordered(&evidence))[2], "dir0");
    evidence.candidates.push(backup("file", 6));
    assert_eq!(sources(&ordered(&evidence))[2], "file");
    evidence.candidates.extend([node(3, 19), node(4, 20)]);
    assert_eq!(sources(&planned(&evidence))[2], "dir4*");
}

#[test]
fn a_half_copied_replica_is_no_survivor() {
    let learner = changed(node(3, 2), |state| {
        state.replica = Some(Replica { is_member: false, incarnation: 1, ..replica(0, 0).unwrap() })
    });
    let evidence = of(vec![node(0, 20), node(1, 20), learner]);
    assert!(refusal(&evidence, Purpose::Backup).reasons[0].contains("replica from set 1"));
}

#[test]
fn a_change_of_voters_needs_a_quorum_of_both_lists() {
    let switching = |n| {
        changed(node(n, 20), |state| {
            let voters = &mut state.replica.as_mut().unwrap().voters;
            if voters[0][0].incarnation == 1 {
                voters.extend(replica(0, 2).unwrap().voters);
            }
        })
    };
    let evidence = of(vec![node(0, 20), node(1, 20), switching(3), switching(4)]);
    assert_eq!(sources(&ordered(&evidence))[2], "dir3");
}

#[test]
fn an_outdated_directory_neither_counts_nor_beats_a_newer_backup() {
    let outdated = || Candidate { outdated: Some("it is quarantined".to_owned()), ..node(3, 5) };
    let mut evidence = of(vec![node(0, 20), node(1, 20), outdated(), node(4, 4)]);
    let plan = ordered(&evidence);
    assert_eq!(sources(&plan)[2], "dir3");
    assert_eq!(plan.partitions[2].time, START + 5 * HOUR);
    assert!(plan.text().contains("dir3 is an older copy of its node: it is quarantined"));
    evidence.candidates.push(backup("file", 10));
    assert_eq!(sources(&ordered(&evidence))[2], "file");
}

#[test]
fn a_newer_backup_reveals_that_a_quorum_was_rolled_back() {
    let mut file = backup("file", 10);
    file.summary.states.get_mut(&PartitionId(1)).unwrap().position.index += 1;
    let plan = ordered(&of(vec![node(0, 10), node(1, 10), node(2, 10), file]));
    assert!(plan.partitions.iter().all(|partition| !partition.is_current));
    assert_eq!(plan.partitions[1].source, "file");
}

#[test]
fn no_plan_vouches_for_directories_that_may_have_been_rolled_back() {
    let mut evidence = of((0..6).map(|n| node(n, 10)).collect());
    let text = planned(&evidence).text();
    assert!(text.starts_with("As of the last change at 2023-11-15T08:13:20Z"), "{text}");

    evidence.candidates.iter_mut().for_each(|it| it.summary.directory.was_rolled_back = true);
    let plan = planned(&evidence);
    assert!(plan.partitions.iter().all(|it| !it.is_current && it.complete_until == 0));
    assert!(plan.rights_go_back() && plan.text().contains("after a rollback"), "{plan:?}");
}

#[test]
fn the_choice_between_two_histories_needs_an_order() {
    let in_term = |term, index, candidate| {
        changed(candidate, |state| {
            state.position.term = term;
            state.position.index = index;
        })
    };
    let before = || in_term(2, 30, backup("before", 30));
    let with_fewer_terms = of(vec![before(), in_term(1, 40, backup("after", 40))]);
    assert!(refused(&with_fewer_terms).contains("after has changes that before lacks"));
    let with_fewer_entries = of(vec![before(), in_term(3, 20, backup("after", 40))]);
    assert!(refused(&with_fewer_entries).contains("before has changes that after lacks"));
    assert_eq!(sources(&planned(&of(vec![before(), in_term(3, 31, backup("on", 40))]))), ["on"; 3]);
}

#[test]
fn an_uncommitted_tail_loses_to_a_later_leader() {
    let later_leader = changed(backup("file", 15), |state| state.position.term = 2);
    assert_eq!(sources(&ordered(&of(vec![node(0, 20), later_leader]))), ["file"; 3]);
}

#[test]
fn a_date_from_the_future_does_not_make_a_backup_the_newest() {
    let ahead = || changed(backup("ahead", 10), |state| state.times.time = 2 * NOW);
    assert_eq!(sources(&planned(&of(vec![ahead(), backup("later", 11)]))), ["later"; 3]);
    assert_eq!(sources(&planned(&of(vec![ahead(), backup("equal", 10)]))), ["equal"; 3]);

    let evidence = of(vec![ahead(), backup("earlier", 9)]);
    assert!(refused(&evidence).contains("correct the clock"));
    let directory = ordered(&evidence).partitions.remove(0);
    assert_eq!((&*directory.source, directory.time, directory.complete_until), ("ahead", NOW, 0));
}

#[test]
fn generations_are_never_mixed_and_an_unfinished_restore_may_be_a_trial() {
    let restored = |name, began, is_recovering| {
        let mut restored =
            changed(backup(name, 1), |state| state.restored_from = START + 10 * HOUR);
        restored.summary.directory.generation = Generation { number: 7, began };
        restored.summary.directory.is_recovering = is_recovering;
        restored
    };
    let plan = planned(&of(vec![node(0, 10), restored("new", 1, true)]));
    assert_eq!((sources(&plan), plan.warnings.len()), (vec!["new".to_owned(); 3], 0));
    let plan = planned(&of(vec![node(0, 20), restored("new", 1, false)]));
    assert!(plan.warnings[0].starts_with("dir0 is not used"), "{plan:?}");
    assert!(refused(&of(vec![node(0, 20), restored("new", 1, true)])).contains("a trial"));

    let twin = changed(restored("twin", 1, false), |state| state.position.term = 9);
    assert_eq!(sources(&planned(&of(vec![twin, restored("new", 2, false)]))), ["new"; 3]);
}

#[test]
fn only_an_unreadable_backup_that_may_be_newer_needs_an_order() {
    let mut evidence = on_volumes(0..6, vec![backup("stored", 10)]);
    evidence.traces.push(trace(9));
    assert!(planned(&evidence).warnings.is_empty());
    evidence.traces.push(trace(11));
    assert!(refused(&evidence).contains("U may be newer, but cannot be read"));
    assert_eq!(ordered(&evidence).accepted.len(), 1);
}

#[test]
fn an_unreadable_source_needs_an_order() {
    let mut evidence = of(vec![backup("file", 10)]);
    evidence.failures.push(Failure { message: "cannot read X".to_owned(), kind: None });
    assert!(refused(&evidence).contains("cannot read X"));
    assert!(ordered(&evidence).text().contains("warning: cannot read X"));
}

#[test]
fn missing_hosts_are_named_but_one_dead_disk_hides_nothing() {
    let text = refused(&on_volumes(0..2, vec![backup("stored", 10)]));
    assert!(text.contains("2 volumes of host1:1, 2 volumes of host2:1"), "{text}");
    assert!(text.contains("`host1:1+host2:1 false`") && text.ends_with("` true`"), "{text}");
    assert_eq!(sources(&planned(&on_volumes(0..5, vec![backup("stored", 10)]))), ["stored"; 3]);
}

#[test]
fn empty_metadata_is_suggested_only_without_any_trace_of_a_backup() {
    let mut evidence = on_volumes(0..2, Vec::new());
    assert!(refused(&evidence).contains("--without-backup"));
    evidence.traces.push(trace(1));
    assert!(!refused(&evidence).contains("--without-backup"));
    assert!(decide(&evidence, Purpose::Restore, true, NOW).is_err());
}

#[test]
fn the_text_names_only_some_buckets() {
    let many = || (0..1000).map(|n| format!("a/b{n:03}")).collect();
    let text =
        planned(&of(vec![changed(backup("file", 1), |state| state.buckets = many())])).text();
    assert!(
        text.contains("a/b000") && text.contains("and 2990 more") && text.len() < 1000,
        "{text}"
    );
}
