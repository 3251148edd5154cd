//! Finds histories in which a date from a wrong clock hides the version of a time.

use model::{ObjectEntry, clock::is_future};

/// Examines the dates of an object's revisions, from the newest to the oldest.
pub(super) struct DateCheck {
    /// The time of the rewind.
    time: u64,
    now: u64,
    /// The earliest date of the revisions that are dated after the time.
    earliest_after: u64,
    /// The date of the newest revision that is dated up to the time.
    chosen: Option<u64>,
    is_unclear: bool,
}

impl DateCheck {
    pub(super) fn new(time: u64, now: u64) -> Self {
        Self { time, now, earliest_after: u64::MAX, chosen: None, is_unclear: false }
    }

    pub(super) fn add(&mut self, entry: &ObjectEntry) {
        let date = entry.created;
        match self.chosen {
            // A revision that is dated too late may be from before the time, unless an older one is from after it.
            None if date > self.time => {
                self.is_unclear = self.is_future(date) || is_future(date, self.earliest_after);
                self.earliest_after = self.earliest_after.min(date);
            }
            None => self.chosen = Some(date),
            // An older revision is dated after the time. If that date is possible, the chosen one may be too early.
            Some(chosen) => {
                let contradicts = date > self.time && is_future(date, chosen);
                self.is_unclear |= contradicts && !self.is_future(date);
            }
        }
    }

    /// Whether a date has not come yet, and so is wrong.
    pub(super) fn is_future(&self, date: u64) -> bool {
        is_future(date, self.now)
    }

    /// Whether the dates do not show which revision was the newest at the time.
    pub(super) fn is_unclear(&self) -> bool {
        self.is_unclear
    }
}
