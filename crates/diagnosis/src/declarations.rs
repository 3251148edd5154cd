//! The declarations that daemons could not apply at their start.
//!
//! Gateways report to nobody, so each daemon keeps a report in a property of the system account: the time at which the
//! report expires, and a line for each declaration. The report of a daemon that is gone expires by itself.

use crate::Finding;
use model::Properties;
use std::time::Duration;

/// How long a report lasts without renewal.
pub const REPORT_LIFETIME: Duration = Duration::from_secs(180);

const PREFIX: &str = "declarations:unapplied:";
const MAX_LINES: usize = 5;
const MAX_LINE_CHARACTERS: usize = 300;

/// The key of a daemon's report.
pub fn report_key(daemon: &str) -> String {
    format!("{PREFIX}{daemon}")
}

/// The value of a report. `now` is in microseconds since 1970, here and below.
pub fn report(lines: &[String], now: u64) -> String {
    let mut text = now.saturating_add(REPORT_LIFETIME.as_micros() as u64).to_string();
    for line in lines.iter().take(MAX_LINES) {
        text.push('\n');
        text.extend(line.chars().filter(|c| !c.is_control()).take(MAX_LINE_CHARACTERS));
    }
    if lines.len() > MAX_LINES {
        text.push_str(&format!("\n{} more are in the daemon's log", lines.len() - MAX_LINES));
    }
    text
}

/// The keys of the reports that have expired.
pub fn expired_reports(properties: &Properties, now: u64) -> impl Iterator<Item = &String> {
    let reports = properties.iter().filter(|(key, _)| key.starts_with(PREFIX));
    reports.filter(move |(_, report)| !is_valid(report, now)).map(|(key, _)| key)
}

/// A warning for each valid report among the system account's properties.
pub fn warnings(properties: &Properties, now: u64) -> Vec<Finding> {
    let valid = properties.iter().filter(|(_, report)| is_valid(report, now));
    let warning = |(key, report): (&String, &String)| {
        let daemon = key.strip_prefix(PREFIX)?.to_owned();
        let declarations = report.lines().skip(1).map(str::to_owned).collect();
        Some(Finding::DeclarationsUnapplied { daemon, declarations })
    };
    valid.filter_map(warning).collect()
}

/// A report that was written while the clock was far ahead is not valid.
pub(crate) fn is_valid(report: &str, now: u64) -> bool {
    let expiry = report.lines().next().and_then(|line| line.parse::<u64>().ok());
    let left = expiry.and_then(|expiry| expiry.checked_sub(now));
    left.is_some_and(|left| Duration::from_micros(left) < 2 * REPORT_LIFETIME)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_bounded_and_expires() {
        let hour = 3_600_000_000;
        let lines = vec!["x".repeat(1000); 100];
        let properties = Properties::from([(report_key("a/server"), report(&lines, hour))]);
        assert!(properties.values().all(|report| report.len() < 2000));
        assert!(warnings(&properties, hour)[0].note().text.contains("95 more"));
        for now in [0, 2 * hour] {
            assert!(warnings(&properties, now).is_empty());
            assert_eq!(expired_reports(&properties, now).count(), 1);
        }
    }
}
