//! Tests of faulty links in a cluster with three partitions, and of the checkers for quotas and for "may stop".

use crate::checkers::assert_fires_with;
use simulation::{
    faults::FaultSet,
    invariant::Invariant,
    run::{Options, run},
    workload::ClientBugs,
};
use std::collections::BTreeSet;

#[test]
fn faulty_links_violate_no_invariant() {
    let mut reached = BTreeSet::new();
    for seed in 0..12 {
        let result = run(seed, &Options::network());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --network");
        reached.extend(result.totals.into_keys());
    }
    for event in [
        "broken links",
        "one-way links",
        "slow hosts",
        "writes above the quota",
        "hosts stopped with consent",
    ] {
        assert!(reached.contains(event), "no seed had {event}");
    }
}

fn with_bugs(bugs: ClientBugs) -> Options {
    Options { bugs, enabled_faults: FaultSet::NONE, ..Options::network() }
}

#[test]
fn detects_writes_above_a_quota() {
    let options = with_bugs(ClientBugs { ignores_quota: true, ..ClientBugs::default() });
    assert_fires_with("under a quota", Invariant::Quota, options);
}

#[test]
fn detects_a_stop_that_is_allowed_despite_a_broken_link() {
    let options = with_bugs(ClientBugs { ignores_links: true, ..ClientBugs::default() });
    assert_fires_with("was allowed to stop", Invariant::MayStop, options);
}
