//! What a partition remembers of its leaders' clocks.
//!
//! Log time stays ahead after a clock was set back. Dates then follow the clock, and this record relates the two.

use super::{Record, RecordKey, RecordKind, get, put};
use crate::{Date, Fatal, LogTime, Reserved, micros, replay::Features, txn::Txn};
use kvstore::Read;
use model::clock::{self, ClockJump, ClockSteps};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A longer interval between two entries is remembered, because the clock may have jumped over it.
const MIN_GAP: Duration = Duration::from_mins(10);

/// By how much [`ClockHistory::date_at`] can differ from the dates that entries got while log time was ahead.
pub(crate) const TOLERANCE: Duration = Duration::from_millis(100);

pub(crate) const DOUBT_PERIOD: Duration = Duration::from_micros(clock::DOUBT_PERIOD);
const MAX_SKEW: Duration = Duration::from_micros(clock::MAX_SKEW);

const MAX_READINGS: usize = 16;

/// Every entry writes the [`ClockHistory`], so it holds only this many steps.
const MAX_RECENT_STEPS: usize = 8;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ClockHistory {
    /// The date at which the partition reached feature level 13.
    pub(crate) since: Option<Date>,
    /// The dates before and after the last long interval without entries.
    gap: (Date, Date),
    /// A recent jump that a leader has reported, after which the clock may be ahead.
    pub(crate) jump: Option<ClockJump>,
    /// A recent setback that did not return into the gap, so that the clock may be behind.
    pub(crate) doubt: Option<Setback>,
    /// The entries whose date did not follow from the previous reading, oldest first.
    readings: Vec<Reading>,
    /// The last large steps since the clock was confirmed. [`Self::all_steps`] adds the earlier ones.
    recent_steps: ClockSteps,
}

/// The unconfirmed steps before the recent ones (feature level 14). Below that level they are merged into the oldest
/// recent step.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct EarlierSteps {
    steps: ClockSteps,
    reserved: Option<Reserved>,
}

impl Record for EarlierSteps {}

impl EarlierSteps {
    fn key() -> RecordKey {
        RecordKey::new(RecordKind::EarlierSteps)
    }

    fn read(view: &dyn Read) -> Result<Self, Fatal> {
        Ok(get(view, Self::key().as_bytes())?.unwrap_or_default())
    }
}

/// A step of the clock into the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Setback {
    /// The date after the step.
    pub(crate) date: Date,
    micros: u64,
}

impl Setback {
    pub(crate) fn size(self) -> Duration {
        Duration::from_micros(self.micros)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Reading {
    log_time: LogTime,
    date: Date,
}

/// The date of an entry: the leader's clock. While that agrees with log time, log time serves instead, so that dates
/// rise with the log although proposals overtake each other and leaders change.
pub(crate) fn date(log_time: LogTime, clock: Date) -> Date {
    let assumed = log_time.assumed_date();
    if assumed.is_future(clock) { clock } else { assumed }
}

/// The time by which unconfirmed `steps` prolong a period that began at `date`.
pub(crate) fn delay(steps: &ClockSteps, date: Date, features: Features) -> Duration {
    let start = date.as_micros();
    Duration::from_micros(if features.has_separate_downtimes() {
        steps.delay(start)
    } else {
        steps.delay_if_shown(start).unwrap_or_else(|| steps.longest_delay())
    })
}

impl ClockHistory {
    /// Takes note of an entry with this `date` that moves log time from `previous` to `log_time`.
    pub(crate) fn observe(
        &mut self,
        previous: LogTime,
        log_time: LogTime,
        date: Date,
        features: Features,
    ) {
        let before = self.estimate(previous);
        if before.is_future(date) {
            self.record_step(before, date, features);
            let undoes_jump = (self.gap.0..self.gap.1).contains(&(date + MAX_SKEW));
            if undoes_jump {
                // The rest of the gap still explains the second step of a correction, but no later setback.
                self.gap.1 = date;
            } else {
                let earlier = self.doubt.map_or(Duration::ZERO, Setback::size);
                self.doubt = Some(Setback { date, micros: micros(earlier + before.since(date)) });
            }
        } else if date > before + MIN_GAP && self.doubt.is_none() {
            self.gap = (before, date);
        }
        let is_over = |setback: &mut Setback| date >= setback.date + DOUBT_PERIOD;
        self.doubt.take_if(|setback| date == log_time.assumed_date() || is_over(setback));
        self.record(log_time, date);
    }

    /// Takes note of the jump that an entry with this `date` reports. Of two jumps in a row, the first start counts.
    pub(crate) fn observe_jump(
        &mut self,
        reported: Option<ClockJump>,
        date: Date,
        features: Features,
    ) {
        if let Some(ClockJump { from, to }) = reported {
            self.record_step(Date::from_micros(from), Date::from_micros(to), features);
        }
        self.jump = match (self.jump, reported) {
            (Some(known), Some(new)) if known.is_doubted(new.from) => {
                Some(ClockJump { from: known.from, to: new.to })
            }
            (Some(known), _) if known.is_doubted(date.as_micros()) => Some(known),
            _ => reported,
        };
    }

    fn record_step(&mut self, before: Date, after: Date, features: Features) {
        self.recent_steps.record(before.as_micros(), after.as_micros());
        if !features.has_separate_downtimes() {
            self.recent_steps.merge_down_to(MAX_RECENT_STEPS);
        }
    }

    /// Whether the clock has made a large step since it was last confirmed.
    pub(crate) fn has_steps(&self) -> bool {
        !self.recent_steps.0.is_empty()
    }

    fn may_have_earlier_steps(&self) -> bool {
        self.recent_steps.0.len() >= MAX_RECENT_STEPS
    }

    /// The large steps since the clock was last confirmed.
    pub(crate) fn all_steps(&self, view: &dyn Read) -> Result<ClockSteps, Fatal> {
        if !self.may_have_earlier_steps() {
            return Ok(self.recent_steps.clone());
        }
        let mut steps = EarlierSteps::read(view)?.steps;
        steps.0.extend(&self.recent_steps.0);
        Ok(steps)
    }

    /// Moves the steps that are no longer recent into their own record.
    pub(crate) fn move_earlier_steps(&mut self, txn: &mut Txn) -> Result<(), Fatal> {
        let surplus = self.recent_steps.0.len().saturating_sub(MAX_RECENT_STEPS);
        if surplus == 0 {
            return Ok(());
        }
        let mut earlier = EarlierSteps::read(&*txn)?;
        earlier.steps.0.extend(self.recent_steps.0.drain(..surplus));
        earlier.steps.merge_down_to(ClockSteps::MAX - MAX_RECENT_STEPS);
        put(txn, EarlierSteps::key(), &earlier)
    }

    /// Forgets the jump and all steps.
    pub(crate) fn confirm(&mut self, txn: &mut Txn, features: Features) {
        if features.has_separate_downtimes() && self.may_have_earlier_steps() {
            txn.delete(EarlierSteps::key().into_bytes());
        }
        self.jump = None;
        self.recent_steps = ClockSteps::default();
    }

    /// Adds a reading, unless the date follows from the last one.
    pub(crate) fn record(&mut self, log_time: LogTime, date: Date) {
        let estimate = self.estimate(log_time);
        if (estimate - TOLERANCE..=estimate + TOLERANCE).contains(&date) {
            return;
        }
        // The first reading stays: without it, the log times that follow it would pass for dates.
        if self.readings.len() >= MAX_READINGS {
            self.readings.remove(1);
        }
        self.readings.push(Reading { log_time, date });
    }

    /// The date at a log time. `None` if the clock has gone back behind that date since, so that it may be wrong.
    pub(crate) fn date_at(&self, log_time: LogTime) -> Option<Date> {
        let date = self.estimate(log_time);
        let mut later = self.readings.iter().filter(|reading| reading.log_time > log_time);
        let is_disproved = later.any(|reading| date.is_future(reading.date));
        (!is_disproved).then_some(date)
    }

    /// Continues the last reading before a log time. While log time is ahead, the clock runs twice as fast.
    pub(crate) fn estimate(&self, log_time: LogTime) -> Date {
        let last = self.readings.iter().rfind(|reading| reading.log_time <= log_time);
        let latest = log_time.assumed_date();
        last.map_or(latest, |reading| {
            (reading.date + 2 * log_time.since(reading.log_time)).min(latest)
        })
    }
}
