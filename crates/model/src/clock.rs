//! Judges dates that a wrong clock may have given. All times are in microseconds since 1970.

mod steps;

pub use steps::{ClockStep, ClockSteps};

/// The largest difference between two clocks that are both right, in microseconds.
pub const MAX_SKEW: u64 = 5_000_000;

/// How long a clock is in doubt after a step, in microseconds. A time service corrects a wrong clock sooner.
pub const DOUBT_PERIOD: u64 = 15 * 60 * 1_000_000;

/// The largest step of a clock that is trusted, in microseconds. A hardware clock in local time is off by more.
pub const MAX_TRUSTED_STEP: u64 = 15 * 60 * 1_000_000;

/// A large step of a clock into the future. A downtime looks the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct ClockJump {
    /// The time before the step.
    pub from: u64,
    /// The time after it.
    pub to: u64,
}

impl ClockJump {
    /// Whether the clock may still be wrong: it has not come back, and the jump is recent.
    pub fn is_doubted(self, clock: u64) -> bool {
        !is_future(self.to, clock) && clock < self.to.saturating_add(DOUBT_PERIOD)
    }
}

/// What a metadata node knows of the cluster's clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClockState {
    /// The cluster's time.
    pub time: u64,
    /// By how much log time is ahead of it, as it is after the clock went back.
    pub log_time_ahead: u64,
    /// The unconfirmed steps.
    pub steps: ClockSteps,
}

/// Whether `time` is later than `now` by more than skew explains.
pub fn is_future(time: u64, now: u64) -> bool {
    time > now.saturating_add(MAX_SKEW)
}

/// The start of a period that ends in a deletion, for something with this `date` that was created at `log_time`.
///
/// The two differ if the clock was ahead earlier, or behind at that moment. Once the clock has reached the log time,
/// either may be the right one, so the later one counts.
pub fn period_start(date: u64, log_time: u64, now: u64) -> u64 {
    if is_future(log_time, date) && !is_future(log_time, now) { log_time } else { date }
}
