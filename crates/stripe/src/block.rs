//! The checksums of blocks. A block is one fragment of a stripe, followed by two checksums. L is the length of each
//! fragment in the stripe.

use crc32fast::Hasher;
use model::{BLOCK_BYTES, BlobId, ChunkName, Hash, MAX_WIDTH};

/// The bytes after the fragment in a block: the block's checksum and the stripe's.
pub const BLOCK_TAIL_BYTES: usize = 8;

/// The length of a block of a full stripe.
pub const FULL_BLOCK_BYTES: usize = BLOCK_BYTES as usize + BLOCK_TAIL_BYTES;

/// Why a block is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BlockError {
    /// The block is too short for its checksums, or longer than a full block.
    #[error("a block cannot have the length {bytes}")]
    Length {
        /// The block's length.
        bytes: usize,
    },
    /// The checksum does not match the block's data and location.
    #[error(
        "block {number} has the checksum {stored:08x}, but its data at this position of this \
         metachunk has {computed:08x}"
    )]
    Checksum {
        number: u32,
        /// The checksum in the block.
        stored: u32,
        /// The checksum of the block's data.
        computed: u32,
    },
}

/// A parsed block.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ParsedBlock<'a> {
    /// The fragment's L bytes, including the zero padding of the last data fragments.
    pub fragment: &'a [u8],
    /// The seeded checksum of the fragment.
    pub crc: u32,
    /// Plain CRC-32 of the whole stripe's data.
    pub stripe_crc: u32,
}

impl<'a> ParsedBlock<'a> {
    /// Parses a block, without verifying its checksum.
    pub fn parse(bytes: &'a [u8]) -> Result<Self, BlockError> {
        let invalid = BlockError::Length { bytes: bytes.len() };
        if bytes.len() > FULL_BLOCK_BYTES {
            return Err(invalid);
        }
        let Some((fragment, tail)) = bytes.split_last_chunk::<BLOCK_TAIL_BYTES>() else {
            return Err(invalid);
        };
        if fragment.is_empty() {
            return Err(invalid);
        }
        let (crc, stripe_crc) = parse_tail(*tail);
        Ok(Self { fragment, crc, stripe_crc })
    }
}

/// The two checksums at the end of a block: the fragment's and the stripe's.
pub(crate) fn parse_tail(tail: [u8; BLOCK_TAIL_BYTES]) -> (u32, u32) {
    let [a, b, c, d, e, f, g, h] = tail;
    (u32::from_le_bytes([a, b, c, d]), u32::from_le_bytes([e, f, g, h]))
}

/// The plain CRC-32 of a fragment, from which [`BlockSeed::tail_from_plain`] derives the block's checksum.
pub fn fragment_crc(fragment: &[u8]) -> u32 {
    crc32fast::hash(fragment)
}

/// The location of a chunk, which seeds the checksums of its blocks. Cheap to clone.
#[derive(Debug, Clone)]
pub struct BlockSeed(Hasher);

impl BlockSeed {
    /// The seed of a chunk. `origin` is the blob under which its data was first written.
    pub fn new(origin: BlobId, metachunk: u32, position: u8) -> Self {
        let mut hasher = Hasher::new();
        hasher.update(origin.as_bytes());
        hasher.update(&metachunk.to_le_bytes());
        hasher.update(&[position]);
        Self(hasher)
    }

    /// The seed of a named chunk.
    pub fn of(name: &ChunkName, origin: BlobId) -> Self {
        Self::new(origin, name.metachunk, name.position)
    }

    /// The hasher for a block, ready for the fragment's bytes.
    pub(crate) fn start(&self, number: u32) -> Hasher {
        let mut hasher = self.0.clone();
        hasher.update(&number.to_le_bytes());
        hasher
    }

    /// The checksum of a block, from the fragment's L bytes.
    pub fn crc(&self, number: u32, fragment: &[u8]) -> u32 {
        let mut hasher = self.start(number);
        hasher.update(fragment);
        hasher.finalize()
    }

    /// The checksum of a block, from the plain CRC-32 of the fragment's L bytes. CRCs can be combined, so this needs no
    /// pass over the data.
    pub fn crc_from_plain(&self, number: u32, fragment_crc: u32, fragment_bytes: usize) -> u32 {
        let mut hasher = self.start(number);
        hasher.combine(&Hasher::new_with_initial_len(fragment_crc, fragment_bytes as u64));
        hasher.finalize()
    }

    /// The two checksums that follow a fragment in its block.
    pub fn tail(&self, number: u32, fragment: &[u8], stripe_crc: u32) -> [u8; BLOCK_TAIL_BYTES] {
        tail(self.crc(number, fragment), stripe_crc)
    }

    /// Like [`Self::tail`], from the fragment's plain CRC-32.
    pub fn tail_from_plain(
        &self,
        number: u32,
        fragment_crc: u32,
        fragment_bytes: usize,
        stripe_crc: u32,
    ) -> [u8; BLOCK_TAIL_BYTES] {
        tail(self.crc_from_plain(number, fragment_crc, fragment_bytes), stripe_crc)
    }

    /// Parses a block and verifies its checksum.
    pub fn check<'a>(&self, number: u32, bytes: &'a [u8]) -> Result<ParsedBlock<'a>, BlockError> {
        let block = ParsedBlock::parse(bytes)?;
        let computed = self.crc(number, block.fragment);
        if computed != block.crc {
            return Err(BlockError::Checksum { number, stored: block.crc, computed });
        }
        Ok(block)
    }
}

fn tail(crc: u32, stripe_crc: u32) -> [u8; BLOCK_TAIL_BYTES] {
    let ([a, b, c, d], [e, f, g, h]) = (crc.to_le_bytes(), stripe_crc.to_le_bytes());
    [a, b, c, d, e, f, g, h]
}

/// Computes the checksums of one stripe in one pass over its data: the plain CRC-32 of each data fragment and, by
/// combining those, of the stripe.
#[derive(Debug, Clone)]
pub struct StripeHasher {
    fragment_bytes: usize,
    stripe: Hasher,
}

impl StripeHasher {
    /// Starts a stripe whose fragments have the length `fragment_bytes`.
    pub fn new(fragment_bytes: usize) -> Self {
        Self { fragment_bytes, stripe: Hasher::new() }
    }

    /// Adds the next data fragment, without its zero padding. Returns the plain CRC-32 of the padded fragment.
    pub fn push(&mut self, data: &[u8]) -> u32 {
        /// A stripe's padding is shorter than its number of data fragments, so this is enough for one pass.
        const ZEROS: [u8; MAX_WIDTH] = [0; MAX_WIDTH];
        let mut hasher = Hasher::new();
        hasher.update(data);
        self.stripe.combine(&hasher);
        let mut padding_bytes = self.fragment_bytes.saturating_sub(data.len());
        while padding_bytes > 0 {
            let run = padding_bytes.min(ZEROS.len());
            hasher.update(&ZEROS[..run]);
            padding_bytes -= run;
        }
        hasher.finalize()
    }

    /// The CRC-32 of the stripe's data.
    pub fn finish(self) -> u32 {
        self.stripe.finalize()
    }
}

/// The BLAKE3 of the checksums of a metachunk's stripes, in order. Footers store it.
#[derive(Debug, Clone, Default)]
pub struct StripesHash(blake3::Hasher);

impl StripesHash {
    /// Starts an empty hash.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds the CRC-32 of the next stripe's data.
    pub fn push(&mut self, stripe_crc: u32) {
        self.0.update(&stripe_crc.to_le_bytes());
    }

    pub fn finish(&self) -> Hash {
        Hash(*self.0.finalize().as_bytes())
    }
}
