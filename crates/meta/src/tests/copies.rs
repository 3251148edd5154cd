//! A real node on simulated disks, which fail in the order that a seed picks. The checker knows only what clients were
//! told, and what the status promised.

mod first_copy;
mod life;
mod machine;

use crate::storage::copies::{CopyFault, PLANTED};

/// `CAIRN_TEST_COPY_SEEDS=FIRST..END` picks other seeds.
#[test]
fn a_takeover_keeps_all_that_was_promised() {
    let seeds = std::env::var("CAIRN_TEST_COPY_SEEDS").unwrap_or("0..8".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    let mut takeovers = 0;
    for seed in first.parse().unwrap()..end.parse().unwrap() {
        takeovers += life::run(seed).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
    assert!(takeovers > 0);
    println!("{takeovers} takeovers");
}

#[test]
fn a_failed_join_lets_no_reply_pass_without_its_copies() {
    life::run(936).unwrap();
}

fn assert_found(fault: CopyFault, expected: &str) {
    PLANTED.set(Some(fault));
    let is_found = |seed| life::run(seed).is_err_and(|violation| violation.contains(expected));
    let seed = (0..400).find(|seed| is_found(*seed)).expect("no seed finds the planted fault");
    println!("seed {seed} finds the fault");
}

#[test]
fn the_checker_finds_a_head_without_a_snapshot() {
    assert_found(CopyFault::HeadWithoutSnapshot, "does not start");
}

#[test]
fn the_checker_finds_a_head_with_unsynced_bytes() {
    assert_found(CopyFault::UnsyncedFile, "is damaged");
}

#[test]
fn the_checker_finds_an_unsynced_journal() {
    assert_found(CopyFault::UnsyncedJournal, "promised changes");
}

#[test]
fn the_checker_finds_a_reply_that_did_not_wait() {
    assert_found(CopyFault::NoReplyWait, "promised changes");
}

#[test]
fn the_checker_finds_a_success_after_the_system_disk_has_failed() {
    assert_found(CopyFault::SuccessWithoutCopy, "promised changes");
}

#[test]
fn the_checker_finds_a_deletion_that_did_not_wait() {
    assert_found(CopyFault::NoDeletionWait, "promised changes");
}

#[test]
fn the_checker_finds_a_takeover_without_a_quorum() {
    assert_found(CopyFault::TakeoverWithoutQuorum, "promised changes");
}

#[test]
fn the_checker_finds_an_older_directory_that_wins() {
    assert_found(CopyFault::OlderWins, "promised changes");
}

#[test]
fn the_checker_finds_a_takeover_of_a_node_with_peers() {
    assert_found(CopyFault::CopiesBesidePeers, "with peers");
}
