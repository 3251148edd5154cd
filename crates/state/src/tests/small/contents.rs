//! Storing, reading and removing small contents.

use super::*;
use crate::{
    Commit, CommitMode, DiscardSnapshot, DropImported, Failure, UpdateContainer, kv::Kind,
};
use model::{Condition, MAX_SMALL_BYTES, Version};

#[test]
fn a_content_is_located_at_each_of_its_places() {
    let mut machine = Machine::with_waiting(&[5]);
    let (entry, since) = (machine.show(Which::Current).entry, machine.time);
    let bytes = SmallBytes(vec![3; 5].into());
    assert_eq!(format!("{bytes:?}"), "SmallBytes(5 bytes)");
    assert_eq!(machine.source(), Some(SmallSource::Waiting { number: 1, since, bytes }));
    let pack = machine.pack(1);
    machine.moved(&pack);
    let shown = read::show_object(&machine.memory, &container(), &object(), None).unwrap();
    assert_eq!(shown.method, Some(pack.extent.method));
    assert_eq!(machine.show(Which::Current).method, None, "a gateway is told none");
    assert_eq!(machine.source(), Some(SmallSource::Packed { extent: pack.extent, offset: 0 }));
    let content = read::small_content(&machine.memory, &container(), &object(), None).unwrap();
    let unpack = machine.unpack(2, &content.unwrap());
    machine.audited(unpack.clone());
    let located = read::locate(&machine.memory, &container(), &object(), None).unwrap();
    assert_eq!((located.extents(), &located.entry), (&[unpack.extent][..], &entry));
    assert_eq!((machine.source(), machine.census()), (None, [0; 3]));
}

#[test]
fn reads_of_chunks_give_neither_an_empty_content_nor_a_pack() {
    fn kind<T>(result: Result<T, Failure>) -> ErrorKind {
        let Err(Failure::Refused(error)) = result else { panic!("it was not refused") };
        error.kind
    }
    let mut machine = Machine::with_waiting(&[5, 5]);
    let (c, o, pack) = (container(), object(), machine.pack(1));
    for _ in 0..2 {
        assert_eq!(kind(read::locate(&machine.memory, &c, &o, None)), ErrorKind::Unavailable);
        assert_eq!(kind(read::locate_plain(&machine.memory, &c, &o, None)), ErrorKind::Unavailable);
        assert_eq!(kind(read::outline(&machine.memory, &c, &o, None)), ErrorKind::Unavailable);
        machine.moved(&pack);
    }
    let version = machine.store(Rules::S3, 5);
    let rows = read::rows(&machine.memory, &c, &o, version, &pack.extent.blob, 0, 9);
    assert_eq!(kind(rows), ErrorKind::NotFound);
}

#[test]
fn an_empty_content_does_not_wait_and_takes_an_append() {
    let mut machine = Machine::with_waiting(&[0]);
    assert_eq!((machine.source(), machine.census()), (None, [0; 3]));
    machine.ok(Commit { mode: CommitMode::Append, ..machine.commit(&container(), "o", 4) });
    assert_eq!(machine.picture(), "[4n]");
    machine.ok(delete("o"));
    assert!(machine.memory.0.keys().all(|key| key[0] != Kind::Owner as u8));
}

#[test]
fn a_refused_content_replaces_nothing() {
    let mut machine = Machine::with_waiting(&[5]);
    let (good, taken) = (machine.small("o", 6), machine.show(Which::Current).entry.content);
    let content = Content::Bytes { incarnation: 9, bytes: machine.fresh(6).1 };
    for (command, kind) in [
        (machine.small("o", MAX_SMALL_BYTES as usize + 1), ErrorKind::Invalid),
        (StoreObject { size: 7, ..good.clone() }, ErrorKind::Invalid),
        (StoreObject { hash: None, ..good.clone() }, ErrorKind::Invalid),
        (StoreObject { content_id: None, ..good.clone() }, ErrorKind::Invalid),
        (StoreObject { mode: CommitMode::Append, ..good.clone() }, ErrorKind::Invalid),
        (StoreObject { content_id: Some(taken), ..good.clone() }, ErrorKind::Conflict),
        (StoreObject { content, ..good.clone() }, ErrorKind::Conflict),
        (
            StoreObject { conditions: vec![Condition::Absent], ..good.clone() },
            ErrorKind::Precondition,
        ),
    ] {
        assert_eq!(machine.refused_as(command), kind);
    }
    machine
        .audited(UpdateContainer { quota: Some(Some(5)), ..set_versioning(Versioning::Suspended) });
    assert_eq!(machine.refused_as(good), ErrorKind::Exhausted);
}

/// Checks that a command removes the only small content, whether that waits or is packed.
fn frees(machine: &Machine, command: &Command) {
    let (mut waiting, mut packed, pack) = (machine.clone(), machine.clone(), machine.pack(1));
    assert_eq!(packed.moved(&pack), 1);
    for machine in [&mut waiting, &mut packed] {
        machine.audited(command.clone());
        assert_eq!(machine.census(), [0; 3], "{command:?}");
    }
    let queued = packed.deletions().remove(0);
    assert_eq!(
        (queued.key.due, queued.chunks),
        (packed.time + 1000, pack.extent.chunks().collect())
    );
}

#[test]
fn every_removal_frees_the_place() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.ok(StoreObject { delete_at: Some(NOW + 5), ..machine.small("o", 5) });
    let (upload, parts) = machine.open_upload(&[5]);
    frees(&machine, &delete("o"));
    frees(&machine, &remove(Rules::Swift, Which::Current).into());
    frees(&machine, &drain(None).into());
    frees(&machine, &flush(9).into());
    frees(&machine, &machine.upload(Rules::S3, 1).into());
    frees(&machine, &uploads::complete(upload, &parts).into());
    machine.ok(set_versioning(Versioning::Newest(2)));
    machine.store(Rules::Swift, 1);
    frees(&machine, &purge(1, None).into());
    frees(&machine, &machine.upload(Rules::S3, 1).into());
    machine.time += 9 * SECOND;
    frees(&machine, &machine.expiry());
}

#[test]
fn contents_of_a_hidden_snapshot_are_packed_and_freed() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.ok(uploads::create_snapshot());
    machine.audited(machine.import_small(5));
    let content = read::waiting_content(&machine.memory, 1).unwrap().unwrap().content;
    assert_eq!((content.account.as_str(), content.container.as_str()), ("a", "s"));
    let (container, job, delete_grace) = (id("a", "s"), uploads::JOB, 1000);
    let versions = vec![(object(), Version(10))];
    frees(
        &machine,
        &Command::DropImported(DropImported { container, job, versions, delete_grace }),
    );
    frees(
        &machine,
        &Command::DiscardSnapshot(DiscardSnapshot { container, job: None, delete_grace }),
    );
}

#[test]
fn waiting_contents_come_in_bounded_pages() {
    let mut machine = Machine::with_waiting(&[5, 5, 2000, 5]);
    let second_since = machine.time - 2;
    machine.moved(&pieces(&machine.pack(1))[0]);
    let numbers = |after, limit, bytes| -> Vec<_> {
        let page = read::waiting(&machine.memory, after, limit, bytes).unwrap();
        page.iter().map(|it| it.number).collect()
    };
    assert_eq!(
        [numbers(0, 2, 9999), numbers(0, 9, 6), numbers(2, 9, 9999)],
        [[2, 3], [2, 3], [3, 4]]
    );
    assert_eq!(read::oldest_waiting(&machine.memory).unwrap(), Some(second_since));
    let it = machine.small_counters();
    assert_eq!([it.waiting_bytes, it.waiting_weight, it.lowest_waiting], [2010, 4048, 2]);
}
