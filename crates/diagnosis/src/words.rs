//! Human-readable sizes, counts and durations, and the names of volumes and their disks.

pub(crate) mod disks;
pub(crate) mod text;
pub(crate) mod volume_name;

use model::{Method, Period, Policy, PolicyName};

/// Formats the duration of a request, as in `2.5 ms` or `1.2 s`.
pub fn format_latency(micros: u64) -> String {
    match micros {
        0..10_000 => format!("{:.1} ms", micros as f64 / 1e3),
        10_000..1_000_000 => format!("{} ms", micros / 1000),
        _ => format!("{:.1} s", micros as f64 / 1e6),
    }
}

/// Formats the period of a default retention.
pub fn format_period(period: Period) -> String {
    match period {
        Period::Days(days) => format_count(days.into(), "day"),
        Period::Years(years) => format_count(years.into(), "year"),
    }
}

/// Formats bytes with a binary unit: exact below 1000 bytes, and with up to three significant digits from there on.
pub fn format_bytes(bytes: u64) -> String {
    const UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let mut value = bytes as f64;
    let mut unit = 0;
    // 999.5 would round to 1000: four digits look worse than the next unit.
    while value >= 999.5 && unit + 1 < UNITS.len() {
        value /= 1024.0;
        unit += 1;
    }
    match unit {
        0 => format!("{bytes} B"),
        _ if value < 9.995 => format!("{value:.2} {}", UNITS[unit]),
        _ if value < 99.95 => format!("{value:.1} {}", UNITS[unit]),
        _ => format!("{value:.0} {}", UNITS[unit]),
    }
}

/// Formats a number with thousands separators: `41,208`.
pub fn format_number(number: u64) -> String {
    let digits = number.to_string();
    let groups: Vec<_> = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy).collect();
    groups.join(",")
}

/// Formats a number with its noun: `1 chunk`, `41,208 chunks`.
pub fn format_count(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", format_number(number))
}

/// Formats a number of metachunks, and explains the term: `3 metachunks (pieces of objects)`.
pub(crate) fn format_metachunks(number: u64) -> String {
    let meaning = if number == 1 { "a piece of an object" } else { "pieces of objects" };
    format!("{} ({meaning})", format_count(number, "metachunk"))
}

/// Formats a code: `3 copies`, `4 data + 2 parity`.
pub fn format_method(method: Method) -> String {
    match method {
        Method::Copies { copies: 1 } => "1 copy".to_owned(),
        Method::Copies { copies } => format!("{copies} copies"),
        Method::Erasure { data, parity } => format!("{data} data + {parity} parity"),
    }
}

/// The method that the name of a built-in policy suggests, if the policy has another one.
pub(crate) fn method_in_name(policy: &PolicyName, method: Method) -> Option<Method> {
    let built_in = Policy::built_in().into_iter().find(|built_in| built_in.name == *policy)?;
    (built_in.method != method).then_some(built_in.method)
}

/// Follows a policy's method: ` (changed from 3 copies)`, or nothing.
pub fn former_code(policy: &PolicyName, method: Method) -> String {
    let former = method_in_name(policy, method).map(format_method);
    former.map(|former| format!(" (changed from {former})")).unwrap_or_default()
}

/// The error of a member that does not respond, in the reports of members and sets.
pub const SILENT_MEMBER: &str = "it does not respond";

/// The beginning of the message about a metadata node that does not respond.
pub fn format_silent_node(address: &str) -> String {
    format!("metadata node {address} does not respond")
}

/// Formats a share as a percentage; `-` if `total` is 0.
pub fn format_percent(part: u64, total: u64) -> String {
    match total {
        0 => "-".to_owned(),
        _ => format!("{:.0} %", part as f64 * 100.0 / total as f64),
    }
}

/// Formats a duration with at most two units, such as `3h 20m`.
pub fn format_duration(seconds: u64) -> String {
    match (seconds / 86_400, seconds % 86_400 / 3600, seconds % 3600 / 60, seconds % 60) {
        (0, 0, 0, s) => format!("{s}s"),
        (0, 0, m, s) => format!("{m}m {s}s"),
        (0, h, m, _) => format!("{h}h {m}m"),
        (d, h, ..) => format!("{d}d {h}h"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_suggests_another_code_is_explained() {
        let code = Method::Erasure { data: 4, parity: 2 };
        let suffix = |name: &str| former_code(&name.parse().unwrap(), code);
        assert_eq!(suffix("THREECOPIES"), " (changed from 3 copies)");
        assert_eq!(suffix("EC42") + &suffix("STANDARD"), "");
    }

    #[test]
    fn sizes_have_three_digits_and_a_unit() {
        let table = [
            (0, "0 B"),
            (999, "999 B"),
            (1000, "0.98 KiB"),
            (1024, "1.00 KiB"),
            (10 * 1024, "10.0 KiB"),
            (999 * 1024, "999 KiB"),
            (1000 * 1024, "0.98 MiB"),
            (5 << 30, "5.00 GiB"),
            (u64::MAX, "16.0 EiB"),
        ];
        for (bytes, text) in table {
            assert_eq!(format_bytes(bytes), text);
        }
        assert_eq!(
            (format_count(1, "chunk"), format_count(0, "chunk")),
            ("1 chunk".into(), "0 chunks".into())
        );
        assert_eq!(
            (format_percent(1, 4), format_percent(1, 0)),
            ("25 %".to_owned(), "-".to_owned())
        );
    }
}
