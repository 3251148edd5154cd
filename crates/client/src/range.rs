//! Byte ranges of an object.

use crate::Error;
use std::ops::{Range, RangeTo, RangeToInclusive};

/// A byte range of an object, as in HTTP's `Range` header.
///
/// Rust's ranges convert to it: `a..b`, `a..=b`, `a..`, `..b` and `..=b`. An end beyond the object is clipped. As in HTTP,
/// a range has at least one byte: reading an empty one, such as `5..5`, fails with [`Error::Invalid`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ByteRange {
    /// From `first` to `last`, inclusive. An end beyond the object is clipped.
    Span {
        /// First byte.
        first: u64,
        /// Last byte.
        last: u64,
    },
    /// From this byte to the end.
    From(u64),
    /// The last N bytes, or the whole object if it is shorter.
    Last(u64),
}

impl From<(u64, u64)> for ByteRange {
    /// The first and the last byte, inclusive.
    fn from((first, last): (u64, u64)) -> Self {
        Self::Span { first, last }
    }
}

impl From<std::ops::RangeInclusive<u64>> for ByteRange {
    fn from(range: std::ops::RangeInclusive<u64>) -> Self {
        Self::Span { first: *range.start(), last: *range.end() }
    }
}

impl From<std::ops::RangeFrom<u64>> for ByteRange {
    fn from(range: std::ops::RangeFrom<u64>) -> Self {
        Self::From(range.start)
    }
}

impl From<Range<u64>> for ByteRange {
    fn from(range: Range<u64>) -> Self {
        match range.end.checked_sub(1) {
            Some(last) => Self::Span { first: range.start, last },
            // No byte comes before byte 0, so another empty span stands for `0..0`.
            None => Self::Span { first: range.start.max(1), last: 0 },
        }
    }
}

impl From<RangeTo<u64>> for ByteRange {
    fn from(range: RangeTo<u64>) -> Self {
        (0..range.end).into()
    }
}

impl From<RangeToInclusive<u64>> for ByteRange {
    fn from(range: RangeToInclusive<u64>) -> Self {
        Self::Span { first: 0, last: range.end }
    }
}

impl ByteRange {
    /// Resolves the range for an object of `size` bytes.
    ///
    /// # Errors
    /// [`Error::RangeNotSatisfiable`] if the range starts at or beyond the end, or is `Last(0)`; [`Error::Invalid`] if
    /// it is empty, or ends before it starts.
    pub fn resolve(self, size: u64) -> Result<Range<u64>, Error> {
        let (start, end) = match self {
            Self::Span { first, last } if first.checked_sub(1) == Some(last) => {
                return Err(Error::invalid("the range is empty: request at least one byte"));
            }
            Self::Span { first, last } if last < first => {
                return Err(Error::Invalid(model::Error::invalid(format!(
                    "the range {first}-{last} ends before it starts"
                ))));
            }
            Self::Span { first, last } => (first, last.saturating_add(1).min(size)),
            Self::From(first) => (first, size),
            Self::Last(0) => return Err(Error::RangeNotSatisfiable { start: size, size }),
            Self::Last(count) => (size.saturating_sub(count), size),
        };
        if start >= size {
            return Err(Error::RangeNotSatisfiable { start, size });
        }
        Ok(start..end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_follow_http_semantics() {
        let cases: [(ByteRange, u64, Option<Range<u64>>); 11] = [
            ((0, 0).into(), 1, Some(0..1)),
            ((3, 7).into(), 10, Some(3..8)),
            ((3, 99).into(), 10, Some(3..10)),
            ((3, u64::MAX).into(), 10, Some(3..10)),
            ((10, 12).into(), 10, None),
            ((5, 4).into(), 10, None),
            ((9..).into(), 10, Some(9..10)),
            ((10..).into(), 10, None),
            (ByteRange::Last(4), 10, Some(6..10)),
            (ByteRange::Last(40), 10, Some(0..10)),
            (ByteRange::Last(4), 0, None),
        ];
        for (range, size, expected) in cases {
            assert_eq!(range.resolve(size).ok(), expected, "{range:?} of {size}");
        }
        let beyond = ByteRange::From(10).resolve(10).unwrap_err();
        assert!(matches!(beyond, Error::RangeNotSatisfiable { start: 10, size: 10 }));
    }

    #[test]
    fn rust_ranges_keep_their_meaning_and_empty_ones_are_rejected() {
        let resolve = |range: ByteRange| range.resolve(10);
        assert_eq!(resolve((3..7).into()).unwrap(), 3..7);
        assert_eq!(resolve((3..=7).into()).unwrap(), 3..8);
        assert_eq!(resolve((..1).into()).unwrap(), 0..1);
        assert_eq!(resolve((..=0).into()).unwrap(), 0..1);
        assert_eq!(resolve((9..u64::MAX).into()).unwrap(), 9..10);
        for empty in [(0..0).into(), (..0).into(), (5..5).into(), (u64::MAX..u64::MAX).into()] {
            let error = resolve(empty).unwrap_err();
            assert_eq!(error.to_string(), "the range is empty: request at least one byte");
        }
        for (start, end) in [(7, 3), (7, 0), (1, 0)] {
            assert!(matches!(resolve((start..end).into()), Err(Error::Invalid(_))));
        }
    }
}
