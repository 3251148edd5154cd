//! Runs each incident of the replication scenario, and tests that each of its checkers detects a planted bug.

use crate::checkers::{assert_fires_with, tampered, with_hook};
use kvstore::{Change, Store};
use model::{ContainerId, LockMode, ObjectEntry};
use parking_lot::Mutex;
use simulation::{
    faults::FaultSet,
    invariant::{Invariant, aliases::ALIAS},
    run::{Options, RunPhase, run},
    sites::{BUCKET, Incident, bucket::BucketState},
    workload::{ACCOUNT, ClientBugs},
};
use std::{
    collections::BTreeSet,
    ops::Bound::{Included, Unbounded},
    sync::Arc,
};

const STATE_HASH: u8 = 0x02;
const ACCOUNT_LISTING: u8 = 0x12;
const VERSION_RECORD: u8 = 0x22;
const BLOB_OWNER: u8 = 0x25;
const QUEUE_COUNTS: u8 = 0x7e;
const CHANGE_POINTER: u8 = 0x80;

const REPLICA_NODE: &str = "b-meta-0";

fn without_faults(incident: Incident) -> Options {
    Options { incident: Some(incident), enabled_faults: FaultSet::NONE, ..Options::replication() }
}

/// Drops the changes that fail `keep` at one node, or at all.
fn dropping(node: Option<&'static str>, keep: fn(&Change) -> bool) -> Options {
    Options { hook: tampered(node, keep).hook, ..without_faults(Incident::Interruption) }
}

/// Changes of version records bypass the queue.
fn with_unqueued_changes() -> Options {
    let options = with_hook(|phase, cluster| {
        for machine in cluster.metas().iter().filter(|_| phase == RunPhase::Stored) {
            machine.stores().unwrap().tamper(Arc::new(|_, batch| {
                if batch.iter().any(|(key, _)| key[0] == VERSION_RECORD) {
                    batch.retain(|(key, _)| !(QUEUE_COUNTS..=CHANGE_POINTER).contains(&key[0]));
                }
            }));
        }
    });
    Options { hook: options.hook, ..without_faults(Incident::Interruption) }
}

/// Each new version record at the source removes the one written before it.
fn with_lost_versions() -> Options {
    let options = with_hook(move |_, cluster| {
        let previous = Mutex::new(None);
        cluster.machine("meta-0").stores().unwrap().tamper(Arc::new(move |_, batch| {
            if let Some((key, _)) = batch.iter().find(|(key, _)| key[0] == VERSION_RECORD).cloned()
            {
                let lost = previous.lock().replace(key.clone()).filter(|lost| *lost != key);
                batch.extend(lost.map(|lost| (lost, None)));
            }
        }));
    });
    Options { hook: options.hook, ..without_faults(Incident::Rewind) }
}

/// Once the replica is complete up to some time, it loses the records of these versions.
fn with_replica_losing(is_lost: fn(&ObjectEntry) -> bool) -> Options {
    let options = with_hook(move |_, cluster| {
        let stores = cluster.machine(REPLICA_NODE).stores().unwrap();
        let (data_partition, store) = stores.all().pop().unwrap();
        let id = ContainerId::of(&ACCOUNT.parse().unwrap(), &BUCKET.parse().unwrap());
        stores.tamper(Arc::new(move |partition, batch| {
            let view = store.snapshot();
            let Ok(Some(state)) = BucketState::read(&*view, &id) else { return };
            if partition == data_partition
                && state.replica.is_some_and(|it| it.complete_up_to.is_some())
            {
                let records = view.range(Included(&[VERSION_RECORD]), Unbounded, false).flatten();
                let lost = records.zip(&state.entries).filter(|(_, entry)| is_lost(entry));
                batch.extend(lost.map(|((key, _), _)| (key.to_vec(), None)));
            }
        }));
    });
    Options { hook: options.hook, ..without_faults(Incident::Interruption) }
}

/// After the loss of disks, a metadata node acknowledges healed data, but keeps the old version records.
fn with_futile_healing(node: &'static str) -> Options {
    let options = with_hook(move |phase, cluster| {
        if phase == RunPhase::DisksLost {
            let stores = cluster.machine(node).stores().unwrap();
            let (_, store) = stores.all().pop().unwrap();
            stores.tamper(Arc::new(move |_, batch| {
                let view = store.snapshot();
                let is_update = |(key, value): &Change| {
                    key[0] == VERSION_RECORD && value.is_some() && view.get(key).unwrap().is_some()
                };
                let has_chunks = batch.iter().any(|(key, _)| key[0] == BLOB_OWNER);
                if has_chunks && batch.iter().any(is_update) {
                    batch.retain(|(key, _)| key[0] <= STATE_HASH);
                }
            }));
        }
    });
    Options { hook: options.hook, ..without_faults(Incident::LostDisks) }
}

#[test]
fn each_incident_ends_with_equal_sites() {
    let mut missing = BTreeSet::from([
        "planted differences found",
        "link fault Late",
        "rewinds at site A",
        "versions read at both sites",
        "versions healed at site A",
        "versions healed at site B",
        "switches to site B",
    ]);
    // Each incident runs twice, and more often only while an event is missing.
    let round = Incident::ALL.len() as u64;
    for seed in 0..6 * round {
        if seed >= 2 * round && missing.is_empty() {
            return;
        }
        let result = run(seed, &Options::replication());
        assert_eq!(result.violations, [], "tests/simulate --seed {seed} --replication");
        missing.retain(|event| !result.totals.contains_key(*event));
    }
    assert!(missing.is_empty(), "no seed had {missing:?}");
}

/// In this seed, the replica needs longer to confirm all its losses than the source waits for one response.
#[test]
fn a_replica_that_confirms_its_losses_slowly_is_healed() {
    assert_eq!(run(1285, &Options::replication()).violations, []);
}

#[test]
fn detects_a_change_that_is_not_queued() {
    assert_fires_with("is not queued", Invariant::Queued, with_unqueued_changes());
}

#[test]
fn detects_a_queue_entry_without_a_pointer() {
    assert_fires_with("", Invariant::Queued, dropping(None, |(key, _)| key[0] != CHANGE_POINTER));
}

#[test]
fn detects_a_completed_object_that_differs() {
    assert_fires_with("is COMPLETED", Invariant::Mirrored, with_unqueued_changes());
}

#[test]
fn detects_a_replica_that_is_less_complete_than_reported() {
    assert_fires_with("complete up to", Invariant::Mirrored, with_replica_losing(|_| true));
}

#[test]
fn detects_a_target_that_has_not_caught_up() {
    assert_fires_with("verify gives", Invariant::CaughtUp, with_unqueued_changes());
}

#[test]
fn detects_a_replica_that_follows_a_restored_source() {
    let bugs = ClientBugs { discards_unasked: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::SourceRestored) };
    assert_fires_with("only at the replica", Invariant::Forward, options);
}

#[test]
fn detects_a_replica_that_loses_versions() {
    for invariant in [Invariant::Forward, Invariant::ExpiryIndex] {
        assert_fires_with("at the second site", invariant, with_replica_losing(|_| true));
    }
}

#[test]
fn detects_a_replica_that_loses_a_locked_version() {
    let options = with_replica_losing(|entry| {
        entry.lock.retention.is_some_and(|it| it.mode == LockMode::Compliance)
    });
    assert_fires_with("at the second site", Invariant::Locked, options);
}

#[test]
fn detects_two_null_versions_at_a_replica() {
    let options =
        dropping(Some(REPLICA_NODE), |(key, value)| key[0] != VERSION_RECORD || value.is_some());
    assert_fires_with("at the second site", Invariant::Null, options);
}

#[test]
fn detects_a_replica_that_does_not_update_its_account() {
    let options = dropping(Some(REPLICA_NODE), |(key, _)| key[0] != ACCOUNT_LISTING);
    assert_fires_with("their account lists", Invariant::Convergence, options);
}

#[test]
fn detects_a_missing_and_a_leftover_alias() {
    assert_fires_with(
        "finds None",
        Invariant::Aliases,
        dropping(Some(REPLICA_NODE), |(key, _)| key[0] != ALIAS),
    );
    let options = dropping(None, |(key, value)| key[0] != ALIAS || value.is_some());
    assert_fires_with("aliases for", Invariant::Aliases, options);
}

#[test]
fn detects_a_rewind_to_the_wrong_time() {
    let bugs = ClientBugs { rewinds_too_far: true, ..ClientBugs::default() };
    assert_fires_with(
        "was rewound to",
        Invariant::Rewound,
        Options { bugs, ..without_faults(Incident::Rewind) },
    );
}

#[test]
fn detects_a_rewind_that_removes_a_version() {
    assert_fires_with("the rewind removed", Invariant::Rewound, with_lost_versions());
}

#[test]
fn detects_equal_despite_a_known_loss() {
    let bugs = ClientBugs { ignores_differences: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::LostDisks) };
    assert_fires_with("knows that it has lost", Invariant::TrueVerdict, options);
}

#[test]
fn detects_equal_for_data_that_was_not_read() {
    let bugs = ClientBugs { skips_reading: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::LostDisks) };
    assert_fires_with("EQUAL after reading", Invariant::TrueVerdict, options);
}

#[test]
fn detects_a_source_that_is_not_healed() {
    assert_fires_with("stays lost at A", Invariant::Healed, with_futile_healing("meta-0"));
}

#[test]
fn detects_a_replica_that_is_not_healed() {
    assert_fires_with("stays lost at B", Invariant::Healed, with_futile_healing(REPLICA_NODE));
}

#[test]
fn detects_a_switch_that_does_not_wait_for_the_last_writes() {
    let bugs = ClientBugs { skips_drain: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::AccountSwitch) };
    assert_fires_with("is missing at the new source", Invariant::Switched, options);
}

#[test]
fn detects_a_switch_that_trusts_an_incomplete_queue() {
    let hook = with_unqueued_changes().hook;
    let options = Options { hook, ..without_faults(Incident::AccountSwitch) };
    assert_fires_with("is missing at the new source", Invariant::Switched, options);
}

#[test]
fn detects_what_an_unrecorded_discard_loses_and_revives() {
    let bugs = ClientBugs { discards_unasked: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::AccountCommands) };
    assert_fires_with("is gone at both sites", Invariant::KeptByMirror, options.clone());
    assert_fires_with("is back at site", Invariant::StaysRevoked, options);
}

#[test]
fn detects_two_sites_that_take_writes() {
    let bugs = ClientBugs { unfences_unasked: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::AccountCommands) };
    assert_fires_with("both sites take writes", Invariant::OneWriter, options);
}

#[test]
fn detects_a_restriction_that_a_verdict_leaves_out() {
    let bugs = ClientBugs { ignores_differences: true, ..ClientBugs::default() };
    let options = Options { bugs, ..without_faults(Incident::AccountCommands) };
    assert_fires_with("after EQUAL", Invariant::SameAnswers, options);
}
