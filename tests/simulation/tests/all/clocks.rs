//! Tests that dates are right again after the clocks of all metadata nodes were wrong.

use simulation::run::{Options, run};
use std::collections::BTreeSet;

#[test]
fn dates_are_right_after_the_clocks_are_corrected() {
    let mut reached = BTreeSet::new();
    for seed in 0..24 {
        let result = run(seed, &Options::clocks());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --clocks");
        reached.extend(result.totals.into_keys());
    }
    for event in ["versions dated while log time is ahead", "retentions refused"] {
        assert!(reached.contains(event), "{event}: {reached:?}");
    }
}
