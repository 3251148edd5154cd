//! Human-readable sizes, times and counts.

pub use diagnosis::words::{
    format_bytes, format_count, format_duration, format_latency, format_number,
};
use jiff::Timestamp;

/// Formats microseconds since 1970, as in `12 Dec 2026, 14:03 UTC`.
pub fn timestamp(micros: u64) -> String {
    format_time(micros, "%-d %b %Y, %H:%M UTC")
}

/// Like [`timestamp`], with seconds.
pub fn precise_timestamp(micros: u64) -> String {
    format_time(micros, "%-d %b %Y, %H:%M:%S UTC")
}

/// Like [`timestamp`], without the date.
pub fn time_of_day(micros: u64) -> String {
    format_time(micros, "%H:%M UTC")
}

fn format_time(micros: u64, format: &str) -> String {
    let time = micros.try_into().ok().and_then(|micros| Timestamp::from_microsecond(micros).ok());
    time.unwrap_or(Timestamp::MAX).strftime(format).to_string()
}

/// Formats seconds since 1970 like [`timestamp`].
pub fn timestamp_seconds(seconds: u64) -> String {
    timestamp(seconds.saturating_mul(1_000_000))
}

/// The used share of a capacity, in per cent.
pub fn used_percent(capacity: u64, free: u64) -> u64 {
    (u128::from(capacity.saturating_sub(free)) * 100 / u128::from(capacity.max(1))) as u64
}

/// Capitalizes a clause and ends it with a full stop.
pub fn sentence(text: &str) -> String {
    let end = if text.ends_with(['.', '?']) { "" } else { "." };
    capitalize(text) + end
}

/// Capitalizes a clause. A first word that may be a name, like `paris.r1` or `default:alice`, is left unchanged.
pub fn capitalize(text: &str) -> String {
    let word = text.split(' ').next().unwrap_or_default().trim_end_matches([':', ',']);
    match word.bytes().all(|byte| byte.is_ascii_lowercase()) && !word.is_empty() {
        true => text[..1].to_ascii_uppercase() + &text[1..],
        false => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_times_and_sentences_are_written_for_people() {
        assert_eq!(
            [0, 999, 1000, 41_208_000].map(format_number),
            ["0", "999", "1,000", "41,208,000"]
        );
        assert_eq!(
            [format_count(1, "object"), format_count(2000, "object")],
            ["1 object", "2,000 objects"]
        );
        assert_eq!(capitalize("indexes, files"), "Indexes, files");
        assert_eq!(capitalize("default:alice may not"), "default:alice may not");
        assert_eq!(capitalize("next: wait"), "Next: wait");
        assert_eq!(timestamp_seconds(86_400 + 3723), "2 Jan 1970, 01:02 UTC");
        assert_eq!(
            [used_percent(200, 50), used_percent(0, 0), used_percent(u64::MAX, 0)],
            [75, 0, 100]
        );
        assert_eq!(
            ["it is down", "r1.a is off.", "é"].map(sentence),
            ["It is down.", "r1.a is off.", "é."]
        );
    }
}
