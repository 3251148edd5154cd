//! Judges dates that a wrong clock may have given. All times are in microseconds since 1970.

/// The largest difference between two clocks that are both right, in microseconds.
pub const MAX_SKEW: u64 = 5_000_000;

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
