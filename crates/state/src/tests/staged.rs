//! Staging of chunk maps, and every operation on long chunk maps.

use super::harness::{DAY, START, TestPartition, blob, chunks_of, extent, pages};
use crate::{
    ChunkMapSource, Command, CommandResponse, CommitMode, Drain, MAX_ENTRY_BYTES, StagePage,
    Truncate,
    kv::{self, RecordKind, chunks::deletion},
    read,
};
use model::{
    BlobId, ContainerId, ErrorKind, Extent, ObjectName, Precondition, Versioning, VolumeId, WriteId,
};

fn stage(page: &StagePage) -> Command {
    Command::StagePage(Box::new(page.clone()))
}

/// A partition with an empty container, and an extent for that container with its pages, which are not staged yet.
fn partition_and_pages(metachunks: u64) -> (TestPartition, ContainerId, Extent, Vec<StagePage>) {
    let (partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let extent = extent(blob(&c, 1000), metachunks * 10, metachunks, START);
    let pages = pages(&c, partition.incarnation(&c), &extent);
    (partition, c, extent, pages)
}

/// The numbers of staged chunk maps and of stored pages.
fn staged_and_page_counts(partition: &TestPartition) -> (usize, usize) {
    let count = |kinds: &[RecordKind]| partition.count_records(kinds);
    assert_eq!(count(&[RecordKind::Staged]), count(&[RecordKind::StagedExpiry]));
    assert_eq!(
        count(&[RecordKind::Staged]) as u64,
        read::status(&partition.memory).unwrap().staged
    );
    (count(&[RecordKind::Staged]), count(&[RecordKind::ChunkPage]))
}

/// The number of chunks in the deletion queue.
fn queued_for_deletion(partition: &TestPartition) -> usize {
    let chunks = kv::scan(&partition.memory, &deletion::all()).map(|pair| {
        let (key, value) = pair.unwrap();
        kv::decode::<deletion::DeletionRecord>(&key, &value).unwrap().chunks().count()
    });
    chunks.sum()
}

fn commit(partition: &TestPartition, c: &ContainerId, extent: &Extent, metachunks: u32) -> Command {
    let mut commit = partition.build_commit(c, "o", extent.length());
    commit.blob = extent.blob;
    (commit.extents[0].blob, commit.extents[0].origin) = (extent.blob, extent.origin);
    commit.extents[0].chunk_map = ChunkMapSource::Staged(metachunks);
    Command::Commit(Box::new(commit))
}

#[test]
fn long_chunk_maps_are_paged_and_read_back() {
    for metachunks in [1, 32, 33, 256, 257, 600] {
        let (mut partition, c) = TestPartition::with_container(Versioning::Suspended);
        let mut commit = partition.build_commit(&c, "o", 100_000);
        let extent = extent(commit.blob, 100_000, metachunks, START);
        partition.set_extent(&mut commit, &extent);
        partition.put_commit(commit.clone());
        assert_eq!(
            staged_and_page_counts(&partition).1 as u64,
            if metachunks <= 32 { 0 } else { metachunks.div_ceil(256) }
        );
        let object = read::locate(&partition.memory, &c, &commit.object, None).unwrap();
        assert_eq!(object.extents(), std::slice::from_ref(&extent));
        partition.apply_ok(super::harness::delete(&c, "o", None));
        assert_eq!(staged_and_page_counts(&partition), (0, 0));
        let chunks: Vec<_> = partition.deletions().into_iter().flat_map(|d| d.chunks).collect();
        assert_eq!(chunks, chunks_of(&[extent]));
    }
}

/// If the staged chunk map stayed, its expiry would remove the pages of the committed blob.
#[test]
fn a_staged_chunk_map_is_dropped_when_another_is_committed() {
    let (mut partition, c, extent, pages) = partition_and_pages(40);
    partition.apply_ok(stage(&pages[0]));
    assert_eq!(staged_and_page_counts(&partition), (1, 1));
    let mut commit = partition.build_commit(&c, "o", 10);
    let short = super::harness::extent(extent.blob, 10, 1, START);
    commit.blob = extent.blob;
    partition.set_extent(&mut commit, &short);
    partition.put_commit(commit.clone());
    assert_eq!(staged_and_page_counts(&partition), (0, 0));
    let object = read::locate(&partition.memory, &c, &commit.object, None).unwrap();
    assert_eq!(object.extents(), [short]);
}

#[test]
fn pages_come_in_order_and_may_be_repeated() {
    let (mut partition, c, extent, pages) = partition_and_pages(600);
    assert_eq!(partition.expect_error_kind(stage(&pages[1])), ErrorKind::Conflict);
    partition.apply_ok(stage(&pages[0]));
    assert_eq!(partition.expect_error_kind(stage(&pages[2])), ErrorKind::Conflict);
    // Only the first page is staged, so a commit of any other length is rejected.
    for metachunks in [600, 512, 255, 257, 0] {
        let invalid = commit(&partition, &c, &extent, metachunks);
        assert_eq!(partition.expect_error_kind(invalid), ErrorKind::Conflict, "{metachunks}");
    }
    partition.apply_ok(stage(&pages[1]));
    partition.apply_ok(stage(&pages[0]));
    let mut other = pages[1].clone();
    other.metachunks[7].length += 1;
    assert_eq!(partition.expect_error_kind(stage(&other)), ErrorKind::Conflict);
    partition.apply_ok(stage(&pages[2]));
    // The previous page was not full, so it was the last.
    let after_last = StagePage { page: 3, ..pages[0].clone() };
    assert_eq!(partition.expect_error_kind(stage(&after_last)), ErrorKind::Conflict);
    assert_eq!(staged_and_page_counts(&partition), (1, 3));
    let commit = commit(&partition, &c, &extent, 600);
    partition.apply_ok(commit.clone());
    assert_eq!(staged_and_page_counts(&partition), (0, 3));
    // Nothing more can be staged under this blob, before or after its version is removed.
    assert_eq!(partition.expect_error_kind(stage(&pages[0])), ErrorKind::Conflict);
    assert_eq!(partition.expect_error_kind(commit), ErrorKind::Conflict);
    partition.apply_ok(super::harness::delete(&c, "o", None));
    partition.apply_ok(super::harness::delete(&c, "o", Some(partition.versions(&c, "o")[1].0)));
    assert_eq!(partition.expect_error_kind(stage(&pages[0])), ErrorKind::Conflict);
}

#[test]
fn invalid_pages_are_rejected() {
    type Edit = fn(&mut StagePage);
    let table: &[(&str, ErrorKind, Edit)] = &[
        ("no such container", ErrorKind::NotFound, |p| p.container.0[9] ^= 1),
        ("another incarnation", ErrorKind::Conflict, |p| p.incarnation += 1),
        ("a blob of another slot", ErrorKind::Invalid, |p| p.blob.0[0] ^= 1),
        ("no metachunks", ErrorKind::Invalid, |p| p.metachunks.clear()),
        ("too many metachunks", ErrorKind::Invalid, |p| p.metachunks.extend(p.metachunks.clone())),
        ("chunks of no blocks", ErrorKind::Invalid, |p| p.chunk_blocks = 0),
        ("an empty metachunk", ErrorKind::Invalid, |p| p.metachunks[9].length = 0),
        ("a volume twice", ErrorKind::Invalid, |p| p.metachunks[9].volumes[1] = Some(VolumeId(1))),
        ("older than the GC watermark", ErrorKind::Conflict, |p| {
            p.metachunks[9].write = WriteId(1)
        }),
        ("under the quorum", ErrorKind::Unavailable, |p| {
            p.metachunks[9].volumes[0] = None;
            p.metachunks[9].volumes[1] = None;
        }),
    ];
    let (mut partition, _, _, pages) = partition_and_pages(256);
    partition.apply_ok(Command::RaiseFence { millis: START / 1000 - 1 });
    for (case, kind, edit) in table {
        let mut page = pages[0].clone();
        edit(&mut page);
        assert_eq!(partition.expect_error_kind(stage(&page)), *kind, "{case}");
    }
    partition.apply_ok(stage(&pages[0]));
    let other = StagePage { chunk_blocks: 17, page: 1, ..pages[0].clone() };
    assert_eq!(partition.expect_error_kind(stage(&other)), ErrorKind::Invalid);
}

#[test]
fn uncommitted_chunk_maps_are_dropped() {
    let (mut partition, c, extent, pages) = partition_and_pages(300);
    pages.iter().for_each(|page| drop(partition.apply_ok(stage(page))));
    partition.apply_ok(Command::Abort { blob: extent.blob });
    assert_eq!(staged_and_page_counts(&partition), (0, 0));
    assert_eq!(partition.expect_error_kind(stage(&pages[0])), ErrorKind::Conflict);

    // The pages of a blob that nobody aborts expire three days after the first was staged.
    let other = super::harness::extent(blob(&c, 2000), 3000, 300, START);
    let pages = super::harness::pages(&c, partition.incarnation(&c), &other);
    partition.apply_ok(stage(&pages[0]));
    let first = partition.time;
    partition.time += DAY;
    partition.apply_ok(stage(&pages[1]));
    partition.time = first + 3 * DAY - 2;
    partition.apply_ok(Command::RaiseFence { millis: 0 });
    assert_eq!(staged_and_page_counts(&partition), (1, 2));
    partition.apply_ok(Command::RaiseFence { millis: 0 });
    assert_eq!(staged_and_page_counts(&partition), (0, 0));
    let late = commit(&partition, &c, &other, 300);
    assert_eq!(partition.expect_error_kind(late), ErrorKind::Conflict);
}

#[test]
fn ten_thousand_metachunks_are_put_read_truncated_discarded_and_deleted() {
    const METACHUNKS: u64 = 10_000;
    let (mut partition, c, mut extent, _) = partition_and_pages(METACHUNKS);
    // Some metachunks lack a chunk.
    for number in [0, 255, 256, 9_999] {
        extent.metachunks[number].volumes[2] = None;
    }
    let incarnation = partition.incarnation(&c);
    for page in pages(&c, incarnation, &extent) {
        let entry = crate::Entry {
            index: 1,
            time: 1,
            ahead: 0,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command: stage(&page),
        };
        assert!(entry.encode(0).unwrap().len() < MAX_ENTRY_BYTES / 4);
        partition.apply_ok(stage(&page));
    }
    let commit = commit(&partition, &c, &extent, METACHUNKS as u32);
    let response = partition.apply_ok(commit);
    assert!(matches!(
        response,
        CommandResponse::Committed { tolerance: 1, dropped: 4, size: 100_000, .. }
    ));
    assert_eq!(partition.repairs().len(), 4);
    let name: ObjectName = "o".parse().unwrap();
    let object = read::locate(&partition.memory, &c, &name, None).unwrap();
    assert_eq!(object.extents(), [extent.clone()]);
    let version = object.entry.version;
    let metachunks = |partition: &TestPartition, first, limit| {
        read::metachunks(&partition.memory, &c, &name, version, &extent.blob, first, limit)
    };
    assert_eq!(metachunks(&partition, 0, u32::MAX).unwrap(), extent.metachunks[..4096]);
    assert_eq!(metachunks(&partition, 9_990, 100).unwrap(), extent.metachunks[9_990..]);

    // Truncate 4 bytes into metachunk 5,000. Those bytes are uploaded again as the tail.
    let tail = super::harness::extent(blob(&c, 3000), 4, 1, START);
    let truncate = Truncate {
        container: c,
        incarnation,
        object: name.clone(),
        version: None,
        expected_size: 100_000,
        expected_blobs: vec![extent.blob],
        keep_extents: 1,
        keep_metachunks: 5_000,
        tail: Some(tail.clone().into()),
        size: 50_004,
        delete_grace: 7,
    };
    partition.apply_ok(Command::Truncate(Box::new(truncate)));
    let object = read::locate(&partition.memory, &c, &name, None).unwrap();
    let kept = Extent { metachunks: extent.metachunks[..5_000].to_vec(), ..extent.clone() };
    assert_eq!(object.extents(), [kept, tail.clone()]);
    assert_eq!((object.entry.size, object.entry.hash), (50_004, None));
    assert_eq!(partition.repairs().len(), 3);
    let queued = queued_for_deletion(&partition);
    assert_eq!(queued, 5_000 * 4 - 1);
    assert_eq!(metachunks(&partition, 4_999, 9).unwrap().len(), 1);

    partition.apply_ok(Command::Drain(Drain {
        container: c,
        object: name.clone(),
        version: None,
        precondition: Precondition::None,
        delete_grace: 7,
    }));
    assert_eq!(staged_and_page_counts(&partition), (0, 0));
    assert!(partition.repairs().is_empty());
    let queued = queued_for_deletion(&partition);
    assert_eq!(queued, METACHUNKS as usize * 4 - 4 + 4);
    partition.apply_ok(super::harness::delete(&c, "o", Some(version)));
    assert_eq!(
        partition.count_records(&[
            RecordKind::Head,
            RecordKind::ChunkPage,
            RecordKind::Owner,
            RecordKind::Content
        ]),
        0
    );
    for blob in [extent.blob, tail.blob] {
        assert_eq!(partition.expect_error_kind(Command::Abort { blob }), ErrorKind::Conflict);
    }
}

#[test]
fn appends_fill_the_version_record_and_then_pages_up_to_the_limit() {
    let (mut partition, c) = TestPartition::with_container(Versioning::Unlimited);
    let name: ObjectName = "o".parse().unwrap();
    let mut blobs = Vec::<BlobId>::new();
    loop {
        let mut append = partition.build_commit(&c, "o", 10);
        append.mode = CommitMode::Append;
        blobs.push(append.blob);
        if blobs.len() > crate::MAX_EXTENTS {
            let invalid = Command::Commit(Box::new(append));
            assert_eq!(partition.expect_error_kind(invalid), ErrorKind::Exhausted);
            break;
        }
        partition.run(Command::Commit(Box::new(append))).unwrap();
    }
    let object = read::locate(&partition.memory, &c, &name, None).unwrap();
    let stored_blobs: Vec<_> = object.extents().iter().map(|extent| extent.blob).collect();
    assert_eq!(stored_blobs, blobs[..crate::MAX_EXTENTS]);
    assert_eq!(object.entry.size, 10 * crate::MAX_EXTENTS as u64);
    // 32 metachunks are in the version record.
    assert_eq!(staged_and_page_counts(&partition).1, crate::MAX_EXTENTS - 32);
    partition.check_hash();
    partition.apply_ok(super::harness::delete(&c, "o", Some(object.entry.version)));
    assert_eq!(staged_and_page_counts(&partition).1, 0);
}
