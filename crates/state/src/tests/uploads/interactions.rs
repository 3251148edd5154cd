//! How commands on versions and containers affect parts, owners, ACLs and encryption keys.

use super::*;
use crate::{
    Commit, DescribeObject, DiscardSnapshot, FlushUnlocked, PublishSnapshot, StoreExtras,
    StoreObject, Truncate, UpdateContainer, UpdateObject,
    machine::multipart::orphan_parts::MAX_UPLOADS_PER_COMMAND, read::PartRange, tests::objects::*,
};
use model::{DefaultRetention, ErrorKind, LockMode, Period, Retention, Which};

#[test]
fn parts_outlive_their_version_by_the_grace_period() {
    let removals: [fn(&mut TestPartition) -> Command; 6] = [
        |_| remove(Rules::S3, Which::Current).into(),
        |partition| partition.build_store(Rules::S3, 1).into(),
        |_| discard_data(None).into(),
        |_| empty_container(9).into(),
        |partition| {
            partition.time += 9 * SECOND;
            partition.build_expire()
        },
        |partition| {
            partition.apply_ok(StoreObject {
                mode: CommitMode::Keep,
                ..partition.build_store(Rules::S3, 1)
            });
            purge(1, None).into()
        },
    ];
    for removal in removals {
        let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
        let (upload, parts) = partition.open_upload(&[5, 3, 2]);
        partition
            .apply_ok(CompleteUpload { delete_at: Some(NOW + 5), ..complete(upload, &parts[1..]) });
        let command = removal(&mut partition);
        partition.apply_ok(command);
        let located = |partition: &TestPartition| {
            read::locate_parts(
                &partition.memory,
                &container(),
                &object(),
                &upload,
                PartRange::Bytes(0..9),
            )
        };
        // The entry for the unselected part is processed only now.
        partition.remove_orphan_parts();
        assert_eq!(partition.blobs_queued_for_deletion(), [parts[0].1].into());
        assert_eq!(located(&partition).unwrap().len(), 2);
        partition.time += 1000;
        partition.remove_orphan_parts();
        assert_eq!(
            partition.blobs_queued_for_deletion(),
            parts.iter().map(|part| part.1).collect()
        );
        assert!(located(&partition).is_err() && !partition.has_upload_records());
    }
}

#[test]
fn emptying_a_container_aborts_its_uploads_in_steps() {
    let mut full = TestPartition::at_highest_level(Versioning::Suspended);
    for _ in 0..=MAX_UPLOADS_PER_COMMAND {
        full.open_upload(&[1]);
    }
    for mut command in [
        Command::DeleteContainer { container: container() },
        Command::DeleteEmptyContainer { container: container(), rules: Rules::S3 },
        empty_container(9).into(),
        Command::FlushUnlocked(FlushUnlocked { flush: empty_container(9), after: None }),
    ] {
        let mut partition = full.clone();
        let mut step = |partition: &mut TestPartition| match (
            partition.apply_ok(command.clone()),
            &mut command,
        ) {
            (
                CommandResponse::ContainerDeleted { complete }
                | CommandResponse::Flushed { complete, .. },
                _,
            ) => complete,
            (CommandResponse::Purged { next, .. }, Command::FlushUnlocked(flush)) => {
                flush.after = next.map(|next| (next.object, next.version.unwrap()));
                flush.after.is_none()
            }
            other => panic!("{other:?}"),
        };
        assert!(!step(&mut partition));
        assert_eq!(partition.quota_bytes(), (0, 1));
        assert!(step(&mut partition));
        assert_eq!(partition.remove_orphan_parts(), 2);
        assert_eq!(partition.blobs_queued_for_deletion().len(), MAX_UPLOADS_PER_COMMAND + 1);
        assert!(!partition.has_upload_records());
    }
}

#[test]
fn the_quota_counts_parts_once() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let quota = |bytes| UpdateContainer {
        quota: Some(Some(bytes)),
        ..set_versioning(Versioning::Suspended)
    };
    partition.apply_ok(quota(10));
    let (upload, parts) = partition.open_upload(&[6, 4]);
    assert_eq!(
        partition.expect_error_kind(partition.build_part(upload, 3, 1)),
        ErrorKind::Exhausted
    );
    assert_eq!(
        partition.expect_error_kind(partition.build_store(Rules::S3, 1)),
        ErrorKind::Exhausted
    );
    partition.apply_ok(quota(1));
    partition.apply_ok(partition.build_part(upload, 2, 3));
    assert_eq!(partition.quota_bytes(), (0, 9));
    partition.apply_ok(complete(upload, &parts[..1]));
    assert_eq!(partition.quota_bytes(), (6, 0));
}

#[test]
fn the_default_lock_is_that_of_the_completion() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    partition.apply_ok(lock_container(None));
    let mode = LockMode::Compliance;
    let lock = Lock { retention: Some(Retention { mode, until: NOW + 5 }), hold: true };
    let upload = partition.begin_upload(CreateUpload { lock, ..create() });
    let part = partition.build_part(upload, 1, 1);
    partition.apply_ok(part.clone());
    partition.apply_ok(lock_container(Some(DefaultRetention { mode, period: Period::Days(1) })));
    for (elapsed, until) in [(0, NOW + 5), (9, NOW + 10 + 86_400)] {
        let mut partition =
            TestPartition { time: partition.time + elapsed * SECOND, ..partition.clone() };
        partition.apply_ok(complete(upload, &[(1, part.blob)]));
        let retention = Some(Retention { mode, until });
        assert_eq!(partition.head_object(Which::Current).entry.lock, Lock { retention, ..lock });
        assert_eq!(partition.expect_error_kind(discard_data(None)), ErrorKind::Denied);
    }
}

fn protection_of(object: model::Object) -> Protection {
    Protection { owner: object.entry.owner, grants: object.grants, encryption: object.encryption }
}

fn assert_size_is_fixed(partition: &mut TestPartition, reason: &str) {
    let append =
        Commit { mode: CommitMode::Append, ..partition.build_commit(&container(), "o", 1) };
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
    assert!(partition.expect_error(append).message.contains(reason));
    assert!(partition.expect_error(truncate).message.contains(reason));
}

#[test]
fn a_multipart_object_keeps_its_size_and_its_etag() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[5]);
    partition.apply_ok(complete(upload, &parts));
    assert_size_is_fixed(&mut partition, "multipart upload");
    partition.apply_ok(UpdateObject { mime_type: Some("a/b".into()), ..touch(None) });
    assert_eq!(partition.head_object(Which::Current).entry.notes.etag.unwrap(), "e-1");
}

#[test]
fn no_change_of_a_version_loses_its_key() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut expected = acl_and_encryption(KeyHolder::Customer);
    let extras = StoreExtras { protection: expected.clone(), ..StoreExtras::default() };
    let which = Which::Number(
        partition.apply_store(StoreObject { extras, ..partition.build_store(Rules::S3, 5) }),
    );
    assert_size_is_fixed(&mut partition, "encrypted");
    partition.apply_ok(UpdateObject { mime_type: Some("a/b".into()), ..touch(None) });
    partition.store(Rules::S3, 1);
    assert_eq!(protection_of(partition.head_object(which)), expected);
    assert!(protection_of(partition.head_object(Which::Current)).is_empty());
    let modified = partition.head_object(which).entry.modified;
    for grants in [Some(Vec::new()), None] {
        partition.apply_ok(DescribeObject {
            grants: Some(grants.clone()),
            ..update_metadata(Rules::S3, which)
        });
        expected.grants = grants;
        assert_eq!(protection_of(partition.head_object(which)), expected);
        assert_eq!(partition.head_object(which).entry.modified, modified);
    }
}

#[test]
fn a_snapshot_imports_parts_and_leaves_no_upload_open() {
    let (mut partition, target) =
        (TestPartition::at_highest_level(Versioning::Suspended), container_id("a", "s"));
    partition.apply_ok(create_snapshot());
    for (job, kind) in [(None, ErrorKind::NotFound), (Some(JobId([6; 16])), ErrorKind::Conflict)] {
        assert_eq!(partition.expect_error_kind(CreateUpload { job, ..create_in_snapshot() }), kind);
    }
    let [abandoned_part, part] = [(); 2].map(|()| {
        let upload = partition.begin_upload(create_in_snapshot());
        let part = partition.build_part_for(create_in_snapshot(), upload, 7, 5);
        partition.apply_ok(part.clone());
        part
    });
    partition.apply_ok(import(&part));
    let mut discarded = partition.clone();
    discarded.apply_ok(Command::DiscardSnapshot(DiscardSnapshot {
        container: target,
        job: None,
        delete_grace: 0,
    }));
    discarded.remove_orphan_parts();
    assert!(!discarded.has_upload_records());
    partition.apply_ok(Command::PublishSnapshot(PublishSnapshot {
        container: target,
        job: JOB,
        objects: 1,
        bytes: 5,
    }));
    partition.remove_orphan_parts();
    assert_eq!(partition.blobs_queued_for_deletion(), [abandoned_part.blob].into());
    assert_eq!(read::show_container(&partition.memory, &target).unwrap().uploading, 0);
    let copy = read::locate(&partition.memory, &target, &object(), None).unwrap();
    assert_eq!(copy.extents()[0].blob, part.blob);
    assert_eq!(protection_of(copy), acl_and_encryption(KeyHolder::Cluster));
}
