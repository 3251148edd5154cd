//! The chunks of parts are scanned and repaired like those of versions.

use super::*;
use crate::{AnnouncedChunk, DamagedChunk, PartCursor, PartId, RecordScan, ScanStep, SwapChunk};
use model::{ChunkName, ErrorKind, VolumeId, Which, WriteId};

const LOST: VolumeId = VolumeId(2);

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: LOST, step })
}

#[test]
fn a_scan_finds_the_parts_of_an_upload_that_is_completed_meanwhile() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, mut parts) = partition.open_upload(&[5, 0, 5]);
    let long_part = partition.build_part(upload, 4, 300);
    parts.push((4, long_part.blob));
    let extent = Some(partition.stage_if_long(
        &container(),
        1,
        &extent(long_part.blob, 300, 300, partition.time),
    ));
    partition.apply_ok(StorePart { extent, ..long_part });
    partition.apply_ok(record(ScanStep::Start));
    let versions = record(ScanStep::Advance { from: None, to: None, versions: 0, found: vec![] });
    partition.apply_ok(versions.clone());
    assert_eq!(partition.expect_error_kind(versions), ErrorKind::Conflict);
    partition.apply_ok(complete(upload, &parts));
    let scan =
        |partition: &TestPartition| read::volume_scan(&partition.memory, LOST).unwrap().unwrap();
    while let Some(from) = scan(&partition).parts {
        assert_eq!(scan(&partition).finished, None);
        let (found, to) = read::scan_parts(&partition.memory, &[LOST], from, 128).unwrap();
        let step = record(ScanStep::AdvanceParts { from, to, found });
        partition.apply_ok(step.clone());
        assert_eq!(partition.expect_error_kind(step), ErrorKind::Conflict);
    }
    assert!(scan(&partition).finished.is_some());
    assert_eq!((scan(&partition).found, partition.repairs().len()), (302, 302));
}

#[test]
fn a_repair_that_was_queued_with_the_part_is_done_in_the_version() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    partition.apply_ok(Command::SetLost { volumes: vec![LOST] });
    let (upload, parts) = partition.open_upload(&[5, 5]);
    let versions = |partition: &TestPartition| -> Vec<_> {
        let version = |queued: &read::QueuedRepair| {
            read::repaired_version(&partition.memory, &queued.repair).unwrap()
        };
        partition.repairs().iter().map(version).collect()
    };
    assert_eq!(versions(&partition), [None, None]);
    partition.apply_ok(complete(upload, &parts[..1]));
    assert_eq!(
        versions(&partition),
        [Some(partition.head_object(Which::Current).entry.version), None]
    );
    let repair = partition.repairs().remove(0).repair;
    let old =
        read::metachunk_of_repair(&partition.memory, &repair).unwrap().unwrap().locations.write;
    let read::RepairRecord { container, object, version, blob, metachunk, .. } = repair;
    let (position, volume, write) = (1, VolumeId(9), WriteId::new(partition.time / 1000, 6));
    let chunk = ChunkName { blob, metachunk, position, write };
    partition.apply_ok(Command::BeginRebuilds { rebuilds: vec![AnnouncedChunk { chunk, volume }] });
    partition.apply_ok(Command::Swap(SwapChunk {
        container,
        object,
        version,
        blob,
        metachunk,
        position,
        old: Some((LOST, old)),
        volume,
        write,
        delete_grace: 0,
    }));
    assert_eq!(read::find_chunk(&partition.memory, &chunk).unwrap(), Some(volume));
    assert_eq!(
        read::find_chunk(&partition.memory, &ChunkName { write: old, ..chunk }).unwrap(),
        None
    );
    partition.remove_orphan_parts();
    assert_eq!(partition.repairs(), []);
}

#[test]
fn a_reader_reports_a_damaged_part_under_its_version() {
    let mut partition = TestPartition::at_highest_level(Versioning::Suspended);
    let (upload, parts) = partition.open_upload(&[5]);
    partition.apply_ok(complete(upload, &parts));
    let from = PartCursor { part: PartId { upload, number: 1 }, metachunk: 0 };
    let damage = read::scan_parts(&partition.memory, &[LOST], from, 1).unwrap().0.remove(0);
    let version = partition.head_object(Which::Current).entry.version;
    for (container, queued) in [(container_id("a", "d"), 0), (container(), 1)] {
        partition.apply_ok(Command::QueueRepair {
            damages: vec![DamagedChunk { container, version, ..damage.clone() }],
        });
        assert_eq!(partition.repairs().len(), queued);
    }
}
