//! Tests that renames are atomic and reach a replica in order, and that the checkers detect those that are not.

use crate::checkers::assert_fires_with;
use simulation::{
    faults::FaultSet,
    invariant::Invariant,
    run::{Options, run},
    sites::Incident,
    workload::ClientBugs,
};

fn in_two_steps(options: Options) -> Options {
    let bugs = ClientBugs { renames_in_two_steps: true, ..ClientBugs::default() };
    Options { bugs, enabled_faults: FaultSet::NONE, ..options }
}

#[test]
fn renames_are_atomic_under_faults() {
    for seed in 0..10 {
        let result = run(seed, &Options::renames());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --renames");
    }
}

#[test]
fn detects_a_copy_and_a_deletion_that_pass_for_a_rename() {
    assert_fires_with("no order", Invariant::AtomicRenames, in_two_steps(Options::renames()));
}

#[test]
fn detects_a_replica_that_deletes_the_old_name_first() {
    let options = Options { incident: Some(Incident::Renames), ..Options::replication() };
    assert_fires_with("the replica has", Invariant::MirroredRenames, in_two_steps(options));
}
