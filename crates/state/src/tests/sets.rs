//! Replica sets, and the steps of a partition's move.

use super::harness::TestPartition;
use crate::{
    BeginRecovery, Command, InitCluster, SetMembers,
    kv::{RecordKind, admin::sets},
    read,
    reason::Reason,
};
use model::{
    Assignment, ClusterId, Holder, Member, Members, MoveSettings, Node, NodeId, PartitionId,
    Policy, SetChange, SetId, SetLayout,
};

const PARTITION: PartitionId = PartitionId(1);

fn node(id: u64) -> Node {
    Node { id: NodeId(id), address: format!("h{id}:1") }
}

fn voters(ids: &[u64]) -> Members {
    let member = |id: &u64| Member { id: NodeId(*id), address: node(*id).address, leaving: false };
    Members {
        nodes: ids.iter().map(member).collect(),
        voters: ids.iter().copied().map(NodeId).collect(),
        size: ids.len() as u32,
    }
}

fn command(change: SetChange) -> Command {
    Command::ChangeSets(Box::new(change))
}

fn replace(set: u32, expected: &[u64], members: Members) -> Command {
    command(SetChange::Members { set: SetId(set), expected: voters(expected), members })
}

fn replace_first(expected: &[u64], members: Members) -> Command {
    Command::SetMembers(Box::new(SetMembers { expected: voters(expected), members }))
}

fn begin(number: u64, to: u32) -> Command {
    command(SetChange::Begin { partition: PARTITION, number, to: SetId(to) })
}

fn switch(number: u64) -> Command {
    command(SetChange::Switch { partition: PARTITION, number })
}

fn cancel(number: u64) -> Command {
    command(SetChange::Cancel { partition: PARTITION, number })
}

fn finish(number: u64) -> Command {
    command(SetChange::Finish { partition: PARTITION, number })
}

fn drain(set: u32) -> Command {
    command(SetChange::Drain { set: SetId(set), draining: true })
}

fn rate(bytes_per_second: u64) -> Command {
    command(SetChange::Settings(MoveSettings { bytes_per_second, paused: true }))
}

fn founded_by(nodes: u64) -> TestPartition {
    let mut directory = TestPartition::new();
    let policies = Policy::built_in();
    directory.apply_ok(Command::InitCluster(InitCluster {
        cluster: ClusterId([1; 16]),
        nodes: (1..=nodes).map(node).collect(),
        partitions: 2,
        default_policy: policies[0].name.clone(),
        policies,
    }));
    directory
}

fn two_sets() -> TestPartition {
    let mut directory = founded_by(3);
    directory.apply_ok(replace(1, &[], voters(&[4, 5, 6])));
    directory
}

fn layout(directory: &TestPartition) -> SetLayout {
    read::set_layout(&directory.memory).unwrap()
}

/// The nodes at which clients look for `PARTITION`.
fn listed(directory: &TestPartition) -> Vec<u64> {
    let map = read::cluster_map(&directory.memory).unwrap().unwrap();
    map.partitions[0].members.iter().map(|id| id.0).collect()
}

#[track_caller]
fn assert_rejected(directory: &mut TestPartition, command: Command, reason: Reason) {
    let before = layout(directory);
    assert_eq!(directory.expect_error(command), reason.to_error());
    assert_eq!(layout(directory), before);
}

/// Every kind of change. Unlike the other samples, these need a cluster of three nodes.
pub(super) fn samples() -> Vec<Command> {
    let create = replace(1, &[], voters(&[4, 5, 6]));
    vec![create, begin(0, 1), cancel(1), finish(2), begin(3, 1), switch(4), drain(1), rate(1 << 21)]
}

pub(super) fn after_samples() -> TestPartition {
    let mut directory = founded_by(3);
    for command in samples() {
        let epoch = layout(&directory).epoch;
        directory.apply_ok(command);
        assert_eq!(layout(&directory).epoch, epoch + 1);
    }
    directory
}

#[test]
fn formats_stay_as_they_are() {
    let encoded: Vec<_> = samples().iter().map(|c| postcard::to_vec(c).unwrap()).collect();
    let expected: [&[u8]; 8] = [
        b"\x6f\0\x01\0\0\0\x03\x04\x04h4:1\0\x05\x04h5:1\0\x06\x04h6:1\0\x03\x04\x05\x06\x03",
        &[111, 2, 1, 0, 1],
        &[111, 4, 1, 1],
        &[111, 5, 1, 2],
        &[111, 2, 1, 3, 1],
        &[111, 3, 1, 4],
        &[111, 1, 1, 1],
        &[111, 6, 128, 128, 128, 1, 1],
    ];
    assert_eq!(encoded, expected);

    let records = after_samples().memory.0;
    assert_eq!(records[sets::key(SetId(1)).as_bytes()], [1, 1, 3, 4, 5, 6, 3, 4, 5, 6, 0, 3, 1, 0]);
    assert_eq!(records[sets::assignment_key(PARTITION).as_bytes()], [1, 1, 5, 0, 0, 1, 1, 4, 1, 0]);
    assert_eq!(records[sets::settings_key().as_bytes()], [1, 128, 128, 128, 1, 1, 0]);
}

#[test]
fn a_partition_returns_with_a_new_incarnation_that_outlives_the_other_set() {
    let mut directory = two_sets();
    for (step, nodes) in [
        (begin(0, 1), &[1, 2, 3][..]),
        (switch(1), &[1, 2, 3, 4, 5, 6]),
        (finish(2), &[4, 5, 6]),
        (replace_first(&[1, 2, 3], voters(&[1, 2, 7])), &[4, 5, 6]),
        (begin(3, 0), &[4, 5, 6]),
        (replace(1, &[4, 5, 6], voters(&[4, 5, 8])), &[4, 5, 8]),
        (switch(4), &[4, 5, 8, 1, 2, 7]),
        (finish(5), &[1, 2, 7]),
        (replace(1, &[4, 5, 8], Members::default()), &[1, 2, 7]),
    ] {
        directory.apply_ok(step);
        assert_eq!(listed(&directory), nodes);
    }
    let layout = layout(&directory);
    assert!(!layout.has_sets());
    assert_eq!(layout.directory_members(), voters(&[1, 2, 7]));
    assert_eq!(layout.assignment(PARTITION).home, Holder { set: SetId::FIRST, incarnation: 4 });
    directory.check_hash();
}

#[test]
fn a_step_needs_the_current_number_and_the_previous_stage() {
    let mut directory = two_sets();
    for (wrong_steps, next) in [
        (vec![begin(1, 1), begin(0, 0), switch(0), cancel(0), finish(0)], begin(0, 1)),
        (vec![begin(1, 1), switch(0), finish(1)], cancel(1)),
        (vec![switch(1), switch(2)], finish(2)),
        (vec![begin(0, 1)], begin(3, 1)),
        (vec![switch(1)], switch(4)),
        (vec![cancel(4), cancel(5), finish(2)], finish(5)),
    ] {
        for step in wrong_steps {
            assert_rejected(&mut directory, step, Reason::MoveChanged { partition: PARTITION });
        }
        directory.apply_ok(next);
    }
}

#[test]
fn changes_that_endanger_a_partition_are_rejected() {
    let mut directory = two_sets();
    directory.apply_ok(replace(2, &[], Members { voters: [].into(), size: 3, ..voters(&[7]) }));
    directory.apply_ok(replace(3, &[], voters(&[8, 9, 10])));
    directory.apply_ok(drain(3));
    directory.apply_ok(command(SetChange::Begin {
        partition: PartitionId(2),
        number: 0,
        to: SetId(1),
    }));
    let shrinking = Members { size: 1, ..voters(&[1, 2, 3]) };
    let taken = Reason::NodeInOtherSet { node: NodeId(4), set: SetId(1) };
    for (command, reason) in [
        (begin(0, 1), Reason::SetIsMoving { set: SetId(0) }),
        (begin(0, 2), Reason::SetTakesNoPartitions { set: SetId(2) }),
        (begin(0, 3), Reason::SetTakesNoPartitions { set: SetId(3) }),
        (begin(0, 4), Reason::NoSuchSet { set: SetId(4) }),
        (replace(1, &[4, 5, 6], Members::default()), Reason::SetHasPartitions { set: SetId(1) }),
        (replace(1, &[4, 5, 6], voters(&[4])), Reason::InvalidSetSize { set: SetId(1) }),
        (replace(1, &[], voters(&[11, 12, 13])), Reason::MembersChanged),
        (replace(4, &[], voters(&[4, 11, 12])), taken.clone()),
        (replace_first(&[1, 2, 3], voters(&[1, 2, 4])), taken),
        (replace_first(&[1, 2, 3], shrinking), Reason::InvalidSetSize { set: SetId(0) }),
        (drain(0), Reason::FirstSetStays),
        (rate(1000), Reason::MoveRateTooLow),
    ] {
        assert_rejected(&mut directory, command, reason);
    }
    let create = replace(1, &[], voters(&[4, 5, 6]));
    assert_rejected(&mut founded_by(1), create, Reason::InvalidSetSize { set: SetId(0) });
}

#[test]
fn a_recovery_drops_all_sets_and_admits_no_new_one() {
    let mut directory = after_samples();
    let recovery = BeginRecovery { generation: 5, backup_time: 4, node: node(9) };
    directory.apply_ok(Command::BeginRecovery(recovery));
    let kinds = [RecordKind::ReplicaSet, RecordKind::Assignment, RecordKind::MoveSettings];
    assert_eq!(directory.count_records(&kinds), 0);
    assert_eq!(layout(&directory).directory_members(), voters(&[9]));
    assert_eq!(layout(&directory).assignment(PARTITION), Assignment::default());
    assert_eq!(listed(&directory), [9]);
    assert_rejected(&mut directory, replace(1, &[], voters(&[4, 5, 6])), Reason::SetInRecovery);
}
