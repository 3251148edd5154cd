//! Storing, reading and removing small objects.

use super::*;
use crate::{
    Commit, CommitMode, DiscardSnapshot, DropImported, Failure, LogTime, UpdateContainer,
    kv::RecordKind,
};
use model::{Condition, MAX_SMALL_BYTES, Version};

#[test]
fn a_small_object_is_located_wherever_its_data_is() {
    let mut partition = TestPartition::with_inline_objects(&[5]);
    let (entry, since) = (partition.head_object(Which::Current).entry, partition.time);
    let bytes = SmallBytes(vec![3; 5].into());
    assert_eq!(format!("{bytes:?}"), "SmallBytes(5 bytes)");
    assert_eq!(
        partition.data_source(),
        Some(SmallSource::Waiting { number: 1, since: LogTime::from_micros(since), bytes })
    );
    let pack = partition.build_pack(1);
    partition.store_pack(&pack);
    let metadata = read::show_object(&partition.memory, &container(), &object(), None).unwrap();
    assert_eq!(metadata.method, Some(pack.extent.method));
    assert_eq!(partition.head_object(Which::Current).method, None, "a gateway gets no method");
    assert_eq!(
        partition.data_source(),
        Some(SmallSource::Packed { extent: pack.extent, offset: 0 })
    );
    let content = read::small_object(&partition.memory, &container(), &object(), None).unwrap();
    let unpack = partition.build_unpack(2, &content.unwrap());
    partition.apply_and_audit(unpack.clone());
    let located = read::locate(&partition.memory, &container(), &object(), None).unwrap();
    assert_eq!((located.extents(), &located.entry), (&[unpack.extent][..], &entry));
    assert_eq!((partition.data_source(), partition.pack_counts()), (None, [0; 3]));
}

#[test]
fn chunk_reads_return_neither_an_empty_object_nor_a_pack() {
    fn kind<T>(result: Result<T, Failure>) -> ErrorKind {
        let Err(Failure::Rejected(error)) = result else { panic!("the read was not rejected") };
        error.kind
    }
    let mut partition = TestPartition::with_inline_objects(&[5, 5]);
    let (c, o, pack) = (container(), object(), partition.build_pack(1));
    for _ in 0..2 {
        assert_eq!(kind(read::locate(&partition.memory, &c, &o, None)), ErrorKind::Unavailable);
        assert_eq!(
            kind(read::list_extents(&partition.memory, &c, &o, None)),
            ErrorKind::Unavailable
        );
        partition.store_pack(&pack);
    }
    let version = partition.store(Rules::S3, 5);
    let metachunks = read::metachunks(&partition.memory, &c, &o, version, &pack.extent.blob, 0, 9);
    assert_eq!(kind(metachunks), ErrorKind::NotFound);
}

#[test]
fn an_empty_object_needs_no_pack_and_accepts_an_append() {
    let mut partition = TestPartition::with_inline_objects(&[0]);
    assert_eq!((partition.data_source(), partition.pack_counts()), (None, [0; 3]));
    partition.apply_ok(Commit {
        mode: CommitMode::Append,
        ..partition.build_commit(&container(), "o", 4)
    });
    assert_eq!(partition.version_summary(), "[4n]");
    partition.apply_ok(delete("o"));
    assert!(partition.memory.0.keys().all(|key| key[0] != RecordKind::Owner as u8));
}

#[test]
fn a_rejected_write_replaces_nothing() {
    let mut partition = TestPartition::with_inline_objects(&[5]);
    let (valid, used_id) =
        (partition.build_small_store("o", 6), partition.head_object(Which::Current).entry.content);
    let content = VersionPayload::Bytes { incarnation: 9, bytes: partition.unique_data(6).1 };
    for (command, kind) in [
        (partition.build_small_store("o", MAX_SMALL_BYTES as usize + 1), ErrorKind::Invalid),
        (StoreObject { size: 7, ..valid.clone() }, ErrorKind::Invalid),
        (StoreObject { hash: None, ..valid.clone() }, ErrorKind::Invalid),
        (StoreObject { content_id: None, ..valid.clone() }, ErrorKind::Invalid),
        (StoreObject { mode: CommitMode::Append, ..valid.clone() }, ErrorKind::Invalid),
        (StoreObject { content_id: Some(used_id), ..valid.clone() }, ErrorKind::Conflict),
        (StoreObject { content, ..valid.clone() }, ErrorKind::Conflict),
        (
            StoreObject { conditions: vec![Condition::Absent], ..valid.clone() },
            ErrorKind::Precondition,
        ),
    ] {
        assert_eq!(partition.expect_error_kind(command), kind);
    }
    partition.apply_and_audit(UpdateContainer {
        quota: Some(Some(5)),
        ..set_versioning(Versioning::Suspended)
    });
    assert_eq!(partition.expect_error_kind(valid), ErrorKind::Exhausted);
}

/// Checks that a command removes the only small object, whether it is inline or packed.
fn assert_frees_data(partition: &TestPartition, command: &Command) {
    let (mut inline, mut packed, pack) =
        (partition.clone(), partition.clone(), partition.build_pack(1));
    assert_eq!(packed.store_pack(&pack), 1);
    for partition in [&mut inline, &mut packed] {
        partition.apply_and_audit(command.clone());
        assert_eq!(partition.pack_counts(), [0; 3], "{command:?}");
    }
    let queued = packed.deletions().remove(0);
    assert_eq!(
        (queued.key.due.as_micros(), queued.chunks),
        (packed.time + 1000, pack.extent.chunks().collect())
    );
}

#[test]
fn every_removal_frees_the_data() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition
        .apply_ok(StoreObject { delete_at: Some(NOW + 5), ..partition.build_small_store("o", 5) });
    let (upload, parts) = partition.open_upload(&[5]);
    assert_frees_data(&partition, &delete("o"));
    assert_frees_data(&partition, &remove(Rules::Swift, Which::Current).into());
    assert_frees_data(&partition, &discard_data(None).into());
    assert_frees_data(&partition, &empty_container(9).into());
    assert_frees_data(&partition, &partition.build_store(Rules::S3, 1).into());
    assert_frees_data(&partition, &uploads::complete(upload, &parts).into());
    partition.apply_ok(set_versioning(Versioning::Newest(2)));
    partition.store(Rules::Swift, 1);
    assert_frees_data(&partition, &purge(1, None).into());
    assert_frees_data(&partition, &partition.build_store(Rules::S3, 1).into());
    partition.time += 9 * SECOND;
    assert_frees_data(&partition, &partition.build_expire());
}

#[test]
fn objects_of_a_hidden_snapshot_are_packed_and_freed() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.apply_ok(uploads::create_snapshot());
    partition.apply_and_audit(partition.build_small_import(5));
    let content = read::inline_object(&partition.memory, 1).unwrap().unwrap().object;
    assert_eq!((content.account.as_str(), content.container.as_str()), ("a", "s"));
    let (container, job, delete_grace) = (container_id("a", "s"), uploads::JOB, 1000);
    let versions = vec![(object(), Version(10))];
    assert_frees_data(
        &partition,
        &Command::DropImported(DropImported { container, job, versions, delete_grace }),
    );
    assert_frees_data(
        &partition,
        &Command::DiscardSnapshot(DiscardSnapshot { container, job: None, delete_grace }),
    );
}

#[test]
fn inline_objects_are_read_in_bounded_pages() {
    let mut partition = TestPartition::with_inline_objects(&[5, 5, 2000, 5]);
    let second_since = partition.time - 2;
    partition.store_pack(&split_into_commands(&partition.build_pack(1))[0]);
    let numbers = |after, limit, bytes| -> Vec<_> {
        let page = read::inline_objects(&partition.memory, after, limit, bytes).unwrap();
        page.iter().map(|object| object.number).collect()
    };
    assert_eq!(
        [numbers(0, 2, 9999), numbers(0, 9, 6), numbers(2, 9, 9999)],
        [[2, 3], [2, 3], [3, 4]]
    );
    assert_eq!(
        read::oldest_unpacked(&partition.memory).unwrap(),
        Some(LogTime::from_micros(second_since))
    );
    let counters = partition.small_counters();
    assert_eq!(
        [counters.unpacked_bytes, counters.unpacked_weight, counters.lowest_unpacked],
        [2010, 4048, 2]
    );
}
