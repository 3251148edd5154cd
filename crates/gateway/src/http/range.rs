//! `Range` headers. No I/O.

use std::ops::Range;

/// The maximum number of ranges in a request.
const MAX_RANGES: usize = 50;

/// A `Range` header, resolved against a known size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResolvedRanges {
    /// The whole object: the header is missing or invalid.
    All,
    /// One or more ranges, each within the object.
    Ranges(Vec<Range<u64>>),
    /// No range can be served.
    Unsatisfiable,
}

/// Resolves a `Range` header against an object's size.
pub fn resolve(header: Option<&str>, size: u64) -> ResolvedRanges {
    let Some(ranges) = header.and_then(parse) else { return ResolvedRanges::All };
    if ranges.is_empty() {
        return ResolvedRanges::All;
    }
    // A suffix range of an empty object succeeds, so that a client reading from the end sees an empty file.
    if size == 0 && ranges.iter().any(|range| matches!(range, RangeSpec(None, Some(1..)))) {
        return ResolvedRanges::All;
    }
    let parts: Vec<_> = ranges.iter().filter_map(|range| range.resolve(size)).collect();
    if parts.is_empty() || !is_within_limits(&parts) {
        return ResolvedRanges::Unsatisfiable;
    }
    ResolvedRanges::Ranges(parts)
}

/// Resolves a `Range` header for an object of which only the first `known_size` bytes are known. The header is ignored
/// unless it has a single range within these bytes.
pub fn resolve_within(header: Option<&str>, known_size: u64) -> ResolvedRanges {
    match header.and_then(parse).as_deref() {
        Some([spec @ RangeSpec(Some(_), Some(last))]) if *last < known_size => spec
            .resolve(known_size)
            .map_or(ResolvedRanges::All, |part| ResolvedRanges::Ranges(Vec::from([part]))),
        _ => ResolvedRanges::All,
    }
}

/// Resolves a part number, counted from 1, against the parts' end offsets. `None` if `number` is not a positive
/// integer.
pub fn resolve_part(number: &str, ends: &[u64]) -> Option<ResolvedRanges> {
    let index = number.parse::<usize>().ok()?.checked_sub(1)?;
    let start = index.checked_sub(1).and_then(|last| ends.get(last)).copied().unwrap_or(0);
    Some(match ends.get(index) {
        Some(&end) if end > start => {
            let part = start..end;
            ResolvedRanges::Ranges(Vec::from([part]))
        }
        _ => ResolvedRanges::Unsatisfiable,
    })
}

/// One range of a `Range` header: the first and the last byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RangeSpec(Option<u64>, Option<u64>);

impl RangeSpec {
    /// Parses `first-last`, `first-` or `-count`.
    pub fn parse(text: &str) -> Option<Self> {
        let (first, last) = text.trim().split_once('-')?;
        let number = |text: &str| match text.trim() {
            "" => Some(None),
            digits if digits.bytes().all(|b| b.is_ascii_digit()) => {
                Some(Some(digits.parse().unwrap_or(u64::MAX)))
            }
            _ => None,
        };
        match Self(number(first)?, number(last)?) {
            Self(None, None) => None,
            Self(Some(first), Some(last)) if last < first => None,
            range => Some(range),
        }
    }

    /// Resolves the range against `size`; `None` if it selects no bytes.
    pub fn resolve(self, size: u64) -> Option<Range<u64>> {
        let range = match self {
            Self(Some(first), Some(last)) => first..last.saturating_add(1).min(size),
            Self(Some(first), None) => first..size,
            Self(None, Some(count)) => size.saturating_sub(count)..size,
            Self(None, None) => return None,
        };
        (range.start < range.end).then_some(range)
    }
}

/// Parses a header. Returns `None` if any range is invalid, in which case the header is ignored.
fn parse(header: &str) -> Option<Vec<RangeSpec>> {
    let header: String = header.chars().filter(|c| *c != ' ' && *c != '\t').collect();
    let (unit, ranges) = header.split_once('=')?;
    if !unit.eq_ignore_ascii_case("bytes") {
        return None;
    }
    ranges.split(',').map(RangeSpec::parse).collect()
}

/// Whether there are at most `MAX_RANGES` ranges, of which at most 2 overlap an earlier one, and at most 8 start before
/// their predecessor.
fn is_within_limits(parts: &[Range<u64>]) -> bool {
    let overlaps = parts
        .iter()
        .enumerate()
        .filter(|(n, a)| parts.iter().take(*n).any(|b| a.start < b.end && b.start < a.end))
        .count();
    let descents = parts.windows(2).filter(|pair| pair[1].start < pair[0].start).count();
    parts.len() <= MAX_RANGES && overlaps <= 2 && descents <= 8
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn open_ended_object_serves_only_ranges_within_its_known_size() {
        let part = 2..10;
        assert_eq!(
            resolve_within(Some("bytes=2-9"), 10),
            ResolvedRanges::Ranges(Vec::from([part]))
        );
        for header in ["bytes=2-10", "bytes=2-", "bytes=-3", "bytes=0-1,3-4", "x"] {
            assert_eq!(resolve_within(Some(header), 10), ResolvedRanges::All, "{header}");
        }
        assert_eq!(resolve_within(None, 10), ResolvedRanges::All);
    }

    #[test]
    fn parts_are_counted_from_one() {
        let one = |part| Some(ResolvedRanges::Ranges(Vec::from([part])));
        let ends = [3, 5, 5];
        assert_eq!((resolve_part("1", &ends), resolve_part("2", &ends)), (one(0..3), one(3..5)));
        for number in ["3", "4", "99999"] {
            assert_eq!(
                resolve_part(number, &ends),
                Some(ResolvedRanges::Unsatisfiable),
                "{number}"
            );
        }
        for number in ["0", "-1", "", "x", "1.0"] {
            assert_eq!(resolve_part(number, &ends), None, "{number}");
        }
    }

    #[test]
    fn ranges_follow_http() {
        // Half-open ranges.
        let parts = |ranges: &[(u64, u64)]| {
            ResolvedRanges::Ranges(ranges.iter().map(|r| r.0..r.1).collect())
        };
        let cases = [
            (None, ResolvedRanges::All),
            (Some("bytes=0-4"), parts(&[(0, 5)])),
            (Some("bytes=5-"), parts(&[(5, 10)])),
            (Some("bytes=-3"), parts(&[(7, 10)])),
            (Some("BYTES = 0 - 4 "), parts(&[(0, 5)])),
            (Some("bytes=-30"), parts(&[(0, 10)])),
            (Some("bytes=0-0, 9-20"), parts(&[(0, 1), (9, 10)])),
            (Some("bytes=0-1,20-30"), parts(&[(0, 2)])),
            (Some("bytes=10-"), ResolvedRanges::Unsatisfiable),
            (Some("bytes=-0"), ResolvedRanges::Unsatisfiable),
            (Some("bytes=5-4"), ResolvedRanges::All),
            (Some("bytes=-"), ResolvedRanges::All),
            (Some("bytes=a-b"), ResolvedRanges::All),
            (Some("lines=0-4"), ResolvedRanges::All),
            (Some("bytes=99999999999999999999999-"), ResolvedRanges::Unsatisfiable),
        ];
        for (header, expected) in cases {
            assert_eq!(resolve(header, 10), expected, "{header:?}");
        }
        for header in ["bytes=0-", "bytes=-0", "bytes=0-0,1-"] {
            assert_eq!(resolve(Some(header), 0), ResolvedRanges::Unsatisfiable, "{header}");
        }
        assert_eq!(resolve(Some("bytes=-5"), 0), ResolvedRanges::All);
        let many = format!("bytes={}", vec!["0-1"; 100].join(","));
        assert_eq!(resolve(Some(&many), 10), ResolvedRanges::Unsatisfiable);
    }

    proptest! {
        #[test]
        fn ranges_stay_within_the_object(text in "bytes=[0-9, -]{0,40}|\\PC{0,40}", size in 0u64..100) {
            if let ResolvedRanges::Ranges(parts) = resolve(Some(&text), size) {
                prop_assert!(!parts.is_empty());
                for part in parts {
                    prop_assert!(part.start < part.end && part.end <= size);
                }
            }
        }
    }
}
