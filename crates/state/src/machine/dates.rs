//! The clocks of a command.
//!
//! An entry has two times. The *clock* is the leader's time of day, and can step either way. *Log time* never goes
//! back, so it stays ahead after the clock was set back. Either step may be a mistake that must not end a retention
//! early: after a setback the clock is *in doubt* for a while, and a large jump forward counts only once it is
//! confirmed.
//!
//! | Call | Type | Can go back | Is | Decides |
//! |---|---|---|---|---|
//! | `log_time` | [`LogTime`] | no | the latest time of any entry | order, leases, grace periods |
//! | `date` | [`Date`] | yes | the clock, or log time while the two agree | the times that users see |
//! | `latest_date` | [`Date`] | yes | the date if a doubted setback was a mistake | a container's last change; the start of a default retention |
//! | `clock` | [`Date`] | yes | the clock | whether an object is hidden as expired; the end of a pause |
//! | `lock_clock` | [`LockClock`] | yes | the clock, with and without its unconfirmed jumps | the end of a retention; the removal of an expired version |
//!
//! Below feature level 13 every date is log time. Below level 2 the clock is, too.

use super::ApplyContext;
use crate::{
    Date, LockClock, LogTime,
    kv::{
        clock::{self, DOUBT_PERIOD, Setback},
        containers::container::ContainerRecord,
        objects::version::VersionRecord,
    },
    reason::Reason,
};
use model::clock::ClockJump;
use std::time::Duration;

const DAY: Duration = Duration::from_hours(24);

/// The most by which a retention may get too long because the clock is in doubt.
const MAX_EXCESS_RETENTION: Duration = DAY;

impl ApplyContext<'_> {
    pub(crate) fn log_time(&self) -> LogTime {
        self.partition.log_time
    }

    /// The leader's time of day, which is never later than log time. Entries below feature level 2 do not carry it.
    pub(super) fn clock(&self) -> Date {
        if self.features().has_leader_clock() {
            self.leader_clock
        } else {
            self.log_time().assumed_date()
        }
    }

    /// The date of this entry.
    pub(crate) fn date(&self) -> Date {
        if self.features().has_dates() {
            clock::date(self.log_time(), self.leader_clock)
        } else {
            self.log_time().assumed_date()
        }
    }

    /// The date that this entry would have if a recent setback of the clock was a mistake. It dates a container's last
    /// change, which must not be too early: a rewind begins at that date, and skips the objects written after it.
    pub(crate) fn latest_date(&self, container: &ContainerRecord) -> Date {
        let setback = self.doubted_setback(container).map_or(Duration::ZERO, Setback::size);
        (self.date() + setback).min(self.log_time().assumed_date())
    }

    /// When a default retention begins: at the latest possible date, so that it never ends early. After a large setback
    /// that could lock the version for far too long, so the write is rejected until the doubt ends.
    pub(crate) fn retention_start(&self, container: &ContainerRecord) -> Result<Date, Reason> {
        if let Some(setback) = self.doubted_setback(container)
            && setback.size() > MAX_EXCESS_RETENTION
        {
            let wait = (setback.date + DOUBT_PERIOD).since(self.date());
            return Err(Reason::ClockSetBack {
                days: setback.size().as_secs() / DAY.as_secs(),
                seconds: wait.as_secs() + u64::from(wait.subsec_micros() > 0),
            });
        }
        Ok(self.latest_date(container))
    }

    /// The time at which a version's retention and its expiry are judged.
    pub(crate) fn lock_clock(&self, record: &VersionRecord) -> LockClock {
        // Most versions have neither a retention nor an expiry time, and need not pay for reading the clock's steps.
        let has_end = record.lock.retention.is_some() || record.delete_at.is_some();
        if !has_end {
            return LockClock::without_jumps(self.clock());
        }
        let steps = self.clock_steps.get_or_init(|| self.partition.clock.all_steps(&self.txn));
        let skipped = match steps {
            Ok(steps) => clock::delay(steps, record.created, self.features()),
            // The error stays in `clock_steps`, and fails the whole entry after the command.
            Err(_) => Duration::MAX,
        };
        LockClock::new(self.clock(), skipped)
    }

    /// Whether a legal hold or a retention protects a version.
    pub(crate) fn is_locked(&self, record: &VersionRecord) -> bool {
        record.is_locked(self.lock_clock(record))
    }

    /// When an operator's pause of `seconds` ends; `None` for 0.
    pub(super) fn end_of_pause(&self, seconds: u64) -> Option<Date> {
        (seconds > 0).then(|| self.clock() + Duration::from_secs(seconds))
    }

    /// The log time at which a job's pause ends. While log time is ahead of the clock it runs at half speed, so half as
    /// much of it makes a pause of the same length.
    pub(crate) fn after_pause(&self, micros: u64) -> LogTime {
        let is_ahead = self.date() < self.log_time().assumed_date();
        self.log_time() + Duration::from_micros(if is_ahead { micros / 2 } else { micros })
    }

    /// Takes note of this entry's clock. `previous` is the log time before the entry.
    pub(super) fn observe_clock(&mut self, previous: LogTime, jump: Option<ClockJump>) {
        if self.features().has_dates() {
            let date = self.date();
            let features = self.features();
            self.partition.clock.observe(previous, self.partition.log_time, date, features);
            self.partition.clock.observe_jump(jump, date, features);
        }
    }

    /// Counts this entry's clock as right, however far log time is ahead.
    pub(super) fn accept_clock(&mut self) {
        let date = self.date();
        self.partition.clock.since = Some(date);
        self.partition.clock.record(self.partition.log_time, date);
    }

    /// Counts the time that the clock has skipped as passed.
    pub(super) fn confirm_clock(&mut self) {
        let features = self.features();
        self.partition.clock.confirm(&mut self.txn, features);
    }

    /// The recent setback after which the clock may be behind. It does not concern a container that was created since,
    /// because all dates of that container come from the present clock.
    fn doubted_setback(&self, container: &ContainerRecord) -> Option<Setback> {
        let setback = self.partition.clock.doubt?;
        let was_created_since = (setback.date..=self.date()).contains(&container.created);
        if was_created_since { None } else { Some(setback) }
    }
}
