//! Tests of moves between replica sets, and of their checkers.

use crate::checkers::assert_fires_with;
use meta::PlantedFault;
use simulation::{
    invariant::Invariant,
    run::{Options, run},
    sets::{MoveStep, MoveVictim, SEEDS_PER_VARIANT, SetsOptions, Variant},
    workload::ClientBugs,
};
use std::{collections::BTreeSet, process::Command};

#[test]
fn a_move_survives_a_power_cut_of_any_node_at_each_step() {
    let mut reached = BTreeSet::new();
    // Each of these seeds has the next variant, and the next pair of step and victim.
    let of_all_variants =
        (0..3 * Variant::ALL.len() as u64).map(|n| n * SEEDS_PER_VARIANT + n % SEEDS_PER_VARIANT);
    // Only about half of these restart the founder while it is the only voter.
    let first_of_founder = Variant::Founder as u64 * SEEDS_PER_VARIANT;
    for seed in of_all_variants.chain(first_of_founder..first_of_founder + SEEDS_PER_VARIANT) {
        let result = run(seed, &Options::sets());
        let violations: Vec<_> = result.violations.iter().map(ToString::to_string).collect();
        assert!(
            violations.is_empty(),
            "tests/simulate --seed {seed} --sets\n{}",
            violations.join("\n")
        );
        reached.extend(result.totals.into_keys());
    }
    let events = [
        "moves by log",
        "moves by snapshot",
        "founders restarted as the only voter",
        "writes above the quota",
        "health compared",
        "lists of jobs compared",
        "backups refused",
        "nodes that may stop",
        "goals refused for lack of voters",
    ];
    let mut missing = Vec::from(events.map(str::to_owned));
    missing.extend(Variant::ALL.map(|variant| format!("variant {variant:?}")));
    for step in MoveStep::ALL {
        missing
            .extend(MoveVictim::ALL.map(|victim| format!("power cut of {victim:?} at {step:?}")));
    }
    missing.retain(|event| !reached.contains(event));
    assert!(missing.is_empty(), "no seed had {missing:?}");
}

fn planted(fault: PlantedFault, variant: Variant) -> Options {
    let sets = SetsOptions { variant: Some(variant), fault: Some(fault) };
    Options { sets: Some(sets), ..Options::sets() }
}

#[test]
fn detects_sources_that_discard_during_the_copy() {
    let options = planted(PlantedFault::DiscardEarly, Variant::Plain);
    assert_fires_with("no majority has", Invariant::LoggedByMajority, options);
}

#[test]
fn detects_a_vote_that_is_discarded_with_its_replica() {
    let options = planted(PlantedFault::DropVote, Variant::Drain);
    assert_fires_with("the vote fell", Invariant::KeptVote, options);
}

/// In most seeds a debug assertion of openraft finds this fault before the checker does, and aborts the process. So each
/// seed gets a process of its own.
#[test]
fn detects_a_stale_source_that_an_empty_replica_elects() {
    let is_reported = |seed: u64| {
        let output = Command::new(env!("CARGO_BIN_EXE_simulation"))
            .args(["--seed", &seed.to_string()])
            .args(["--sets", "--variant", "StaleSource", "--plant", "NoFence"])
            .output()
            .unwrap();
        String::from_utf8_lossy(&output.stdout).contains("two entries at one index")
    };
    assert!((0..3 * SEEDS_PER_VARIANT).any(is_reported), "no seed violated the invariant");
}

#[test]
fn detects_a_quota_that_ignores_other_sets() {
    let options = planted(PlantedFault::LocalUsage, Variant::Quota);
    assert_fires_with("under a quota", Invariant::Quota, options);
}

#[test]
fn detects_health_that_ignores_a_loss_in_another_set() {
    let options = planted(PlantedFault::LocalLosses, Variant::LostChunks);
    assert_fires_with("health reports", Invariant::HealthTolerance, options);
}

#[test]
fn detects_answers_that_skip_a_silent_set() {
    for words in ["the list of all jobs", "a backup succeeded"] {
        let options = planted(PlantedFault::SkipSilentSet, Variant::SilentSet);
        assert_fires_with(words, Invariant::AllPartitions, options);
    }
}

#[test]
fn detects_a_balance_without_a_margin() {
    let options = planted(PlantedFault::NoMargin, Variant::OnePartition);
    assert_fires_with("needless move", Invariant::MovesEnd, options);
}

#[test]
fn detects_verdicts_that_count_all_voters_together() {
    let options = Options {
        sets: Some(SetsOptions { variant: Some(Variant::MayStop), fault: None }),
        bugs: ClientBugs { counts_voters_together: true, ..ClientBugs::default() },
        ..Options::sets()
    };
    assert_fires_with("may stop while", Invariant::MayStop, options.clone());
    assert_fires_with("loss of two hosts", Invariant::GoalMet, options);
}
