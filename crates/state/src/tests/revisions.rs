//! Examples of the rules for revisions, their limits, and the records of release 0.1.

use super::{
    harness::{TestPartition, delete, extent},
    level,
    objects::*,
};
use crate::{
    Command, CommandResponse, Commit, CommitMode, Date, DeleteObject, DescribeObject, StoreObject,
    UpdateContainer, UpdateObject, kv::RecordKind, read,
};
use model::{
    ErrorKind, Precondition,
    Rules::{self, S3, Swift},
    Version, Versioning, Which,
};

fn write_marker(silent: bool) -> Command {
    Command::DeleteObject(DeleteObject {
        container: container(),
        object: object(),
        version: None,
        is_expiry: silent,
        marker_policy_if_missing: Some("EC22".parse().unwrap()),
        precondition: Precondition::None,
        delete_grace: 1000,
    })
}

fn delete_empty(rules: Rules) -> Command {
    Command::DeleteEmptyContainer { container: container(), rules }
}

/// Versions, bytes, current versions and their bytes.
fn counters(partition: &TestPartition) -> [u64; 4] {
    let info = read::show_container(&partition.memory, &container()).unwrap();
    [info.objects, info.bytes, info.live_objects, info.live_bytes]
}

/// A partition with two versions that the gateway of release 0.1 wrote.
fn partition_with_legacy_versions() -> (TestPartition, [Version; 2]) {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
    partition.apply_ok(legacy_versions_enabled(true));
    let versions = [1, 2].map(|size| partition.put_commit(partition.build_legacy_version(size)));
    (partition, versions)
}

#[test]
fn s3_and_swift_take_turns_on_one_object() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.store(S3, 1);
    partition.apply_ok(set_versioning(Versioning::Unlimited));
    let [second, third] = [2, 3].map(|size| partition.store(S3, size));
    let steps: [(Command, &str); 6] = [
        (make_current(second, None).into(), "3 [2] 1n"),
        (set_versioning(Versioning::Paused).into(), "3 [2] 1n"),
        (partition.build_store(S3, 4).into(), "[4n] 3 2"),
        (remove(S3, Which::Current).into(), "[xn] 3 2"),
        (remove(S3, Which::Null).into(), "[3] 2"),
        (remove(Swift, Which::Number(third)).into(), "2"),
    ];
    for (command, left) in steps {
        partition.apply_ok(command);
        assert_eq!(partition.version_summary(), left);
    }
}

#[test]
fn kept_versions_survive_repeated_deletes_after_versions_are_turned_off() {
    for versioning in [Versioning::Suspended, Versioning::Disabled] {
        for rules in [S3, Swift] {
            let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
            for size in 1..=3 {
                partition.store(rules, size);
            }
            partition.apply_ok(set_versioning(versioning));
            partition.apply_ok(remove(rules, Which::Current));
            partition.apply_ok(remove(rules, Which::Current));
            let replaced =
                read::replaced_bytes(&partition.memory, &container(), &object(), Date::MIN);
            assert_eq!(replaced.unwrap(), 0);
            partition.store(rules, 4);
            assert_eq!(partition.version_summary(), "[4n] 2 1");
        }
    }
}

#[test]
fn swift_gives_an_id_to_or_removes_a_null_version_below_an_s3_write() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.store(S3, 1);
    partition.apply_ok(set_versioning(Versioning::Unlimited));
    partition.store(S3, 2);
    let mut other = partition.clone();
    partition.store(Swift, 3);
    other.apply_ok(remove(Swift, Which::Null));
    assert_eq!([partition.version_summary(), other.version_summary()], ["[3] 2 1", "[2]"]);
}

#[test]
fn native_changes_move_the_expiry_that_swift_set() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.apply_ok(StoreObject { delete_at: Some(NOW + 5), ..partition.build_store(Swift, 1) });
    let (mode, delete_at) = (CommitMode::Append, Some(NOW + 9));
    let commands: [Command; 3] = [
        UpdateObject { delete_at: Some(delete_at), ..touch(None) }.into(),
        DescribeObject { delete_at: Some(delete_at), ..update_metadata(S3, Which::Current) }.into(),
        Commit { mode, delete_at, ..partition.build_commit(&container(), "o", 1) }.into(),
    ];
    for command in commands {
        let mut partition = partition.clone();
        partition.apply_ok(command);
        let entry = partition.head_object(Which::Current).entry;
        assert_eq!((entry.current_until, entry.delete_at), (delete_at, None));
    }
}

#[test]
fn a_purge_dates_a_deletion_from_when_no_version_was_current() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.store(Swift, 1);
    partition.apply_ok(remove(Swift, Which::Null));
    for (before, left) in [(partition.time, "1"), (partition.time + 1, "")] {
        partition.apply_ok(purge(1, Some(before)));
        assert_eq!(partition.version_summary(), left);
    }
}

#[test]
fn deleting_an_old_pointer_makes_the_newest_version_current() {
    let (mut partition, [first, _]) = partition_with_legacy_versions();
    let pointer = partition.put_commit(partition.build_legacy_pointer(first, Some(NOW + 5)));
    partition.upgrade();
    partition.apply_ok(delete(&container(), "o", Some(pointer)));
    partition.expire_at(NOW + 5);
    assert_eq!(partition.version_summary(), "[2] 1");
}

#[test]
fn an_old_pointer_that_arrives_after_the_upgrade_is_rejected() {
    let (mut partition, [first, _]) = partition_with_legacy_versions();
    let pointer =
        Commit { mode: CommitMode::Version, ..partition.build_legacy_pointer(first, None) };
    assert_eq!(partition.dry_run_error(pointer.clone()), None);
    partition.upgrade();
    assert_eq!(partition.expect_error_kind(pointer), ErrorKind::Unavailable);
    assert_eq!(partition.version_summary(), "[2] 1");
}

#[test]
fn only_a_commit_appends() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let append = StoreObject { mode: CommitMode::Append, ..partition.build_store(S3, 1) };
    assert_eq!(partition.expect_error_kind(append), ErrorKind::Invalid);
}

#[test]
fn an_old_pointer_selects_the_current_version_until_the_next_change() {
    let (mut partition, [first, second]) = partition_with_legacy_versions();
    // The gateway crashed before it removed the first pointer.
    partition.apply_ok(partition.build_legacy_pointer(second, None));
    partition.apply_ok(partition.build_legacy_pointer(first, Some(NOW + 5)));
    partition.upgrade();
    assert_eq!(
        (partition.version_summary().as_str(), counters(&partition)),
        ("2 [1]", [4, 3, 1, 0])
    );
    let (untouched, before) = (partition.clone(), partition.head_object(Which::Current));
    partition.expect_error(make_current(Version(10), None));
    partition.apply_ok(update_metadata(Swift, Which::Current));
    assert_eq!(
        (partition.head_object(Which::Current), counters(&partition)),
        (before, [2, 3, 1, 1])
    );
    for mut partition in [untouched, partition] {
        partition.expire_at(NOW + 5);
        assert_eq!(
            (partition.version_summary().as_str(), counters(&partition)),
            ("2 1", [2, 3, 0, 0])
        );
        assert_eq!(read::expiry_entries(&partition.memory).unwrap(), []);
    }
}

#[test]
fn an_uncovered_old_pointer_references_nothing() {
    for (rules, left) in [(S3, "[2] 1"), (Swift, "2 1")] {
        let (mut partition, [first, _]) = partition_with_legacy_versions();
        partition.apply_ok(partition.build_legacy_pointer(first, None));
        let third = partition.put_commit(partition.build_legacy_version(3));
        partition.upgrade();
        partition.apply_ok(remove(rules, Which::Number(third)));
        assert_eq!((partition.version_summary().as_str(), counters(&partition)[0]), (left, 2));
    }
}

#[test]
fn a_new_version_is_no_pointer_whatever_its_media_type() {
    let (mut partition, [first, _]) = partition_with_legacy_versions();
    partition.upgrade();
    partition.apply_ok(partition.build_legacy_pointer(first, None));
    partition.apply_ok(touch(None));
    assert_eq!(partition.version_summary(), "[0] 2 1");
}

#[test]
fn versions_that_the_native_api_kept_are_never_null() {
    let (mut partition, c) = TestPartition::with_container_at(level::FIRST, Versioning::Keep(2));
    partition.put(&c, "o", 1);
    partition.upgrade();
    partition.apply_ok(set_versioning(Versioning::Paused));
    partition.store(Swift, 2);
    assert_eq!(partition.version_summary(), "[2n] 1");
}

#[test]
fn a_container_is_empty_if_the_protocol_shows_nothing_in_it() {
    let (empty, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    let versioning_off = || set_versioning(Versioning::Suspended).into();
    // Each case has the commands, and whether the container is then empty for S3 and for Swift.
    let table: [(Vec<Command>, [bool; 2]); 7] = [
        (vec![], [true, true]),
        (vec![write_marker(false)], [false, false]),
        (vec![write_marker(true)], [false, true]),
        (vec![write_marker(false), versioning_off()], [true, true]),
        (vec![empty.build_legacy_pointer(Version(10), Some(NOW + 5)).into()], [true, true]),
        (vec![empty.build_legacy_version(1).into(), write_marker(true)], [false, false]),
        (
            vec![empty.build_legacy_version(0).into(), write_marker(false), versioning_off()],
            [false, false],
        ),
    ];
    for (commands, expected) in table {
        for (rules, is_empty) in [S3, Swift].into_iter().zip(expected) {
            let mut partition = empty.clone();
            for command in &commands {
                partition.apply_ok(command.clone());
            }
            partition.upgrade();
            if is_empty {
                assert_eq!(
                    partition.apply_ok(delete_empty(rules)),
                    CommandResponse::ContainerDeleted { complete: true }
                );
                assert!(
                    !partition.memory.0.keys().any(|key| key[1..].starts_with(&container().0)
                        && key[0] < RecordKind::Outbox as u8)
                );
                assert_eq!(read::expiry_entries(&partition.memory).unwrap(), []);
                assert_eq!(partition.outbox().pop().unwrap().counters, None);
            } else {
                assert_eq!(partition.expect_error_kind(delete_empty(rules)), ErrorKind::Conflict);
            }
        }
    }
}

#[test]
fn many_hidden_markers_take_several_commands_and_hide_no_version() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    for _ in 0..1001 {
        partition.run(write_marker(true)).unwrap();
    }
    let version = partition.store(Swift, 1);
    assert_eq!(
        partition.apply_ok(delete_empty(Swift)),
        CommandResponse::ContainerDeleted { complete: false }
    );
    assert_eq!(partition.expect_error_kind(delete_empty(Swift)), ErrorKind::Conflict);
    partition.apply_ok(remove(Swift, Which::Number(version)));
    assert_eq!(
        partition.apply_ok(delete_empty(Swift)),
        CommandResponse::ContainerDeleted { complete: true }
    );
}

#[test]
fn keeping_the_newest_versions_frees_space_within_the_quota() {
    let mut partition = TestPartition::at_highest_level(Versioning::Newest(100));
    for count in [0, 101] {
        assert_eq!(
            partition.expect_error_kind(set_versioning(Versioning::Newest(count))),
            ErrorKind::Invalid
        );
    }
    partition.apply_ok(UpdateContainer {
        quota: Some(Some(5)),
        ..set_versioning(Versioning::Newest(2))
    });
    for (size, left) in [(1, "[1]"), (2, "[2] x 1"), (3, "[3] x 2")] {
        partition.store(S3, size);
        assert_eq!(partition.version_summary(), left);
        partition.apply_ok(write_marker(false));
    }
    assert_eq!(
        read::replaced_bytes(&partition.memory, &container(), &object(), Date::MIN).unwrap(),
        2
    );
    assert_eq!(partition.expect_error_kind(partition.build_store(S3, 3)), ErrorKind::Exhausted);
}

#[test]
fn one_put_removes_a_bounded_number_of_revisions_and_metachunks() {
    for (versions, metachunks, left) in [(1100, 1, [102, 2]), (4, 9000, [3, 2])] {
        let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
        for _ in 0..versions {
            let mut commit = partition.build_commit(&container(), "o", metachunks);
            let extent = extent(commit.blob, metachunks, metachunks, partition.time);
            partition.set_extent(&mut commit, &extent);
            partition.run(commit).unwrap();
        }
        partition.apply_ok(set_versioning(Versioning::Newest(2)));
        for left in left {
            partition.store(S3, 1);
            assert_eq!(counters(&partition)[0], left);
        }
    }
}
