//! Tests that a Deny holds within five seconds, and that its checker detects one that does not.

use crate::checkers::assert_fires_with;
use simulation::{
    invariant::Invariant,
    run::{Options, run},
    workload::ClientBugs,
};
use std::collections::BTreeSet;

#[test]
fn a_deny_holds_at_every_api_under_faults() {
    let mut reached = BTreeSet::new();
    for seed in 0..10 {
        let result = run(seed, &Options::rights());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --rights");
        reached.extend(result.totals.into_keys());
    }
    assert_eq!(
        reached.iter().filter(|event| event.contains(" listing ")).count(),
        6,
        "{reached:?}"
    );
}

#[test]
fn detects_a_deny_without_effect() {
    let bugs = ClientBugs { denies_another_bucket: true, ..ClientBugs::default() };
    assert_fires_with(
        "after the Deny",
        Invariant::TimelyDenial,
        Options { bugs, ..Options::rights() },
    );
}
