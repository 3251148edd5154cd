//! Points in time. Each clock and unit has a type of its own, so that using the wrong one does not compile.
//! `machine/dates.rs` says which clock decides what.
//!
//! All are stored as a plain `u64`. Their arithmetic is with [`Duration`], and saturates, because an overflow would halt
//! every replica. The fields of `model` are released and stay `u64`, so values are converted at the edge of this crate.

use model::{Lock, clock};
use serde::{Deserialize, Serialize};
use std::{ops, time::Duration};

const MICROS_PER_SECOND: u64 = 1_000_000;

/// Defines a point in time that counts microseconds since 1970.
macro_rules! time_in_micros {
    ($(#[$documentation:meta])* $name:ident) => {
        $(#[$documentation])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(u64);

        impl $name {
            /// The beginning of 1970.
            pub const MIN: Self = Self(0);
            pub const MAX: Self = Self(u64::MAX);

            pub const fn from_micros(micros: u64) -> Self {
                Self(micros)
            }

            pub const fn as_micros(self) -> u64 {
                self.0
            }

            /// Rounds down.
            pub const fn as_millis(self) -> u64 {
                self.0 / 1000
            }

            /// The time that has passed since `earlier`; zero if that is later.
            pub const fn since(self, earlier: Self) -> Duration {
                Duration::from_micros(self.0.saturating_sub(earlier.0))
            }
        }

        impl ops::Add<Duration> for $name {
            type Output = Self;

            fn add(self, duration: Duration) -> Self {
                Self(self.0.saturating_add(micros(duration)))
            }
        }

        impl ops::Sub<Duration> for $name {
            type Output = Self;

            fn sub(self, duration: Duration) -> Self {
                Self(self.0.saturating_sub(micros(duration)))
            }
        }
    };
}

time_in_micros! {
    /// The clock of a partition, which never goes back. It orders commands, and ends leases and grace periods. It is not
    /// the time of day: after a clock has run fast, log time stays ahead.
    LogTime
}

time_in_micros! {
    /// A time of day. It can go back.
    Date
}

/// A duration in microseconds, as commands and the fields of `model` hold it.
pub fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

impl LogTime {
    /// The smallest difference between two log times.
    pub const RESOLUTION: Duration = Duration::from_micros(1);

    /// The time of day, if log time is not ahead of the clock. That is only an assumption, which the caller must justify.
    pub const fn assumed_date(self) -> Date {
        Date(self.0)
    }
}

impl Date {
    /// Whether this date is later than `now` by more than the skew between two clocks explains.
    pub fn is_future(self, now: Self) -> bool {
        clock::is_future(self.0, now.0)
    }

    /// The second that contains this date.
    pub const fn second(self) -> UnixSeconds {
        UnixSeconds(self.0 / MICROS_PER_SECOND)
    }
}

/// A time of day in whole seconds since 1970, as users give it for an expiry or a retention.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct UnixSeconds(u64);

impl UnixSeconds {
    pub const fn from_secs(seconds: u64) -> Self {
        Self(seconds)
    }

    pub const fn as_secs(self) -> u64 {
        self.0
    }

    /// The beginning of the second.
    pub const fn date(self) -> Date {
        Date(self.0.saturating_mul(MICROS_PER_SECOND))
    }
}

/// The time at which the lock of one version is judged: the clock, with and without the unconfirmed jumps that it has
/// made since the version was created. A lock ends only when it has ended by both.
///
/// ```
/// # use state::{Date, LockClock};
/// let now = Date::from_micros(1_700_000_000_000_000);
/// assert!(!LockClock::without_jumps(now).binds(model::Lock::default()));
/// ```
///
/// Log time can be years ahead, and would end the lock early. So this does not compile:
///
/// ```compile_fail,E0308
/// # use state::{LockClock, LogTime};
/// let now = LogTime::from_micros(1_700_000_000_000_000);
/// assert!(!LockClock::without_jumps(now).binds(model::Lock::default()));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LockClock {
    clock: Date,
    undoubted: Date,
}

impl LockClock {
    /// `skipped` is the time that the clock's unconfirmed jumps have skipped.
    pub fn new(clock: Date, skipped: Duration) -> Self {
        Self { clock, undoubted: clock - skipped }
    }

    /// For readers, which only report or predict what a command would decide.
    pub fn without_jumps(clock: Date) -> Self {
        Self { clock, undoubted: clock }
    }

    /// Whether a legal hold or a retention protects the version.
    pub fn binds(self, lock: Lock) -> bool {
        lock.binds(self.undoubted.0)
    }

    /// The time of day.
    pub(crate) fn clock(self) -> Date {
        self.clock
    }

    /// The time of day if the jumps were mistakes.
    pub(crate) fn undoubted(self) -> Date {
        self.undoubted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arithmetic_saturates() {
        let time = LogTime::from_micros(5);
        assert_eq!(time + Duration::MAX, LogTime::MAX);
        assert_eq!(time - Duration::from_secs(1), LogTime::MIN);
        assert_eq!(time.since(LogTime::MAX), Duration::ZERO);
        assert_eq!(UnixSeconds::from_secs(u64::MAX).date(), Date::MAX);
    }
}
