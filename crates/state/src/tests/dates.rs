//! Dates and default retentions while log time is ahead of the clock.

use super::{harness::TestPartition, level, objects::*};
use crate::{Command, Date, LockObject, StoreObject, read};
use model::{
    DefaultRetention, ErrorKind, LockMode, ObjectEntry, Period, Retention, Rules, Version,
    Versioning, Which, clock::ClockJump,
};

const HOUR: u64 = 3600 * SECOND;
const ONE_DAY: u64 = 24 * HOUR;
pub(super) const TEN_YEARS: u64 = 3650 * ONE_DAY;

impl TestPartition {
    /// Sets the leader's clock for the next entries.
    pub(super) fn set_clock(&mut self, clock: u64) {
        self.time = self.time.max(clock);
        self.ahead = self.time - clock;
    }

    pub(super) fn store_dated(&mut self) -> ObjectEntry {
        let version: Version = self.store(Rules::S3, 1);
        read::show_object(&self.memory, &container(), &object(), Some(version)).unwrap().entry
    }
}

/// A partition at a feature level, whose container has a default retention of one day.
pub(super) fn with_retention(level: u32) -> TestPartition {
    let (mut partition, _) = TestPartition::with_container_at(level::FIRST, Versioning::Unlimited);
    partition.apply_ok(Command::RaiseFeatureLevel { level });
    let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
    partition.apply_ok(lock_container(Some(default)));
    partition
}

fn retention_start(entry: &ObjectEntry) -> u64 {
    entry.lock.retention.unwrap().until * SECOND - ONE_DAY
}

#[track_caller]
fn assert_near(time: u64, expected: u64) {
    assert!(time.abs_diff(expected) <= 2 * SECOND, "{time} is not {expected}");
}

#[test]
fn dates_follow_a_corrected_clock_from_level_13_on() {
    for error in [8 * HOUR, TEN_YEARS] {
        let mut partition = with_retention(level::DATES - 1);
        let now = partition.time + 20 * SECOND;
        partition.set_clock(now + error);
        partition.store_dated();
        partition.set_clock(now);
        let before = partition.store_dated();
        assert_near(before.created, now + error);

        partition.upgrade();
        let after = partition.store_dated();
        assert!(after.version > before.version);
        for time in [after.created, after.modified, retention_start(&after)] {
            assert_near(time, now);
        }
    }
}

#[test]
fn a_clock_that_undoes_its_jump_is_trusted_at_once() {
    let mut partition = with_retention(level::HIGHEST);
    let now = partition.time + 20 * SECOND;
    partition.set_clock(now + TEN_YEARS);
    partition.store_dated();
    partition.set_clock(now);
    assert_near(retention_start(&partition.store_dated()), now);
}

#[test]
fn a_clock_that_may_be_behind_shortens_no_retention() {
    let mut partition = with_retention(level::HIGHEST);
    let now = partition.time;
    partition.set_clock(now - 8 * HOUR);
    assert_near(retention_start(&partition.store_dated()), now);

    partition.set_clock(now - TEN_YEARS);
    let error = partition.expect_error(partition.build_store(Rules::S3, 1));
    assert_eq!(error.kind, ErrorKind::Conflict);
    assert!(error.message.contains("repeat the request in 900 s"), "{error}");

    let mut corrected = partition.clone();
    corrected.set_clock(now + SECOND);
    assert_near(retention_start(&corrected.store_dated()), now);

    let later = now - TEN_YEARS + HOUR / 2;
    partition.set_clock(later);
    assert_near(retention_start(&partition.store_dated()), later);
}

#[test]
fn an_undone_jump_explains_no_later_setback() {
    let mut partition = with_retention(level::HIGHEST);
    let now = partition.time + 20 * SECOND;
    partition.set_clock(now + TEN_YEARS);
    partition.store_dated();
    partition.set_clock(now);
    partition.store_dated();
    // A busy hour, without a gap.
    for minutes in 1..=60 {
        partition.set_clock(now + minutes * 60 * SECOND);
        partition.store_dated();
    }
    partition.set_clock(now + HOUR / 2);
    assert_near(retention_start(&partition.store_dated()), now + HOUR);
}

#[test]
fn a_second_setback_adds_to_the_first() {
    let mut partition = with_retention(level::HIGHEST);
    let wrong = partition.time - TEN_YEARS;
    for clock in [wrong, wrong + 180 * SECOND, wrong] {
        partition.set_clock(clock);
        let error = partition.expect_error(partition.build_store(Rules::S3, 1));
        assert_eq!(error.kind, ErrorKind::Conflict);
    }
}

fn remove_version(partition: &mut TestPartition, entry: &ObjectEntry) -> Result<(), model::Error> {
    partition.run(remove(Rules::S3, Which::Number(entry.version))).map(drop)
}

#[test]
fn a_retention_from_a_clock_that_stayed_behind_lasts_its_period() {
    let mut partition = with_retention(level::HIGHEST);
    let now = partition.time;
    partition.set_clock(now - TEN_YEARS);
    partition.apply_ok(lock_container(None));
    partition.set_clock(now - TEN_YEARS + HOUR);
    let default = DefaultRetention { mode: LockMode::Compliance, period: Period::Days(1) };
    partition.apply_ok(lock_container(Some(default)));
    let kept = partition.store_dated();
    let delete_at = Some((now - TEN_YEARS + 2 * HOUR) / SECOND);
    let expiring = StoreObject { delete_at, ..partition.build_store(Rules::S3, 1) };
    let expiring = partition.apply_store(expiring);

    let mut uncorrected = partition.clone();
    uncorrected.set_clock(now - TEN_YEARS + HOUR + ONE_DAY + 5 * SECOND);
    remove_version(&mut uncorrected, &kept).unwrap();

    partition.set_clock(now + HOUR);
    assert_eq!(remove_version(&mut partition, &kept).unwrap_err().kind, ErrorKind::Denied);
    let shorter = Retention { mode: LockMode::Compliance, until: (now + 2 * HOUR) / SECOND };
    let which = Which::Number(kept.version);
    partition.expect_error(LockObject { retention: Some(Some(shorter)), ..lock_object(which) });
    assert_near(retention_start(&partition.head_object(which).entry), now);
    partition.apply_ok(partition.build_expire());
    assert_near(retention_start(&partition.head_object(Which::Number(expiring)).entry), now);
    assert_eq!(partition.build_expire(), expire(Vec::new()));

    partition.set_clock(now + ONE_DAY + 5 * SECOND);
    remove_version(&mut partition, &kept).unwrap();
}

#[test]
fn a_retention_that_a_jump_has_passed_binds_until_the_clock_is_confirmed() {
    let mut partition = with_retention(level::HIGHEST);
    let entry = partition.store_dated();
    let jump = ClockJump { from: partition.time, to: partition.time + TEN_YEARS };
    let mut idle = partition.clone();
    idle.set_clock(jump.to);
    remove_version(&mut idle, &entry).unwrap();

    partition.set_clock(jump.to);
    partition.jump = Some(jump);
    let error = remove_version(&mut partition, &entry).unwrap_err();
    assert!(error.message.contains("the clock may be wrong"), "{error}");
    // The next leader has not seen the jump.
    partition.apply_ok(set_versioning(Versioning::Newest(1)));
    partition.store_dated();
    partition.apply_ok(purge(1, None));
    partition.head_object(Which::Number(entry.version));

    partition.set_clock(jump.to + 23 * HOUR);
    remove_version(&mut partition, &entry).unwrap_err();
    let mut unconfirmed = partition.clone();
    unconfirmed.set_clock(jump.to + 25 * HOUR);
    remove_version(&mut unconfirmed, &entry).unwrap();
    partition.apply_ok(crate::Command::ConfirmClock);
    remove_version(&mut partition, &entry).unwrap();
}

#[test]
fn a_jump_to_just_before_the_end_of_a_retention_ends_it_no_sooner() {
    let mut partition = with_retention(level::HIGHEST);
    let entry = partition.store_dated();
    let jump = ClockJump { from: partition.time, to: partition.time + ONE_DAY - 8 * SECOND };
    partition.set_clock(jump.to + 20 * SECOND);
    partition.jump = Some(jump);
    assert_eq!(remove_version(&mut partition, &entry).unwrap_err().kind, ErrorKind::Denied);
}

#[test]
fn an_expiry_that_a_jump_has_passed_waits_until_the_clock_is_confirmed() {
    let mut partition = with_retention(level::HIGHEST);
    let commit = partition.build_commit(&container(), object().as_str(), 10);
    let delete_at = Some(partition.time / SECOND + 2 * 24 * 3600);
    let version = partition.put_commit(crate::Commit { delete_at, ..commit });
    let jump = ClockJump { from: partition.time, to: partition.time + 3 * ONE_DAY };
    partition.set_clock(jump.to + HOUR);
    partition.jump = Some(jump);
    partition.apply_ok(expire(vec![(object(), version)]));
    assert_eq!(partition.build_expire(), expire(Vec::new()));
    let commit = partition.build_commit(&container(), object().as_str(), 10);
    let if_absent = crate::Commit { precondition: model::Precondition::Absent, ..commit };
    assert_eq!(partition.expect_error_kind(if_absent), ErrorKind::Precondition);
    let delayed =
        |partition: &TestPartition, clock| read::delayed_expiry(&partition.memory, clock).unwrap();
    assert_eq!(delayed(&partition, Date::from_micros(jump.to - ONE_DAY - HOUR)), None);
    assert_eq!(delayed(&partition, Date::from_micros(jump.to)), Some(container()));
    partition.apply_ok(crate::Command::ConfirmClock);
    assert_eq!(delayed(&partition, Date::from_micros(jump.to)), None);
    assert_eq!(partition.build_expire(), expire(vec![(object(), version)]));
}
