//! The length of the days that lifecycle rules count. Times are microseconds since 1970.

use std::time::Duration;

/// The length of a day, in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LifecycleDay(u64);

impl LifecycleDay {
    /// A day of the calendar, in UTC.
    pub const REAL: Self = Self(24 * 3600 * 1_000_000);

    /// A day of another length, for testing rules.
    pub fn of(length: Duration) -> Self {
        Self(length.as_micros().try_into().unwrap_or(u64::MAX).max(1))
    }

    /// The first midnight after `days` days have passed since `start`.
    pub fn midnight_after(self, start: u64, days: u32) -> u64 {
        (start / self.0).saturating_add(u64::from(days) + 1).saturating_mul(self.0)
    }

    pub(super) fn is_midnight(self, time: u64) -> bool {
        time.is_multiple_of(self.0)
    }
}
