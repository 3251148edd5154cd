//! The writes of a session: locks, aliases, parts, quotas and limits.

use super::*;
use crate::{
    CreateUpload, SelectedParts, UpdateContainer,
    kv::RecordKind,
    tests::{
        buckets::put_configuration,
        harness::{DAY, START, blob, extent, properties},
        uploads,
    },
};
use model::{DocumentKind, ErrorKind, KeyHolder, Lock, LockMode, Retention, Rules, Which};

type Edit = fn(&mut VersionAttributes);

fn retention(mode: LockMode, seconds: u64) -> Option<Retention> {
    Some(Retention { mode, until: NOW + seconds })
}

fn with_body(number: u64, body: ImportBody) -> Option<SyncedVersion> {
    Some(SyncedVersion { body: Some(("EC22".parse().unwrap(), body)), ..synced(number) })
}

#[test]
fn the_current_version_changes_only_if_the_session_sets_or_removes_it() {
    let (mut replica, session) = TestPartition::replica();
    for (remove, write, current, expected) in [
        (&[][..], Some(2), CurrentVersion::Unchanged, "2"),
        (&[], Some(1), CurrentVersion::Newest, "[2] 1"),
        (&[], Some(2), CurrentVersion::Unchanged, "[2] 1"),
        (&[], Some(3), CurrentVersion::Unchanged, "3 [2] 1"),
        (&[], Some(2), CurrentVersion::Unchanged, "3 [2] 1"),
        (&[], Some(3), CurrentVersion::Unchanged, "3 [2] 1"),
        (&[2, 9], None, CurrentVersion::Unchanged, "3 1"),
    ] {
        replica.audited(SyncObject { current, ..sync(session, remove, write.map(synced)) });
        assert_eq!(replica.version_summary(), expected);
    }
}

#[test]
fn only_a_compliance_retention_resists_the_session() {
    for (mode, error) in
        [(LockMode::Governance, None), (LockMode::Compliance, Some(ErrorKind::Denied))]
    {
        let ((mut replica, session), mut locked) = (TestPartition::replica(), synced(1));
        locked.attributes.lock = Lock { retention: retention(mode, 9), hold: true };
        locked.attributes.protection = uploads::acl_and_encryption(KeyHolder::Cluster);
        replica.audited(sync(session, &[], Some(locked.clone())));
        let update = |edit: Edit| {
            let mut attributes = locked.attributes.clone();
            edit(&mut attributes);
            sync(session, &[], Some(SyncedVersion { attributes, body: None }))
        };
        for command in [
            sync(session, &[1], None),
            sync(session, &[], Some(locked.clone())),
            update(|new| new.lock.retention = None),
            update(|new| new.lock.retention = retention(LockMode::Compliance, 8)),
            update(|new| new.lock.retention = retention(LockMode::Governance, 10)),
            update(|new| new.description.media_type = "a/b".into()),
            update(|new| new.foreign.id = None),
        ] {
            assert_eq!(replica.dry_run_error(command), error);
        }
        replica.audited(update(|new| {
            new.lock.retention = retention(LockMode::Compliance, 10);
            (new.description.tags, new.protection) =
                (properties(&[("t", "u")]), Default::default());
        }));
        let stored = replica.head_object(Which::Number(Version(1)));
        assert_eq!(
            (stored.grants, stored.encryption),
            (None, locked.attributes.protection.encryption)
        );
        replica.time += 10 * SECOND;
        replica.audited(sync(session, &[1], None));
    }
}

#[test]
fn an_alias_lasts_as_long_as_its_revision_and_is_in_the_event_of_the_removal() {
    let ((mut replica, session), id) = (TestPartition::replica(), container());
    replica.audited(put_configuration(DocumentKind::Notifications, Some(b"rules")));
    replica.audited(sync(session, &[], Some(synced(1))));
    replica.audited(sync(session, &[], with_body(3, ImportBody::Marker)));
    let mut moved = synced(2);
    moved.attributes.foreign.id = Some("v1".into());
    assert_eq!(
        replica.expect_error_kind(sync(session, &[], Some(moved.clone()))),
        ErrorKind::AlreadyExists
    );
    replica.audited(sync(session, &[1], Some(moved)));
    assert_eq!(
        read::resolve_alias(&replica.memory, &id, &object(), "v1").unwrap(),
        Some(Version(2))
    );
    assert_eq!(read::alias(&replica.memory, &id, &object(), Version(3)).unwrap().unwrap(), "v3");

    replica.audited(set_replica(ReplicaAction::Promote));
    replica.audited(remove(Rules::S3, Which::Number(Version(2))));
    let events = read::events(&replica.memory, &id, 9).unwrap();
    assert_eq!(events.len(), 1);
    assert_eq!(read::event_alias(&replica.memory, &id, events[0].id).unwrap().unwrap(), "v1");
    replica.audited(Command::DeleteContainer { container: id });
    assert_eq!(replica.count_records(&[RecordKind::VersionAlias]), 0);
}

#[test]
fn parts_outlive_their_session_and_count_against_the_quota() {
    let (mut replica, first) = TestPartition::replica();
    replica.audited(UpdateContainer {
        quota: Some(Some(10)),
        ..set_versioning(Versioning::Unlimited)
    });
    let creation = |session| CreateUpload { job: Some(session), ..uploads::create() };
    let [upload, aborted, left] = [(); 3].map(|()| replica.begin_upload(creation(first)));
    let part = replica.build_part_for(creation(first), upload, 3, 8);
    replica.audited(part.clone());
    let session = replica.open_session(open(peer(0), false));
    assert_eq!(
        replica.refusal(replica.build_part_for(creation(first), upload, 3, 1)),
        ReplicaRefusal::SessionEnded
    );
    let too_large = replica.build_part_for(creation(session), left, 1, 3);
    for command in [Command::from(too_large), sync(session, &[], Some(synced(3))).into()] {
        assert_eq!(replica.expect_error_kind(command), ErrorKind::Exhausted);
    }
    let parts = SelectedParts::of([(3, part.blob)]);
    replica.audited(sync(
        session,
        &[],
        with_body(1, ImportBody::Parts { content: ContentId([8; 16]), upload, parts }),
    ));
    assert_eq!(replica.version_summary(), "8");
    replica.audited(sync(session, &[1], Some(synced(9))));
    assert_eq!(replica.outbox()[0].counters.unwrap().bytes, 9);

    replica.audited(set_replica(ReplicaAction::AbortUpload {
        session,
        object: object(),
        upload: aborted,
    }));
    assert_eq!(replica.count_records(&[RecordKind::Upload]), 1);
    replica.audited(set_replica(ReplicaAction::Promote));
    assert_eq!(replica.count_records(&[RecordKind::Upload]), 0);
    assert_eq!(replica.refusal(creation(session)), ReplicaRefusal::NotReplica);
}

#[test]
fn large_removals_take_several_commands_and_replace_the_current_version_last() {
    let (mut replica, session) = TestPartition::replica();
    replica.audited(SyncObject {
        current: CurrentVersion::Newest,
        ..sync(session, &[], Some(synced(1)))
    });
    replica.audited(sync(session, &[], Some(synced(3))));
    let (blob, size) = (blob(&container(), 1), 16_385);
    let extents =
        Some(vec![replica.stage_if_long(&container(), 1, &extent(blob, size, size, START))]);
    let body =
        ImportBody::Content { content: blob.into(), blob, size, hash: None, md5: None, extents };
    replica.audited(sync(session, &[], with_body(2, body)));
    let command = SyncObject {
        current: CurrentVersion::Newest,
        ..sync(session, &[1, 2, 3], Some(synced(4)))
    };
    for (complete, expected) in [(false, "3 [1]"), (true, "[4]")] {
        assert_eq!(replica.audited(command.clone()), CommandResponse::Progress { complete });
        assert_eq!(replica.version_summary(), expected);
    }
    assert!(Command::from(command).grows() && !Command::from(sync(session, &[4], None)).grows());
}

#[test]
fn invalid_attributes_are_rejected() {
    let ((mut replica, session), mut ahead) = (TestPartition::replica(), synced(2));
    ahead.attributes.version = Version(START + DAY);
    replica.audited(sync(session, &[], Some(ahead)));
    let edits: [Edit; 7] = [
        |new| new.version = Version(0),
        |new| new.version = Version(START + 40_000 * DAY),
        |new| new.modified = u64::MAX,
        |new| new.foreign.id = Some("null".into()),
        |new| new.foreign.etag = Some("e".repeat(1025)),
        |new| new.description.media_type = "t".repeat(513),
        |new| new.lock.retention = retention(LockMode::Compliance, START),
    ];
    for edit in edits {
        let mut version = synced(1);
        edit(&mut version.attributes);
        assert_eq!(
            replica.expect_error_kind(sync(session, &[], Some(version))),
            ErrorKind::Invalid
        );
    }
}

#[test]
fn a_number_from_a_log_far_ahead_binds_only_its_object() {
    let (mut replica, session) = TestPartition::replica();
    let mut ahead = synced(2);
    ahead.attributes.version = Version(START + 3650 * DAY);
    ahead.attributes.created = START;
    replica.audited(sync(session, &[], Some(ahead)));
    replica.audited(set_replica(ReplicaAction::Promote));
    assert!(replica.store(model::Rules::S3, 1) > Version(START + 3650 * DAY));
    assert!(replica.put(&container(), "p", 1) < Version(START + DAY));
}
