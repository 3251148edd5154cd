//! Object lock: a locked version on every path that removes or changes versions.

use super::{
    harness::{Machine, create_container, delete, id, properties},
    objects::*,
};
use crate::{
    Answer, Command, Commit, CommitMode, DescribeObject, FlushUnlocked, LockContainer, LockObject,
    RemoveObject, StoreObject, Truncate, UpdateObject, read,
};
use model::{
    ContainerLock, DefaultRetention, DescriptionChanges, ErrorKind, Header, Lock,
    LockMode::{self, Compliance, Governance},
    Notes, Period, Retention,
    Rules::{S3, Swift},
    Subject, Version, Versioning, Which,
};

const END: u64 = NOW + 100;
const HOLD: Lock = Lock { retention: None, hold: true };
const LOCKS: [Lock; 3] = [retained(Governance, END), retained(Compliance, END), HOLD];

const fn retained(mode: LockMode, until: u64) -> Lock {
    Lock { retention: Some(Retention { mode, until }), hold: false }
}

/// A container whose only version has one byte and this lock.
fn locked(lock: Lock) -> (Machine, Version) {
    let mut machine = Machine::raised(Versioning::Unlimited);
    machine.ok(lock_container(None));
    let version = machine.stored(StoreObject { lock, ..machine.upload(S3, 1) });
    (machine, version)
}

fn release(version: Version) -> LockObject {
    LockObject { hold: Some(false), ..lock_object(Which::Number(version)) }
}

/// Every command that removes or modifies the version.
fn changes(machine: &Machine, version: Version) -> Vec<Command> {
    let (c, which) = (container(), Which::Number(version));
    let located = read::locate(&machine.memory, &c, &object(), Some(version)).unwrap();
    let truncate = Truncate {
        container: c,
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: 1,
        expected_blobs: vec![located.extents()[0].blob],
        keep_extents: 0,
        keep_rows: 0,
        tail: None,
        size: 0,
        delete_grace: 1000,
    };
    let described = |change: fn(&mut DescriptionChanges)| {
        let mut command = describe(S3, which);
        change(&mut command.changes);
        command.into()
    };
    vec![
        remove(S3, which).into(),
        remove(Swift, which).into(),
        delete(&c, "o", Some(version)),
        drain(None).into(),
        truncate.into(),
        Commit { mode: CommitMode::Append, ..machine.commit(&c, "o", 1) }.into(),
        touch(None).into(),
        UpdateObject { mime_type: Some("a/b".into()), ..touch(None) }.into(),
        described(|it| it.media_type = Some("a/b".into())),
        described(|it| it.notes = Some(Notes { link: true, ..Notes::default() })),
        described(|it| it.headers = Some([(Header::Language, "de".into())].into())),
        described(|it| it.properties = Some(properties(&[("k", "v")]))),
    ]
}

#[test]
fn a_locked_version_is_neither_removed_nor_modified_until_the_lock_ends() {
    for lock in LOCKS {
        let (mut machine, version) = locked(lock);
        // Log time is past the end, and the clock is a second before it.
        (machine.time, machine.ahead) = ((END + 9) * SECOND, 10 * SECOND);
        for command in changes(&machine, version) {
            let error = machine.refused(command);
            assert_eq!((error.kind, error.subject), (ErrorKind::Denied, Subject::Object));
        }
        machine.time += SECOND;
        machine.ok(release(version));
        for command in changes(&machine, version) {
            machine.clone().ok(command);
        }
    }
}

#[test]
fn a_locked_null_version_is_not_removed() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.store(S3, 1);
    machine.ok(set_versioning(Versioning::Unlimited));
    machine.ok(lock_container(None));
    machine.ok(LockObject { hold: Some(true), ..lock_object(Which::Null) });
    for rules in [S3, Swift] {
        assert_eq!(machine.refused_as(remove(rules, Which::Null)), ErrorKind::Denied);
    }
}

#[test]
fn only_governance_is_bypassed() {
    for lock in LOCKS.into_iter().chain([Lock { hold: true, ..LOCKS[0] }]) {
        let (machine, version) = locked(lock);
        let command = RemoveObject { bypass: true, ..remove(S3, Which::Number(version)) };
        assert_eq!(machine.refusal(command), (lock != LOCKS[0]).then_some(ErrorKind::Denied));
    }
}

#[test]
fn writes_and_sweeps_pass_a_locked_version_by() {
    for lock in LOCKS {
        let (mut machine, _) = locked(lock);
        machine.ok(flush(10));
        assert_eq!(machine.picture(), "[1]");
        machine.store(S3, 2);
        machine.stored(StoreObject { lock, ..machine.upload(Swift, 3) });
        machine.store(S3, 4);
        machine.ok(remove(Swift, Which::Current));
        machine.ok(set_versioning(Versioning::Newest(3)));
        let table: [(Command, &str); 5] = [
            (purge(1, None).into(), "[x] 4 3 1"),
            (purge(2, None).into(), "[x] 4 3 1"),
            (purge(1, Some(u64::MAX)).into(), "[x] 4 3 2 1"),
            (machine.upload(S3, 5).into(), "[5] x 4 3 1"),
            (flush(10).into(), "3 1"),
        ];
        for (command, left) in table {
            let mut machine = machine.clone();
            machine.ok(command);
            assert_eq!(machine.picture(), left);
        }
        machine.ok(flush(10));
        let container = container();
        for command in [
            Command::DeleteContainer { container },
            Command::DeleteEmptyContainer { container, rules: Swift },
        ] {
            assert_eq!(machine.refused_as(command), ErrorKind::Conflict);
        }
    }
}

#[test]
fn a_flush_with_a_cursor_gets_past_any_number_of_locked_versions() {
    let (mut machine, _) = locked(HOLD);
    for _ in 0..10_000 {
        machine.stored(StoreObject { lock: HOLD, ..machine.upload(S3, 0) });
    }
    for name in ["a", "b", "o"] {
        machine.stored(StoreObject { object: name.parse().unwrap(), ..machine.upload(S3, 2) });
    }
    assert_eq!(machine.run(flush(2)).unwrap_err().kind, ErrorKind::Denied);
    let mut after = None;
    for expected in [(0, true), (2, true), (1, false)] {
        let reply = machine.run(Command::FlushUnlocked(FlushUnlocked { flush: flush(2), after }));
        let Ok(Answer::Purged { versions, next, .. }) = reply else { panic!("{reply:?}") };
        assert_eq!((versions, next.is_some()), expected);
        after = next.map(|next| (next.object, next.version.unwrap()));
    }
    let left = read::show_container(&machine.memory, &container()).unwrap();
    assert_eq!((left.objects, left.live_objects), (10_001, 0));
}

#[test]
fn tags_and_expiry_can_change_and_the_expiry_waits_for_the_lock() {
    for lock in LOCKS {
        let (mut machine, version) = locked(lock);
        let (mut tag, tags) = (describe(S3, Which::Current), properties(&[("k", "v")]));
        tag.changes.tags = Some(tags.clone());
        machine.ok(tag);
        let shown = machine.show(Which::Current);
        assert_eq!((shown.description.tags, shown.entry.modified), (tags, shown.entry.created));
        machine.ok(DescribeObject { delete_at: Some(Some(NOW)), ..describe(S3, Which::Current) });
        machine.time = (END - 1) * SECOND;
        assert_eq!(machine.expiry(), expire(Vec::new()));
        machine.ok(expire(vec![(object(), version)]));
        assert_eq!(machine.picture(), "[1]");
        machine.ok(release(version));
        machine.expire_at(END);
        assert_eq!(machine.picture(), "");
    }
}

#[test]
fn a_retention_is_prolonged_freely_and_else_changed_only_by_bypassing_governance() {
    for (mode, other) in [(Governance, Compliance), (Compliance, Governance)] {
        let (machine, _) = locked(Lock { hold: true, ..retained(mode, END) });
        for (asked, prolongs) in [
            (retained(mode, END), true),
            (retained(mode, END + 1), true),
            (retained(mode, END - 1), false),
            (retained(other, END + 1), false),
            (Lock::default(), false),
        ] {
            for bypass in [false, true] {
                let retention = Some(asked.retention);
                let command = LockObject { retention, bypass, ..lock_object(Which::Current) };
                let passes = prolongs || bypass && mode == Governance;
                assert_eq!(machine.refusal(command), (!passes).then_some(ErrorKind::Denied));
            }
        }
    }
}

#[test]
fn new_versions_get_the_default_unless_they_bring_a_retention() {
    let (mut machine, earlier) = locked(Lock::default());
    machine
        .ok(lock_container(Some(DefaultRetention { mode: Compliance, period: Period::Days(2) })));
    let default = retained(Compliance, NOW + 1 + 2 * 86_400);
    for (lock, expected) in [(HOLD, Lock { hold: true, ..default }), (LOCKS[0], LOCKS[0])] {
        machine.ok(StoreObject { lock, ..machine.upload(S3, 1) });
        assert_eq!(machine.show(Which::Current).entry.lock, expected);
    }
    // Links and the uploads of older clients are commits.
    machine.put(&container(), "o", 1);
    assert_eq!(machine.show(Which::Current).entry.lock, default);
    machine.ok(remove(S3, Which::Current));
    let marker = machine.show(Which::Current).entry.version;
    let hold = LockObject { hold: Some(true), ..lock_object(Which::Number(marker)) };
    assert_eq!(machine.refused_as(hold), ErrorKind::NotFound);
    for unlocked in [marker, earlier] {
        machine.ok(remove(S3, Which::Number(unlocked)));
    }
}

#[test]
fn locks_out_of_bounds_are_refused() {
    let mut plain = Machine::raised(Versioning::Unlimited);
    plain.store(S3, 1);
    let (mut machine, _) = locked(Lock::default());
    for (machine, lock) in [
        (&plain, HOLD),
        (&plain, LOCKS[0]),
        (&machine, retained(Governance, NOW)),
        (&machine, retained(Compliance, END * 1000)),
        (&machine, retained(Compliance, u64::MAX)),
    ] {
        let store = StoreObject { lock, ..machine.upload(S3, 1) };
        let (retention, hold) = (Some(lock.retention), Some(lock.hold));
        let change = LockObject { retention, hold, ..lock_object(Which::Current) };
        assert_eq!(
            [machine.refusal(store), machine.refusal(change)],
            [Some(ErrorKind::Invalid); 2]
        );
    }
    let default = |period| lock_container(Some(DefaultRetention { mode: Governance, period }));
    for period in [Period::Days(0), Period::Years(0), Period::Years(101), Period::Days(u32::MAX)] {
        assert_eq!(machine.refused_as(default(period)), ErrorKind::Invalid);
    }
    machine.ok(default(Period::Years(100)));
}

#[test]
fn a_container_with_object_lock_keeps_versions() {
    let create = |name, versioning| {
        let Command::CreateContainer(new) = create_container("a", name, versioning) else {
            unreachable!()
        };
        Command::LockContainer(LockContainer::New(new, ContainerLock::default()))
    };
    let (mut machine, _) = locked(Lock::default());
    for versioning in [Versioning::Disabled, Versioning::Suspended, Versioning::Paused] {
        assert_eq!(machine.refused_as(set_versioning(versioning)), ErrorKind::Conflict);
        assert_eq!(machine.refused_as(create("d", versioning)), ErrorKind::Conflict);
        assert_eq!(
            Machine::raised(versioning).refused_as(lock_container(None)),
            ErrorKind::Conflict
        );
    }
    machine.ok(create_container("a", "exists", Versioning::Unlimited));
    for (name, created) in [("d", true), ("exists", false)] {
        assert_eq!(machine.ok(create(name, Versioning::Unlimited)), Answer::Created { created });
        let shown = read::show_container(&machine.memory, &id("a", name)).unwrap();
        assert_eq!(shown.lock.is_some(), created);
    }
}
