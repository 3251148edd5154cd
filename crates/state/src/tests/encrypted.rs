//! The stored sizes and the plaintext sizes of objects with authenticated encryption.

use super::{
    harness::{TestPartition, blob, container_id},
    level,
    objects::{all_revisions, container, discard_data, object, remove, set_versioning},
    uploads,
};
use crate::{
    Command, CommandResponse, CreateUpload, Date, ImportBody, RemoveObject, StoreObject, StorePart,
    UpdateContainer,
    read::{self, PartRange},
};
use cipher::{KeyId, WrappingKey, stored_size};
use model::{Condition, ContainerId, ContentId, ErrorKind, Protection, Rules, Versioning, Which};

pub(super) fn protection() -> Protection {
    let key = WrappingKey::new(KeyId::Account(7), [1; 32]).generate([2; 44]);
    Protection { encryption: Some(key.sealed().clone()), ..Protection::default() }
}

pub(super) fn encrypt(mut store: StoreObject) -> StoreObject {
    store.extras.protection = protection();
    store
}

/// Checks every reported size of a container whose only object is `o`.
fn assert_sizes(partition: &TestPartition, id: &ContainerId, clear: u64, stored: u64) {
    let view = &partition.memory;
    let counters = read::show_container(view, id).unwrap();
    let shown = read::show_object(view, id, &object(), None).unwrap().entry;
    let listed = partition.list(id, all_revisions(None)).remove(0);
    let replaced = read::replaced_bytes(view, id, &object(), Date::MIN).unwrap();
    assert_eq!(
        [counters.bytes, counters.live_bytes, shown.size, listed.size, replaced],
        [clear; 5]
    );
    if !shown.drained {
        let (located, _) = read::locate_any(view, id, &object(), None).unwrap();
        assert_eq!(located.entry.size, stored);
        assert_eq!(read::overhead(view, id, &located).unwrap(), stored - clear);
    }
}

#[test]
fn users_see_the_size_of_the_plaintext() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let quota = Some(Some(65_537));
    partition.apply_ok(UpdateContainer { quota, ..set_versioning(Versioning::Suspended) });
    for clear in [0, 1, 65_536, 65_537] {
        let store = encrypt(partition.build_store(Rules::S3, stored_size(clear)));
        let response = partition.apply_ok(store);
        assert!(matches!(response, CommandResponse::Stored(stored) if stored.size == clear));
        assert_sizes(&partition, &container(), clear, stored_size(clear));
    }
    for (size, kind) in [(stored_size(65_538), ErrorKind::Exhausted), (5, ErrorKind::Invalid)] {
        let store = encrypt(partition.build_store(Rules::S3, size));
        assert_eq!(partition.expect_error_kind(store), kind);
    }
    partition.apply_ok(encrypt(partition.build_small_store("o", stored_size(9) as usize)));
    partition.apply_ok(partition.build_pack(1));
    assert_sizes(&partition, &container(), 9, stored_size(9));
    partition.apply_ok(discard_data(None));
    assert_sizes(&partition, &container(), 9, 0);
    let conditions = vec![Condition::Size(9)];
    partition.put(&container(), "other", 1000);
    partition.apply_ok(RemoveObject { conditions, ..remove(Rules::S3, Which::Current) });
    assert_eq!(read::show_container(&partition.memory, &container()).unwrap().bytes, 1000);
}

#[test]
fn parts_are_located_by_plaintext_even_after_the_version_is_gone() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let upload =
        partition.begin_upload(CreateUpload { protection: protection(), ..uploads::create() });
    let parts = [(1, 70_000), (2, 10)].map(|(number, clear)| {
        let part = partition.build_part(upload, number, stored_size(clear));
        assert_eq!(partition.expect_error_kind(part.clone()), ErrorKind::Invalid, "no salt");
        partition.apply_ok(StorePart { salt: Some([1; 12]), ..part.clone() });
        (number, part.blob)
    });
    let page = read::list_parts(&partition.memory, &container(), &object(), &upload, 0, 9).unwrap();
    assert_eq!([page.parts[0].size, page.parts[1].size], [70_000, 10]);
    partition.apply_ok(uploads::complete(upload, &parts));
    let first = stored_size(70_000);
    assert_sizes(&partition, &container(), 70_010, first + stored_size(10));

    partition.store(Rules::S3, 1);
    let locate = |range| {
        let parts = read::locate_parts(&partition.memory, &container(), &object(), &upload, range);
        Vec::from_iter(parts.unwrap().iter().map(|part| (part.offset, part.overhead_before)))
    };
    assert_eq!(locate(PartRange::Bytes(70_000..70_001)), [(0, 0)]);
    assert_eq!(locate(PartRange::ClearBytes(70_000..70_001)), [(first, first - 70_000)]);
    assert_eq!(locate(PartRange::ClearBytes(70_010..80_000)), []);
}

#[test]
fn a_snapshot_has_the_sizes_of_its_source() {
    let mut initial = TestPartition::at_highest_level(Versioning::Suspended);
    initial.apply_ok(uploads::create_snapshot());
    let (target, stored) = (container_id("a", "s"), stored_size(9));
    let upload = initial.begin_upload(uploads::create_in_snapshot());
    let part = initial.build_part_for(uploads::create_in_snapshot(), upload, 1, stored);
    initial.apply_ok(part.clone());
    let (content, blob) = (ContentId([8; 16]), blob(&target, 99));
    let drained =
        ImportBody::Content { content, blob, size: 9, hash: None, md5: None, extents: None };
    let small = initial.build_small_import(stored as usize);
    for (command, body) in
        [(uploads::import(&part), None), (small.clone(), None), (small, Some(drained))]
    {
        let Command::ImportObject(mut import) = command else { unreachable!() };
        (import.extras.protection, import.body) =
            (protection(), body.unwrap_or(import.body.clone()));
        let mut partition = initial.clone();
        partition.apply_ok(Command::ImportObject(import));
        let publish =
            crate::PublishSnapshot { container: target, job: uploads::JOB, objects: 1, bytes: 9 };
        partition.apply_ok(Command::PublishSnapshot(publish));
        assert_sizes(&partition, &target, 9, stored);
    }
}

#[test]
fn a_key_that_an_older_leader_logged_is_applied_as_that_release_does() {
    let (mut partition, id) = TestPartition::with_container_at(level::FIRST, Versioning::Suspended);
    partition.apply_ok(Command::RaiseFeatureLevel { level: 11 });
    partition.apply_ok(encrypt(partition.build_store(Rules::S3, 5)));
    assert_sizes(&partition, &id, 5, 5);
}
