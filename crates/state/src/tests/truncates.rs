//! Appending, truncating, discarding an object's data (`Drain`), and hard links.

use super::harness::{
    START, TestPartition, blob, chunks_of, container_id, delete, extent, extents_of, properties,
};
use crate::{
    Command, CommandResponse, Commit, CommitMode, Drain, Truncate, UpdateContainer, kv::RecordKind,
    read,
};
use model::{
    ContainerId, ContentId, ErrorKind, Extent, Object, ObjectName, Precondition, Subject, Version,
    Versioning,
};

fn name() -> ObjectName {
    "o".parse().unwrap()
}

fn locate(partition: &TestPartition, c: &ContainerId) -> Object {
    read::locate(&partition.memory, c, &name(), None).unwrap()
}

fn append(partition: &TestPartition, c: &ContainerId, size: u64) -> Commit {
    Commit { mode: CommitMode::Append, ..partition.build_commit(c, "o", size) }
}

fn commit_command(commit: &Commit) -> Command {
    Command::Commit(Box::new(commit.clone()))
}

/// An object of two extents, with metachunks of 10, 10, 10 and 20 bytes.
fn partition_with_object() -> (TestPartition, ContainerId, Vec<Extent>) {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let mut first = partition.build_commit(&c, "o", 30);
    let extent = extent(first.blob, 30, 3, partition.time);
    partition.set_extent(&mut first, &extent);
    partition.put_commit(first);
    let second = append(&partition, &c, 20);
    partition.put_commit(second);
    let extents = locate(&partition, &c).extents().to_vec();
    assert_eq!(extents.iter().map(|e| e.metachunks.len()).collect::<Vec<_>>(), [3, 1]);
    (partition, c, extents)
}

/// A truncation that keeps some extents, and some metachunks of the last of them.
fn build_truncate(
    partition: &TestPartition,
    c: &ContainerId,
    keep: (u32, u32),
    size: u64,
) -> Truncate {
    let object = locate(partition, c);
    Truncate {
        container: *c,
        incarnation: partition.incarnation(c),
        object: name(),
        version: None,
        expected_size: object.entry.size,
        expected_blobs: object.extents().iter().map(|e| e.blob).collect(),
        keep_extents: keep.0,
        keep_metachunks: keep.1,
        tail: None,
        size,
        delete_grace: 9,
    }
}

fn drain(c: &ContainerId, version: Option<Version>) -> Command {
    Command::Drain(Drain {
        container: *c,
        object: name(),
        version,
        precondition: Precondition::None,
        delete_grace: 9,
    })
}

#[test]
fn an_append_extends_the_current_version() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Disabled);
    // Without a version, the append creates one with all its attributes.
    let mut first = append(&partition, &c, 0);
    first.content = Some(ContentId([3; 16]));
    first.properties = properties(&[("a", "1"), ("b", "1")]);
    let version = partition.put_commit(first);
    let created = locate(&partition, &c);
    // An empty object gets the hash of the appended data. An empty append leaves the hash unchanged.
    let mut second = append(&partition, &c, 10);
    second.properties = properties(&[("b", "2")]);
    second.hash = Some(model::Hash([8; 32]));
    assert_eq!(partition.put_commit(second.clone()), version);
    let empty_append = append(&partition, &c, 0);
    partition.put_commit(empty_append.clone());
    let object = locate(&partition, &c);
    assert_eq!((object.entry.hash, object.entry.size), (second.hash, 10));
    assert_eq!(object.properties, properties(&[("a", "1"), ("b", "2")]));
    assert_eq!(object.entry.created, created.entry.created);
    assert!(object.entry.modified > created.entry.modified);
    // After a further append, the hash is unknown.
    let third = append(&partition, &c, 20);
    match partition.apply_ok(commit_command(&third)) {
        CommandResponse::Committed { version: v, content, size, .. } => {
            assert_eq!((v, content, size), (version, ContentId([3; 16]), 30));
        }
        other => panic!("{other:?}"),
    }
    let object = locate(&partition, &c);
    assert_eq!((object.entry.hash, object.entry.md5), (None, None));
    assert_eq!(object.extents(), [extents_of(&second), extents_of(&third)].concat());
    // Delayed retries are rejected, including that of the empty append.
    for again in [&second, &empty_append, &third] {
        assert_eq!(partition.expect_error_kind(commit_command(again)), ErrorKind::Conflict);
        let abort = Command::Abort { blob: again.blob };
        assert_eq!(partition.expect_error_kind(abort), ErrorKind::Conflict);
    }
    let other = Commit { content: Some(ContentId([4; 16])), ..append(&partition, &c, 1) };
    assert_eq!(partition.expect_error_kind(commit_command(&other)), ErrorKind::Conflict);
    partition.apply_ok(Command::UpdateContainer(UpdateContainer {
        container: c,
        properties: Default::default(),
        policy: None,
        versioning: None,
        quota: Some(Some(35)),
    }));
    let too_large = append(&partition, &c, 6);
    assert_eq!(partition.expect_error_kind(commit_command(&too_large)), ErrorKind::Exhausted);
    let fitting = append(&partition, &c, 5);
    partition.put_commit(fitting);
    assert_eq!(read::show_container(&partition.memory, &c).unwrap().bytes, 35);
}

#[test]
fn an_append_after_a_marker_creates_a_version() {
    let (mut partition, c, _) = partition_with_object();
    let before = locate(&partition, &c).entry.version;
    partition.apply_ok(delete(&c, "o", None));
    let new = append(&partition, &c, 4);
    let version = partition.put_commit(new);
    assert!(version > before);
    assert_eq!(locate(&partition, &c).entry.size, 4);
    let old = read::locate(&partition.memory, &c, &name(), Some(before)).unwrap();
    assert_eq!(old.entry.size, 50);
}

#[test]
fn a_truncation_at_a_boundary_rewrites_nothing() {
    for (keep, size) in [((2, 1), 50), ((1, 3), 30), ((1, 2), 20), ((1, 1), 10), ((0, 0), 0)] {
        let (mut partition, c, extents) = partition_with_object();
        let before = locate(&partition, &c).entry;
        let truncate = build_truncate(&partition, &c, keep, size);
        let response = partition.apply_ok(Command::Truncate(Box::new(truncate)));
        assert!(
            matches!(response, CommandResponse::Committed { size: s, dropped: 0, .. } if s == size)
        );
        let after = locate(&partition, &c);
        assert_eq!((after.entry.version, after.entry.content), (before.version, before.content));
        assert_eq!(after.extents().iter().map(Extent::length).sum::<u64>(), size);
        let queued: Vec<_> = partition.deletions().into_iter().flat_map(|d| d.chunks).collect();
        let left = chunks_of(after.extents());
        let want = chunks_of(&extents).into_iter().filter(|chunk| !left.contains(chunk));
        let want: std::collections::BTreeSet<_> = want.collect();
        assert_eq!(queued.len(), want.len());
        assert_eq!(queued.into_iter().collect::<std::collections::BTreeSet<_>>(), want);
        let container = read::show_container(&partition.memory, &c).unwrap();
        assert_eq!((container.objects, container.bytes), (1, size));
        // Appending works again, and deleting the version removes everything.
        let next_append = append(&partition, &c, 5);
        partition.put_commit(next_append);
        assert_eq!(locate(&partition, &c).entry.size, size + 5);
        partition.apply_ok(delete(&c, "o", Some(before.version)));
        assert_eq!(
            partition.count_records(&[
                RecordKind::ChunkPage,
                RecordKind::Owner,
                RecordKind::Content
            ]),
            0
        );
    }
}

#[test]
fn invalid_truncations_are_rejected() {
    type Edit = fn(&mut Truncate);
    let table: &[(&str, ErrorKind, Subject, Edit)] = &[
        ("no container", ErrorKind::NotFound, Subject::Container, |t| {
            t.container = container_id("a", "x")
        }),
        ("another incarnation", ErrorKind::Conflict, Subject::Container, |t| t.incarnation += 1),
        ("no object", ErrorKind::NotFound, Subject::Object, |t| t.object = "x".parse().unwrap()),
        ("no version", ErrorKind::NotFound, Subject::Object, |t| t.version = Some(Version(10))),
        ("longer", ErrorKind::Invalid, Subject::Object, |t| t.size = 51),
        ("another size", ErrorKind::Conflict, Subject::Object, |t| t.expected_size = 49),
        ("fewer extents", ErrorKind::Conflict, Subject::Object, |t| {
            t.expected_blobs.pop();
        }),
        ("other extents", ErrorKind::Conflict, Subject::Object, |t| t.expected_blobs.reverse()),
        ("metachunks that do not exist", ErrorKind::Invalid, Subject::Request, |t| {
            t.keep_metachunks = 4
        }),
        ("no metachunk of the last extent", ErrorKind::Invalid, Subject::Request, |t| {
            t.keep_metachunks = 0
        }),
        ("extents that do not exist", ErrorKind::Invalid, Subject::Request, |t| t.keep_extents = 3),
        ("metachunks without an extent", ErrorKind::Invalid, Subject::Request, |t| {
            t.keep_extents = 0
        }),
        ("a size that differs from the kept bytes", ErrorKind::Invalid, Subject::Request, |t| {
            t.size = 15
        }),
        ("a tail whose blob is already committed", ErrorKind::Conflict, Subject::Object, |t| {
            t.tail = Some(extent(t.expected_blobs[0], 5, 1, START).into());
            t.size = 25;
        }),
        ("a tail under the quorum", ErrorKind::Unavailable, Subject::Chunk, |t| {
            let mut tail = extent(blob(&t.container, 900), 5, 1, START);
            tail.metachunks[0].volumes = vec![None; 4];
            t.tail = Some(tail.into());
            t.size = 25;
        }),
    ];
    let (mut partition, c, _) = partition_with_object();
    for (case, kind, subject, edit) in table {
        let mut truncate = build_truncate(&partition, &c, (1, 2), 20);
        edit(&mut truncate);
        let error = partition.expect_error(Command::Truncate(Box::new(truncate)));
        assert_eq!((error.kind, error.subject), (*kind, *subject), "{case}: {error}");
    }
    let marker = build_truncate(&partition, &c, (0, 0), 0);
    partition.apply_ok(delete(&c, "o", None));
    let error = partition.expect_error(Command::Truncate(Box::new(marker)));
    assert_eq!((error.kind, error.subject), (ErrorKind::NotFound, Subject::Object));
}

#[test]
fn a_stale_truncation_is_rejected() {
    let (mut partition, c, _) = partition_with_object();
    let late = build_truncate(&partition, &c, (1, 1), 10);
    let next_append = append(&partition, &c, 5);
    partition.put_commit(next_append);
    assert_eq!(
        partition.expect_error_kind(Command::Truncate(Box::new(late.clone()))),
        ErrorKind::Conflict
    );
    // The object is truncated, then grows to its old size again with other bytes.
    let shorten = build_truncate(&partition, &c, (1, 3), 30);
    partition.apply_ok(Command::Truncate(Box::new(shorten)));
    let next_append = append(&partition, &c, 20);
    partition.put_commit(next_append);
    assert_eq!(locate(&partition, &c).entry.size, late.expected_size);
    assert_eq!(partition.expect_error_kind(Command::Truncate(Box::new(late))), ErrorKind::Conflict);
}

#[test]
fn a_drained_object_keeps_everything_but_its_data() {
    let (mut partition, c, extents) = partition_with_object();
    let before = locate(&partition, &c).entry;
    let stale = build_truncate(&partition, &c, (1, 1), 10);
    partition.apply_ok(drain(&c, None));
    let drained = partition.deletions();
    let chunks: Vec<_> = drained.iter().flat_map(|d| d.chunks.clone()).collect();
    assert_eq!(chunks, chunks_of(&extents));
    // Draining again changes nothing.
    partition.apply_ok(drain(&c, Some(before.version)));
    assert_eq!(partition.deletions(), drained);
    let error_kind = |result: Result<(), crate::Failure>| match result {
        Err(crate::Failure::Rejected(error)) => error.kind,
        other => panic!("{other:?}"),
    };
    let located = read::locate(&partition.memory, &c, &name(), None).map(drop);
    assert_eq!(error_kind(located), ErrorKind::Drained);
    let outline = read::list_extents(&partition.memory, &c, &name(), None).map(drop);
    assert_eq!(error_kind(outline), ErrorKind::Drained);
    assert_eq!(partition.expect_error_kind(Command::Truncate(Box::new(stale))), ErrorKind::Drained);
    let next_append = append(&partition, &c, 5);
    assert_eq!(partition.expect_error_kind(commit_command(&next_append)), ErrorKind::Drained);
    // The object's metadata, its share of the counters and its content id remain.
    let entry = read::show_object(&partition.memory, &c, &name(), None).unwrap().entry;
    assert!(entry.drained && !entry.marker);
    assert_eq!((entry.size, entry.content), (50, before.content));
    let resolved = read::resolve_content(&partition.memory, &c, &before.content).unwrap();
    assert_eq!(resolved, (name(), before.version));
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (1, 50));
    partition.apply_ok(Command::UpdateObject(crate::UpdateObject {
        container: c,
        object: name(),
        version: None,
        precondition: Precondition::None,
        properties: crate::PropertyChanges { set: properties(&[("k", "v")]), ..Default::default() },
        mime_type: None,
        delete_at: None,
    }));
    let new = partition.put(&c, "o", 7);
    assert_eq!(locate(&partition, &c).entry.version, new);
    partition.apply_ok(delete(&c, "o", Some(before.version)));
    assert_eq!(partition.deletions(), drained);
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (1, 7));
    assert_eq!(partition.expect_error_kind(drain(&c, Some(before.version))), ErrorKind::NotFound);
}

#[test]
fn a_hard_link_is_an_independent_object() {
    let (mut partition, c, extents) = partition_with_object();
    let mut link = partition.build_commit(&c, "link", 50);
    link.extents = Vec::new();
    for (number, source) in (0..).zip(&extents) {
        let mut copy = source.clone();
        copy.blob = blob(&c, 700 + number);
        link.extents.push(copy.into());
    }
    link.blob = link.extents[0].blob;
    partition.put_commit(link.clone());
    let linked = "link".parse().unwrap();
    let object = read::locate(&partition.memory, &c, &linked, None).unwrap();
    let origins: Vec<_> = object.extents().iter().map(|e| e.origin).collect();
    assert_eq!(origins, extents.iter().map(|e| e.origin).collect::<Vec<_>>());
    for extent in &link.extents {
        let owner = read::blob_owner(&partition.memory, &extent.blob).unwrap().unwrap();
        assert_eq!(owner.object, linked);
    }
    // Deleting the source does not affect the link.
    let source = locate(&partition, &c).entry.version;
    partition.apply_ok(delete(&c, "o", Some(source)));
    let after = read::locate(&partition.memory, &c, &linked, None).unwrap();
    assert_eq!(after, object);
    let mut twice = partition.build_commit(&c, "twice", 50);
    twice.extents = vec![extents[0].clone().into(), extents[0].clone().into()];
    assert_eq!(partition.expect_error_kind(commit_command(&twice)), ErrorKind::Conflict);
}
