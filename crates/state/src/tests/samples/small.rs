//! The commands of feature level 9.

use crate::{
    Command, PackCursor, RecordScan, ScanStep,
    tests::{harness::TestPartition, level, uploads::create_snapshot},
};
use model::VolumeId;

fn record(step: ScanStep) -> Command {
    Command::RecordScan(RecordScan { volume: VolumeId(2), step })
}

/// A hidden snapshot, a packed and an unpacked object, and a scan that has reached the packs.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(create_snapshot());
    partition.apply_ok(partition.build_small_store("p", 5));
    partition.apply_ok(partition.build_pack(1));
    partition.apply_ok(partition.build_small_store("q", 6));
    partition.apply_ok(record(ScanStep::Start));
    partition.apply_ok(record(ScanStep::Advance {
        from: None,
        to: None,
        versions: 0,
        found: vec![],
    }));
}

pub(super) fn commands() -> Vec<Command> {
    let mut partition = super::partition_at(level::SMALL_OBJECTS);
    let from = PackCursor { pack: partition.build_pack(1).extent.blob, metachunk: 0 };
    let to = Some(PackCursor { metachunk: 1, ..from });
    let pack = partition.build_pack(2);
    partition.apply_ok(pack.clone());
    vec![
        record(ScanStep::AdvancePacks { from, to, found: vec![] }),
        pack.into(),
        partition.build_unpack(3, &partition.small_objects()[1]).into(),
        partition.build_small_store("o", 7).into(),
        partition.build_small_import(8),
    ]
}
