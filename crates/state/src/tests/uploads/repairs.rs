//! Chunks of parts are searched for and repaired as those of versions are.

use super::*;
use crate::{Damage, PartCursor, PartId, Rebuilding, RecordScan, ScanStep, Swap};
use model::{ChunkName, ErrorKind, VolumeId, Which, WriteId};

const LOST: VolumeId = VolumeId(2);

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: LOST, step })
}

#[test]
fn a_search_finds_the_parts_of_an_upload_that_is_completed_meanwhile() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, mut parts) = machine.open_upload(&[5, 0, 5]);
    let long = machine.part(upload, 4, 300);
    parts.push((4, long.blob));
    let extent = Some(machine.staged(&container(), 1, &extent(long.blob, 300, 300, machine.time)));
    machine.ok(StorePart { extent, ..long });
    machine.ok(record(ScanStep::Start));
    let versions = record(ScanStep::Advance { from: None, to: None, versions: 0, found: vec![] });
    machine.ok(versions.clone());
    assert_eq!(machine.refused_as(versions), ErrorKind::Conflict);
    machine.ok(complete(upload, &parts));
    let scan = |machine: &Machine| read::volume_scan(&machine.memory, LOST).unwrap().unwrap();
    while let Some(from) = scan(&machine).parts {
        assert_eq!(scan(&machine).finished, None);
        let (found, to) = read::scan_parts(&machine.memory, LOST, from, 128).unwrap();
        let step = record(ScanStep::AdvanceParts { from, to, found });
        machine.ok(step.clone());
        assert_eq!(machine.refused_as(step), ErrorKind::Conflict);
    }
    assert!(scan(&machine).finished.is_some());
    assert_eq!((scan(&machine).found, machine.repairs().len()), (302, 302));
}

#[test]
fn a_repair_that_was_queued_with_the_part_is_done_in_the_version() {
    let mut machine = Machine::raised(Versioning::Suspended);
    machine.ok(Command::SetLost { volumes: vec![LOST] });
    let (upload, parts) = machine.open_upload(&[5, 5]);
    let versions = |machine: &Machine| -> Vec<_> {
        let version =
            |it: &read::QueuedRepair| read::repaired_version(&machine.memory, &it.repair).unwrap();
        machine.repairs().iter().map(version).collect()
    };
    assert_eq!(versions(&machine), [None, None]);
    machine.ok(complete(upload, &parts[..1]));
    assert_eq!(versions(&machine), [Some(machine.show(Which::Current).entry.version), None]);
    let repair = machine.repairs().remove(0).repair;
    let old = read::repair_row(&machine.memory, &repair).unwrap().unwrap().row.write;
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
        old: Some((LOST, old)),
        volume,
        write,
        delete_grace: 0,
    }));
    assert_eq!(read::find_chunk(&machine.memory, &chunk).unwrap(), Some(volume));
    assert_eq!(
        read::find_chunk(&machine.memory, &ChunkName { write: old, ..chunk }).unwrap(),
        None
    );
    machine.clear_parts();
    assert_eq!(machine.repairs(), []);
}

#[test]
fn a_reader_reports_damage_by_the_version() {
    let mut machine = Machine::raised(Versioning::Suspended);
    let (upload, parts) = machine.open_upload(&[5]);
    machine.ok(complete(upload, &parts));
    let from = PartCursor { part: PartId { upload, number: 1 }, row: 0 };
    let damage = read::scan_parts(&machine.memory, LOST, from, 1).unwrap().0.remove(0);
    let version = machine.show(Which::Current).entry.version;
    for (container, queued) in [(id("a", "d"), 0), (container(), 1)] {
        machine.ok(Command::QueueRepair {
            damages: vec![Damage { container, version, ..damage.clone() }],
        });
        assert_eq!(machine.repairs().len(), queued);
    }
}
