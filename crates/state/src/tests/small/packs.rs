//! The limits and the utilization of packs.

use super::*;
use crate::{Entry, Fatal, LogTime, MAX_MOVES, MAX_PACK_METACHUNKS, kv::RecordKind, tests::level};
use model::{Method, Version, VolumeId};

#[test]
fn an_invalid_move_is_rejected() {
    let mut partition = TestPartition::with_inline_objects(&[5, 500]);
    let faults: [fn(&mut StorePack); 8] = [
        |pack| pack.moves[1].offset = 4,
        |pack| pack.moves[1].offset = 106,
        |pack| pack.moves[1].offset = u64::MAX,
        |pack| pack.moves = vec![pack.moves[0].clone(); MAX_MOVES + 1],
        |pack| pack.content_bytes = 504,
        |pack| pack.content_bytes = 606,
        |pack| pack.extent.policy = "SINGLE".parse().unwrap(),
        |pack| pack.extent = extent(pack.extent.blob, 605, MAX_PACK_METACHUNKS as u64 + 1, 0),
    ];
    for fault in faults {
        let mut pack = partition.build_pack(1);
        fault(&mut pack);
        assert_eq!(partition.expect_error_kind(pack), ErrorKind::Invalid);
    }
    partition.store_pack(&split_into_commands(&partition.build_pack(1))[0]);
    let (into_itself, same_offset) =
        (partition.build_pack(1), partition.build_pack_of(1, &partition.small_objects()[1..]));
    let short = partition
        .build_unpack(2, &SmallObjectInfo { size: 4, ..partition.small_objects().remove(0) });
    for command in [Command::from(into_itself), same_offset.into(), short.into()] {
        assert_eq!(partition.expect_error_kind(command), ErrorKind::Invalid);
    }
}

#[test]
fn the_commands_of_any_pack_fit_into_entries() {
    let StorePack { mut extent, mut moves, .. } =
        TestPartition::with_inline_objects(&[5]).build_pack(1);
    extent.method = Method::Erasure { data: 24, parity: 8 };
    extent.metachunks[0].volumes = vec![Some(VolumeId(u32::MAX)); 32];
    extent.metachunks[0].length = u64::MAX;
    extent.metachunks = vec![extent.metachunks[0].clone(); MAX_PACK_METACHUNKS];
    let mut pack_move = PackMove { offset: u64::MAX, ..moves.remove(0) };
    pack_move.from.location = SmallPlace::Packed { pack: extent.blob, offset: u64::MAX };
    pack_move.from.version = Version(u64::MAX);
    for (length, counts) in [(256, &[512, 8][..]), (1024, &[128, 128, 128, 128, 8])] {
        pack_move.from.object = "n".repeat(length).parse().unwrap();
        let mut commands = StorePack::split(&extent, 1, vec![pack_move.clone(); 520], 1);
        assert_eq!(commands.iter().map(|command| command.moves.len()).collect::<Vec<_>>(), counts);
        let command = commands.remove(0).into();
        Entry {
            index: 1,
            time: 1,
            ahead: 0,
            jump: None,
            expires: None,
            writer: None,
            request: None,
            command,
        }
        .encode(level::SMALL_OBJECTS)
        .unwrap();
    }
}

#[test]
fn a_pack_records_its_first_removal_and_when_it_falls_below_half_full() {
    let mut partition = TestPartition::with_inline_objects(&[5; 5]);
    let pack = partition.build_pack(1);
    for command in split_into_commands(&pack) {
        partition.store_pack(&command);
    }
    let times = |usage: read::PackUse| {
        [usage.first_removed, usage.below_half].map(|time| time.map(LogTime::as_micros))
    };
    assert_eq!(times(partition.pack_usage(&pack)), [None, None]);
    let (first, third) = (Some(partition.time + 1), Some(partition.time + 3));
    for (name, half) in [("o", None), ("oo", None), ("ooo", third), ("oooo", third)] {
        partition.apply_and_audit(delete(name));
        assert_eq!(times(partition.pack_usage(&pack)), [first, half]);
    }
}

#[test]
fn a_full_pack_is_fragmented_once_it_loses_an_object() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    for name in 0..33 {
        partition.apply_store(partition.build_small_store(&name.to_string(), 128 << 10));
    }
    for command in split_into_commands(&partition.build_pack(1)) {
        partition.run(command).unwrap();
    }
    let fragmented = |partition: &TestPartition, after| {
        read::fragmented_packs(&partition.memory, after, 9).unwrap()
    };
    assert_eq!(fragmented(&partition, None), []);
    partition.apply_and_audit(delete("0"));
    let packs = read::packs(&partition.memory, None, 9).unwrap();
    assert_eq!(fragmented(&partition, None), packs);
    assert_eq!(fragmented(&partition, Some(packs[0].extent.blob)), []);
    assert_eq!(
        read::pack_objects(&partition.memory, &packs[0].extent.blob, 3).unwrap(),
        partition.small_objects()[..3]
    );
}

#[test]
fn a_wrong_count_halts_before_the_pack_is_deleted() {
    let mut partition = TestPartition::with_inline_objects(&[5, 5]);
    let pack = partition.build_pack(1);
    partition.store_pack(&pack);
    let wrong = read::PackUse { objects: 1, ..partition.pack_usage(&pack) };
    let key = crate::kv::packs::pack::use_key(&pack.extent.blob).into_bytes();
    partition.memory.0.insert(key, crate::kv::Record::encode(&wrong).unwrap());
    assert!(matches!(
        partition.try_run(None, delete("o")),
        Err(Fatal::Record { kind: "PackUse", .. })
    ));
}

#[test]
fn the_audit_notices_each_missing_record() {
    let mut partition = TestPartition::with_inline_objects(&[5, 5]);
    partition.store_pack(&split_into_commands(&partition.build_pack(1))[0]);
    use RecordKind::*;
    for kind in [Partition, Head, Owner, Waiting, Pack, PackUse, Roster, Worn] {
        let mut memory = partition.memory.clone();
        memory.0.retain(|key, _| key[0] != kind as u8);
        assert!(!read::audit_small(&memory).is_ok_and(|faults| faults.is_empty()), "{kind:?}");
    }
}

#[test]
fn a_pack_is_kept_for_the_longest_grace_of_its_moved_objects() {
    const LONG: u64 = 1 << 36;
    for unpacks in [false, true] {
        let mut partition = TestPartition::with_inline_objects(&[5; 3]);
        partition.store_pack(&partition.build_pack(1));
        let contents = partition.small_objects();
        partition.apply_and_audit(match unpacks {
            true => Command::from(Unpack {
                delete_grace: LONG,
                ..partition.build_unpack(2, &contents[0])
            }),
            false => StorePack { delete_grace: LONG, ..partition.build_pack_of(2, &contents[..1]) }
                .into(),
        });
        let until = partition.time + LONG;
        partition.apply_and_audit(partition.build_unpack(3, &contents[1]));
        partition.apply_and_audit(delete("ooo"));
        let queued =
            read::due_deletions(&partition.memory, LogTime::MIN, LogTime::from_micros(until), 9)
                .unwrap();
        assert_eq!(queued[0].key.due, LogTime::from_micros(until));
    }
}
