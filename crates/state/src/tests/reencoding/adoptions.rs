//! The recovery of blobs that were re-encoded between a backup and its restore.

use super::*;
use crate::BeginRecovery;
use model::{Label, Node, NodeId, Remains, WriteId};

pub(super) fn restore(mut backup: TestPartition) -> TestPartition {
    let node = Node { id: NodeId(9), address: "restored:1".into() };
    backup.time += DAY;
    backup.apply_ok(Command::BeginRecovery(BeginRecovery { generation: 5, backup_time: 4, node }));
    backup
}

fn remains(extent: &Extent) -> Remains {
    let label = Label {
        origin: extent.origin,
        content: extent.blob,
        length: extent.length(),
        policy: extent.policy.clone(),
        method: extent.method,
        account: "a".parse().unwrap(),
        container: "c".parse().unwrap(),
        object: object(),
        compression: None,
    };
    Remains { label, extent: extent.clone() }
}

fn adoption(restored: &TestPartition, extent: &Extent) -> Option<ReplaceExtent> {
    read::adoptable(&restored.memory, &remains(extent)).unwrap().unwrap().command
}

#[test]
fn segments_are_adopted_last_first_whenever_the_backup_was_taken() {
    let (mut live, mut backups) = (TestPartition::with_extent(5), Vec::new());
    live.apply_ok(live.build_appended_extent());
    for (index, keep) in [(0, 4), (0, 2), (0, 0), (3, 0), (1, 0), (0, 0), (2, 0)] {
        backups.push(live.clone());
        live.apply_step(live.build_step(index, keep));
    }
    assert_eq!(adoption(&backups[0], &live.current_source(1).extent), None);
    for mut restored in backups.into_iter().map(restore) {
        let recovery = read::recovery(&restored.memory).unwrap().unwrap();
        for extent in (0..4).rev().map(|index| live.current_source(index).extent) {
            if read::is_unclaimed(&restored.memory, &extent.blob, &recovery).unwrap() {
                restored.apply_step(adoption(&restored, &extent).unwrap());
            }
        }
        assert_eq!(restored.current_blobs(), live.current_blobs());
        assert!(restored.has_changed(finish(&restored.current_key(), "COLD", &[])));
        assert_eq!(restored.current_policy(), name("COLD"));
        restored.empty_without_leftovers();
    }
}

#[test]
fn a_damaged_blob_is_adopted_and_repaired_until_a_better_one_replaces_it() {
    let backup = TestPartition::with_parts(&[5]);
    let mut damaged = backup.build_step(0, 0).extent;
    damaged.metachunks[0].volumes[1] = Some(VolumeId(11));
    damaged.metachunks[0].rewritten.push((2, WriteId(7)));
    let mut restored = restore(backup);
    let better = restored.build_step(0, 0).extent;
    for (extent, repairs, adopted) in [(&damaged, 1, 3), (&better, 0, 7)] {
        restored.apply_step(adoption(&restored, extent).unwrap());
        assert_eq!(restored.repairs().len(), repairs);
        assert_eq!(read::recovery(&restored.memory).unwrap().unwrap().adopted, adopted);
    }
    // Its chunks are in the deletion queue now.
    let again = adoption(&restored, &damaged).unwrap();
    assert_eq!(restored.expect_error_kind(again), ErrorKind::Conflict);
    let late = adoption(&restored, &restored.build_step(0, 0).extent).unwrap();
    restored.apply_ok(Command::FinishRecovery);
    assert_eq!(restored.expect_error_kind(late), ErrorKind::Conflict);
}

#[test]
fn a_part_is_adopted_although_its_upload_is_open_in_the_backup() {
    let mut live = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = live.open_upload(&[5]);
    let mut restored = restore(live.clone());
    live.apply_ok(uploads::complete(upload, &parts));
    let new = live.build_step(0, 0).extent;
    restored.run_audited(adoption(&restored, &new).unwrap()).unwrap();
    restored.apply_ok(uploads::complete(upload, &parts));
    assert_eq!(restored.current_source(0).extent, new);
    restored.empty_without_leftovers();
}

#[test]
fn blobs_that_do_not_fit_are_not_adopted() {
    let restored = restore(TestPartition::with_extent(3));
    let segment = |offset, size| {
        extent(restored.current_blobs()[0].reencoded(offset, [1; 6]), size, 1, restored.time)
    };
    assert!(adoption(&restored, &segment(10, 20)).is_some());
    let mut unreadable = segment(0, 30);
    unreadable.metachunks[0].volumes[1..].fill(None);
    let incomplete = Extent { metachunks: Vec::new(), ..segment(0, 30) };
    for extent in [segment(0, 20), segment(0, 40), segment(5, 25), unreadable, incomplete] {
        assert_eq!(adoption(&restored, &extent), None);
    }
    let mut foreign = remains(&segment(0, 30));
    foreign.label.object = "p".parse().unwrap();
    let link = remains(&Extent { origin: BlobId::NONE, ..segment(0, 30) });
    for unrelated in [foreign, link, remains(&segment(30, 10))] {
        assert_eq!(read::adoptable(&restored.memory, &unrelated).unwrap(), None);
    }
}
