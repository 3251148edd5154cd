//! Parses sizes and durations as users type them: `1.5TiB`, `2 days`, `1h30m`.

use crate::Error;
use std::time::Duration;

const DAY_MILLIS: u64 = 24 * 3_600_000;

/// The length of `1y`.
pub const YEAR: Duration = Duration::from_millis(365 * DAY_MILLIS);

/// Further digits of a fraction are dropped. With more, the product with a unit could overflow.
const FRACTION_DIGITS: usize = 18;

/// Parses a size in bytes. A number without a unit is multiplied by `default_unit`.
///
/// # Errors
/// The text is not a size, or is a fractional number of bytes.
pub fn size(text: &str, default_unit: u64) -> Result<u64, Error> {
    let bytes = || {
        let (number, unit) = split(text.trim());
        let factor: u64 = match unit.to_ascii_lowercase().as_str() {
            "" => default_unit,
            "b" | "byte" | "bytes" => 1,
            "k" | "ki" | "kib" => 1 << 10,
            "m" | "mi" | "mib" => 1 << 20,
            "g" | "gi" | "gib" => 1 << 30,
            "t" | "ti" | "tib" => 1 << 40,
            "p" | "pi" | "pib" => 1 << 50,
            "kb" => 1_000,
            "mb" => 1_000_000,
            "gb" => 1_000_000_000,
            "tb" => 1_000_000_000_000,
            "pb" => 1_000_000_000_000_000,
            _ => return None,
        };
        scaled(number, factor)
    };
    bytes().ok_or_else(|| parse_error(text, "a size", "4096, 64KiB, 10MB or 1.5TiB"))
}

/// Parses a rate in bytes per second: a [`size`], optionally followed by `/s`.
pub fn rate(text: &str, default_unit: u64) -> Result<u64, Error> {
    size(text.trim().strip_suffix("/s").unwrap_or(text), default_unit)
}

/// Parses a duration: one or more numbers with units, or a plain number of seconds.
///
/// # Errors
/// The text is not a duration. Months are rejected, and so is `M`, which could mean months.
pub fn duration(text: &str) -> Result<Duration, Error> {
    let millis = || {
        let (mut rest, mut sum) = (text.trim(), 0_u64);
        if let (seconds, "") = split(rest) {
            return scaled(seconds, 1000);
        }
        while !rest.is_empty() {
            let (number, after_number) = split(rest);
            let end =
                after_number.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(after_number.len());
            sum = sum.checked_add(scaled(number, unit_millis(&after_number[..end])?)?)?;
            rest = after_number[end..].trim_start();
        }
        Some(sum)
    };
    let examples = "500ms, 30s, 15m, 1h30m, 2 days, 1w or 1y";
    millis().map(Duration::from_millis).ok_or_else(|| parse_error(text, "a duration", examples))
}

fn unit_millis(unit: &str) -> Option<u64> {
    Some(match unit.to_ascii_lowercase().as_str() {
        _ if unit == "M" => return None,
        "ms" | "msec" | "millisecond" | "milliseconds" => 1,
        "s" | "sec" | "secs" | "second" | "seconds" => 1000,
        "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
        "h" | "hr" | "hrs" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => DAY_MILLIS,
        "w" | "week" | "weeks" => 7 * DAY_MILLIS,
        "y" | "yr" | "yrs" | "year" | "years" => 365 * DAY_MILLIS,
        _ => return None,
    })
}

/// Splits a text into a leading decimal number and the rest.
fn split(text: &str) -> (&str, &str) {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    (&text[..end], text[end..].trim_start())
}

/// Multiplies a decimal number by a factor, and rounds. Rejects fractions of the smallest unit, and values that would
/// round to 0, which often means "no limit".
fn scaled(number: &str, factor: u64) -> Option<u64> {
    let Some((integer_part, fraction)) = number.split_once('.') else {
        return number.parse::<u64>().ok()?.checked_mul(factor);
    };
    let digits = &fraction[..fraction.len().min(FRACTION_DIGITS)];
    let (part, scale) = (digits.parse::<u128>().ok()?, 10_u128.pow(digits.len() as u32));
    let rounded = u64::try_from((part * u128::from(factor) + scale / 2) / scale).ok()?;
    let integer_part = if integer_part.is_empty() { 0 } else { scaled(integer_part, factor)? };
    integer_part.checked_add(rounded).filter(|sum| part == 0 || (factor > 1 && *sum > 0))
}

fn parse_error(text: &str, kind: &str, examples: &str) -> Error {
    let comma =
        if text.contains(',') { "; a comma is ambiguous, so write 1.5 or 1500" } else { "" };
    let text: String = text.chars().take(80).collect();
    Error::invalid(format!("{text:?} is not {kind}: write it like {examples}{comma}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_parse() {
        let table = [
            ("4096", 4096),
            ("64KiB", 65_536),
            ("10\u{a0}MB", 10_000_000),
            ("2g", 2 << 30),
            ("1.5TiB", 3 << 39),
            (".5 k", 512),
            ("0.1GB", 100_000_000),
            ("100 bytes", 100),
        ];
        for (text, bytes) in table {
            assert_eq!(size(text, 1).unwrap(), bytes, "{text}");
        }
        for bad in [
            "",
            "KiB",
            "-1",
            "1.5",
            "1.G",
            "1.2.3G",
            "0.0001k",
            "1X",
            "99999999999P",
            "\u{e9}",
            "1G/s",
        ] {
            assert!(size(bad, 1).is_err(), "{bad}");
        }
        assert!(size("1,5GB", 1).unwrap_err().to_string().contains("comma"));
        assert_eq!(size("1.5", 1 << 30).unwrap(), 3 << 29);
        assert_eq!(rate("200 MB/s", 1).unwrap(), 200_000_000);
    }

    #[test]
    fn durations_parse() {
        let table = [
            ("500ms", 500),
            ("2", 2000),
            ("1.5h", 5_400_000),
            ("1h30m", 5_400_000),
            ("1d 0h", DAY_MILLIS),
            ("2 Days", 2 * DAY_MILLIS),
            ("1w", 7 * DAY_MILLIS),
            ("1y", 365 * DAY_MILLIS),
        ];
        for (text, millis) in table {
            assert_eq!(duration(text).unwrap(), Duration::from_millis(millis), "{text}");
        }
        for bad in
            ["", "s", "1M", "1 month", "1h30", "1 000s", "-5s", "1,5h", "18446744073709551615d"]
        {
            assert!(duration(bad).is_err(), "{bad}");
        }
    }
}
