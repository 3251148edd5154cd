//! The commands of level 9.

use crate::{
    Command, PackCursor, RecordScan, SMALL_LEVEL, ScanStep,
    tests::{harness::Machine, uploads::create_snapshot},
};
use model::VolumeId;

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: VolumeId(2), step })
}

/// A hidden snapshot, a packed and a waiting content, and a search that has come to the packs.
pub(super) fn prepare(machine: &mut Machine) {
    machine.ok(create_snapshot());
    machine.ok(machine.small("p", 5));
    machine.ok(machine.pack(1));
    machine.ok(machine.small("q", 6));
    machine.ok(record(ScanStep::Start));
    machine.ok(record(ScanStep::Advance { from: None, to: None, versions: 0, found: vec![] }));
}

pub(super) fn commands() -> Vec<Command> {
    let mut machine = super::partition_at(SMALL_LEVEL);
    let from = PackCursor { pack: machine.pack(1).extent.blob, row: 0 };
    let to = Some(PackCursor { row: 1, ..from });
    let pack = machine.pack(2);
    machine.ok(pack.clone());
    vec![
        record(ScanStep::AdvancePacks { from, to, found: vec![] }),
        pack.into(),
        machine.unpack(3, &machine.smalls()[1]).into(),
        machine.small("o", 7).into(),
        machine.import_small(8),
    ]
}
