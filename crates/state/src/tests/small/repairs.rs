//! Chunks of packs are searched for and repaired as those of versions are.

use super::*;
use crate::{Damage, PackCursor, Rebuilding, RecordScan, ScanStep, Swap};
use model::{ChunkName, VolumeId, WriteId};

const LOST: VolumeId = VolumeId(2);

/// Records a step of the search, which counts only once.
fn step(machine: &mut Machine, step: ScanStep) -> read::VolumeScan {
    let command = Command::RecordScan(RecordScan { volume: LOST, step });
    machine.ok(command.clone());
    assert_eq!(machine.refused_as(command), ErrorKind::Conflict);
    read::volume_scan(&machine.memory, LOST).unwrap().unwrap()
}

#[test]
fn a_search_ends_with_the_packs() {
    for parts in [&[][..], &[5]] {
        let mut machine = Machine::with_waiting(&[5, 5]);
        machine.open_upload(parts);
        machine.moved(&machine.pack(1));
        let long = machine.pack_of(2, &machine.smalls()[1..]);
        machine
            .moved(&StorePack { extent: extent(long.extent.blob, 40, 40, machine.time), ..long });
        machine.ok(Command::RecordScan(RecordScan { volume: LOST, step: ScanStep::Start }));
        let mut scan = step(
            &mut machine,
            ScanStep::Advance { from: None, to: None, versions: 2, found: vec![] },
        );
        if let Some(from) = scan.parts {
            scan = step(&mut machine, ScanStep::AdvanceParts { from, to: None, found: vec![] });
        }
        while let Some(from) = scan.packs {
            assert_eq!(scan.finished, None);
            let (found, to) = read::scan_packs(&machine.memory, LOST, from, 16).unwrap();
            scan = step(&mut machine, ScanStep::AdvancePacks { from, to, found });
        }
        assert_eq!((scan.finished.is_some(), scan.found, machine.repairs().len()), (true, 43, 43));
        machine.audited(flush(9));
        assert_eq!(machine.repairs(), []);
    }
}

#[test]
fn a_repair_between_two_commands_of_a_pack_stays() {
    let mut machine = Machine::with_waiting(&[5, 5]);
    let pieces = pieces(&machine.pack(1));
    machine.ok(Command::SetLost { volumes: vec![LOST] });
    machine.moved(&pieces[0]);
    let repair = machine.repairs().remove(0).repair;
    assert_eq!(read::repaired_version(&machine.memory, &repair).unwrap(), None);
    let old = Some((LOST, read::repair_row(&machine.memory, &repair).unwrap().unwrap().row.write));
    let read::Repair { container, object, version, blob, metachunk, .. } = repair;
    let (position, volume, write) = (1, VolumeId(9), WriteId::new(machine.time / 1000, 6));
    let chunk = ChunkName { blob, metachunk, position, write };
    machine.ok(Command::BeginRebuilds { rebuilds: vec![Rebuilding { chunk, volume }] });
    machine.ok(Command::Swap(Swap {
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
    machine.moved(&pieces[1]);
    assert_eq!(read::find_chunk(&machine.memory, &chunk).unwrap(), Some(volume));
    assert_eq!(machine.repairs().len(), 2);
}

#[test]
fn damage_that_a_reader_reports_outlives_its_object() {
    let mut machine = Machine::with_waiting(&[5, 5]);
    let pack = machine.pack(1);
    machine.moved(&pack);
    let from = PackCursor { pack: pack.extent.blob, row: 0 };
    let found = read::scan_packs(&machine.memory, LOST, from, 1).unwrap().0.remove(0);
    let version = pack.moves[0].from.version;
    let damages = vec![Damage { container: container(), object: object(), version, ..found }];
    machine.ok(Command::QueueRepair { damages });
    machine.ok(delete("o"));
    let repair = machine.repairs().remove(0).repair;
    assert!(repair.container.is_of_packs());
    assert!(read::repair_row(&machine.memory, &repair).unwrap().is_some());
}
