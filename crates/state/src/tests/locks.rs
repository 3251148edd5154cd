//! Object lock: a locked version on every path that removes or changes versions.

use super::{
    harness::{TestPartition, container_id, create_container, delete, properties},
    objects::*,
};
use crate::{
    Command, CommandResponse, Commit, CommitMode, DescribeObject, FlushUnlocked, LockContainer,
    LockObject, RemoveObject, StoreObject, Truncate, UpdateObject, read,
};
use model::{
    ContainerLock, DefaultRetention, DescriptionChanges, ErrorKind, Header, Lock,
    LockMode::{self, Compliance, Governance},
    Notes, Period, Retention,
    Rules::{S3, Swift},
    Subject, Version, Versioning, Which,
};

const RETAIN_UNTIL: u64 = NOW + 100;
const HOLD: Lock = Lock { retention: None, hold: true };
const LOCKS: [Lock; 3] =
    [retained(Governance, RETAIN_UNTIL), retained(Compliance, RETAIN_UNTIL), HOLD];

const fn retained(mode: LockMode, until: u64) -> Lock {
    Lock { retention: Some(Retention { mode, until }), hold: false }
}

/// A container whose only version has one byte and this lock.
fn partition_with_lock(lock: Lock) -> (TestPartition, Version) {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.apply_ok(lock_container(None));
    let version = partition.apply_store(StoreObject { lock, ..partition.build_store(S3, 1) });
    (partition, version)
}

fn release_hold(version: Version) -> LockObject {
    LockObject { hold: Some(false), ..lock_object(Which::Number(version)) }
}

/// Every command that removes or modifies the version.
fn modifying_commands(partition: &TestPartition, version: Version) -> Vec<Command> {
    let (c, which) = (container(), Which::Number(version));
    let located = read::locate(&partition.memory, &c, &object(), Some(version)).unwrap();
    let truncate = Truncate {
        container: c,
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: 1,
        expected_blobs: vec![located.extents()[0].blob],
        keep_extents: 0,
        keep_metachunks: 0,
        tail: None,
        size: 0,
        delete_grace: 1000,
    };
    let change_metadata = |change: fn(&mut DescriptionChanges)| {
        let mut command = update_metadata(S3, which);
        change(&mut command.changes);
        command.into()
    };
    vec![
        remove(S3, which).into(),
        remove(Swift, which).into(),
        delete(&c, "o", Some(version)),
        discard_data(None).into(),
        truncate.into(),
        Commit { mode: CommitMode::Append, ..partition.build_commit(&c, "o", 1) }.into(),
        touch(None).into(),
        UpdateObject { mime_type: Some("a/b".into()), ..touch(None) }.into(),
        change_metadata(|metadata| metadata.media_type = Some("a/b".into())),
        change_metadata(|metadata| metadata.notes = Some(Notes { link: true, ..Notes::default() })),
        change_metadata(|metadata| {
            metadata.headers = Some([(Header::Language, "de".into())].into())
        }),
        change_metadata(|metadata| metadata.properties = Some(properties(&[("k", "v")]))),
    ]
}

#[test]
fn a_locked_version_is_neither_removed_nor_modified_until_the_lock_ends() {
    for lock in LOCKS {
        let (mut partition, version) = partition_with_lock(lock);
        // Log time is past the end of the retention, but the leader's clock is still a second before that end.
        (partition.time, partition.ahead) = ((RETAIN_UNTIL + 9) * SECOND, 10 * SECOND);
        for command in modifying_commands(&partition, version) {
            let error = partition.expect_error(command);
            assert_eq!((error.kind, error.subject), (ErrorKind::Denied, Subject::Object));
        }
        partition.time += SECOND;
        partition.apply_ok(release_hold(version));
        for command in modifying_commands(&partition, version) {
            partition.clone().apply_ok(command);
        }
    }
}

#[test]
fn a_locked_null_version_is_not_removed() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.store(S3, 1);
    partition.apply_ok(set_versioning(Versioning::Unlimited));
    partition.apply_ok(lock_container(None));
    partition.apply_ok(LockObject { hold: Some(true), ..lock_object(Which::Null) });
    for rules in [S3, Swift] {
        assert_eq!(partition.expect_error_kind(remove(rules, Which::Null)), ErrorKind::Denied);
    }
}

#[test]
fn only_governance_is_bypassed() {
    for lock in LOCKS.into_iter().chain([Lock { hold: true, ..LOCKS[0] }]) {
        let (partition, version) = partition_with_lock(lock);
        let command = RemoveObject { bypass: true, ..remove(S3, Which::Number(version)) };
        assert_eq!(
            partition.dry_run_error(command),
            (lock != LOCKS[0]).then_some(ErrorKind::Denied)
        );
    }
}

#[test]
fn writes_purges_and_emptying_skip_a_locked_version() {
    for lock in LOCKS {
        let (mut partition, _) = partition_with_lock(lock);
        partition.apply_ok(empty_container(10));
        assert_eq!(partition.version_summary(), "[1]");
        partition.store(S3, 2);
        partition.apply_store(StoreObject { lock, ..partition.build_store(Swift, 3) });
        partition.store(S3, 4);
        partition.apply_ok(remove(Swift, Which::Current));
        partition.apply_ok(set_versioning(Versioning::Newest(3)));
        let table: [(Command, &str); 5] = [
            (purge(1, None).into(), "[x] 4 3 1"),
            (purge(2, None).into(), "[x] 4 3 1"),
            (purge(1, Some(u64::MAX)).into(), "[x] 4 3 2 1"),
            (partition.build_store(S3, 5).into(), "[5] x 4 3 1"),
            (empty_container(10).into(), "3 1"),
        ];
        for (command, left) in table {
            let mut partition = partition.clone();
            partition.apply_ok(command);
            assert_eq!(partition.version_summary(), left);
        }
        partition.apply_ok(empty_container(10));
        let container = container();
        for command in [
            Command::DeleteContainer { container },
            Command::DeleteEmptyContainer { container, rules: Swift },
        ] {
            assert_eq!(partition.expect_error_kind(command), ErrorKind::Conflict);
        }
    }
}

#[test]
fn emptying_with_a_cursor_gets_past_any_number_of_locked_versions() {
    let (mut partition, _) = partition_with_lock(HOLD);
    for _ in 0..10_000 {
        partition.apply_store(StoreObject { lock: HOLD, ..partition.build_store(S3, 0) });
    }
    for name in ["a", "b", "o"] {
        partition.apply_store(StoreObject {
            object: name.parse().unwrap(),
            ..partition.build_store(S3, 2)
        });
    }
    assert_eq!(partition.run(empty_container(2)).unwrap_err().kind, ErrorKind::Denied);
    let mut after = None;
    for expected in [(0, true), (2, true), (1, false)] {
        let reply = partition
            .run(Command::FlushUnlocked(FlushUnlocked { flush: empty_container(2), after }));
        let Ok(CommandResponse::Purged { versions, next, .. }) = reply else { panic!("{reply:?}") };
        assert_eq!((versions, next.is_some()), expected);
        after = next.map(|next| (next.object, next.version.unwrap()));
    }
    let left = read::show_container(&partition.memory, &container()).unwrap();
    assert_eq!((left.objects, left.live_objects), (10_001, 0));
}

#[test]
fn tags_and_expiry_can_change_and_the_expiry_waits_for_the_lock() {
    for lock in LOCKS {
        let (mut partition, version) = partition_with_lock(lock);
        let (mut tag, tags) = (update_metadata(S3, Which::Current), properties(&[("k", "v")]));
        tag.changes.tags = Some(tags.clone());
        partition.apply_ok(tag);
        let current = partition.head_object(Which::Current);
        assert_eq!(
            (current.description.tags, current.entry.modified),
            (tags, current.entry.created)
        );
        partition.apply_ok(DescribeObject {
            delete_at: Some(Some(NOW)),
            ..update_metadata(S3, Which::Current)
        });
        partition.time = (RETAIN_UNTIL - 1) * SECOND;
        assert_eq!(partition.build_expire(), expire(Vec::new()));
        partition.apply_ok(expire(vec![(object(), version)]));
        assert_eq!(partition.version_summary(), "[1]");
        partition.apply_ok(release_hold(version));
        partition.expire_at(RETAIN_UNTIL);
        assert_eq!(partition.version_summary(), "");
    }
}

#[test]
fn a_retention_can_be_extended_but_other_changes_need_a_bypass() {
    for (mode, other) in [(Governance, Compliance), (Compliance, Governance)] {
        let (partition, _) =
            partition_with_lock(Lock { hold: true, ..retained(mode, RETAIN_UNTIL) });
        for (requested, extends) in [
            (retained(mode, RETAIN_UNTIL), true),
            (retained(mode, RETAIN_UNTIL + 1), true),
            (retained(mode, RETAIN_UNTIL - 1), false),
            (retained(other, RETAIN_UNTIL + 1), false),
            (Lock::default(), false),
        ] {
            for bypass in [false, true] {
                let retention = Some(requested.retention);
                let command = LockObject { retention, bypass, ..lock_object(Which::Current) };
                let is_allowed = extends || bypass && mode == Governance;
                assert_eq!(
                    partition.dry_run_error(command),
                    (!is_allowed).then_some(ErrorKind::Denied)
                );
            }
        }
    }
}

#[test]
fn new_versions_get_the_default_retention_unless_they_have_one() {
    let (mut partition, earlier) = partition_with_lock(Lock::default());
    partition.apply_ok(lock_container(Some(DefaultRetention {
        mode: Compliance,
        period: Period::Days(2),
    })));
    let default = retained(Compliance, NOW + 1 + 2 * 86_400);
    for (lock, expected) in [(HOLD, Lock { hold: true, ..default }), (LOCKS[0], LOCKS[0])] {
        partition.apply_ok(StoreObject { lock, ..partition.build_store(S3, 1) });
        assert_eq!(partition.head_object(Which::Current).entry.lock, expected);
    }
    // Hard links and the uploads of older clients use `Commit`, which gets the default too.
    partition.put(&container(), "o", 1);
    assert_eq!(partition.head_object(Which::Current).entry.lock, default);
    partition.apply_ok(remove(S3, Which::Current));
    let marker = partition.head_object(Which::Current).entry.version;
    let hold = LockObject { hold: Some(true), ..lock_object(Which::Number(marker)) };
    assert_eq!(partition.expect_error_kind(hold), ErrorKind::NotFound);
    for unlocked in [marker, earlier] {
        partition.apply_ok(remove(S3, Which::Number(unlocked)));
    }
}

#[test]
fn locks_out_of_range_are_rejected() {
    let mut without_lock = TestPartition::at_highest_level(Versioning::Unlimited);
    without_lock.store(S3, 1);
    let (mut partition, _) = partition_with_lock(Lock::default());
    for (partition, lock) in [
        (&without_lock, HOLD),
        (&without_lock, LOCKS[0]),
        (&partition, retained(Governance, NOW)),
        (&partition, retained(Compliance, RETAIN_UNTIL * 1000)),
        (&partition, retained(Compliance, u64::MAX)),
    ] {
        let store = StoreObject { lock, ..partition.build_store(S3, 1) };
        let (retention, hold) = (Some(lock.retention), Some(lock.hold));
        let change = LockObject { retention, hold, ..lock_object(Which::Current) };
        assert_eq!(
            [partition.dry_run_error(store), partition.dry_run_error(change)],
            [Some(ErrorKind::Invalid); 2]
        );
    }
    let default = |period| lock_container(Some(DefaultRetention { mode: Governance, period }));
    for period in [Period::Days(0), Period::Years(0), Period::Years(101), Period::Days(u32::MAX)] {
        assert_eq!(partition.expect_error_kind(default(period)), ErrorKind::Invalid);
    }
    partition.apply_ok(default(Period::Years(100)));
}

#[test]
fn a_container_with_object_lock_keeps_versions() {
    let create = |name, versioning| {
        let Command::CreateContainer(new) = create_container("a", name, versioning) else {
            unreachable!()
        };
        Command::LockContainer(LockContainer::New(new, ContainerLock::default()))
    };
    let (mut partition, _) = partition_with_lock(Lock::default());
    for versioning in [Versioning::Disabled, Versioning::Suspended, Versioning::Paused] {
        assert_eq!(partition.expect_error_kind(set_versioning(versioning)), ErrorKind::Conflict);
        assert_eq!(partition.expect_error_kind(create("d", versioning)), ErrorKind::Conflict);
        assert_eq!(
            TestPartition::at_highest_level(versioning).expect_error_kind(lock_container(None)),
            ErrorKind::Conflict
        );
    }
    partition.apply_ok(create_container("a", "exists", Versioning::Unlimited));
    for (name, created) in [("d", true), ("exists", false)] {
        assert_eq!(
            partition.apply_ok(create(name, Versioning::Unlimited)),
            CommandResponse::Created { created }
        );
        let container = read::show_container(&partition.memory, &container_id("a", name)).unwrap();
        assert_eq!(container.lock.is_some(), created);
    }
}
