//! Sizes, times and counts for people.

pub use diagnosis::words::{human, span};
use jiff::Timestamp;

/// `41,208`
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}

/// `41,208 objects`
pub fn count(number: u64, thing: &str) -> String {
    format!("{} {thing}{}", grouped(number), if number == 1 { "" } else { "s" })
}

/// `12 Dec 2026, 14:03 UTC`, of microseconds since 1970.
pub fn moment(micros: u64) -> String {
    let time = micros.try_into().ok().and_then(|micros| Timestamp::from_microsecond(micros).ok());
    time.unwrap_or(Timestamp::MAX).strftime("%-d %b %Y, %H:%M UTC").to_string()
}

/// The same of seconds.
pub fn second(seconds: u64) -> String {
    moment(seconds.saturating_mul(1_000_000))
}

/// The used share of a capacity, in per cent.
pub fn fill(capacity: u64, free: u64) -> u64 {
    (u128::from(capacity.saturating_sub(free)) * 100 / u128::from(capacity.max(1))) as u64
}

/// A clause as a sentence.
pub fn sentence(text: &str) -> String {
    let end = if text.ends_with(['.', '?']) { "" } else { "." };
    capital(text) + end
}

/// A clause as a heading. A first word that may be a name, like `paris.r1`, stays as it is.
pub fn capital(text: &str) -> String {
    let word = text.split([' ', ':']).next().unwrap_or_default();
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
        assert_eq!([0, 999, 1000, 41_208_000].map(grouped), ["0", "999", "1,000", "41,208,000"]);
        assert_eq!([count(1, "object"), count(2000, "object")], ["1 object", "2,000 objects"]);
        assert_eq!(second(86_400 + 3723), "2 Jan 1970, 01:02 UTC");
        assert_eq!([fill(200, 50), fill(0, 0), fill(u64::MAX, 0)], [75, 0, 100]);
        assert_eq!(
            ["it is down", "r1.a is off.", "é"].map(sentence),
            ["It is down.", "r1.a is off.", "é."]
        );
    }
}
