//! Tests of the recovery from disasters, and of its checkers.

use simulation::{
    disasters::{DisasterOptions, Mistake},
    invariant::Invariant,
    run::{Options, run},
};
use std::collections::BTreeSet;

/// Enough seeds for each kind of write to be kept and put back, and for each mistake to matter.
const SEEDS: u64 = 60;

#[test]
fn an_operator_who_follows_the_advice_keeps_all_that_survived() {
    let mut reached = BTreeSet::new();
    for seed in 0..SEEDS {
        let result = run(seed, &Options::disasters());
        let violations: Vec<_> = result.violations.iter().map(ToString::to_string).collect();
        assert!(
            violations.is_empty(),
            "tests/simulate --seed {seed} --disasters\n{}",
            violations.join("\n")
        );
        reached.extend(result.totals.into_keys());
    }
    let mut missing = vec![
        "restores of current and older partitions together",
        "restores repeated to accept a loss",
        "restores without metadata",
        "volumes marked out",
        "multipart uploads across the newest source",
        "kept: Append",
        "kept: Link",
        "kept: Multipart",
        "kept: locked",
        "kept: re-encoded",
        "put back: Plain",
        "put back: Multipart",
        "put back: encrypted",
        "put back: packed",
        "put back: re-encoded",
        "not put back: Copy",
        "versions dropped",
        "versions healed",
    ];
    missing.retain(|event| !reached.contains(*event));
    assert!(missing.is_empty(), "no seed had {missing:?}");
}

/// Runs seeds with a mistake until the checker fires with a message that contains `words`.
fn assert_detects(mistake: Mistake, invariant: Invariant, words: &str) {
    let disasters = Some(DisasterOptions { mistake: Some(mistake) });
    let options = Options { disasters, only: Some(invariant), ..Options::disasters() };
    let is_reported =
        |seed| run(seed, &options).violations.iter().any(|it| it.message.contains(words));
    assert!((0..SEEDS).any(is_reported), "no seed with {mistake:?} violated {invariant}");
}

#[test]
fn detects_a_restore_that_ignores_a_survivor() {
    assert_detects(Mistake::WithholdSurvivors, Invariant::NewestState, "is lost");
}

#[test]
fn detects_a_removed_version_that_returns_despite_a_newer_source() {
    assert_detects(Mistake::StoreRemoved, Invariant::NewestState, "is back");
}

#[test]
fn detects_a_renamed_object_under_neither_name() {
    assert_detects(Mistake::DropFirst, Invariant::NewestState, "under neither name");
}

#[test]
fn detects_half_an_object() {
    assert_detects(Mistake::StoreHalf, Invariant::WholeObjects, "no client wrote");
}

#[test]
fn detects_an_unfinished_upload_that_passes_for_complete() {
    assert_detects(Mistake::OverlookUnknownCompletion, Invariant::WholeObjects, "no client wrote");
}

#[test]
fn detects_an_old_version_above_a_newer_one() {
    assert_detects(Mistake::StoreOlder, Invariant::WholeObjects, "follows the later");
}

#[test]
fn detects_a_plan_that_hides_a_loss() {
    assert_detects(Mistake::OverlookPlan, Invariant::ReportedLosses, "the plan reaches");
}

#[test]
fn detects_a_dropped_version_that_is_not_listed() {
    assert_detects(Mistake::OverlookDropped, Invariant::ReportedLosses, "is lost, which no list");
}

#[test]
fn detects_an_upload_that_is_neither_put_back_nor_listed() {
    assert_detects(Mistake::OverlookLeft, Invariant::ReportedLosses, "neither back nor listed");
}

#[test]
fn detects_the_drop_of_a_readable_version() {
    assert_detects(Mistake::DropReadable, Invariant::ReportedLosses, "an order has removed");
}

#[test]
fn detects_a_restored_partition_that_disagrees() {
    assert_detects(Mistake::MixAges, Invariant::PartitionsAgree, "");
}
