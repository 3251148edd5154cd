//! A source's rule, queue and job, and the time up to which its target is complete.

use super::*;
use crate::{
    LogTime, MAX_REMOVED,
    kv::RecordKind,
    tests::{dates::TEN_YEARS, harness::delete},
};
use model::{ErrorKind, PauseReason, ReplicationState, Rules};

fn state(source: &TestPartition) -> ReplicationState {
    read::replication_state(&source.memory, &container(), &object()).unwrap().unwrap()
}

fn is_due(source: &TestPartition) -> bool {
    let count = |view: &dyn kvstore::Read, due_only| {
        read::replications(view, None, LogTime::from_micros(source.time), due_only, 9)
            .unwrap()
            .len()
    };
    let due = count(&source.memory, true);
    let filtered =
        read::without_idle_sources(&source.memory, LogTime::from_micros(source.time)).unwrap();
    assert_eq!(count(&*filtered, false), due);
    due > 0
}

#[test]
fn a_name_that_changed_during_its_transfer_stays_queued_with_a_later_time() {
    let mut source = TestPartition::source();
    source.store(Rules::S3, 1);
    let first = source.time;
    source.store(Rules::S3, 2);
    let read = source.queue(false);
    assert_eq!((read.len(), source.replication().complete_up_to), (1, Some(first - 1)));
    source.store(Rules::S3, 3);
    source.settle_all(&read, None);
    assert_eq!(source.replication().complete_up_to, Some(first));
    assert_eq!(state(&source), ReplicationState::Pending);
    source.settle_all(&source.queue(false), None);
    assert_eq!(source.replication().complete_up_to, Some(source.time - 1));
    assert_eq!((state(&source), source.replication().lag()), (ReplicationState::Completed, 0));
}

#[test]
fn a_failed_name_moves_aside_and_holds_the_time_back() {
    let mut source = TestPartition::source();
    let sent = Some(source.store(Rules::S3, 1));
    let (first, mut read) = (source.time, source.queue(false));
    read[0].sent = sent;
    source.put(&container(), "p", 1);
    source.settle_all(&read, failure());
    source.settle_all(&source.queue(true), failure());
    source.settle_all(&source.queue(false), None);
    let status = source.replication();
    assert_eq!((status.queued, status.failed, status.complete_up_to), (0, 1, Some(first - 1)));
    assert_eq!(source.queue(true)[0].failure.as_ref().unwrap().attempts, 2);
    assert_eq!(state(&source), ReplicationState::Failed);

    source.store(Rules::S3, 2);
    source.settle_all(&read, failure());
    let change = source.queue(false).remove(0);
    assert_eq!((change.since, change.sent, change.failure), (first, sent, None));
}

#[test]
fn nothing_is_complete_until_skipped_and_differing_names_are_sent() {
    let mut source = TestPartition::at_highest_level(Versioning::Unlimited);
    source.store(Rules::S3, 1);
    source.start_job();
    assert_eq!(
        (source.replication().complete_up_to, state(&source)),
        (None, ReplicationState::Pending)
    );
    source.store(Rules::S3, 2);
    for differing in [&[][..], &["p"]] {
        source.audited(set_rule(ReplicationAction::Verify));
        source.end_comparison(differing);
        assert_eq!(source.replication().complete_up_to, None);
        source.settle_all(&source.queue(false), None);
        assert_eq!(source.replication().complete_up_to, Some(source.time - 1));
    }
    let compared = source.replication().compared.unwrap();
    assert_eq!((compared.initial, compared.differing, compared.names.len()), (false, 1, 1));
}

#[test]
fn another_peer_voids_earlier_transfers_and_comparisons() {
    let mut source = TestPartition::source();
    source.store(Rules::S3, 1);
    source.audited(step(ReplicationStep::Compare));
    let (number, read) = (source.index, source.queue(false));
    source.audited(connected(peer(1)));
    source.settle_all(&read, None);
    source.audited(step(ReplicationStep::Compared(ComparedRange {
        number,
        ended: true,
        ..Default::default()
    })));
    let status = source.replication();
    assert_eq!((status.queued, status.complete_up_to, status.compared), (1, None, None));
    assert!(status.comparison.unwrap().initial);
}

#[test]
fn a_change_wakes_an_idle_job_but_shortens_no_lease_or_pause() {
    let mut source = TestPartition::source();
    let confirmed = source.time;
    source.audited(step(ReplicationStep::Release { pause: 100, idle: SECOND, error: failure() }));
    assert_eq!(source.replication().complete_up_to, Some(confirmed - 1));
    let mut verified = source.clone();
    verified.audited(set_rule(ReplicationAction::Verify));
    assert_eq!(verified.replication().complete_up_to, Some(confirmed - 1));
    let mut early = source.clone();
    early.store(Rules::S3, 1);
    source.time += 100;
    assert!(!is_due(&source) && !is_due(&early));
    source.store(Rules::S3, 1);
    assert!(is_due(&source));
    let renew = step(ReplicationStep::Renew { lease: SECOND });
    assert_eq!(source.expect_error_kind(renew.clone()), ErrorKind::Conflict);
    source.audited(step(TAKE));

    let other = Command::RecordReplication(RecordReplication {
        container: container(),
        holder: JobId([2; 16]),
        step: TAKE,
    });
    assert_eq!(source.expect_error_kind(other.clone()), ErrorKind::Conflict);
    source.time += SECOND;
    source.audited(other);
    assert_eq!(source.expect_error_kind(renew), ErrorKind::Conflict);
}

#[test]
fn turns_that_fail_after_connecting_are_counted_until_one_makes_progress() {
    let mut source = TestPartition::source();
    let end_turn = |source: &mut TestPartition, error| {
        source.audited(connected(peer(0)));
        source.audited(step(ReplicationStep::Release { pause: 0, idle: 0, error }));
        source.audited(step(TAKE));
        source.replication().error.map_or(0, |error| error.attempts)
    };
    let errors = [failure(), failure(), None, failure()];
    assert_eq!(errors.map(|error| end_turn(&mut source, error)), [1, 2, 0, 1]);
    source.store(Rules::S3, 1);
    source.settle_all(&source.queue(false), None);
    assert_eq!(end_turn(&mut source, failure()), 1);
}

#[test]
fn only_a_change_of_the_rule_or_of_mirrored_settings_ends_the_lease() {
    for (command, ends) in [
        (start("c"), false),
        (set_rule(ReplicationAction::Verify), false),
        (start("d"), true),
        (set_versioning(Versioning::Paused).into(), true),
        (lock_container(None), true),
    ] {
        let mut source = TestPartition::source();
        source.audited(command);
        assert_eq!((source.replication().holder.is_none(), is_due(&source)), (ends, ends));
    }
}

#[test]
fn a_target_is_not_complete_before_it_has_the_mirrored_settings() {
    for command in [set_versioning(Versioning::Paused).into(), lock_container(None)] {
        let mut source = TestPartition::source();
        source.audited(command);
        let changed = source.replication().time;
        source.time += SECOND;
        source.audited(step(TAKE));
        let complete_up_to = source.replication().complete_up_to;
        assert!(complete_up_to.is_some_and(|time| time < changed), "{complete_up_to:?}");
        source.audited(connected(peer(0)));
        assert!(source.replication().complete_up_to > Some(changed));
    }
}

#[test]
fn a_restored_or_diverged_source_waits_for_discard() {
    for cause in [restore(), step(ReplicationStep::Pause(PauseReason::Diverged))] {
        let mut source = TestPartition::source();
        source.audited(cause);
        source.audited(start("c"));
        source.time += SECOND;
        assert!(source.replication().paused.unwrap().needs_discard() && !is_due(&source));
        assert_eq!(source.replication().complete_up_to, None);
        let query = DetailsQuery { job: Some(HOLDER), ..Default::default() };
        assert!(read::version_details(&source.memory, &container(), &query).is_err());
        let query = ChangesQuery { holder: Some(HOLDER), ..Default::default() };
        assert!(read::changes(&source.memory, &container(), &query).is_err());
        for command in
            [step(TAKE), connected(peer(0)), set_rule(ReplicationAction::Resume { discard: false })]
        {
            assert_eq!(source.expect_error_kind(command), ErrorKind::Conflict);
        }
        source.audited(set_rule(ReplicationAction::Resume { discard: true }));
        source.start_job();
        assert!(source.replication().discard && source.replication().complete_up_to.is_none());
        source.end_comparison(&[]);
        assert!(!source.replication().discard);
    }
}

#[test]
fn a_long_queue_is_removed_in_steps_while_the_job_is_paused() {
    let mut long = TestPartition::source();
    for number in 0..=MAX_REMOVED / 100 {
        let differing = (0..100).map(|name| format!("{number}/{name}").parse().unwrap()).collect();
        long.run(step(ReplicationStep::Compared(ComparedRange {
            differing,
            ..Default::default()
        })))
        .unwrap();
    }
    let deletion = Command::DeleteContainer { container: container() };
    for (command, rules) in
        [(set_rule(ReplicationAction::Stop), 0), (accept(true), 0), (deletion, 0), (start("d"), 1)]
    {
        let mut source = long.clone();
        source.audited(command.clone());
        assert_eq!(source.replication().paused, Some(PauseReason::Stopping));
        source.expect_error(set_rule(ReplicationAction::Resume { discard: true }));
        source.audited(command);
        assert_eq!(source.count_records(&[RecordKind::Replication, RecordKind::Change]), rules);
    }
}

#[test]
fn packing_and_rejected_writes_queue_nothing() {
    let mut source = TestPartition::source();
    source.audited(source.build_small_store("o", 5));
    source.settle_all(&source.queue(false), None);
    source.audited(source.build_pack(1));
    source.expect_error(delete(&container(), "p", None));
    assert_eq!(source.queue(false), []);
}

#[test]
fn the_audit_notices_each_missing_record() {
    let (mut source, (mut replica, session)) = (TestPartition::source(), TestPartition::replica());
    source.store(Rules::S3, 1);
    replica.audited(sync(session, &[], Some(synced(1))));
    for partition in [source, replica] {
        let audited = RecordKind::Replication as u8..=RecordKind::VersionAlias as u8;
        for key in partition.memory.0.keys().filter(|key| audited.contains(&key[0])) {
            let mut damaged = partition.memory.clone();
            damaged.0.remove(key);
            assert!(!read::audit_replication(&damaged).unwrap().is_empty(), "{key:?}");
        }
    }
}

#[test]
fn the_complete_time_and_the_lag_follow_a_corrected_clock() {
    let mut source = TestPartition::source();
    let now = source.time + 20 * SECOND;
    source.set_clock(now + TEN_YEARS);
    source.store(Rules::S3, 1);
    source.set_clock(now);
    source.put(&container(), "p", 1);
    assert_eq!(source.replication().complete_up_to, None, "the oldest change has a wrong date");
    source.settle_all(&source.queue(false), None);

    source.store(Rules::S3, 2);
    // Log time stands still while the node is off.
    source.set_clock(now + 600 * SECOND);
    source.put(&container(), "p", 2);
    let status = source.replication();
    assert!((now - SECOND..now).contains(&status.complete_up_to.unwrap()), "{status:?}");
    assert!(status.lag().abs_diff(600 * SECOND) < SECOND, "{status:?}");
}
