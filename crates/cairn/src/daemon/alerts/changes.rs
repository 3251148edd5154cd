//! Decides when the store's health has changed enough for an alert. Pure: time is an argument.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// How long a condition must last, or be over, before it is reported. Restarts and elections take less.
pub const HOLD: Duration = Duration::from_secs(20);

/// The limit to which the hold grows for a condition that keeps returning.
pub const MAX_HOLD: Duration = Duration::from_mins(10);

/// After this absence, a condition's returns are forgotten.
const FORGET_AFTER: Duration = Duration::from_hours(1);

/// What a report says, without its texts, which contain ages and counts.
#[derive(Debug, Clone, Default)]
pub struct Conditions {
    pub all: BTreeSet<String>,
    /// Those that are worth an alert when they begin. The end of any condition is worth one.
    pub alarming: BTreeSet<String>,
    /// Whether everything was checked, so that an absent condition is over.
    pub is_complete: bool,
}

/// The recent past of the conditions, as one node has seen it.
#[derive(Debug, Default)]
pub struct History(BTreeMap<String, Record>);

#[derive(Debug, Default)]
struct Record {
    is_present: bool,
    /// The time since `is_present` changed.
    steady: Duration,
    /// Rises while the condition is present and falls while not, so that one with short gaps is reported too.
    weight: Duration,
    /// Whether an alert has named the condition since it was last over.
    was_reported: bool,
    /// How often it has returned after it was reported and over.
    returns: u32,
}

impl History {
    /// Notes that `now` has held for `elapsed`. `reported` are the conditions of the last alert.
    pub fn observe(&mut self, now: &Conditions, reported: &BTreeSet<String>, elapsed: Duration) {
        for name in now.all.union(reported) {
            self.0.entry(name.clone()).or_default();
        }
        self.0.retain(|name, record| {
            record.observe(now.all.contains(name), elapsed);
            record.was_reported |= reported.contains(name);
            record.is_present || reported.contains(name) || record.steady < FORGET_AFTER
        });
    }

    /// Whether the last alert, which had the conditions `reported`, is outdated.
    pub fn is_due(&self, now: &Conditions, reported: &BTreeSet<String>) -> bool {
        let has_begun = |record: &Record| match record.was_reported {
            // An alert about something else fell into one of its gaps.
            true => record.steady >= record.hold(),
            false => record.weight >= HOLD,
        };
        let has_ended = |record: &Record| {
            record.steady >= if now.is_complete { record.hold() } else { MAX_HOLD }
        };
        // An alert in a gap of a fault that flaps would report a false recovery.
        let is_in_gap =
            |record: &Record| record.was_reported && !record.is_present && !has_ended(record);
        let record = |name| self.0.get(name);
        now.alarming.difference(reported).filter_map(record).any(has_begun)
            || (reported.difference(&now.all).filter_map(record).any(has_ended)
                && !self.0.values().any(is_in_gap))
    }
}

impl Record {
    /// Doubles with each return, until it is longer than the gaps. So a fault that flaps stays reported.
    fn hold(&self) -> Duration {
        HOLD.saturating_mul(2_u32.saturating_pow(self.returns)).min(MAX_HOLD)
    }

    fn observe(&mut self, is_present: bool, elapsed: Duration) {
        if is_present != self.is_present {
            if is_present && self.was_reported && self.steady >= self.hold() {
                self.returns += 1;
                self.was_reported = false;
            }
            self.is_present = is_present;
            self.steady = Duration::ZERO;
        }
        self.steady += elapsed;
        self.weight = match is_present {
            true => (self.weight + elapsed).min(HOLD),
            false => self.weight.saturating_sub(elapsed),
        };
    }
}
