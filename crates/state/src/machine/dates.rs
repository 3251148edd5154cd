//! Dates: the times that users see, and that are compared with a time of day. Below feature level 13 they are log time.
//!
//! An entry has two times. The *clock* is the leader's time of day, and can step either way. *Log time* never goes
//! back, so it stays ahead after the clock was set back. Either step may be a mistake that must not end a retention
//! early: after a setback the clock is *in doubt* for a while, and a large jump forward counts only once it is
//! confirmed.

use super::ApplyContext;
use crate::{
    kv::{
        clock::{self, Setback},
        containers::container::ContainerRecord,
        objects::version::VersionRecord,
    },
    reason::Reason,
};
use model::{
    clock::{ClockJump, DOUBT_PERIOD},
    level,
};

const MICROS_PER_DAY: u64 = 24 * 3600 * 1_000_000;

/// The most by which a retention may get too long because the clock is in doubt, in microseconds.
const MAX_EXCESS_RETENTION: u64 = MICROS_PER_DAY;

impl ApplyContext<'_> {
    /// Whether dates follow the clock.
    pub(crate) fn has_dates(&self) -> bool {
        self.partition.feature_level >= level::DATES
    }

    /// The date of this entry, in microseconds since 1970. Unlike log time, it can go back.
    pub(crate) fn date(&self) -> u64 {
        let log_time = self.partition.log_time;
        if self.has_dates() { clock::date(log_time, self.clock) } else { log_time }
    }

    /// The date of this entry if a recent setback of the clock was a mistake. It dates a container's last change, which
    /// must not be too early, because a rewind skips everything later.
    pub(crate) fn latest_date(&self, container: &ContainerRecord) -> u64 {
        let setback = self.doubted_setback(container).map_or(0, |setback| setback.micros);
        self.date().saturating_add(setback).min(self.partition.log_time)
    }

    /// When a default retention begins: at the latest possible date, so that it never ends early. After a large setback
    /// that could lock the version for far too long, so the write is rejected until the doubt ends.
    pub(crate) fn retention_start(&self, container: &ContainerRecord) -> Result<u64, Reason> {
        if let Some(setback) = self.doubted_setback(container)
            && setback.micros > MAX_EXCESS_RETENTION
        {
            let end_of_doubt = setback.date.saturating_add(DOUBT_PERIOD);
            let wait = end_of_doubt.saturating_sub(self.date());
            return Err(Reason::ClockSetBack {
                days: setback.micros / MICROS_PER_DAY,
                seconds: wait.div_ceil(1_000_000),
            });
        }
        Ok(self.latest_date(container))
    }

    /// The time at which a version's lock is judged. A retention that has ended only by an unconfirmed jump still
    /// binds.
    pub(crate) fn lock_clock(&self, record: &VersionRecord) -> u64 {
        let clock = self.expiry_clock();
        let is_retained = record.retention(clock).is_some();
        if is_retained { clock } else { self.undoubted_clock(record) }
    }

    /// The clock for the end of a version's retention and for its expiry: without the unconfirmed jumps since the version
    /// was created.
    pub(crate) fn undoubted_clock(&self, record: &VersionRecord) -> u64 {
        // Most versions have no end, and their commands must not pay for a long list of steps.
        let has_end = record.lock.retention.is_some() || record.delete_at.is_some();
        if !has_end {
            return self.expiry_clock();
        }
        let steps = self.clock_steps.get_or_init(|| self.partition.clock.all_steps(&self.txn));
        // The entry then fails as a whole.
        let Ok(steps) = steps else { return 0 };
        let skipped = clock::delay(steps, record.created, self.partition.feature_level);
        self.expiry_clock().saturating_sub(skipped)
    }

    /// Whether a legal hold or a retention protects a version.
    pub(crate) fn is_locked(&self, record: &VersionRecord) -> bool {
        record.is_locked(self.lock_clock(record))
    }

    /// The log time at which a pause ends. Log time runs at half speed while it is ahead.
    pub(crate) fn after_pause(&self, micros: u64) -> u64 {
        let log_time = self.partition.log_time;
        let is_ahead = self.date() < log_time;
        log_time.saturating_add(if is_ahead { micros / 2 } else { micros })
    }

    /// Takes note of this entry's clock. `previous` is the log time before the entry.
    pub(super) fn observe_clock(&mut self, previous: u64, jump: Option<ClockJump>) {
        if self.has_dates() {
            let date = self.date();
            let level = self.partition.feature_level;
            self.partition.clock.observe(previous, self.partition.log_time, date, level);
            self.partition.clock.observe_jump(jump, date, level);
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
        self.partition.clock.confirm(&mut self.txn, self.partition.feature_level);
    }

    /// The recent setback after which the clock may be behind. It does not concern a container that was created since,
    /// because all dates of that container come from the present clock.
    fn doubted_setback(&self, container: &ContainerRecord) -> Option<Setback> {
        let setback = self.partition.clock.doubt?;
        let was_created_since = (setback.date..=self.date()).contains(&container.created);
        if was_created_since { None } else { Some(setback) }
    }
}
