//! Dates: the times that users see, and that are compared with a time of day. Below feature level 13 they are log time.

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
    clock::{ClockJump, ClockSteps, DOUBT_PERIOD},
    level,
};

/// The most by which a retention may get too long because the clock is in doubt, in microseconds.
const MAX_EXCESS_RETENTION: u64 = 24 * 3600 * 1_000_000;

impl ApplyContext<'_> {
    /// Whether dates follow the clock.
    pub(crate) fn has_dates(&self) -> bool {
        self.partition.feature_level >= level::DATES
    }

    /// The date of this entry, in microseconds since 1970. Unlike log time, it can go back.
    pub(crate) fn date(&self) -> u64 {
        if self.has_dates() { clock::date(self.now(), self.clock) } else { self.now() }
    }

    /// The latest date that this entry may truly have. A rewind skips what is later than a container's last change, so
    /// that change must not be dated too early.
    pub(crate) fn latest_date(&self, container: &ContainerRecord) -> u64 {
        let setback = self.doubt(container).map_or(0, |setback| setback.micros);
        self.date().saturating_add(setback).min(self.now())
    }

    /// When a default retention begins. It must not end early, and nobody may be able to shorten it, so it is refused
    /// while the date is too uncertain.
    pub(crate) fn retention_start(&self, container: &ContainerRecord) -> Result<u64, Reason> {
        match self.doubt(container) {
            Some(Setback { date, micros }) if micros > MAX_EXCESS_RETENTION => {
                let wait = date.saturating_add(DOUBT_PERIOD).saturating_sub(self.date());
                Err(Reason::ClockSetBack {
                    days: micros / MAX_EXCESS_RETENTION,
                    seconds: wait.div_ceil(1_000_000),
                })
            }
            _ => Ok(self.latest_date(container)),
        }
    }

    /// The time at which a version's lock is judged. A retention that has ended only by an unconfirmed jump still binds.
    pub(crate) fn lock_clock(&self, record: &VersionRecord) -> u64 {
        let clock = self.expiry_clock();
        if record.retention(clock).is_some() { clock } else { self.undoubted_clock(record) }
    }

    /// The clock without the unconfirmed jumps since a version was created.
    pub(crate) fn undoubted_clock(&self, record: &VersionRecord) -> u64 {
        self.expiry_clock().saturating_sub(self.partition.clock.steps.delay(record.created))
    }

    /// Whether a legal hold or a retention protects a version.
    pub(crate) fn is_locked(&self, record: &VersionRecord) -> bool {
        record.is_locked(self.lock_clock(record))
    }

    /// The log time at which a pause ends. Log time runs at half speed while it is ahead.
    pub(crate) fn after_pause(&self, micros: u64) -> u64 {
        let is_ahead = self.date() < self.now();
        self.now().saturating_add(if is_ahead { micros / 2 } else { micros })
    }

    /// Takes note of this entry's clock. `previous` is the log time before the entry.
    pub(super) fn observe_clock(&mut self, previous: u64, jump: Option<ClockJump>) {
        if self.has_dates() {
            let date = self.date();
            self.partition.clock.observe(previous, self.partition.log_time, date);
            self.partition.clock.observe_jump(jump, date);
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
        self.partition.clock.jump = None;
        self.partition.clock.steps = ClockSteps::default();
    }

    /// The setback after which the clock may be behind. A container that was created since knows no other clock.
    fn doubt(&self, container: &ContainerRecord) -> Option<Setback> {
        let predates =
            |setback: &Setback| !(setback.date..=self.date()).contains(&container.created);
        self.partition.clock.doubt.filter(predates)
    }
}
