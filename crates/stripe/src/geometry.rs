//! Lengths and offsets: maps the bytes of a metachunk to its chunks.

use crate::{BLOCK_TAIL_BYTES, FULL_BLOCK_BYTES, MAX_FOOTER_BYTES};
use model::{BLOCK_BYTES, MAX_CHUNK_BLOCKS, Method, Policy};
use std::ops::Range;

/// Maximum length of a chunk, including its footer.
pub const MAX_CHUNK_BYTES: u64 =
    MAX_CHUNK_BLOCKS as u64 * FULL_BLOCK_BYTES as u64 + MAX_FOOTER_BYTES as u64;

/// How a method cuts data into stripes and fragments. Every length follows from the metachunk's length.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StripeGeometry {
    data_fragments: usize,
    width: usize,
}

impl StripeGeometry {
    /// The geometry of a method (within the bounds of [`Method::checked`]).
    pub fn new(method: Method) -> Self {
        let data = method.data().max(1);
        Self { data_fragments: data, width: method.width().max(data) }
    }

    /// k: the number of data fragments in a stripe.
    pub fn data(&self) -> usize {
        self.data_fragments
    }

    /// k + m: the number of chunks in a metachunk.
    pub fn width(&self) -> usize {
        self.width
    }

    /// The bytes of data in a full stripe: k x 64 KiB.
    pub fn stripe_bytes(&self) -> u64 {
        self.data_fragments as u64 * BLOCK_BYTES
    }

    /// The bytes of data in a metachunk whose chunks have `chunk_blocks` blocks.
    pub fn metachunk_bytes(&self, chunk_blocks: u32) -> u64 {
        self.stripe_bytes() * u64::from(chunk_blocks)
    }

    /// The byte range of each metachunk in data of `length` bytes, in order.
    pub fn metachunks(&self, policy: &Policy, length: u64) -> impl Iterator<Item = Range<u64>> {
        let full = self.metachunk_bytes(policy.chunk_blocks).max(1);
        (0..length.div_ceil(full))
            .map(move |n| n * full..n.saturating_add(1).saturating_mul(full).min(length))
    }

    /// The number of stripes in a metachunk of `length` bytes, which is also the number of blocks in each chunk. `None`
    /// if that exceeds the limit of a chunk.
    pub fn stripes(&self, length: u64) -> Option<u32> {
        let stripes = length.div_ceil(self.stripe_bytes());
        u32::try_from(stripes).ok().filter(|n| *n <= MAX_CHUNK_BLOCKS)
    }

    /// A stripe of a metachunk of `length` bytes; `None` beyond the last.
    pub fn stripe(&self, length: u64, number: u32) -> Option<Stripe> {
        let offset = u64::from(number) * self.stripe_bytes();
        let remaining = length.checked_sub(offset).filter(|remaining| *remaining > 0)?;
        let bytes = remaining.min(self.stripe_bytes()) as usize;
        Some(Stripe { number, offset, bytes, data_fragments: self.data_fragments })
    }

    /// The total length of the blocks in each chunk of a metachunk of `length` bytes. The footer follows them.
    pub fn body_bytes(&self, length: u64) -> u64 {
        let full = length / self.stripe_bytes();
        let rest = length % self.stripe_bytes();
        let last = match rest {
            0 => 0,
            rest => rest.div_ceil(self.data_fragments as u64) + BLOCK_TAIL_BYTES as u64,
        };
        full.saturating_mul(FULL_BLOCK_BYTES as u64).saturating_add(last)
    }

    /// The stripes that a range of the metachunk overlaps, each with its part of the range. The range is clipped to the
    /// metachunk's length.
    pub fn range(&self, length: u64, range: Range<u64>) -> impl Iterator<Item = StripeRange> {
        let geometry = *self;
        let (start, end) = (range.start, range.end.min(length));
        let numbers = if start < end {
            start / self.stripe_bytes()..end.div_ceil(self.stripe_bytes())
        } else {
            0..0
        };
        numbers.filter_map(move |number| {
            let stripe = geometry.stripe(length, u32::try_from(number).ok()?)?;
            let from = start.saturating_sub(stripe.offset) as usize;
            let to = (end - stripe.offset).min(stripe.bytes as u64) as usize;
            Some(StripeRange { stripe, range: from..to })
        })
    }
}

/// A stripe, and a range of its data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StripeRange {
    pub stripe: Stripe,
    /// The range, relative to the stripe's data.
    pub range: Range<usize>,
}

impl StripeRange {
    /// The data fragments that the range overlaps, in order, each with its part of the range (relative to the
    /// fragment).
    pub fn fragments(&self) -> impl Iterator<Item = (usize, Range<usize>)> {
        self.stripe.fragments_in(self.range.clone())
    }
}

/// One stripe of a metachunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stripe {
    number: u32,
    offset: u64,
    bytes: usize,
    data_fragments: usize,
}

impl Stripe {
    /// The stripe's number in the metachunk, which is also the number of its block in each chunk.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// The offset of the stripe's data in the metachunk.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// s: the length of the stripe's data, at least 1.
    pub fn data_bytes(&self) -> usize {
        self.bytes
    }

    /// L = ceil(s / k): the length of each fragment.
    pub fn fragment_bytes(&self) -> usize {
        self.bytes.div_ceil(self.data_fragments)
    }

    /// The range of the stripe's data that data fragment `j` holds. In a last stripe it may be shorter than L, or
    /// empty. The fragments are then padded with zeros, with fewer than k bytes of padding in the whole stripe.
    pub fn fragment(&self, j: usize) -> Range<usize> {
        let length = self.fragment_bytes();
        let start = j.saturating_mul(length).min(self.bytes);
        start..start.saturating_add(length).min(self.bytes)
    }

    /// The length of the stripe's block in each chunk: L and the two checksums.
    pub fn block_bytes(&self) -> usize {
        self.fragment_bytes() + BLOCK_TAIL_BYTES
    }

    /// The byte range of the stripe's block in each chunk.
    pub fn block(&self) -> Range<u64> {
        let start = u64::from(self.number) * FULL_BLOCK_BYTES as u64;
        start..start + self.block_bytes() as u64
    }

    /// The data fragments that a range of the stripe's data overlaps, in order, each with its part of the range
    /// (relative to the fragment).
    pub fn fragments_in(&self, range: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
        let length = self.fragment_bytes();
        let (start, end) = (range.start, range.end.min(self.bytes));
        let overlapped = if start < end { start / length..end.div_ceil(length) } else { 0..0 };
        overlapped.map(move |j| {
            let first = j * length;
            (j, start.saturating_sub(first)..(end - first).min(length))
        })
    }
}
