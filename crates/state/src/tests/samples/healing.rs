//! The commands of feature level 13 that heal and check data.

use crate::{
    Command, VersionKey,
    tests::{
        harness::TestPartition,
        level,
        objects::{container, object},
        replication::{TAKE, start, step},
    },
};
use model::{DataCheck, Hash};

/// Leases a replication job.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(start("c"));
    partition.apply_ok(step(TAKE));
}

pub(super) fn commands() -> Vec<Command> {
    let partition = super::partition_at(level::HEALING);
    let Command::RecordReplication(taken) = step(TAKE) else { unreachable!() };
    let check = DataCheck {
        number: partition.index + 2,
        versions_read: 3,
        source_losses: true,
        ..Default::default()
    };
    let incarnation = partition.incarnation(&container());
    let at = VersionKey {
        container: container(),
        object: object(),
        version: super::levels::LEGACY_VERSION,
    };
    vec![
        partition.build_heal(super::levels::LEGACY_VERSION, 1, Hash([7; 32])),
        Command::VerifyData { container: container(), incarnation },
        Command::RecordDataCheck { container: container(), holder: taken.holder, check },
        Command::RecordMirrorHash { at, hash: Hash([8; 32]), modified: 1 },
    ]
}
