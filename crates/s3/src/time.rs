//! Formatting and parsing of times for S3. They are whole seconds since 1970, so that a listing and a header never
//! disagree.

use jiff::{Timestamp, fmt::temporal::Pieces};
use std::{
    fmt::Display,
    time::{Duration, UNIX_EPOCH},
};

/// Truncates microseconds to seconds.
pub fn seconds(micros: u64) -> u64 {
    micros / 1_000_000
}

fn timestamp(seconds: u64) -> Timestamp {
    let exact =
        i64::try_from(seconds).ok().and_then(|seconds| Timestamp::from_second(seconds).ok());
    exact.unwrap_or(Timestamp::MAX)
}

/// As in XML: `2026-11-21T17:43:37.000Z`.
pub fn iso(seconds: u64) -> String {
    format!("{:.3}", timestamp(seconds))
}

/// As in `Last-Modified`: `Sat, 21 Nov 2026 17:43:37 GMT`.
pub fn http(seconds: u64) -> impl Display {
    let since = Duration::from_secs(timestamp(seconds).as_second().unsigned_abs());
    httpdate::HttpDate::from(UNIX_EPOCH + since)
}

/// Parses an ISO 8601 time with its offset. Fractions are truncated; times before 1970 yield 0, and those in the last
/// 26 hours of 9999 yield the latest representable time.
pub fn parse_iso(text: &str) -> Option<u64> {
    Some(parse(text)?.as_second().try_into().unwrap_or(0))
}

/// Like [`parse_iso`], but rounds fractions up, so that a retention never ends early.
pub fn parse_iso_up(text: &str) -> Option<u64> {
    let time = parse(text)?;
    let seconds = time.as_second() + i64::from(time.subsec_nanosecond() > 0);
    Some(seconds.min(Timestamp::MAX.as_second()).try_into().unwrap_or(0))
}

fn parse(text: &str) -> Option<Timestamp> {
    let latest = || {
        let pieces = Pieces::parse(text.trim()).ok()?;
        (pieces.date().year() == 9999 && pieces.offset().is_some()).then_some(Timestamp::MAX)
    };
    text.trim().parse().ok().or_else(latest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_written_and_read() {
        assert_eq!(iso(1_795_283_017), "2026-11-21T17:43:37.000Z");
        assert_eq!(http(1_795_283_017).to_string(), "Sat, 21 Nov 2026 17:43:37 GMT");
        assert_eq!(parse_iso("2026-11-21T18:43:37.9+01:00"), Some(1_795_283_017));
        assert_eq!(parse_iso("20261121"), None);
        assert!(http(u64::MAX).to_string().contains("9999"));
    }
}
