//! Examples of the rules for revisions, their bounds, and the records of the first release.

use super::{
    harness::{Machine, delete, extent},
    objects::*,
};
use crate::{
    Answer, Command, Commit, CommitMode, DeleteObject, DescribeObject, StoreObject,
    UpdateContainer, UpdateObject, read,
};
use model::{
    ErrorKind, Precondition,
    Rules::{self, S3, Swift},
    Version, Versioning, Which,
};

fn marker(silent: bool) -> Command {
    Command::DeleteObject(DeleteObject {
        container: container(),
        object: object(),
        version: None,
        silent,
        missing: Some("EC22".parse().unwrap()),
        precondition: Precondition::None,
        delete_grace: 1000,
    })
}

fn delete_empty(rules: Rules) -> Command {
    Command::DeleteEmptyContainer { container: container(), rules }
}

/// Versions, bytes, current versions and their bytes.
fn counters(machine: &Machine) -> [u64; 4] {
    let it = read::show_container(&machine.memory, &container()).unwrap();
    [it.objects, it.bytes, it.live_objects, it.live_bytes]
}

/// Two versions that the gateway of the first release has written.
fn of_old_gateway() -> (Machine, [Version; 2]) {
    let (mut machine, _) = Machine::with_container(Versioning::Suspended);
    machine.ok(old_versions_enabled(true));
    let versions = [1, 2].map(|size| machine.put_commit(machine.old_version(size)));
    (machine, versions)
}

#[test]
fn s3_and_swift_take_turns_on_one_object() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.store(S3, 1);
    machine.ok(set_versioning(Versioning::Unlimited));
    let [second, third] = [2, 3].map(|size| machine.store(S3, size));
    let steps: [(Command, &str); 6] = [
        (make_current(second, None).into(), "3 [2] 1n"),
        (set_versioning(Versioning::Paused).into(), "3 [2] 1n"),
        (machine.upload(S3, 4).into(), "[4n] 3 2"),
        (remove(S3, Which::Current).into(), "[xn] 3 2"),
        (remove(S3, Which::Null).into(), "[3] 2"),
        (remove(Swift, Which::Number(third)).into(), "2"),
    ];
    for (command, left) in steps {
        machine.ok(command);
        assert_eq!(machine.picture(), left);
    }
}

#[test]
fn kept_versions_survive_repeated_deletes_after_versions_are_turned_off() {
    for versioning in [Versioning::Suspended, Versioning::Disabled] {
        for rules in [S3, Swift] {
            let mut machine = Machine::raised(Versioning::Unlimited);
            for size in 1..=3 {
                machine.store(rules, size);
            }
            machine.ok(set_versioning(versioning));
            machine.ok(remove(rules, Which::Current));
            machine.ok(remove(rules, Which::Current));
            let replaced = read::replaced_bytes(&machine.memory, &container(), &object(), 0);
            assert_eq!(replaced.unwrap(), 0);
            machine.store(rules, 4);
            assert_eq!(machine.picture(), "[4n] 2 1");
        }
    }
}

#[test]
fn swift_numbers_or_removes_a_null_version_that_s3_has_covered() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.store(S3, 1);
    machine.ok(set_versioning(Versioning::Unlimited));
    machine.store(S3, 2);
    let mut other = machine.clone();
    machine.store(Swift, 3);
    other.ok(remove(Swift, Which::Null));
    assert_eq!([machine.picture(), other.picture()], ["[3] 2 1", "[2]"]);
}

#[test]
fn native_changes_move_the_end_that_swift_has_set() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    machine.ok(StoreObject { delete_at: Some(NOW + 5), ..machine.upload(Swift, 1) });
    let (mode, delete_at) = (CommitMode::Append, Some(NOW + 9));
    let commands: [Command; 3] = [
        UpdateObject { delete_at: Some(delete_at), ..touch(None) }.into(),
        DescribeObject { delete_at: Some(delete_at), ..describe(S3, Which::Current) }.into(),
        Commit { mode, delete_at, ..machine.commit(&container(), "o", 1) }.into(),
    ];
    for command in commands {
        let mut machine = machine.clone();
        machine.ok(command);
        let entry = machine.show(Which::Current).entry;
        assert_eq!((entry.current_until, entry.delete_at), (delete_at, None));
    }
}

#[test]
fn a_purge_counts_an_object_as_deleted_since_no_version_is_current() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    machine.store(Swift, 1);
    machine.ok(remove(Swift, Which::Null));
    for (before, left) in [(machine.time, "1"), (machine.time + 1, "")] {
        machine.ok(purge(1, Some(before)));
        assert_eq!(machine.picture(), left);
    }
}

#[test]
fn deleting_an_old_pointer_makes_the_newest_version_current() {
    let (mut machine, [first, _]) = of_old_gateway();
    let pointer = machine.put_commit(machine.old_pointer(first, Some(NOW + 5)));
    machine.raise();
    machine.ok(delete(&container(), "o", Some(pointer)));
    machine.expire_at(NOW + 5);
    assert_eq!(machine.picture(), "[2] 1");
}

#[test]
fn an_old_pointer_that_the_raise_overtakes_is_refused() {
    let (mut machine, [first, _]) = of_old_gateway();
    let pointer = Commit { mode: CommitMode::Version, ..machine.old_pointer(first, None) };
    assert_eq!(machine.refusal(pointer.clone()), None);
    machine.raise();
    assert_eq!(machine.refused_as(pointer), ErrorKind::Unavailable);
    assert_eq!(machine.picture(), "[2] 1");
}

#[test]
fn only_a_commit_appends() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let append = StoreObject { mode: CommitMode::Append, ..machine.upload(S3, 1) };
    assert_eq!(machine.refused_as(append), ErrorKind::Invalid);
}

#[test]
fn an_old_pointer_names_the_current_version_and_goes_with_the_next_change() {
    let (mut machine, [first, second]) = of_old_gateway();
    // The gateway died before it had removed the first pointer.
    machine.ok(machine.old_pointer(second, None));
    machine.ok(machine.old_pointer(first, Some(NOW + 5)));
    machine.raise();
    assert_eq!((machine.picture().as_str(), counters(&machine)), ("2 [1]", [4, 3, 1, 0]));
    let (untouched, before) = (machine.clone(), machine.show(Which::Current));
    machine.refused(make_current(Version(10), None));
    machine.ok(describe(Swift, Which::Current));
    assert_eq!((machine.show(Which::Current), counters(&machine)), (before, [2, 3, 1, 1]));
    for mut machine in [untouched, machine] {
        machine.expire_at(NOW + 5);
        assert_eq!((machine.picture().as_str(), counters(&machine)), ("2 1", [2, 3, 0, 0]));
        assert_eq!(read::expiry_entries(&machine.memory).unwrap(), []);
    }
}

#[test]
fn an_old_pointer_that_is_uncovered_names_nothing() {
    for (rules, left) in [(S3, "[2] 1"), (Swift, "2 1")] {
        let (mut machine, [first, _]) = of_old_gateway();
        machine.ok(machine.old_pointer(first, None));
        let third = machine.put_commit(machine.old_version(3));
        machine.raise();
        machine.ok(remove(rules, Which::Number(third)));
        assert_eq!((machine.picture().as_str(), counters(&machine)[0]), (left, 2));
    }
}

#[test]
fn a_new_version_is_no_pointer_whatever_its_media_type() {
    let (mut machine, [first, _]) = of_old_gateway();
    machine.raise();
    machine.ok(machine.old_pointer(first, None));
    machine.ok(touch(None));
    assert_eq!(machine.picture(), "[0] 2 1");
}

#[test]
fn versions_that_the_native_api_kept_are_never_null() {
    let (mut machine, c) = Machine::with_container(Versioning::Keep(2));
    machine.put(&c, "o", 1);
    machine.raise();
    machine.ok(set_versioning(Versioning::Paused));
    machine.store(Swift, 2);
    assert_eq!(machine.picture(), "[2n] 1");
}

#[test]
fn a_container_is_empty_if_the_protocol_shows_nothing_in_it() {
    let (empty, _) = Machine::with_container(Versioning::Unlimited);
    let single = || set_versioning(Versioning::Suspended).into();
    // Whether it is empty to S3, and to Swift.
    let table: [(Vec<Command>, [bool; 2]); 7] = [
        (vec![], [true, true]),
        (vec![marker(false)], [false, false]),
        (vec![marker(true)], [false, true]),
        (vec![marker(false), single()], [true, true]),
        (vec![empty.old_pointer(Version(10), Some(NOW + 5)).into()], [true, true]),
        (vec![empty.old_version(1).into(), marker(true)], [false, false]),
        (vec![empty.old_version(0).into(), marker(false), single()], [false, false]),
    ];
    for (commands, expected) in table {
        for (rules, is_empty) in [S3, Swift].into_iter().zip(expected) {
            let mut machine = empty.clone();
            for command in &commands {
                machine.ok(command.clone());
            }
            machine.raise();
            if is_empty {
                assert_eq!(
                    machine.ok(delete_empty(rules)),
                    Answer::ContainerDeleted { complete: true }
                );
                assert!(
                    !machine
                        .memory
                        .0
                        .keys()
                        .any(|key| key[1..].starts_with(&container().0) && key[0] < 0x30)
                );
                assert_eq!(read::expiry_entries(&machine.memory).unwrap(), []);
                assert_eq!(machine.outbox().pop().unwrap().counters, None);
            } else {
                assert_eq!(machine.refused_as(delete_empty(rules)), ErrorKind::Conflict);
            }
        }
    }
}

#[test]
fn many_hidden_markers_take_several_commands_and_hide_no_version() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    for _ in 0..1001 {
        machine.run(marker(true)).unwrap();
    }
    let version = machine.store(Swift, 1);
    assert_eq!(machine.ok(delete_empty(Swift)), Answer::ContainerDeleted { complete: false });
    assert_eq!(machine.refused_as(delete_empty(Swift)), ErrorKind::Conflict);
    machine.ok(remove(Swift, Which::Number(version)));
    assert_eq!(machine.ok(delete_empty(Swift)), Answer::ContainerDeleted { complete: true });
}

#[test]
fn the_newest_versions_are_kept_and_make_room_within_the_quota() {
    let mut machine = Machine::raised(Versioning::Newest(100));
    for count in [0, 101] {
        assert_eq!(
            machine.refused_as(set_versioning(Versioning::Newest(count))),
            ErrorKind::Invalid
        );
    }
    machine.ok(UpdateContainer { quota: Some(Some(5)), ..set_versioning(Versioning::Newest(2)) });
    for (size, left) in [(1, "[1]"), (2, "[2] x 1"), (3, "[3] x 2")] {
        machine.store(S3, size);
        assert_eq!(machine.picture(), left);
        machine.ok(marker(false));
    }
    assert_eq!(read::replaced_bytes(&machine.memory, &container(), &object(), 0).unwrap(), 2);
    assert_eq!(machine.refused_as(machine.upload(S3, 3)), ErrorKind::Exhausted);
}

#[test]
fn one_put_removes_a_bounded_number_of_revisions_and_rows() {
    for (versions, rows, left) in [(1100, 1, [102, 2]), (4, 9000, [3, 2])] {
        let mut machine = Machine::raised(Versioning::Unlimited);
        for _ in 0..versions {
            let mut commit = machine.commit(&container(), "o", rows);
            let extent = extent(commit.blob, rows, rows, machine.time);
            machine.with_extent(&mut commit, &extent);
            machine.run(commit).unwrap();
        }
        machine.ok(set_versioning(Versioning::Newest(2)));
        for left in left {
            machine.store(S3, 1);
            assert_eq!(counters(&machine)[0], left);
        }
    }
}
