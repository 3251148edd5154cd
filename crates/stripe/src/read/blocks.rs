//! Cuts a chunk's byte stream into blocks, and verifies each on arrival.

use crate::read::ChunkLoss;
use crate::{BLOCK_TAIL_BYTES, BlockSeed, ParsedBlock, Stripe};
use bytes::{Buf, Bytes};
use std::{collections::VecDeque, ops::Range};

/// A verified fragment, in the slices in which it arrived.
#[derive(Debug, Clone)]
pub struct Fragment {
    /// The fragment's L bytes.
    pub slices: Vec<Bytes>,
    /// The stripe checksum from the fragment's block.
    pub stripe_crc: u32,
}

impl Fragment {
    /// Appends the slices of a range of the fragment to `out`.
    pub fn append_range(&self, range: Range<usize>, out: &mut Vec<Bytes>) {
        let mut start = 0;
        for slice in &self.slices {
            let end = start + slice.len();
            let (from, to) = (range.start.max(start), range.end.min(end));
            if from < to {
                out.push(slice.slice(from - start..to - start));
            }
            start = end;
        }
    }

    /// The whole fragment in one buffer. Copies only if it arrived in several slices.
    pub fn contiguous(&self) -> Bytes {
        match self.slices.as_slice() {
            [one] => one.clone(),
            many => many.concat().into(),
        }
    }
}

/// The received bytes of a chunk that are not consumed yet.
#[derive(Debug)]
pub struct BlockBuffer {
    seed: BlockSeed,
    slices: VecDeque<Bytes>,
    bytes: usize,
}

impl BlockBuffer {
    /// An empty buffer for the chunk with this seed.
    pub fn new(seed: BlockSeed) -> Self {
        Self { seed, slices: VecDeque::new(), bytes: 0 }
    }

    /// Appends received bytes.
    pub fn push(&mut self, data: Bytes) {
        self.bytes += data.len();
        if !data.is_empty() {
            self.slices.push_back(data);
        }
    }

    /// Discards all bytes.
    pub fn clear(&mut self) {
        self.slices.clear();
        self.bytes = 0;
    }

    /// Whether the next block, which belongs to `stripe`, is complete.
    pub fn has_block(&self, stripe: &Stripe) -> bool {
        self.bytes >= stripe.block_bytes()
    }

    /// Removes and verifies the next block. It must be complete, and belong to `stripe`.
    pub fn take(&mut self, stripe: &Stripe) -> Result<Fragment, ChunkLoss> {
        let block = self.cut(stripe.block_bytes());
        self.check(stripe, block)
    }

    fn cut(&mut self, bytes: usize) -> Vec<Bytes> {
        let mut block = Vec::with_capacity(2);
        let mut remaining = bytes;
        while remaining > 0 {
            let Some(front) = self.slices.front_mut() else { break };
            let slice = front.split_to(remaining.min(front.len()));
            remaining -= slice.len();
            block.push(slice);
            if !front.has_remaining() {
                self.slices.pop_front();
            }
        }
        self.bytes -= bytes - remaining;
        block
    }

    fn check(&self, stripe: &Stripe, mut block: Vec<Bytes>) -> Result<Fragment, ChunkLoss> {
        let length = stripe.fragment_bytes();
        let number = stripe.number();
        if let [only_slice] = block.as_mut_slice() {
            let checked = self.seed.check(number, only_slice);
            let stripe_crc = checked.map_err(|e| ChunkLoss::Corrupt(e.to_string()))?.stripe_crc;
            only_slice.truncate(length);
            return Ok(Fragment { slices: block, stripe_crc });
        }
        let tail = split_tail(&mut block);
        let mut hasher = crc32fast::Hasher::new();
        block.iter().for_each(|slice| hasher.update(slice));
        let computed = self.seed.crc_from_plain(number, hasher.finalize(), length);
        // The parser rejects an empty fragment, so prepend a dummy byte to read the checksums.
        let dummy_block = [&[0][..], &tail].concat();
        let parsed =
            ParsedBlock::parse(&dummy_block).map_err(|e| ChunkLoss::Corrupt(e.to_string()))?;
        if parsed.crc != computed {
            let stored = parsed.crc;
            return Err(ChunkLoss::Corrupt(format!(
                "block {number} has the checksum {stored:08x}, but its data has \
                 {computed:08x}"
            )));
        }
        Ok(Fragment { slices: block, stripe_crc: parsed.stripe_crc })
    }
}

/// Removes the checksums from the end of a block that consists of slices.
fn split_tail(block: &mut Vec<Bytes>) -> [u8; BLOCK_TAIL_BYTES] {
    let mut tail = [0; BLOCK_TAIL_BYTES];
    let mut remaining = BLOCK_TAIL_BYTES;
    while remaining > 0 {
        let Some(last) = block.last_mut() else { break };
        let run = remaining.min(last.len());
        let end = last.split_off(last.len() - run);
        tail[remaining - run..remaining].copy_from_slice(&end);
        remaining -= run;
        if last.is_empty() {
            block.pop();
        }
    }
    tail
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checksums_are_found_across_any_slice_boundaries() {
        let bytes: Vec<u8> = (0..20).collect();
        for cut in 1..20 {
            for other in cut..20 {
                let parts = [&bytes[..cut], &bytes[cut..other], &bytes[other..]];
                let parts = parts.iter().filter(|p| !p.is_empty());
                let mut block: Vec<Bytes> = parts.map(|p| Bytes::copy_from_slice(p)).collect();
                assert_eq!(split_tail(&mut block), bytes[12..]);
                assert_eq!(block.concat(), bytes[..12]);
                let fragment = Fragment { slices: block, stripe_crc: 0 };
                let mut part = Vec::new();
                fragment.append_range(3..9, &mut part);
                assert_eq!(part.concat(), bytes[3..9]);
            }
        }
    }
}
