//! Commits, blobs and the GC watermark.

use super::harness::{
    DAY, START, TestPartition, blob, chunks_of, container_id, extent, extents_of, properties,
};
use crate::{
    ChunkMapSource, Command, CommandResponse, Commit, CommitExtent, CommitMode, LogTime,
    kv::RecordKind, read,
};
use model::{
    Body, ErrorKind, MAX_WIDTH, Precondition, Subject, Version, Versioning, VolumeId, WriteId,
};

fn commit_command(command: Commit) -> Command {
    Command::Commit(Box::new(command))
}

/// The version, the tolerance and the number of missing chunks in a `Committed` response.
fn unwrap_committed(response: CommandResponse) -> (Version, u32, u32) {
    match response {
        CommandResponse::Committed { version, tolerance, dropped, .. } => {
            (version, tolerance, dropped)
        }
        other => panic!("{other:?}"),
    }
}

fn first_metachunk(commit: &mut Commit) -> &mut model::Metachunk {
    &mut inline_metachunks(&mut commit.extents[0])[0]
}

fn inline_metachunks(extent: &mut CommitExtent) -> &mut Vec<model::Metachunk> {
    match &mut extent.chunk_map {
        ChunkMapSource::Inline(metachunks) => metachunks,
        ChunkMapSource::Staged(_) => panic!("the chunk map is staged"),
    }
}

#[test]
fn a_commit_can_be_located() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let mut commit = partition.build_commit(&c, "o", 1000);
    commit.properties = properties(&[("k", "v")]);
    let (version, tolerance, dropped) =
        unwrap_committed(partition.apply_ok(commit_command(commit.clone())));
    assert_eq!((tolerance, dropped), (2, 0));
    let object = read::locate(&partition.memory, &c, &commit.object, None).unwrap();
    assert_eq!(object.entry.version, version);
    assert!(object.entry.latest && !object.entry.marker);
    assert_eq!((object.entry.size, object.entry.content), (1000, commit.blob.into()));
    assert_eq!((object.entry.created, object.entry.modified), (partition.time, partition.time));
    assert_eq!(object.properties, commit.properties);
    assert_eq!(object.body, Body::Extents(extents_of(&commit)));
    let owner = read::blob_owner(&partition.memory, &commit.blob).unwrap().unwrap();
    assert_eq!((owner.container, owner.version), (c, version));
    let container = read::show_container(&partition.memory, &c).unwrap();
    assert_eq!((container.objects, container.bytes), (1, 1000));
    assert_eq!(container.modified, partition.time);
}

#[test]
fn an_empty_object_has_the_maximum_tolerance() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let commit = partition.build_commit(&c, "o", 0);
    let (_, tolerance, dropped) =
        unwrap_committed(partition.apply_ok(commit_command(commit.clone())));
    assert_eq!((tolerance, dropped), (MAX_WIDTH as u32, 0));
    let object = read::locate(&partition.memory, &c, &commit.object, None).unwrap();
    assert!(object.extents().is_empty() && object.body != Body::Marker);
}

#[test]
fn invalid_commits_are_rejected() {
    type Edit = fn(&mut Commit);
    let table: &[(&str, ErrorKind, Subject, Edit)] = &[
        ("no such container", ErrorKind::NotFound, Subject::Container, |c| {
            c.container = container_id("a", "other");
        }),
        ("another incarnation", ErrorKind::Conflict, Subject::Container, |c| c.incarnation += 1),
        ("a blob of another slot", ErrorKind::Invalid, Subject::Request, |c| c.blob.0[0] ^= 1),
        ("an extent of another blob", ErrorKind::Invalid, Subject::Request, |c| {
            c.extents[0].blob.0[9] ^= 1;
        }),
        ("no chunks for bytes", ErrorKind::Invalid, Subject::Request, |c| c.extents.clear()),
        ("chunks for no bytes", ErrorKind::Invalid, Subject::Request, |c| c.size = 0),
        ("no metachunk", ErrorKind::Invalid, Subject::Request, |c| {
            inline_metachunks(&mut c.extents[0]).clear();
        }),
        ("sizes that differ", ErrorKind::Invalid, Subject::Request, |c| c.size += 1),
        ("an empty metachunk", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).length = 0
        }),
        ("a metachunk too long", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).length = 2 * 16 * 65_536 + 1;
            c.size = first_metachunk(c).length;
        }),
        ("too few positions", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).volumes.pop();
        }),
        ("too many positions", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).volumes.push(Some(VolumeId(9)));
        }),
        ("a volume twice", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).volumes[3] = Some(VolumeId(1));
        }),
        ("volume 0", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).volumes[3] = Some(VolumeId(0));
        }),
        ("rewritten chunks", ErrorKind::Invalid, Subject::Request, |c| {
            first_metachunk(c).rewritten.push((0, WriteId(u64::MAX)));
        }),
        ("chunks of no blocks", ErrorKind::Invalid, Subject::Request, |c| {
            c.extents[0].chunk_blocks = 0;
        }),
        ("too few durable chunks", ErrorKind::Unavailable, Subject::Chunk, |c| {
            first_metachunk(c).volumes[0] = None;
            first_metachunk(c).volumes[3] = None;
        }),
        ("a long media type", ErrorKind::Invalid, Subject::Request, |c| {
            c.mime_type = "x".repeat(513);
        }),
        ("an empty property key", ErrorKind::Invalid, Subject::Request, |c| {
            c.properties = properties(&[("", "v")]);
        }),
        ("an upload older than the GC watermark", ErrorKind::Conflict, Subject::Chunk, |c| {
            first_metachunk(c).write = WriteId::new(START / 1000 - 1, 0);
        }),
        ("over the quota", ErrorKind::Exhausted, Subject::Container, |c| {
            *c = Commit {
                extents: vec![extent(c.blob, 5001, 1, START).into()],
                size: 5001,
                ..c.clone()
            };
        }),
    ];
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    partition.apply_ok(Command::RaiseFence { millis: START / 1000 });
    partition.apply_ok(Command::UpdateContainer(crate::UpdateContainer {
        container: c,
        properties: Default::default(),
        policy: None,
        versioning: None,
        quota: Some(Some(5000)),
    }));
    for (case, kind, subject, edit) in table {
        let mut commit = partition.build_commit(&c, "o", 1000);
        edit(&mut commit);
        let error = partition.expect_error(commit_command(commit));
        assert_eq!((error.kind, error.subject), (*kind, *subject), "{case}: {error}");
    }
    partition.put(&c, "o", 5000);
}

#[test]
fn a_quota_counts_the_bytes_that_an_overwrite_frees() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let quota = |quota| {
        Command::UpdateContainer(crate::UpdateContainer {
            container: c,
            properties: Default::default(),
            policy: None,
            versioning: None,
            quota: Some(quota),
        })
    };
    partition.put(&c, "o", 900);
    partition.apply_ok(quota(Some(1000)));
    partition.put(&c, "o", 1000);
    partition.apply_ok(quota(Some(500)));
    // The container stays over its quota, but by less than before, so the overwrite is accepted.
    partition.put(&c, "o", 800);
    let more = partition.build_commit(&c, "p", 1);
    assert_eq!(partition.expect_error_kind(commit_command(more)), ErrorKind::Exhausted);
    partition.apply_ok(quota(None));
    partition.put(&c, "p", 1_000_000);
}

#[test]
fn preconditions_are_about_the_latest_version() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let commit_if = |partition: &TestPartition, condition: &Precondition| {
        let mut commit = partition.build_commit(&c, "o", 10);
        commit.precondition = condition.clone();
        commit_command(commit)
    };
    let etag = Precondition::Etag("07".repeat(32));
    for unmet in [Precondition::Version(Version(10)), etag.clone()] {
        assert_eq!(
            partition.expect_error_kind(commit_if(&partition.clone(), &unmet)),
            ErrorKind::Precondition
        );
    }
    let (first, ..) =
        unwrap_committed(partition.apply_ok(commit_if(&partition.clone(), &Precondition::Absent)));
    let other = Precondition::Etag("08".repeat(32));
    for unmet in [Precondition::Absent, Precondition::Version(Version(first.0 + 10)), other] {
        assert_eq!(
            partition.expect_error_kind(commit_if(&partition.clone(), &unmet)),
            ErrorKind::Precondition
        );
    }
    partition.apply_ok(commit_if(
        &partition.clone(),
        &Precondition::Etag("07".repeat(32).to_uppercase()),
    ));
    assert_eq!(
        partition.expect_error_kind(commit_if(&partition.clone(), &Precondition::Version(first))),
        ErrorKind::Precondition
    );
    partition.apply_ok(super::harness::delete(&c, "o", None));
    assert_eq!(
        partition.expect_error_kind(commit_if(&partition.clone(), &etag)),
        ErrorKind::Precondition
    );
    partition.apply_ok(commit_if(&partition.clone(), &Precondition::Absent));
}

#[test]
fn an_expired_object_counts_as_absent() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let absent = |partition: &mut TestPartition| {
        let mut commit = partition.build_commit(&c, "o", 10);
        commit.precondition = Precondition::Absent;
        commit_command(commit)
    };
    let mut commit = partition.build_commit(&c, "o", 10);
    commit.delete_at = Some(partition.time / 1_000_000 + 5);
    partition.apply_ok(commit_command(commit));
    let too_soon = absent(&mut partition);
    assert_eq!(partition.expect_error_kind(too_soon), ErrorKind::Precondition);
    partition.time += 5_000_000;
    let after_expiry = absent(&mut partition);
    let second = unwrap_committed(partition.apply_ok(after_expiry)).0;
    assert_eq!(partition.versions(&c, "o"), [(second, false)]);
}

#[test]
fn versioning_disabled_rejects_overwrites() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Disabled);
    partition.put(&c, "o", 10);
    let commit = partition.build_commit(&c, "o", 10);
    assert_eq!(partition.expect_error_kind(commit_command(commit)), ErrorKind::AlreadyExists);
    partition.apply_ok(super::harness::delete(&c, "o", None));
    partition.put(&c, "o", 10);
}

#[test]
fn an_overwrite_keeps_the_old_version_only_with_versioning() {
    for (versioning, version_count) in
        [(Versioning::Suspended, 1), (Versioning::Unlimited, 3), (Versioning::Keep(2), 3)]
    {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let first = partition.build_commit(&c, "o", 10);
        partition.put_commit(first.clone());
        partition.put(&c, "o", 20);
        partition.put(&c, "o", 30);
        assert_eq!(partition.versions(&c, "o").len(), version_count);
        let container = read::show_container(&partition.memory, &c).unwrap();
        assert_eq!(container.objects, version_count as u64);
        assert_eq!(container.bytes, if version_count == 1 { 30 } else { 60 });
        let deletions = partition.deletions();
        assert_eq!(deletions.len(), 3 - version_count);
        if let Some(deletion) = deletions.first() {
            let chunks: Vec<_> = chunks_of(&extents_of(&first));
            assert_eq!(deletion.chunks, chunks);
            assert_eq!(deletion.key.due, LogTime::from_micros(partition.time - 1 + 1000));
            assert!(read::blob_owner(&partition.memory, &first.blob).unwrap().is_none());
        }
    }
}

#[test]
fn mode_version_never_replaces_a_version() {
    for versioning in [Versioning::Disabled, Versioning::Suspended] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let first = partition.put(&c, "o", 10);
        for name in ["o", "new"] {
            let commit = partition.build_commit(&c, name, 20);
            let error = partition
                .expect_error(commit_command(Commit { mode: CommitMode::Version, ..commit }));
            assert_eq!((error.kind, error.subject), (ErrorKind::Conflict, Subject::Container));
        }
        assert_eq!(partition.versions(&c, "o"), [(first, false)]);
        assert!(partition.versions(&c, "new").is_empty());
    }
    for versioning in [Versioning::Keep(3), Versioning::Unlimited] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let first = partition.put(&c, "o", 10);
        let commit = partition.build_commit(&c, "o", 20);
        let response =
            partition.apply_ok(commit_command(Commit { mode: CommitMode::Version, ..commit }));
        let second = unwrap_committed(response).0;
        assert_eq!(partition.versions(&c, "o"), [(second, false), (first, false)]);
    }
}

#[test]
fn mode_keep_adds_a_version_under_every_versioning() {
    for (versioning, version_count) in [(Versioning::Suspended, 2), (Versioning::Unlimited, 3)] {
        let (mut partition, c) = TestPartition::with_container(versioning);
        let first = partition.put(&c, "o", 10);
        let commit = partition.build_commit(&c, "o", 20);
        let response =
            partition.apply_ok(commit_command(Commit { mode: CommitMode::Keep, ..commit }));
        let second = unwrap_committed(response).0;
        assert_eq!(partition.versions(&c, "o"), [(second, false), (first, false)]);
        let container = read::show_container(&partition.memory, &c).unwrap();
        let counted = (container.objects, container.bytes, container.live_objects);
        assert_eq!((counted, container.live_bytes), ((2, 30, 1), 20));
        // Deleting the object does not expose the version that was kept.
        partition.apply_ok(super::harness::delete(&c, "o", None));
        let versions = partition.versions(&c, "o");
        assert_eq!((versions.len(), versions[0].1), (version_count, true));
        assert_eq!(versions.last(), Some(&(first, false)));
    }
    let (mut partition, c) = TestPartition::with_container(Versioning::Disabled);
    partition.put(&c, "o", 10);
    let commit = partition.build_commit(&c, "o", 20);
    let error = partition.expect_error(commit_command(Commit { mode: CommitMode::Keep, ..commit }));
    assert_eq!(error.kind, ErrorKind::AlreadyExists);
}

#[test]
fn versions_follow_log_time_in_steps_and_never_repeat() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let first = partition.put(&c, "o", 1);
    assert_eq!(first.0, partition.time.div_ceil(10) * 10);
    let second = partition.put(&c, "o", 1);
    assert_eq!(second.0, first.0 + 10);
    partition.apply_ok(super::harness::delete(&c, "o", None));
    let third = partition.put(&c, "o", 1);
    assert_eq!(third.0, first.0 + 20);
    // Log time and version numbers do not decrease when the clock goes back.
    partition.time -= DAY;
    let log_time = read::status(&partition.memory).unwrap().log_time;
    assert_eq!(partition.put(&c, "p", 1).0, first.0 + 30);
    assert_eq!(read::status(&partition.memory).unwrap().log_time, log_time);
    partition.time += 2 * DAY;
    assert_eq!(partition.put(&c, "o", 1).0, partition.time.div_ceil(10) * 10);
}

#[test]
fn a_blob_becomes_one_version_once() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let commit = partition.build_commit(&c, "o", 10);
    let version = partition.put_commit(commit.clone());
    let mut again = commit.clone();
    again.object = "p".parse().unwrap();
    assert_eq!(partition.expect_error_kind(commit_command(again)), ErrorKind::Conflict);
    let abort = Command::Abort { blob: commit.blob };
    assert_eq!(partition.expect_error_kind(abort.clone()), ErrorKind::Conflict);
    // The blob cannot be committed or aborted even after its version is deleted.
    partition.apply_ok(super::harness::delete(&c, "o", Some(version)));
    assert_eq!(partition.expect_error_kind(commit_command(commit.clone())), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(abort), ErrorKind::Conflict);
    // The tombstone expires, and the GC watermark rejects the blob from then on.
    partition.time += 3 * DAY;
    partition.apply_ok(Command::RaiseFence { millis: 0 });
    assert!(!read::has_tombstone(&partition.memory, &commit.blob).unwrap());
    assert_eq!(partition.expect_error_kind(commit_command(commit)), ErrorKind::Conflict);
}

#[test]
fn an_aborted_blob_is_never_committed() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let commit = partition.build_commit(&c, "o", 10);
    let abort = Command::Abort { blob: commit.blob };
    assert_eq!(partition.apply_ok(abort.clone()), CommandResponse::Done);
    assert_eq!(partition.apply_ok(abort), CommandResponse::Done);
    assert_eq!(partition.expect_error_kind(commit_command(commit.clone())), ErrorKind::Conflict);
    partition.time += 3 * DAY - 10;
    partition.apply_ok(Command::RaiseFence { millis: 0 });
    assert!(read::has_tombstone(&partition.memory, &commit.blob).unwrap());
    partition.time += 10;
    partition.apply_ok(Command::RaiseFence { millis: 0 });
    assert!(!read::has_tombstone(&partition.memory, &commit.blob).unwrap());
    assert_eq!(partition.expect_error_kind(commit_command(commit)), ErrorKind::Conflict);
    let keys = partition.count_records(&[RecordKind::Barred, RecordKind::BarredExpiry]);
    assert_eq!(keys, 0);
}

#[test]
fn the_gc_watermark_only_rises_and_never_past_log_time() {
    let mut partition = TestPartition::new();
    let now = START / 1000;
    let advance = |millis| Command::RaiseFence { millis };
    assert_eq!(partition.apply_ok(advance(now - 5)), CommandResponse::Fence { millis: now - 5 });
    assert_eq!(partition.apply_ok(advance(now - 9)), CommandResponse::Fence { millis: now - 5 });
    assert_eq!(partition.expect_error_kind(advance(now + 1)), ErrorKind::Invalid);
    assert_eq!(partition.apply_ok(advance(now)), CommandResponse::Fence { millis: now });
}

#[test]
fn a_re_created_container_rejects_an_old_upload() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
    let old = partition.build_commit(&c, "o", 10);
    partition.apply_ok(Command::DeleteContainer { container: c });
    partition.apply_ok(super::harness::create_container("a", "c", Versioning::Suspended));
    assert_ne!(partition.incarnation(&c), old.incarnation);
    let error = partition.expect_error(commit_command(old));
    assert_eq!((error.kind, error.subject), (ErrorKind::Conflict, Subject::Container));
    assert_ne!(blob(&c, 1), blob(&c, 2));
}
