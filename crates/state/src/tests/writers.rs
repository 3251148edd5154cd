//! Revisions record who added them, and who last changed them in place.

use super::{
    harness::{START, TestPartition},
    level,
    objects::*,
};
use crate::{Command, CommandResponse, Entry, kv::objects::version, read};
use model::{Authorship, Rules, Version, VersionEdit, Versioning, Which, Writer};

const ANN: &str = "kKEY a:ann";
const ANNS_SESSION: &str = "kKEY a:assumed-role/r/s";
const BOB: &str = "ua:bob";

fn apply_as(
    partition: &mut TestPartition,
    writer: &str,
    command: impl Into<Command>,
) -> CommandResponse {
    let command: Command = command.into();
    assert!(command.records_writer());
    partition.writer = Some(Writer::from_encoded(writer));
    partition.apply_ok(command)
}

fn store_as(partition: &mut TestPartition, writer: &str) -> Version {
    let command = partition.build_small_store("o", 10);
    let CommandResponse::Stored(stored) = apply_as(partition, writer, command) else { panic!() };
    stored.version
}

fn authorship(partition: &TestPartition, version: Version) -> Option<Authorship> {
    version::exact(&partition.memory, &container(), &object(), version).unwrap()?.authorship
}

fn written_by(writer: &str) -> Option<Authorship> {
    Some(Authorship::new(Writer::from_encoded(writer)))
}

/// The kinds of records after the deletion of a version, and after that of its container. Some need a writer.
pub(super) fn kinds_written_by_deletions() -> Vec<u8> {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let version = store_as(&mut partition, BOB);
    let removal: Command = remove(Rules::S3, Which::Number(version)).into();
    let mut kinds = Vec::new();
    for command in [removal, Command::DeleteContainer { container: container() }] {
        apply_as(&mut partition, ANN, command);
        kinds.extend(partition.memory.0.keys().map(|key| key[0]));
    }
    kinds
}

#[test]
fn an_entry_has_its_writer_in_a_prefix_from_level_13_on() {
    let plain = Entry {
        index: 1,
        time: START,
        ahead: 0,
        jump: None,
        expires: Some(START + 1),
        writer: None,
        request: None,
        command: touch(None).into(),
    };
    let entry = Entry { writer: Some(Writer::cluster()), ..plain.clone() };
    let prefixed = |bytes: Vec<u8>| [vec![5, 1, b'c'], bytes].concat();
    let bytes = entry.encode(level::WRITERS).unwrap();
    assert_eq!(bytes, prefixed(plain.encode(level::WRITERS).unwrap()));
    assert_eq!(Entry::decode(1, &bytes).unwrap(), entry);
    assert_eq!(entry.encode(12).unwrap(), plain.encode(12).unwrap());
    assert!(Entry::decode(1, &prefixed(bytes)).is_err());
    assert!(Entry::decode(1, &prefixed(plain.encode(1).unwrap())).is_err());
}

#[test]
fn a_version_keeps_its_writer_when_it_is_packed_and_covered() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let version = store_as(&mut partition, ANN);
    partition.apply_ok(partition.build_pack(1));
    let response = apply_as(&mut partition, BOB, remove(Rules::S3, Which::Current));
    let CommandResponse::Removed(removal) = response else { panic!() };
    assert_eq!(authorship(&partition, version), written_by(ANN));
    assert_eq!(authorship(&partition, removal.marker.unwrap().version), written_by(BOB));
}

#[test]
fn a_version_records_that_an_older_one_had_been_made_current() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let first = store_as(&mut partition, BOB);
    store_as(&mut partition, BOB);
    partition.apply_ok(make_current(first, None));
    let third = store_as(&mut partition, ANN);
    assert!(authorship(&partition, third).unwrap().replaced_current_link);
}

#[test]
fn a_change_in_place_keeps_the_date_of_the_last_other_writer() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let version = partition.put(&container(), "o", 10);
    assert_eq!(authorship(&partition, version), None);
    let mut edit_as = |writer: &str, command: Command| -> VersionEdit {
        apply_as(&mut partition, writer, command);
        let recorded = authorship(&partition, version).unwrap();
        assert_eq!(recorded.writer, Writer::unknown());
        let edit = recorded.edit.unwrap();
        assert_eq!(edit.writer.encoded(), writer);
        edit
    };
    edit_as(ANN, touch(None).into());
    let anns = edit_as(ANNS_SESSION, update_metadata(Rules::S3, Which::Current).into());
    assert_eq!(anns.other_writer_date, 0);
    assert_eq!(edit_as(BOB, touch(None).into()).other_writer_date, anns.date);
    assert_eq!(edit_as(BOB, discard_data(None).into()).other_writer_date, anns.date);
}

#[test]
fn the_oldest_of_too_many_deleters_becomes_unknown() {
    let mut partition = TestPartition::at_highest_level(Versioning::Unlimited);
    let mut delete_as = |writer: &str| {
        let version = store_as(&mut partition, BOB);
        apply_as(&mut partition, writer, remove(Rules::S3, Which::Number(version)));
        read::irreversible_changes(&partition.memory, &container()).unwrap()
    };
    assert!(delete_as("c").is_empty());
    delete_as(ANN);
    let anns = delete_as(ANNS_SESSION);
    assert_eq!(anns.len(), 1);
    assert_eq!(anns[0].object, Some(object()));
    for number in 0..63 {
        delete_as(&format!("kKEY{number} a:bob"));
    }
    let evicted = delete_as(BOB).pop().unwrap();
    assert_eq!(evicted.writer, Writer::unknown());
    assert_eq!(evicted.date, anns[0].date);
}

#[test]
fn overwrites_record_no_deleter() {
    for versioning in [Versioning::OFF, Versioning::Paused, Versioning::Newest(2)] {
        let mut partition = TestPartition::at_highest_level(versioning);
        for _ in 0..4 {
            store_as(&mut partition, ANN);
        }
        assert!(read::irreversible_changes(&partition.memory, &container()).unwrap().is_empty());
    }
}
