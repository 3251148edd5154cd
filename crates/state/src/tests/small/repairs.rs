//! The chunks of packs are scanned and repaired like those of versions.

use super::*;
use crate::{AnnouncedChunk, DamagedChunk, PackCursor, RecordScan, ScanStep, SwapChunk};
use model::{ChunkName, VolumeId, WriteId};

const LOST: VolumeId = VolumeId(2);

/// Records a step of the lost volume's scan, and checks that a replay of the step is rejected.
fn record_scan_step(partition: &mut TestPartition, step: ScanStep) -> read::VolumeScan {
    let command = Command::RecordScan(RecordScan { volume: LOST, step });
    partition.apply_ok(command.clone());
    assert_eq!(partition.expect_error_kind(command), ErrorKind::Conflict);
    read::volume_scan(&partition.memory, LOST).unwrap().unwrap()
}

#[test]
fn a_scan_ends_with_the_packs() {
    for parts in [&[][..], &[5]] {
        let mut partition = TestPartition::with_inline_objects(&[5, 5]);
        partition.open_upload(parts);
        partition.store_pack(&partition.build_pack(1));
        let long_pack = partition.build_pack_of(2, &partition.small_objects()[1..]);
        partition.store_pack(&StorePack {
            extent: extent(long_pack.extent.blob, 40, 40, partition.time),
            ..long_pack
        });
        partition.apply_ok(Command::RecordScan(RecordScan { volume: LOST, step: ScanStep::Start }));
        let mut scan = record_scan_step(
            &mut partition,
            ScanStep::Advance { from: None, to: None, versions: 2, found: vec![] },
        );
        if let Some(from) = scan.parts {
            scan = record_scan_step(
                &mut partition,
                ScanStep::AdvanceParts { from, to: None, found: vec![] },
            );
        }
        while let Some(from) = scan.packs {
            assert_eq!(scan.finished, None);
            let (found, to) = read::scan_packs(&partition.memory, &[LOST], from, 16).unwrap();
            scan = record_scan_step(&mut partition, ScanStep::AdvancePacks { from, to, found });
        }
        assert_eq!(
            (scan.finished.is_some(), scan.found, partition.repairs().len()),
            (true, 43, 43)
        );
        partition.apply_and_audit(empty_container(9));
        assert_eq!(partition.repairs(), []);
    }
}

#[test]
fn a_chunk_rebuilt_while_its_pack_is_being_stored_is_not_overwritten() {
    let mut partition = TestPartition::with_inline_objects(&[5, 5]);
    let commands = split_into_commands(&partition.build_pack(1));
    partition.apply_ok(Command::SetLost { volumes: vec![LOST] });
    partition.store_pack(&commands[0]);
    let repair = partition.repairs().remove(0).repair;
    assert_eq!(read::repaired_version(&partition.memory, &repair).unwrap(), None);
    let old = Some((
        LOST,
        read::metachunk_of_repair(&partition.memory, &repair).unwrap().unwrap().locations.write,
    ));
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
        old,
        volume,
        write,
        delete_grace: 0,
    }));
    partition.store_pack(&commands[1]);
    assert_eq!(read::find_chunk(&partition.memory, &chunk).unwrap(), Some(volume));
    assert_eq!(partition.repairs().len(), 2);
}

#[test]
fn damage_that_a_reader_reports_outlives_its_object() {
    let mut partition = TestPartition::with_inline_objects(&[5, 5]);
    let pack = partition.build_pack(1);
    partition.store_pack(&pack);
    let from = PackCursor { pack: pack.extent.blob, metachunk: 0 };
    let found = read::scan_packs(&partition.memory, &[LOST], from, 1).unwrap().0.remove(0);
    let version = pack.moves[0].from.version;
    let damages = vec![DamagedChunk { container: container(), object: object(), version, ..found }];
    partition.apply_ok(Command::QueueRepair { damages });
    partition.apply_ok(delete("o"));
    let repair = partition.repairs().remove(0).repair;
    assert!(repair.container.is_of_packs());
    assert!(read::metachunk_of_repair(&partition.memory, &repair).unwrap().is_some());
}
