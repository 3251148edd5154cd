//! The commands of feature level 13 that keep redundancy.

use crate::{
    Command, Conversion, RatedConversion,
    tests::{harness::TestPartition, level, reencoding::finish},
};
use model::{BlobId, Method, Policy};

/// Leaves a former code.
pub(super) fn prepare(partition: &mut TestPartition) {
    for copies in [3, 2] {
        let policy = Policy::new("FEWER", Method::Copies { copies }).unwrap();
        partition.apply_ok(Command::SetPolicy { policy, make_default: false });
    }
}

pub(super) fn commands() -> Vec<Command> {
    let at = super::partition_at(level::KEPT_REDUNDANCY).current_key();
    let conversion = Conversion::FinishTransition(finish(&at, "FEWER", &[]));
    vec![
        Command::RatedConversion(RatedConversion { conversion, weakened: [BlobId::NONE].into() }),
        Command::SetMinParity(1),
    ]
}
