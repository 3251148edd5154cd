//! The commands of feature level 13 that heal and check data.

use crate::{
    Command,
    tests::{
        harness::TestPartition,
        objects::container,
        replication::{TAKE, start, step},
    },
};
use model::{DataCheck, Hash, level};

/// Leases a replication job.
pub(super) fn prepare(partition: &mut TestPartition) {
    partition.apply_ok(start("c"));
    partition.apply_ok(step(TAKE));
}

pub(super) fn commands() -> Vec<Command> {
    let partition = super::partition_at(level::HEALING);
    let Command::RecordReplication(taken) = step(TAKE) else { unreachable!() };
    let mut check = DataCheck::default();
    check.number = partition.index + 2;
    check.versions_read = 3;
    check.source_losses = true;
    let incarnation = partition.incarnation(&container());
    vec![
        partition.build_heal(super::levels::LEGACY_VERSION, 1, Hash([7; 32])),
        Command::VerifyData { container: container(), incarnation },
        Command::RecordDataCheck { container: container(), holder: taken.holder, check },
    ]
}
