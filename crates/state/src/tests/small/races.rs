//! Commands that arrive between the packer's read and its own commands, and delayed commands.

use super::*;
use crate::{
    Commit, CommitMode, LockObject, LogTime, SetFrozen, Truncate,
    tests::harness::{DAY, properties},
};
use model::{ErrorKind::Conflict, Frozen, RequestId};

#[test]
fn a_pack_is_either_aborted_or_stored() {
    let mut stored = TestPartition::with_inline_objects(&[5]);
    let (mut aborted, pack) = (stored.clone(), stored.build_pack(1));
    stored.store_pack(&pack);
    assert_eq!(stored.expect_error_kind(abort(&pack)), Conflict);
    aborted.apply_ok(abort(&pack));
    assert_eq!(aborted.expect_error_kind(pack), Conflict);
    assert_eq!(aborted.store_pack(&aborted.build_pack(2)), 1);
}

#[test]
fn the_commands_of_a_pack_may_be_lost_duplicated_and_reordered() {
    let mut partition = TestPartition::with_inline_objects(&[5, 6, 7]);
    let commands = split_into_commands(&partition.build_pack(1));
    assert_eq!([2, 2, 0].map(|index| partition.store_pack(&commands[index])), [1, 0, 1]);
    assert_eq!(partition.pack_counts(), [1, 2, 1]);
    assert!(partition.pack_usage(&commands[0]).first_removed.is_some());
}

#[test]
fn the_first_of_several_packers_moves_an_object() {
    let mut partition = TestPartition::with_inline_objects(&[5, 6]);
    let [first, second, third] = [1, 2, 3].map(|number| partition.build_pack(number));
    let unpack = partition.build_unpack(4, &partition.small_objects()[0]);
    assert_eq!(
        [partition.store_pack(&split_into_commands(&first)[0]), partition.store_pack(&second)],
        [1, 1]
    );
    assert_eq!(
        [partition.expect_error_kind(third.clone()), partition.expect_error_kind(unpack)],
        [Conflict; 2]
    );
    partition.apply_ok(abort(&third));
}

#[test]
fn an_object_whose_location_changed_is_skipped() {
    let mut partition = TestPartition::with_inline_objects(&[5, 6]);
    let version = partition
        .apply_store(StoreObject { delete_at: Some(NOW), ..partition.build_small_store("o", 5) });
    for concurrent in [
        delete("o"),
        expire(vec![(object(), version)]),
        discard_data(None).into(),
        partition.build_small_store("o", 5).into(),
        partition.build_unpack(2, &partition.small_objects()[0]).into(),
    ] {
        let (mut partition, pack) = (partition.clone(), partition.build_pack(1));
        partition.apply_and_audit(concurrent);
        assert_eq!(partition.expect_error_kind(split_into_commands(&pack).remove(0)), Conflict);
        assert_eq!(partition.store_pack(&pack), 1);
        // The skipped bytes must eventually be deleted from the disks.
        assert_eq!(
            partition.pack_usage(&pack).first_removed,
            Some(LogTime::from_micros(partition.time))
        );
    }
}

#[test]
fn packing_ignores_and_preserves_tags_locks_ids_and_freezing() {
    let mut partition = TestPartition::with_inline_objects(&[5]);
    let pack = partition.build_pack(1);
    let version = pack.moves[0].from.version;
    let mut tag = update_metadata(Rules::S3, Which::Current);
    tag.changes.tags = Some(properties(&[("t", "u")]));
    partition.apply_ok(tag);
    partition.apply_ok(set_versioning(Versioning::Unlimited));
    partition.apply_ok(lock_container(None));
    partition.apply_ok(LockObject { hold: Some(true), ..lock_object(Which::Current) });
    partition.store(Rules::Swift, 1);
    partition.apply_ok(make_current(version, Some(NOW + 9)));
    assert_eq!(partition.expect_error_kind(discard_data(None)), ErrorKind::Denied);
    partition.apply_ok(Command::SetFrozen(SetFrozen {
        container: container(),
        frozen: Frozen::Forever,
        job: None,
    }));
    let visible_state = |partition: &TestPartition| {
        let object = partition.head_object(Which::Current);
        (object.entry, object.description, partition.version_summary(), partition.outbox())
    };
    let before = visible_state(&partition);
    assert_eq!(partition.store_pack(&pack), 1);
    partition.apply_and_audit(partition.build_unpack(2, &partition.small_objects()[0]));
    assert_eq!(visible_state(&partition), before);
}

#[test]
fn a_compacted_pack_is_kept_until_its_last_object_has_moved() {
    let mut partition = TestPartition::with_inline_objects(&[5, 6]);
    partition.store_pack(&partition.build_pack(1));
    for (command, (packs, deletions)) in
        split_into_commands(&partition.build_pack(2)).iter().zip([(2, 0), (1, 1)])
    {
        partition.store_pack(command);
        assert_eq!(
            (partition.pack_counts(), partition.deletions().len()),
            ([0, 2, packs], deletions)
        );
    }
    assert_eq!(partition.small_counters().moved_bytes, 11);
}

#[test]
fn a_late_command_never_brings_a_pack_back() {
    let mut partition = TestPartition::with_inline_objects(&[5, 6]);
    let commands = split_into_commands(&partition.build_pack(1));
    partition.store_pack(&commands[0]);
    partition.apply_ok(delete("o"));
    assert_eq!(partition.expect_error_kind(abort(&commands[1])), Conflict);
    assert_eq!(partition.expect_error_kind(commands[1].clone()), Conflict);
    partition.time += 4 * DAY;
    partition.drain_outbox();
    assert!(!read::has_tombstone(&partition.memory, &commands[1].extent.blob).unwrap());
    assert_eq!(partition.expect_error_kind(commands[1].clone()), Conflict);
}

#[test]
fn a_repeated_put_does_not_bring_a_deleted_object_back() {
    let mut partition = TestPartition::with_inline_objects(&[]);
    let (request, put) =
        (Some(RequestId([1; 16])), Command::from(partition.build_small_store("o", 5)));
    let first = partition.try_run(request, put.clone()).unwrap();
    partition.apply_ok(delete("o"));
    assert_eq!(partition.try_run(request, put).unwrap(), first);
    assert_eq!(partition.pack_counts(), [0; 3]);
}

#[test]
fn append_and_truncation_need_chunks() {
    let mut partition = TestPartition::with_inline_objects(&[5]);
    let append =
        Commit { mode: CommitMode::Append, ..partition.build_commit(&container(), "o", 4) };
    let truncate = Truncate {
        container: container(),
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: 5,
        expected_blobs: Vec::new(),
        keep_extents: 0,
        keep_metachunks: 0,
        tail: None,
        size: 0,
        delete_grace: 0,
    };
    for number in [1, 2] {
        assert_eq!(partition.expect_error_kind(append.clone()), Conflict);
        assert_eq!(partition.expect_error_kind(truncate.clone()), Conflict);
        partition.store_pack(&partition.build_pack(number));
    }
    let unpack = partition.build_unpack(3, &partition.small_objects()[0]);
    let expected_blobs = vec![unpack.extent.blob, append.blob];
    partition.apply_and_audit(unpack);
    assert_eq!(partition.expect_error_kind(Command::Abort { blob: expected_blobs[0] }), Conflict);
    partition.apply_ok(append);
    partition.apply_ok(Truncate { expected_size: 9, expected_blobs, ..truncate });
}
