//! Parts and protection under the commands on versions and containers.

use super::*;
use crate::{
    Commit, DescribeObject, DiscardSnapshot, Extras, FlushUnlocked, PublishSnapshot, StoreObject,
    Truncate, UpdateContainer, UpdateObject, machine::leftover::UPLOADS_AT_ONCE, read::WantedParts,
    tests::objects::*,
};
use model::{DefaultRetention, ErrorKind, LockMode, Period, Retention, Which};

#[test]
fn parts_outlast_their_version_by_the_grace() {
    let removals: [fn(&mut Machine) -> Command; 6] = [
        |_| remove(Rules::S3, Which::Current).into(),
        |machine| machine.upload(Rules::S3, 1).into(),
        |_| drain(None).into(),
        |_| flush(9).into(),
        |machine| {
            machine.time += 9 * SECOND;
            machine.expiry()
        },
        |machine| {
            machine.ok(StoreObject { mode: CommitMode::Keep, ..machine.upload(Rules::S3, 1) });
            purge(1, None).into()
        },
    ];
    for removal in removals {
        let mut machine = Machine::raised(Versioning::Suspended);
        let (upload, parts) = machine.open_upload(&[5, 3, 2]);
        machine.ok(CompleteUpload { delete_at: Some(NOW + 5), ..complete(upload, &parts[1..]) });
        let command = removal(&mut machine);
        machine.ok(command);
        let located = |machine: &Machine| {
            read::locate_parts(&machine.memory, &container(), &upload, WantedParts::Bytes(0..9))
        };
        // The entry for the part that was left out is worked on only now.
        machine.clear_parts();
        assert_eq!(machine.doomed_blobs(), [parts[0].1].into());
        assert_eq!(located(&machine).unwrap().len(), 2);
        machine.time += 1000;
        machine.clear_parts();
        assert_eq!(machine.doomed_blobs(), parts.iter().map(|part| part.1).collect());
        assert!(located(&machine).is_err() && !machine.has_traces_of_uploads());
    }
}

#[test]
fn emptying_a_container_aborts_its_uploads_in_steps() {
    let mut full = Machine::raised(Versioning::Suspended);
    for _ in 0..=UPLOADS_AT_ONCE {
        full.open_upload(&[1]);
    }
    for mut command in [
        Command::DeleteContainer { container: container() },
        Command::DeleteEmptyContainer { container: container(), rules: Rules::S3 },
        flush(9).into(),
        Command::FlushUnlocked(FlushUnlocked { flush: flush(9), after: None }),
    ] {
        let mut machine = full.clone();
        let mut step = |machine: &mut Machine| match (machine.ok(command.clone()), &mut command) {
            (Answer::ContainerDeleted { complete } | Answer::Flushed { complete, .. }, _) => {
                complete
            }
            (Answer::Purged { next, .. }, Command::FlushUnlocked(flush)) => {
                flush.after = next.map(|next| (next.object, next.version.unwrap()));
                flush.after.is_none()
            }
            other => panic!("{other:?}"),
        };
        assert!(!step(&mut machine));
        assert_eq!(machine.charged(), (0, 1));
        assert!(step(&mut machine));
        assert_eq!(machine.clear_parts(), 2);
        assert_eq!(machine.doomed_blobs().len(), UPLOADS_AT_ONCE + 1);
        assert!(!machine.has_traces_of_uploads());
    }
}

#[test]
fn the_quota_counts_parts_once() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let quota = |bytes| UpdateContainer {
        quota: Some(Some(bytes)),
        ..set_versioning(Versioning::Suspended)
    };
    machine.ok(quota(10));
    let (upload, parts) = machine.open_upload(&[6, 4]);
    assert_eq!(machine.refused_as(machine.part(upload, 3, 1)), ErrorKind::Exhausted);
    assert_eq!(machine.refused_as(machine.upload(Rules::S3, 1)), ErrorKind::Exhausted);
    machine.ok(quota(1));
    machine.ok(machine.part(upload, 2, 3));
    assert_eq!(machine.charged(), (0, 9));
    machine.ok(complete(upload, &parts[..1]));
    assert_eq!(machine.charged(), (6, 0));
}

#[test]
fn the_default_lock_is_that_of_the_completion() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    machine.ok(lock_container(None));
    let mode = LockMode::Compliance;
    let lock = Lock { retention: Some(Retention { mode, until: NOW + 5 }), hold: true };
    let upload = machine.begin(CreateUpload { lock, ..create() });
    let part = machine.part(upload, 1, 1);
    machine.ok(part.clone());
    machine.ok(lock_container(Some(DefaultRetention { mode, period: Period::Days(1) })));
    for (passed, until) in [(0, NOW + 5), (9, NOW + 10 + 86_400)] {
        let mut machine = Machine { time: machine.time + passed * SECOND, ..machine.clone() };
        machine.ok(complete(upload, &[(1, part.blob)]));
        let retention = Some(Retention { mode, until });
        assert_eq!(machine.show(Which::Current).entry.lock, Lock { retention, ..lock });
        assert_eq!(machine.refused_as(drain(None)), ErrorKind::Denied);
    }
}

fn protection_of(object: model::Object) -> Protection {
    Protection { owner: object.entry.owner, grants: object.grants, encryption: object.encryption }
}

fn assert_size_is_fixed(machine: &mut Machine, reason: &str) {
    let append = Commit { mode: CommitMode::Append, ..machine.commit(&container(), "o", 1) };
    let truncate = Truncate {
        container: container(),
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: 5,
        expected_blobs: Vec::new(),
        keep_extents: 0,
        keep_rows: 0,
        tail: None,
        size: 0,
        delete_grace: 0,
    };
    assert!(machine.refused(append).message.contains(reason));
    assert!(machine.refused(truncate).message.contains(reason));
}

#[test]
fn a_version_of_parts_keeps_its_size_and_its_tag() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, parts) = machine.open_upload(&[5]);
    machine.ok(complete(upload, &parts));
    assert_size_is_fixed(&mut machine, "made of parts");
    machine.ok(UpdateObject { mime_type: Some("a/b".into()), ..touch(None) });
    assert_eq!(machine.show(Which::Current).entry.notes.etag.unwrap(), "e-1");
}

#[test]
fn no_change_of_a_version_loses_its_key() {
    let mut machine = Machine::raised(Versioning::Unlimited);
    let mut expected = protection(KeyHolder::Customer);
    let extras = Extras { protection: expected.clone(), cause: None };
    let which =
        Which::Number(machine.stored(StoreObject { extras, ..machine.upload(Rules::S3, 5) }));
    assert_size_is_fixed(&mut machine, "encrypted");
    machine.ok(UpdateObject { mime_type: Some("a/b".into()), ..touch(None) });
    machine.store(Rules::S3, 1);
    assert_eq!(protection_of(machine.show(which)), expected);
    assert!(protection_of(machine.show(Which::Current)).is_empty());
    let modified = machine.show(which).entry.modified;
    for grants in [Some(Vec::new()), None] {
        machine.ok(DescribeObject { grants: Some(grants.clone()), ..describe(Rules::S3, which) });
        expected.grants = grants;
        assert_eq!(protection_of(machine.show(which)), expected);
        assert_eq!(machine.show(which).entry.modified, modified);
    }
}

#[test]
fn a_snapshot_takes_parts_and_leaves_no_upload_open() {
    let (mut machine, target) = (Machine::raised(Versioning::Suspended), id("a", "s"));
    machine.ok(create_snapshot());
    for (job, kind) in [(None, ErrorKind::NotFound), (Some(JobId([6; 16])), ErrorKind::Conflict)] {
        assert_eq!(machine.refused_as(CreateUpload { job, ..create_hidden() }), kind);
    }
    let [broken_off, part] = [(); 2].map(|()| {
        let upload = machine.begin(create_hidden());
        let part = machine.part_for(create_hidden(), upload, 7, 5);
        machine.ok(part.clone());
        part
    });
    machine.ok(import(&part));
    let mut discarded = machine.clone();
    discarded.ok(Command::DiscardSnapshot(DiscardSnapshot {
        container: target,
        job: None,
        delete_grace: 0,
    }));
    discarded.clear_parts();
    assert!(!discarded.has_traces_of_uploads());
    machine.ok(Command::PublishSnapshot(PublishSnapshot {
        container: target,
        job: JOB,
        objects: 1,
        bytes: 5,
    }));
    machine.clear_parts();
    assert_eq!(machine.doomed_blobs(), [broken_off.blob].into());
    assert_eq!(read::show_container(&machine.memory, &target).unwrap().uploading, 0);
    let copy = read::locate(&machine.memory, &target, &object(), None).unwrap();
    assert_eq!(copy.extents()[0].blob, part.blob);
    assert_eq!(protection_of(copy), protection(KeyHolder::Cluster));
}
