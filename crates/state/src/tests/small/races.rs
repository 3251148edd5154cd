//! Commands that come between the packer's reading and its commands, and commands that come late.

use super::*;
use crate::{
    Commit, CommitMode, LockObject, SetFrozen, Truncate,
    tests::harness::{DAY, properties},
};
use model::{ErrorKind::Conflict, Frozen, RequestId};

#[test]
fn a_pack_is_either_aborted_or_stored() {
    let mut stored = Machine::with_waiting(&[5]);
    let (mut aborted, pack) = (stored.clone(), stored.pack(1));
    stored.moved(&pack);
    assert_eq!(stored.refused_as(abort(&pack)), Conflict);
    aborted.ok(abort(&pack));
    assert_eq!(aborted.refused_as(pack), Conflict);
    assert_eq!(aborted.moved(&aborted.pack(2)), 1);
}

#[test]
fn the_commands_of_a_pack_may_break_off_repeat_and_overtake_each_other() {
    let mut machine = Machine::with_waiting(&[5, 6, 7]);
    let pieces = pieces(&machine.pack(1));
    assert_eq!([2, 2, 0].map(|at| machine.moved(&pieces[at])), [1, 0, 1]);
    assert_eq!(machine.census(), [1, 2, 1]);
    assert!(machine.used(&pieces[0]).first_removed.is_some());
}

#[test]
fn the_first_of_several_packers_moves_a_content() {
    let mut machine = Machine::with_waiting(&[5, 6]);
    let [first, second, third] = [1, 2, 3].map(|number| machine.pack(number));
    let unpack = machine.unpack(4, &machine.smalls()[0]);
    assert_eq!([machine.moved(&pieces(&first)[0]), machine.moved(&second)], [1, 1]);
    assert_eq!([machine.refused_as(third.clone()), machine.refused_as(unpack)], [Conflict; 2]);
    machine.ok(abort(&third));
}

#[test]
fn a_content_that_left_its_place_is_skipped() {
    let mut machine = Machine::with_waiting(&[5, 6]);
    let version = machine.stored(StoreObject { delete_at: Some(NOW), ..machine.small("o", 5) });
    for between in [
        delete("o"),
        expire(vec![(object(), version)]),
        drain(None).into(),
        machine.small("o", 5).into(),
        machine.unpack(2, &machine.smalls()[0]).into(),
    ] {
        let (mut machine, pack) = (machine.clone(), machine.pack(1));
        machine.audited(between);
        assert_eq!(machine.refused_as(pieces(&pack).remove(0)), Conflict);
        assert_eq!(machine.moved(&pack), 1);
        // The skipped bytes must leave the disks some day.
        assert_eq!(machine.used(&pack).first_removed, Some(machine.time));
    }
}

#[test]
fn tags_locks_ids_and_freezing_neither_stop_a_move_nor_change_by_it() {
    let mut machine = Machine::with_waiting(&[5]);
    let pack = machine.pack(1);
    let version = pack.moves[0].from.version;
    let mut tag = describe(Rules::S3, Which::Current);
    tag.changes.tags = Some(properties(&[("t", "u")]));
    machine.ok(tag);
    machine.ok(set_versioning(Versioning::Unlimited));
    machine.ok(lock_container(None));
    machine.ok(LockObject { hold: Some(true), ..lock_object(Which::Current) });
    machine.store(Rules::Swift, 1);
    machine.ok(make_current(version, Some(NOW + 9)));
    assert_eq!(machine.refused_as(drain(None)), ErrorKind::Denied);
    machine.ok(Command::SetFrozen(SetFrozen {
        container: container(),
        frozen: Frozen::Forever,
        job: None,
    }));
    let seen = |it: &Machine| {
        let shown = it.show(Which::Current);
        (shown.entry, shown.description, it.picture(), it.outbox())
    };
    let before = seen(&machine);
    assert_eq!(machine.moved(&pack), 1);
    machine.audited(machine.unpack(2, &machine.smalls()[0]));
    assert_eq!(seen(&machine), before);
}

#[test]
fn an_emptied_pack_stays_until_its_last_content_has_moved() {
    let mut machine = Machine::with_waiting(&[5, 6]);
    machine.moved(&machine.pack(1));
    for (piece, (packs, deletions)) in pieces(&machine.pack(2)).iter().zip([(2, 0), (1, 1)]) {
        machine.moved(piece);
        assert_eq!((machine.census(), machine.deletions().len()), ([0, 2, packs], deletions));
    }
    assert_eq!(machine.small_counters().moved_bytes, 11);
}

#[test]
fn a_late_command_never_brings_a_pack_back() {
    let mut machine = Machine::with_waiting(&[5, 6]);
    let pieces = pieces(&machine.pack(1));
    machine.moved(&pieces[0]);
    machine.ok(delete("o"));
    assert_eq!(machine.refused_as(abort(&pieces[1])), Conflict);
    assert_eq!(machine.refused_as(pieces[1].clone()), Conflict);
    machine.time += 4 * DAY;
    machine.drain_outbox();
    assert!(!read::is_barred(&machine.memory, &pieces[1].extent.blob).unwrap());
    assert_eq!(machine.refused_as(pieces[1].clone()), Conflict);
}

#[test]
fn a_repeated_put_does_not_bring_a_deleted_object_back() {
    let mut machine = Machine::with_waiting(&[]);
    let (request, put) = (Some(RequestId([1; 16])), Command::from(machine.small("o", 5)));
    let first = machine.try_run(request, put.clone()).unwrap();
    machine.ok(delete("o"));
    assert_eq!(machine.try_run(request, put).unwrap(), first);
    assert_eq!(machine.census(), [0; 3]);
}

#[test]
fn append_and_truncation_need_chunks() {
    let mut machine = Machine::with_waiting(&[5]);
    let append = Commit { mode: CommitMode::Append, ..machine.commit(&container(), "o", 4) };
    let truncate = Truncate {
        container: container(),
        incarnation: 1,
        object: object(),
        version: None,
        expected_size: 5,
        expected_blobs: Vec::new(),
        keep_extents: 0,
        keep_rows: 0,
        tail: None,
        size: 0,
        delete_grace: 0,
    };
    for number in [1, 2] {
        assert_eq!(machine.refused_as(append.clone()), Conflict);
        assert_eq!(machine.refused_as(truncate.clone()), Conflict);
        machine.moved(&machine.pack(number));
    }
    let unpack = machine.unpack(3, &machine.smalls()[0]);
    let expected_blobs = vec![unpack.extent.blob, append.blob];
    machine.audited(unpack);
    assert_eq!(machine.refused_as(Command::Abort { blob: expected_blobs[0] }), Conflict);
    machine.ok(append);
    machine.ok(Truncate { expected_size: 9, expected_blobs, ..truncate });
}
