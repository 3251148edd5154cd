//! Container snapshots, scans for a lost volume's chunks, and listings with properties.

use super::harness::{
    TestPartition, blob, container_id, create_container, delete, extent, properties,
};
use crate::{
    Command, CommandResponse, CreateSnapshot, DiscardSnapshot, ImportBody, ImportVersion, LogTime,
    PublishSnapshot, RecordScan, ScanCursor, ScanStep, read,
};
use model::{
    ContainerId, ContentId, ErrorKind, Frozen, JobId, ListQuery, Subject, Version, Versioning,
    VolumeId,
};

const JOB: JobId = JobId([1; 16]);
const OTHER_JOB: JobId = JobId([2; 16]);

fn create(source: ContainerId, target: &str, job: JobId) -> Command {
    Command::CreateSnapshot(CreateSnapshot {
        account: "a".parse().unwrap(),
        container: target.parse().unwrap(),
        source,
        source_incarnation: 1,
        job,
        policy: None,
        versioning: Versioning::Unlimited,
        quota: None,
        properties: properties(&[("k", "v")]),
    })
}

fn import(partition: &TestPartition, job: JobId, version: u64, number: u32) -> ImportVersion {
    let container = container_id("a", "s");
    let blob = blob(&container, number);
    ImportVersion {
        container,
        job,
        object: "o".parse().unwrap(),
        version: Version(version),
        body: ImportBody::Content {
            content: ContentId([number as u8; 16]),
            blob,
            size: 10,
            hash: None,
            md5: None,
            extents: Some(vec![extent(blob, 10, 1, partition.time).into()]),
        },
        created: 5,
        modified: 6,
        policy: "EC22".parse().unwrap(),
        mime_type: "text/plain".into(),
        delete_at: None,
        properties: properties(&[("p", "q")]),
    }
}

fn import_command(import: ImportVersion) -> Command {
    Command::ImportVersion(Box::new(import))
}

fn publish(job: JobId, objects: u64) -> Command {
    let (container, bytes) = (container_id("a", "s"), objects * 10);
    Command::PublishSnapshot(PublishSnapshot { container, job, objects, bytes })
}

#[test]
fn a_snapshot_becomes_visible_and_frozen_when_it_is_complete() {
    let (mut partition, source) = TestPartition::with_container(Versioning::Unlimited);
    partition.drain_outbox();
    let target = container_id("a", "s");
    assert_eq!(partition.expect_error_kind(create(source, "c", JOB)), ErrorKind::Invalid);
    partition.apply_ok(create_container("a", "x", Versioning::Suspended));
    assert_eq!(partition.expect_error_kind(create(source, "x", JOB)), ErrorKind::AlreadyExists);
    partition.drain_outbox();
    let response = partition.apply_ok(create(source, "s", JOB));
    let CommandResponse::SnapshotTarget { incarnation, published: false } = response else {
        panic!("{response:?}")
    };
    let early = import(&partition, JOB, 20, 1);
    partition.apply_ok(import_command(early.clone()));
    assert_eq!(partition.expect_error_kind(import_command(early)), ErrorKind::AlreadyExists);
    let mut marker = import(&partition, JOB, 30, 2);
    marker.body = ImportBody::Marker;
    partition.apply_ok(import_command(marker));

    // The target is invisible, and is not reported to its account.
    let commit = crate::Commit { incarnation, ..partition.build_commit(&target, "o", 5) };
    for command in [
        Command::Commit(Box::new(commit)),
        delete(&target, "o", None),
        Command::DeleteContainer { container: target },
    ] {
        let error = partition.expect_error(command);
        assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Container));
    }
    let create_same_name = create_container("a", "s", Versioning::Suspended);
    assert_eq!(partition.expect_error_kind(create_same_name), ErrorKind::Conflict);
    assert!(partition.outbox().is_empty());

    // Another job takes over the target with its objects, and the first job is rejected from then on.
    let takeover = partition.apply_ok(create(source, "s", OTHER_JOB));
    assert_eq!(takeover, CommandResponse::SnapshotTarget { incarnation, published: false });
    let late = import(&partition, JOB, 40, 3);
    assert_eq!(partition.expect_error_kind(import_command(late)), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(publish(JOB, 1)), ErrorKind::Conflict);
    let mut future = import(&partition, OTHER_JOB, 40, 3);
    future.version = Version(u64::MAX);
    assert_eq!(partition.expect_error_kind(import_command(future)), ErrorKind::Invalid);
    let second = import(&partition, OTHER_JOB, 40, 3);
    partition.apply_ok(import_command(second));
    assert_eq!(partition.expect_error_kind(publish(OTHER_JOB, 3)), ErrorKind::Conflict);
    partition.apply_ok(publish(OTHER_JOB, 2));
    partition.apply_ok(publish(OTHER_JOB, 2));
    let again = partition.apply_ok(create(source, "s", OTHER_JOB));
    assert_eq!(again, CommandResponse::SnapshotTarget { incarnation, published: true });
    assert_eq!(partition.expect_error_kind(create(source, "s", JOB)), ErrorKind::AlreadyExists);

    let container = read::show_container(&partition.memory, &target).unwrap();
    assert_eq!((container.frozen, container.snapshot_of), (Frozen::Forever, Some(source)));
    assert_eq!((container.objects, container.bytes), (2, 20));
    assert_eq!(partition.outbox().len(), 1);
    let versions = partition.versions(&target, "o");
    let want = [(40, false), (30, true), (20, false)];
    assert_eq!(versions, want.map(|(version, marker)| (Version(version), marker)));
    assert_eq!(partition.expect_error_kind(delete(&target, "o", None)), ErrorKind::Conflict);
    let second = import(&partition, OTHER_JOB, 50, 4);
    assert_eq!(partition.expect_error_kind(import_command(second)), ErrorKind::NotFound);
    let object = read::locate(&partition.memory, &target, &"o".parse().unwrap(), None).unwrap();
    assert_eq!((object.entry.created, object.entry.modified), (5, 6));
    assert_eq!(object.properties, properties(&[("p", "q")]));
}

#[test]
fn a_discarded_snapshot_leaves_nothing_but_chunks_to_delete() {
    let (mut partition, source) = TestPartition::with_container(Versioning::Unlimited);
    partition.apply_ok(create(source, "s", JOB));
    let first = import(&partition, JOB, 20, 1);
    partition.apply_ok(import_command(first));
    let discard = |job| {
        let container = container_id("a", "s");
        Command::DiscardSnapshot(DiscardSnapshot { container, job, delete_grace: 1 })
    };
    assert_eq!(partition.expect_error_kind(discard(Some(OTHER_JOB))), ErrorKind::Conflict);
    let discarded = CommandResponse::Flushed { versions: 1, markers: 0, complete: true };
    assert_eq!(partition.apply_ok(discard(None)), discarded);
    assert_eq!(partition.deletions().len(), 1);
    assert_eq!(partition.expect_error_kind(discard(None)), ErrorKind::NotFound);
    partition.apply_ok(create_container("a", "s", Versioning::Suspended));
    assert_eq!(partition.expect_error_kind(discard(None)), ErrorKind::NotFound);
}

#[test]
fn a_scan_resumes_at_its_cursor() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    for name in ["o", "p"] {
        let mut commit = partition.build_commit(&c, name, 40);
        let extent = extent(commit.blob, 40, 4, partition.time);
        partition.set_extent(&mut commit, &extent);
        partition.put_commit(commit);
    }
    let volume = VolumeId(3);
    let record = |step| Command::RecordScan(RecordScan { volume, step });
    let scan =
        |partition: &TestPartition| read::volume_scan(&partition.memory, volume).unwrap().unwrap();
    let advance = |from: Option<ScanCursor>, page: &read::ScanPage| {
        record(ScanStep::Advance {
            from,
            to: page.next.clone(),
            versions: page.versions,
            found: page.found.clone(),
        })
    };
    let first = read::scan_volumes(&partition.memory, &[volume], None, 3).unwrap();
    assert_eq!(partition.expect_error_kind(advance(None, &first)), ErrorKind::Conflict);
    partition.apply_ok(record(ScanStep::Start));
    let started = scan(&partition).started;
    partition.apply_ok(advance(None, &first));
    partition.apply_ok(record(ScanStep::Start));
    assert_eq!((scan(&partition).found, scan(&partition).started), (3, started));
    // A former leader replays the first `Advance`, which is rejected.
    assert_eq!(partition.expect_error_kind(advance(None, &first)), ErrorKind::Conflict);
    let no_progress = ScanStep::Advance {
        from: first.next.clone(),
        to: first.next.clone(),
        versions: 0,
        found: Vec::new(),
    };
    assert_eq!(partition.expect_error_kind(record(no_progress)), ErrorKind::Invalid);
    let mut cursor = first.next;
    while cursor.is_some() {
        let page = read::scan_volumes(&partition.memory, &[volume], cursor.as_ref(), 3).unwrap();
        partition.apply_ok(advance(cursor, &page));
        cursor = page.next;
    }
    let done = scan(&partition);
    assert_eq!((done.found, done.versions, done.cursor), (8, 2, None));
    assert_eq!(done.finished, Some(LogTime::from_micros(partition.time)));
    assert_eq!(partition.repairs().len(), 8);
    assert_eq!(read::volume_scans(&partition.memory).unwrap().len(), 1);
    partition.apply_ok(record(ScanStep::Start));
    assert_eq!((scan(&partition).found, scan(&partition).finished), (0, None));
    partition.apply_ok(record(ScanStep::Forget));
    assert!(read::volume_scan(&partition.memory, volume).unwrap().is_none());
}

#[test]
fn listings_include_properties_on_request() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    for name in ["d/x", "o"] {
        let mut commit = partition.build_commit(&c, name, 5);
        commit.properties = properties(&[("name", name)]);
        partition.put_commit(commit);
    }
    partition.put(&c, "plain", 5);
    let list = |with_properties, delimiter: &str| {
        let query = ListQuery {
            properties: with_properties,
            delimiter: delimiter.into(),
            limit: 10,
            ..Default::default()
        };
        let page = read::list_objects(&partition.memory, &c, &query).unwrap();
        let entries = page.items.into_iter().filter_map(|item| match item {
            model::ListedName::Entry(entry) => Some(entry.properties),
            model::ListedName::Prefix(_) => None,
        });
        entries.collect::<Vec<_>>()
    };
    let properties_of = |name| Some(properties(&[("name", name)]));
    assert_eq!(list(false, ""), [None, None, None]);
    assert_eq!(list(true, ""), [properties_of("d/x"), properties_of("o"), Some(properties(&[]))]);
    assert_eq!(list(true, "/"), [properties_of("o"), Some(properties(&[]))]);
}

#[test]
fn listings_with_properties_are_bounded_in_bytes() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let large = "x".repeat(60_000);
    for number in 0..300 {
        let mut commit = partition.build_commit(&c, &format!("{number:04}"), 0);
        commit.properties = properties(&[("k", &large)]);
        partition.run(Command::Commit(Box::new(commit))).unwrap();
    }
    let mut query = ListQuery { properties: true, limit: 1000, ..Default::default() };
    let mut pages = Vec::new();
    loop {
        let page = read::list_objects(&partition.memory, &c, &query).unwrap();
        assert!(page.items.len() * 60_000 <= model::cost::MAX_PAGE_ENTRY_BYTES);
        pages.push(page.items.len());
        match page.next {
            Some((marker, _)) => query.marker = marker,
            None => break,
        }
    }
    assert_eq!((pages.iter().sum::<usize>(), pages.len()), (300, 5));
}
