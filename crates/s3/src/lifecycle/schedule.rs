//! The day counts and dates in a rule's actions.

use super::day::LifecycleDay;
use crate::{Code, Result, time, xml::XmlElement};
use std::ops::RangeInclusive;

pub(super) const NEWER: &str = "NewerNoncurrentVersions";

/// AWS's limits.
pub(super) const MAX_DAYS: u32 = i32::MAX as u32;
const MAX_NEWER: u32 = 100;

pub(super) fn count(
    parent: &XmlElement,
    name: &str,
    range: RangeInclusive<u32>,
) -> Result<Option<u32>> {
    let (min, max) = (range.start(), range.end());
    match parent.value_of::<i64>(name)?.map(u32::try_from) {
        None => Ok(None),
        Some(Ok(count)) if range.contains(&count) => Ok(Some(count)),
        Some(_) => {
            Err(Code::InvalidArgument.because(format!("{name} must be from {min} to {max}.")))
        }
    }
}

pub(super) fn newer_versions(parent: &XmlElement) -> Result<Option<u32>> {
    count(parent, NEWER, 1..=MAX_NEWER)
}

pub(super) fn date(parent: &XmlElement) -> Result<Option<u64>> {
    let Some(text) = parent.text_of("Date")? else { return Ok(None) };
    match time::parse_iso(text).map(|seconds| seconds * 1_000_000) {
        // Reject 0: programs send the year 1 or 1970 for an unset date, which would expire every object.
        Some(date @ 1..) if LifecycleDay::REAL.is_midnight(date) => Ok(Some(date)),
        _ => Err(Code::InvalidArgument
            .because("Date must be midnight in UTC, such as 2030-01-01T00:00:00Z.")),
    }
}
