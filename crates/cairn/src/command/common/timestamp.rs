//! Parses timestamps on the command line. Times are seconds since 1970, unless stated otherwise.

use crate::{
    failure::usage,
    output::{Output, time},
};
use jiff::{Timestamp, ToSpan, civil::DateTime, tz::TimeZone};
use model::units;

/// Parses a time after `now`. If the text has no unit or zone, prints a note with the assumed one.
pub fn parse_future(argument: &str, now: u64, output: Output) -> anyhow::Result<u64> {
    let (seconds, assumed) = parse_time(argument.trim(), now).ok_or_else(|| {
        usage!(
            "{argument:?} is not a time: write 2027-01-31, 2027-01-31T12:00:00Z, +30d, or seconds \
             since 1970"
        )
    })?;
    let meaning = assumed.map(|unit| {
        format!("{argument} counts as {unit}: {}", time::rfc3339_from_seconds(seconds))
    });
    if seconds <= now {
        let meaning = meaning.map(|meaning| format!(" ({meaning})")).unwrap_or_default();
        return Err(usage!("{argument} is in the past{meaning}"));
    }
    if let Some(meaning) = meaning {
        output.note(&format!("note: {meaning}"));
    }
    Ok(seconds)
}

/// Parses a time up to `now`. Both are in microseconds since 1970. Prints a note with an assumed unit or zone.
pub fn parse_past(argument: &str, now: u64, output: Output) -> anyhow::Result<u64> {
    /// The most by which the cluster's clock is ahead without a client noticing.
    const CLOCK_SKEW: u64 = 5_000_000;
    let (micros, assumed) = parse_micros(argument.trim(), now).ok_or_else(|| {
        usage!("{argument:?} is not a time: write 2026-12-26T14:00:00Z, 2026-12-26, or \"2h ago\"")
    })?;
    if let Some(unit) = assumed {
        output.note(&format!("note: {argument} counts as {unit}: {}", time::rfc3339(micros)));
    }
    if micros > now + CLOCK_SKEW {
        return Err(usage!("{argument} is in the future: the time is {}", time::rfc3339(now)));
    }
    Ok(micros)
}

fn parse_micros(text: &str, now: u64) -> Option<(u64, Option<&'static str>)> {
    // Other lengths are rejected, so that 20261226 is a date and not a time in 1970.
    match (text.parse::<u64>(), text.len()) {
        (Ok(seconds), 10) => return Some((seconds * 1_000_000, Some("seconds since 1970"))),
        (Ok(micros), 16) => return Some((micros, Some("microseconds since 1970"))),
        _ => {}
    }
    if let Some((at, assumed)) = parse_date(text) {
        return Some((at.as_microsecond().try_into().ok()?, assumed));
    }
    let span = text.trim_start_matches('-').trim_end_matches("ago").trim_end();
    let age = units::duration(span).ok().filter(|_| span.ends_with(char::is_alphabetic))?;
    Some((now.checked_sub(age.as_micros().try_into().ok()?)?, None))
}

/// Parses a date with an optional time of day. Also returns the zone, if it was assumed.
fn parse_date(text: &str) -> Option<(Timestamp, Option<&'static str>)> {
    if let Ok(at) = text.parse() {
        return Some((at, None));
    }
    let civil = text.trim_end_matches("UTC").trim_end().parse::<DateTime>().ok();
    // The `DateTime` parser would silently ignore a zone in brackets.
    let zoned =
        civil.filter(|_| !text.contains(['[', '+']))?.to_zoned_datetime(TimeZone::UTC).ok()?;
    Some((zoned.timestamp(), (!text.ends_with("UTC")).then_some("UTC")))
}

/// Parses a time. Also returns the unit or zone that was assumed because the text has none.
fn parse_time(text: &str, now: u64) -> Option<(u64, Option<&'static str>)> {
    // A fraction is rounded up, so that a retention does not end early.
    let seconds = |at: Timestamp| {
        u64::try_from(at.as_second() + i64::from(at.subsec_nanosecond() > 0)).unwrap_or(0)
    };
    if text.bytes().all(|b| b.is_ascii_digit()) {
        return Some((text.parse().ok()?, Some("seconds since 1970")));
    }
    if let Some((at, assumed)) = parse_date(text) {
        return Some((seconds(at), assumed));
    }
    // A relative time needs a plus sign or a unit, so that the date 31.01 is not read as a number of seconds.
    let has_unit = text.ends_with(char::is_alphabetic);
    let span =
        text.strip_prefix('+').or_else(|| has_unit.then(|| text.trim_start_matches("in ")))?;
    let (length, year) = (units::duration(span).ok()?.as_secs(), units::YEAR.as_secs());
    if length % year == 0 && !span.contains(['d', 'D']) && span.contains(['y', 'Y']) {
        // Add calendar years: a retention of seven years must not end early because of leap days.
        let from =
            Timestamp::from_second(now.try_into().ok()?).ok()?.to_zoned_datetime(TimeZone::UTC);
        let years = i16::try_from(length / year).ok().filter(|years| *years < 10_000)?;
        return Some((seconds(from.checked_add(years.years()).ok()?.timestamp()), None));
    }
    Some((now.checked_add(length)?, (!has_unit).then_some("seconds from now")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 2023-11-14T22:13:20Z
    const NOW: u64 = 1_700_000_000;

    #[test]
    fn absolute_and_relative_times_report_their_assumptions() {
        let table = [
            ("4102444800", "2100-01-01T00:00:00Z", Some("seconds since 1970")),
            ("2100-01-01T02:00:00+02:00", "2100-01-01T00:00:00Z", None),
            ("2027-01-31T12:00:05.900Z", "2027-01-31T12:00:06Z", None),
            ("2027-01-31", "2027-01-31T00:00:00Z", Some("UTC")),
            ("2027-01-31 12:30", "2027-01-31T12:30:00Z", Some("UTC")),
            ("2027-01-31 12:30 UTC", "2027-01-31T12:30:00Z", None),
            ("+30", "2023-11-14T22:13:50Z", Some("seconds from now")),
            ("+2 days", "2023-11-16T22:13:20Z", None),
            ("in 1w", "2023-11-21T22:13:20Z", None),
            ("+1y", "2024-11-14T22:13:20Z", None),
            ("365 days", "2024-11-13T22:13:20Z", None),
        ];
        for (text, expected, assumed) in table {
            let read = parse_time(text, NOW)
                .map(|(seconds, assumed)| (time::rfc3339_from_seconds(seconds), assumed));
            assert_eq!(read, Some((expected.to_owned(), assumed)), "{text}");
        }
    }

    #[test]
    fn past_times_keep_their_microseconds() {
        let age = |text| {
            let now = NOW * 1_000_000;
            parse_past(text, now, Output { json: true }).map(|micros| now - micros).ok()
        };
        for text in ["2023-11-14T23:13:19.999999+01:00", "1699999999999999"] {
            assert_eq!(age(text), Some(1), "{text}");
        }
        for text in ["2h ago", "-2h", "2 hours", "2023-11-14 20:13:20", "1699992800"] {
            assert_eq!(age(text), Some(7_200_000_000), "{text}");
        }
        for text in ["", "5", "31.01", "14:00", "2023-11-15", "1969-12-31", "99y ago"] {
            assert_eq!(age(text), None, "{text}");
        }
    }

    #[test]
    fn ambiguous_and_past_times_are_rejected() {
        let error = |text| parse_future(text, NOW, Output { json: true }).unwrap_err().to_string();
        for bad in ["", "+", "-5", "tomorrow", "01/02/2027", "31.01", "+1M", "99999999999999999999"]
        {
            assert!(error(bad).contains("is not a time:"), "{bad}");
        }
        for past in ["0", "+0", "20270131", "1969-12-31T00:00:00Z", "2001-01-01"] {
            assert!(error(past).contains("is in the past"), "{past}");
        }
    }
}
