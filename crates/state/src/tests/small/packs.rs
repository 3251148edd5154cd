//! The bounds of packs, and their use.

use super::*;
use crate::{Entry, Fatal, MAX_MOVES, MAX_PACK_ROWS, SMALL_LEVEL, kv::Kind};
use model::{Method, Version, VolumeId};

#[test]
fn an_unsound_move_is_refused() {
    let mut machine = Machine::with_waiting(&[5, 500]);
    let faults: [fn(&mut StorePack); 8] = [
        |pack| pack.moves[1].offset = 4,
        |pack| pack.moves[1].offset = 106,
        |pack| pack.moves[1].offset = u64::MAX,
        |pack| pack.moves = vec![pack.moves[0].clone(); MAX_MOVES + 1],
        |pack| pack.content_bytes = 504,
        |pack| pack.content_bytes = 606,
        |pack| pack.extent.policy = "SINGLE".parse().unwrap(),
        |pack| pack.extent = extent(pack.extent.blob, 605, MAX_PACK_ROWS as u64 + 1, 0),
    ];
    for fault in faults {
        let mut pack = machine.pack(1);
        fault(&mut pack);
        assert_eq!(machine.refused_as(pack), ErrorKind::Invalid);
    }
    machine.moved(&pieces(&machine.pack(1))[0]);
    let (into_itself, same_offset) = (machine.pack(1), machine.pack_of(1, &machine.smalls()[1..]));
    let short = machine.unpack(2, &SmallContent { size: 4, ..machine.smalls().remove(0) });
    for command in [Command::from(into_itself), same_offset.into(), short.into()] {
        assert_eq!(machine.refused_as(command), ErrorKind::Invalid);
    }
}

#[test]
fn the_commands_of_any_pack_fit_into_entries() {
    let StorePack { mut extent, mut moves, .. } = Machine::with_waiting(&[5]).pack(1);
    extent.method = Method::Erasure { data: 24, parity: 8 };
    extent.metachunks[0].volumes = vec![Some(VolumeId(u32::MAX)); 32];
    extent.metachunks[0].length = u64::MAX;
    extent.metachunks = vec![extent.metachunks[0].clone(); MAX_PACK_ROWS];
    let mut one = Move { offset: u64::MAX, ..moves.remove(0) };
    one.from.place = SmallPlace::Packed { pack: extent.blob, offset: u64::MAX };
    one.from.version = Version(u64::MAX);
    for (length, counts) in [(256, &[512, 8][..]), (1024, &[128, 128, 128, 128, 8])] {
        one.from.object = "n".repeat(length).parse().unwrap();
        let mut commands = StorePack::split(&extent, 1, vec![one.clone(); 520], 1);
        assert_eq!(commands.iter().map(|it| it.moves.len()).collect::<Vec<_>>(), counts);
        let command = commands.remove(0).into();
        Entry { index: 1, time: 1, ahead: 0, request: None, command }.encode(SMALL_LEVEL).unwrap();
    }
}

#[test]
fn use_tells_the_first_removal_and_the_fall_below_half() {
    let mut machine = Machine::with_waiting(&[5; 5]);
    let pack = machine.pack(1);
    for piece in pieces(&pack) {
        machine.moved(&piece);
    }
    let times = |it: read::PackUse| [it.first_removed, it.below_half];
    assert_eq!(times(machine.used(&pack)), [None, None]);
    let (first, third) = (Some(machine.time + 1), Some(machine.time + 3));
    for (name, half) in [("o", None), ("oo", None), ("ooo", third), ("oooo", third)] {
        machine.audited(delete(name));
        assert_eq!(times(machine.used(&pack)), [first, half]);
    }
}

#[test]
fn a_full_pack_is_worn_once_it_loses_a_content() {
    let mut machine = Machine::raised(Versioning::Suspended);
    for name in 0..33 {
        machine.stored(machine.small(&name.to_string(), 128 << 10));
    }
    for piece in pieces(&machine.pack(1)) {
        machine.run(piece).unwrap();
    }
    let worn = |it: &Machine, after| read::worn_packs(&it.memory, after, 9).unwrap();
    assert_eq!(worn(&machine, None), []);
    machine.audited(delete("0"));
    let all = read::packs(&machine.memory, None, 9).unwrap();
    assert_eq!(worn(&machine, None), all);
    assert_eq!(worn(&machine, Some(all[0].extent.blob)), []);
    assert_eq!(
        read::pack_contents(&machine.memory, &all[0].extent.blob, 3).unwrap(),
        machine.smalls()[..3]
    );
}

#[test]
fn a_wrong_count_halts_before_the_pack_is_deleted() {
    let mut machine = Machine::with_waiting(&[5, 5]);
    let pack = machine.pack(1);
    machine.moved(&pack);
    let wrong = read::PackUse { contents: 1, ..machine.used(&pack) };
    let key = crate::kv::pack::use_key(&pack.extent.blob).into_bytes();
    machine.memory.0.insert(key, crate::kv::Record::encode(&wrong).unwrap());
    assert!(matches!(
        machine.try_run(None, delete("o")),
        Err(Fatal::Record { kind: "PackUse", .. })
    ));
}

#[test]
fn the_audit_notices_each_missing_record() {
    let mut machine = Machine::with_waiting(&[5, 5]);
    machine.moved(&pieces(&machine.pack(1))[0]);
    use Kind::*;
    for kind in [Partition, Head, Owner, Waiting, Pack, PackUse, Roster, Worn] {
        let mut memory = machine.memory.clone();
        memory.0.retain(|key, _| key[0] != kind as u8);
        assert!(!read::audit_small(&memory).is_ok_and(|faults| faults.is_empty()), "{kind:?}");
    }
}

#[test]
fn a_pack_stays_for_the_longest_grace_of_its_moved_contents() {
    const LONG: u64 = 1 << 36;
    for unpacks in [false, true] {
        let mut machine = Machine::with_waiting(&[5; 3]);
        machine.moved(&machine.pack(1));
        let contents = machine.smalls();
        machine.audited(match unpacks {
            true => Command::from(Unpack { delete_grace: LONG, ..machine.unpack(2, &contents[0]) }),
            false => StorePack { delete_grace: LONG, ..machine.pack_of(2, &contents[..1]) }.into(),
        });
        let until = machine.time + LONG;
        machine.audited(machine.unpack(3, &contents[1]));
        machine.audited(delete("ooo"));
        let queued = read::due_deletions(&machine.memory, 0, until, 9).unwrap();
        assert_eq!(queued[0].key.due, until);
    }
}
