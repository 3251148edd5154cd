//! 32. After a clock is corrected, new versions carry the right time.
//!
//! A default retention that begins while the clocks are wrong does not end early.

use model::{ObjectEntry, clock::MAX_SKEW};
use std::ops::RangeInclusive;

/// The default retention of the scenario's locked container, in microseconds.
const RETENTION: u64 = 24 * 3600 * 1_000_000;

/// Checks a version that was written with the right clocks, during this true time.
pub fn check(entry: &ObjectEntry, written: &RangeInclusive<u64>) -> Option<String> {
    let allowed = written.start() - MAX_SKEW..=written.end() + MAX_SKEW;
    let retention_start = retention_start(entry);
    let dates = [
        ("creation", Some(entry.created)),
        ("modification", Some(entry.modified)),
        ("start of the retention", retention_start),
    ];
    dates.into_iter().find_map(|(what, date)| {
        let date = date.filter(|date| !allowed.contains(date))?;
        let seconds = (date as i64 - *written.start() as i64) / 1_000_000;
        Some(format!("the {what} of {} is {seconds:+} s from the right time", entry.name))
    })
}

/// Checks a version that was written with any clocks, from this true time on.
pub fn check_retention(entry: &ObjectEntry, written: u64) -> Option<String> {
    let early = written.saturating_sub(retention_start(entry)?);
    (early > MAX_SKEW)
        .then(|| format!("the retention of {} ends {} s early", entry.name, early / 1_000_000))
}

fn retention_start(entry: &ObjectEntry) -> Option<u64> {
    entry.lock.retention.map(|retention| retention.until * 1_000_000 - RETENTION)
}
