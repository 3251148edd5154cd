//! Converts between the sizes and offsets of plaintext and of stored data.

use std::ops::Range;

/// Bytes of plaintext in each segment but the last.
pub const SEGMENT_BYTES: usize = 64 << 10;

/// Bytes of the header of an authenticated stream: the sealed key and the salt.
pub const HEADER_BYTES: usize = 72;

pub(crate) const TAG_BYTES: usize = 16;
pub(crate) const SEGMENT: u64 = SEGMENT_BYTES as u64;

/// The format of an encrypted object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// ChaCha20 without header and tags, which is written below feature level 12.
    Legacy,
    /// AES-256-GCM.
    Authenticated,
}

/// The stored size of an authenticated stream with `clear` bytes of plaintext.
pub fn stored_size(clear: u64) -> u64 {
    let header = if clear == 0 { 0 } else { HEADER_BYTES as u64 };
    clear.saturating_add(header + clear.div_ceil(SEGMENT) * TAG_BYTES as u64)
}

/// The inverse of [`stored_size`]; `None` if no stream has this size.
pub fn clear_size(stored: u64) -> Option<u64> {
    let (body, tag) = (stored.saturating_sub(HEADER_BYTES as u64), TAG_BYTES as u64);
    let clear = body.checked_sub(body.div_ceil(SEGMENT + tag) * tag)?;
    (stored_size(clear) == stored).then_some(clear)
}

impl Format {
    /// The stored size of a stream with `clear` bytes of plaintext.
    pub fn stored_size(self, clear: u64) -> u64 {
        match self {
            Self::Legacy => clear,
            Self::Authenticated => stored_size(clear),
        }
    }

    /// The inverse of [`Self::stored_size`]; `None` if no stream has this size.
    pub fn clear_size(self, stored: u64) -> Option<u64> {
        match self {
            Self::Legacy => Some(stored),
            Self::Authenticated => clear_size(stored),
        }
    }

    /// The stored bytes of the segments that a range touches, in a stream with `size` bytes of plaintext. The header
    /// counts as part of the first segment, so the ranges of consecutive parts have no gaps.
    pub fn stored_range(self, size: u64, range: &Range<u64>) -> Range<u64> {
        let end = range.end.div_ceil(SEGMENT).saturating_mul(SEGMENT).min(size);
        self.stored_size(range.start / SEGMENT * SEGMENT)..self.stored_size(end)
    }
}
