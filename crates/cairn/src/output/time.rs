//! Human-readable timestamps.

pub use diagnosis::words::format_duration;

use jiff::civil;
use std::time::Duration;

/// The calendar repeats every 400 years.
const SECONDS_PER_400_YEARS: u64 = 146_097 * 86_400;

/// Microseconds since 1970 as `2026-01-31T12:00:00Z` (RFC 3339, UTC, whole seconds).
pub fn rfc3339(micros: u64) -> String {
    // jiff's range stops at the year 9999, but a version or a stored time can be any number.
    let seconds = micros / 1_000_000;
    let (cycles, rest) = (seconds / SECONDS_PER_400_YEARS, seconds % SECONDS_PER_400_YEARS);
    let time = civil::datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(Duration::from_secs(rest));
    let year = u64::from(time.year().unsigned_abs()) + 400 * cycles;
    format!("{year}-{}", time.strftime("%m-%dT%H:%M:%SZ"))
}

/// Like `rfc3339`, with the microseconds: `2026-01-31T12:00:00.000250Z`.
pub fn rfc3339_micros(micros: u64) -> String {
    rfc3339(micros).replace('Z', &format!(".{:06}Z", micros % 1_000_000))
}

/// Like `rfc3339`, for seconds since 1970.
pub fn rfc3339_from_seconds(seconds: u64) -> String {
    rfc3339(seconds.saturating_mul(1_000_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_times() {
        let table = [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_400, "2000-02-29T00:00:00Z"),
            (1_709_251_199, "2024-02-29T23:59:59Z"),
            (4_107_542_400, "2100-03-01T00:00:00Z"),
            (253_402_300_800, "10000-01-01T00:00:00Z"),
        ];
        for (seconds, text) in table {
            assert_eq!(rfc3339(seconds * 1_000_000 + 999_999), text);
        }
        assert_eq!(rfc3339_micros(1_000_250), "1970-01-01T00:00:01.000250Z");
        // The largest version or timestamp does not overflow.
        assert!(rfc3339(u64::MAX).ends_with('Z'));
    }
}
