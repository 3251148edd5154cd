//! Every command, variant and field that came with a feature level.

use crate::{
    Command, CreateSnapshot, DescribeObject, FlushUnlocked, ImportBody, ImportObject,
    LockContainer, LockObject, RemoveObject, StoreObject,
    tests::{
        harness::{START, TestPartition, blob, container_id, create_container, extent, properties},
        level,
        objects::*,
        users,
    },
};
use model::{
    Checksum, ChecksumAlgorithm, Condition, ContainerLock, ContentId, DefaultRetention,
    Description, DescriptionChanges, Header, JobId, Lock, LockMode, Notes, Period, Precondition,
    Retention, Rules, Version, VersionId, Versioning, Which,
};

/// The number of the format 1 version that `partition_at` writes first.
pub(super) const LEGACY_VERSION: Version = Version(START + 10);

/// The partition that the samples of a feature level are applied to.
pub(in crate::tests) fn partition_at(level: u32) -> TestPartition {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    assert_eq!(partition.put_commit(partition.build_legacy_version(1)), LEGACY_VERSION);
    partition.apply_ok(partition.build_legacy_pointer(LEGACY_VERSION, Some(NOW + 50)));
    partition.apply_ok(Command::RaiseFeatureLevel { level });
    if level == 6 {
        super::uploads::prepare(&mut partition);
    }
    if level == level::SMALL_OBJECTS {
        super::small::prepare(&mut partition);
    }
    if level >= level::MAINTENANCE {
        super::workers::prepare(&mut partition);
    }
    if level == level::HEALING {
        super::healing::prepare(&mut partition);
    }
    if level == level::KEPT_REDUNDANCY {
        super::redundancy::prepare(&mut partition);
    }
    if level == level::ACCESS_KEYS {
        partition.apply_ok(users::init_cluster());
        partition.apply_ok(users::create("a:u", model::Role::Writer));
    }
    if level == level::ONE_WRITER {
        super::sites::prepare_one_writer(&mut partition);
    }
    if level == level::QUOTAS {
        partition.apply_ok(users::create("a:u", model::Role::Writer));
        partition.apply_ok(partition.build_small_store("p", 5));
    }
    if level == level::UNUSED_KMS_KEYS {
        super::kms::prepare(&mut partition);
    }
    if level == level::SUSPENSIONS {
        super::tenants::prepare(&mut partition);
    }
    if level == level::ENDED_LOGINS {
        partition.apply_ok(users::create("a:s", model::Role::Writer));
    }
    if level == level::RENAMES {
        crate::tests::renames::prepare_samples(&mut partition);
    }
    partition
}

/// The commands that need exactly this feature level. All are accepted if they are applied in this order.
pub(in crate::tests) fn commands_of_level(level: u32) -> Vec<Command> {
    match level {
        2 => versions(),
        3 => settings(Versioning::Newest(2)),
        4 => locks(),
        5 => super::buckets::access_key_commands(),
        6 => super::uploads::commands(),
        7 => super::buckets::configuration_commands(),
        8 => super::buckets::job_commands(),
        9 => super::small::commands(),
        10 => super::workers::commands(),
        11 => super::members::commands(),
        12 => [
            super::replication::commands(),
            super::reencoding::commands(),
            super::quotas::commands(),
            super::iam::commands(),
        ]
        .concat(),
        13 => [
            super::healing::commands(),
            super::kms::commands(),
            super::redundancy::commands(),
            super::sites::commands(),
            super::tenants::commands(),
            vec![Command::ConfirmClock],
        ]
        .concat(),
        14 => [
            vec![
                Command::NoteRecovery(model::RecoveryNote {
                    era: 5,
                    losses: model::Losses::Droppable,
                    salvaged: Some([model::VolumeId(1)].into()),
                }),
                crate::tests::quotas::mark(7, true, true),
                Command::MarkVolume {
                    volume: model::VolumeId(1),
                    mark: crate::VolumeMark::Identify("other".into()),
                },
            ],
            super::sites::commands_of_one_writer(),
        ]
        .concat(),
        15 => [
            vec![Command::FitDefaultPolicy("TWOCOPIES".parse().unwrap())],
            crate::tests::console::samples(),
            crate::tests::renames::samples(),
        ]
        .concat(),
        _ => panic!("level {level} needs samples"),
    }
}

fn description(algorithm: ChecksumAlgorithm) -> Description {
    Description {
        media_type: "text/html".into(),
        notes: Notes { bytes: Some(7), etag: Some("e".into()), link: true },
        checksum: Some(Checksum { algorithm, composite: true, value: vec![1, 2] }),
        headers: Header::ALL[..7].iter().map(|header| (*header, header.name().into())).collect(),
        tags: properties(&[("t", "u")]),
        properties: properties(&[("k", "v")]),
    }
}

fn store(number: u8, rules: Rules) -> StoreObject {
    let mut partition = partition_at(2);
    partition.index = 100 + u64::from(number);
    StoreObject {
        content_id: Some(ContentId([number + 1; 16])),
        md5: Some([3; 16]),
        description: description(ChecksumAlgorithm::ALL[usize::from(number)]),
        delete_at: Some(NOW + 9),
        ..partition.build_store(rules, 50)
    }
}

fn settings(versioning: Versioning) -> Vec<Command> {
    let snapshot = CreateSnapshot {
        account: "a".parse().unwrap(),
        container: "s".parse().unwrap(),
        source: container(),
        source_incarnation: 1,
        job: JobId([5; 16]),
        policy: None,
        versioning,
        quota: None,
        properties: properties(&[]),
    };
    vec![
        set_versioning(versioning).into(),
        create_container("a", "d", versioning),
        Command::CreateSnapshot(snapshot),
    ]
}

fn versions() -> Vec<Command> {
    let new = description(ChecksumAlgorithm::Md5);
    let changes = DescriptionChanges {
        media_type: Some(new.media_type),
        notes: Some(new.notes),
        headers: Some(new.headers),
        tags: Some(new.tags),
        properties: Some(new.properties),
    };
    let conditions = vec![
        Condition::Present,
        Condition::Version(LEGACY_VERSION),
        Condition::Etag("e".into()),
        Condition::NotEtag("f".into()),
        Condition::Modified(NOW),
        Condition::Size(1),
        Condition::EndsAt(NOW + 8),
        Condition::Covered,
        Condition::Latest(Precondition::Absent),
    ];
    let (old, delete_at) = (Which::Number(LEGACY_VERSION), Some(Some(NOW + 8)));
    let missing = Some("EC42".parse().unwrap());
    let mut commands = vec![
        store(0, Rules::Swift).into(),
        make_current(LEGACY_VERSION, Some(NOW + 7)).into(),
        DescribeObject { changes, delete_at, ..update_metadata(Rules::S3, old) }.into(),
        RemoveObject { marker_policy_if_missing: missing, ..remove(Rules::Swift, Which::Current) }
            .into(),
        RemoveObject { conditions, ..remove(Rules::S3, old) }.into(),
        StoreObject { conditions: vec![Condition::Absent], ..store(1, Rules::S3) }.into(),
    ];
    commands.extend(settings(Versioning::Paused));
    commands.extend((2..10).map(|number| store(number, Rules::S3).into()));
    commands.extend([
        remove(Rules::S3, Which::Null).into(),
        Command::DeleteEmptyContainer { container: container_id("a", "d"), rules: Rules::Swift },
        import(),
    ]);
    commands
}

fn import() -> Command {
    let (container, content) = (container_id("a", "s"), ContentId([8; 16]));
    let blob = blob(&container, 20);
    let extents = Some(vec![extent(blob, 50, 1, START).into()]);
    Command::ImportObject(Box::new(ImportObject {
        container,
        job: JobId([5; 16]),
        object: object(),
        version: LEGACY_VERSION,
        id: Some(VersionId::Null),
        latest: true,
        current_since: Some(3),
        current_until: Some(4),
        body: ImportBody::Content { content, blob, size: 50, hash: None, md5: None, extents },
        created: 1,
        modified: 2,
        policy: "EC22".parse().unwrap(),
        description: description(ChecksumAlgorithm::Sha1),
        delete_at: Some(9),
        extras: crate::ImportExtras::default(),
    }))
}

fn locks() -> Vec<Command> {
    let Command::CreateContainer(new) = create_container("a", "d", Versioning::Unlimited) else {
        unreachable!()
    };
    let default = Some(DefaultRetention { mode: LockMode::Compliance, period: Period::Years(4) });
    let retention = Some(Retention { mode: LockMode::Governance, until: NOW + 60 });
    let old = Which::Number(LEGACY_VERSION);
    vec![
        Command::LockContainer(LockContainer::New(new, ContainerLock { default })),
        lock_container(Some(DefaultRetention {
            mode: LockMode::Compliance,
            period: Period::Days(3),
        })),
        StoreObject { lock: Lock { retention, hold: false }, ..store(0, Rules::S3) }.into(),
        StoreObject { lock: Lock { retention: None, hold: true }, ..store(1, Rules::S3) }.into(),
        LockObject { retention: Some(retention), bypass: true, ..lock_object(old) }.into(),
        LockObject { hold: Some(false), ..lock_object(Which::Current) }.into(),
        RemoveObject { bypass: true, ..remove(Rules::S3, old) }.into(),
        Command::FlushUnlocked(FlushUnlocked {
            flush: empty_container(5),
            after: Some((object(), LEGACY_VERSION)),
        }),
    ]
}
